//! Reduces the disk space of finished runs. `docs/reference/run-directory.md` describes the rules.

use std::fs::{self, File, OpenOptions};
use std::io::{self, BufRead, BufReader, Read, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use flate2::Compression;
use flate2::write::GzEncoder;
use nix::fcntl::{FallocateFlags, OFlag, fallocate};
use nix::unistd::{Whence, lseek};
use rashomon_command::Secrets;
use rashomon_history::segments;

use super::RunFolder;
use super::no_links::{self, files_below};

/// Larger histories and logs are compressed.
const LARGE_BYTES: u64 = 1 << 20;
/// The best compression of larger ones would take seconds.
const HUGE_BYTES: u64 = 16 << 20;
/// Zeros are found in blocks of this size.
const BLOCK_BYTES: usize = 64 << 10;

impl RunFolder {
    /// Compresses a large history and large logs. What can't be compressed stays as it is.
    pub fn compress_large_files(&self) {
        let nodes = files_below(&self.nodes(), 1);
        let logs = nodes.into_iter().filter(|file| file.extension().is_some_and(|extension| extension == "log"));
        for file in logs.chain([self.history()]) {
            let is_rotated = no_links::open_file(&file).is_ok_and(|file| skip_hole(&file));
            if is_rotated || file.metadata().is_ok_and(|metadata| metadata.len() > LARGE_BYTES) {
                let is_huge = file.metadata().is_ok_and(|metadata| metadata.len() > HUGE_BYTES);
                let _ = compress(&file, if is_huge { Compression::fast() } else { Compression::default() });
            }
        }
        self.plain_segments().for_each(|segment| _ = archive(&segment));
    }

    /// The segments of the history that are not compressed.
    pub(super) fn plain_segments(&self) -> impl Iterator<Item = PathBuf> {
        let segments = files_below(&self.path.join(segments::FOLDER), 0);
        segments.into_iter().filter(|file| file.extension().is_some_and(|extension| extension == "jsonl"))
    }

    /// The name of a file of the run, which may have been compressed. `None` if there is no such file.
    pub fn stored(&self, file: &str) -> Option<String> {
        [file.to_owned(), format!("{file}.gz")].into_iter().find(|file| self.path.join(file).exists())
    }

    /// Frees the disk space of zeros in the data of the servers. Databases allocate space in advance: five members of
    /// etcd have 600 MB, of which 1 MB is data.
    pub fn free_zeros(&self) {
        let files = files_below(&self.nodes(), usize::MAX);
        for file in files.iter().filter(|file| file.metadata().is_ok_and(|metadata| metadata.len() > LARGE_BYTES)) {
            // Some file systems can't do that.
            let _ = free_zeros(file);
        }
    }
}

/// Masks the secrets in a file and compresses it, fast enough for a run in progress. Returns its new path, or the old one after an error.
pub fn archive(path: &Path) -> PathBuf {
    let archived = super::mask_file(Secrets::of_process(), path).and_then(|()| compress(path, Compression::fast()));
    if archived.is_ok() { with_suffix(path, ".gz") } else { path.into() }
}

/// Moves to the end of the hole that rotation leaves at the beginning of a log. Returns whether there is one.
fn skip_hole(log: &File) -> bool {
    lseek(log, 0, Whence::SeekData).is_ok_and(|offset| offset > 0)
}

/// Replaces `FILE` with `FILE.gz`.
fn compress(path: &Path, level: Compression) -> io::Result<()> {
    let packed = with_suffix(path, ".gz");
    let unfinished = with_suffix(path, ".gz.tmp");
    let written = no_links::create(&unfinished).and_then(|file| {
        let mut encoder = GzEncoder::new(file, level);
        let mut source = BufReader::with_capacity(BLOCK_BYTES, no_links::open_file(path)?);
        if skip_hole(source.get_ref()) {
            source.skip_until(b'\n')?;
            encoder.write_all(b"--- rashomon: earlier lines were moved to the numbered files beside this one\n")?;
        }
        io::copy(&mut source, &mut encoder)?;
        encoder.finish()
    });
    let replaced = written.and_then(|_| fs::rename(&unfinished, packed)).and_then(|()| fs::remove_file(path));
    if replaced.is_err() {
        let _ = fs::remove_file(&unfinished);
    }
    replaced
}

fn with_suffix(path: &Path, suffix: &str) -> PathBuf {
    let mut path = path.as_os_str().to_owned();
    path.push(suffix);
    path.into()
}

fn free_zeros(path: &Path) -> io::Result<()> {
    let mut file = OpenOptions::new().read(true).write(true).custom_flags(OFlag::O_NOFOLLOW.bits()).open(path)?;
    let modified = file.metadata()?.modified()?;
    let mut block = vec![0; BLOCK_BYTES];
    let zeros = vec![0; BLOCK_BYTES];
    let mut offset = 0;
    loop {
        let length = file.read(&mut block)?;
        if length == 0 {
            break;
        }
        if block[..length] == zeros[..length] {
            let free = FallocateFlags::FALLOC_FL_PUNCH_HOLE | FallocateFlags::FALLOC_FL_KEEP_SIZE;
            fallocate(&file, free, offset, length as i64)?;
        }
        offset += length as i64;
    }
    file.set_modified(modified)
}

/// The disk space that a folder takes, in bytes.
pub fn disk_usage(folder: &Path) -> u64 {
    let used = |file: &PathBuf| file.symlink_metadata().map_or(0, |metadata| metadata.blocks() * 512);
    files_below(folder, usize::MAX).iter().map(used).sum()
}

#[cfg(test)]
mod tests {
    use std::fs::File;

    use super::*;

    #[test]
    fn only_large_files_are_compressed() {
        let run = tempfile::tempdir().unwrap();
        let node = run.path().join("nodes/n1");
        fs::create_dir_all(&node).unwrap();
        let lines = "{\"index\":0}\n".repeat(200_000);
        fs::write(run.path().join("history.jsonl"), &lines).unwrap();
        fs::write(node.join("node.log"), "started").unwrap();
        let folder = RunFolder { path: run.path().into() };
        folder.compress_large_files();
        assert_eq!(folder.stored("history.jsonl").unwrap(), "history.jsonl.gz");
        assert_eq!(folder.stored("nodes/n1/node.log").unwrap(), "nodes/n1/node.log");
        let mut unpacked = String::new();
        let file = File::open(run.path().join("history.jsonl.gz")).unwrap();
        flate2::read::GzDecoder::new(file).read_to_string(&mut unpacked).unwrap();
        assert_eq!(unpacked, lines);
        assert_eq!(fs::read_dir(run.path()).unwrap().count(), 2, "nothing else is left");
    }

    #[test]
    fn zeros_take_no_space_and_the_content_stays_the_same() {
        let run = tempfile::tempdir().unwrap();
        let data = run.path().join("nodes/n1/data");
        fs::create_dir_all(&data).unwrap();
        let mut content = vec![0; 4 << 20];
        content[3 << 20] = 1;
        let file = data.join("wal");
        fs::write(&file, &content).unwrap();
        File::open(&file).unwrap().sync_all().unwrap();
        let before = disk_usage(run.path());
        RunFolder { path: run.path().into() }.free_zeros();
        assert_eq!(fs::read(&file).unwrap(), content);
        let after = disk_usage(run.path());
        assert!(after * 10 < before, "{before} bytes became {after}");
    }
}
