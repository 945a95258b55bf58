//! In the model of etcd, any loss shows as a reused revision. An acknowledged loss gets a further signature.

use rashomon_history::Operation;
use rashomon_history::etcd::{Response, Revision, StoreCall, decode_result};
use rashomon_verdict::{Failure, KnownKind, Signature};
use rashomon_workloads::Model;

/// The first acknowledged write whose revision is not above that of an earlier one.
pub(super) fn acknowledged_loss(history: &[Operation]) -> Option<Failure> {
    let writes = Vec::from_iter(history.iter().filter_map(|write| Some((write, created_revision(write)?))));
    let mut by_completion = writes.clone();
    by_completion.sort_by_key(|(write, _)| write.complete_index);
    let mut completed = by_completion.into_iter().peekable();
    let mut newest: Revision = 0;
    for (write, revision) in writes {
        while let Some((_, earlier)) = completed.next_if(|(other, _)| other.complete_index < Some(write.invoke_index)) {
            newest = newest.max(earlier);
        }
        if revision <= newest {
            let signature = Signature::new(format!("{}: {}", Model::Etcd.name(), KnownKind::LOST_WRITE));
            let description =
                format!("a write created revision {revision} after the write of revision {newest} was acknowledged");
            return Some(Failure::new(signature, description).at(write.completed));
        }
    }
    None
}

fn created_revision(operation: &Operation) -> Option<Revision> {
    let request = StoreCall::of(&operation.call)?.into_request()?;
    let response: Response = decode_result(operation.outcome.returned()?)?;
    let is_write = response.changes(&request).next().is_some();
    (is_write && response.revision > 0).then_some(response.revision)
}
