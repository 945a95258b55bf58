//! The memory and the disk space of the nodes over time.

use std::collections::BTreeMap;
use std::fs;

use rashomon_core::{NodeId, Time};
use rashomon_sandbox::Processes;
use rashomon_store::results::{RunFolder, disk_usage};
use rashomon_verdict::statistics::{Curve, Unit};

pub(super) struct Resources {
    folder: RunFolder,
    curves: BTreeMap<String, Curve>,
    due: Time,
}

impl Resources {
    pub(super) fn new(folder: &RunFolder) -> Self {
        Self { folder: folder.clone(), curves: BTreeMap::new(), due: Time::ZERO }
    }

    /// Measures at most twice in each step of the curves.
    pub(super) fn measure(&mut self, time: Time, nodes: &[(NodeId, Processes)]) {
        if time < self.due {
            return;
        }
        let mut add = |name: String, bytes| {
            let curve = self.curves.entry(name).or_insert_with_key(|name| Curve::new(name, Unit::Bytes));
            curve.add(time, bytes);
            self.due = Time(time.0 + curve.step_ns / 2);
        };
        add("Memory of Rashomon".into(), memory("self").unwrap_or(0));
        for (node, processes) in nodes {
            add(format!("Memory of {node}"), processes.list().iter().filter_map(|pid| memory(&pid.to_string())).sum());
            add(format!("Disk use of {node}"), disk_usage(&self.folder.nodes().join(node.to_string()).join("data")));
        }
    }

    pub(super) fn take_curves(&mut self) -> impl Iterator<Item = Curve> {
        std::mem::take(&mut self.curves).into_values()
    }
}

/// The proportional set size in bytes: memory that several processes share counts once in their sum.
fn memory(process: &str) -> Option<u64> {
    let sizes = fs::read_to_string(format!("/proc/{process}/smaps_rollup")).ok()?;
    let kib = sizes.lines().find_map(|line| line.strip_prefix("Pss:"))?.trim().strip_suffix(" kB")?;
    kib.parse().ok().map(|kib: u64| kib << 10)
}
