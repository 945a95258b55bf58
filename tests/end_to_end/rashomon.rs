//! Runs the binary, and reads the files that it creates.

use std::fmt;
use std::fs::{self, File};
use std::io::Read;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use flate2::read::GzDecoder;
use rashomon::history::history_file;
use rashomon_testing::{not_run, shifted_seed};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tempfile::TempDir;

use crate::once::once;

/// The binary under test.
pub(crate) const BINARY: &str = env!("CARGO_BIN_EXE_rashomon");

/// With these variables, a seed gives the same run in virtual time on every day, and a search only shrinks on request.
pub(crate) const TEST_VARIABLES: [(&str, &str); 2] =
    [("RASHOMON_CLOCK_START", "2027-01-15T08:00:00Z"), ("RASHOMON_SHRINK_TIME", "0s")];

/// A command of the binary. For benchmarks and screenshots, `RASHOMON_RELEASE` names the optimized one.
pub(crate) fn rashomon(arguments: &[&str]) -> Command {
    let mut command = Command::new(std::env::var_os("RASHOMON_RELEASE").unwrap_or_else(|| BINARY.into()));
    command.args(arguments).envs(TEST_VARIABLES);
    command
}

/// The result of a command.
#[derive(Serialize, Deserialize)]
pub(crate) struct CommandOutput {
    pub(crate) code: Option<i32>,
    pub(crate) stdout: String,
    pub(crate) stderr: String,
}

impl From<Output> for CommandOutput {
    fn from(output: Output) -> Self {
        Self {
            code: output.status.code(),
            stdout: String::from_utf8_lossy(&output.stdout).into_owned(),
            stderr: String::from_utf8_lossy(&output.stderr).into_owned(),
        }
    }
}

impl fmt::Display for CommandOutput {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}\n{}", self.stdout, self.stderr)
    }
}

impl CommandOutput {
    #[track_caller]
    pub(crate) fn expect_code(&self, code: i32) {
        assert_eq!(self.code, Some(code), "{self}");
    }

    /// Expects this exit code, and these texts on stdout.
    #[track_caller]
    pub(crate) fn expect_printed(&self, code: i32, texts: &[&str]) {
        self.expect_code(code);
        // A sentence may be wrapped at any space.
        let unwrapped = split(&self.stdout).join(" ");
        for text in texts {
            assert!(self.stdout.contains(text) || unwrapped.contains(text), "stdout lacks {text:?}: {self}");
        }
    }

    /// Expects this exit code, and these texts on stderr.
    #[track_caller]
    pub(crate) fn expect_error(&self, code: i32, texts: &[&str]) {
        self.expect_code(code);
        for text in texts {
            assert!(self.stderr.contains(text), "stderr lacks {text:?}: {self}");
        }
    }
}

pub(crate) trait Finish {
    /// Runs the command to its end.
    fn finish(&mut self) -> CommandOutput;
}

impl Finish for Command {
    fn finish(&mut self) -> CommandOutput {
        self.output().expect("the command starts").into()
    }
}

/// Splits a command line without quotes into its arguments.
pub(crate) fn split(line: &str) -> Vec<&str> {
    line.split_whitespace().collect()
}

/// Runs the binary to its end.
pub(crate) fn run_rashomon(arguments: &[&str]) -> CommandOutput {
    rashomon(arguments).finish()
}

/// Whether this machine can create sandboxes. If not, records the reason.
pub(crate) fn can_build_sandboxes() -> bool {
    let doctor = once("doctor", || run_rashomon(&["doctor"]));
    if doctor.code != Some(0) {
        not_run(format!("this machine can't build sandboxes:\n{}", doctor.stdout));
    }
    doctor.code == Some(0)
}

/// Whether these programs are installed, and sandboxes work. If not, records the reason.
pub(crate) fn has(programs: &[&str]) -> bool {
    let is_there =
        |program: &&str| Command::new("which").arg(program).output().is_ok_and(|which| which.status.success());
    let missing = programs.iter().find(|program| !is_there(program));
    if let Some(missing) = missing {
        not_run(format!("{missing} is not installed"));
    }
    missing.is_none() && can_build_sandboxes()
}

/// Whether disks that lose data can be mounted. If not, records the reason.
pub(crate) fn has_fuse() -> bool {
    let device = File::options().read(true).write(true).open("/dev/fuse");
    device.inspect_err(|error| not_run(format!("/dev/fuse can't be opened: {error}"))).is_ok()
}

/// Whether this real system can be tested here. If not, records the reason.
pub(crate) fn can_install(system: &str) -> bool {
    if !can_build_sandboxes() {
        return false;
    }
    let output = run_rashomon(&["install", "--allow-commands", system]);
    if output.code != Some(0) {
        not_run(format!("{system} can't be installed:\n{}", output.stderr));
    }
    output.code == Some(0)
}

/// One `rashomon test`, and the folder with its results.
pub(crate) struct Run {
    pub(crate) output: CommandOutput,
    pub(crate) results: TempDir,
}

impl Run {
    /// Runs `rashomon test` with these arguments, `--verbose`, and a separate results folder.
    pub(crate) fn new(arguments: &[&str]) -> Self {
        Self::by(rashomon(&["test"]), arguments)
    }

    /// Like [`Run::new`], with arguments that are separated by spaces.
    pub(crate) fn of(line: &str) -> Self {
        Self::new(&split(line))
    }

    /// Like [`Run::of`], for real servers in virtual time. The test must pass with every seed.
    pub(crate) fn in_virtual_time(line: &str) -> Self {
        Self::of(&format!("{line} --simulate --seed {}", shifted_seed(1)))
    }

    /// Like [`Run::new`], with a command that passes its arguments to `rashomon test`.
    pub(crate) fn by(mut command: Command, arguments: &[&str]) -> Self {
        let results = tempfile::tempdir().expect("room on the disk");
        command.envs(TEST_VARIABLES);
        Self { output: command.args(arguments).args(["--verbose", "--out"]).arg(results.path()).finish(), results }
    }

    pub(crate) fn folder(&self) -> PathBuf {
        let folder = self.results.path().join("latest").canonicalize();
        folder.unwrap_or_else(|error| panic!("the run left no folder ({error}): {}", self.output))
    }

    /// The text of a file in the folder of the run.
    pub(crate) fn read(&self, file: &str) -> String {
        fs::read_to_string(self.folder().join(file)).unwrap_or_else(|error| panic!("{file}: {error}\n{}", self.output))
    }

    /// The result of the check with this name in `verdict.json`.
    pub(crate) fn checker(&self, name: &str) -> Value {
        let verdict = self.verdict();
        let checker = verdict["checkers"].as_array().unwrap().iter().find(|checker| checker["name"] == name);
        checker.unwrap_or_else(|| panic!("no check {name}: {verdict}")).clone()
    }

    /// Runs `rashomon replay` on the run, with a separate results folder.
    pub(crate) fn replay(&self, more: &[&str]) -> Self {
        Self::by(rashomon(&["replay", self.folder().to_str().unwrap()]), more)
    }

    pub(crate) fn plan(&self) -> Value {
        read_json(&self.folder().join("plan.json"))
    }

    pub(crate) fn verdict(&self) -> Value {
        read_json(&self.folder().join("verdict.json"))
    }

    /// The lines of the history, which may be compressed.
    pub(crate) fn history(&self) -> String {
        let path = history_file(&self.folder()).expect("a history");
        let mut file = File::open(&path).expect("a readable history");
        let mut text = String::new();
        let is_packed = path.extension().is_some_and(|extension| extension == "gz");
        let read =
            if is_packed { GzDecoder::new(file).read_to_string(&mut text) } else { file.read_to_string(&mut text) };
        read.expect("a complete history");
        text
    }

    /// Fails with the complete output if the verdict or the exit code is different.
    #[track_caller]
    pub(crate) fn expect_verdict(&self, verdict: &str, code: i32) {
        self.output.expect_code(code);
        assert_eq!(self.verdict()["verdict"], verdict, "{}", self.output);
    }
}

/// Reads a file of a run.
pub(crate) fn read_json(path: &Path) -> Value {
    let text = fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    serde_json::from_str(&text).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

/// The check that found the violation, and the kind of violation.
pub(crate) fn violation(verdict: &Value) -> (Value, Value) {
    let checkers = verdict["checkers"].as_array().unwrap();
    let checker = checkers.iter().find(|checker| checker["verdict"] == "invalid").unwrap();
    (checker["name"].clone(), verdict["anomalies"][0]["kind"].clone())
}
