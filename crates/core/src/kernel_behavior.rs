//! Behavior that Linux is free to show, but that an idle machine rarely does.

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// Something that a run in virtual time may do to its servers. It is no fault: a correct program must always expect it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub enum KernelBehavior {
    /// The bytes of one write to a TCP socket arrive in several parts, so reads are short.
    SplitSegments,
    /// The bytes of several writes arrive together.
    JoinedSegments,
    /// Sockets have small buffers, so writes are short or must wait.
    SmallBuffers,
    /// The queue of a listener is short. A client that finds it full tries again later.
    FullBacklog,
    /// A wait ends although its condition is not true.
    SpuriousWakeups,
    /// The sockets that share a port with `SO_REUSEPORT` all get connections. Otherwise the oldest one does.
    RandomListener,
    /// Programs see several cores. Still only one thread runs at a time.
    ManyCores,
}

/// The behaviors of a run. As text, they are `all`, `none`, or names with commas between them.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct KernelBehaviors(pub BTreeSet<KernelBehavior>);

/// No behavior has this name.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("unknown kernel behavior {0:?}; use all, none, or some of {all}", all = KernelBehaviors::all())]
pub struct UnknownKernelBehavior(String);

impl KernelBehavior {
    /// In the order in which they are listed.
    pub const ALL: [Self; 7] = [
        Self::SplitSegments,
        Self::JoinedSegments,
        Self::SmallBuffers,
        Self::FullBacklog,
        Self::SpuriousWakeups,
        Self::RandomListener,
        Self::ManyCores,
    ];

    /// Its name in plans and on the command line.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::SplitSegments => "split-segments",
            Self::JoinedSegments => "joined-segments",
            Self::SmallBuffers => "small-buffers",
            Self::FullBacklog => "full-backlog",
            Self::SpuriousWakeups => "spurious-wakeups",
            Self::RandomListener => "random-listener",
            Self::ManyCores => "many-cores",
        }
    }
}

impl From<KernelBehavior> for String {
    fn from(behavior: KernelBehavior) -> Self {
        behavior.name().into()
    }
}

impl TryFrom<String> for KernelBehavior {
    type Error = UnknownKernelBehavior;

    fn try_from(name: String) -> Result<Self, UnknownKernelBehavior> {
        Self::ALL.into_iter().find(|behavior| behavior.name() == name).ok_or(UnknownKernelBehavior(name))
    }
}

impl KernelBehaviors {
    /// The least friendly kernel.
    #[must_use]
    pub fn all() -> Self {
        Self(KernelBehavior::ALL.into())
    }

    /// Whether the run may show this behavior.
    #[must_use]
    pub fn has(&self, behavior: KernelBehavior) -> bool {
        self.0.contains(&behavior)
    }

    /// Whether the kernel is like that of an idle machine with one core.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl fmt::Display for KernelBehaviors {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_empty() {
            return f.write_str("none");
        }
        let names = Vec::from_iter(self.0.iter().map(|behavior| behavior.name()));
        f.write_str(&names.join(","))
    }
}

impl FromStr for KernelBehaviors {
    type Err = UnknownKernelBehavior;

    fn from_str(text: &str) -> Result<Self, UnknownKernelBehavior> {
        match text {
            "all" => Ok(Self::all()),
            "none" => Ok(Self::default()),
            names => names.split(',').map(|name| name.trim().to_owned().try_into()).collect::<Result<_, _>>().map(Self),
        }
    }
}
