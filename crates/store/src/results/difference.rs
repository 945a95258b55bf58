//! Compares the files of two runs.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use anyhow::{Context, Result};
use flate2::read::MultiGzDecoder;

/// The number of the first line in which the files differ, from 1. `None` if they are identical. They may be compressed.
///
/// # Errors
/// A file can't be read.
pub fn first_different_line(one: &Path, other: &Path) -> Result<Option<usize>> {
    let one = read(one).with_context(|| format!("reading {}", one.display()))?;
    let other = read(other).with_context(|| format!("reading {}", other.display()))?;
    let same_bytes = one.iter().zip(&other).take_while(|(left, right)| left == right);
    let same_lines = same_bytes.filter(|(byte, _)| **byte == b'\n').count();
    Ok((one != other).then_some(same_lines + 1))
}

fn read(path: &Path) -> io::Result<Vec<u8>> {
    let mut file = File::open(path)?;
    let mut bytes = Vec::new();
    if path.extension().is_some_and(|extension| extension == "gz") {
        MultiGzDecoder::new(file).read_to_end(&mut bytes)?;
    } else {
        file.read_to_end(&mut bytes)?;
    }
    Ok(bytes)
}
