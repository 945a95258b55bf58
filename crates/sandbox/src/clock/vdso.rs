//! Finds and replaces the clock functions of the vDSO.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::OnceLock;

use object::{Object, ObjectSegment, ObjectSymbol};
use rashomon_tracee::CALL_INSTRUCTION;

use super::{ClockError, WallClock};
use crate::arch::{JUMP, JUMP_LENGTH, WRONG_CLOCK};

/// [`WRONG_CLOCK`] has five numbers, an entry of eight bytes for each of these, and the code that they jump to.
const FUNCTIONS: [&str; 3] = ["__vdso_clock_gettime", "__vdso_gettimeofday", "__vdso_time"];
const ENTRIES_AT: u64 = 40;

/// The address range of the vDSO in a process.
pub(super) struct Mapping {
    start: u64,
    end: u64,
}

impl Mapping {
    /// Reads the mapping from the directory of a process in `/proc`; `None` if the process has ended.
    pub(super) fn of(process: &Path) -> Option<Self> {
        let maps = fs::read_to_string(process.join("maps")).ok()?;
        let range = maps.lines().find(|line| line.ends_with("[vdso]"))?.split(' ').next()?;
        let (start, end) = range.split_once('-')?;
        let address = |digits| u64::from_str_radix(digits, 16).ok();
        Some(Self { start: address(start)?, end: address(end)? })
    }

    fn contains(&self, address: u64) -> bool {
        (self.start..self.end).contains(&address)
    }

    fn length(&self) -> u64 {
        self.end - self.start
    }
}

/// Offsets in the vDSO, which are the same in all processes.
#[derive(Clone, Debug)]
pub(super) struct Vdso {
    length: u64,
    functions: [u64; 3],
    /// The unused space at the end, for [`WRONG_CLOCK`].
    code_at: u64,
}

impl Vdso {
    /// The vDSO of the current process.
    pub(super) fn of_this_machine() -> Result<&'static Self, ClockError> {
        static VDSO: OnceLock<Result<Vdso, String>> = OnceLock::new();
        VDSO.get_or_init(Self::read).as_ref().map_err(|problem| ClockError::Machine(problem.clone()))
    }

    fn read() -> Result<Self, String> {
        if WRONG_CLOCK.is_empty() {
            return Err("only x86-64 is supported".into());
        }
        let mapping = Mapping::of(Path::new("/proc/self")).ok_or("the kernel provides no vDSO")?;
        let length = mapping.length();
        let mut image = vec![0; usize::try_from(length).map_err(|error| error.to_string())?];
        let read = File::open("/proc/self/mem").and_then(|memory| memory.read_exact_at(&mut image, mapping.start));
        read.map_err(|error| format!("reading the vDSO failed: {error}"))?;
        let image = object::File::parse(image.as_slice()).map_err(|error| error.to_string())?;
        let address = |name: &str| {
            let symbol = image.dynamic_symbols().find(|symbol| symbol.name() == Ok(name));
            symbol.map(|symbol| symbol.address()).ok_or_else(|| format!("the vDSO has no function {name}"))
        };
        let functions = [address(FUNCTIONS[0])?, address(FUNCTIONS[1])?, address(FUNCTIONS[2])?];
        let used = image.segments().map(|segment| segment.address() + segment.size()).max().unwrap_or(length);
        let code_at = length.checked_sub(WRONG_CLOCK.len() as u64).filter(|at| *at >= used);
        let code_at = code_at.ok_or("the vDSO has no free space")?;
        Ok(Self { length, functions, code_at })
    }

    /// Whether a thread at this instruction would be affected by a change. A thread that returns from the system call in our code is
    /// not: it has not read the numbers yet, and the code stays the same. Threads that constantly read the clock are nearly always
    /// there.
    pub(super) fn is_in_use_at(&self, instruction: u64, mapping: &Mapping) -> bool {
        let offset =
            instruction.checked_sub(mapping.start + self.code_at).and_then(|offset| usize::try_from(offset).ok());
        let before = offset.and_then(|offset| WRONG_CLOCK.get(..offset));
        mapping.contains(instruction) && !before.is_some_and(|before| before.ends_with(&CALL_INSTRUCTION))
    }

    /// The addresses and bytes to write into a process to set its clock.
    pub(super) fn writes(&self, clock: &WallClock, mapping: &Mapping) -> io::Result<Vec<(u64, Vec<u8>)>> {
        if mapping.length() != self.length {
            return Err(io::Error::other("its vDSO differs from that of 64-bit processes"));
        }
        // In units of 2^-32: 10% are 429 million.
        let rate = (i64::from(clock.rate_ppm) << 32) / 1_000_000;
        let numbers = [clock.since_ns, clock.ahead_ns, rate, clock.strobe_ns, clock.strobe_bit];
        let mut code: Vec<u8> = numbers.into_iter().flat_map(i64::to_le_bytes).collect();
        code.extend_from_slice(&WRONG_CLOCK[code.len()..]);
        let jumps = (0..).zip(self.functions).map(|(number, function)| {
            let distance = self.code_at + ENTRIES_AT + 8 * number - (function + JUMP_LENGTH);
            let jump = [&[JUMP][..], &(distance as u32).to_le_bytes()].concat();
            (mapping.start + function, jump)
        });
        Ok([(mapping.start + self.code_at, code)].into_iter().chain(jumps).collect())
    }
}
