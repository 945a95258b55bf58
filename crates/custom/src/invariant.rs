//! An invariant that is a program.

use std::path::Path;
use std::time::Duration;

use serde::Deserialize;
use serde_json::{Value as Json, json};

use crate::program::{Launcher, Program, ProgramError};

/// A program that returns the violations of an invariant. It starts with the first check, and again after a timeout.
pub struct InvariantProgram {
    name: String,
    argv: Vec<String>,
    launcher: Launcher,
    timeout: Duration,
    running: Option<Program>,
    /// The first mistake of the program. No check succeeds after it, so the last one reports it.
    broken: Option<ProgramError>,
}

#[derive(Deserialize)]
#[serde(tag = "type", rename_all = "lowercase")]
enum Response {
    Ok {
        result: Vec<Json>,
    },
    #[serde(alias = "fail")]
    Info {
        error: String,
    },
}

impl InvariantProgram {
    /// `timeout` is the time limit of one check.
    #[must_use]
    pub fn new(name: &str, argv: &[String], launcher: Launcher, timeout: Duration) -> Self {
        Self { name: name.into(), argv: argv.into(), launcher, timeout, running: None, broken: None }
    }

    /// Blocks until the program has returned one sentence for each violation. `history` is the path of the history so far.
    ///
    /// # Errors
    /// Why the invariant could not be checked, with the end of the program's standard error.
    pub fn violations(&mut self, is_final: bool, history: &Path) -> Result<Vec<String>, String> {
        let history = std::path::absolute(history).map_err(|error| error.to_string())?;
        let request =
            json!({"type": "invariant", "name": self.name, "final": is_final, "history": history.to_string_lossy()});
        self.request(&request.to_string()).map_err(|error| error.to_string())
    }

    fn request(&mut self, line: &str) -> Result<Vec<String>, ProgramError> {
        self.broken.clone().map_or(Ok(()), Err)?;
        let start = || Ok(Program::start("program", &self.argv, &self.launcher)?.with_timeout(self.timeout));
        let mut program = self.running.take().map_or_else(start, Ok)?;
        let text = |violation: Json| violation.as_str().map_or_else(|| violation.to_string(), Into::into);
        let violations =
            match program.request(line).inspect_err(|error| self.broken = (!error.is_late).then(|| error.clone()))? {
                Response::Ok { result } => Ok(result.into_iter().map(text).collect()),
                Response::Info { error } => Err(program.error(format!("returned the error {error:?}"))),
            };
        self.running = Some(program);
        violations
    }
}
