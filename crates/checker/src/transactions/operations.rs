//! Reads the transactions of a recorded Rashomon history.

use rashomon_history::{Call, MicroOp, Operation, Outcome, ReadValue, Returned, Value};

use super::check::{TransactionOptions, check_with_formatter};
use super::history::{Transaction, TransactionError, TransactionHistory, TransactionOutcome};
use super::report::TransactionReport;
use crate::recorded::describe::Recorded;

/// Checks the transactions of a recorded history. A read, write or append by itself counts as a transaction. Events
/// with the same timestamp are ordered by their positions. Registers initially hold `initial`, and lists are empty.
///
/// ```
/// use rashomon_checker::transactions::{TransactionOptions, check_transactions};
/// use rashomon_history::{Value, parse_history};
///
/// let text = r#"
/// {"time":0,"process":0,"type":"invoke","f":"append","key":"x","value":1}
/// {"time":5,"process":0,"type":"ok","f":"append","key":"x","value":1}
/// {"time":6,"process":1,"type":"invoke","f":"read","key":"x"}
/// {"time":9,"process":1,"type":"ok","f":"read","key":"x","value":[]}
/// "#;
/// let history = parse_history("history.jsonl".as_ref(), text.trim_start().as_bytes())?;
/// let report = check_transactions(history.operations(), &Value::Nil, &TransactionOptions::default())?;
/// assert!(report.verdict.is_invalid());
/// assert_eq!(report.anomalies[0].kind.name(), "G-single-item-realtime");
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
///
/// # Errors
///
/// If an operation is not a transaction, a key is both a list and a register, or the history is too long.
pub fn check_transactions(
    operations: &[Operation],
    initial: &Value,
    options: &TransactionOptions,
) -> Result<TransactionReport, TransactionError> {
    let history = TransactionHistory::from_operations(operations, initial)?;
    Ok(check_with_formatter(&history, options, Some(&Recorded { operations })))
}

impl TransactionHistory {
    /// Returns the transactions of a recorded history, with their positions in it. Registers initially hold `initial`.
    ///
    /// # Errors
    ///
    /// See [`check_transactions`].
    pub fn from_operations(operations: &[Operation], initial: &Value) -> Result<Self, TransactionError> {
        let mut history = Self::with_initial(initial.clone());
        for (position, operation) in operations.iter().enumerate() {
            let outcome = match operation.outcome {
                Outcome::Ok(_) => TransactionOutcome::Committed,
                Outcome::Fail(_) => TransactionOutcome::Aborted,
                Outcome::Info(_) => TransactionOutcome::Unknown,
            };
            let invoked = operation.invoke_index;
            let completed = operation.complete_index.unwrap_or(u64::MAX);
            let process = operation.process.0;
            history.begin(Transaction { process, outcome, invoked, completed, position })?;
            history.add_call(operation, position)?;
        }
        Ok(history)
    }

    fn add_call(&mut self, operation: &Operation, position: usize) -> Result<(), TransactionError> {
        match (&operation.call, operation.outcome.returned()) {
            (Call::Txn { ops }, None) | (Call::Txn { .. }, Some(Returned::Txn(ops))) => {
                ops.iter().try_for_each(|micro_op| self.add(micro_op))
            }
            (Call::Read { key }, None) => self.read_unknown(key),
            (Call::Read { key }, Some(Returned::Value(value))) => self.read_value(key, value),
            (Call::Read { key }, Some(Returned::List(observed))) => self.read_list(key, observed),
            (Call::Write { key, value }, None | Some(Returned::Done)) => self.write(key, value),
            (Call::Append { key, value }, None | Some(Returned::Done)) => self.append(key, value),
            (call, _) => Err(TransactionError::NotATransaction { position, call: call.to_string() }),
        }
    }

    /// Adds a micro-operation to the last transaction.
    ///
    /// # Errors
    ///
    /// If the key is both a list and a register, or the history is too long.
    pub fn add(&mut self, micro_op: &MicroOp) -> Result<(), TransactionError> {
        match micro_op {
            MicroOp::Read { key, observed: None } => self.read_unknown(key),
            MicroOp::Read { key, observed: Some(ReadValue::Value(value)) } => self.read_value(key, value),
            MicroOp::Read { key, observed: Some(ReadValue::List(observed)) } => self.read_list(key, observed),
            MicroOp::Write { key, value } => self.write(key, value),
            MicroOp::Append { key, value } => self.append(key, value),
            MicroOp::ReadRange { .. } => Err(TransactionError::RangeRead),
        }
    }
}
