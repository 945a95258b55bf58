//! The client of a test run: sends each call to the shard of its key, or to the coordinator of transactions.
//!
//! A transaction with one step goes directly to its shard. That is faster, and it lets the checker see whether requests for
//! single keys respect the locks of transactions.

use rashomon_core::{NodeId, Time};
use rashomon_history::{Call, MicroOp, Outcome, ReadValue, Returned};
use rashomon_server::api::{HttpResponse, TransportError};
use rashomon_server::client_machine::{ClientMachine, Next};

use super::{ShardClient, ShardClientOptions};
use rashomon_txn::{Bank, TxnClient, TxnClientOptions};

pub(super) struct WorkloadClient {
    keys: ShardClient,
    transactions: TxnClient,
    route: Route,
}

/// Where the current call went.
enum Route {
    Key,
    /// To the shard of the only step of a transaction.
    Step(MicroOp),
    Coordinator,
}

impl WorkloadClient {
    pub(super) fn new(options: ShardClientOptions) -> Self {
        let assigned_node = options.kv.assigned_node;
        let coordinators = (1..=options.kv.nodes).map(NodeId).collect();
        let transactions =
            TxnClient::new(TxnClientOptions { assigned_node, coordinators, bank: Bank::default(), bug: None });
        Self { keys: ShardClient::new(options), transactions, route: Route::Key }
    }

    fn client(&mut self) -> &mut dyn ClientMachine {
        match self.route {
            Route::Key | Route::Step(_) => &mut self.keys,
            Route::Coordinator => &mut self.transactions,
        }
    }

    /// Both clients count their attempts from 1. One gets the even IDs, the other the odd ones.
    fn parity(&self) -> u64 {
        matches!(self.route, Route::Coordinator).into()
    }

    fn translate(&self, mut next: Next) -> Next {
        match (&mut next, &self.route) {
            (Next::Send { attempt, .. }, _) => *attempt = 2 * *attempt + self.parity(),
            (Next::Done { outcome: Outcome::Ok(returned), .. }, Route::Step(step)) => {
                let step = match (step.clone(), returned.clone()) {
                    (MicroOp::Read { key, .. }, Returned::Value(value)) => {
                        MicroOp::Read { key, observed: Some(ReadValue::Value(value)) }
                    }
                    (MicroOp::Read { key, .. }, Returned::List(list)) => {
                        MicroOp::Read { key, observed: Some(ReadValue::List(list)) }
                    }
                    (write, _) => write,
                };
                *returned = Returned::Txn(vec![step]);
            }
            (Next::Done { .. } | Next::Wait { .. }, _) => {}
        }
        next
    }
}

impl ClientMachine for WorkloadClient {
    fn assigned_node(&self) -> NodeId {
        self.keys.assigned_node()
    }

    fn start(&mut self, now: Time, call: &Call, deadline: Time) -> Next {
        self.route = match call {
            Call::Txn { ops } if ops.len() == 1 => Route::Step(ops[0].clone()),
            Call::Txn { .. } | Call::Transfer { .. } | Call::ReadDecisions => Route::Coordinator,
            // The empty key stands for all accounts of the bank.
            Call::Read { key } if key.as_str().is_empty() => Route::Coordinator,
            _ => Route::Key,
        };
        let step = match &self.route {
            Route::Step(step) => Some(match step.clone() {
                MicroOp::Read { key, .. } => Call::Read { key },
                MicroOp::Write { key, value } => Call::Write { key, value },
                MicroOp::Append { key, value } => Call::Append { key, value },
                MicroOp::ReadRange { range, .. } => Call::ReadRange(*range),
            }),
            Route::Key | Route::Coordinator => None,
        };
        let next = self.client().start(now, step.as_ref().unwrap_or(call), deadline);
        self.translate(next)
    }

    fn on_response(&mut self, now: Time, attempt: u64, result: Result<HttpResponse, TransportError>) -> Option<Next> {
        if attempt % 2 != self.parity() {
            return None;
        }
        let next = self.client().on_response(now, attempt / 2, result)?;
        Some(self.translate(next))
    }

    fn on_tick(&mut self, now: Time) -> Option<Next> {
        let next = self.client().on_tick(now)?;
        Some(self.translate(next))
    }
}
