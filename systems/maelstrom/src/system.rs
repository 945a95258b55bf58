//! The system under test: its settings, its nodes and its clients.

use std::collections::VecDeque;
use std::path::Path;
use std::time::Duration;

use nix::unistd::{AccessFlags, access};
use rashomon_core::NodeId;
use rashomon_history::Call;
use rashomon_nemesis::FaultKind;
use rashomon_plan::{
    Abilities, Client, ClientConfig, Cluster, Configuration, Environment, FinalReads, Health, HealthProbe, Host,
    Installation, Layout, Plan, Setting, SettingKind, Settings, Sizes, System, SystemError, SystemInfo, SystemRef,
};
use rashomon_sandbox::NodeCommand;
use rashomon_workloads::WorkloadRef;
use serde::de::DeserializeOwned;
use serde_json::json;

use crate::bridge::{NodeConfig, Program};
use crate::calls::NodeClient;
use crate::client::{Connection, Probe};
use crate::network::NetworkConfig;
use crate::services::SERVICES;
use crate::topology::Topology;
use crate::wire::NODE_PORT;
use crate::workloads::{self, Kind};

/// The name of the user's program in `--binary`.
const PROGRAM: &str = "node";
/// Maelstrom gives eventually consistent nodes this much time before the final reads.
const SETTLE_TIME: Duration = Duration::from_secs(10);

#[derive(Debug)]
pub(crate) struct Maelstrom {
    workloads: Vec<WorkloadRef>,
    programs: [String; 1],
}

/// The system `maelstrom`. Its program is `--binary node=PATH`.
#[must_use]
pub fn system() -> SystemRef {
    SystemRef::new(Maelstrom { workloads: workloads::all(), programs: [PROGRAM.into()] })
}

pub(crate) fn has_node_zero(plan: &Plan) -> bool {
    plan.settings.get("first_node") == Some("n0")
}

/// The name of a node in messages. Results count nodes from 1, so the last one is `n0`, and all others keep their names.
fn name(plan: &Plan, node: NodeId) -> String {
    if has_node_zero(plan) && node.0 == plan.nodes - 1 { "n0".into() } else { node.to_string() }
}

/// The share of requests that must succeed.
pub(crate) fn availability(settings: &Settings) -> Result<Option<f64>, SystemError> {
    match (settings.get("availability"), settings.parsed("availability")) {
        (None | Some("none"), _) => Ok(None),
        (Some("total"), _) => Ok(Some(1.0)),
        (_, Some(share @ 0.0..=1.0)) => Ok(Some(share)),
        (Some(other), _) => {
            Err(format!("the availability can't be {other:?}: use total, or a number from 0 to 1").into())
        }
    }
}

fn choice<T: DeserializeOwned>(settings: &Settings, name: &str) -> Result<T, SystemError> {
    Ok(serde_json::from_value(settings.get(name).into())?)
}

fn program(plan: &Plan, node: NodeId) -> Result<Program, SystemError> {
    let path = plan.programs.get(PROGRAM).ok_or("there is no program to test: use `rashomon maelstrom --bin PATH`")?;
    let args = serde_json::from_str(plan.settings.get("args").unwrap_or("[]"));
    let first = u16::from(!has_node_zero(plan));
    let nodes = Vec::from_iter((first..first + plan.nodes - 1).map(|number| format!("n{number}")));
    let name = name(plan, node);
    let mut setup = VecDeque::from([json!({"type": "init", "msg_id": 1, "node_id": name, "node_ids": nodes})]);
    if Kind::of(plan.workload) == Kind::Broadcast {
        let neighbors = choice::<Topology>(&plan.settings, "topology")?.neighbors(&nodes);
        setup.push_back(json!({"type": "topology", "msg_id": 2, "topology": neighbors}));
    }
    let args = args.map_err(|error| format!("the setting args must be a JSON list of texts: {error}"))?;
    Ok(Program { path: std::path::absolute(path)?, args, name, setup })
}

impl System for Maelstrom {
    fn name(&self) -> &str {
        "maelstrom"
    }

    fn workloads(&self) -> &[WorkloadRef] {
        &self.workloads
    }

    fn start(&self, &Cluster { plan, hosts, .. }: &Cluster<'_>, host: &Host) -> Result<NodeCommand, SystemError> {
        let (services, nodes) = hosts.split_last().ok_or("there are no nodes")?;
        let nodes = nodes.iter().map(|other| (name(plan, other.node), other.ip));
        let network = NetworkConfig {
            ip: host.ip,
            addresses: nodes.chain(SERVICES.map(|service| (service.into(), services.ip))).collect(),
            seed: plan.seed,
            mean_latency_ms: plan.settings.parsed("latency").unwrap_or(u32::MAX),
            distribution: choice(&plan.settings, "latency_dist")?,
            logs_sent: plan.settings.is_on("log_net_send"),
            logs_received: plan.settings.is_on("log_net_recv"),
        };
        let program = (host != services).then(|| program(plan, host.node)).transpose()?;
        let config = serde_json::to_string(&NodeConfig { network, program })?;
        Ok(NodeCommand {
            program: "/proc/self/exe".into(),
            args: vec!["node".into(), "maelstrom".into(), config.into()],
            folder: Some(host.data.clone()),
            ..NodeCommand::default()
        })
    }

    fn port(&self, _plan: &Plan, _node: NodeId) -> u16 {
        NODE_PORT
    }

    fn client(&self, plan: &Plan, config: &ClientConfig) -> Result<Box<dyn Client>, SystemError> {
        let (connection, node) = (Connection::open(config)?, name(plan, config.assigned_node_id()));
        Ok(Box::new(NodeClient { connection, node, kind: Kind::of(plan.workload), positions: Default::default() }))
    }

    fn info(&self) -> SystemInfo<'_> {
        SystemInfo {
            about: "your program that speaks the protocol of Maelstrom; see `rashomon maelstrom --help`",
            ready_deadline: Duration::from_secs(30),
            has_custom_clients: false,
            may_hide_responder: false,
            nodes_need_peers: false,
            ..SystemInfo::default()
        }
    }

    fn abilities(&self) -> Abilities<'_> {
        Abilities {
            configuration: self,
            guarantees: self,
            health: self,
            final_reads: self,
            installation: Some(self),
            rules: Some(self),
            ..Abilities::default()
        }
    }
}

impl Configuration for Maelstrom {
    fn settings(&self) -> Vec<Setting> {
        use SettingKind::{Duration, Integer, Number, Switch, Text, Word};
        vec![
            Setting::new("args", Text, "[]", "arguments of the program, as a JSON list"),
            Setting::choice("first_node", &["n1", "n0"], "the name of the first node in messages"),
            Setting::new("availability", Word, "none", "share of the requests that must succeed: 0 to 1, or total"),
            Setting::new("latency", Integer, 0, "mean latency between servers, in milliseconds"),
            Setting::choice("latency_dist", &["constant", "uniform", "exponential"], "distribution of the latency"),
            Setting::choice(
                "topology",
                &["grid", "line", "total", "tree", "tree2", "tree3", "tree4"],
                "neighbors in broadcast",
            ),
            Setting::new("nemesis_interval", Duration, "10s", "duration of each fault, and of the time before it"),
            Setting::new("key_count", Number, 10, "keys in use at a time, in transactions and kafka"),
            Setting::new("max_txn_length", Number, 4, "maximum number of steps of a transaction"),
            Setting::new("max_writes_per_key", Number, 16, "writes until a key is replaced, in transactions and kafka"),
            Setting::new("log_net_send", Switch, false, "write sent messages to the log of the node"),
            Setting::new("log_net_recv", Switch, false, "write received messages to the log of the node"),
        ]
    }

    fn sizes(&self, workload: WorkloadRef, settings: &Settings) -> Sizes {
        let interval = settings.get("nemesis_interval").and_then(|text| rashomon_plan::parse_duration(text).ok());
        let interval_ms = interval.and_then(|interval| u64::try_from(interval.as_millis()).ok());
        let latency_ms = u64::from(settings.parsed::<u32>("latency").unwrap_or(0));
        Sizes {
            max_nodes: 100,
            extra_nodes: 1,
            clients: 5,
            rate: 5,
            time_limit_ms: 60_000,
            operation_deadline_ms: if Kind::of(workload) == Kind::LinKv { (10 * latency_ms).max(1_000) } else { 5_000 },
            fault_duration_ms: interval_ms,
            fault_gap_ms: interval_ms,
            ..Sizes::default()
        }
    }

    fn layout(&self, plan: &Plan) -> Layout {
        Layout { min_nodes: 2, ..Layout::uniform(plan.nodes.saturating_sub(1)) }
    }

    fn faults(&self, _workload: WorkloadRef, _environment: Environment) -> Vec<FaultKind> {
        vec![FaultKind::Partition, FaultKind::Kill, FaultKind::Pause, FaultKind::Clock]
    }
}

impl Health for Maelstrom {
    fn health_probe(&self, _plan: &Plan, config: &ClientConfig) -> Result<Box<dyn HealthProbe>, SystemError> {
        Ok(Box::new(Probe::new(config)?))
    }

    fn reports_leader(&self) -> bool {
        false
    }
}

impl FinalReads for Maelstrom {
    fn copy_read(&self, _plan: &Plan) -> Option<Call> {
        Some(workloads::message_count())
    }

    fn settle_time(&self, plan: &Plan) -> Option<Duration> {
        let is_eventual = Kind::of(plan.workload) != Kind::LinKv && !plan.generator().final_reads().is_empty();
        Some(if is_eventual { SETTLE_TIME } else { Duration::ZERO })
    }
}

impl Installation for Maelstrom {
    fn prepare(&self, plan: &Plan) -> Result<(), SystemError> {
        availability(&plan.settings)?;
        let path = program(plan, NodeId(1))?.path;
        let is_runnable = Path::is_file(&path) && access(&path, AccessFlags::X_OK).is_ok();
        is_runnable
            .then_some(())
            .ok_or_else(|| format!("{} is not an executable file: try `chmod +x`", path.display()).into())
    }

    fn replaceable_programs(&self) -> &[String] {
        &self.programs
    }
}
