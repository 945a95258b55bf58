//! The last step of the recovery: the keys of the workload must accept writes again.
//!
//! A write could hide a loss. So these writes follow the final reads and the invariants, and are not in the history.

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use anyhow::Result;
use rashomon_history::{Call, ErrorCode, Outcome, shortened};
use rashomon_plan::{FinalState, NotRecovered};
use rashomon_workloads::{ALL, Role};
use tokio::time::Instant;

use super::overload::{self, Overload};
use super::recovery::{MAX_ERROR_CHARS, MAX_RETRY_INTERVAL};
use super::repeated_requests::NewValues;
use super::{POLL_INTERVAL, Run};
use crate::clients::{RunClient, WrittenKey, next_timeout, rejection};

/// After this time, no further key is tried.
const TIME_BUDGET: Duration = Duration::from_secs(15);
/// How many calls of a generator are searched for an operation.
const MAX_SKIPPED_CALLS: usize = 200;

enum KeyStatus {
    Writable,
    /// There is no write that the key would have to accept.
    Untested,
    Blocked(NotRecovered),
}

struct KeyWriter<'a> {
    run: &'a Run<'a>,
    /// One for each node. The first one has had the last success.
    clients: VecDeque<RunClient>,
    values: NewValues,
    /// The operations that the generator does not return any more.
    exhausted: BTreeSet<String>,
}

impl Run<'_> {
    /// Writes to each key once more, and counts those that it has left out. Returns the problem of the first one that stays blocked.
    pub(super) async fn write_old_keys(&self, state: &mut FinalState) -> Result<Option<NotRecovered>> {
        // Locks may be held by clients that have ended. A script lists all writes of its run.
        if self.plan.workload.has_leases() || self.plan.script.is_some() || self.violated.is_requested() {
            return Ok(None);
        }
        let clients = self.readers()?.into();
        let mut writer =
            KeyWriter { run: self, clients, values: NewValues::AFTER_FINAL_READS, exhausted: BTreeSet::new() };
        let deadline = Instant::now() + TIME_BUDGET;
        state.unwritten_keys = self.workload.written_keys.forgotten();
        for written in self.workload.written_keys.kept() {
            let status = if Instant::now() < deadline { writer.write(&written).await? } else { KeyStatus::Untested };
            match status {
                KeyStatus::Writable => {}
                KeyStatus::Untested => state.unwritten_keys += 1,
                KeyStatus::Blocked(problem) => return Ok(Some(problem)),
            }
        }
        Ok(None)
    }
}

impl KeyWriter<'_> {
    /// Tries all nodes in turn, until one accepts a write or `ready_s` has passed.
    async fn write(&mut self, written: &WrittenKey) -> Result<KeyStatus> {
        let run = self.run;
        let limit = run.plan.system.info().ready_deadline;
        let deadline = Instant::now() + limit;
        // An account may be empty, or all seats may be sold.
        let may_reject = matches!(written.write, Call::Custom(_) | Call::Transfer { .. });
        let mut timeout = Duration::from_millis(run.plan.operation_deadline_ms);
        let mut interval = POLL_INTERVAL;
        let mut overload = None;
        while !run.is_broken() {
            let started_at = Instant::now();
            let mut errors = Vec::new();
            let mut rejected = 0;
            for _ in 0..self.clients.len() {
                let Some(call) = self.another_write(written)? else { return Ok(KeyStatus::Untested) };
                let (outcome, node) = self.clients[0].call(&call, timeout).await;
                let Some(error) = outcome.reason() else { return Ok(KeyStatus::Writable) };
                if is_not_understood(&outcome) || self.clients[0].is_broken() {
                    return Ok(KeyStatus::Untested);
                }
                rejected += usize::from(is_rejected(&outcome));
                errors.push(format!("`{call}` on {node}: {}", shortened(error, MAX_ERROR_CHARS)));
                self.clients.rotate_left(1);
            }
            let is_late = Instant::now() >= deadline;
            if may_reject && rejected == self.clients.len() || run.is_broken() {
                break;
            }
            let overload = overload.get_or_insert_with(|| Overload::measure(&run.cluster));
            if is_late && may_reject && (rejected > 0 || self.responds_to_old_write(written, timeout).await) {
                break;
            }
            if is_late {
                return Ok(KeyStatus::Blocked(blocked(written, &errors, overload.explains(limit))));
            }
            if started_at.elapsed() >= timeout {
                timeout = next_timeout(timeout, deadline.saturating_duration_since(Instant::now()));
            }
            overload.sleep(interval).await;
            interval = MAX_RETRY_INTERVAL.min(interval * 2);
        }
        Ok(KeyStatus::Untested)
    }

    /// A generated call may name an object of another key. The write that the key has once accepted can't.
    async fn responds_to_old_write(&mut self, written: &WrittenKey, timeout: Duration) -> bool {
        for client in &mut self.clients {
            let (outcome, _) = client.call(&written.write, timeout).await;
            if matches!(outcome, Outcome::Ok(_)) || is_rejected(&outcome) {
                return true;
            }
        }
        false
    }

    /// A write like the one that the key has accepted. It has a new value, because a server may reject duplicates.
    fn another_write(&mut self, written: &WrittenKey) -> Result<Option<Call>> {
        match &written.write {
            Call::Custom(_) => self.generate_write(written),
            write => Ok(self.values.renew(write)),
        }
    }

    /// Only the generator knows the arguments of an operation of the user. Its next such call is moved to the old key.
    fn generate_write(&mut self, written: &WrittenKey) -> Result<Option<Call>> {
        let Run { plan, workload, .. } = self.run;
        let name = written.write.f();
        // The built-in calls for files and services need a session.
        let can_generate = !ALL.contains(&plan.workload);
        if !can_generate || !written.is_repeatable || self.exhausted.contains(name) {
            return Ok(None);
        }
        let not_sent = Outcome::Fail(ErrorCode::NotSent.to_string());
        for _ in 0..MAX_SKIPPED_CALLS {
            let call = workload.generate(|generator| generator.next_call(0, Role::Writer))?;
            workload.generate(|generator| generator.observe(0, &call, &not_sent))?;
            if let Call::Custom(mut custom) = call
                && custom.name == name
            {
                custom.key = written.key.clone();
                return Ok(Some(Call::Custom(custom)));
            }
        }
        self.exhausted.insert(name.into());
        Ok(None)
    }
}

/// A status 4xx blames the request, also if the client has not declared it as `fail`.
fn is_rejected(outcome: &Outcome) -> bool {
    rejection(outcome).is_some() || outcome.reason().is_some_and(|error| error.contains("HTTP 4"))
}

/// Whether the client could not use the response. That does not show that the key is blocked.
fn is_not_understood(outcome: &Outcome) -> bool {
    matches!(outcome, Outcome::Info(_)) && outcome.error_code().is_some_and(|code| code != ErrorCode::Timeout)
}

fn blocked(written: &WrittenKey, errors: &[String], is_overloaded: bool) -> NotRecovered {
    let mut details =
        format!("These writes followed the final reads, and are not in the history: {}.", errors.join("; "));
    if let Some(advice) = rashomon_rules::advice_for_accepted(&details) {
        details += advice;
    } else if matches!(written.write, Call::Custom(_)) {
        details += " If the server rejects them by design, their outcome must be `fail`.";
    }
    if is_overloaded {
        details += overload::ADVICE;
    }
    let problem = format!("the key {} no longer accepts writes", written.key);
    NotRecovered { problem, details, is_violation: !is_overloaded, may_need_time: false }
}
