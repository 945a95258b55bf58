//! Combines what a process has logged about its crash with what its tracer has seen.

use std::fs::File;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;

use rashomon_crash::{Crash, NativeFrame};
use rashomon_tracee::CrashPlace;

/// Larger constants are tables or embedded files, and the messages come before them.
const MAX_CONSTANT_BYTES: u64 = 32 << 20;

pub(super) fn with_place(crash: Crash, place: &CrashPlace) -> Crash {
    let frames = place.frames.iter().map(|it| NativeFrame { function: it.function.clone(), line: it.line_in_function });
    // If one file is missing, its messages would look like data.
    let constants: Option<Vec<_>> = place.constants.iter().map(read_constants).collect();
    crash
        .with_native_frames(&place.functions())
        .with_fingerprint(&Vec::from_iter(frames), &constants.unwrap_or_default())
}

fn read_constants((path, offsets): &(PathBuf, Range<u64>)) -> Option<Vec<u8>> {
    let len = offsets.end.checked_sub(offsets.start)?.min(MAX_CONSTANT_BYTES);
    let mut bytes = vec![0; usize::try_from(len).ok()?];
    File::open(path).ok()?.read_exact_at(&mut bytes, offsets.start).ok()?;
    Some(bytes)
}
