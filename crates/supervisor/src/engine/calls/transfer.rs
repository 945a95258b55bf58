//! The arguments that the many calls for reading and writing have in common.

use std::mem::offset_of;

use nix::Result;
use nix::libc::{self, iovec, msghdr, sockaddr, socklen_t};

use super::descriptors::NO_FLAGS;
use super::{Action, Call, File, Handled, Memory, Ptr};
use crate::engine::memory::Buffers;

/// With the offset -1, preadv2(2) and pwritev2(2) use and advance the offset of the file.
pub(super) const CURRENT_OFFSET: u64 = u64::MAX;

/// The ways in which a call describes its buffers.
#[derive(Clone, Copy)]
pub(super) enum Layout {
    Buffer { start: Ptr<u8>, len: usize },
    Vector { parts: Ptr<iovec>, count: usize },
    Addressed { start: Ptr<u8>, len: usize, flags: i32, address: Ptr<sockaddr>, address_len: Ptr<socklen_t> },
    Message { header: Ptr<msghdr>, flags: i32 },
}

/// One form for all layouts. Pointers that a call does not have are null.
pub(super) struct Transfer {
    pub(super) buffers: Buffers,
    /// Those of send(2) or recv(2).
    pub(super) flags: i32,
    /// The receiver of a write, or where a read stores the sender.
    pub(super) address: Ptr<sockaddr>,
    /// Only reads use it.
    pub(super) address_len: Ptr<socklen_t>,
    pub(super) header: Ptr<msghdr>,
    /// Whether a message also carries descriptors or the like.
    pub(super) has_control_data: bool,
}

impl Layout {
    /// If it is false, the kernel fails the call at once.
    pub(super) fn suits(self, file: &File, has_offset: bool) -> bool {
        match self {
            Self::Addressed { .. } | Self::Message { .. } => file.kind == libc::S_IFSOCK,
            Self::Buffer { .. } | Self::Vector { .. } => {
                !has_offset || !matches!(file.kind, libc::S_IFSOCK | libc::S_IFIFO)
            }
        }
    }
}

impl Transfer {
    pub(super) fn load(memory: Memory, layout: Layout) -> Result<Self> {
        Ok(match layout {
            Layout::Buffer { start, len } => Self::plain(Buffers::one(start, len)),
            Layout::Vector { parts, count } => Self::plain(memory.read_buffers(parts, count)?),
            Layout::Addressed { start, len, flags, address, address_len } => {
                Self { flags, address, address_len, ..Self::plain(Buffers::one(start, len)) }
            }
            Layout::Message { header, flags } => {
                let message = memory.read(header)?;
                let parts = Ptr::new(message.msg_iov.addr() as u64);
                Self {
                    buffers: memory.read_buffers(parts, message.msg_iovlen)?,
                    flags,
                    address: Ptr::new(message.msg_name.addr() as u64),
                    address_len: header.field(offset_of!(msghdr, msg_namelen)),
                    header,
                    has_control_data: message.msg_controllen != 0,
                }
            }
        })
    }

    fn plain(buffers: Buffers) -> Self {
        Self {
            buffers,
            flags: NO_FLAGS,
            address: Ptr::NULL,
            address_len: Ptr::NULL,
            header: Ptr::NULL,
            has_control_data: false,
        }
    }

    pub(super) fn has_flag(&self, flag: i32) -> bool {
        self.flags & flag != 0
    }
}

impl Call {
    /// Ends a read with these bytes.
    pub(super) fn return_bytes(&self, buffers: &Buffers, bytes: &[u8]) -> Handled {
        self.memory.scatter(buffers, bytes)?;
        Ok(Action::Return(bytes.len() as i64))
    }
}
