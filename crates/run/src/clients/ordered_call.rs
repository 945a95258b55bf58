//! Chooses the call for the request of a round.

use rashomon_history::Call;
use rashomon_nemesis::rounds::Request;
use rashomon_workloads::{Generator, Role};

/// How many calls of the generator are dropped to find the one that a round wants.
const MAX_SKIPPED_CALLS: u32 = 50;

pub(super) fn ordered_call(generator: &mut dyn Generator, client: usize, request: Request) -> Call {
    let is_wanted: fn(&Call) -> bool = match request {
        Request::Read => return generator.next_call(client, Role::Reader),
        Request::Write => Call::is_write,
        Request::Delete => |call| matches!(call, Call::Delete { .. } | Call::DeleteRange(_)),
        Request::Change => |call| !call.only_reads(),
    };
    let mut calls = (0..MAX_SKIPPED_CALLS).map(|_| generator.next_call(client, Role::Writer));
    match calls.find(is_wanted) {
        Some(call) => call,
        None if request == Request::Delete => ordered_call(generator, client, Request::Write),
        None => generator.next_call(client, Role::Writer),
    }
}
