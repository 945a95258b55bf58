//! The model that the calls and responses of a history fit.

use std::collections::HashSet;

use rashomon_history::{Call, MicroOp, Operation, Outcome, Returned, Seen, Value};

use super::{Model, ModelError};

/// What a history has, whoever did it and how often.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Sign {
    Write,
    Append,
    AddNumber,
    AddOther,
    RemoveOrContains,
    Increment,
    Queue,
    Drain,
    Session,
    Lock,
    /// A lock whose owner is not the process that asks.
    LockOfOther,
    Permits,
    Token,
    Generate,
    Transfer,
    Log,
    Txn,
    ReadNumber,
    ReadText,
    ReadList,
    ReadMap,
    /// A read of a number after all else was done.
    FinalNumber,
    Version,
}

/// The signs of a history, a bit each.
#[derive(Clone, Copy, Default)]
struct Signs(u32);

impl Signs {
    fn add(&mut self, sign: Sign) {
        self.0 |= 1 << sign as u32;
    }

    fn has(self, sign: Sign) -> bool {
        self.0 & 1 << sign as u32 != 0
    }
}

impl Model {
    /// The model that the calls and responses fit, when nobody names one.
    ///
    /// Of several it is the one that promises most, with one exception: a counter to which numbers are added, and that is read
    /// once more when all is done, is one that converges.
    ///
    /// # Errors
    /// [`ModelError::NoneFits`] if what reads return tells nothing about what the writes did.
    pub fn infer(operations: &[Operation]) -> Result<Self, ModelError> {
        let mut signs = Signs::default();
        for operation in operations {
            signs.see_call(operation);
            signs.see_response(operation);
        }
        let has = |sign| signs.has(sign);
        Ok(if has(Sign::Session) {
            Self::LeaseLock
        } else if has(Sign::Lock) {
            signs.lock()
        } else if has(Sign::Generate) {
            Self::UniqueIds
        } else if has(Sign::Log) {
            Self::Log
        } else if has(Sign::Drain) {
            Self::TotalQueue
        } else if has(Sign::Queue) {
            Self::Queue
        } else if has(Sign::Transfer) {
            Self::Bank
        } else if has(Sign::Increment) && (has(Sign::Txn) || has(Sign::ReadMap)) {
            Self::Counters
        } else if has(Sign::Txn) {
            of_transactions(operations)
        } else {
            let model = signs.single_object();
            if model == Self::Set && has(Sign::Write) && !rows_are_unique(operations) {
                return Err(ModelError::NoneFits);
            }
            model
        })
    }
}

impl Signs {
    fn lock(self) -> Model {
        if self.has(Sign::Permits) {
            Model::Semaphore
        } else if self.has(Sign::Token) {
            Model::FencedMutex
        } else if self.has(Sign::LockOfOther) {
            Model::OwnedMutex
        } else {
            Model::Mutex
        }
    }

    /// Registers, counters, sets, lists and texts, whose calls have the same names in many histories: what reads saw tells.
    fn single_object(self) -> Model {
        let has = |sign| self.has(sign);
        let adds_numbers = has(Sign::AddNumber) && has(Sign::ReadNumber) && !has(Sign::ReadList);
        if adds_numbers && has(Sign::FinalNumber) {
            Model::EventualCounter
        } else if has(Sign::Increment) || adds_numbers {
            Model::Counter
        } else if has(Sign::AddNumber) || has(Sign::AddOther) || has(Sign::RemoveOrContains) {
            Model::Set
        } else if has(Sign::Append) {
            if has(Sign::ReadText) || has(Sign::ReadNumber) { Model::KeyValue } else { Model::ListAppend }
        } else if has(Sign::Write) && has(Sign::ReadList) {
            // Each write inserts a row, and reads return all rows.
            Model::Set
        } else if has(Sign::ReadMap) {
            Model::Bank
        } else if has(Sign::Version) {
            Model::VersionedRegister
        } else {
            Model::Register
        }
    }

    fn see_call(&mut self, operation: &Operation) {
        let sign = match &operation.call {
            Call::Read { .. } => return,
            Call::Write { .. } | Call::Cas { .. } | Call::Delete { .. } => Sign::Write,
            Call::Append { .. } => Sign::Append,
            Call::Add { value: Value::Int(_), .. } => Sign::AddNumber,
            Call::Add { .. } => Sign::AddOther,
            Call::Remove { .. } | Call::Contains { .. } => Sign::RemoveOrContains,
            Call::Increment { .. } => Sign::Increment,
            Call::Enqueue { .. } | Call::Dequeue { .. } => Sign::Queue,
            Call::Drain { .. } => Sign::Drain,
            Call::OpenSession { .. } | Call::KeepAlive { .. } => Sign::Session,
            Call::Acquire { owner, permits, .. } | Call::Release { owner, permits, .. } => {
                if *permits != 1 {
                    self.add(Sign::Permits);
                }
                if *owner != Value::Int(i64::try_from(operation.process.0).unwrap_or(-1)) {
                    self.add(Sign::LockOfOther);
                }
                Sign::Lock
            }
            Call::Generate { .. } => Sign::Generate,
            Call::Transfer { .. } => Sign::Transfer,
            Call::Send { .. } | Call::Poll { .. } | Call::Assign { .. } => Sign::Log,
            Call::Txn { .. } => Sign::Txn,
        };
        self.add(sign);
    }

    fn see_response(&mut self, operation: &Operation) {
        let Outcome::Ok(returned) = &operation.outcome else { return };
        let returned = match returned {
            Returned::Versioned { returned, .. } => {
                self.add(Sign::Version);
                returned
            }
            returned => returned,
        };
        match (&operation.call, returned) {
            (Call::Acquire { .. }, Returned::Token(_)) => self.add(Sign::Token),
            (Call::Read { .. }, Returned::Value(Value::Int(_))) => {
                self.add(Sign::ReadNumber);
                if operation.is_final {
                    self.add(Sign::FinalNumber);
                }
            }
            (Call::Read { .. }, Returned::Value(Value::Text(_))) => self.add(Sign::ReadText),
            (Call::Read { .. }, Returned::List(_)) => self.add(Sign::ReadList),
            (Call::Read { .. }, Returned::Map(_)) => self.add(Sign::ReadMap),
            _ => {}
        }
    }
}

/// Whether no read returns a value twice: then each write may have inserted a row of its own.
fn rows_are_unique(operations: &[Operation]) -> bool {
    operations.iter().all(|operation| match &operation.outcome {
        Outcome::Ok(Returned::List(rows)) => rows.iter().collect::<HashSet<_>>().len() == rows.len(),
        _ => true,
    })
}

/// Lists if a transaction appends or reads a list, otherwise registers.
fn of_transactions(operations: &[Operation]) -> Model {
    let is_of_lists =
        |op: &MicroOp| matches!(op, MicroOp::Append { .. } | MicroOp::Read { seen: Some(Seen::List(_)), .. });
    let has_lists = operations.iter().any(|operation| {
        let asked = matches!(&operation.call, Call::Txn { ops } if ops.iter().any(is_of_lists));
        asked || matches!(&operation.outcome, Outcome::Ok(Returned::Txn(ops)) if ops.iter().any(is_of_lists))
    });
    if has_lists { Model::ListAppend } else { Model::RwRegister }
}
