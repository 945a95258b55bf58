//! The last requests of a run: read everything once more, at every node.

use std::time::Duration;

use crate::clients::RunClient;
use anyhow::Result;
use rashomon_core::NodeId;
use rashomon_plan::Plan;
use tokio::time::Instant;

use super::faults::warm_up;
use super::{POLL_INTERVAL, Run};

/// The time limit for all final reads of all nodes.
const FINAL_READS_DEADLINE: Duration = Duration::from_secs(15);
/// The same as a multiple of the operation deadline, for slow systems.
const FINAL_READS_TIMEOUTS: u32 = 10;
/// A long run has many keys: it gets this part of its duration in addition.
const LONG_RUN_PART: u64 = 4;
/// The time limit if the cluster did not recover.
const BROKEN_READS_DEADLINE: Duration = Duration::from_secs(2);
/// The time limit for one call that shows whether a node has unfinished work.
const PROBE_DEADLINE: Duration = Duration::from_millis(500);

impl Run<'_> {
    /// Reads every object at every node but these followers. Returns how many reads succeeded, and how many there were.
    pub(super) async fn final_reads(&self, is_settled: bool, followers: &[NodeId]) -> Result<(u64, u64)> {
        let Self { plan, workload, .. } = self;
        let _following = self.progress.follow(workload);
        let readers = warm_up(plan, self.readers_without(followers)?).await?;
        let limit = FINAL_READS_DEADLINE.max(Duration::from_millis(plan.operation_deadline_ms) * FINAL_READS_TIMEOUTS);
        let limit = if plan.is_long() {
            limit + Duration::from_nanos(workload.recorder().now().0 / LONG_RUN_PART)
        } else {
            limit
        };
        let deadline = Instant::now() + if is_settled { limit } else { BROKEN_READS_DEADLINE };
        let drain_timeout = if is_settled { plan.system.info().ready_deadline } else { Duration::ZERO };
        let (completed, wanted) = workload
            .final_reads(readers, deadline, drain_timeout, |read| {
                plan.system.abilities().final_reads.supports(read) && !plan.is_read_last(read)
            })
            .await?;
        let mut quiet_readers = self.readers()?;
        while is_settled && Instant::now() < deadline && !is_quiet(plan, &mut quiet_readers).await {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        let (last_completed, last_wanted) =
            workload.final_reads(self.readers()?, deadline, drain_timeout, |read| plan.is_read_last(read)).await?;
        Ok((completed + last_completed, wanted + last_wanted))
    }

    /// One reader for each node that receives the final reads.
    pub(super) fn readers(&self) -> Result<Vec<RunClient>> {
        let client_nodes = self.plan.layout().client_nodes.into_iter().filter(|node| !self.watch.is_retired(*node));
        client_nodes.map(|assigned_node| RunClient::reader(self.plan, assigned_node, &self.nodes)).collect()
    }
}

/// Whether final reads may begin: no node has unfinished work.
pub(super) async fn is_quiet(plan: &Plan, readers: &mut [RunClient]) -> bool {
    let Some(work) = plan.system.abilities().final_reads.unfinished_work() else { return true };
    for reader in readers {
        let returned = reader.result_of(&work.read, PROBE_DEADLINE).await;
        if !returned.is_some_and(|returned| (work.is_finished)(&returned)) {
            return false;
        }
    }
    true
}
