use std::collections::BTreeSet;

use super::commit::AtomicGenerator;
use super::long_fork::LongForkGenerator;
use super::mixed::MixedGenerator;
use super::write_skew::WriteSkewGenerator;
use super::*;

fn transactions(mut generator: impl Generator, count: usize) -> Vec<Vec<MicroOp>> {
    let next = |_| match generator.next_call(0, Role::Mixed) {
        Call::Txn { ops } => ops,
        other => panic!("{other}"),
    };
    (0..count).map(next).collect()
}

#[test]
fn registers_are_read_before_they_are_written() {
    let all = [transactions(MixedGenerator::registers(3), 2000), transactions(WriteSkewGenerator::new(3), 2000)];
    let mut writes = 0;
    for ops in all.concat() {
        for (index, op) in ops.iter().enumerate() {
            if matches!(op, MicroOp::Write { .. }) {
                assert!(ops[..index].contains(&read(op.key().clone())), "{ops:?}");
                writes += 1;
            }
        }
    }
    assert!(writes > 2000, "{writes}");
}

#[test]
fn elements_are_appended_to_several_lists() {
    let mut appends = 0;
    for ops in transactions(AtomicGenerator::new(5), 2000) {
        let keys: BTreeSet<&Key> = ops.iter().map(MicroOp::key).collect();
        assert_eq!(keys.len(), ops.len(), "{ops:?}");
        appends += usize::from(ops.len() > 1 && matches!(ops[0], MicroOp::Append { .. }));
    }
    assert!(appends > 500, "{appends}");
}

#[test]
fn registers_of_a_long_fork_are_written_once() {
    let mut written = BTreeSet::new();
    for ops in transactions(LongForkGenerator::new(5), 3000) {
        match &ops[..] {
            [MicroOp::Write { key, .. }] => assert!(written.insert(key.clone()), "{key} is written twice"),
            ops => assert!(ops.len() == 3 && ops.iter().all(|op| matches!(op, MicroOp::Read { .. })), "{ops:?}"),
        }
    }
    assert!(written.len() > 200, "{}", written.len());
}
