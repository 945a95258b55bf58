//! Where clients sit, and those of our own systems.

use rashomon_systems::client::{Client, ClientMachine, ClientOptions};
use rashomon_systems::commit::{self, CommitClient, CommitClientOptions};
use rashomon_systems::lock::{LockClient, LockClientOptions};
use rashomon_systems::server::NodeId;
use rashomon_workloads::{Role, SEMAPHORE_PERMITS, Workload};

use crate::plan::{LockSettings, Plan, System};

impl Plan {
    /// The home of the client with this number.
    pub(crate) fn home_of(&self, client: usize) -> NodeId {
        let homes = self.homes();
        homes[client % homes.len()]
    }

    /// What the client with this number is there for.
    pub(crate) fn role_of(&self, client: usize) -> Role {
        match self.system {
            System::Raft => Role::of(client, self.clients.into(), self.homes().len()),
            System::Real if [Workload::KEY_VALUE, Workload::OBJECTS].iter().any(|of| of.contains(&self.workload)) => {
                Role::of(client, self.clients.into(), self.homes().len())
            }
            System::Lock | System::Commit | System::Real => Role::Mixed,
        }
    }

    /// A client of an own system that stays with this node.
    pub(crate) fn client(&self, home: NodeId) -> Box<dyn ClientMachine> {
        match self.system {
            System::Raft => Box::new(Client::new(ClientOptions { home, nodes: self.nodes, sessions: self.sessions })),
            System::Lock => Box::new(LockClient::new(self.lock_client(home))),
            System::Commit => {
                let commit::Config { coordinators, bank, bug, .. } = self.commit_config(home);
                Box::new(CommitClient::new(CommitClientOptions { home, coordinators, bank, bug }))
            }
            System::Real => unreachable!("clients of real systems speak the protocol of the system"),
        }
    }

    fn lock_client(&self, home: NodeId) -> LockClientOptions {
        let LockSettings { ttl_ms, fencing, careful, tries } = self.lock_settings();
        let permits = if self.workload == Workload::Semaphore { SEMAPHORE_PERMITS } else { 1 };
        let (members, resource) = (self.nodes - 1, NodeId(self.nodes));
        LockClientOptions { home, members, resource, ttl_ms, permits, tries, careful, fencing, bug: self.lock_bug() }
    }

    /// A client without sessions, for reads that are made again until they are answered.
    pub(crate) fn reader(&self, home: NodeId) -> Box<dyn ClientMachine> {
        Self { sessions: false, ..self.clone() }.client(home)
    }
}
