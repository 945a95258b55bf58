//! One file is replaced or deleted after the process was killed.

use std::collections::BTreeMap;

use super::*;
use crate::disk::SimDisk;
use crate::wal::newest;

type Files = BTreeMap<String, Vec<u8>>;

/// Room for three short frames.
const OPTIONS: WalOptions = WalOptions { segment_bytes: 140, bug: None };

fn files(folder: &Path) -> Files {
    let names = names(folder).into_iter().filter(|name| name != "LOCK");
    names.map(|name| (name.clone(), fs::read(folder.join(name)).unwrap())).collect()
}

/// The files of a new log and its acknowledged contents: at the start, and after each write.
fn versions(text: &str) -> Vec<(Files, Recovered)> {
    let folder = tempfile::tempdir().unwrap();
    let (mut log, mut contents) = Log::open(folder.path(), OPTIONS).unwrap();
    let mut versions = vec![(files(folder.path()), contents.clone())];
    for step in 0..18 {
        let records = vec![record(&format!("{text}{step:02}"))];
        if step == 8 {
            log.checkpoint(text.as_bytes(), &records).unwrap();
            contents.apply(Write::Checkpoint { snapshot: record(text), tail: records });
        } else {
            log.append(&records).unwrap();
            contents.apply(Write::Append(records));
        }
        versions.push((files(folder.path()), contents.clone()));
        if step % 5 == 4 {
            drop(log);
            log = Log::open(folder.path(), OPTIONS).unwrap().0;
        }
    }
    versions
}

/// Whether the log is rejected with this file replaced, or deleted for `None`. If it is not, nothing may be lost.
fn is_rejected(files: &Files, acknowledged: &Recovered, name: &str, bytes: Option<&Vec<u8>>) -> bool {
    let mut files = files.clone();
    files.remove(name);
    files.extend(bytes.map(|bytes| (name.to_owned(), bytes.clone())));
    match SimDisk::holding(files).open(OPTIONS) {
        Ok((_, recovered)) => {
            assert_eq!(recovered, *acknowledged, "{name}");
            false
        }
        Err(error) => {
            let message = error.to_string();
            assert!(message.contains(name) && message.contains("replace the node"), "{name}: {message}");
            true
        }
    }
}

#[test]
fn an_older_copy_of_a_file_is_rejected_or_loses_nothing() {
    let versions = versions("a");
    let mut rejected = 0;
    for (index, (files, acknowledged)) in versions.iter().enumerate() {
        for (name, bytes) in versions[..=index].iter().flat_map(|(older, _)| older) {
            if is_rejected(files, acknowledged, name, Some(bytes)) {
                // A power loss may bring back an older version of that file.
                assert!(name != newest::NAME && files[name] != *bytes, "{name} after {index} writes");
                rejected += 1;
            }
        }
    }
    assert!(rejected > 50, "{rejected}");
}

#[test]
fn a_file_of_another_node_is_rejected_or_loses_nothing() {
    let other_versions = versions("b");
    for (files, acknowledged) in versions("a") {
        let generation = if acknowledged.snapshot.is_some() { "g000002" } else { "g000001" };
        for (name, bytes) in other_versions.iter().flat_map(|(other, _)| other) {
            if files.contains_key(name) {
                let is_used = name == newest::NAME || name.starts_with(generation);
                assert_eq!(is_rejected(&files, &acknowledged, name, Some(bytes)), is_used, "{name}");
            }
        }
    }
}

#[test]
fn a_deleted_file_is_rejected_or_loses_nothing() {
    for (files, acknowledged) in versions("a") {
        let rejected = files.keys().filter(|name| is_rejected(&files, &acknowledged, name, None)).count();
        assert!(rejected >= 2, "{:?}", files.keys());
    }
}

#[test]
fn an_older_copy_with_a_write_that_a_power_loss_removed_is_rejected() {
    for (name, is_checkpoint) in [("g000001-s000001.log", false), ("g000002-s000001.log", true)] {
        let folder = tempfile::tempdir().unwrap();
        let start = folder.path().join("start");
        drop(open(&start));
        // Both writes follow the same state, so they get the same frame number.
        let [lost, kept] = ["lost", "kept"].map(|text| {
            let copy = copy_of(&start, folder.path(), text);
            let (mut log, _) = open(&copy);
            if is_checkpoint {
                log.checkpoint(text.as_bytes(), &[]).unwrap()
            } else {
                append(&mut log, &[text])
            }
            files(&copy)
        });
        assert!(is_rejected(&kept, &Recovered::default(), name, lost.get(name)));
    }
}

#[test]
fn a_write_is_not_reported_if_any_of_its_steps_fails() {
    // The frame, its only sync, the mark and the end mark.
    for steps in 0..=4 {
        let folder = tempfile::tempdir().unwrap();
        let (mut log, _) = open(folder.path());
        log.disk.steps_left = Some(steps);
        let mut is_reported = false;
        let writes = [(WriteId(1), Write::Append(vec![record("a")]))];
        let result = crate::wal::Writer::new(log).write_all(writes, |_| is_reported = true);
        assert_eq!((result.is_ok(), is_reported), (steps == 4, steps == 4), "{steps} steps");
        recover(folder.path()).unwrap();
    }
}

#[test]
fn reopening_names_the_missing_file() {
    let folder = tempfile::tempdir().unwrap();
    let error = Log::reopen(folder.path(), SMALL).unwrap_err().to_string();
    assert!(error.contains("newest-segment: this file is missing"), "{error}");
}
