//! The clients of a run, and how they are paused.

use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, anyhow};
use rashomon_core::{NodeId, Rng};
use rashomon_history::{Call, ErrorCode, Key, Outcome, Returned, Value, shortened};
use rashomon_nemesis::Clients;
use rashomon_sandbox::{MountNamespace, NetNamespace, client_address_for};
use rashomon_store::results::CLIENT_LOG;
use rashomon_system::{
    Access, Client, ClientConfig, Future, HealthProbe, Invariant, LockSettings, NeverPaused, PauseGate, Plan,
    SharedState, SystemError, max_value_bytes,
};
use rashomon_workloads::WorkloadRef;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::clients::padded_values::{PaddedValues, Padding};
use crate::clients::renamed_keys::RenamedKeys;
use crate::clients::retries::RetryingClient;

/// The longest reason of an invalid response, in characters. It quotes the response.
const REASON_CHARS: usize = 500;

/// The nodes of a run, as clients see them.
#[derive(Clone)]
pub(crate) struct Nodes {
    /// Where clients reach them, n1 first.
    pub(crate) addresses: Arc<[SocketAddr]>,
    /// The folder with one folder per node.
    pub(crate) folder: Arc<Path>,
    /// The login and the certificates of the clients.
    pub(crate) access: Arc<Access>,
    /// By node: the network namespace of its client programs. Empty if they run beside the bridge.
    pub(crate) namespaces: Vec<Arc<NetNamespace>>,
    /// By node: its files. Empty for hosts of the user.
    pub(crate) files: Vec<MountNamespace>,
    /// The files of client programs. `None` for hosts of the user.
    pub(crate) client_files: Option<MountNamespace>,
    /// What all clients share.
    pub(crate) shared: SharedState,
}

/// Which clients are paused.
#[derive(Clone, Default)]
pub(crate) struct ClientPauses(watch::Sender<Clients>);

/// Blocks a paused client at its next step, as if its process was stopped.
struct Gate {
    number: u16,
    paused: watch::Receiver<Clients>,
}

impl ClientPauses {
    /// Pauses exactly these clients from now on, and returns a description.
    pub(crate) fn set(&self, clients: &Clients) -> String {
        self.0.send_replace(clients.clone());
        if clients.0.is_empty() { "all clients running".into() } else { format!("{clients} paused") }
    }

    fn gate(&self, number: usize) -> Result<Gate> {
        Ok(Gate { number: u16::try_from(number)?, paused: self.0.subscribe() })
    }
}

impl PauseGate for Gate {
    fn pass(&self) -> Future<'_, ()> {
        Box::pin(async {
            let number = self.number;
            if self.paused.borrow().0.contains(&number) {
                // If the sender is gone, nothing can pause the client any more.
                let _ = self.paused.clone().wait_for(|paused| !paused.0.contains(&number)).await;
            }
        })
    }
}

/// A client of a run. Except for retries, it always uses the same node, even if that node is cut off from the others.
pub(crate) struct RunClient {
    client: Box<dyn Client>,
    assigned_node: usize,
    gate: Arc<dyn PauseGate>,
    workload: WorkloadRef,
}

/// Whether the system responded with something that makes no sense, or that its client could not handle.
pub(crate) fn is_invalid(outcome: &Outcome) -> bool {
    outcome.error_code().is_some_and(ErrorCode::is_defect)
}

impl RunClient {
    /// The client with this number, which can be paused.
    pub(crate) fn new(plan: &Plan, number: usize, nodes: &Nodes, pauses: &ClientPauses) -> Result<Self> {
        Self::with_gate(plan, number, plan.assigned_node(number), nodes, Arc::new(pauses.gate(number)?))
    }

    /// A client for reads at this node, which are repeated until they succeed. No other client has its number.
    pub(crate) fn reader(plan: &Plan, assigned_node: NodeId, nodes: &Nodes) -> Result<Self> {
        let number = usize::from(plan.load.clients) + usize::from(assigned_node.0);
        Self::with_gate(plan, number, assigned_node, nodes, Arc::new(NeverPaused))
    }

    fn with_gate(
        plan: &Plan,
        number: usize,
        assigned_node: NodeId,
        nodes: &Nodes,
        gate: Arc<dyn PauseGate>,
    ) -> Result<Self> {
        let config = client_config(plan, number, assigned_node, nodes, Arc::clone(&gate));
        let client = plan.system.client(plan, &config).map_err(|error| system_error(&error))?;
        let client = with_retries(client, plan, &config, nodes);
        let client = match max_value_bytes(&plan.settings, plan.workload) {
            0 => client,
            max_bytes => Box::new(PaddedValues { client, padding: Padding { max_bytes } }),
        };
        let client = match plan.hosts() {
            Some(hosts) => {
                Box::new(RenamedKeys::new(client, hosts.key_suffix.clone(), plan.workload.requirements().ranges))
            }
            None => client,
        };
        Ok(Self { client, assigned_node: config.assigned_node, gate, workload: plan.workload })
    }

    /// Waits while the client is paused.
    pub(crate) async fn pass(&mut self) {
        self.gate.pass().await;
    }

    /// Acquires a lock in a new session, and releases it. Returns the outcome of the acquire, or else that of the session, and the
    /// node that has responded.
    pub(crate) async fn try_lock(
        &mut self,
        key: Key,
        owner: Value,
        permits: u32,
        timeout: Duration,
    ) -> (Outcome, String) {
        let opened = self.call(&Call::OpenSession { owner: owner.clone() }, timeout).await;
        if !matches!(opened.0, Outcome::Ok(_)) {
            return opened;
        }
        let acquired = self.call(&Call::Acquire { key: key.clone(), owner: owner.clone(), permits }, timeout).await;
        self.call(&Call::Release { key, owner, permits }, timeout).await;
        acquired
    }

    /// Whether the client can't recover from an error.
    pub(crate) fn is_broken(&self) -> bool {
        self.client.is_broken()
    }

    pub(crate) fn node_id(&self) -> NodeId {
        NodeId(self.assigned_node as u16 + 1)
    }

    /// The name of the node that the client uses.
    pub(crate) fn assigned_node(&self) -> String {
        node_name(self.assigned_node)
    }

    /// The result of the call; `None` if it does not succeed in time.
    pub(crate) async fn result_of(&mut self, call: &Call, timeout: Duration) -> Option<Returned> {
        match self.call(call, timeout).await.0 {
            Outcome::Ok(returned) => Some(returned),
            Outcome::Fail(_) | Outcome::Info(_) => None,
        }
    }

    /// Makes one call. Returns its outcome and the name of the node that responded. If the workload can't check the
    /// response, the outcome is unknown.
    pub(crate) async fn call(&mut self, call: &Call, timeout: Duration) -> (Outcome, String) {
        let outcome = self.client.call(call, Instant::now() + timeout).await;
        let node = node_name(self.client.responding_node().unwrap_or(self.assigned_node));
        let Outcome::Ok(returned) = &outcome else { return (outcome, node) };
        match self.workload.validate_response(call, returned) {
            Ok(()) => (outcome, node),
            Err(expected) => {
                let f = call.f();
                let workload = self.workload;
                let code = ErrorCode::InvalidResponse;
                let reason = format_args!("{code}: from {node} to {f}: {workload} needs {expected}, not {returned}");
                (Outcome::Info(shortened(reason, REASON_CHARS)), node)
            }
        }
    }
}

/// Retries go to the client's own node, or to the next one. A reader stays with its node, and is repeated anyway.
fn with_retries(client: Box<dyn Client>, plan: &Plan, config: &ClientConfig, nodes: &Nodes) -> Box<dyn Client> {
    let operations = plan.workload.retried_operations();
    if operations.is_empty() || config.is_pinned {
        return client;
    }
    let client_nodes = plan.layout().client_nodes;
    let next = client_nodes.iter().find(|node| node.index() > config.assigned_node).unwrap_or(&client_nodes[0]);
    let targets = [config.assigned_node, next.index()];
    let number = config.number;
    let rng = Rng::stream(plan.seed, &format!("retries {number}"));
    let plan = plan.clone();
    let nodes = nodes.clone();
    let connect = move |index: usize| {
        let config = client_config(&plan, number, NodeId(index as u16 + 1), &nodes, Arc::new(NeverPaused));
        plan.system.client(&plan, &config)
    };
    Box::new(RetryingClient::new(client, targets, Box::new(connect), operations, rng))
}

pub(crate) fn health_probe(plan: &Plan, node: NodeId, nodes: &Nodes) -> Result<Box<dyn HealthProbe>> {
    let config = client_config(plan, node.0.into(), node, nodes, Arc::new(NeverPaused));
    plan.system.abilities().health.health_probe(plan, &config).map_err(|error| system_error(&error))
}

/// Probes for all nodes, in order.
pub(crate) fn health_probes(plan: &Plan, nodes: &Nodes) -> Result<Vec<Box<dyn HealthProbe>>> {
    NodeId::all(plan.nodes).map(|node| health_probe(plan, node, nodes)).collect()
}

/// The invariants of the user. Their programs get the addresses that a client of the first node gets.
pub(crate) fn invariants(plan: &Plan, nodes: &Nodes) -> Result<Vec<Invariant>> {
    let Some(rules) = plan.system.abilities().rules else { return Ok(Vec::new()) };
    let config = client_config(plan, plan.load.clients.into(), plan.assigned_node(0), nodes, Arc::new(NeverPaused));
    rules.invariants(plan, &config).map_err(|error| system_error(&error))
}

/// The config with which the client with this number runs a test command that gets the address of `node`.
pub(crate) fn config_of_test(plan: &Plan, number: usize, node: NodeId, nodes: &Nodes) -> ClientConfig {
    client_config(plan, number, node, nodes, Arc::new(NeverPaused))
}

/// `n1` for the index 0.
pub(crate) fn node_name(index: usize) -> String {
    format!("n{}", index + 1)
}

/// An error of a system with its causes.
pub fn system_error(error: &SystemError) -> anyhow::Error {
    let mut text = error.to_string();
    let mut cause = error.source();
    while let Some(source) = cause {
        text += &format!(": {source}");
        cause = source.source();
    }
    anyhow!(text)
}

fn client_config(
    plan: &Plan,
    number: usize,
    assigned_node: NodeId,
    nodes: &Nodes,
    pause_gate: Arc<dyn PauseGate>,
) -> ClientConfig {
    let addresses = &nodes.addresses;
    let servers = usize::from(plan.layout().servers).min(addresses.len());
    let mut access = Arc::clone(&nodes.access);
    let binds_address = plan.faults.settings.cuts_clients && nodes.namespaces.is_empty();
    if let (true, IpAddr::V4(node)) = (binds_address, addresses[usize::from(assigned_node.0) - 1].ip()) {
        Arc::make_mut(&mut access).from = Some(client_address_for(node).into());
    }
    let LockSettings { ttl_ms, fencing, careful, .. } = LockSettings::of(&plan.settings);
    // Readers have higher numbers.
    let is_reader = number >= usize::from(plan.load.clients);
    let rounds_reach_leader =
        plan.has_rounds() && plan.has_stateless_clients() && plan.layout().client_nodes.len() == servers;
    ClientConfig {
        nodes: if servers == addresses.len() { Arc::clone(addresses) } else { addresses[..servers].into() },
        assigned_node: usize::from(assigned_node.0) - 1,
        number,
        settings: Arc::new(plan.settings.as_map().clone()),
        resource: addresses.get(servers).copied(),
        ttl: Duration::from_millis(ttl_ms),
        fencing,
        careful,
        access,
        namespace: nodes.namespaces.get(usize::from(assigned_node.0) - 1).map(|namespace| Arc::clone(namespace) as _),
        files: nodes.client_files.clone().map(|files| Arc::new(files) as _),
        node_files: nodes.files.get(assigned_node.index()).map(|files| Arc::new(files.clone()) as _),
        pause_gate,
        shared: nodes.shared.clone(),
        is_pinned: is_reader,
        may_search_leader: is_reader || !rounds_reach_leader,
        is_part: false,
        log: nodes.folder.join(assigned_node.to_string()).join(CLIENT_LOG),
    }
}
