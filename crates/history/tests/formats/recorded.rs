//! Histories that Rashomon has written.

use rashomon_history::{Call, Outcome, ProcessId, Recording, Returned, Time};

#[test]
fn final_reads_are_still_final_when_they_are_read_back() {
    let mut recording = Recording::default();
    let node = "n1".into();
    // Lines with escapes take another path through the reader.
    for (time, key, is_final) in [(0, "k", false), (2, "k", true), (4, "\"k\"", true)] {
        let open = recording.invoke(Time(time), ProcessId(0), &node, is_final, Call::Read { key: key.into() });
        recording.complete(Time(time + 1), open, &node, Outcome::Ok(Returned::Value(1.into())));
    }
    let operations = super::operations(&String::from_utf8(recording.history().to_jsonl()).unwrap());
    assert_eq!(operations.iter().map(|operation| operation.is_final).collect::<Vec<_>>(), [false, true, true]);
}
