//! Rejects responses that no check can use, such as an error page in place of a value.

use rashomon_history::{Call, Returned, Value};

use crate::Workload;

impl dyn Workload {
    /// Applies [`Workload::check_response`] to a result that may have a version.
    ///
    /// # Errors
    /// What the result must be instead.
    pub fn validate_response(&self, call: &Call, returned: &Returned) -> Result<(), &'static str> {
        let returned = returned.without_version();
        if let Call::Custom(_) = call {
            // A history can't store other results of custom calls.
            let can_be_stored = matches!(
                returned,
                Returned::Done | Returned::Value(_) | Returned::List(_) | Returned::Map(_) | Returned::Flag(_)
            );
            expect(can_be_stored, "nothing, a value, a list, a map or a flag")?;
        }
        self.check_response(call, returned)
    }
}

pub(crate) fn expect(is_plausible: bool, expected: &'static str) -> Result<(), &'static str> {
    if is_plausible { Ok(()) } else { Err(expected) }
}

pub(crate) fn expect_nothing(returned: &Returned) -> Result<(), &'static str> {
    expect(*returned == Returned::Done, "nothing")
}

pub(crate) fn expect_value(returned: &Returned) -> Result<(), &'static str> {
    expect(matches!(returned, Returned::Value(_)), "a single value")
}

/// Nil is an empty list, too.
pub(crate) fn expect_list(returned: &Returned) -> Result<(), &'static str> {
    expect(matches!(returned, Returned::List(_) | Returned::Value(Value::Nil)), "a list")
}

#[cfg(test)]
mod tests {
    use rashomon_checker::Options;
    use rashomon_core::Time;
    use rashomon_history::{MicroOp, Operation, Outcome, ProcessId, ReadValue};

    use super::*;
    use crate::{ALL, LOCKS, LOG, LOG_TXN, Parameters, Role, WATCH, WorkloadRef};

    /// One result of each type.
    fn results(call: &Call) -> Vec<Returned> {
        let mut results = vec![
            Returned::Done,
            Returned::Value(Value::Nil),
            Returned::Value(7.into()),
            Returned::Value("<html>".into()),
            Returned::List(vec![]),
            Returned::List(vec![7.into(), "x".into()]),
            Returned::Swapped,
            Returned::NotSwapped { current: None },
            Returned::Flag(true),
            Returned::Token(7),
            Returned::Map(vec![("a1".into(), 7.into()), ("a2".into(), Value::Nil)]),
            Returned::Map(vec![("error".into(), "busy".into())]),
            Returned::Offset(7),
            Returned::Records(vec![]),
        ];
        if let Call::Txn { ops } = call {
            for observed in [ReadValue::Value(Value::Nil), ReadValue::Value(7.into()), ReadValue::List(vec![7.into()])]
            {
                let complete = |op: &MicroOp| match op {
                    MicroOp::Read { key, .. } => MicroOp::Read { key: key.clone(), observed: Some(observed.clone()) },
                    MicroOp::ReadRange { range, .. } => {
                        MicroOp::ReadRange { range: range.clone(), observed: Some(vec![]) }
                    }
                    write => write.clone(),
                };
                results.push(Returned::Txn(ops.iter().map(complete).collect()));
            }
        }
        let versioned = |returned: &Returned| Returned::Versioned { version: 3, returned: Box::new(returned.clone()) };
        results.extend(results.iter().map(versioned).collect::<Vec<_>>());
        results
    }

    /// Operations with unknown outcomes, except for the one at `position`.
    fn history(calls: &[Call], position: usize, returned: &Returned) -> Vec<Operation> {
        let operation = |(at, call): (usize, &Call)| {
            let index = 2 * at as u64;
            let is_known = at == position;
            Operation {
                process: ProcessId(at as u64),
                node: None,
                responding_node: None,
                is_final: false,
                call: call.clone(),
                outcome: if is_known { Outcome::Ok(returned.clone()) } else { Outcome::Info(String::new()) },
                invoked: Time(index),
                completed: is_known.then_some(Time(index + 1)),
                invoke_index: index,
                complete_index: is_known.then_some(index + 1),
                log: None,
            }
        };
        calls.iter().enumerate().map(operation).collect()
    }

    #[test]
    fn every_accepted_response_can_be_checked_and_every_call_has_one() {
        // Our own clients make the calls of locks. The format of responses fixes the types of results for logs.
        let is_ours = |workload: &WorkloadRef| LOCKS.contains(workload) || [WATCH, LOG, LOG_TXN].contains(workload);
        for workload in ALL.iter().filter(|workload| !is_ours(workload)) {
            let mut generator = workload.generator(1);
            let mut calls: Vec<Call> = (0..20).map(|client| generator.next_call(client, Role::Mixed)).collect();
            calls.extend(generator.final_reads());
            for (position, call) in calls.iter().enumerate() {
                let (accepted, rejected): (Vec<_>, Vec<_>) =
                    results(call).into_iter().partition(|returned| workload.validate_response(call, returned).is_ok());
                let is_about_decisions = *call == Call::ReadDecisions;
                assert!(!accepted.is_empty() && (!rejected.is_empty() || is_about_decisions), "{workload}: {call}");
                for returned in accepted {
                    let checked = workload.check(
                        &Parameters::default(),
                        &history(&calls, position, &returned),
                        &Options::default(),
                    );
                    assert!(checked.is_ok(), "{workload}: {call} returned {returned}: {}", checked.unwrap_err());
                }
            }
        }
    }
}
