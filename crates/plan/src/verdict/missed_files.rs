//! Files that no power loss reaches, because they are not in the data folder of their node.

use std::path::PathBuf;

use rashomon_core::NodeId;
use rashomon_nemesis::FaultKind;
use rashomon_verdict::statistics::FaultInterval;
use rashomon_verdict::{Gap, GapScope, Guard};

use super::guards::guard;
use crate::FinishedRun;

const ADVICE: &str = "keep the data below {{ data }}, or add a volume to the container";

/// What a node has written outside of its data folder after it had started.
#[derive(Clone, Debug, serde::Serialize, serde::Deserialize)]
pub struct MissedFiles {
    /// Its number.
    pub node: NodeId,
    /// Some of the files, as the node names them.
    pub examples: Vec<PathBuf>,
    /// One that the node opened for reading after a power loss.
    pub data: Option<PathBuf>,
    /// The same, but it may be a log, a lock or shared memory, or the node has only looked for its name.
    pub possible_data: Option<PathBuf>,
    /// Whether the node has synced a file in its data folder since the workload began.
    pub has_synced_disk: bool,
}

/// A failed guard if a server may have found data that a real power loss would have taken.
pub(super) fn power_reached_data(run: &FinishedRun, faults: &[FaultInterval]) -> Option<Guard> {
    const NAME: &str = "power losses reached the data";
    // A system that syncs its data folders keeps its data there, and not in a log or in shared memory.
    let has_synced = run.missed_files.iter().any(|files| files.has_synced_disk);
    for MissedFiles { node, data, possible_data, .. } in &run.missed_files {
        if let Some(file) = data.as_ref().or(possible_data.as_ref().filter(|_| !has_synced)) {
            let problem = format!("{node} wrote {file:?} and used it again after a power loss");
            return Some(guard(NAME, false, format!("{problem}, but only its data folder loses writes: {ADVICE}")));
        }
    }
    let has_lost_power = faults.iter().any(|fault| fault.known_kind() == Some(FaultKind::Power));
    let detail = "no node synced its data folder, and other files can't be observed: the processes were not traced";
    (has_lost_power && run.is_untraced && !has_synced).then(|| guard(NAME, false, detail))
}

pub(super) fn files_out_of_reach(run: &FinishedRun) -> Vec<Gap> {
    let gap = |MissedFiles { node, examples, .. }: &MissedFiles| {
        let examples = Vec::from_iter(examples.iter().map(|file| format!("{file:?}"))).join(", ");
        let text = format!(
            "{node} wrote files that no power or disk fault reaches, such as {examples}: if they matter, {ADVICE}"
        );
        Gap::named(GapScope::AnyRun, &format!("files of {node} outside of its data folder"), text)
    };
    run.missed_files.iter().filter(|files| !files.examples.is_empty()).map(gap).collect()
}
