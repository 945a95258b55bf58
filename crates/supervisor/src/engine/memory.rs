//! The memory of a stopped thread. Its addresses and lengths are untrusted.

use std::io::{IoSlice, IoSliceMut};

use nix::Result;
use nix::errno::Errno;
use nix::sys::uio::{RemoteIoVec, process_vm_readv, process_vm_writev};
use nix::unistd::Pid;

/// The most that is copied at once.
pub(super) const MAX_BYTES: usize = 1 << 20;
/// `UIO_MAXIOV`.
const MAX_PARTS: u64 = 1024;

#[derive(Clone, Copy)]
pub(super) struct Memory(pub(super) Pid);

/// The buffers of a read or a write.
pub(super) struct Buffers(Vec<RemoteIoVec>);

impl Memory {
    pub(super) fn read(self, address: u64, len: usize) -> Result<Vec<u8>> {
        if len > MAX_BYTES { Err(Errno::EINVAL) } else { self.gather(&Buffers::one(address, len as u64), len) }
    }

    pub(super) fn array<const N: usize>(self, address: u64) -> Result<[u8; N]> {
        self.read(address, N)?.try_into().map_err(|_| Errno::EFAULT)
    }

    pub(super) fn int(self, address: u64) -> Result<i32> {
        self.array(address).map(i32::from_le_bytes)
    }

    pub(super) fn words<const N: usize>(self, address: u64) -> Result<[u64; N]> {
        let bytes = self.read(address, N * 8)?;
        Ok(std::array::from_fn(|index| u64::from_le_bytes(bytes.as_chunks().0[index])))
    }

    /// Does nothing for a null pointer: the caller of a system call does not want the result then.
    pub(super) fn write(self, address: u64, bytes: &[u8]) -> Result<()> {
        if address == 0 { Ok(()) } else { self.scatter(&Buffers::one(address, bytes.len() as u64), bytes) }
    }

    /// Like [`Self::write`].
    pub(super) fn write_words(self, address: u64, words: &[u64]) -> Result<()> {
        self.write(address, &Vec::from_iter(words.iter().flat_map(|word| word.to_le_bytes())))
    }

    /// Reads an array of `struct iovec`.
    pub(super) fn buffers(self, address: u64, count: u64) -> Result<Buffers> {
        if count > MAX_PARTS {
            return Err(Errno::EINVAL);
        }
        let bytes = self.read(address, count as usize * 16)?;
        let part = |[base, len]: &[[u8; 8]; 2]| RemoteIoVec {
            base: usize::from_le_bytes(*base),
            len: usize::from_le_bytes(*len),
        };
        Ok(Buffers(bytes.as_chunks().0.as_chunks().0.iter().map(part).collect()))
    }

    /// The first bytes of the buffers, at most `max`.
    pub(super) fn gather(self, buffers: &Buffers, max: usize) -> Result<Vec<u8>> {
        let mut bytes = vec![0; buffers.len().min(max).min(MAX_BYTES)];
        let is_complete = bytes.is_empty()
            || process_vm_readv(self.0, &mut [IoSliceMut::new(&mut bytes)], &buffers.0)? == bytes.len();
        if is_complete { Ok(bytes) } else { Err(Errno::EFAULT) }
    }

    pub(super) fn scatter(self, buffers: &Buffers, bytes: &[u8]) -> Result<()> {
        let is_complete =
            bytes.is_empty() || process_vm_writev(self.0, &[IoSlice::new(bytes)], &buffers.0)? == bytes.len();
        if is_complete { Ok(()) } else { Err(Errno::EFAULT) }
    }
}

impl Buffers {
    pub(super) fn one(address: u64, len: u64) -> Self {
        Self(vec![RemoteIoVec { base: address as usize, len: len as usize }])
    }

    pub(super) fn len(&self) -> usize {
        self.0.iter().fold(0, |sum, part| sum.saturating_add(part.len))
    }

    /// Without the first bytes.
    pub(super) fn after(&self, mut skipped: usize) -> Self {
        let rest = |part: &RemoteIoVec| {
            let done = skipped.min(part.len);
            skipped -= done;
            RemoteIoVec { base: part.base.wrapping_add(done), len: part.len - done }
        };
        Self(self.0.iter().map(rest).collect())
    }
}
