//! How servers are started, and how long that may take.

use std::ffi::OsString;
use std::time::Duration;

use rashomon_systems::server::NodeId;

use crate::plan::{CommitSettings, Plan, System};

impl Plan {
    /// How long the servers may take from their start to a leader that all of them know, and from the end of the faults to one
    /// that answers.
    pub(crate) fn ready_deadline(&self) -> Duration {
        Duration::from_secs(self.real.as_ref().map_or(15, |real| real.description.ready_s))
    }

    /// The arguments of `rashomon node` that depend on the system, for our own server of this node.
    pub(crate) fn server_args(&self, node: NodeId) -> Vec<OsString> {
        let mut args: Vec<OsString> = Vec::new();
        match self.system {
            System::Raft => {
                args.push("raft".into());
                args.extend(["--snapshot-entries".into(), self.snapshot_entries.to_string().into()]);
                args.extend(["--trailing-entries".into(), (self.snapshot_entries / 10).to_string().into()]);
                if self.lease_reads {
                    args.push("--lease-reads".into());
                }
            }
            // Of a real system no other node is a server of ours.
            System::Lock | System::Real if node.0 == self.nodes => {
                args.push("resource".into());
                if !self.lock_settings().fencing {
                    args.push("--no-fencing".into());
                }
            }
            System::Commit => {
                let CommitSettings { protocol, isolation, .. } = self.commit_settings();
                args.push("commit".into());
                args.extend(["--protocol".into(), protocol.to_string().into()]);
                args.extend(["--isolation".into(), isolation.to_string().into()]);
            }
            System::Real => unreachable!("the servers of real systems are started as their descriptions say"),
            System::Lock => {
                args.push("lock".into());
                args.extend(["--ttl-ms".into(), self.lock_settings().ttl_ms.to_string().into()]);
                args.extend(["--snapshot-entries".into(), self.snapshot_entries.to_string().into()]);
                args.extend(["--trailing-entries".into(), (self.snapshot_entries / 10).to_string().into()]);
            }
        }
        if let Some(bug) = self.bug {
            args.extend(["--bug".into(), bug.to_string().into()]);
        }
        args
    }
}
