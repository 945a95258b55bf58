//! A write and a restart. They end a run, since either could repair what the other checks look for.

use rashomon_harness::Check;
use rashomon_raft::disk::Crash;
use rashomon_raft::first_difference;

use super::phases::Run;
use super::settle::PROBE_US;
use crate::system::SimulatedSystem;
use crate::world::Token;

const WRITE_PROBE: Token = Token(u64::MAX - 3);

impl<S: SimulatedSystem> Run<'_, S> {
    /// Some node must accept a write.
    pub(super) fn demand_write(&mut self) {
        let Some(write) = S::write_probe().filter(|_| !self.lifecycle.majority_lost) else { return };
        (self.probe_token, self.probe_answered, self.probe_refusal) = (WRITE_PROBE, false, None);
        let (bound_us, nodes) = (self.liveness_bound_us(), self.wanted_nodes());
        for _ in 0..bound_us / PROBE_US {
            nodes.iter().for_each(|node| self.cluster.ask(*node, WRITE_PROBE, write.clone()));
            if self.go_on_until(PROBE_US, |run| run.probe_answered) || self.is_over() || !self.can_work() {
                return;
            }
        }
        let text = format!(
            "the cluster answers reads, but accepted no write for {} s without faults: {}",
            bound_us / 1_000_000,
            self.probe_refusal.take().unwrap_or_else(|| self.describe_nodes(&nodes))
        );
        self.violate(Check::Liveness, "no-write", text);
    }

    /// Every server must start from its disk, with the data that it had in memory.
    pub(super) fn restart_all(&mut self) {
        for node in self.cluster.up() {
            if self.is_over() {
                return;
            }
            let before = self.cluster.server(node).filter(|_| self.cluster.has_written_all(node)).map(S::durable_data);
            self.cluster.crash(node, Crash::Process);
            self.cluster.start(node);
            let after = self.cluster.server(node).map(S::durable_data);
            if let Some(difference) = after.zip(before).and_then(|(after, before)| first_difference(&after, &before)) {
                self.violate(
                    Check::Invariants,
                    "same-after-restart",
                    format!("a restart changed the data of {node}: {difference}"),
                );
            }
            self.go_on(self.now());
            self.report_violations();
        }
    }
}
