//! From responses to outcomes: whether a failed request may have taken effect, the reason, and numbers sent as text.

use std::fmt::Display;

use rashomon_history::{Outcome, shortened};
use serde_json::{Map, Value as Json};

/// What is certain about a request that writes and did not succeed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Certainty {
    /// It did not happen, and never will.
    Fail,
    /// It may have happened, or may still happen.
    Info,
}

impl Certainty {
    /// The outcome of the request, with the reason.
    pub fn outcome(self, reason: String) -> Outcome {
        match self {
            Self::Fail => Outcome::Fail(reason),
            Self::Info => Outcome::Info(reason),
        }
    }
}

/// The beginning of a reason, on one line. Reasons quote what servers sent, which can be of any length.
pub fn short_reason(text: impl Display) -> String {
    shortened(text, 500)
}

/// Converts the fields of a completion that contain values.
pub(crate) fn parse_numbers(fields: &mut Map<String, Json>) {
    for name in ["value", "current", "token"] {
        fields.get_mut(name).into_iter().for_each(from_texts);
    }
}

/// Replaces texts of digits by numbers. All values of the workloads are numbers, and many stores return them as text.
fn from_texts(value: &mut Json) {
    match value {
        Json::String(text) => {
            if let Some(number) = text.parse::<i64>().ok().filter(|number| number.to_string() == *text) {
                *value = number.into();
            }
        }
        Json::Array(values) => values.iter_mut().for_each(from_texts),
        Json::Object(fields) => fields.values_mut().for_each(from_texts),
        Json::Null | Json::Bool(_) | Json::Number(_) => {}
    }
}
