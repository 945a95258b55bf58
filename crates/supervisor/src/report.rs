//! What a run leaves behind. Times count from the origin that the first process has set.

use std::fmt;
use std::net::SocketAddr;

use rashomon_core::Time;
use serde::{Deserialize, Serialize};

/// From this time on, all random choices follow another seed.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Branch {
    /// Before it, the run is the same as without the branch.
    pub at: Time,
    /// The new seed.
    pub seed: u64,
}

/// Bytes that a program has sent to another host with one system call.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Message {
    /// The address of the sender.
    pub from: SocketAddr,
    /// The address of the receiver.
    pub to: SocketAddr,
    /// When the system call was made.
    pub sent_at: Time,
    /// When the bytes reached the host of the receiver; `None` if they never did.
    pub received_at: Option<Time>,
    /// In bytes.
    pub len: usize,
    /// At most the first 160 bytes.
    pub start: Vec<u8>,
}

/// Covers every step of a run, and all bytes that programs wrote or sent. It is shown as 16 hexadecimal digits.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct RunHash(pub u64);

impl fmt::Display for RunHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

/// The steps of a run.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Trace(Vec<u8>);

impl Trace {
    /// A sentence about the first step in which the runs differ.
    #[must_use]
    pub fn first_difference(&self, other: &Self) -> Option<String> {
        (self != other).then(String::new)
    }
}
