use std::collections::BTreeMap;

use super::*;
use crate::disk::SimDisk;
use crate::wal::frame;
use crate::wal::segment::{MARK_OFFSET, SEGMENT_HEAD_BYTES};

const RECORDS: [&str; 5] = ["zero", "one", "two", "three", "four"];

/// A log of several segments, each record a frame, all of them acknowledged.
fn small_log(folder: &Path) {
    let (mut log, _) = open(folder);
    for text in RECORDS {
        append(&mut log, &[text]);
    }
    drop(log);
    let segments = names(folder).iter().filter(|name| name.ends_with(".log")).count();
    assert!(segments >= 3, "{segments} segments");
}

fn last_segment(folder: &Path) -> std::path::PathBuf {
    folder.join(names(folder).into_iter().rfind(|name| name.ends_with(".log")).unwrap())
}

/// The bytes of a segment whose last mark did not reach the disk, so that the previous one is there.
fn without_last_mark(before: &[u8], after: &[u8]) -> Vec<u8> {
    let mark = usize::try_from(MARK_OFFSET).unwrap()..SEGMENT_HEAD_BYTES;
    let mut bytes = after.to_vec();
    bytes[mark.clone()].copy_from_slice(&before[mark]);
    bytes
}

/// Writes one more frame, and returns the bytes of the last segment before it, and after it but for the mark.
/// Undoes the end mark.
fn append_unmarked(log: &mut Log, segment: &Path, records: &[Bytes]) -> (Vec<u8>, Vec<u8>) {
    let before = fs::read(segment).unwrap();
    let newest = segment.with_file_name(crate::wal::newest::NAME);
    let end_mark = fs::read(&newest).unwrap();
    log.append(records).unwrap();
    fs::write(newest, end_mark).unwrap();
    let after = without_last_mark(&before, &fs::read(segment).unwrap());
    (before, after)
}

#[test]
fn a_flipped_bit_anywhere_loses_no_acknowledged_record() {
    let folder = tempfile::tempdir().unwrap();
    small_log(&folder.path().join("sound"));
    let intact = folder.path().join("sound");
    let mut rejected = 0;
    let mut harmless = 0;
    for name in names(&intact).into_iter().filter(|name| name != "LOCK") {
        let bytes = fs::read(intact.join(&name)).unwrap();
        for position in 0..bytes.len() {
            let mut flipped = bytes.clone();
            flipped[position] ^= 1 << (position % 8);
            let copy = folder.path().join("copy");
            copy_folder(&intact, &copy);
            fs::write(copy.join(&name), flipped).unwrap();
            match recover(&copy) {
                Ok(recovered) => {
                    assert_eq!(texts(&recovered), RECORDS, "{name} byte {position}");
                    harmless += 1;
                }
                Err(WalError::Corrupt { path, .. }) => {
                    assert_eq!(path, copy.join(&name), "byte {position}");
                    rejected += 1;
                }
                Err(other) => panic!("{name} byte {position}: {other}"),
            }
            fs::remove_dir_all(&copy).unwrap();
        }
    }
    assert!(rejected > 250, "{rejected} refused, {harmless} harmless");
    assert!(harmless > 0, "flips behind the end of the log are harmless");
}

#[test]
fn a_log_that_was_truncated_anywhere_is_rejected() {
    let folder = tempfile::tempdir().unwrap();
    small_log(folder.path());
    let files = names(folder.path()).into_iter().filter(|name| name != "LOCK");
    let intact: BTreeMap<String, Vec<u8>> =
        files.map(|name| (name.clone(), fs::read(folder.path().join(name)).unwrap())).collect();
    for (name, bytes) in &intact {
        let end = bytes.iter().rposition(|&byte| byte != 0).unwrap() + 1;
        for length in 0..end {
            for resized in [length, bytes.len()] {
                let mut truncated = bytes[..length].to_vec();
                truncated.resize(resized, 0);
                let mut files = intact.clone();
                files.insert(name.clone(), truncated);
                let result = SimDisk::holding(files).open(SMALL);
                assert!(matches!(result, Err(WalError::Corrupt { .. })), "{name} to {length} bytes");
            }
        }
    }
}

#[test]
fn a_crash_at_any_byte_of_the_last_frame_cuts_it_off_whole() {
    let folder = tempfile::tempdir().unwrap();
    let intact = folder.path().join("sound");
    small_log(&intact);
    let segment = last_segment(&intact);
    let (mut log, _) = open(&intact);
    let (before, after) = append_unmarked(&mut log, &segment, &[record("l"), record("m")]);
    drop(log);
    assert_eq!(segment, last_segment(&intact), "the frame must be in the same segment");
    let start = (0..after.len()).find(|&position| before[position] != after[position]).unwrap();
    let end = after.iter().rposition(|&byte| byte != 0).unwrap() + 1;
    for written in start..=end {
        let copy = folder.path().join("copy");
        copy_folder(&intact, &copy);
        let mut torn = before.clone();
        torn[..written].copy_from_slice(&after[..written]);
        fs::write(last_segment(&copy), &torn).unwrap();
        let (mut log, recovered) = open(&copy);
        let whole = torn == after;
        let mut expected = RECORDS.to_vec();
        if whole {
            expected.extend(["l", "m"]);
        }
        assert_eq!(texts(&recovered), expected, "{written} bytes");
        append(&mut log, &["new"]);
        drop(log);
        expected.push("new");
        assert_eq!(texts(&recover(&copy).unwrap()), expected, "{written} bytes, then one more record");
        fs::remove_dir_all(&copy).unwrap();
    }
}

/// A log with one record and room for more, and its only segment.
fn roomy_log(folder: &Path) -> (Log, std::path::PathBuf) {
    let (mut log, _) = Log::open(folder, WalOptions { segment_bytes: 8192, bug: None }).unwrap();
    append(&mut log, &["kept"]);
    (log, last_segment(folder))
}

#[test]
fn sectors_of_the_last_frame_may_reach_the_disk_in_any_order() {
    let folder = tempfile::tempdir().unwrap();
    let (mut log, segment) = roomy_log(folder.path());
    let start = usize::try_from(log.open.position).unwrap();
    let (_, mut bytes) = append_unmarked(&mut log, &segment, &[record(&"x".repeat(3000))]);
    drop(log);
    bytes[start..1024].fill(0);
    fs::write(&segment, &bytes).unwrap();
    assert_eq!(texts(&recover(folder.path()).unwrap()), ["kept"]);
    assert!(fs::read(&segment).unwrap()[start..].iter().all(|&byte| byte == 0), "the torn part is zero again");
}

#[test]
fn a_mark_that_did_not_reach_the_disk_is_written_again() {
    let folder = tempfile::tempdir().unwrap();
    let (mut log, segment) = roomy_log(folder.path());
    let (_, bytes) = append_unmarked(&mut log, &segment, &[record("two")]);
    drop(log);
    let intact = fs::read(&segment).unwrap();
    assert_ne!(bytes, intact);
    fs::write(&segment, &bytes).unwrap();
    assert_eq!(texts(&recover(folder.path()).unwrap()), ["kept", "two"]);
    assert_eq!(fs::read(&segment).unwrap(), intact);
}

#[test]
fn a_frame_inside_a_value_is_not_recovered() {
    let folder = tempfile::tempdir().unwrap();
    let (mut log, segment) = roomy_log(folder.path());
    let start = usize::try_from(log.open.position).unwrap();
    let mut evil = Vec::new();
    frame::begin(&mut evil);
    frame::finish(&mut evil, 0, 3);
    let (_, mut bytes) = append_unmarked(&mut log, &segment, &[Bytes::from(evil), record("rest")]);
    drop(log);
    bytes[start + 1] ^= 1;
    fs::write(&segment, &bytes).unwrap();
    assert_eq!(texts(&recover(folder.path()).unwrap()), ["kept"]);
}

#[test]
fn a_missing_file_is_rejected() {
    let folder = tempfile::tempdir().unwrap();
    let intact = folder.path().join("sound");
    small_log(&intact);
    for missing in names(&intact).into_iter().filter(|name| name != "LOCK") {
        let copy = folder.path().join(&missing);
        copy_folder(&intact, &copy);
        fs::remove_file(copy.join(&missing)).unwrap();
        let error = recover(&copy).unwrap_err();
        assert!(error.to_string().contains(&missing), "{error}");
    }
}

#[test]
fn a_log_without_its_segments_is_rejected() {
    let folder = tempfile::tempdir().unwrap();
    small_log(folder.path());
    for name in names(folder.path()).into_iter().filter(|name| name.ends_with(".log")) {
        fs::remove_file(folder.path().join(name)).unwrap();
    }
    let error = recover(folder.path()).unwrap_err();
    assert!(error.to_string().contains("is missing"), "{error}");
}

#[test]
fn segments_that_were_swapped_are_rejected() {
    let folder = tempfile::tempdir().unwrap();
    small_log(folder.path());
    let path = |name: &str| folder.path().join(name);
    fs::rename(path("g000001-s000001.log"), path("swap")).unwrap();
    fs::rename(path("g000001-s000002.log"), path("g000001-s000001.log")).unwrap();
    fs::rename(path("swap"), path("g000001-s000002.log")).unwrap();
    assert!(matches!(recover(folder.path()), Err(WalError::Corrupt { .. })));
}

#[test]
fn an_error_names_the_file_the_offset_and_what_to_do() {
    let folder = tempfile::tempdir().unwrap();
    small_log(folder.path());
    let segment = folder.path().join("g000001-s000001.log");
    let mut bytes = fs::read(&segment).unwrap();
    bytes[SEGMENT_HEAD_BYTES] ^= 1;
    fs::write(&segment, bytes).unwrap();
    let message = recover(folder.path()).unwrap_err().to_string();
    for part in ["g000001-s000001.log at byte 56", "damaged frame", "replace the node by a new member"] {
        assert!(message.contains(part), "{message}");
    }
}
