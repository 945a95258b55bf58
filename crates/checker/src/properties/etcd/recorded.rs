//! Turns a history of the workload `watch` into the requests and watches of a report.

use std::collections::BTreeMap;

use rashomon_history::etcd::{
    Exchange, Received, Response, StoreCall, Watch, WatchRequest, WatchResponse, decode_result,
};
use rashomon_history::{Call, Operation};

/// One exchange for each operation. A watch belongs to the operation that opened it. `None` for other histories.
pub(crate) fn exchanges_of(operations: &[Operation]) -> Option<Vec<Exchange>> {
    let mut exchanges = vec![Exchange::Watches(Vec::new()); operations.len()];
    let mut by_invocation: Vec<(usize, &Operation)> = operations.iter().enumerate().collect();
    by_invocation.sort_by_key(|(_, operation)| operation.invoke_index);
    let mut openers = BTreeMap::new();
    for (position, operation) in by_invocation {
        // The comparison of the copies of all nodes is another check.
        if Some(&operation.call) == Call::ReadCopy.as_plain_read().as_ref() {
            continue;
        }
        let opener = match StoreCall::of(&operation.call)? {
            StoreCall::Watch(request) => {
                openers.insert(request.stream, position);
                exchanges[position] = new_watches(request.watches);
                Some(position)
            }
            StoreCall::CatchUp(request) => {
                exchanges[position] = new_watches(vec![request]);
                Some(position)
            }
            StoreCall::Receive(stream) => openers.get(&stream).copied(),
            call => {
                exchanges[position] = request(call, operation)?;
                continue;
            }
        };
        let Some(returned) = operation.outcome.returned() else { continue };
        let Exchange::Watches(watches) = &mut exchanges[opener?] else { return None };
        for (index, message) in decode_result::<Received>(returned)?.messages {
            let received_by = u32::try_from(position).ok();
            watches.get_mut(index)?.responses.push(WatchResponse { received_by, ..message });
        }
    }
    Some(exchanges)
}

fn new_watches(requests: Vec<WatchRequest>) -> Exchange {
    Exchange::Watches(requests.into_iter().map(|request| Watch { request, responses: Vec::new() }).collect())
}

fn request(call: StoreCall, operation: &Operation) -> Option<Exchange> {
    let request = call.into_request()?;
    let Some(returned) = operation.outcome.returned() else { return Some(Exchange::Request(request, None)) };
    let response: Response = decode_result(returned)?;
    response.is_complete_for(&request).then_some(Exchange::Request(request, Some(response)))
}
