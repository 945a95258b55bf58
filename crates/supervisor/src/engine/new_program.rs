//! Prepares a process that has just loaded a program, before its first instruction.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;

use nix::Result;
use nix::errno::Errno;
use nix::libc;
use nix::unistd::Pid;

use super::calls::{Call, TimerId, nr, seccomp_filter};
use super::clock::{CLOCK_ADDRESS, SCRATCH};
use super::memory::Memory;
use super::stops::CALL_BYTES;
use super::{Process, Supervisor};
use crate::sys::{self, Tracee};
use crate::{Ending, HostId};

const OPTIONS: i32 = libc::PTRACE_O_TRACESECCOMP
    | libc::PTRACE_O_TRACESYSGOOD
    | libc::PTRACE_O_TRACEEXEC
    | libc::PTRACE_O_TRACECLONE
    | libc::PTRACE_O_TRACEFORK
    | libc::PTRACE_O_TRACEVFORK
    | libc::PTRACE_O_EXITKILL;
/// The code segment of 64-bit programs.
const USER_CS: u64 = 0x33;
/// The offset of the instruction `syscall` in `vdso.s`.
const CALL_OFFSET: u64 = 64;

impl Supervisor {
    /// All later processes inherit what this sets.
    pub(super) fn adopt_first(&mut self) -> Result<()> {
        let id = self.first;
        self.processes.insert(id, Process::new(id, id)?);
        self.add_thread(id, id, HostId::FIRST);
        self.wait_for_stop(id, false)?;
        Tracee(id).set_options(OPTIONS)?;
        let filter = seccomp_filter();
        let program = [&[filter.len() as u64, SCRATCH + 16], filter.as_slice()].concat();
        let seccomp = [libc::SECCOMP_SET_MODE_FILTER.into(), libc::SECCOMP_FILTER_FLAG_SPEC_ALLOW, SCRATCH];
        self.install_clock(id, HostId::FIRST, |supervisor, call| {
            Memory(id).write_words(SCRATCH, &program)?;
            supervisor.inject(call, nr::prctl, [libc::PR_SET_NO_NEW_PRIVS as u64, 1, 0])?;
            supervisor.inject(call, nr::prctl, [libc::PR_SET_TSC as u64, libc::PR_TSC_SIGSEGV as u64, 0])?;
            supervisor.inject(call, nr::seccomp, seccomp)
        })
    }

    pub(super) fn prepare_program(&mut self, id: Pid, host: HostId) -> Result<()> {
        // The kernel sets the result of `execve` after this stop.
        Tracee(id).resume_until_call()?;
        self.wait_for_stop(id, false)?;
        self.timers.retain(|(owner, timer), _| *owner != id || !matches!(timer, TimerId::Posix(_)));
        if self.install_clock(id, host, |_, _| Ok(())).is_err() {
            let what = "a program that is not for x86-64, or has no room for the clock".into();
            self.end(Ending::Unsupported { thread: self.describe(id), what });
            return Err(Errno::ENOEXEC);
        }
        Ok(())
    }

    /// Replaces the vDSO and the random bytes that the kernel gave the program, and calls `more` with a way to make system calls.
    fn install_clock(
        &mut self,
        id: Pid,
        host: HostId,
        more: impl FnOnce(&mut Self, &mut Call) -> Result<()>,
    ) -> Result<()> {
        let program = fs::read_link(format!("/proc/{id}/exe")).unwrap_or_default();
        let name =
            String::from_utf8_lossy(&fs::read(format!("/proc/{id}/comm")).unwrap_or_default()).trim_end().to_owned();
        self.processes.entry(id).and_modify(|process| (process.name, process.ports) = (name, [].into()));
        self.programs.insert(program);
        let registers = Tracee(id).registers()?;
        if registers.cs != USER_CS {
            return Err(Errno::ENOEXEC);
        }
        let vdso = replace_start_values(id, &self.random.bytes(host, 16)).map_err(|_| Errno::EPERM)?;
        let mut call = Call::new(id, id, host, registers, self.clock.now());
        (call.registers.rip, call.is_executed) = (vdso + CALL_OFFSET + CALL_BYTES, true);
        self.inject(&mut call, nr::shmat, [self.clock.memory_id as u64, CLOCK_ADDRESS, 0])?;
        // Not every processor can trap `cpuid`.
        let _ = self.inject(&mut call, nr::arch_prctl, [sys::ARCH_SET_CPUID, 0, 0]);
        more(self, &mut call)?;
        Tracee(id).set_registers(registers)
    }

    fn inject(&mut self, call: &mut Call, number: u64, [a, b, c]: [u64; 3]) -> Result<()> {
        let result = self.execute(call, number, [a, b, c, 0, 0, 0])?;
        if result < 0 { Err(Errno::from_raw(-result as i32)) } else { Ok(()) }
    }
}

/// Returns the address of the vDSO. Its pages are private to the process once they are written.
fn replace_start_values(id: Pid, random: &[u8]) -> io::Result<u64> {
    let vector = fs::read(format!("/proc/{id}/auxv"))?;
    let find = |key: u64| {
        let entry = vector.as_chunks().0.as_chunks().0.iter().find(|[other, _]| u64::from_le_bytes(*other) == key);
        entry.map(|[_, value]| u64::from_le_bytes(*value)).ok_or(io::ErrorKind::NotFound)
    };
    let (memory, vdso) = (File::options().write(true).open(format!("/proc/{id}/mem"))?, find(libc::AT_SYSINFO_EHDR)?);
    memory.write_all_at(random, find(libc::AT_RANDOM)?)?;
    memory.write_all_at(sys::vdso(), vdso)?;
    Ok(vdso)
}
