//! Service discovery. The verifier is the definition: it compares every list with every instance.

use std::time::Duration;

use rashomon_checker::Verdict;
use rashomon_checker::properties::{Property, PropertyReport};
use rashomon_checker::verify::{Verification, verify_property};
use rashomon_history::{Call, Operation, Outcome, Returned, Value};

use super::histories::{check, operation, outcome, positions};
use crate::source::Source;

const PROPERTY: Property = Property::Discovery { ttl: Duration::from_millis(10), delta: Duration::from_millis(3) };

fn list(ids: Vec<Value>) -> (Call, Returned) {
    (Call::custom_read("list", "web", []), Returned::List(ids))
}

fn write(name: &str, id: u64) -> (Call, Returned) {
    (Call::custom_write(name, "web", [(id as i64).into()]), Returned::Done)
}

/// Two instances at two nodes. Most lists contain the same ones, so that one list often decides the verdict.
fn random_history(source: &mut Source) -> Vec<Operation> {
    let mut listed = [false; 2];
    let random_operation = |number: u64| {
        let id = source.below(2);
        let (call, returned) = match source.below(12) {
            _ if number < 2 => write("register", number),
            0 => write(if source.below(3) < 2 { "deregister" } else { "register" }, id),
            1..4 => write("heartbeat", id),
            _ => {
                listed[id as usize] ^= source.percent(25);
                list((0..2).filter(|id| listed[*id as usize]).map(Value::Int).collect())
            }
        };
        let outcome = match outcome(source, returned, 4, 6) {
            Outcome::Fail(_) if source.percent(50) => Outcome::Fail("session-expired".into()),
            outcome => outcome,
        };
        let invoked = 2 * number + source.below(3);
        let node = Some((*source.pick(&["n1", "n1", "n1", "n2"])).into());
        Operation { node, ..operation(number, call, outcome, invoked, invoked + source.below(4)) }
    };
    (0..16).map(random_operation).collect()
}

#[test]
fn violations_are_those_of_the_definition() {
    let mut source = Source::new(1);
    let mut kinds: Vec<&str> = Vec::new();
    for _ in 0..10_000 {
        let history = random_history(&mut source);
        let report = check(&PROPERTY, &history);
        kinds.push(report.anomalies.first().map_or("none", |anomaly| anomaly.kind.name()));
        if matches!(report.verdict, Verdict::Unknown { .. }) {
            let valid = PropertyReport { verdict: Verdict::VALID, ..report };
            let verification = verify_property(&PROPERTY, &history, &valid, Duration::MAX);
            assert_eq!(verification, Some(Verification::Verified), "{history:#?}");
        }
    }
    for kind in ["none", "not-listed", "dead-listed", "deregistered-listed", "unexpected"] {
        let count = kinds.iter().filter(|first| **first == kind).count();
        assert!(count >= 50, "{kind}: {count}");
    }
}

#[test]
fn an_error_at_the_node_restarts_the_time_in_which_a_dead_instance_must_disappear() {
    let steps = [write("register", 1)].into_iter().chain(vec![list(vec![1.into()]); 10]);
    let in_turn =
        |(number, (call, returned)): (u64, _)| operation(0, call, Outcome::Ok(returned), 2 * number, 2 * number + 1);
    let mut history: Vec<Operation> = (0..).zip(steps).map(in_turn).collect();
    // The register ends at 1 ms, and the TTL and the delay at 14 ms.
    assert_eq!(positions(&check(&PROPERTY, &history)), [0, 7]);
    history[1].outcome = Outcome::Fail("no leader".into());
    assert_eq!(positions(&check(&PROPERTY, &history)), [0, 9]);
    let (call, returned) = list(vec![1.into()]);
    let with_slow_call = [&history[..1], &[operation(1, call, Outcome::Ok(returned), 2, 7)], &history[2..]].concat();
    assert!(check(&PROPERTY, &with_slow_call).anomalies.is_empty(), "a slow call counts as an error");
    history[0].outcome = Outcome::Info("timed out".into());
    assert!(check(&PROPERTY, &history).anomalies.is_empty(), "the register may have taken effect late");
}
