//! Transactions as `MULTI`, one command for each step, and `EXEC`.

use rashomon_clients::short_reason;
use rashomon_history::{Call, MicroOp, ReadValue, Returned};

use crate::calls::{Exchange, Request};

/// A transaction and its commands.
pub(crate) struct Transaction {
    pub(crate) request: Request,
    steps: Vec<(MicroOp, Exchange)>,
}

impl Transaction {
    /// `None` for other calls, and for steps that Redis does not have.
    pub(crate) fn of(call: &Call) -> Option<Self> {
        let Call::Txn { ops } = call else { return None };
        let mut queued = vec![redis::cmd("MULTI")];
        let mut steps = Vec::new();
        for op in ops {
            let exchange = Exchange::of(&call_of(op)?)?;
            queued.push(exchange.request.command.clone());
            steps.push((op.clone(), exchange));
        }
        let key = ops.first()?.key().clone();
        let request = Request { key, queued, command: redis::cmd("EXEC"), only_reads: call.only_reads() };
        Some(Self { request, steps })
    }

    /// The result in the reply to `EXEC`. Redis does not undo the other steps if one fails, so that is an error, too.
    pub(crate) fn read_response(&self, response: &redis::Value) -> Result<Returned, String> {
        let replies = match response {
            redis::Value::Array(replies) if replies.len() == self.steps.len() => replies,
            other => return Err(short_reason(format_args!("{other:?}"))),
        };
        let mut ops = Vec::new();
        for ((op, exchange), reply) in self.steps.iter().zip(replies) {
            let read = |observed| MicroOp::Read { key: op.key().clone(), observed: Some(observed) };
            ops.push(match exchange.read_response(reply)? {
                Returned::Value(value) => read(ReadValue::Value(value)),
                Returned::List(elements) => read(ReadValue::List(elements)),
                _ => op.clone(),
            });
        }
        Ok(Returned::Txn(ops))
    }
}

fn call_of(op: &MicroOp) -> Option<Call> {
    match op.clone() {
        MicroOp::Read { key, .. } => Some(Call::Read { key }),
        MicroOp::Write { key, value } => Some(Call::Write { key, value }),
        MicroOp::Append { key, value } => Some(Call::Append { key, value }),
        MicroOp::ReadRange { .. } => None,
    }
}
