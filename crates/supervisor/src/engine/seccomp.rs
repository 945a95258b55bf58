//! The seccomp filter, which stops a thread at every system call that is not passed. See seccomp(2).
//!
//! Each stop costs about 10 µs, so some calls only stop with the arguments that need a handler.

use std::mem::offset_of;
use std::ops::RangeInclusive;

use nix::Result;
use nix::libc::{self, BPF_ABS, BPF_JEQ, BPF_JGE, BPF_JGT, BPF_JMP, BPF_LD, BPF_RET, BPF_W};
use nix::libc::{seccomp_data, sock_filter, sock_fprog};
use rashomon_disk::UNSUPPORTED_IOCTLS;

use super::Supervisor;
use super::calls::{Call, PASSED, RING_MAP_FLAGS, nr};
use super::clock::SCRATCH;
use super::code::{CODE_PROTECTION, LIBRARY_FLAGS};
use super::memory::Ptr;
use super::spin::POLLS;
use crate::arch::AUDIT_ARCH;

const PASS: sock_filter = statement(BPF_RET, libc::SECCOMP_RET_ALLOW);
const STOP: sock_filter = statement(BPF_RET, libc::SECCOMP_RET_TRACE);
/// The event message of a stop at a call that needs no handler, but where the thread may be held.
pub(super) const PASSED_MESSAGE: u32 = 1;
const STOP_AND_PASS: sock_filter = statement(BPF_RET, libc::SECCOMP_RET_TRACE | PASSED_MESSAGE);

/// A call that only stops with some values of an argument.
struct Rule<'a> {
    call: u64,
    /// It counts from 0.
    argument: usize,
    stops_if: &'a [RangeInclusive<i32>],
}

/// Ranges for the lower 32 bits of an argument. BPF compares without a sign, so the ends of a range must have the same one.
type Condition = &'static [RangeInclusive<i32>];

const WAITS_FOR_LOCK: Condition = &[only(libc::F_SETLKW), only(libc::F_OFD_SETLKW)];
const IS_SOCKET_REQUEST: Condition = &[
    only(libc::TIOCOUTQ as i32),
    only(libc::FIONREAD as i32),
    only(libc::SIOCOUTQNSD as i32),
    libc::SIOCGIFADDR as i32..=libc::SIOCGIFNETMASK as i32,
];
const TIMEOUT_IS_NOT_ZERO: Condition = &[1..=i32::MAX, i32::MIN..=-1];

const RULES: [Rule<'_>; 4] = [
    Rule { call: nr::fcntl, argument: 1, stops_if: WAITS_FOR_LOCK },
    Rule { call: nr::ioctl, argument: 1, stops_if: IS_SOCKET_REQUEST },
    Rule { call: nr::epoll_wait, argument: 3, stops_if: TIMEOUT_IS_NOT_ZERO },
    Rule { call: nr::epoll_pwait, argument: 3, stops_if: TIMEOUT_IS_NOT_ZERO },
];

const LOADS_CODE: Rule<'_> = Rule { call: nr::mmap, argument: 2, stops_if: &[only(CODE_PROTECTION)] };
const LOADS_LIBRARY: Rule<'_> = Rule { call: nr::mmap, argument: 3, stops_if: &[only(LIBRARY_FLAGS)] };

impl Supervisor {
    pub(super) fn install_seccomp_filter(&mut self, call: &mut Call) -> Result<()> {
        let pass = if self.options.stops_at_all_calls { STOP_AND_PASS } else { PASS };
        let filter = filter(self.uses_traps(), pass);
        let header = Ptr::<sock_fprog>::new(SCRATCH);
        let instructions = Ptr::new(SCRATCH + size_of::<sock_fprog>() as u64);
        call.memory.write(header.field(offset_of!(sock_fprog, len)), filter.len() as u16)?;
        call.memory.write(header.field(offset_of!(sock_fprog, filter)), instructions.address)?;
        call.memory.write_array(instructions, &filter)?;

        // Without this, only a privileged process may have a filter.
        self.execute_checked(call, nr::prctl, &[libc::PR_SET_NO_NEW_PRIVS as u64, true.into()])?;
        // Some kernels would otherwise turn on a slow mitigation of Spectre.
        let flags = libc::SECCOMP_FILTER_FLAG_SPEC_ALLOW;
        self.execute_checked(call, nr::seccomp, &[libc::SECCOMP_SET_MODE_FILTER.into(), flags, header.address])?;
        Ok(())
    }
}

fn filter(uses_traps: bool, pass: sock_filter) -> Vec<sock_filter> {
    // The calls of 32-bit programs have other numbers.
    let mut filter = vec![load(offset_of!(seccomp_data, arch))];
    filter.extend(unless(BPF_JEQ, AUDIT_ARCH, &[STOP]));

    let load_number = load(offset_of!(seccomp_data, nr));
    filter.push(load_number);
    // Another rule for the same call may follow.
    filter.extend(when(BPF_JEQ, LOADS_LIBRARY.call as u32, &LOADS_LIBRARY.instructions(load_number)));
    let ring_flags = RING_MAP_FLAGS.map(only);
    let maps_ring = Rule { call: nr::mmap, argument: 3, stops_if: &ring_flags };
    filter.extend(when(BPF_JEQ, maps_ring.call as u32, &maps_ring.instructions(load_number)));
    let file_requests = UNSUPPORTED_IOCTLS.map(|(request, _)| only(request.cast_signed()));
    let file_ioctl = Rule { call: nr::ioctl, argument: 1, stops_if: &file_requests };
    filter.extend(when(BPF_JEQ, file_ioctl.call as u32, &file_ioctl.instructions(load_number)));
    for rule in RULES.into_iter().chain(uses_traps.then_some(LOADS_CODE)) {
        // Some runtimes poll millions of times.
        let pass = if POLLS.contains(&rule.call) { PASS } else { pass };
        filter.extend(when(BPF_JEQ, rule.call as u32, &rule.instructions(pass)));
    }
    for number in PASSED {
        filter.extend(when(BPF_JEQ, *number, &[pass]));
    }
    filter.push(STOP);
    filter
}

impl Rule<'_> {
    /// The argument replaces the number of the call in the accumulator, so `otherwise` must load it again or end the filter.
    fn instructions(&self, otherwise: sock_filter) -> Vec<sock_filter> {
        let mut instructions = vec![load(offset_of!(seccomp_data, args) + self.argument * size_of::<u64>())];
        for range in self.stops_if {
            let stop_up_to_end = unless(BPF_JGT, range.end().cast_unsigned(), &[STOP]);
            instructions.extend(when(BPF_JGE, range.start().cast_unsigned(), &stop_up_to_end));
        }
        instructions.push(otherwise);
        instructions
    }
}

const fn only(value: i32) -> RangeInclusive<i32> {
    value..=value
}

const fn statement(code: u32, operand: u32) -> sock_filter {
    sock_filter { code: code as u16, jt: 0, jf: 0, k: operand }
}

/// Loads 32 bits of `struct seccomp_data` into the accumulator.
fn load(offset: usize) -> sock_filter {
    statement(BPF_LD | BPF_W | BPF_ABS, offset as u32)
}

/// Runs the body if the comparison of the accumulator with the operand is true.
fn when(comparison: u32, operand: u32, body: &[sock_filter]) -> Vec<sock_filter> {
    let mut jump = statement(BPF_JMP | comparison, operand);
    jump.jf = body.len() as u8;
    [&[jump], body].concat()
}

/// Runs the body if the comparison is false.
fn unless(comparison: u32, operand: u32, body: &[sock_filter]) -> Vec<sock_filter> {
    let mut jump = statement(BPF_JMP | comparison, operand);
    jump.jt = body.len() as u8;
    [&[jump], body].concat()
}
