//! Trails of small runs. They must not claim more than the events show.

use rashomon_core::{NodeId, Time};
use rashomon_events::{Content, FileCall, FileChange, Loss, Message};
use rashomon_verdict::testing::{MS, TestHistory};
use rashomon_verdict::{Missing, MissingStatus};

use super::*;

fn on_n1(ms: u64, action: Action) -> Event {
    Event { time: Time(ms * MS), node: Some(NodeId(1)), action }
}

fn call(ms: u64, path: &str, change: FileChange, error: Option<&str>) -> Event {
    // `new` is another name of `log`.
    let file_id = Some((1, u64::from(matches!(path, "log" | "new"))));
    let returned_ns = Some(Time(ms * MS));
    on_n1(ms, Action::File(FileCall { path: path.into(), file_id, change, returned_ns, error: error.map(Into::into) }))
}

fn write(ms: u64, bytes: &[u8]) -> Event {
    call(ms, "log", FileChange::Write { offset: Some(0), is_synchronous: false, content: Content::whole(bytes) }, None)
}

fn request(bytes: &[u8]) -> Event {
    let address = "127.0.0.1:1".parse().unwrap();
    let message = Message {
        receiver: Some(NodeId(1)),
        source: address,
        destination: address,
        is_datagram: false,
        arrived_ns: Some(Time(11 * MS)),
        read_ns: Some(Time(11 * MS)),
        content: Content::whole(bytes),
    };
    Event { node: None, ..on_n1(11, Action::Message(message)) }
}

/// Clients write 1 from 0 to 5 ms, and 3 from 10 to 20 ms. An invariant misses 3.
fn trail(list: Vec<Event>) -> Trail {
    let mut history = TestHistory::default();
    history.ok(0, "n1", 0, 5 * MS, "write", "r1", "1");
    history.ok(0, "n1", 10 * MS, 20 * MS, "write", "r1", "3");
    let history = history.build();
    let events = Events { list, has_details: true, ..Events::default() };
    let anomaly = Anomaly { summary: "r1 lacks 3".into(), ..Anomaly::default() };
    Tracer::new(&history, &events).follow(&anomaly).unwrap()
}

fn summary(list: Vec<Event>) -> String {
    trail(list).summary
}

#[track_caller]
fn assert_says(list: Vec<Event>, expected: &str) {
    let summary = summary(list);
    assert!(summary.contains(expected), "{summary}");
}

#[test]
fn only_a_later_successful_sync_of_the_same_file_counts() {
    let written = || write(12, b"r1=3");
    let sync = |ms, path| call(ms, path, FileChange::Sync, None);
    assert_says(vec![written(), sync(12, "log")], "n1 wrote it to log and synced it.");
    assert_says(vec![written(), sync(30, "log")], "synced it after the response");
    assert_says(vec![sync(12, "log"), written(), sync(13, "other")], "without a completed sync");
    let temporary = FileChange::Write { offset: Some(0), is_synchronous: false, content: Content::whole(b"r1=3") };
    assert_says(vec![call(11, "other", temporary, None), written(), sync(13, "log")], "wrote it to log and synced it.");
    let failed = call(13, "log", FileChange::Sync, Some("EIO"));
    assert_says(vec![written(), failed, sync(14, "log")], "without a completed sync");
    let rename = call(13, "log", FileChange::Rename { to: "new".into() }, None);
    assert_says(vec![written(), rename, sync(14, "new")], "and synced it.");
}

#[test]
fn a_power_loss_is_only_named_if_the_write_was_not_synced() {
    let loss = |bytes| {
        on_n1(30, Action::Loss { path: "log".into(), lost: Loss::Bytes { offset: 0, content: Content::whole(bytes) } })
    };
    assert_says(vec![write(12, b"r1=3"), loss(b"r1=3")], "n1 lost power at 0.030 s");
    let sync = call(40, "log", FileChange::Sync, None);
    assert_says(vec![write(12, b"r1=3"), loss(b"r1=3"), sync], "without a completed sync");
    assert_says(vec![write(12, b"r1=3"), loss(b"r1=4")], "sync; at 0.030 s, the power loss dropped 4 bytes of log");
    assert!(
        !summary(vec![write(12, b"r1=3"), call(13, "log", FileChange::Sync, None), loss(b"r1=4")]).contains("power")
    );
}

#[test]
fn a_write_is_only_missed_if_it_would_have_been_recognized() {
    assert_says(
        vec![write(1, b"r1=1"), request(b"r1=3")],
        "n1 wrote other values to log, but no write to that file has this one",
    );
    assert_says(vec![write(1, b"\x01"), request(b"r1=3"), write(12, b"\x03")], "can't be followed into files");
    assert_says(vec![request(b"\x17\x03\x03 r1=3")], "TLS");
    let far_from_key = format!("r1 {:x<200} 3", "");
    let list = vec![write(1, b"r1=1"), request(b"r1=3"), write(12, far_from_key.as_bytes())];
    assert!(!summary(list).contains("this one"));
    let mut large = write(12, b"...");
    large.content_mut().unwrap().is_cut = true;
    assert!(!summary(vec![write(1, b"r1=1"), request(b"r1=3"), large]).contains("this one"));
}

#[test]
fn a_padded_value_is_found_without_its_key() {
    assert_says(vec![write(12, b"\x0a3_pfhsldwsq\x01")], "n1 wrote it to log");
    assert_says(vec![write(12, b"\x0a13_pfhsldwsq\x01")], "n1 wrote something");
}

#[test]
fn a_write_after_the_response_belongs_to_another_operation() {
    let mut response = Event { node: Some(NodeId(1)), time: Time(14 * MS), ..request(b"ok") };
    let Action::Message(message) = &mut response.action else { unreachable!() };
    (message.receiver, message.read_ns) = (None, Some(Time(20 * MS)));
    let sync = |ms| call(ms, "log", FileChange::Sync, None);
    assert_says(vec![write(12, b"?"), sync(13), response, write(19, b"?"), sync(21)], "to log and synced it.");
}

#[test]
fn a_trail_shows_what_has_replaced_the_file() {
    let rename = |ms, path, to: &str| call(ms, path, FileChange::Rename { to: to.into() }, None);
    let has_step_at = |list, ms| trail(list).steps.iter().any(|step| step.time_ns == Time(ms * MS));
    let moved = || vec![write(12, b"r1=3"), call(13, "log", FileChange::Sync, None), rename(30, "log", "old")];
    let with = |events: Vec<Event>| Vec::from_iter(moved().into_iter().chain(events));
    assert!(has_step_at(with(vec![call(40, "log", FileChange::Create, None)]), 40));
    let lost = Loss::Bytes { offset: 0, content: Content::whole(b"?") };
    assert!(has_step_at(
        with(vec![rename(40, "packed", "log"), on_n1(50, Action::Loss { path: "log".into(), lost })]),
        40
    ));
    assert!(!has_step_at(with(vec![rename(40, "packed", "log")]), 40));
}

#[test]
fn the_trail_of_a_crash_names_the_process_of_the_violation() {
    let exit = |ms, text: &str| on_n1(ms, Action::Exit { text: text.into(), is_failure: true });
    let after_restart = Event { node: Some(NodeId(1)), time: Time(20 * MS), ..request(b"") };
    let list = vec![exit(5, "db ended with exit status: 2"), exit(6, "sh ended with exit status: 255"), after_restart];
    let events = Events { list, has_details: true, ..Events::default() };
    let summary = "process db of n1 ended unexpectedly (exit status: 2)".into();
    let anomaly = Anomaly { kind: KnownKind::CRASH.into(), summary, ..Anomaly::default() };
    let trail = Tracer::new(&History::default(), &events).follow(&anomaly).unwrap();
    assert!(trail.summary.starts_with("On n1, db ended"), "{}", trail.summary);
}

#[test]
fn the_trail_of_a_crash_shows_the_losses_of_the_file_that_the_server_names() {
    let mut history = TestHistory::default();
    history.ok(0, "n1", 0, 5 * MS, "write", "r1", "1");
    history.fault_begins(10 * MS, 0, "power", "n1", &r#"{"nodes": ["n1"]}"#.parse().unwrap());
    history.fault(20 * MS, 0, "power", "end", "");
    let loss = |path: &str| on_n1(11, Action::Loss { path: path.into(), lost: Loss::Length { before: 41, after: 0 } });
    let exit = on_n1(30, Action::Exit { text: "db ended with exit status: 1".into(), is_failure: true });
    let list = vec![loss("db/LOG"), loss("db/MANIFEST-3"), loss("db/4.log"), exit];
    let events = Events { list, has_details: true, ..Events::default() };
    let anomaly = Anomaly {
        kind: KnownKind::CRASH.into(),
        summary: "n1 ended unexpectedly (exit status: 1)".into(),
        explanation: "The end of its log:\n| LOG: corrupted [file=MANIFEST-3]".into(),
        ..Anomaly::default()
    };
    let trail = Tracer::new(&history.build(), &events).follow(&anomaly).unwrap();
    let losses = Vec::from_iter(trail.steps.iter().filter(|step| step.text.contains("the length of")));
    assert!(matches!(losses[..], [only] if only.text.contains("MANIFEST-3")), "{trail:?}");
}

#[test]
fn a_rewrite_that_kept_the_value_is_not_blamed() {
    let truncate = |ms| call(ms, "log", FileChange::Resize { len: 0 }, None);
    let trail = trail(vec![write(12, b"r1=3"), truncate(30), write(31, b"r1=3"), truncate(50)]);
    assert!(trail.summary.contains("at 0.050 s, it resized log"), "{}", trail.summary);
    assert!(trail.steps.iter().all(|step| step.time_ns != Time(30 * MS)), "{trail:?}");
}

#[test]
fn the_last_rewrite_is_named_if_no_write_shows_the_value() {
    let truncate = |ms| call(ms, "log", FileChange::Resize { len: 0 }, None);
    let trail = trail(vec![request(b"r1=3"), write(12, b"?"), truncate(30), write(31, b"?"), truncate(50)]);
    assert!(trail.summary.contains("at 0.050 s, it resized log"), "{}", trail.summary);
}

#[test]
fn the_trail_follows_the_element_that_was_read_twice() {
    let mut history = TestHistory::default();
    history.ok(0, "n1", 0, 5 * MS, "append", "l0", "1");
    history.ok(0, "n1", 10 * MS, 20 * MS, "append", "l0", "2");
    history.ok(0, "n1", 30 * MS, 40 * MS, "read", "l0", "[1, 2, 2]");
    let history = history.build();
    let anomaly = Anomaly { operations: history.operations().iter().map(Into::into).collect(), ..Anomaly::default() };
    let events = Events { has_details: true, ..Events::default() };
    assert_eq!(Tracer::new(&history, &events).follow(&anomaly).unwrap().title, "the trail of value 2 of key l0");
}

#[test]
fn the_trail_follows_the_value_in_the_headline() {
    let mut history = TestHistory::default();
    history.ok(0, "n1", 0, 5 * MS, "write", "r1", "1");
    history.ok(0, "n1", 10 * MS, 20 * MS, "write", "r1", "3");
    history.ok(0, "n1", 30 * MS, 40 * MS, "read", "r1", "null");
    let history = history.build();
    let [first, _, read] = history.operations() else { panic!("three operations") };
    let missing = Missing {
        status: MissingStatus::Lost,
        observed_ns: Time(20 * MS),
        observed_at: None,
        missed_ns: Time(30 * MS),
        missed_until_ns: Time(40 * MS),
        missed_at: None,
    };
    let anomaly = Anomaly {
        summary: "the value 1 of r1 was acknowledged, but lost".into(),
        operations: vec![first.into(), read.into()],
        missing: Some(missing),
        ..Anomaly::default()
    };
    let events = Events { has_details: true, ..Events::default() };
    assert_eq!(Tracer::new(&history, &events).follow(&anomaly).unwrap().title, "the trail of value 1 of key r1");
}

#[test]
fn a_power_loss_that_removed_the_file_of_a_synced_write_is_shown() {
    let removed = |ms, path: &str| on_n1(ms, Action::Loss { path: path.into(), lost: Loss::Creation });
    let sync = call(13, "log", FileChange::Sync, None);
    let trail = trail(vec![removed(11, "log"), write(12, b"r1=3"), sync, removed(30, "lock"), removed(50, "log")]);
    let losses = trail.steps.iter().filter(|step| step.is_unusual).map(|step| step.time_ns);
    assert_eq!(Vec::from_iter(losses), [Time(50 * MS)], "{trail:?}");
}

/// A value is synced at 12 ms and still seen at 60 ms. The node restarts at 30 and at 70 ms, and then lacks it.
fn loss_after(first_recovery: Vec<Event>) -> LostAt {
    let synced = [write(12, b"r1=3"), call(13, "log", FileChange::Sync, None)];
    loss_among([&synced[..], &first_recovery].concat())
}

/// The same with any events of files.
fn loss_among(mut list: Vec<Event>) -> LostAt {
    let mut history = TestHistory::default();
    history.ok(0, "n1", 10 * MS, 20 * MS, "write", "r1", "3");
    history.ok(0, "n1", 50 * MS, 60 * MS, "read", "r1", "3");
    history.ok(0, "n1", 80 * MS, 90 * MS, "read", "r1", "null");
    for (fault, ms) in [(0, 25), (1, 65)] {
        history.fault_begins(ms * MS, fault, "power", "", &serde_json::json!({"nodes": ["n1"]}));
        history.fault((ms + 6) * MS, fault, "power", "end", "");
    }
    let history = history.build();
    let start = |ms| on_n1(ms, Action::Start { text: String::new() });
    list.extend([start(30), start(70)]);
    list.sort_by_key(|event| event.time);
    let events = Events { list, ..Events::default() };
    let missing = Missing {
        status: MissingStatus::Lost,
        observed_ns: Time(60 * MS),
        observed_at: None,
        missed_ns: Time(80 * MS),
        missed_until_ns: Time(90 * MS),
        missed_at: None,
    };
    let operations = [0, 2].map(|index| (&history.operations()[index]).into()).into();
    let anomaly = Anomaly { operations, missing: Some(missing), ..Anomaly::default() };
    Tracer::new(&history, &events).lost_at(&rashomon_verdict::Signature::new("lost write"), &anomaly)
}

#[test]
fn the_clean_up_of_a_recovery_is_not_the_cause_of_a_loss() {
    let not_recovered = LostAt::File(LossCause::Recovery("log".into()));
    let remove = |ms| call(ms, "log", FileChange::Remove, None);
    assert_eq!(loss_after(vec![remove(35)]), not_recovered);
    assert_eq!(loss_after(vec![remove(62)]), LostAt::File(LossCause::Removal("log".into())));

    let empty = |ms| call(ms, "log", FileChange::Resize { len: 0 }, None);
    let undone = on_n1(65, Action::Loss { path: "log".into(), lost: Loss::Length { before: 0, after: 4 } });
    let restart = on_n1(66, Action::Start { text: String::new() });
    assert_eq!(loss_after(vec![empty(35), undone, restart, empty(67), remove(68)]), not_recovered);
}

#[test]
fn an_unsynced_replacement_is_the_cause_even_if_it_does_not_show_the_value() {
    let replace = |ms| {
        let write = FileChange::Write { offset: Some(0), is_synchronous: false, content: Content::whole(b"r1=4") };
        [call(ms, "next", write, None), call(ms, "next", FileChange::Rename { to: "log".into() }, None)]
    };
    let lose = |lost| [on_n1(65, Action::Loss { path: "log".into(), lost })];
    let expected = LostAt::File(LossCause::UnsyncedReplacement("log".into()));
    for ms in [35, 62] {
        let emptied = lose(Loss::Length { before: 4, after: 0 });
        assert_eq!(loss_after([&replace(ms)[..], &emptied].concat()), expected);
    }
    assert_eq!(loss_after([&replace(35)[..], &replace(62), &lose(Loss::Replacement)].concat()), expected);
}

fn zeroed(ms: u64, path: &str, offset: u64) -> Event {
    on_n1(ms, Action::Loss { path: path.into(), lost: Loss::Zeroed { offset, content: Content::whole(b"??") } })
}

#[test]
fn pages_that_an_msync_has_missed_are_the_cause() {
    let unsynced = LostAt::File(LossCause::UnsyncedWrite("log".into()));
    let not_recovered = LostAt::File(LossCause::Recovery("log".into()));
    let msync = || call(13, "log", FileChange::Sync, None);
    assert_eq!(loss_among(vec![msync(), zeroed(65, "log", 8192)]), unsynced);
    assert_eq!(loss_among(vec![msync(), zeroed(25, "log", 0), zeroed(65, "log", 8192)]), not_recovered);
    assert_eq!(loss_after(vec![zeroed(65, "log", 2)]), unsynced);
    assert_eq!(loss_after(vec![zeroed(65, "log", 4)]), not_recovered);
    assert_eq!(loss_after(vec![write(62, b"r1=3"), zeroed(65, "log", 2)]), not_recovered);
}

#[test]
fn a_response_that_arrives_after_a_power_loss_does_not_show_that_the_value_has_survived() {
    let repair = call(71, "log", FileChange::Resize { len: 0 }, None);
    let list = vec![write(12, b"r1=3"), zeroed(59, "log", 0), repair];
    assert_eq!(loss_among(list), LostAt::File(LossCause::UnsyncedWrite("log".into())));
}

#[test]
fn a_trail_follows_its_file_through_a_rename() {
    let rename = call(13, "log", FileChange::Rename { to: "new".into() }, None);
    let trail = trail(vec![write(12, b"r1=3"), rename, zeroed(30, "log", 0), zeroed(30, "new", 2)]);
    assert!(trail.summary.contains("dropped 2 bytes of new at offset 2, and left zeros there"), "{}", trail.summary);
    let shows = |text| trail.steps.iter().any(|step| step.text.contains(text));
    assert!(shows("renamed log to new") && shows("bytes of new") && !shows("bytes of log"), "{trail:?}");
}

#[test]
fn the_repair_of_a_damaged_log_is_not_the_cause_of_a_loss() {
    let cut = || call(31, "log", FileChange::Resize { len: 8 }, None);
    let change = FileChange::Write { offset: Some(8), is_synchronous: false, content: Content::whole(b"r1=3") };
    let written = || call(12, "log", change.clone(), None);
    let cause = LossCause::UnsyncedWrite("log".into());
    assert_eq!(loss_among(vec![written(), zeroed(25, "log", 8), cut()]), LostAt::File(cause));
    assert_eq!(loss_among(vec![written(), cut()]), LostAt::File(LossCause::Truncation("log".into())));
}
