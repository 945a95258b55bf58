//! Histories of which nobody says what they should be: the model that is inferred, the verdict, and the option that is named
//! where another check answers differently.

use rashomon_checker::Options;
use rashomon_history::{Call, Key, MicroOp, Operation, Outcome, ProcessId, Record, Returned, Seen, TimeNs, Value};
use rashomon_workloads::{Checked, Model, ModelError, OtherAnswer, Parameters};

/// Operations one after the other, each of another process, unless they are put at the same time.
#[derive(Default)]
struct History(Vec<Operation>);

impl History {
    fn then(mut self, call: Call, outcome: Outcome) -> Self {
        let place = self.0.len() as u64;
        let at = 10 * place;
        let completed = matches!(outcome, Outcome::Ok(_) | Outcome::Fail(_)).then_some(at + 1);
        self.0.push(Operation {
            process: ProcessId(place),
            node: None,
            is_final: false,
            call,
            outcome,
            invoked: TimeNs(at),
            completed: completed.map(TimeNs),
            invoke_index: at,
            complete_index: completed,
        });
        self
    }

    fn ok(self, call: Call, returned: Returned) -> Self {
        self.then(call, Outcome::Ok(returned))
    }

    fn done(self, call: Call) -> Self {
        self.ok(call, Returned::Done)
    }

    /// The last operation belongs to what is read when all else is over.
    fn at_the_end(mut self) -> Self {
        self.0.last_mut().unwrap().is_final = true;
        self
    }

    /// The last operation is of this process.
    fn of(mut self, process: u64) -> Self {
        self.0.last_mut().unwrap().process = ProcessId(process);
        self
    }

    /// The last operations began together and ended together.
    fn together(mut self, count: usize) -> Self {
        let from = self.0.len() - count;
        let (begun, over) = (self.0[from].invoke_index, self.0.last().unwrap().complete_index);
        for operation in &mut self.0[from..] {
            (operation.invoke_index, operation.invoked) = (begun, TimeNs(begun));
            (operation.complete_index, operation.completed) = (over, over.map(TimeNs));
        }
        self
    }

    fn ask(&self) -> Checked {
        Model::ask(None, &Parameters::default(), &self.0, &Options::default()).unwrap()
    }

    /// The model, the verdict and the options that answer differently.
    fn says(&self, model: Model, is_broken: impl Into<Option<bool>>, options: &[&str]) {
        let checked = self.ask();
        assert_eq!(checked.model, model);
        assert_eq!(checked.is_broken(), is_broken.into(), "{checked:#?}");
        let named: Vec<&str> = checked.alternatives.iter().map(|other| other.options.as_str()).collect();
        assert_eq!(named, options, "{:#?}", checked.alternatives);
    }
}

const X: &str = "x";

fn key() -> Key {
    X.into()
}

fn read(value: impl Into<Value>) -> (Call, Returned) {
    (Call::Read { key: key() }, Returned::Value(value.into()))
}

fn read_list(values: &[i64]) -> (Call, Returned) {
    (Call::Read { key: key() }, Returned::List(values.iter().copied().map(Value::from).collect()))
}

fn read_map(entries: &[(&str, i64)]) -> (Call, Returned) {
    let entries = entries.iter().map(|(key, value)| (Key::from(*key), Value::from(*value)));
    (Call::Read { key: key() }, Returned::Map(entries.collect()))
}

fn write(value: impl Into<Value>) -> Call {
    Call::Write { key: key(), value: value.into() }
}

fn add(value: impl Into<Value>) -> Call {
    Call::Add { key: key(), value: value.into() }
}

fn versioned(version: u64, returned: Returned) -> Returned {
    Returned::Versioned { version, returned: Box::new(returned) }
}

macro_rules! history {
    ($($step:ident $arguments:tt),* $(,)?) => { History::default()$(.$step $arguments)* };
}

impl History {
    fn saw(self, (call, returned): (Call, Returned)) -> Self {
        self.ok(call, returned)
    }
}

#[test]
fn registers_may_start_with_a_value_that_nobody_wrote() {
    let cas = Call::Cas { key: key(), from: 0.into(), to: 3.into() };
    history![saw(read(0)), ok(cas, Returned::Swapped), saw(read(3))].says(Model::Register, true, &["--init 0"]);
    history![saw(read("")), done(write("a")), saw(read("a"))].says(Model::Register, true, &["--init '\"\"'"]);
    history![saw(read(Value::Nil)), done(write(1)), saw(read(1))].says(Model::Register, false, &[]);
}

#[test]
fn a_value_that_nobody_wrote_is_none_to_start_with_once_another_was_written() {
    history![done(write(5)), saw(read(6))].says(Model::Register, true, &[]);
}

#[test]
fn what_is_wrong_besides_the_first_value_is_said() {
    let checked = history![saw(read(0)), done(write(1)), done(write(2)), saw(read(1))].ask();
    assert_eq!(checked.is_broken(), Some(true));
    let [other] = checked.alternatives.as_slice() else { panic!("{:#?}", checked.alternatives) };
    assert_eq!((other.options.as_str(), other.answer), ("--init 0", OtherAnswer::OtherContradiction));
    assert_eq!(
        other.to_string(),
        "With --init 0 (objects start at 0) the history is still invalid, for another reason."
    );
}

#[test]
fn an_initial_value_is_no_option_for_one_that_was_given() {
    let parameters = Parameters { initial: 0.into(), ..Parameters::default() };
    let history = history![saw(read(0)), done(write(1)), saw(read(1))];
    let checked = Model::ask(None, &parameters, &history.0, &Options::default()).unwrap();
    assert_eq!((checked.is_broken(), checked.alternatives.len()), (Some(false), 0));
}

#[test]
fn versions_and_values_are_held_against_each_other() {
    let written = |version| versioned(version, Returned::Done);
    let seen = |version, value: &str| (Call::Read { key: key() }, versioned(version, Returned::Value(value.into())));
    // Etcd's first revision is 1, so the first write makes 2.
    let history = history![
        ok(write("cat"), written(2)),
        ok(write("dog"), written(3)),
        ok(write("cat"), written(4)),
        saw(seen(4, "dog")),
    ];
    history.together(4).says(Model::VersionedRegister, true, &["--model register"]);
    history![ok(write("cat"), written(2)), ok(write("dog"), written(3)), saw(seen(3, "dog"))].says(
        Model::VersionedRegister,
        false,
        &[],
    );
    history![ok(write("cat"), written(1)), ok(write("dog"), written(2)), saw(seen(1, "cat"))].says(
        Model::VersionedRegister,
        true,
        &[],
    );
}

#[test]
fn versions_of_a_whole_store_leave_out_numbers() {
    let write = |key: &str, value: i64| Call::Write { key: key.into(), value: value.into() };
    let written = |version| versioned(version, Returned::Done);
    history![ok(write("a", 1), written(2)), ok(write("b", 1), written(3)), ok(write("a", 2), written(4))].says(
        Model::VersionedRegister,
        false,
        &[],
    );
}

#[test]
fn a_gap_between_versions_is_a_write_that_nobody_made_or_an_option() {
    let written = |version| versioned(version, Returned::Done);
    history![ok(write(1), written(1)), ok(write(2), written(3))].says(
        Model::VersionedRegister,
        true,
        &["--version-gaps"],
    );
}

#[test]
fn sets_may_converge() {
    history![done(add(1)), saw(read_list(&[])), saw(read_list(&[1])), at_the_end()].says(
        Model::Set,
        true,
        &["--model set-full"],
    );
    history![done(add(0)), done(add(1)), saw(read_list(&[0])), at_the_end()].says(Model::Set, true, &[]);
    history![done(add("a")), saw((Call::Read { key: key() }, Returned::List(vec!["a".into()])))].says(
        Model::Set,
        false,
        &[],
    );
}

#[test]
fn numbers_that_are_read_make_an_add_an_increment() {
    history![done(add(1)), saw(read(1)), done(add(1)), saw(read(2))].says(Model::Counter, false, &[]);
    // Whether it converges can't be said without a read at the end.
    history![done(add(1)), done(add(1)), saw(read(1))].says(Model::Counter, true, &[]);
}

#[test]
fn counters_that_are_read_at_the_end_may_converge() {
    let stale = || history![done(add(4)), done(add(-3)), saw(read(-3))];
    stale().saw(read(1)).at_the_end().says(Model::EventualCounter, false, &["--model counter"]);
    stale().saw(read(4)).at_the_end().says(Model::EventualCounter, true, &[]);
    // The second addition may have happened or not, but not half of it.
    let unknown = |seen| {
        let history = history![done(add(1)), then(add(5), Outcome::Info("timeout".into())), saw(read(seen))];
        history.at_the_end()
    };
    unknown(1).says(Model::EventualCounter, false, &[]);
    unknown(6).says(Model::EventualCounter, false, &[]);
    unknown(3).says(Model::EventualCounter, true, &[]);
}

#[test]
fn increments_promise_a_linearizable_counter() {
    let increment = Call::Increment { key: key(), by: 2 };
    history![done(increment.clone()), saw(read(2)), at_the_end()].says(Model::Counter, false, &[]);
    history![done(increment), saw(read(0)), saw(read(2)), at_the_end()].says(
        Model::Counter,
        true,
        &["--model eventual-counter"],
    );
}

#[test]
fn counters_that_are_read_together_grow_in_one_order() {
    let increment = |key: &str| Call::Increment { key: key.into(), by: 1 };
    let read = |seen: [(&str, i64); 2]| {
        let reads = |came_back: bool| {
            let read = |(key, value): (&str, i64)| MicroOp::Read {
                key: key.into(),
                seen: came_back.then(|| Seen::Value(value.into())),
            };
            seen.map(read).to_vec()
        };
        (Call::Txn { ops: reads(false) }, Returned::Txn(reads(true)))
    };
    let history = |left, right| {
        let sum = || Returned::Value(1.into());
        let history = history![ok(increment("2"), sum()), ok(increment("3"), sum()), saw(read(left)), saw(read(right))];
        history.together(4)
    };
    history([("2", 1), ("3", 0)], [("2", 0), ("3", 1)]).says(Model::Counters, true, &[]);
    history([("2", 1), ("3", 0)], [("2", 1), ("3", 1)]).says(Model::Counters, false, &[]);
}

#[test]
fn each_write_inserts_a_row_if_reads_return_all_rows() {
    history![done(write(1)), done(write(2)), saw(read_list(&[2]))].says(Model::Set, true, &[]);
    history![done(write(1)), done(write(2)), saw(read_list(&[1, 2]))].says(Model::Set, false, &[]);
    // All rows are overwritten: no model knows that.
    let rows = history![done(write(1)), saw(read_list(&[1, 1]))];
    let error = Model::ask(None, &Parameters::default(), &rows.0, &Options::default()).unwrap_err();
    assert_eq!(error, ModelError::NoneFits);
}

#[test]
fn banks_are_read_as_maps_or_lists() {
    let transfer = || Call::Transfer { from: "0".into(), to: "1".into(), amount: 5 };
    let balances = |left, right| read_map(&[("0", left), ("1", right)]);
    history![saw(balances(10, 10)), saw(balances(10, 5))].says(Model::Bank, true, &[]);
    history![saw(balances(10, 10)), done(transfer()), saw(balances(5, 15))].says(Model::Bank, false, &[]);
    history![saw(read_list(&[10, 10])), done(transfer()), saw(read_list(&[5, 15]))].says(Model::Bank, false, &[]);
    history![saw(read_list(&[10, 10])), done(transfer()), saw(read_list(&[5, 10]))].says(Model::Bank, true, &[]);
    history![saw(balances(2, 10)), done(transfer()), saw(balances(-3, 15))].says(
        Model::Bank,
        true,
        &["--negative-balances"],
    );
}

fn enqueue(value: i64) -> Call {
    Call::Enqueue { key: key(), value: value.into() }
}

fn dequeued(value: i64) -> (Call, Returned) {
    (Call::Dequeue { key: key() }, Returned::Value(value.into()))
}

#[test]
fn queues_may_keep_no_order_or_deliver_twice() {
    let both = || history![done(enqueue(1)), done(enqueue(2))];
    both().saw(dequeued(1)).saw(dequeued(2)).says(Model::Queue, false, &[]);
    both().saw(dequeued(2)).saw(dequeued(1)).says(Model::Queue, true, &["--model bag"]);
    both().saw(dequeued(1)).saw(dequeued(1)).saw(dequeued(2)).says(Model::Queue, true, &["--model total-queue"]);
    both().saw(dequeued(3)).says(Model::Queue, true, &[]);
}

#[test]
fn nothing_is_lost_to_a_drain_that_does_not_say_what_it_took() {
    let drain = || Call::Drain { key: key() };
    let exhausted = || Outcome::Fail("exhausted".into());
    let history = || history![done(enqueue(0)), then(Call::Dequeue { key: key() }, exhausted())];
    history().done(drain()).says(Model::TotalQueue, None, &[]);
    history().ok(drain(), Returned::List(Vec::new())).says(Model::TotalQueue, true, &[]);
    history().ok(drain(), Returned::List(vec![0.into()])).says(Model::TotalQueue, false, &[]);
}

fn send(value: i64) -> Call {
    Call::Send { key: key(), value: value.into() }
}

fn polled(records: &[(u64, i64)]) -> (Call, Returned) {
    let record = |&(offset, value): &(u64, i64)| Record { key: key(), offset, value: value.into() };
    (Call::Poll { keys: Vec::new() }, Returned::Records(records.iter().map(record).collect()))
}

#[test]
fn consumers_read_on_where_they_stopped_unless_their_group_moves_them() {
    let sent = || history![ok(send(1), Returned::Offset(0)), ok(send(2), Returned::Offset(1))];
    let assign = |keys: &[&str]| Call::Assign { keys: keys.iter().map(|key| Key::from(*key)).collect() };
    let twice = |keys: &[&str]| {
        let history = sent().done(assign(keys)).of(9).saw(polled(&[(0, 1), (1, 2)])).of(9);
        history.saw(polled(&[(0, 1), (1, 2)])).of(9)
    };
    twice(&[X]).says(Model::Log, true, &[]);
    twice(&[]).says(Model::Log, false, &[]);
}

#[test]
fn a_transaction_that_failed_may_have_moved_its_consumer() {
    let sent = history![ok(send(1), Returned::Offset(0)), ok(send(2), Returned::Offset(1))];
    let sent = sent.ok(send(3), Returned::Offset(2)).saw(polled(&[(0, 1)])).of(9);
    let aborted = || Outcome::Fail("aborted".into());
    let failed = sent.then(send(4), aborted()).of(9).then(Call::Poll { keys: Vec::new() }, aborted()).of(9).together(2);
    failed.saw(polled(&[(2, 3)])).of(9).saw(polled(&[(1, 2)])).of(8).says(Model::Log, false, &[]);
}

#[test]
fn offsets_are_compared_also_if_nobody_polls() {
    history![ok(send(1), Returned::Offset(0)), ok(send(2), Returned::Offset(1))].says(Model::Log, false, &[]);
    history![ok(send(1), Returned::Offset(0)), ok(send(2), Returned::Offset(0))].says(Model::Log, true, &[]);
    let silent = history![ok(send(1), Returned::Offset(0)), ok(send(2), Returned::Offset(1)), saw(polled(&[]))];
    silent.says(Model::Log, None, &[]);
}

#[test]
fn lists_and_texts_are_told_apart_by_what_was_read() {
    let append = |value: Value| Call::Append { key: key(), value };
    history![done(append(1.into())), saw(read_list(&[1]))].says(Model::ListAppend, false, &[]);
    history![done(append("a".into())), saw(read("a"))].says(Model::KeyValue, false, &[]);
}

#[test]
fn transactions_may_be_promised_less_than_real_time() {
    let txn = |ops: Vec<MicroOp>| (Call::Txn { ops: ops.clone() }, Returned::Txn(ops));
    let write = |value: i64| txn(vec![MicroOp::Write { key: key(), value: value.into() }]);
    let read = |value| txn(vec![MicroOp::Read { key: key(), seen: Some(Seen::Value(value)) }]);
    history![saw(write(1)), saw(read(Value::Nil))].says(Model::RwRegister, true, &["--consistency serializable"]);
    history![saw(write(1)), saw(read(1.into()))].says(Model::RwRegister, false, &[]);
}

#[test]
fn locks_may_be_acquired_again() {
    let acquire = || Call::Acquire { key: key(), owner: 7.into(), permits: 1 };
    let release = || Call::Release { key: key(), owner: 7.into(), permits: 1 };
    history![done(acquire()), done(release()), done(acquire())].says(Model::OwnedMutex, false, &[]);
    history![done(acquire()), done(acquire()), done(release())].says(
        Model::OwnedMutex,
        true,
        &["--model reentrant-mutex"],
    );
}

#[test]
fn a_model_that_was_named_is_held_against_others_too() {
    let history = history![done(add(1)), saw(read_list(&[])), saw(read_list(&[1]))];
    let checked = Model::ask(Some(Model::Set), &Parameters::default(), &history.0, &Options::default()).unwrap();
    assert_eq!(
        checked.alternatives[0].to_string(),
        "With --model set-full (an eventually consistent set) the history is valid."
    );
}
