//! Other options, and whether a history is answered differently with them.
//!
//! A history rarely says what its system promised or how its objects began. So when the answer depends on that, the option
//! that selects the other check is named. Each is tried before: none is named that changes nothing.

use std::fmt;
use std::time::{Duration, Instant};

use rashomon_checker::Options;
use rashomon_checker::transactions::Consistency;
use rashomon_history::{Operation, Value};
use serde::Serialize;

use super::initial::unexplained_value;
use super::{AskedConsistency, Checked, Model, ModelError, Parameters};

/// Options that answer differently.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Alternative {
    /// As on the command line: `--model set-full`.
    pub options: String,
    /// What they assume: `an eventually consistent set`.
    pub assumption: String,
    /// What the answer is with them.
    pub answer: OtherAnswer,
}

/// How another answer differs.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum OtherAnswer {
    /// The history is valid.
    Valid,
    /// It is invalid.
    Invalid,
    /// It is still invalid, but other operations contradict each other.
    OtherContradiction,
}

impl Alternative {
    /// Whether the verdict is another one.
    fn is_decisive(&self) -> bool {
        self.answer != OtherAnswer::OtherContradiction
    }
}

impl fmt::Display for Alternative {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "With {} ({}) ", self.options, self.assumption)?;
        f.write_str(match self.answer {
            OtherAnswer::Valid => "the history is valid.",
            OtherAnswer::Invalid => "the history is invalid.",
            OtherAnswer::OtherContradiction => "the history is still invalid, for another reason.",
        })
    }
}

/// A check that somebody may have meant instead.
#[derive(Clone)]
struct Question {
    model: Model,
    parameters: Parameters,
    options: String,
    assumption: String,
}

impl Question {
    /// The same question with one more option.
    fn with(&self, option: &str, assumption: &str, change: impl FnOnce(&mut Self)) -> Self {
        let join = |before: &str, more: &str, between| {
            if before.is_empty() { more.to_owned() } else { format!("{before}{between}{more}") }
        };
        let mut other = Self {
            options: join(&self.options, option, " "),
            assumption: join(&self.assumption, assumption, ", "),
            ..self.clone()
        };
        change(&mut other);
        other
    }

    /// What else may have been meant, the smallest change first.
    fn others(&self) -> Vec<Self> {
        let mut others = Vec::new();
        let Parameters { version_gaps, negative_balances_allowed, consistency, .. } = self.parameters;
        if self.model == Model::VersionedRegister && !version_gaps {
            let change = |other: &mut Self| other.parameters.version_gaps = true;
            others.push(self.with("--version-gaps", "versions may leave out numbers", change));
        }
        if self.model == Model::Bank && !negative_balances_allowed {
            let change = |other: &mut Self| other.parameters.negative_balances_allowed = true;
            others.push(self.with("--negative-balances", "accounts may be overdrawn", change));
        }
        if consistency.is_none() {
            for &level in self.model.weaker_levels() {
                let change = |other: &mut Self| {
                    other.parameters.consistency = Some(AskedConsistency::Transactions(level));
                };
                others.push(self.with(&format!("--consistency {}", level.name()), "a weaker promise", change));
            }
        }
        others.extend(self.model.weaker().iter().map(|model| self.of_model(model)));
        others
    }

    fn of_model(&self, &(model, assumption): &(Model, &str)) -> Self {
        self.with(&format!("--model {model}"), assumption, |other| other.model = model)
    }
}

/// The time that other checks may take, at least.
const LEAST_TIME: Duration = Duration::from_secs(1);

impl Model {
    /// Checks a history against the model that was named, or the one that fits, and finds out whether other options would
    /// answer differently. That takes at most twice as long as the check itself, or a second, within the time budget.
    ///
    /// # Errors
    /// [`ModelError`] if no model was named and none fits, or an operation is none of the model's.
    pub fn ask(
        named: Option<Self>,
        parameters: &Parameters,
        operations: &[Operation],
        options: &Options,
    ) -> Result<Checked, ModelError> {
        let started = Instant::now();
        let model = named.map_or_else(|| Self::infer(operations), Ok)?;
        let checked = model.check(parameters, operations, options)?;
        let taken = started.elapsed();
        let left = options.time_budget.map_or(Duration::MAX, |budget| budget.saturating_sub(taken));
        let deadline = Instant::now() + left.min(LEAST_TIME.max(2 * taken));
        let asked =
            Question { model, parameters: parameters.clone(), options: String::new(), assumption: String::new() };
        let search = Search { operations, options, deadline, checked: &checked };
        let alternatives = search.alternatives(asked);
        Ok(Checked { alternatives, ..checked })
    }

    /// Models that ask for less of the same calls, the strongest first.
    fn weaker(self) -> &'static [(Self, &'static str)] {
        match self {
            Self::VersionedRegister => &[(Self::Register, "versions are ignored")],
            Self::Set => &[(Self::SetFull, "an eventually consistent set")],
            Self::Counter => &[
                (Self::CounterBounds, "each read of the counter on its own"),
                (Self::EventualCounter, "an eventually consistent counter"),
            ],
            Self::CounterBounds => &[(Self::EventualCounter, "an eventually consistent counter")],
            Self::Queue => &[
                (Self::Bag, "a queue that keeps no order"),
                (Self::TotalQueue, "a queue that may deliver late or twice"),
            ],
            Self::Bag => &[(Self::TotalQueue, "a queue that may deliver late or twice")],
            Self::Mutex | Self::OwnedMutex => &[(Self::ReentrantMutex, "the owner may acquire the lock again")],
            Self::FencedMutex => &[(Self::ReentrantFencedMutex, "the owner may acquire the lock again")],
            _ => &[],
        }
    }

    /// Levels below the default that tell most about what a system does promise.
    fn weaker_levels(self) -> &'static [Consistency] {
        match self {
            Self::ListAppend | Self::RwRegister => {
                &[Consistency::Serializable, Consistency::SnapshotIsolation, Consistency::ReadCommitted]
            }
            Self::Counters => &[Consistency::Serializable],
            _ => &[],
        }
    }

    /// A model that asks for more, where not the strongest is inferred.
    fn stronger(self) -> Option<(Self, &'static str)> {
        (self == Self::EventualCounter).then_some((Self::Counter, "a linearizable counter"))
    }
}

/// Looks for options that answer differently.
struct Search<'a> {
    operations: &'a [Operation],
    options: &'a Options,
    deadline: Instant,
    /// The first answer.
    checked: &'a Checked,
}

impl Search<'_> {
    fn alternatives(&self, mut asked: Question) -> Vec<Alternative> {
        if self.checked.is_broken() == Some(false) {
            let stronger = asked.model.stronger().map(|model| asked.of_model(&model));
            return stronger.and_then(|question| self.answer(&question)).into_iter().collect();
        }
        let mut found = Vec::new();
        if let Some(initial) = unexplained_value(self.operations, &asked.parameters.initial) {
            let (option, assumption) = (format!("--init {}", quoted(&initial)), format!("objects start at {initial}"));
            let question = asked.with(&option, &assumption, |other| other.parameters.initial = initial);
            if let Some(alternative) = self.answer(&question) {
                found.push(alternative);
                asked = question;
            }
        }
        let is_answered = found.iter().any(|alternative| alternative.answer == OtherAnswer::Valid);
        if !is_answered {
            found.extend(
                asked.others().iter().filter_map(|question| self.answer(question)).find(Alternative::is_decisive),
            );
        }
        found
    }

    /// The answer to another question, if it differs.
    fn answer(&self, question: &Question) -> Option<Alternative> {
        let left = self.deadline.saturating_duration_since(Instant::now());
        if left.is_zero() {
            return None;
        }
        let options = Options { time_budget: Some(left), ..*self.options };
        let other = question.model.check(&question.parameters, self.operations, &options).ok()?;
        let answer = match (self.checked.is_broken(), other.is_broken()?) {
            (Some(true), true) if self.checked.contradiction() != other.contradiction() => {
                OtherAnswer::OtherContradiction
            }
            (Some(before), now) if before == now => return None,
            (_, true) => OtherAnswer::Invalid,
            (_, false) => OtherAnswer::Valid,
        };
        let Question { options, assumption, .. } = question.clone();
        Some(Alternative { options, assumption, answer })
    }
}

/// As JSON, for a shell.
fn quoted(value: &Value) -> String {
    match value {
        Value::Nil => "null".into(),
        Value::Int(number) => number.to_string(),
        Value::Text(text) => format!("'{}'", format!("{:?}", text.as_str()).replace('\'', r"'\''")),
    }
}
