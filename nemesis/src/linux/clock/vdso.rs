//! The functions of the kernel that tell a process the time: where they are, and what to write there.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::OnceLock;

use object::{Object, ObjectSegment, ObjectSymbol};

use super::{ClockError, WallClock};

/// `wrong_clock.s`: three numbers, then an entry of eight bytes for each of [`FUNCTIONS`], then what they jump to.
#[cfg(target_arch = "x86_64")]
#[expect(unsafe_code, reason = "an assembler text that is only read here: it says itself how long it is")]
mod code {
    core::arch::global_asm!(include_str!("wrong_clock.s"));

    unsafe extern "C" {
        #[link_name = "rashomon_wrong_clock"]
        pub(super) safe static WRONG_CLOCK: [u8; 256];
    }
}

/// Nothing is written for other processors.
#[cfg(not(target_arch = "x86_64"))]
mod code {
    pub(super) static WRONG_CLOCK: [u8; 0] = [];
}

const FUNCTIONS: [&str; 3] = ["__vdso_clock_gettime", "__vdso_gettimeofday", "__vdso_time"];
const ENTRIES_AT: u64 = 24;

/// Where the kernel has mapped its functions in a process.
pub(super) struct Mapping {
    start: u64,
    end: u64,
}

impl Mapping {
    /// In the process with this folder in `/proc`; `None` where it has ended.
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

/// What is the same in every process of the machine: offsets in the mapping.
#[derive(Clone, Debug)]
pub(super) struct Vdso {
    length: u64,
    functions: [u64; 3],
    /// Where there is room for [`code::WRONG_CLOCK`]: at the end, which nobody uses.
    code_at: u64,
}

impl Vdso {
    /// As this process has it.
    pub(super) fn of_this_machine() -> Result<&'static Self, ClockError> {
        static VDSO: OnceLock<Result<Vdso, String>> = OnceLock::new();
        VDSO.get_or_init(Self::read).as_ref().map_err(|problem| ClockError::Machine(problem.clone()))
    }

    fn read() -> Result<Self, String> {
        if code::WRONG_CLOCK.is_empty() {
            return Err("that is only written for x86-64".into());
        }
        let mapping = Mapping::of(Path::new("/proc/self")).ok_or("the kernel maps no functions into processes")?;
        let length = mapping.length();
        let mut image = vec![0; usize::try_from(length).map_err(|error| error.to_string())?];
        let read = File::open("/proc/self/mem").and_then(|memory| memory.read_exact_at(&mut image, mapping.start));
        read.map_err(|error| format!("reading the functions that tell the time: {error}"))?;
        let image = object::File::parse(image.as_slice()).map_err(|error| error.to_string())?;
        let address = |name: &str| {
            let symbol = image.dynamic_symbols().find(|symbol| symbol.name() == Ok(name));
            symbol.map(|symbol| symbol.address()).ok_or_else(|| format!("the kernel has no {name}"))
        };
        let functions = [address(FUNCTIONS[0])?, address(FUNCTIONS[1])?, address(FUNCTIONS[2])?];
        let used = image.segments().map(|segment| segment.address() + segment.size()).max().unwrap_or(length);
        let code_at = length.checked_sub(code::WRONG_CLOCK.len() as u64).filter(|at| *at >= used);
        let code_at = code_at.ok_or("there is no room beside the functions that tell the time")?;
        Ok(Self { length, functions, code_at })
    }

    /// Whether a thread that goes on at this instruction would notice what is written. One that comes back from the kernel into
    /// our code does not: it has read no number yet, and the rest stays as it is. Who asks for the time all the time is
    /// nearly always there.
    pub(super) fn is_in_use_at(&self, instruction: u64, mapping: &Mapping) -> bool {
        let offset =
            instruction.checked_sub(mapping.start + self.code_at).and_then(|offset| usize::try_from(offset).ok());
        let before = offset.and_then(|offset| code::WRONG_CLOCK.get(..offset));
        mapping.contains(instruction) && !before.is_some_and(|before| before.ends_with(&SYSTEM_CALL))
    }

    /// What to write at which addresses of a process, so that its clock is this one.
    pub(super) fn writes(&self, clock: &WallClock, mapping: &Mapping) -> io::Result<Vec<(u64, Vec<u8>)>> {
        if mapping.length() != self.length {
            return Err(io::Error::other("it has other functions that tell the time than 64-bit processes"));
        }
        // In units of 2^-32: 10% are 429 million.
        let rate = (i64::from(clock.rate_ppm) << 32) / 1_000_000;
        let mut code: Vec<u8> = [clock.since_ns, clock.ahead_ns, rate].into_iter().flat_map(i64::to_le_bytes).collect();
        code.extend_from_slice(&code::WRONG_CLOCK[code.len()..]);
        let jumps = (0..).zip(self.functions).map(|(number, function)| {
            let distance = self.code_at + ENTRIES_AT + 8 * number - (function + JUMP_LENGTH);
            let jump = [&[JUMP][..], &(distance as u32).to_le_bytes()].concat();
            (mapping.start + function, jump)
        });
        Ok([(mapping.start + self.code_at, code)].into_iter().chain(jumps).collect())
    }
}

/// `jmp` with a distance of 32 bits.
const JUMP: u8 = 0xe9;
const JUMP_LENGTH: u64 = 5;
/// `syscall`.
const SYSTEM_CALL: [u8; 2] = [0x0f, 0x05];
