//! Named points at which a node can be stopped, so that a fault hits it exactly there.

use std::fmt;
use std::num::NonZeroU16;

use serde::{Deserialize, Serialize};

use crate::{CountedOperations, Event};

const LOG_PREFIX: &str = "log:";
pub(crate) const CODE_PREFIX: &str = "code:";
pub(crate) const CALL_PREFIX: &str = "call:";

/// A point in the work of a server. Its name is the same on all nodes, and in all runs.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(into = "String", from = "String")]
pub enum Site {
    /// Before a call on a kind of file, after another call on it: `fsync of *.wal after write`.
    File(String),
    /// After a log line with this text.
    Log(String),
    /// In the function with this name. Only one thread waits there, so the others can act on its unfinished work.
    Code(String),
    /// Around a [call](rashomon_core::call_site) to another role: `worker>payments POST /charges`. The call itself can fail, too.
    Call(String),
}

impl Site {
    /// The event that stops a node at this site. `number` only counts file operations and calls: the other waits end at the next visit.
    #[must_use]
    pub fn event(&self, number: NonZeroU16, is_held: bool) -> Event {
        match self {
            Self::File(name) => {
                Event::FileOperation { number: Some(number), is_held, counted: CountedOperations::Kind(name.clone()) }
            }
            Self::Log(text) => Event::Log(text.clone()),
            Self::Code(function) => Event::Code(function.clone()),
            Self::Call(site) => Event::Call { site: site.clone(), number, is_after: false },
        }
    }

    /// The reverse of [`Self::event`]. `None` if the event names no site.
    #[must_use]
    pub fn of_event(event: &Event) -> Option<Self> {
        match event {
            Event::FileOperation { counted: CountedOperations::Kind(name), .. } => Some(Self::File(name.clone())),
            Event::Log(text) => Some(Self::Log(text.clone())),
            Event::Code(function) => Some(Self::Code(function.clone())),
            Event::Call { site, .. } => Some(Self::Call(site.clone())),
            _ => None,
        }
    }
}

impl fmt::Display for Site {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File(name) => f.write_str(name),
            Self::Log(text) => write!(f, "{LOG_PREFIX}{text}"),
            Self::Code(function) => write!(f, "{CODE_PREFIX}{function}"),
            Self::Call(site) => write!(f, "{CALL_PREFIX}{site}"),
        }
    }
}

impl From<String> for Site {
    fn from(name: String) -> Self {
        match [LOG_PREFIX, CODE_PREFIX, CALL_PREFIX].map(|prefix| name.strip_prefix(prefix)) {
            [Some(text), ..] => Self::Log(text.into()),
            [_, Some(function), _] => Self::Code(function.into()),
            [.., Some(site)] => Self::Call(site.into()),
            [None, None, None] => Self::File(name),
        }
    }
}

impl From<Site> for String {
    fn from(site: Site) -> Self {
        site.to_string()
    }
}
