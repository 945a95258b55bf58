//! A write-ahead log: segments of checksummed frames, and checkpoints.
//!
//! ```text
//! LOCK                    held while a process uses the folder
//! newest-segment          the name of the newest segment, and the end mark
//! g000002-s000001.log     generation 2: the checkpoint that started it, its tail, then what was appended
//! g000002-s000002.log     what was appended after that
//! ```
//!
//! **Frames.** Each sync makes one frame durable, so after a crash the frame is either complete or missing. A frame
//! contains its number, and its checksum includes a random number of its segment. So neither old bytes nor a client's
//! value can be mistaken for a frame.
//!
//! **Marks.** After a crash, the log may end with a torn frame that was never reported as durable: it is cut off. But a
//! reported frame must never be missing, whether bits flipped, the file was truncated or a segment was deleted. So
//! after each sync, and before the frame is reported, its number is written to a fixed offset in the header of the
//! segment (the mark). And before the first frame of a segment is reported, the name of the segment is durable in
//! `newest-segment`. A log that ends before its mark or lacks its newest segment is rejected. The idea is from
//! "Protocol-Aware Recovery for Consensus-Based Storage" (Alagappan et al., FAST 2018, section 3).
//!
//! An older copy of a segment agrees with its own mark. So the number of the frame is also written to `newest-segment`,
//! with a digest of all frames (the end mark). This file and each segment contain the random ID of their log, which
//! reveals a file of another node.
//!
//! The marks have no sync of their own: the mark of a segment becomes durable with the next frame, the end mark with
//! the next segment or after 20 ms without a write. If the process is killed, both are complete. After a power loss
//! they may be behind. So a loss can go unnoticed if the power fails within those 20 ms, and the disk also loses
//! exactly the last frame or gets an older copy of the newest segment. A second sync before each report would prevent
//! that, but nearly double the time of a write.
//!
//! **Opening.** Bytes that can be read are not always on the disk: the process may have died between a write and its
//! sync, or a sync failed, and then the system never writes those bytes again. So opening a log writes and syncs the
//! contents of its last segment once more, and syncs the names, before they are used.
//!
//! **Checkpoints.** A checkpoint creates the first segment of a new generation, with the snapshot in it, next to the
//! old generation and under a temporary name. It takes effect when it is renamed; older generations are removed
//! afterwards.

mod batch;
mod disk;
#[allow(clippy::disallowed_types, reason = "real I/O")]
mod folder;
mod frame;
mod log;
mod newest;
mod recover;
mod segment;
#[allow(clippy::disallowed_types, reason = "real I/O")]
mod thread;

pub use batch::Writer;
pub use disk::Disk;
pub use folder::FolderDisk;
pub use log::{Log, WalBug, WalOptions};
pub use thread::WalThread;

#[cfg(test)]
mod tests;

use std::io;
use std::path::PathBuf;

/// Why the log can't be opened, or can't continue.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum WalError {
    /// Another process uses the folder.
    #[error("{}: another process uses this data folder; stop it, or give this node a folder of its own", path.display())]
    Locked {
        /// The folder.
        path: PathBuf,
    },
    /// The operating system reported an error.
    #[error("{doing} {}: {cause}{}", path.display(), disk_advice(cause))]
    Io {
        /// What was attempted.
        doing: &'static str,
        /// The file or folder.
        path: PathBuf,
        /// The error of the operating system.
        cause: io::Error,
    },
    /// The disk does not contain what was written.
    #[error(
        "{}{}: {problem}. The node does not start, because writes that it acknowledged may be lost. If its data folder was \
         changed by mistake, undo that. Otherwise replace the node by a new member: remove it from the cluster, start a node \
         with an --id that was never used, --join and an empty --data folder, and add it (docs/reference/kv-api.md, \"Replacing a \
         member\"). Do not start this member with an empty folder: it would forget its votes and what it acknowledged",
        path.display(), offset.map(|offset| format!(" at byte {offset}")).unwrap_or_default()
    )]
    Corrupt {
        /// The file.
        path: PathBuf,
        /// The offset of the problem, if known.
        offset: Option<u64>,
        /// The problem.
        problem: String,
    },
}

impl WalError {
    fn corrupt(path: impl Into<PathBuf>, offset: Option<u64>, problem: impl Into<String>) -> Self {
        Self::Corrupt { path: path.into(), offset, problem: problem.into() }
    }
}

/// What to do about the error, if known.
pub fn disk_advice(error: &io::Error) -> &'static str {
    match error.kind() {
        io::ErrorKind::StorageFull => "; make room on the disk and start the node again",
        io::ErrorKind::PermissionDenied => "; run the node as a user who may write there, or choose another --data",
        io::ErrorKind::ReadOnlyFilesystem => "; the file system is read-only, choose another --data",
        _ => "",
    }
}
