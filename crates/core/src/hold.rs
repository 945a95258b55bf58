//! Where and for how long a run in virtual time holds a thread, while the other threads of its node go on.

use serde::{Deserialize, Serialize};

use crate::HoldPlace;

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
    /// Before or after an atomic instruction, or a call of a lock. [`Preemption`](crate::Preemption) adds the file operations.
    Lock,
    /// At the start of a basic block.
    Block,
}

/// The single hold that another fault waits for.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct HoldOptions {
    /// Code that can't get breakpoints is held at system calls instead.
    pub sites: HoldSites,
    /// The hold lasts between half of this and all of it, in microseconds.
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

    pub(crate) fn plural(self) -> &'static str {
        match self {
            Self::Call => "system calls",
            Self::File => "file operations",
            Self::Clock => "reads of the clock",
            Self::Function => "functions",
            Self::Lock => "locks",
            Self::Block => "basic blocks",
        }
    }
}

impl HoldOptions {
    /// Combines `place` and `function`; `None` if the hold can be anywhere.
    #[must_use]
    pub fn only_place(&self) -> Option<HoldPlace> {
        match self.function {
            Some(hash) => Some(HoldPlace::Function { name: format!("#{hash}"), index: self.place }),
            None if self.sites.are_in_code() => self.place.map(HoldPlace::Offset),
            None => self.place.map(HoldPlace::Call),
        }
    }
}
