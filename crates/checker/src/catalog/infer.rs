//! Infers the model of a history from its calls and responses.

use std::collections::BTreeSet;

use rashomon_history::{Call, MicroOp, Operation, Outcome, ReadValue, Returned, Value};

use super::Model;
use super::error::ModelError;
use crate::models::FileCall;

/// A feature of a history that helps to find its model.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Feature {
    Write,
    Append,
    AddNumber,
    AddOther,
    RemoveOrContains,
    Increment,
    Queue,
    Stack,
    Drain,
    Session,
    Lock,
    /// A lock with an owner that is not the process.
    ForeignOwner,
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
    /// A final read of a number.
    FinalNumber,
    Version,
    File,
    Range,
    Custom,
}

/// The features of a history, one bit each.
#[derive(Clone, Copy, Default)]
struct Features(u32);

impl Features {
    fn add(&mut self, feature: Feature) {
        self.0 |= 1 << feature as u32;
    }

    fn has(self, feature: Feature) -> bool {
        self.0 & 1 << feature as u32 != 0
    }
}

impl Model {
    /// Infers the model from the calls and responses.
    ///
    /// If several models fit, the strongest is returned, with one exception: a counter with adds and a final read is
    /// eventually consistent.
    ///
    /// # Errors
    /// [`ModelError::NoneFits`] if the results of the reads don't match the writes.
    pub fn infer(operations: &[Operation]) -> Result<Self, ModelError> {
        let mut features = Features::default();
        for operation in operations {
            features.add_call(operation);
            features.add_response(operation);
        }
        let has = |feature| features.has(feature);
        if has(Feature::Custom) {
            return Err(ModelError::NoneFits);
        }
        Ok(if has(Feature::File) {
            Self::Files
        } else if has(Feature::Range) {
            if has(Feature::Txn) { Self::RangeTxn } else { Self::Range }
        } else if has(Feature::Session) {
            Self::LeaseLock
        } else if has(Feature::Lock) {
            features.lock()
        } else if has(Feature::Generate) {
            Self::UniqueIds
        } else if has(Feature::Log) {
            Self::Log
        } else if has(Feature::Drain) {
            Self::TotalQueue
        } else if has(Feature::Queue) {
            Self::Queue
        } else if has(Feature::Stack) {
            Self::Stack
        } else if has(Feature::Transfer) {
            Self::Bank
        } else if has(Feature::Increment) && (has(Feature::Txn) || has(Feature::ReadMap) || has(Feature::ReadList))
            || has(Feature::AddNumber) && (has(Feature::Txn) || has(Feature::ReadMap))
        {
            Self::Counters
        } else if has(Feature::Txn) {
            of_transactions(operations)
        } else {
            let model = features.single_object();
            if model == Self::Set && has(Feature::Write) && !rows_are_unique(operations) {
                return Err(ModelError::NoneFits);
            }
            model
        })
    }
}

impl Features {
    fn lock(self) -> Model {
        if self.has(Feature::Permits) {
            Model::Semaphore
        } else if self.has(Feature::Token) {
            Model::FencedMutex
        } else if self.has(Feature::ForeignOwner) {
            Model::OwnedMutex
        } else {
            Model::Mutex
        }
    }

    /// Registers, counters, sets, lists and strings. Their calls often have the same names, so the results of reads
    /// decide.
    fn single_object(self) -> Model {
        let has = |feature| self.has(feature);
        let adds_numbers = has(Feature::AddNumber) && has(Feature::ReadNumber) && !has(Feature::ReadList);
        if adds_numbers && has(Feature::FinalNumber) {
            Model::EventualCounter
        } else if has(Feature::Increment) || adds_numbers {
            Model::Counter
        } else if has(Feature::AddNumber) || has(Feature::AddOther) || has(Feature::RemoveOrContains) {
            Model::Set
        } else if has(Feature::Append) {
            if has(Feature::ReadText) || has(Feature::ReadNumber) { Model::KeyValue } else { Model::ListAppend }
        } else if has(Feature::Write) && has(Feature::ReadList) {
            // Each write inserts a row, and reads return all rows.
            Model::Set
        } else if has(Feature::ReadMap) {
            Model::Bank
        } else if has(Feature::Version) {
            Model::VersionedRegister
        } else {
            Model::Register
        }
    }

    fn add_call(&mut self, operation: &Operation) {
        let feature = match &operation.call {
            Call::Read { .. } | Call::ReadCopy | Call::ReadDecisions => return,
            call @ Call::Custom(_) if FileCall::of(call).is_some() => Feature::File,
            Call::Custom(_) => Feature::Custom,
            Call::Write { .. } | Call::Cas { .. } | Call::Delete { .. } => Feature::Write,
            Call::ReadRange(_) | Call::DeleteRange(_) => Feature::Range,
            Call::Append { .. } => Feature::Append,
            Call::Add { value: Value::Int(_), .. } => Feature::AddNumber,
            Call::Add { .. } => Feature::AddOther,
            Call::Remove { .. } | Call::Contains { .. } => Feature::RemoveOrContains,
            Call::Increment { .. } => Feature::Increment,
            Call::Enqueue { .. } | Call::Dequeue { .. } => Feature::Queue,
            Call::Push { .. } | Call::Pop { .. } => Feature::Stack,
            Call::Drain { .. } => Feature::Drain,
            Call::OpenSession { .. } | Call::KeepAlive { .. } => Feature::Session,
            Call::Acquire { owner, permits, .. } | Call::Release { owner, permits, .. } => {
                if *permits != 1 {
                    self.add(Feature::Permits);
                }
                if *owner != Value::Int(i64::try_from(operation.process.0).unwrap_or(-1)) {
                    self.add(Feature::ForeignOwner);
                }
                Feature::Lock
            }
            Call::Generate { .. } => Feature::Generate,
            Call::Transfer { .. } => Feature::Transfer,
            Call::Send { .. } | Call::Poll { .. } | Call::Assign { .. } | Call::LogTxn { .. } => Feature::Log,
            Call::Txn { ops } => {
                if ops.iter().any(|op| matches!(op, MicroOp::ReadRange { .. })) {
                    self.add(Feature::Range);
                }
                Feature::Txn
            }
        };
        self.add(feature);
    }

    fn add_response(&mut self, operation: &Operation) {
        let Outcome::Ok(returned) = &operation.outcome else { return };
        let returned = match returned {
            Returned::Versioned { returned, .. } => {
                self.add(Feature::Version);
                returned
            }
            returned => returned,
        };
        match (&operation.call, returned) {
            (Call::Acquire { .. }, Returned::Token(_)) => self.add(Feature::Token),
            (Call::Read { .. }, Returned::Value(Value::Int(_))) => {
                self.add(Feature::ReadNumber);
                if operation.is_final {
                    self.add(Feature::FinalNumber);
                }
            }
            (Call::Read { .. }, Returned::Value(Value::Text(_))) => self.add(Feature::ReadText),
            (Call::Read { .. }, Returned::List(_)) => self.add(Feature::ReadList),
            (Call::Read { .. } | Call::ReadCopy | Call::ReadDecisions, Returned::Map(_)) => self.add(Feature::ReadMap),
            _ => {}
        }
    }
}

/// Whether no read returns a value twice. Then each write may have inserted a new row.
fn rows_are_unique(operations: &[Operation]) -> bool {
    operations.iter().all(|operation| match &operation.outcome {
        Outcome::Ok(Returned::List(rows)) => rows.iter().collect::<BTreeSet<_>>().len() == rows.len(),
        _ => true,
    })
}

/// Lists if any transaction appends to a list or reads one, otherwise registers.
fn of_transactions(operations: &[Operation]) -> Model {
    let is_list_op =
        |op: &MicroOp| matches!(op, MicroOp::Append { .. } | MicroOp::Read { observed: Some(ReadValue::List(_)), .. });
    let has_lists = operations.iter().any(|operation| {
        let in_call = matches!(&operation.call, Call::Txn { ops } if ops.iter().any(is_list_op));
        in_call || matches!(&operation.outcome, Outcome::Ok(Returned::Txn(ops)) if ops.iter().any(is_list_op))
    });
    if has_lists { Model::ListAppend } else { Model::RwRegister }
}
