//! The calls of mmap(2) that load libraries and other code. They are not steps of the trace.

use nix::Result;
use nix::libc;

use crate::engine::Supervisor;
use crate::engine::calls::{Call, nr};

/// The protection of code.
pub(in crate::engine) const CODE_PROTECTION: i32 = libc::PROT_READ | libc::PROT_EXEC;
/// The flags with which glibc lets the kernel choose the address of a library.
pub(in crate::engine) const LIBRARY_FLAGS: i32 = libc::MAP_PRIVATE | libc::MAP_DENYWRITE;
const HUGE_PAGE_BYTES: u64 = 2 << 20;

/// Whether such a call stops may depend on the machine, and on coverage.
pub(in crate::engine) fn maps_code(call: &Call) -> bool {
    let [_, _, protection, flags, ..] = call.registers.arguments();
    let is_code = protection as i32 == CODE_PROTECTION || flags as i32 == LIBRARY_FLAGS;
    call.number == nr::mmap && is_code && !call.registers.is_32_bit_call()
}

impl Supervisor {
    /// Makes a call that [maps code](maps_code), and sets the traps there.
    pub(in crate::engine) fn load_code(&mut self, call: &mut Call) -> Result<()> {
        let [address, len, protection, flags, ..] = call.registers.arguments();
        let is_large_library = address == 0 && flags as i32 == LIBRARY_FLAGS && len >= HUGE_PAGE_BYTES;
        let result = if is_large_library { self.map_aligned(call)? } else { self.execute_unchanged(call)? };
        self.set_result(call, result)?;
        if protection as i32 == CODE_PROTECTION
            && let Ok(start) = u64::try_from(result)
        {
            self.set_traps(call.process, start..start.saturating_add(len));
        }
        Ok(())
    }

    /// Maps a file at the start of a huge page, and returns the raw result.
    ///
    /// ext4 does that by itself, but the overlay of a container does not. All later addresses would differ between them,
    /// and programs use addresses as seeds and as keys of hash tables.
    fn map_aligned(&mut self, call: &mut Call) -> Result<i64> {
        let [_, len, protection, flags, fd, offset] = call.registers.arguments();
        let padded_len = len.saturating_add(HUGE_PAGE_BYTES);
        let anonymous = (libc::MAP_PRIVATE | libc::MAP_ANONYMOUS) as u64;
        let reserved = self.execute(call, nr::mmap, &[0, padded_len, libc::PROT_NONE as u64, anonymous])?;
        let Ok(free) = u64::try_from(reserved) else { return self.execute_unchanged(call) };
        // No other thread runs, so these addresses stay free.
        self.execute(call, nr::munmap, &[free, padded_len])?;
        let start = (free + 1).next_multiple_of(HUGE_PAGE_BYTES);
        let fixed = flags | libc::MAP_FIXED_NOREPLACE as u64;
        self.execute(call, nr::mmap, &[start, len, protection, fixed, fd, offset])
    }
}
