//! The objects and steps of calls.

use std::collections::BTreeSet;

use rashomon_history::{Call, Key, MicroOp};

/// The call without its steps on other objects; `None` if nothing is left. A call without objects stays.
pub(super) fn restrict_to_keys(kept: &BTreeSet<Key>, call: &Call) -> Option<Call> {
    if let Call::Txn { ops } = call {
        let ops: Vec<MicroOp> = ops.iter().filter(|op| kept.contains(op.key())).cloned().collect();
        return (!ops.is_empty()).then_some(Call::Txn { ops });
    }
    call.keys().into_iter().all(|key| kept.contains(key)).then(|| call.clone())
}

/// The number of steps that can be left out one by one: those of a transaction.
pub(super) fn steps(call: &Call) -> usize {
    if let Call::Txn { ops } = call { ops.len() } else { 0 }
}

/// The call with only these steps; `None` if nothing is left. A call without steps stays.
pub(super) fn with_steps(call: &Call, kept: impl Fn(usize) -> bool) -> Option<Call> {
    let Call::Txn { ops } = call else { return Some(call.clone()) };
    let ops: Vec<MicroOp> = ops.iter().enumerate().filter(|(step, _)| kept(*step)).map(|(_, op)| op.clone()).collect();
    (!ops.is_empty()).then_some(Call::Txn { ops })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(key: &str) -> MicroOp {
        MicroOp::Read { key: key.into(), observed: None }
    }

    #[test]
    fn only_steps_on_other_objects_are_removed() {
        let kept = BTreeSet::from(["a".into(), "l1".into()]);
        let left = |call: &Call| restrict_to_keys(&kept, call).map(|call| call.to_string());
        let both = Call::Txn { ops: vec![read("a"), MicroOp::Append { key: "b".into(), value: 1.into() }] };
        assert_eq!(left(&both).as_deref(), Some("txn read a"));
        assert_eq!(left(&Call::Txn { ops: vec![read("b")] }), None);
        assert_eq!(left(&Call::Transfer { from: "a".into(), to: "b".into(), amount: 1 }), None);
        assert_eq!(left(&Call::Release { key: "l2".into(), owner: "c1".into(), permits: 1 }), None);
        assert!(left(&Call::Acquire { key: "l1".into(), owner: "c1".into(), permits: 1 }).is_some());
        assert!(left(&Call::OpenSession { owner: "c1".into() }).is_some());
    }

    #[test]
    fn a_transaction_loses_steps_until_nothing_is_left_of_it() {
        let call = Call::Txn { ops: vec![read("a"), read("b"), read("a")] };
        assert_eq!(steps(&call), 3);
        assert_eq!(with_steps(&call, |step| step != 1).unwrap().to_string(), "txn read a, read a");
        assert_eq!(with_steps(&call, |_| false), None);
        let read = Call::Read { key: "a".into() };
        assert_eq!((steps(&read), with_steps(&read, |_| false)), (0, Some(read.clone())));
    }
}
