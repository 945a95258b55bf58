//! What the disks of a run may lose in addition to what they always do.

use std::fmt;

use serde::{Deserialize, Serialize};

/// It only matters in a power loss.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DiskBehavior {
    /// What servers write during their first start is only durable after a sync, or after writeback. Otherwise the cluster
    /// counts as installed long ago.
    UnsyncedFirstStart,
    /// Names have only the promises of POSIX.
    Posix,
    /// An overwritten sector can have a mix of old and new bytes.
    TornSectors,
}

impl DiskBehavior {
    /// Whether only other file systems or devices than ext4 on a common disk do this.
    #[must_use]
    pub fn is_beyond_ext4(self) -> bool {
        self != Self::UnsyncedFirstStart
    }
}

impl fmt::Display for DiskBehavior {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::UnsyncedFirstStart => "unsynced-first-start",
            Self::Posix => "posix",
            Self::TornSectors => "torn-sectors",
        })
    }
}
