//! Where the threads of a server that hangs are waiting. That is shown in the report, and it is the cause of the stall.

use std::collections::BTreeSet;

use rashomon_binary::SourceFrame;
use rashomon_core::{Time, counted};
use rashomon_rules::liveness::LATE_SUFFIX;
use rashomon_supervisor::BlockedThread;
use rashomon_verdict::{Remark, Signature, VerdictFile};

use super::interleaving::describe_stack;
use crate::phases::ObservedRun;

const MAX_STACKS: usize = 12;
const MAX_FUNCTIONS_IN_CAUSE: usize = 6;
/// A stall may be noted just after the kill that has ended it.
const NOTICE_DELAY_US: u64 = 1_000_000;
/// A function with one of these in its name may only wrap the lock, so its caller counts, too.
const WRAPPER_WORDS: [&str; 6] = ["acquire", "condvar", "guard", "lock", "mutex", "wait"];

/// Gives each violation of liveness the functions in which threads were stuck at its time.
pub(super) fn add_causes(threads: &[BlockedThread], checked: &mut ObservedRun) {
    let last_request_at = checked.run.operations().last().map_or(Time::ZERO, |operation| operation.invoked);
    for failure in checked.verdict.failures.iter_mut().filter(|failure| failure.signature.is_about_liveness()) {
        let was_waiting = |thread: &&BlockedThread| {
            // Go does not record when a wait has begun.
            let had_begun = thread.thread.is_none() || failure.at_ns.is_none_or(|time| thread.from <= time);
            had_begun && failure.at_ns.unwrap_or(last_request_at) <= thread.until.plus_micros(NOTICE_DELAY_US)
        };
        let functions = stuck_functions(&Vec::from_iter(threads.iter().filter(was_waiting)));
        if !functions.is_empty() {
            let suffix = if failure.signature.as_str().ends_with(LATE_SUFFIX) { LATE_SUFFIX } else { "" };
            let cause = format!("{}: threads wait in {}{suffix}", Signature::LIVENESS, functions.join(", "));
            failure.cause = Some(Signature::new(cause));
        }
    }
}

/// Only of the threads that are closest to the cause. Which others queue up behind them depends on the workload.
fn stuck_functions(threads: &[&BlockedThread]) -> Vec<String> {
    let stuck = Vec::from_iter(threads.iter().filter_map(|thread| Some((thread.reason?, waiting_in(&thread.stack)?))));
    let closest = stuck.iter().map(|(reason, _)| *reason).min();
    let functions = stuck.into_iter().filter(|(reason, _)| Some(*reason) == closest).map(|(_, function)| function);
    BTreeSet::from_iter(functions).into_iter().take(MAX_FUNCTIONS_IN_CAUSE).collect()
}

/// `update_index`, or `Mutex::Lock < flush`. `None` for a stripped program, whose offsets change with each build.
fn waiting_in(stack: &[SourceFrame]) -> Option<String> {
    let mut functions = Vec::new();
    for function in stack.iter().map(|frame| frame.function.as_str()).filter(|function| !function.contains("+0x")) {
        functions.push(function);
        let lowercase = function.to_lowercase();
        if !WRAPPER_WORDS.iter().any(|word| lowercase.contains(word)) {
            break;
        }
    }
    (!functions.is_empty()).then(|| functions.join(" < "))
}

/// `None` unless the server has stopped to respond. Threads with the same stack share a line.
pub(super) fn remark(threads: &[BlockedThread], verdict: &VerdictFile) -> Option<Remark> {
    verdict.failures.iter().find(|failure| failure.signature.is_about_liveness())?;
    let mut threads = Vec::from_iter(threads.iter().filter(|thread| !thread.stack.is_empty()));
    threads.sort_by_key(|thread| (&thread.host, &thread.stack, thread.from));
    let mut groups = Vec::from_iter(threads.chunk_by(|one, other| one.host == other.host && one.stack == other.stack));
    // The threads of a deadlock come before those that queue up behind them.
    groups.sort_by_key(|group| (group[0].from, group.len()));
    // The oldest ones are idle workers, or belong to processes that were killed before.
    let too_many = groups.len().saturating_sub(MAX_STACKS);
    let lines = Vec::from_iter(groups.into_iter().skip(too_many).map(describe));
    (!lines.is_empty()).then(|| Remark { title: Remark::BLOCKED_THREADS.into(), text: lines.join("\n"), source: None })
}

fn describe(group: &[&BlockedThread]) -> String {
    let BlockedThread { host, thread, from, stack, .. } = group[0];
    let Some(thread) = thread else {
        return format!("At {from}, {} on {host} waited {}.", counted(group.len(), "goroutine"), describe_stack(stack));
    };
    let line = format!("Since {from}, thread {thread} on {host} waits {}.", describe_stack(stack));
    match group.len() - 1 {
        0 => line,
        others => format!("{line} {} got stuck there later.", counted(others, "more thread")),
    }
}
