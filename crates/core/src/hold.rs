//! Where and for how long a run in virtual time holds a thread, while the other threads of its node go on.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::duration;

/// The kind of places at which a thread is held. Each place that runs is about as likely as any other, however often it runs.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum HoldSites {
    /// Before any system call.
    Call,
    /// Before a file is created, written, synced, resized, renamed or removed.
    File,
    /// Before a read of the clock. Programs measure their steps, so that is often between two steps.
    Clock,
    /// At the start of a function.
    Function,
    /// Before or after an atomic instruction, or a call of a lock.
    Lock,
    /// At the start of a basic block.
    Block,
}

/// All that determines the holds of a node.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct HoldOptions {
    /// Code that can't get breakpoints is held at system calls instead.
    pub sites: HoldSites,
    /// Each hold lasts between half of this and all of it, in microseconds.
    pub max_us: u32,
    /// It chooses the places.
    pub seed: u32,
    /// The only place, once shrinking has found it: its index in `function`, or else a code offset or a hash of a system call.
    #[serde(default)]
    pub place: Option<u32>,
    /// Limits the places to the function whose name has this hash. Unlike an offset, a name survives a rebuild.
    #[serde(default)]
    pub function: Option<u32>,
}

impl HoldSites {
    /// In the order in which they are listed.
    pub const ALL: [Self; 6] = [Self::Call, Self::File, Self::Clock, Self::Function, Self::Lock, Self::Block];

    /// The name after `hold:`.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Call => "call",
            Self::File => "file",
            Self::Clock => "clock",
            Self::Function => "function",
            Self::Lock => "lock",
            Self::Block => "block",
        }
    }

    /// The reverse of [`Self::name`].
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|sites| sites.name() == name)
    }

    /// Whether they need breakpoints in machine code.
    #[must_use]
    pub fn are_in_code(self) -> bool {
        matches!(self, Self::Function | Self::Lock | Self::Block)
    }
}

impl fmt::Display for HoldOptions {
    /// `up to 20 ms at locks`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sites = match self.sites {
            HoldSites::Call => "system calls",
            HoldSites::File => "file operations",
            HoldSites::Clock => "reads of the clock",
            HoldSites::Function => "functions",
            HoldSites::Lock => "locks",
            HoldSites::Block => "basic blocks",
        };
        let one = if self.place.is_some() { "one of the " } else { "" };
        write!(f, "up to {} at {one}{sites}", duration(u64::from(self.max_us) * 1000))
    }
}
