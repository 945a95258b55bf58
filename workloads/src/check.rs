//! Checks of histories: a model, its parameters, and the operations that it gets.

use rashomon_checker::Options;
use rashomon_checker::catalog::check_custom;
use rashomon_checker::models::HistoryModel;
use rashomon_history::{Call, Operation};

use crate::{Checked, Model, ModelError, Parameters, Workload};

/// Rewrites a history for a check. Returns `None` if there is nothing to check.
type Rewrite = fn(&[Operation]) -> Option<Vec<Operation>>;

/// Checks a history against a model.
type Run = Box<dyn Fn(&Parameters, &[Operation], &Options) -> Result<Checked, ModelError>>;

/// One check of the history of a run. A workload lists its checks in [`Workload::checks`].
pub struct Check {
    model: Model,
    run: Run,
    parameters: Parameters,
    filter: fn(&Call) -> bool,
    rewrite: Option<Rewrite>,
}

impl Check {
    /// Checks a built-in data type, such as registers, at the consistency level that the system guarantees.
    #[must_use]
    pub fn consistency(model: Model, guarantees: &Parameters) -> Self {
        let run: Run = Box::new(move |parameters, operations, options| model.check(parameters, operations, options));
        Self { model, run, parameters: guarantees.clone(), filter: |_| true, rewrite: None }
    }

    /// Checks your own model, such as a [`KeyedModel`](crate::KeyedModel), for linearizability, or for sequential consistency if
    /// the system guarantees no more.
    #[must_use]
    pub fn custom(model: impl HistoryModel + 'static, guarantees: &Parameters) -> Self {
        Self::by_function(guarantees, move |parameters, operations, options| {
            check_custom(&model, parameters, operations, options)
        })
    }

    /// Checks with a function, for a model that must be created for each history.
    #[must_use]
    pub fn by_function(
        guarantees: &Parameters,
        run: impl Fn(&Parameters, &[Operation], &Options) -> Result<Checked, ModelError> + 'static,
    ) -> Self {
        Self { run: Box::new(run), ..Self::consistency(Model::Custom, guarantees) }
    }

    /// Checks a built-in property that does not depend on the consistency level, such as the total of a bank.
    #[must_use]
    pub fn property(model: Model, guarantees: &Parameters) -> Self {
        Self::consistency(model, &Parameters { consistency: None, ..guarantees.clone() })
    }

    /// Checks only the calls that pass the filter. Use it if a workload has calls for several models.
    #[must_use]
    pub fn only(self, filter: fn(&Call) -> bool) -> Self {
        Self { filter, ..self }
    }

    /// Checks what `rewrite` makes of the history.
    pub(crate) fn after(self, rewrite: Rewrite) -> Self {
        Self { rewrite: Some(rewrite), ..self }
    }

    /// [`Model::Custom`] if it is not built in.
    #[must_use]
    pub fn model(&self) -> Model {
        self.model
    }

    /// The consistency level and the other options of the model.
    #[must_use]
    pub fn parameters(&self) -> &Parameters {
        &self.parameters
    }

    /// Whether the check gets operations with this call.
    #[must_use]
    pub fn includes(&self, call: &Call) -> bool {
        // The plan adds reads of copies to any workload, so the filters of workloads don't have to know them.
        (*call == Call::ReadCopy) == (self.model == Model::Copies) && (self.filter)(call)
    }

    /// Checks a history; `None` if there is nothing to check.
    pub fn run(&self, history: &[Operation], options: &Options) -> Option<Result<Checked, ModelError>> {
        let is_included = |operation: &&Operation| self.includes(&operation.call);
        let selected = match self.rewrite {
            Some(rewrite) => Some(rewrite(history)?),
            None if history.iter().all(|operation| is_included(&operation)) => None,
            None => Some(history.iter().filter(is_included).cloned().collect()),
        };
        let checked = (self.run)(&self.parameters, selected.as_deref().unwrap_or(history), options);
        Some(checked.map(|checked| Checked { operations: checked.operations.or(selected), ..checked }))
    }
}

impl dyn Workload {
    /// The checks of the workload, and the comparison of the nodes' copies if the system reports them.
    #[must_use]
    pub fn all_checks(&self, guarantees: &Parameters) -> Vec<Check> {
        let mut checks = self.checks(guarantees);
        checks.extend(guarantees.reports_copies.then(|| Check::property(Model::Copies, guarantees)));
        checks
    }

    /// Checks a history against all guarantees of the system.
    ///
    /// # Errors
    /// [`ModelError`] if an operation doesn't belong to the workload.
    pub fn check(
        &self,
        guarantees: &Parameters,
        operations: &[Operation],
        options: &Options,
    ) -> Result<Vec<Checked>, ModelError> {
        self.all_checks(guarantees).iter().filter_map(|check| check.run(operations, options)).collect()
    }
}

#[cfg(test)]
mod tests {
    use rashomon_checker::verify::Verification;
    use rashomon_core::Time;
    use rashomon_history::{Key, MicroOp, Outcome, ProcessId, ReadValue, Returned, Value};

    use super::*;
    use crate::*;

    fn models(workload: WorkloadRef, guarantees: &Parameters) -> Vec<Model> {
        workload.all_checks(guarantees).iter().map(|check| check.model).collect()
    }

    fn guaranteeing(level: &str) -> Parameters {
        Parameters { consistency: Some(level.parse().unwrap()), ..Parameters::default() }
    }

    fn consecutive(calls: Vec<(Call, Returned)>) -> Vec<Operation> {
        let operation = |(index, (call, returned))| {
            let at = 2 * index as u64;
            Operation {
                process: ProcessId(0),
                node: None,
                responding_node: None,
                is_final: false,
                call,
                outcome: Outcome::Ok(returned),
                invoked: Time(at),
                completed: Some(Time(at + 1)),
                invoke_index: at,
                complete_index: Some(at + 1),
                log: None,
            }
        };
        calls.into_iter().enumerate().map(operation).collect()
    }

    #[test]
    fn every_workload_has_checks() {
        for workload in ALL {
            for level in ["read-committed", "strict-serializable"] {
                let guarantees = Parameters { reports_decisions: true, ..guaranteeing(level) };
                assert!(!models(*workload, &guarantees).is_empty(), "{workload}");
            }
        }
    }

    #[test]
    fn tokens_are_checked_only_if_the_resource_uses_them() {
        let unfenced = Parameters { is_fenced: false, ..Parameters::default() };
        assert!(models(LOCK_SET, &Parameters::default()).contains(&Model::Fencing));
        assert_eq!(models(LOCK_SET, &unfenced), [Model::LeaseLock, Model::SetFull]);
    }

    #[test]
    fn snapshots_are_checked_only_if_the_system_guarantees_them() {
        for level in ["snapshot-isolation", "serializable", "strict-serializable"] {
            let models = models(LONG_FORK, &guaranteeing(level));
            assert!(models.contains(&Model::LongFork), "{level}");
        }
        assert_eq!(models(LONG_FORK, &guaranteeing("read-committed")), [Model::RwRegister]);
        assert!(!models(BANK, &guaranteeing("read-committed")).contains(&Model::Bank));
    }

    #[test]
    fn each_check_gets_only_its_own_operations() {
        let add = |value: i64| (Call::Add { key: "s1".into(), value: value.into() }, Returned::Done);
        let acquire = (Call::Acquire { key: "l1".into(), owner: "c0-1".into(), permits: 1 }, Returned::Token(1));
        let read = |key: &str, values: Vec<Value>| (Call::Read { key: key.into() }, Returned::List(values));
        let history =
            consecutive(vec![acquire, add(1), read("s1", vec![1.into()]), add(2), read("s1", vec![2.into()])]);
        let checks = LOCK_SET.check(&Parameters::default(), &history, &Options::default()).unwrap();
        let check = checks.iter().find(|check| check.model == Model::SetFull).unwrap();
        let ModelReport::Property(report) = &check.result else { panic!("a property") };
        assert!(report.verdict.is_invalid(), "{report:#?}");
        let checked = check.operations.as_deref().unwrap();
        assert_eq!(checked[report.anomalies[0].operations[0].position].call, add(1).0);
    }

    #[test]
    fn the_mixed_workload_finds_a_loss_in_each_of_its_parts() {
        let read = |key: &str, returned| (Call::Read { key: key.into() }, returned);
        for (index, model) in [Model::Register, Model::ListAppend, Model::Set].into_iter().enumerate() {
            let mut calls = vec![
                (Call::Write { key: "r1".into(), value: 1.into() }, Returned::Done),
                (Call::Append { key: "l1".into(), value: 1.into() }, Returned::Done),
                (Call::Add { key: "s1".into(), value: 1.into() }, Returned::Done),
                read("r1", Returned::Value(1.into())),
                read("l1", Returned::List(vec![1.into()])),
                read("s1", Returned::List(vec![1.into()])),
            ];
            calls[3 + index].1 = Returned::Value(Value::Nil);
            let checks = MIXED.check(&Parameters::default(), &consecutive(calls), &Options::default()).unwrap();
            let broken = checks.iter().filter(|check| check.is_broken() != Some(false));
            assert_eq!(Vec::from_iter(broken.map(|check| check.model)), [model]);
        }
    }

    #[test]
    fn the_bank_check_knows_the_total_and_ignores_decisions() {
        let map = |entries: &[(&str, Value)]| {
            Returned::Map(entries.iter().map(|(key, value)| (Key::from(*key), value.clone())).collect())
        };
        let accounts: Vec<(&str, Value)> =
            [("a1", 100), ("a2", 100), ("a3", 100), ("a4", 100), ("a5", 99)].map(|(a, b)| (a, b.into())).into();
        let history = consecutive(vec![
            (Call::Transfer { from: "a1".into(), to: "a2".into(), amount: 1 }, Returned::Done),
            (Call::Read { key: "".into() }, map(&accounts)),
            (Call::ReadDecisions, map(&[("7", "commit".into())])),
        ]);
        let checks = BANK.check(&guaranteeing("serializable"), &history, &Options::default()).unwrap();
        let check = checks.iter().find(|check| check.model == Model::Bank).unwrap();
        let ModelReport::Property(report) = &check.result else { panic!("a property") };
        assert_eq!(report.counts["wrong-total"], 1);
    }

    #[test]
    fn stale_reads_are_sequentially_consistent_and_stacks_are_inferred() {
        let key = || Key::from("x");
        let write = |value: i64| (Call::Write { key: key(), value: value.into() }, Returned::Done);
        let read = |value: i64| (Call::Read { key: key() }, Returned::Value(value.into()));
        let mut history = consecutive(vec![write(1), write(2), read(1)]);
        let is_valid = |level: &str, history: &[Operation]| {
            let checked =
                Model::infer(history).unwrap().check(&guaranteeing(level), history, &Options::default()).unwrap();
            match checked.result {
                ModelReport::Linearizability(report) | ModelReport::Sequential(report) => report.verdict.is_valid(),
                other => panic!("{other:?}"),
            }
        };
        assert!(!is_valid("sequential", &history));
        history[2].process = ProcessId(1);
        assert!(is_valid("sequential", &history) && !is_valid("linearizable", &history));
        let push = |value: i64| (Call::Push { key: key(), value: value.into() }, Returned::Done);
        let pop = |value: i64| (Call::Pop { key: key() }, Returned::Value(value.into()));
        assert!(is_valid("linearizable", &consecutive(vec![push(1), push(2), pop(2), pop(1)])));
        assert!(!is_valid("linearizable", &consecutive(vec![push(1), push(2), pop(1), pop(2)])));
    }

    #[test]
    fn queues_forbid_duplicates_and_only_semaphores_have_several_permits() {
        let none = Parameters::default();
        assert!(QUEUE.checks(&none)[1].parameters.exactly_once);
        assert_eq!(SEMAPHORE.checks(&none)[0].parameters.permits, 3);
        assert_eq!(LOCK.checks(&none)[0].parameters.permits, 1);
    }

    #[test]
    fn each_model_gets_only_its_own_calls() {
        let read = |key: &str| Call::Read { key: key.into() };
        let guarantees = Parameters { reports_copies: true, ..Parameters::default() };
        for (workload, index, own, other) in [
            (REGISTER, 1, Call::ReadCopy, read("r1")),
            (REGISTER, 0, read("r1"), Call::ReadCopy),
            (QUEUE, 0, Call::Dequeue { key: "q1".into() }, Call::Drain { key: "q1".into() }),
        ] {
            let check = &workload.all_checks(&guarantees)[index];
            assert!(check.includes(&own) && !check.includes(&other), "{workload}");
        }
    }

    #[test]
    fn decisions_and_copies_are_only_checked_on_request() {
        for workload in ALL {
            let models = models(*workload, &Parameters::default());
            assert!(
                !models.is_empty() && !models.contains(&Model::Commit) && !models.contains(&Model::Copies),
                "{workload}"
            );
        }
    }

    #[test]
    fn an_append_of_a_transaction_is_lost_if_no_node_has_it_in_the_end() {
        // The final read of each node; `None` if it failed.
        let broken = |ends: [Option<&[i64]>; 2]| -> Vec<Model> {
            let txn = |op: MicroOp, done: MicroOp| (Call::Txn { ops: vec![op] }, Returned::Txn(vec![done]));
            let append = |value: i64| MicroOp::Append { key: "l1".into(), value: value.into() };
            let read = |observed| MicroOp::Read { key: "l1".into(), observed };
            let list = |end: Option<&[i64]>| Some(ReadValue::List(end?.iter().map(|value| (*value).into()).collect()));
            let appends = [1, 2].map(|value| txn(append(value), append(value)));
            let mut history = consecutive([appends, ends.map(|end| txn(read(None), read(list(end))))].concat());
            for ((read, node), end) in history[2..].iter_mut().zip(["n1", "n2"]).zip(ends) {
                (read.is_final, read.node) = (true, Some(node.into()));
                if end.is_none() {
                    read.outcome = Outcome::Fail("down".into());
                }
            }
            let checks = APPEND_TXN.check(&guaranteeing("serializable"), &history, &Options::default()).unwrap();
            assert!(checks.iter().all(|check| check.verification == Some(Verification::Verified)), "{checks:?}");
            // The check of losses only gets the final reads, so it can't know that.
            assert!(!format!("{checks:?}").contains("No read ever saw it"));
            checks.iter().filter(|check| check.is_broken() != Some(false)).map(|check| check.model).collect()
        };
        assert_eq!(broken([Some(&[1]), Some(&[1])]), [Model::SetFull]);
        assert_eq!(broken([Some(&[1, 2]), Some(&[1])]), []);
        assert_eq!(broken([None, Some(&[1])]), []);
        assert_eq!(broken([Some(&[1]), Some(&[2])]), [Model::ListAppend]);
    }

    #[test]
    fn registers_are_checked_against_the_requested_level() {
        let write = |value: i64| (Call::Write { key: "x".into(), value: value.into() }, Returned::Done);
        let mut history =
            consecutive(vec![write(1), write(2), (Call::Read { key: "x".into() }, Returned::Value(1.into()))]);
        history[2].process = ProcessId(1);
        let check = |level| REGISTER.check(&guaranteeing(level), &history, &Options::default()).unwrap();
        assert_eq!(["linearizable", "sequential"].map(|level| check(level)[0].is_broken()), [Some(true), Some(false)]);
    }
}
