//! The steps of a model program: each one is requested once, and later again to see that the model is deterministic.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Instant;

use rashomon_history::{Call, Returned};
use serde::Deserialize;
use serde_json::{Map, Value as Json};

use crate::program::{Program, ProgramError, quoted};
use crate::scalars::leaves;

const INIT: &str = r#"{"type":"init"}"#;
/// The memory of one entry of the cache, without its texts.
const STEP_BYTES: usize = 150;
/// How many steps of an operation are tried with an unknown outcome.
const UNKNOWN_SAMPLES: usize = 50;
/// In about this many states the model gets operations that the search has not tried.
const SAMPLED_STATES: usize = 20;

/// The number of a state or an operation in [`Steps`].
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(crate) struct TextId(usize);

#[derive(Deserialize)]
struct Response {
    states: Vec<Json>,
    error: Option<String>,
}

/// What the model has responded.
#[derive(Clone)]
pub(crate) struct Step {
    /// The possible next states, sorted; none if the operation is not legal.
    pub(crate) states: Vec<TextId>,
    /// Why it is not legal.
    pub(crate) rejection: Option<String>,
}

/// What a legal step has done to the state.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Effect {
    /// The next state is null, which is not an initial state. In most languages, that is a missing `return`.
    Null,
    Unchanged,
    /// It has led back to an initial state.
    Reset,
    Stored,
}

pub(crate) struct Steps {
    program: Program,
    pub(crate) initial: Vec<TextId>,
    /// States and operations as JSON.
    texts: Vec<Arc<str>>,
    ids: HashMap<Arc<str>, TextId>,
    /// The operations so far, so that each is converted to JSON once.
    succeeded: HashMap<Call, HashMap<Returned, TextId>>,
    unknown: HashMap<Call, TextId>,
    /// By state and operation.
    cache: HashMap<(TextId, TextId), Step>,
    bytes: usize,
    max_bytes: usize,
}

fn unknown_outcome() -> Map<String, Json> {
    Map::from_iter([("outcome".into(), "info".into()), ("result".into(), Json::Null)])
}

impl Steps {
    pub(crate) fn new(program: Program, max_bytes: usize) -> Result<Self, ProgramError> {
        let (texts, ids, succeeded, unknown, cache) = Default::default();
        let mut steps =
            Self { program, initial: Vec::new(), texts, ids, succeeded, unknown, cache, bytes: 0, max_bytes };
        steps.initial = steps.request(INIT)?.states;
        if steps.initial.is_empty() {
            return Err(steps.program.error("has no initial state".into()));
        }
        Ok(steps)
    }

    /// `returned` is `None` if the outcome is unknown.
    pub(crate) fn step(
        &mut self,
        state: TextId,
        call: &Call,
        returned: Option<&Returned>,
    ) -> Result<Step, ProgramError> {
        let key = (state, self.operation(call, returned));
        if let Some(step) = self.cache.get(&key) {
            return Ok(step.clone());
        }
        let step = self.request(&self.line(key))?;
        self.bytes += STEP_BYTES + size_of_val(&*step.states) + step.rejection.as_ref().map_or(0, String::len);
        if self.bytes > self.max_bytes {
            let mib = self.max_bytes >> 20;
            return Err(self.program.error(format!("has more states than fit the memory budget of {mib} MiB")));
        }
        self.cache.insert(key, step.clone());
        Ok(step)
    }

    /// A state as JSON.
    pub(crate) fn text(&self, state: TextId) -> &str {
        &self.texts[state.0]
    }

    /// The number of values in a state, without nulls.
    pub(crate) fn count_values(&self, state: TextId) -> usize {
        let json = serde_json::from_str(self.text(state)).unwrap_or_default();
        leaves("", &json).iter().filter(|(_, leaf)| !leaf.is_null()).count()
    }

    /// Whether half of the memory budget is left.
    pub(crate) fn has_spare_memory(&self) -> bool {
        self.bytes < self.max_bytes / 2
    }

    fn operation(&mut self, call: &Call, returned: Option<&Returned>) -> TextId {
        let known = returned.map_or_else(|| self.unknown.get(call), |returned| self.succeeded.get(call)?.get(returned));
        if let Some(id) = known {
            return *id;
        }
        let mut fields = call.json_fields();
        fields.extend(returned.map_or_else(unknown_outcome, Returned::json_fields));
        let id = self.intern(fields.into());
        match returned {
            Some(returned) => self.succeeded.entry(call.clone()).or_default().insert(returned.clone(), id),
            None => self.unknown.insert(call.clone(), id),
        };
        id
    }

    /// Repeats the steps with a new process until the deadline, in another order. A model that uses a random number, the time or a
    /// global variable then responds differently.
    pub(crate) fn repeat(&mut self, program: Program, deadline: Option<Instant>) -> Result<(), ProgramError> {
        self.program = program;
        let mut steps: Vec<_> = std::mem::take(&mut self.cache).into_iter().collect();
        steps.sort_unstable_by_key(|((state, operation), _)| std::cmp::Reverse((*operation, *state)));
        self.expect(INIT, &self.initial.clone())?;
        let mut in_time = steps.iter().take_while(|_| deadline.is_none_or(|deadline| Instant::now() < deadline));
        in_time.try_for_each(|(key, step)| self.expect(&self.line(*key), &step.states))
    }

    fn expect(&mut self, line: &str, first: &[TextId]) -> Result<(), ProgramError> {
        let second = self.request(line)?.states;
        if second == first {
            return Ok(());
        }
        let first = self.describe(first, ", ");
        let second = self.describe(&second, ", ");
        Err(self.program.error(format!("is not deterministic: it returned the states [{first}], and later [{second}]")))
    }

    /// Sends steps of the operation `f` that changed the state again, with an unknown outcome. Returns whether one of them keeps or
    /// loses the state then. It is an error if the model rejects one: that would turn timeouts into violations.
    pub(crate) fn ignores_unknown(&mut self, f: &str) -> Result<bool, ProgramError> {
        let changes = self.cache.iter().filter(|((state, _), step)| step.states.iter().any(|next| next != state));
        let mut changes = Vec::from_iter(changes.map(|(key, _)| *key));
        changes.sort_unstable();
        let as_unknown = |(state, operation): (TextId, TextId)| {
            let mut fields: Map<String, Json> = serde_json::from_str(&self.texts[operation.0]).ok()?;
            let is_selected = fields["f"] == f;
            fields.extend(unknown_outcome());
            is_selected.then_some((state, operation, fields))
        };
        let samples = Vec::from_iter(changes.into_iter().filter_map(as_unknown).take(UNKNOWN_SAMPLES));
        let mut ignores = false;
        for (state, operation, fields) in samples {
            let key = (state, self.intern(fields.into()));
            let next = self.request(&self.line(key))?.states;
            if next.is_empty() {
                let problem = "rejects an operation with an unknown outcome that it accepts with a result: if `outcome` is \"info\", \
                               it must return the state that follows if the operation takes effect";
                return Err(self.program.error(problem.into()));
            }
            let is_skipped = next.iter().all(|next| *next == state || self.is_null(*next));
            ignores |= is_skipped
                && self.cache[&(state, operation)].states.iter().any(|known| *known != state && !next.contains(known));
        }
        Ok(ignores)
    }

    /// It is an error if a type of read leads from every state to null: in most languages, that is a missing `return`.
    pub(crate) fn check_that_reads_return_state(&mut self) -> Result<(), ProgramError> {
        let Some(&null) = self.ids.get("null") else { return Ok(()) };
        let mut read_names = HashMap::new();
        for (call, results) in self.succeeded.iter().filter(|(call, _)| call.only_reads()) {
            read_names.extend(results.values().map(|operation| (*operation, call.f())));
        }
        let mut always_null = BTreeMap::new();
        for ((state, operation), step) in &self.cache {
            if let Some(f) = read_names.get(operation).filter(|_| *state != null && !step.states.is_empty()) {
                *always_null.entry(*f).or_insert(true) &= step.states == [null];
            }
        }
        let Some((f, _)) = always_null.into_iter().find(|(_, is_null)| *is_null) else { return Ok(()) };
        Err(self.program.error(format!("returns no state after the read {f}: it must return the state that it gets")))
    }

    /// What the operations with this name have done so far.
    pub(crate) fn effects(&self, f: &str) -> BTreeSet<Effect> {
        let succeeded = self.succeeded.iter().filter(|(call, _)| call.f() == f).flat_map(|(_, ids)| ids.values());
        let unknown = self.unknown.iter().filter(|(call, _)| call.f() == f).map(|(_, id)| id);
        let operations = BTreeSet::from_iter(succeeded.chain(unknown));
        let steps = self.cache.iter().filter(|((_, operation), _)| operations.contains(operation));
        steps.flat_map(|((state, _), step)| step.states.iter().map(|next| self.effect(*state, *next))).collect()
    }

    fn effect(&self, state: TextId, next: TextId) -> Effect {
        let is_initial = self.initial.contains(&next);
        if self.is_null(next) && !is_initial {
            Effect::Null
        } else if next == state {
            Effect::Unchanged
        } else if is_initial {
            Effect::Reset
        } else {
            Effect::Stored
        }
    }

    fn is_null(&self, state: TextId) -> bool {
        &*self.texts[state.0] == "null"
    }

    /// Some of the states so far, with the first and the last one.
    pub(crate) fn sampled_states(&self) -> Vec<TextId> {
        let all = BTreeSet::from_iter(self.cache.values().flat_map(|step| &step.states).chain(&self.initial).copied());
        all.iter().step_by(all.len().div_ceil(SAMPLED_STATES).max(1)).chain(all.last()).copied().collect()
    }

    /// An error that is about no single request.
    pub(crate) fn error(&mut self, problem: String) -> ProgramError {
        self.program.error(problem).without_request()
    }

    /// Whether some step has had several possible results.
    pub(crate) fn has_choice(&self) -> bool {
        self.initial.len() > 1 || self.cache.values().any(|step| step.states.len() > 1)
    }

    pub(crate) fn has_rejection(&self) -> bool {
        self.cache.values().any(|step| step.states.is_empty())
    }

    pub(crate) fn describe(&self, states: &[TextId], separator: &str) -> String {
        quoted(&Vec::from_iter(states.iter().map(|state| &*self.texts[state.0])).join(separator))
    }

    fn line(&self, (state, operation): (TextId, TextId)) -> String {
        let fields = &self.texts[operation.0].trim_start_matches('{');
        let fields = fields.strip_suffix('}').unwrap_or(fields);
        format!(r#"{{"type":"step",{fields},"state":{}}}"#, self.texts[state.0])
    }

    fn request(&mut self, line: &str) -> Result<Step, ProgramError> {
        let Response { states, error } = self.program.request(line)?;
        let mut states: Vec<TextId> = states.into_iter().map(|state| self.intern(state)).collect();
        states.sort_unstable();
        states.dedup();
        Ok(Step { states, rejection: error.map(|error| quoted(&error)) })
    }

    fn intern(&mut self, mut json: Json) -> TextId {
        json.sort_all_objects();
        *self.ids.entry(json.to_string().into()).or_insert_with_key(|text| {
            self.bytes += text.len();
            self.texts.push(Arc::clone(text));
            TextId(self.texts.len() - 1)
        })
    }
}
