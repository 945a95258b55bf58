//! Crashes, damaged files and full disks.

mod damage;
mod replaced;

use std::fs;
use std::path::Path;

use bytes::Bytes;
use rashomon_testing::not_run;

use super::{Log, WalError, WalOptions, WalThread};
use crate::{Recovered, Write, WriteId};

const SMALL: WalOptions = WalOptions { segment_bytes: 120, bug: None };

fn record(text: &str) -> Bytes {
    Bytes::copy_from_slice(text.as_bytes())
}

fn append(log: &mut Log, records: &[&str]) {
    let records: Vec<Bytes> = records.iter().map(|text| record(text)).collect();
    log.append(&records).unwrap();
}

fn open(folder: &Path) -> (Log, Recovered) {
    Log::open(folder, SMALL).unwrap()
}

fn recover(folder: &Path) -> Result<Recovered, WalError> {
    Log::open(folder, SMALL).map(|(_, recovered)| recovered)
}

fn texts(recovered: &Recovered) -> Vec<&str> {
    recovered.records.iter().map(|record| std::str::from_utf8(record).unwrap()).collect()
}

fn copy_folder(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        fs::copy(entry.path(), to.join(entry.file_name())).unwrap();
    }
}

fn names(folder: &Path) -> Vec<String> {
    let mut names: Vec<String> =
        fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    names.sort();
    names
}

/// Writes a checkpoint and five more records.
fn log_before_checkpoint(folder: &Path) {
    let (mut log, _) = open(folder);
    log.checkpoint(b"first", &[record("a")]).unwrap();
    for text in ["b", "c", "d", "e", "f"] {
        append(&mut log, &[text]);
    }
}

fn assert_before_or_after(folder: &Path, context: &str) -> bool {
    let recovered = recover(folder).unwrap_or_else(|error| panic!("{context}: {error}"));
    if recovered.snapshot == Some(record("second")) {
        assert_eq!(texts(&recovered), ["f", "g"], "{context}");
        return true;
    }
    assert_eq!(recovered.snapshot, Some(record("first")), "{context}");
    assert_eq!(texts(&recovered), ["a", "b", "c", "d", "e", "f"], "{context}");
    false
}

#[test]
fn a_checkpoint_replaces_all_earlier_records() {
    let folder = tempfile::tempdir().unwrap();
    log_before_checkpoint(folder.path());
    let (mut log, _) = open(folder.path());
    log.checkpoint(b"second", &[record("f"), record("g")]).unwrap();
    log.tidy().unwrap();
    append(&mut log, &["h"]);
    drop(log);
    let recovered = recover(folder.path()).unwrap();
    assert_eq!(recovered.snapshot, Some(record("second")));
    assert_eq!(texts(&recovered), ["f", "g", "h"]);
    assert_eq!(names(folder.path()), ["LOCK", "g000003-s000001.log", "newest-segment"]);
}

#[test]
fn a_crash_between_any_two_steps_of_a_checkpoint_keeps_the_old_or_the_new() {
    let folder = tempfile::tempdir().unwrap();
    let intact = folder.path().join("sound");
    log_before_checkpoint(&intact);
    let mut has_read_new = false;
    for steps in 0.. {
        let copy = folder.path().join(format!("after-{steps}"));
        copy_folder(&intact, &copy);
        let (mut log, _) = open(&copy);
        log.disk.steps_left = Some(steps);
        let result = log.checkpoint(b"second", &[record("f"), record("g")]).and_then(|()| log.tidy());
        drop(log);
        let is_new = assert_before_or_after(&copy, &format!("after {steps} steps"));
        assert!(is_new || !has_read_new, "after {steps} steps the old state came back");
        has_read_new = is_new;
        let leftover: Vec<String> = names(&copy).into_iter().filter(|name| name.ends_with(".tmp")).collect();
        assert!(leftover.is_empty(), "after {steps} steps and a restart: {leftover:?}");
        if result.is_ok() {
            assert!(steps > 8 && has_read_new, "{steps} steps");
            return;
        }
    }
}

#[test]
fn a_crash_between_any_two_steps_of_a_recovery_loses_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let intact = folder.path().join("sound");
    log_before_checkpoint(&intact);
    let (mut log, _) = open(&intact);
    log.checkpoint(b"second", &[record("f"), record("g")]).unwrap();
    drop(log);
    let expected_new = assert_before_or_after(&copy_of(&intact, folder.path(), "expected"), "expected");
    for steps in 0.. {
        let copy = copy_of(&intact, folder.path(), &format!("after-{steps}"));
        let mut disk = crate::wal::FolderDisk::open(&copy).unwrap();
        disk.steps_left = Some(steps);
        let finished = crate::wal::recover::open(disk, SMALL).is_ok();
        assert_eq!(assert_before_or_after(&copy, &format!("after {steps} steps")), expected_new);
        if finished {
            return;
        }
    }
}

fn copy_of(from: &Path, folder: &Path, name: &str) -> std::path::PathBuf {
    let copy = folder.join(name);
    copy_folder(from, &copy);
    copy
}

#[test]
fn a_damaged_snapshot_is_rejected_even_if_nothing_follows_it() {
    let folder = tempfile::tempdir().unwrap();
    let intact = folder.path().join("sound");
    let (mut log, _) = open(&intact);
    log.checkpoint(b"the snapshot", &[]).unwrap();
    let end = usize::try_from(log.open.position).unwrap();
    log.tidy().unwrap();
    drop(log);
    let name = "g000002-s000001.log";
    let bytes = fs::read(intact.join(name)).unwrap();
    for position in 0..end {
        let copy = copy_of(&intact, folder.path(), &format!("flip-{position}"));
        let mut flipped = bytes.clone();
        flipped[position] ^= 0x10;
        fs::write(copy.join(name), flipped).unwrap();
        assert!(matches!(recover(&copy), Err(WalError::Corrupt { .. })), "byte {position}");
        fs::write(copy.join(name), &bytes[..position]).unwrap();
        assert!(matches!(recover(&copy), Err(WalError::Corrupt { .. })), "cut at {position}");
    }
    assert_eq!(recover(&intact).unwrap().snapshot, Some(record("the snapshot")));
}

#[test]
fn appended_records_are_read_back_from_several_segments() {
    let folder = tempfile::tempdir().unwrap();
    let expected: Vec<String> = (0..40).map(|number| format!("record {number}")).collect();
    let (mut log, recovered) = open(folder.path());
    assert_eq!(recovered, Recovered::default());
    for pair in expected.chunks(2) {
        append(&mut log, &[&pair[0], &pair[1]]);
    }
    drop(log);
    assert!(names(folder.path()).len() > 5, "several segments");
    assert_eq!(texts(&recover(folder.path()).unwrap()), expected);
}

#[test]
fn repeated_reopening_loses_and_invents_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let mut expected = Vec::new();
    for incarnation in 0..30 {
        let (mut log, recovered) = open(folder.path());
        assert_eq!(texts(&recovered), expected);
        if incarnation % 7 == 6 {
            let tail = [record("tail")];
            log.checkpoint(format!("life {incarnation}").as_bytes(), &tail).unwrap();
            expected = vec!["tail".to_string()];
        }
        for number in 0..incarnation % 4 {
            expected.push(format!("{incarnation}.{number}"));
            append(&mut log, &[&expected[expected.len() - 1]]);
        }
    }
}

#[test]
fn a_record_larger_than_a_segment_gets_one_of_its_own() {
    let folder = tempfile::tempdir().unwrap();
    let long = "x".repeat(5000);
    let (mut log, _) = open(folder.path());
    append(&mut log, &["before"]);
    append(&mut log, &[&long]);
    append(&mut log, &["after"]);
    drop(log);
    assert_eq!(texts(&recover(folder.path()).unwrap()), ["before", &long, "after"]);
}

#[test]
fn two_processes_can_not_use_one_folder() {
    let folder = tempfile::tempdir().unwrap();
    let (log, _) = open(folder.path());
    assert!(matches!(recover(folder.path()), Err(WalError::Locked { .. })));
    drop(log);
    assert!(recover(folder.path()).is_ok());
}

#[test]
fn the_thread_reports_writes_in_order_and_they_are_on_disk() {
    let folder = tempfile::tempdir().unwrap();
    let (log, _) = open(folder.path());
    let (reports, reported) = std::sync::mpsc::channel();
    let thread = WalThread::spawn(log, move |result| reports.send(result.unwrap()).unwrap()).unwrap();
    for number in 1..=100 {
        thread.submit(WriteId(number), Write::Append(vec![record(&number.to_string())]));
    }
    thread.submit(WriteId(101), Write::Checkpoint { snapshot: record("all"), tail: vec![record("t")] });
    thread.submit(WriteId(102), Write::Append(vec![record("u")]));
    drop(thread);
    let reported: Vec<WriteId> = reported.iter().collect();
    assert!(reported.is_sorted(), "{reported:?}");
    assert_eq!(reported.last(), Some(&WriteId(102)));
    let recovered = recover(folder.path()).unwrap();
    assert_eq!(recovered.snapshot, Some(record("all")));
    assert_eq!(texts(&recovered), ["t", "u"]);
}

#[test]
fn a_full_disk_is_an_error_and_durable_records_survive() {
    if !nix::unistd::geteuid().is_root() {
        not_run("mounting a small tmpfs needs root");
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let flags = nix::mount::MsFlags::empty();
    if let Err(error) = nix::mount::mount(Some("tmpfs"), folder.path(), Some("tmpfs"), flags, Some("size=256k")) {
        not_run(format!("mounting a small tmpfs: {error}"));
        return;
    }
    let data = folder.path().join("wal");
    let (mut log, _) = Log::open(&data, WalOptions { segment_bytes: 64 << 10, bug: None }).unwrap();
    let large = record(&"x".repeat(10_000));
    let mut written = 0;
    let error = loop {
        match log.append([&large]) {
            Ok(()) => written += 1,
            Err(error) => break error,
        }
        assert!(written < 100, "the disk does not fill");
    };
    drop(log);
    let recovered = recover(&data);
    nix::mount::umount(folder.path()).unwrap();
    assert!(error.to_string().contains("No space left on device"), "{error}");
    assert!(error.to_string().contains("make room"), "{error}");
    assert!(written > 0);
    assert_eq!(recovered.unwrap().records.len(), written);
}
