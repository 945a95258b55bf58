//! The network of a sandbox: a bridge, and one host per node.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::fs;
use std::io::Write as _;
use std::net::Ipv4Addr;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use nix::libc::IPPROTO_TCP;
use rashomon_command::ObservedChild;
use rashomon_control::Control;
use rashomon_control::subnet::{Subnet, mac_address};
use rashomon_core::NodeId;
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};

use super::addresses::subnet;
use super::container::reclaim;
use super::identity::{add_host_names, copy_groups, set_home_of_root, set_name_server};
use super::iptables::{Iptables, IptablesError};
use super::name_server::NameServer;
use super::node::Node;
use super::packets::PacketQueues;
use super::partitions::Partitions;
use super::{
    Excuses, Inside, NetNamespace, NodeCommand, SandboxError, UnexpectedExit, client_address_for, virtual_time,
};

/// A sandbox with its hosts, and the processes on them.
#[derive(Debug)]
pub struct Sandbox {
    pub(super) partitions: Mutex<Partitions>,
    pub(super) packet_queues: OnceLock<PacketQueues>,
    /// `None` if it is not installed, and an error if it does not work. Only network faults need it.
    iptables: Option<Result<Iptables, Arc<IptablesError>>>,
    name_server: NameServer,
    nodes: BTreeMap<NodeId, Node>,
    shared_folder: PathBuf,
    excuses: Excuses,
    tcp_rto_max_ms: Option<u32>,
}

const BRIDGE: &str = "rashomon";
pub(super) const MAX_NODES: u16 = 200;
/// TCP waits longer and longer before it retries: after a cut of 10 s, connections only recovered 3.4 s after the cut
/// had ended. With this limit it took 0.9 s.
const TCP_RTO_MAX_MS: u32 = 1000;

impl Sandbox {
    /// The folder beside those of the nodes whose `data` has the volumes that several nodes use.
    pub const SHARED_FOLDER: &str = "shared";

    /// Builds the network for `nodes` nodes, and a folder `n1`, `n2`, ... for each in `folder`. The channel reports
    /// nodes that end although they were not killed.
    pub fn build(
        inside: &Inside,
        nodes: u16,
        folder: &Path,
    ) -> Result<(Self, UnboundedReceiver<UnexpectedExit>), SandboxError> {
        if nodes == 0 || nodes > MAX_NODES {
            return Err(SandboxError::NodeCount { nodes, max: MAX_NODES });
        }
        let (namespaces, tcp_rto_max_ms) = match Control::current() {
            Some(control) => (virtual_time::add_nodes(control, nodes)?, Some(TCP_RTO_MAX_MS)),
            None => {
                build_network(inside, nodes).map(|namespaces| (namespaces.clone(), limit_tcp_backoff(&namespaces)))?
            }
        };

        let iptables = inside.tools.iptables.clone().map(|iptables| hook(iptables, &namespaces));

        let (exits, exits_out) = unbounded_channel();
        let excuses = Excuses::default();
        let mut built = BTreeMap::new();
        for (node, namespace) in namespaces {
            built.insert(
                node,
                Node::new(node, folder.join(node.to_string()), namespace, exits.clone(), excuses.clone())?,
            );
        }
        set_name_server(folder).map_err(SandboxError::io("replace /etc/resolv.conf in the sandbox"))?;
        set_home_of_root(folder).map_err(SandboxError::io("give the nodes a home folder"))?;
        copy_groups(folder).map_err(SandboxError::io("replace /etc/group in the sandbox"))?;
        let sandbox = Self {
            partitions: Mutex::default(),
            packet_queues: OnceLock::new(),
            iptables,
            name_server: NameServer::start().map_err(SandboxError::io("start the name server"))?,
            nodes: built,
            shared_folder: folder.join(Self::SHARED_FOLDER),
            excuses,
            tcp_rto_max_ms,
        };
        sandbox.add_host_names(&Vec::from_iter(NodeId::all(nodes).map(|node| (node, node.to_string()))), folder)?;
        Ok((sandbox, exits_out))
    }

    /// Checks that partitions and packet faults can work in real time.
    pub fn check_iptables(&self) -> Result<(), SandboxError> {
        self.iptables().map(drop)
    }

    pub(super) fn iptables(&self) -> Result<&Iptables, SandboxError> {
        match &self.iptables {
            Some(Ok(iptables)) => Ok(iptables),
            Some(Err(error)) => Err(SandboxError::Iptables { error: Arc::clone(error) }),
            None => Err(SandboxError::MissingProgram { program: "iptables" }),
        }
    }

    /// Lets the name server respond on the host of the controller, and on the nodes that `is_wanted` accepts.
    pub fn serve_names(&self, is_wanted: impl Fn(NodeId) -> bool) -> Result<(), SandboxError> {
        self.name_server.listen(None)?;
        let mut nodes = self.nodes.values().filter(|node| is_wanted(node.id()));
        nodes.try_for_each(|node| self.name_server.listen(Some(node.namespace())))
    }

    /// Lets processes that start from now on resolve these names, with `/etc/hosts` or DNS. `folder` is for a temporary mount.
    pub fn add_host_names(&self, names: &[(NodeId, String)], folder: &Path) -> Result<(), SandboxError> {
        add_host_names(names, folder).map_err(SandboxError::io("give the nodes their host names"))?;
        self.name_server.add_names(names.iter().map(|(node, name)| (name.clone(), Self::address(*node))).collect());
        Ok(())
    }

    /// Moves the address [`client_address_for`] a node to a host of its own, for client programs that can't choose their address.
    pub fn add_client_host(&self, inside: &Inside, node: NodeId) -> Result<NetNamespace, SandboxError> {
        let namespace = Self::create_client_host(inside, node)?;
        self.name_server.listen(Some(&namespace))?;
        Ok(namespace)
    }

    fn create_client_host(inside: &Inside, node: NodeId) -> Result<NetNamespace, SandboxError> {
        if let Some(control) = Control::current() {
            return virtual_time::add_host(
                control,
                &format!("the clients of {node}"),
                client_address_for(Self::address(node)),
            );
        }
        let namespace = NetNamespace::create().map_err(SandboxError::io("make a network namespace"))?;
        let address = client_address_for(Self::address(node));
        let prefix_len = subnet().prefix_len;
        let path = namespace.path();
        let lines = format!(
            "address del {address}/{prefix_len} dev {BRIDGE}\n\
             link add {node}-clients type veth peer name eth0 netns {path}\n\
             link set {node}-clients master {BRIDGE} up\n"
        );
        IpBatch::start(&inside.tools.ip, None, &lines)?.finish()?;
        let lines = format!("address add {address}/{prefix_len} dev eth0\nlink set lo up\nlink set eth0 up\n");
        IpBatch::start(&inside.tools.ip, Some(&namespace), &lines)?.finish()?;
        Ok(namespace)
    }

    /// The longest time between two retries of TCP, if this kernel can limit it. Part of the record of a run.
    pub fn tcp_rto_max_ms(&self) -> Option<u32> {
        self.tcp_rto_max_ms
    }

    /// The nodes, in order.
    pub fn nodes(&self) -> impl Iterator<Item = NodeId> {
        self.nodes.keys().copied()
    }

    /// The data folder of a node: on the disk with the results, so that syncs are real.
    pub fn data_folder(&self, node: NodeId) -> Result<PathBuf, SandboxError> {
        Ok(self.node(node)?.data_folder())
    }

    /// The path of a node's log.
    pub fn log(&self, node: NodeId) -> Result<PathBuf, SandboxError> {
        Ok(self.node(node)?.log_path())
    }

    /// Starts a node for the first time. Every later start uses the same command.
    pub fn launch(&self, node: NodeId, command: NodeCommand) -> Result<(), SandboxError> {
        let node = self.node(node)?;
        node.set_command(command).and_then(|()| node.start())
    }

    /// Starts an additional process on a node's host. The caller must wait for it. Its output is appended to `log`.
    pub fn spawn_on_host(
        &self,
        node: NodeId,
        command: &NodeCommand,
        log: &Path,
    ) -> Result<ObservedChild, SandboxError> {
        let file = rashomon_command::open_log(log);
        let file = file.map_err(SandboxError::io(format!("write {}", log.display())))?;
        let doing = format!("start `{command}` beside {node}");
        let process = self.node(node)?.process(command, &file);
        process.and_then(ObservedChild::spawn).map_err(SandboxError::io(doing))
    }

    /// Whether the processes of all nodes are traced. Otherwise a crash below a wrapper or a supervisor goes unnoticed.
    pub fn is_traced(&self) -> bool {
        self.nodes.values().all(Node::is_traced)
    }

    /// The causes that may explain exits of its nodes.
    pub fn excuses(&self) -> &Excuses {
        &self.excuses
    }

    /// Some of the processes that failed without being reported as unexpected exits: `worker on n1 (exit status: 1)`.
    pub fn failed_helpers(&self) -> Vec<String> {
        self.nodes.values().flat_map(Node::failed_helpers).collect()
    }

    /// By node: how long its threads have waited for a processor.
    pub fn cpu_waits(&self) -> Vec<Duration> {
        self.nodes.values().map(|node| node.processes().cpu_wait()).collect()
    }

    /// Kills all processes of all nodes, unmounts their disks, and gives their files to the user. They are not reported as unexpected exits.
    pub fn shut_down(&self) -> Result<(), SandboxError> {
        // A server may exit when it loses another node.
        self.nodes().filter_map(|node| self.node(node).ok()).for_each(Node::expect_exit);
        // A node may use a volume in the folder of another one.
        let killed = self.at_once(self.nodes(), Node::kill);
        let released = self.at_once(self.nodes(), |node| node.unmount_disk().and(node.reclaim_files()));
        killed.and(released).and(self.reclaim_shared_files())
    }

    fn reclaim_shared_files(&self) -> Result<(), SandboxError> {
        let folder = &self.shared_folder;
        if !folder.exists() {
            return Ok(());
        }
        reclaim(folder).map_err(SandboxError::io(format!("change the owner of {}", folder.display())))
    }

    /// The processes, the network and the clock of a node.
    pub fn node(&self, node: NodeId) -> Result<&Node, SandboxError> {
        self.nodes.get(&node).ok_or(SandboxError::UnknownNode { node })
    }

    /// Acts on these nodes at the same time, and returns the results in their order. If it fails for one node, it is still done
    /// for the others.
    pub fn at_once<T: Send>(
        &self,
        nodes: impl IntoIterator<Item = NodeId>,
        act: impl Fn(&Node) -> Result<T, SandboxError> + Sync,
    ) -> Result<Vec<T>, SandboxError> {
        let act = |node| act(self.node(node)?);
        std::thread::scope(|scope| {
            let threads: Vec<_> = nodes.into_iter().map(|node| scope.spawn(move || act(node))).collect();
            let results = threads.into_iter().map(|thread| thread.join());
            results.map(|result| result.unwrap_or_else(|panic| std::panic::resume_unwind(panic))).collect()
        })
    }
}

impl Drop for Sandbox {
    /// The data of a cluster that did not start may explain why.
    fn drop(&mut self) {
        // Each step is useful even if the one before has failed.
        for node in self.nodes.values() {
            let _ = node.kill();
        }
        for node in self.nodes.values() {
            let _ = node.unmount_disk();
            let _ = node.reclaim_files();
        }
        let _ = self.reclaim_shared_files();
    }
}

fn build_network(inside: &Inside, nodes: u16) -> Result<Vec<(NodeId, NetNamespace)>, SandboxError> {
    // With a table of connections of its own, listing the ports of a node is far cheaper. Linux has that since 6.1.
    let _ = fs::write("/proc/sys/net/ipv4/tcp_child_ehash_entries", "4096");
    let namespaces: Vec<(NodeId, NetNamespace)> = NodeId::all(nodes)
        .map(|node| Ok((node, NetNamespace::create()?)))
        .collect::<std::io::Result<_>>()
        .map_err(SandboxError::io("make a network namespace"))?;
    connect(&inside.tools.ip, &namespaces)?;
    Ok(namespaces)
}

/// Creates our chains on all nodes. Without them, packets to the outside still end at the bridge, but their sender gets no error.
fn hook(iptables: Iptables, namespaces: &[(NodeId, NetNamespace)]) -> Result<Iptables, Arc<IptablesError>> {
    namespaces.iter().try_for_each(|(_, namespace)| iptables.hook(namespace))?;
    Ok(iptables)
}

/// Connects the namespaces by a bridge in the current one: one pair of interfaces per node, `n1` at the bridge and
/// `eth0` inside.
fn connect(ip: &Path, namespaces: &[(NodeId, NetNamespace)]) -> Result<(), SandboxError> {
    let Subnet { gateway, prefix_len } = subnet();
    let mut lines = format!(
        "link set lo up\n\
         link add {BRIDGE} type bridge stp_state 0 forward_delay 0 mcast_snooping 0\n\
         address add {gateway}/{prefix_len} dev {BRIDGE}\n\
         link set {BRIDGE} up\n"
    );
    for (node, namespace) in namespaces {
        let _ = writeln!(lines, "link add {node} type veth peer name eth0 netns {}", namespace.path());
        let _ = writeln!(lines, "link set {node} master {BRIDGE} up");
        let _ =
            writeln!(lines, "address add {}/{prefix_len} dev {BRIDGE}", client_address_for(Sandbox::address(*node)));
    }
    IpBatch::start(ip, None, &lines)?.finish()?;

    let mut batches = Vec::new();
    for (node, namespace) in namespaces {
        // Partitions consist of IPv4 rules, so there must be no other way between nodes.
        let without_ipv6 = namespace.inside(|| match fs::write("/proc/sys/net/ipv6/conf/eth0/disable_ipv6", "1") {
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(()),
            written => written,
        });
        without_ipv6.map_err(SandboxError::io(format!("switch IPv6 off in {node}")))?;
        let lines = node_commands(Sandbox::address(*node));
        batches.push(IpBatch::start(ip, Some(namespace), &lines)?);
    }
    batches.into_iter().try_for_each(IpBatch::finish)
}

/// The commands of `ip` that set up the interface and the routes of a node.
///
/// Servers need the default route for multicast, and to find their address. The rules hide it from TCP, so that a connection
/// to the outside fails at once. For other packets, iptables does that.
fn node_commands(address: Ipv4Addr) -> String {
    let Subnet { gateway, prefix_len } = subnet();
    let broadcast = subnet().broadcast();
    format!(
        "address add {address}/{prefix_len} broadcast {broadcast} dev eth0\n\
         link set lo up\n\
         link set eth0 address {} up\n\
         route add default via {gateway}\n\
         rule add priority 32000 ipproto {IPPROTO_TCP} lookup main suppress_prefixlength 0\n\
         rule add priority 32001 ipproto {IPPROTO_TCP} unreachable\n",
        mac_address(address)
    )
}

/// Several commands for one `ip` process.
struct IpBatch {
    child: Child,
}

impl IpBatch {
    fn start(ip: &Path, namespace: Option<&NetNamespace>, lines: &str) -> Result<Self, SandboxError> {
        let mut command = Command::new(ip);
        command
            .args(["-batch", "-"])
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::piped())
            .process_group(0);
        if let Some(namespace) = namespace {
            namespace.enter_with(&mut command);
        }
        let mut child = command.spawn().map_err(SandboxError::io(format!("run {}", ip.display())))?;
        if let Some(mut stdin) = child.stdin.take() {
            // If `ip` ends before it has read everything, its exit status and its output show the reason.
            let _ = stdin.write_all(lines.as_bytes());
        }
        Ok(Self { child })
    }

    fn finish(self) -> Result<(), SandboxError> {
        let doing = "build the network of the sandbox";
        let output = self.child.wait_with_output().map_err(SandboxError::io(doing))?;
        if output.status.success() {
            return Ok(());
        }
        let stderr = String::from_utf8_lossy(&output.stderr).trim().replace('\n', "; ");
        Err(SandboxError::Program { doing: doing.into(), stderr: format!("ip: {}: {stderr}", output.status) })
    }
}

/// Returns the limit, if this kernel supports it.
fn limit_tcp_backoff(namespaces: &[(NodeId, NetNamespace)]) -> Option<u32> {
    let limit = || {
        fs::write("/proc/sys/net/ipv4/tcp_rto_max_ms", TCP_RTO_MAX_MS.to_string())?;
        // With the default of 15 retries, TCP would now give up after 15 s instead of 15 minutes. This is the maximum.
        fs::write("/proc/sys/net/ipv4/tcp_retries2", "255")
    };
    limit().ok()?;
    for (_, namespace) in namespaces {
        namespace.inside(limit).ok()?;
    }
    Some(TCP_RTO_MAX_MS)
}
