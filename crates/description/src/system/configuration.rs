//! The settings, sizes, roles and faults that a description allows.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use rashomon_clients::http::SNAPSHOTS;
use rashomon_core::{CallRole, NodeId};
use rashomon_nemesis::{DiskBehavior, Exclusions, FaultKind};
use rashomon_system::{
    Configuration, Environment, Layout, LockSettings, Plan, Setting, SettingKind, Settings, Sizes, TEST_COMMANDS,
    TestCommands, VALUE_BYTES,
};
use rashomon_workloads::{DISCOVERY, WorkloadRef};

use super::{DescribedSystem, LIST_DELAY, test_commands};
use crate::description::DiskModel;
use crate::{Description, NativeProtocol, Protocol};

/// Less than a page, and many pages. ZooKeeper rejects a megabyte.
const SAFE_VALUE_BYTES: [&str; 2] = ["2000", "100000"];

impl DescribedSystem {
    fn snapshot_switch(&self) -> Option<Setting> {
        self.description.http.as_ref()?.snapshots.as_ref()?;
        let setting = Setting::new(SNAPSHOTS, SettingKind::Switch, "true", "whether clients keep snapshots open");
        Some(Setting { safe: vec!["false".into()], ..setting })
    }

    /// Only for protocols that are known to allow it. A server of the user may expect numbers, and crash on a string.
    fn value_size(&self) -> Option<Setting> {
        let Protocol::Native(name) = &self.description.protocol else { return None };
        let protocol = NativeProtocol::find(self.protocols, name).ok()?;
        let about = "the size of the largest values; 0 for plain numbers";
        let setting = Setting::new(VALUE_BYTES, SettingKind::Integer, "0", about);
        protocol.stores_strings.then(|| Setting { safe: SAFE_VALUE_BYTES.map(String::from).into(), ..setting })
    }
}

impl Configuration for DescribedSystem {
    fn outputs(&self) -> Vec<PathBuf> {
        self.description.output_paths()
    }

    fn settings(&self) -> Vec<Setting> {
        let has_locks = self.workloads.iter().any(|workload| workload.has_leases());
        let locks = if has_locks { LockSettings::declared(self.description.fencing_tokens) } else { Vec::new() };
        let discovery = self.workloads.contains(&DISCOVERY).then(|| {
            [
                Setting::new("ttl", SettingKind::Duration, "2000ms", "how long an instance lives after a heartbeat"),
                Setting::new(LIST_DELAY, SettingKind::Duration, "1s", "how long lists of a service may be out of date"),
            ]
        });
        let of_protocol = self.value_size().into_iter().chain(self.snapshot_switch());
        let mut settings = self.description.declared_settings();
        for setting in locks.into_iter().chain(discovery.into_iter().flatten()).chain(of_protocol) {
            // A description may declare it with another default.
            if settings.iter().all(|declared| declared.name != setting.name) {
                settings.push(setting);
            }
        }
        let server_settings = self.server_settings.get_or_init(|| {
            settings.iter().map(|setting| setting.name.clone()).filter(|name| self.is_server_setting(name)).collect()
        });
        let with_effect =
            |setting: Setting| Setting { is_for_servers: server_settings.contains(&setting.name), ..setting };
        settings.into_iter().map(with_effect).collect()
    }

    fn uses_setting(&self, name: &str, workload: WorkloadRef) -> bool {
        self.may_use_setting(name, workload)
    }

    fn safe_workloads(&self, settings: &Settings) -> Vec<WorkloadRef> {
        // `prepare` reports a wrong template.
        let names = self.description.promised_workloads(settings.as_map()).unwrap_or_default();
        names
            .iter()
            .filter_map(|name| self.workloads.iter().copied().find(|workload| workload.name() == name))
            .collect()
    }

    fn safe_nodes(&self) -> &[u16] {
        &self.description.safe_nodes
    }

    fn survives_bit_flips(&self) -> bool {
        self.description.disk_model.contains(&DiskModel::BitFlips)
    }

    fn disk_behaviors(&self) -> BTreeSet<DiskBehavior> {
        let description = &self.description;
        let mut behaviors = BTreeSet::from_iter(description.disk_model.iter().filter_map(|model| match model {
            DiskModel::Posix => Some(DiskBehavior::Posix),
            DiskModel::TornSectors => Some(DiskBehavior::TornSectors),
            DiskModel::BitFlips => None,
        }));
        // The commands of an administrator or of an image may write files that no server is responsible for.
        let has_other_writers = !description.setup.is_empty() || description.composed.is_some();
        // Such a command creates its data only once, however early it is interrupted.
        let has_first_command = self.template_names().words.contains("first_start");
        if !description.durable_first_start && !has_other_writers && !has_first_command {
            behaviors.insert(DiskBehavior::UnsyncedFirstStart);
        }
        behaviors
    }

    fn sizes(&self, workload: WorkloadRef, _settings: &Settings) -> Sizes {
        let Description { nodes, min_nodes, max_nodes, .. } = self.description;
        let sizes = Sizes { nodes, min_nodes, max_nodes: max_nodes.unwrap_or(nodes.max(9)), ..Sizes::default() };
        let sizes = match self.description.protocol {
            _ if workload == TEST_COMMANDS => test_commands::sizes(sizes),
            _ if workload.has_leases() => Sizes { extra_nodes: 1, clients: 4, rate: 80, ..sizes },
            // Enough to find bugs, but not too much for slow servers and client programs.
            Protocol::Process | Protocol::Http => Sizes { rate: 200, ..sizes },
            Protocol::None | Protocol::Native(_) => sizes,
        };
        // Wrong defaults were rejected when the description was read.
        self.description.defaults.apply(sizes).unwrap_or(sizes)
    }

    fn layout(&self, plan: &Plan) -> Layout {
        let servers = self.servers(plan);
        let mut client_nodes: Vec<NodeId> =
            NodeId::all(servers).filter(|node| self.role_of(plan, *node).is_none_or(|role| role.clients)).collect();
        if client_nodes.is_empty() {
            // Test commands may use any node.
            client_nodes.extend(NodeId::all(servers));
        }
        let min_nodes = self.description.min_nodes + plan.nodes - servers;
        Layout { servers, members: 0, client_nodes, min_nodes, expendable: Vec::new() }
    }

    fn roles(&self, plan: &Plan) -> BTreeMap<String, Vec<NodeId>> {
        let mut roles = BTreeMap::<String, Vec<NodeId>>::new();
        for node in NodeId::all(self.servers(plan)) {
            if let Some(role) = self.role_of(plan, node) {
                roles.entry(role.name.clone()).or_default().push(node);
            }
        }
        roles
    }

    fn call_roles(&self, plan: &Plan) -> BTreeMap<NodeId, CallRole> {
        let of_node = |node| {
            let role = self.role_of(plan, node).filter(|_| self.description.roles.len() > 1)?;
            let allows_faults = role.lists(FaultKind::Call);
            Some((node, CallRole { name: role.name.clone(), allows_faults, errors: role.service_errors() }))
        };
        NodeId::all(self.servers(plan)).filter_map(of_node).collect()
    }

    fn tiers(&self, plan: &Plan) -> Vec<Vec<NodeId>> {
        let tier = |role| {
            let is_alike =
                |node: &NodeId| self.role_of(plan, *node).is_some_and(|own| self.description.are_alike(role, own));
            NodeId::all(self.servers(plan)).filter(is_alike).collect()
        };
        self.description.roles.iter().map(tier).collect()
    }

    fn exclusions(&self, plan: &Plan) -> Exclusions {
        let mut exclusions = Exclusions::default();
        for node in NodeId::all(self.servers(plan)) {
            let Some(role) = self.role_of(plan, node) else { continue };
            for kind in FaultKind::ALL.into_iter().filter(|kind| !self.description.allows(role, *kind)) {
                exclusions.add(kind, node);
            }
        }
        exclusions
    }

    fn faults(&self, workload: WorkloadRef, environment: Environment) -> Vec<FaultKind> {
        let Description { faults: listed, membership, custom_faults, .. } = &self.description;
        let mut faults = FaultKind::ALL.to_vec();
        faults.retain(|kind| match kind {
            _ if kind.changes_members() => membership.is_some(),
            _ if kind.runs_commands() => !custom_faults.is_empty(),
            _ if kind.changes_version() && self.description.upgrade.is_some() => true,
            _ if kind.fails_calls() && self.description.roles.iter().any(|role| role.external) => true,
            _ if kind.loses_unsynced_data() && listed.is_none() && self.gap_of_shared_volumes().is_some() => false,
            // Faults also hit the container of a test command, and must not destroy what it has noted.
            _ if listed.is_none() && self.are_in_containers() => kind.keeps_state(),
            _ => listed.as_ref().is_none_or(|listed| listed.contains(kind)),
        });
        // A client that is paused between two requests to a store holds nothing that others wait for.
        faults.retain(|kind| !kind.pauses_clients() || workload.has_leases());
        faults.retain(|kind| kind.works_in(environment) && self.description.has_targets_for(*kind));
        faults
    }
}
