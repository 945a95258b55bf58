//! The configuration of a server of a transaction cluster.

use rashomon_history::Key;

use super::{Bug, Isolation, Protocol};
use rashomon_core::NodeId;

/// The configuration of a server. All servers need the same settings, except for `id` and `seed`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Config {
    /// The ID of this server.
    pub id: NodeId,
    /// The coordinators: one, or a group with [`Protocol::TwoPhaseRaft`].
    pub coordinators: Vec<NodeId>,
    /// The nodes that store data. They never change, because their number determines the shard of a key.
    pub shards: Vec<NodeId>,
    /// How the shards agree to commit.
    pub protocol: Protocol,
    /// What concurrent transactions may see of each other.
    pub isolation: Isolation,
    /// Timeouts and intervals.
    pub timing: TxnTiming,
    /// Limits.
    pub limits: TxnLimits,
    /// The accounts of the bank, with their initial balance.
    pub bank: Bank,
    /// The Raft timeouts of a group of coordinators.
    pub raft_timing: rashomon_server::Timing,
    /// Whether the leader of a group steps down if it hears from no majority.
    pub check_quorum: bool,
    /// The seed of all random choices. Must differ between servers, and between restarts of a server.
    pub seed: u64,
    /// The planted bug, if any.
    pub bug: Option<Bug>,
}

/// Timeouts and intervals, in microseconds.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TxnTiming {
    /// Messages without a response are sent again after this time.
    pub resend_us: u64,
    /// A transaction whose steps take longer is aborted. This limits the wait for locks.
    pub execute_us: u64,
    /// A transaction whose votes take longer is aborted. With three-phase commit, the coordinator also waits this long
    /// for acknowledgements of the pre-commit.
    pub vote_us: u64,
    /// A shard drops a transaction that it has not voted on if it gets no message about it for this long.
    pub idle_us: u64,
    /// A participant that voted yes asks for the decision if it gets no message for this long.
    pub inquire_us: u64,
}

impl Default for TxnTiming {
    fn default() -> Self {
        Self { resend_us: 50_000, execute_us: 1_000_000, vote_us: 300_000, idle_us: 2_000_000, inquire_us: 400_000 }
    }
}

/// Limits.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TxnLimits {
    /// Steps per transaction.
    pub ops: usize,
    /// Transactions in progress per coordinator.
    pub open: usize,
    /// Decisions that a server remembers after all participants know them.
    pub decisions: usize,
    /// Versions of a key that a shard keeps for snapshots.
    pub versions: usize,
    /// Log records before the log is replaced by a checkpoint.
    pub records: usize,
}

impl Default for TxnLimits {
    fn default() -> Self {
        Self { ops: 128, open: 4_096, decisions: 10_000, versions: 64, records: 5_000 }
    }
}

/// The accounts `a1`, `a2` and so on, all with the same initial balance.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Bank {
    /// The number of accounts.
    pub accounts: u16,
    /// The initial balance of each account.
    pub balance: i64,
}

impl Default for Bank {
    fn default() -> Self {
        Self { accounts: 5, balance: 100 }
    }
}

impl Bank {
    /// The sum of all accounts, which never changes.
    #[must_use]
    pub fn total(self) -> i64 {
        i64::from(self.accounts) * self.balance
    }

    /// The keys of all accounts.
    pub fn keys(self) -> impl Iterator<Item = Key> {
        (1..=self.accounts).map(|number| Key::from(format!("a{number}")))
    }
}

impl Config {
    /// The default settings for server `id` of `nodes` servers: first one or three coordinators, then shards.
    #[must_use]
    pub fn new(id: NodeId, nodes: u16, protocol: Protocol) -> Self {
        let coordinators = match protocol {
            Protocol::TwoPhase | Protocol::ThreePhase => 1,
            Protocol::TwoPhaseRaft => 3,
        };
        Self {
            id,
            coordinators: (1..=coordinators).map(NodeId).collect(),
            shards: (coordinators + 1..=nodes).map(NodeId).collect(),
            protocol,
            isolation: Isolation::default(),
            timing: TxnTiming::default(),
            limits: TxnLimits::default(),
            bank: Bank::default(),
            raft_timing: rashomon_server::Timing::default(),
            check_quorum: true,
            seed: 0,
            bug: None,
        }
    }

    /// # Errors
    /// The first invalid setting.
    pub fn check(&self) -> Result<(), TxnConfigError> {
        if self.shards.is_empty() {
            return Err(TxnConfigError::NoShard);
        }
        let coordinators = self.coordinators.len();
        let is_group = self.protocol == Protocol::TwoPhaseRaft;
        if coordinators == 0 || coordinators > 1 && !is_group {
            return Err(TxnConfigError::Coordinators { protocol: self.protocol, coordinators });
        }
        if let Some(node) = self.shards.iter().find(|node| self.coordinators.contains(node)) {
            return Err(TxnConfigError::TwoRoles { node: *node });
        }
        if !self.shards.contains(&self.id) && !self.coordinators.contains(&self.id) {
            return Err(TxnConfigError::Stranger { id: self.id });
        }
        let TxnTiming { resend_us, execute_us, vote_us, idle_us, inquire_us } = self.timing;
        let TxnLimits { ops, open, decisions, versions, records } = self.limits;
        let ops = ops as u64;
        let open = open as u64;
        let decisions = decisions as u64;
        let settings = [
            ("resend_us", resend_us),
            ("execute_us", execute_us),
            ("vote_us", vote_us),
            ("idle_us", idle_us),
            ("inquire_us", inquire_us),
            ("ops", ops),
            ("open", open),
            ("decisions", decisions),
            ("versions", versions as u64),
            ("records", records as u64),
        ];
        match settings.into_iter().find(|(_, value)| *value == 0) {
            Some((name, _)) => Err(TxnConfigError::Zero { name }),
            None => Ok(()),
        }
    }

    /// The shard that keeps a key: FNV-1a of its name, modulo the number of shards.
    #[must_use]
    pub fn shard_of(&self, key: &Key) -> NodeId {
        let hash = key
            .as_str()
            .bytes()
            .fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| (hash ^ u64::from(byte)).wrapping_mul(0x0000_0100_0000_01b3));
        let position = (hash >> 32) % self.shards.len() as u64;
        self.shards[position as usize]
    }

    pub(super) fn is_coordinator(&self, node: NodeId) -> bool {
        self.coordinators.contains(&node)
    }

    pub(super) fn has(&self, bug: Bug) -> bool {
        self.bug == Some(bug)
    }
}

/// An invalid setting.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum TxnConfigError {
    /// There is no node that stores data.
    #[error("the cluster needs a shard besides its coordinators")]
    NoShard,
    /// The number of coordinators does not fit the protocol.
    #[error("{protocol} can't work with {coordinators} coordinators")]
    Coordinators {
        /// The protocol.
        protocol: Protocol,
        /// The number of coordinators.
        coordinators: usize,
    },
    /// A shard would send messages to itself.
    #[error("{node} can't be both a coordinator and a shard")]
    TwoRoles {
        /// The node.
        node: NodeId,
    },
    /// The server is not part of the cluster.
    #[error("{id} is neither a coordinator nor a shard")]
    Stranger {
        /// The server.
        id: NodeId,
    },
    /// A limit or an interval is 0.
    #[error("the setting {name} must be above 0")]
    Zero {
        /// The setting.
        name: &'static str,
    },
}
