//! A history as transactions, each with its reads and writes.

use std::collections::HashMap;

use rashomon_history::{Call, Key, MicroOp, Operation, Outcome, ReadValue, Returned, Value};

use crate::verify::verification::{Clock, Verification, refuted};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Status {
    Committed,
    Failed,
    Unknown,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Step<'a> {
    Write(&'a Key, &'a Value),
    Append(&'a Key, &'a Value),
    Read(&'a Key, &'a Value),
    ReadList(&'a Key, &'a [Value]),
    UnknownRead,
}

impl<'a> Step<'a> {
    pub(super) fn written(self) -> Option<(&'a Key, &'a Value)> {
        match self {
            Self::Write(key, value) | Self::Append(key, value) => Some((key, value)),
            Self::Read(..) | Self::ReadList(..) | Self::UnknownRead => None,
        }
    }

    /// The key of a read, and the last value that it returned; `None` instead of the value if it found nothing.
    pub(super) fn read(self, initial: &Value) -> Option<(&'a Key, Option<&'a Value>)> {
        match self {
            Self::Read(key, value) => Some((key, Some(value).filter(|value| *value != initial))),
            Self::ReadList(key, list) => Some((key, list.last())),
            Self::Write(..) | Self::Append(..) | Self::UnknownRead => None,
        }
    }
}

pub(super) struct Transaction<'a> {
    pub(super) process: u64,
    pub(super) invoked: u64,
    /// [`u64::MAX`] unless the transaction committed.
    pub(super) completed: u64,
    pub(super) status: Status,
    pub(super) steps: Vec<Step<'a>>,
}

impl<'a> Transaction<'a> {
    pub(super) fn writes(&self, key: &Key) -> bool {
        self.steps.iter().any(|step| step.written().is_some_and(|(written, _)| written == key))
    }

    /// The last value that it wrote to the key.
    pub(super) fn last_written(&self, key: &Key) -> Option<&'a Value> {
        self.steps
            .iter()
            .rev()
            .filter_map(|step| step.written())
            .find(|(written, _)| *written == key)
            .map(|(_, value)| value)
    }

    pub(super) fn has_writes(&self) -> bool {
        self.steps.iter().any(|step| step.written().is_some())
    }

    pub(super) fn common_key(&self, other: &Self) -> Option<&'a Key> {
        self.steps.iter().filter_map(|step| step.written()).map(|(key, _)| key).find(|key| other.writes(key))
    }
}

/// A read that returned something that its own transaction had not written.
#[derive(Clone, Copy, Debug)]
pub(super) struct External<'a> {
    pub(super) index: usize,
    pub(super) key: &'a Key,
    /// The position of the transaction that wrote the value; `None` for the initial value.
    pub(super) source: Option<usize>,
}

/// All transactions, by their positions in the history.
pub(super) struct Transactions<'a> {
    pub(super) all: Vec<Transaction<'a>>,
    pub(super) initial: &'a Value,
    /// For each key and value, the transaction that wrote it, and a second one if there are several. Failed
    /// transactions are left out.
    writers: HashMap<(&'a Key, &'a Value), (usize, Option<usize>)>,
    /// The longest list that was read from each key.
    pub(super) longest: HashMap<&'a Key, &'a [Value]>,
    /// The assumed sources of reads whose value several transactions wrote, by the reader and the index of the read in
    /// it.
    pub(super) assumed: HashMap<(usize, usize), Option<usize>>,
}

impl<'a> Transactions<'a> {
    pub(super) fn new(operations: &'a [Operation], initial: &'a Value, clock: &Clock) -> Result<Self, Verification> {
        let writers = HashMap::new();
        let longest = HashMap::new();
        let assumed = HashMap::new();
        let mut history = Self { all: Vec::new(), initial, writers, longest, assumed };
        for (position, operation) in operations.iter().enumerate() {
            clock.tick()?;
            let transaction = transaction(operation);
            for step in &transaction.steps {
                if let Some(written) = step.written()
                    && transaction.status != Status::Failed
                {
                    let writers = history.writers.entry(written).or_insert((position, None));
                    if writers.0 != position {
                        writers.1 = Some(position);
                    }
                }
                if let Step::ReadList(key, list) = step {
                    let longest = history.longest.entry(key).or_insert(list);
                    if list.len() > longest.len() {
                        *longest = list;
                    }
                }
            }
            history.all.push(transaction);
        }
        Ok(history)
    }

    /// The only transaction that wrote the value.
    pub(super) fn writer(&self, key: &'a Key, value: &'a Value) -> Option<usize> {
        self.writers.get(&(key, value)).filter(|(_, other)| other.is_none()).map(|(writer, _)| *writer)
    }

    pub(super) fn is_written(&self, key: &'a Key, value: &'a Value) -> bool {
        self.writers.contains_key(&(key, value))
    }

    pub(super) fn get(&self, position: usize) -> Result<&Transaction<'a>, Verification> {
        self.all.get(position).ok_or_else(|| refuted(format!("there is no operation {position}")))
    }

    /// The source of a read, if it is known or assumed. The inner `None` is the initial value.
    pub(super) fn source(
        &self,
        (reader, index): (usize, usize),
        key: &'a Key,
        observed: Option<&'a Value>,
    ) -> Option<Option<usize>> {
        match (self.assumed.get(&(reader, index)), observed) {
            (Some(assumed), _) => Some(*assumed),
            (None, None) => (!self.is_written(key, self.initial)).then_some(None),
            (None, Some(value)) => self.writer(key, value).map(Some),
        }
    }

    /// The reads of a committed transaction, without those that returned its own writes, and without those whose source
    /// is unknown.
    pub(super) fn external(&self, position: usize) -> impl Iterator<Item = External<'a>> {
        let transaction = &self.all[position];
        let is_committed = transaction.status == Status::Committed;
        let steps = transaction.steps.iter().enumerate().filter(move |_| is_committed);
        steps.filter_map(move |(index, step)| {
            let (key, mut observed) = step.read(self.initial)?;
            let mut own = transaction.steps[..index].iter().filter_map(|step| step.written());
            if let Step::ReadList(_, list) = step
                && !list.is_empty()
            {
                let is_own = |value: &&Value| self.writer(key, value) == Some(position);
                observed = list.iter().rev().find(|value| !is_own(value));
            } else if own.any(|(written, _)| written == key) {
                return None;
            }
            Some(External { index, key, source: self.source((position, index), key, observed)? })
        })
    }

    /// Whether the transaction certainly took effect: it committed, or a committed transaction read what it wrote.
    pub(super) fn took_effect(&self, position: usize) -> bool {
        let transaction = &self.all[position];
        match transaction.status {
            Status::Committed => true,
            Status::Failed => false,
            Status::Unknown if self.assumed.values().any(|writer| *writer == Some(position)) => true,
            Status::Unknown => self.all.iter().filter(|reader| reader.status == Status::Committed).any(|reader| {
                let written = || transaction.steps.iter().filter_map(|step| step.written());
                reader.steps.iter().any(|step| match step {
                    Step::Read(key, value) => {
                        written().any(|own| own == (*key, *value)) && self.writer(key, value) == Some(position)
                    }
                    Step::ReadList(key, list) => written().any(|(own, value)| own == *key && list.contains(value)),
                    Step::Write(..) | Step::Append(..) | Step::UnknownRead => false,
                })
            }),
        }
    }
}

fn transaction(operation: &Operation) -> Transaction<'_> {
    let (status, returned) = match &operation.outcome {
        Outcome::Ok(Returned::Versioned { returned, .. }) => (Status::Committed, Some(&**returned)),
        Outcome::Ok(returned) => (Status::Committed, Some(returned)),
        Outcome::Fail(_) => (Status::Failed, None),
        Outcome::Info(_) => (Status::Unknown, None),
    };
    let steps = match (&operation.call, returned) {
        (_, Some(Returned::Txn(ops))) | (Call::Txn { ops }, _) => ops.iter().map(step).collect(),
        (Call::Write { key, value }, _) => vec![Step::Write(key, value)],
        (Call::Append { key, value }, _) => vec![Step::Append(key, value)],
        (Call::Read { key }, Some(Returned::Value(value))) => vec![Step::Read(key, value)],
        (Call::Read { key }, Some(Returned::List(list))) => vec![Step::ReadList(key, list)],
        _ => Vec::new(),
    };
    // The reads of a transaction with an unknown outcome are unknown, too.
    let steps = steps.into_iter().filter(|step| status == Status::Committed || step.written().is_some()).collect();
    Transaction {
        process: operation.process.0,
        invoked: operation.invoke_index,
        completed: if status == Status::Committed { operation.complete_index.unwrap_or(u64::MAX) } else { u64::MAX },
        status,
        steps,
    }
}

fn step(micro: &MicroOp) -> Step<'_> {
    match micro {
        MicroOp::Write { key, value } => Step::Write(key, value),
        MicroOp::Append { key, value } => Step::Append(key, value),
        MicroOp::Read { key, observed: Some(ReadValue::Value(value)) } => Step::Read(key, value),
        MicroOp::Read { key, observed: Some(ReadValue::List(list)) } => Step::ReadList(key, list),
        MicroOp::Read { observed: None, .. } | MicroOp::ReadRange { .. } => Step::UnknownRead,
    }
}
