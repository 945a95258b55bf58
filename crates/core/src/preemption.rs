//! The options of the fault `hold`, which preempts many threads of a node, often and briefly.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::{HoldSites, counted, duration};

/// Where, how often and how long the threads of a node are held. Any number of them can be held at once.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Preemption {
    /// Code that can't get breakpoints is held at system calls instead.
    pub sites: HoldSites,
    /// The longest hold, in microseconds. Durations are random on a log scale.
    pub max_us: u32,
    /// Chooses the places and the durations, together with the seed of the run.
    pub seed: u32,
    /// The holds for each response to a client. Besides those, a node gets a few holds in the time `max_us`.
    #[serde(default)]
    pub per_response: u8,
    /// If the node has no such threads, all are held.
    #[serde(default)]
    pub threads: ThreadClass,
    /// The places that shrinking has left. If it is empty, all places are used.
    #[serde(default)]
    pub places: Vec<HoldPlace>,
}

/// Which threads are held. Many races need one thread to stop while another one does a lot of work.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ThreadClass {
    /// Both of the other classes.
    #[default]
    All,
    /// The threads that have read from a network socket.
    Request,
    /// The other threads, such as those for flushes and compactions.
    Background,
}

/// Identifies a place in another run, and if possible in another build.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum HoldPlace {
    /// In a function that has a name.
    Function {
        /// As in `wal.Save`. It can also be `#` and a [hash of the name](crate::HoldOptions::function).
        name: String,
        /// Counts the [sites](Preemption::sites) of the function from 0. `None` stands for all of them.
        index: Option<u32>,
    },
    /// The offset of an instruction in a stripped file.
    Offset(u32),
    /// A hash of a system call, its file name, and the previous call.
    Call(u32),
}

impl fmt::Display for Preemption {
    /// `up to 20 ms at locks, 2 times per response`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "up to {} at ", duration(u64::from(self.max_us) * 1000))?;
        if !self.places.is_empty() {
            write!(f, "{} of the ", self.places.len())?;
        }
        f.write_str(self.sites.plural())?;
        match self.threads {
            ThreadClass::All => {}
            ThreadClass::Request => f.write_str(" in request threads")?,
            ThreadClass::Background => f.write_str(" in background threads")?,
        }
        if self.per_response > 0 {
            write!(f, ", {} per response", counted(self.per_response.into(), "time"))?;
        }
        Ok(())
    }
}
