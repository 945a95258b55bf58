//! A generator that is a program.

use std::cell::RefCell;

use rashomon_history::{Call, Outcome};
use rashomon_workloads::{Generator, Role};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value as Json, json};

use crate::definition::WorkloadDefinition;
use crate::program::{Launcher, Program, ProgramError};

/// JavaScript rounds larger numbers.
const MAX_SEED: u64 = (1 << 53) - 1;

pub(crate) struct ProgramGenerator {
    definition: &'static WorkloadDefinition,
    /// The first error ends the programs.
    session: RefCell<Result<Session, ProgramError>>,
}

struct Session {
    /// Both get the same requests. If their responses differ, a seed would not repeat a run.
    programs: [Program; 2],
    /// The operations that have completed since the last request.
    completed: Vec<Map<String, Json>>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct GeneratedCall {
    f: String,
    #[serde(default)]
    key: String,
    #[serde(default)]
    value: Json,
}

#[derive(Deserialize)]
struct FinalReads {
    calls: Vec<GeneratedCall>,
}

impl ProgramGenerator {
    pub(crate) fn new(definition: &'static WorkloadDefinition, launcher: &Launcher, seed: u64) -> Self {
        let start = || Program::start("generator", &definition.generator, launcher);
        let session = || {
            let mut session = Session { programs: [start()?, start()?], completed: Vec::new() };
            session.request::<Map<String, Json>>(json!({"type": "start", "seed": seed & MAX_SEED}))?;
            Ok(session)
        };
        Self { definition, session: RefCell::new(session()) }
    }

    /// `None` after an error.
    fn with_session<T>(&self, run: impl FnOnce(&mut Session) -> Result<T, ProgramError>) -> Option<T> {
        let mut session = self.session.borrow_mut();
        run(session.as_mut().ok()?).map_err(|error| *session = Err(error)).ok()
    }

    fn call(&self, session: &mut Session, call: GeneratedCall, must_read: bool) -> Result<Call, ProgramError> {
        let GeneratedCall { f, key, value } = call;
        let problem = match self.definition.operations.get(&f) {
            Some(operation) if operation.reads || !must_read => {
                return Ok(Call::custom(&f, key, value, operation.reads));
            }
            Some(_) => format!("returned {f:?} as a final read, but it does not have reads = true in `operations`"),
            None => format!("returned the operation {f:?}, which is not listed in `operations`"),
        };
        Err(session.programs[0].error(problem))
    }
}

impl Session {
    fn request<T: DeserializeOwned>(&mut self, mut request: Json) -> Result<T, ProgramError> {
        request["completed"] = std::mem::take(&mut self.completed).into();
        let line = request.to_string();
        let [program, twin] = &mut self.programs;
        let first: Json = program.request(&line)?;
        let second: Json = twin.request(&line)?;
        if first != second {
            return Err(program.error(format!(
                "is not deterministic: with the same seed, one process returned {first}, and another {second}"
            )));
        }
        T::deserialize(&first)
            .map_err(|error| program.error(format!("printed `{first}`, which is not a valid response ({error})")))
    }
}

impl Generator for ProgramGenerator {
    fn next_call(&mut self, client: usize, role: Role) -> Call {
        let call = self.with_session(|session| {
            let call = session.request(json!({"type": "next", "client": client, "is_reader": role == Role::Reader}))?;
            self.call(session, call, false)
        });
        // After an error the call is not used.
        call.unwrap_or_else(|| Call::custom_read("", "", []))
    }

    fn observe(&mut self, client: usize, call: &Call, outcome: &Outcome) {
        if let Ok(session) = self.session.get_mut() {
            let fields = call.json_fields().into_iter().chain(outcome.json_fields());
            session.completed.push(fields.chain([("client".into(), client.into())]).collect());
        }
    }

    fn final_reads(&self) -> Vec<Call> {
        let reads = self.with_session(|session| {
            let FinalReads { calls } = session.request(json!({"type": "final-reads"}))?;
            calls.into_iter().map(|call| self.call(session, call, true)).collect()
        });
        reads.unwrap_or_default()
    }

    fn can_skip_calls(&self) -> bool {
        false
    }

    fn error(&self) -> Option<String> {
        self.session.borrow().as_ref().err().map(ToString::to_string)
    }
}
