//! Random histories of a store that is correct, apart from rare steps on an old state.

use std::collections::BTreeMap;

use rashomon_core::Rng;
use rashomon_history::{Call, Key, MicroOp, Operation, Outcome, ProcessId, ReadValue, Record, Returned, Value};
use rashomon_workloads::Model;

/// In events, which take a nanosecond each.
pub(crate) const TTL: u64 = 25;
/// Lower numbers are those of the first processes and sessions.
const MAX_CLIENTS: u64 = 100;

#[derive(Clone, Default)]
struct State {
    values: BTreeMap<Key, Value>,
    /// Also the holders of locks.
    lists: BTreeMap<Key, Vec<Value>>,
    sums: BTreeMap<Key, i64>,
    positions: BTreeMap<(ProcessId, Key), usize>,
    leases: BTreeMap<Value, u64>,
}

struct System {
    model: Model,
    has_transactions: bool,
    rng: Rng,
    keys: u64,
    /// Keys are replaced after this many events.
    key_events: u64,
    repeats_values: bool,
    /// The percentage of responses without their optional part, such as the sum of an increment.
    terse_percent: u32,
    /// Whether clients sometimes go back to old keys and records.
    goes_back: bool,
    now: u64,
    state: State,
}

#[derive(Default)]
struct Client {
    process: u64,
    session: i64,
    held: Vec<Key>,
    is_assigned: bool,
    /// The index of its open operation, and the outcome once it has taken effect.
    open: Option<(usize, Option<Outcome>)>,
}

impl System {
    fn key(&mut self) -> Key {
        let newest = self.now / self.key_events + self.rng.between(1, self.keys);
        format!("k{}", if self.goes_back && self.rng.chance(3) { self.rng.between(1, newest) } else { newest }).into()
    }

    fn value(&mut self) -> Value {
        // Lists with many equal elements take seconds to check.
        let few = if self.model == Model::ListAppend { 100 } else { 4 };
        Value::Int(self.rng.between(1, if self.repeats_values { few } else { 1 << 40 }) as i64)
    }

    fn call(&mut self, client: &Client) -> Call {
        let key = self.key();
        let value = self.value();
        let dice = self.rng.below(10);
        let owner = Value::Int(client.session);
        let permits = 1;
        match (self.model, dice) {
            _ if self.has_transactions => {
                let mut ops = Vec::new();
                for _ in 0..=dice % 3 {
                    let is_read = self.rng.chance(50);
                    let key = self.key();
                    if is_read {
                        ops.push(MicroOp::Read { key, observed: None });
                    } else {
                        ops.push(MicroOp::Append { key, value: self.value() });
                    }
                }
                Call::Txn { ops }
            }
            (Model::Register | Model::Set | Model::SetFull | Model::Counter | Model::ListAppend, ..4) => {
                Call::Read { key }
            }
            (Model::Register, 4..7) => {
                Call::Cas { from: self.state.values.get(&key).cloned().unwrap_or_default(), key, to: value }
            }
            (Model::Register, 7) if self.repeats_values => Call::Delete { key },
            (Model::Register, _) => Call::Write { key, value },
            (Model::Set, 4 | 5) if self.repeats_values => Call::Remove { key, value },
            (Model::Set, 6) if self.repeats_values => Call::Contains { key, value },
            (Model::Set | Model::SetFull | Model::Fencing, _) => Call::Add { key, value },
            (Model::ListAppend, _) => Call::Append { key, value },
            (Model::Counter, _) => {
                Call::Increment { key, by: if self.repeats_values { dice as i64 - 2 - self.keys as i64 } else { 1 } }
            }
            (Model::Queue | Model::TotalQueue, ..5) => Call::Enqueue { key, value },
            (Model::Queue | Model::TotalQueue, _) => Call::Dequeue { key },
            (Model::Bank, ..5) => Call::Read { key: "".into() },
            (Model::Bank, _) => Call::Transfer { from: key, to: self.key(), amount: 1 },
            (Model::Log, ..4) => Call::Send { key, value },
            (Model::Log, _) if client.is_assigned && !(self.goes_back && self.rng.chance(5)) => {
                Call::Poll { keys: Vec::new() }
            }
            (Model::Log, _) => Call::Assign { keys: if dice == 4 { Vec::new() } else { self.all_keys() } },
            (Model::LeaseLock, 0) => Call::KeepAlive { owner },
            _ => match client.held.last().filter(|_| dice > 1) {
                Some(key) => Call::Release { key: key.clone(), owner, permits },
                None => Call::Acquire { key, owner, permits },
            },
        }
    }

    fn all_keys(&self) -> Vec<Key> {
        (1..=self.keys).map(|number| format!("k{number}").into()).collect()
    }

    fn apply(&mut self, Operation { call, process, .. }: &Operation) -> Outcome {
        let is_terse = self.rng.chance(self.terse_percent);
        let all_keys = self.all_keys();
        let now = self.now;
        let key = call.key().cloned().unwrap_or("".into());
        let state = &mut self.state;
        let current = state.values.entry(key.clone()).or_default();
        let list = state.lists.entry(key.clone()).or_default();
        let sum = state.sums.entry(key).or_default();
        if let (
            Call::KeepAlive { owner } | Call::Acquire { owner, .. } | Call::Release { owner, .. },
            Model::LeaseLock,
        ) = (call, self.model)
        {
            list.retain(|holder| state.leases[holder] >= now);
            if state.leases.get(owner).is_some_and(|end| *end < now) {
                return Outcome::Fail("session-expired".into());
            }
            state.leases.insert(owner.clone(), now + TTL);
        }
        let mut returned = Returned::Done;
        match (call.clone(), self.model) {
            (Call::Read { .. }, Model::Register) => returned = Returned::Value(current.clone()),
            (Call::Read { .. }, Model::Counter) => returned = Returned::Value(Value::Int(*sum)),
            (Call::Read { .. }, Model::Bank) => {
                let balance = |key: Key| (key.clone(), Value::Int(1000 + *state.sums.entry(key).or_default()));
                returned = Returned::Map(all_keys.into_iter().map(balance).collect());
            }
            (Call::Read { .. }, _) => returned = Returned::List(list.clone()),
            (Call::Write { value, .. }, _) => *current = value,
            (Call::Delete { .. }, _) => *current = Value::Nil,
            (Call::Cas { from, to, .. }, _) if from == *current => {
                *current = to;
                returned = Returned::Swapped;
            }
            (Call::Cas { .. }, _) => returned = Returned::NotSwapped { current: (!is_terse).then(|| current.clone()) },
            (Call::Add { .. }, Model::Fencing) => {
                *sum += 1;
                returned = Returned::Token(*sum as u64 / 3).with_version(*sum as u64);
            }
            (Call::Add { value, .. }, _) if list.contains(&value) => {}
            (Call::Add { value, .. } | Call::Append { value, .. } | Call::Enqueue { value, .. }, _) => list.push(value),
            (Call::Remove { value, .. }, _) => list.retain(|element| *element != value),
            (Call::Contains { value, .. }, _) => returned = Returned::Flag(list.contains(&value)),
            (Call::Increment { by, .. }, _) => {
                *sum += by;
                returned = if is_terse { Returned::Done } else { Returned::Value(Value::Int(*sum)) };
            }
            (Call::Dequeue { .. }, _) => {
                returned = Returned::Value(if list.is_empty() { Value::Nil } else { list.remove(0) })
            }
            (Call::Transfer { from, to, amount }, _) => {
                *state.sums.entry(from).or_default() -= amount;
                *state.sums.entry(to).or_default() += amount + i64::from(is_terse && self.rng.per_mille(20));
            }
            (Call::Send { value, .. }, _) => {
                returned = if is_terse { Returned::Done } else { Returned::Offset(2 * list.len() as u64) };
                list.push(value);
            }
            (Call::Assign { .. }, _) => state.positions.retain(|(consumer, _), _| consumer != process),
            (Call::Poll { .. }, _) => {
                let mut records = Vec::new();
                for key in all_keys {
                    let position = state.positions.entry((*process, key.clone())).or_default();
                    let log = state.lists.entry(key.clone()).or_default();
                    let max_records = if is_terse { 3 } else { 999 };
                    for value in log.iter().skip(*position).take(max_records) {
                        records.push(Record { key: key.clone(), offset: 2 * *position as u64, value: value.clone() });
                        *position += 1;
                    }
                }
                returned = Returned::Records(records);
            }
            (Call::Acquire { owner, .. }, model) => {
                let may_share =
                    model == Model::Semaphore || model == Model::ReentrantFencedMutex && list.contains(&owner);
                if list.len() > usize::from(may_share) {
                    return Outcome::Fail("busy".into());
                }
                *sum += i64::from(list.is_empty());
                list.push(owner);
                if matches!(model, Model::FencedMutex | Model::ReentrantFencedMutex | Model::LeaseLock) {
                    returned = Returned::Token(*sum as u64);
                }
            }
            (Call::Release { owner, .. }, model) => {
                match list.iter().position(|holder| *holder == owner || model == Model::Mutex) {
                    Some(index) => _ = list.remove(index),
                    None => return Outcome::Fail("not-held".into()),
                }
            }
            (Call::Txn { mut ops }, _) => {
                for op in &mut ops {
                    let list = state.lists.entry(op.key().clone()).or_default();
                    match op {
                        MicroOp::Read { observed, .. } => *observed = Some(ReadValue::List(list.clone())),
                        MicroOp::Append { value, .. } => list.push(value.clone()),
                        _ => unreachable!(),
                    }
                }
                returned = Returned::Txn(ops);
            }
            _ => {}
        }
        Outcome::Ok(returned)
    }
}

impl Client {
    fn observe(&mut self, Operation { call, outcome, invoke_index, .. }: &Operation, model: Model) {
        match (call, outcome) {
            (Call::Acquire { key, .. }, Outcome::Ok(_) | Outcome::Info(_)) => self.held.push(key.clone()),
            (Call::Release { .. }, Outcome::Ok(_) | Outcome::Fail(_)) => _ = self.held.pop(),
            (Call::Assign { .. }, Outcome::Ok(_)) => self.is_assigned = true,
            _ => {}
        }
        if let Outcome::Info(_) = outcome {
            self.process += MAX_CLIENTS;
            self.is_assigned = false;
        }
        if model == Model::LeaseLock && matches!(outcome.reason(), Some("session-expired" | "timeout")) {
            self.session = (MAX_CLIENTS + invoke_index) as i64;
            self.held.clear();
        }
    }
}

/// An operation with an unknown outcome takes effect in time, later, or never.
pub(crate) fn history(model: Model, has_transactions: bool, seed: u64) -> Vec<Operation> {
    let mut rng = Rng::from_seed(seed);
    let system = System {
        model,
        has_transactions,
        rng: Rng::stream(seed, "system"),
        keys: rng.between(1, 3),
        key_events: if matches!(model, Model::Log | Model::Bank) {
            u64::MAX
        } else {
            rng.pick(&[40, u64::MAX, u64::MAX])
        },
        repeats_values: rng.chance(30) && model != Model::Log && !has_transactions,
        terse_percent: rng.pick(&[0, 0, 30, 100]),
        goes_back: true,
        now: 0,
        state: State::default(),
    };
    let clients = rng.between(2, 5);
    // These need a search, which takes seconds for longer histories.
    let max_events =
        if model == Model::Queue || model == Model::ListAppend && system.repeats_values { 80 } else { 200 };
    let events = rng.between(40, max_events);
    let unknown_percent = rng.pick(&[2, 5, 12]);
    let bug_per_mille = rng.pick(&[0, 15, 40]);
    run(system, clients, rng, events, unknown_percent, bug_per_mille)
}

/// A valid history with unique values and without unknown outcomes.
pub(crate) fn long_history(model: Model, has_transactions: bool, keys: u64, key_events: u64) -> Vec<Operation> {
    let rng = Rng::from_seed(1);
    let state = State::default();
    let system = System {
        model,
        has_transactions,
        rng,
        keys,
        key_events,
        repeats_values: false,
        terse_percent: 0,
        goes_back: false,
        now: 0,
        state,
    };
    run(system, 4, Rng::from_seed(2), 30_000, 0, 0)
}

fn run(
    mut system: System,
    clients: u64,
    mut rng: Rng,
    events: u64,
    unknown_percent: u32,
    bug_per_mille: u32,
) -> Vec<Operation> {
    let mut clients =
        Vec::from_iter((0..clients).map(|process| Client { process, session: process as i64, ..Client::default() }));
    let mut operations = Vec::<Operation>::new();
    let mut late = Vec::<usize>::new();
    let mut states = vec![State::default()];
    while system.now < events {
        if !late.is_empty() && rng.chance(3) {
            let index = late.swap_remove(rng.below(late.len()));
            system.apply(&operations[index]);
        }
        // The last clients are slow.
        let number = rng.below(clients.len()).min(rng.below(clients.len() + 1));
        let client = &mut clients[number];
        match client.open.take() {
            None => {
                client.open = Some((operations.len(), None));
                operations.push(Operation::new(
                    ProcessId(client.process),
                    system.call(client),
                    Outcome::Info(String::new()),
                    system.now,
                    None,
                ));
                system.now += 1;
            }
            Some((index, None)) if rng.chance(unknown_percent) => {
                match rng.below(3) {
                    0 => late.push(index),
                    1 => _ = system.apply(&operations[index]),
                    _ => {}
                }
                client.open = Some((index, Some(Outcome::Info("timeout".into()))));
            }
            Some((index, None)) => {
                let is_wrong = rng.per_mille(bug_per_mille);
                let max_age = rng.pick(&[4, 10, 100]).min(states.len());
                let mut right_state = None;
                if is_wrong {
                    let old_state = states[states.len() - 1 - rng.below(max_age)].clone();
                    right_state = Some(std::mem::replace(&mut system.state, old_state));
                }
                let mut outcome = system.apply(&operations[index]);
                // Most bugs affect one step. The others roll the store back for good.
                if let Some(right_state) = right_state
                    && rng.chance(70)
                {
                    system.state = right_state;
                }
                if bug_per_mille > 0 {
                    states.push(system.state.clone());
                }
                if rng.per_mille(bug_per_mille / 8) {
                    outcome = Outcome::Fail("wrong".into());
                }
                client.open = Some((index, Some(outcome)));
            }
            Some((index, Some(outcome))) => {
                let Operation { process, call, invoke_index, .. } = operations[index].clone();
                operations[index] = Operation::new(process, call, outcome, invoke_index, Some(system.now));
                client.observe(&operations[index], system.model);
                system.now += 1;
            }
        }
    }
    operations
}
