//! The proof that two runs are the same, or the first step in which they are not.

use rashomon_control::RunHash;
use rashomon_core::{Time, count};
use serde::{Deserialize, Serialize};

use crate::engine::call_name;

/// Later steps only change the hash. These need 100 MB.
const MAX_STEPS: usize = 1 << 22;

/// The system calls of a run that the supervisor has handled.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Trace {
    steps: Vec<Step>,
    pub(crate) hash: RunHash,
    /// The names of the hosts, by their number.
    pub(crate) hosts: Vec<String>,
    /// The time of the steps from which times are shown.
    pub(crate) origin: Time,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
struct Step {
    at: Time,
    host: u16,
    thread: i32,
    call: u16,
    /// A part of the hash, with the bytes of this call.
    check: u32,
}

impl Step {
    /// Whether the steps differ at most in their bytes.
    fn is_same_call(&self, other: &Self) -> bool {
        Self { check: other.check, ..*self } == *other
    }
}

impl Trace {
    pub(crate) fn new(first_host: String, origin: Time) -> Self {
        Self { hosts: vec![first_host], origin, ..Self::default() }
    }

    pub(crate) fn record(&mut self, at: Time, host: u16, thread: i32, call: u64) {
        self.hash = self.hash.with_word(at.0).with_word(thread.cast_unsigned().into()).with_word(call);
        if self.steps.len() < MAX_STEPS {
            self.steps.push(Step { at, host, thread, call: call as u16, check: self.hash.0 as u32 });
        }
    }

    /// Adds the output of the last step.
    pub(crate) fn record_bytes(&mut self, bytes: &[u8]) {
        self.hash = self.hash.with(bytes);
        if let Some(step) = self.steps.last_mut() {
            step.check = self.hash.0 as u32;
        }
    }

    /// A compact form for files.
    #[must_use]
    pub fn to_bytes(&self) -> Vec<u8> {
        postcard::to_stdvec(self).unwrap_or_default()
    }

    /// Reads the result of [`Self::to_bytes`]; `None` if these are other bytes.
    #[must_use]
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        postcard::from_bytes(bytes).ok()
    }

    /// A sentence about the first step in which the runs differ.
    #[must_use]
    pub fn first_difference(&self, other: &Self) -> Option<String> {
        let same = self.steps.iter().zip(&other.steps).take_while(|(a, b)| a == b).count();
        let number = count(same as u64 + 1);
        let own_step = self.steps.get(same);
        let other_step = other.steps.get(same);
        let first = self.describe(own_step);
        let second = other.describe(other_step);
        match (own_step, other_step) {
            // The runs may have had more steps than were kept.
            (None, None) => (self.hash != other.hash).then(|| format!("the runs differ at or after step {number}")),
            (Some(own_step), Some(other_step)) if own_step.is_same_call(other_step) => {
                Some(format!("in step {number}, {first} with other bytes"))
            }
            _ => Some(format!("in step {number}, {first} in one run, and {second} in the other")),
        }
    }

    fn describe(&self, step: Option<&Step>) -> String {
        let Some(Step { at, host, thread, call, .. }) = step else { return "nothing happens".into() };
        let host = self.hosts.get(usize::from(*host)).map_or("?", String::as_str);
        let seconds = at.as_secs_f64() - self.origin.as_secs_f64();
        format!("thread {thread} on {host} calls {} at {seconds:.9} s", call_name((*call).into()))
    }
}
