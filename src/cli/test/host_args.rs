//! Options of `rashomon test` for hosts that the user runs.

use std::path::PathBuf;

use anyhow::anyhow;
use clap::{ArgGroup, Args};
use rashomon_plan::{Driver, DriverKind, HostCommands, Hosts, SshServer, TargetName};
use rashomon_run::new_key_suffix;

use crate::cli::Failure;

/// Options for hosts that the user runs.
#[derive(Args)]
#[command(next_help_heading = "Hosts of yours, for real systems")]
#[command(group(ArgGroup::new("driver").args(["docker", "podman", "kubernetes", "ssh"]).requires("hosts")))]
#[command(group(ArgGroup::new("helper").args(["docker", "kubernetes"])))]
pub(super) struct HostArgs {
    /// Test servers that you run, instead of starting new ones: their addresses, separated by commas. Faults need
    /// --docker, --podman, --kubernetes, --ssh, or commands such as --kill-command
    #[arg(long, value_name = "HOST:PORT,...", value_delimiter = ',')]
    hosts: Vec<String>,
    /// Address of the store that locks guard, for lock workloads (`rashomon node resource`)
    #[arg(long, value_name = "HOST:PORT", requires = "hosts")]
    resource: Option<String>,
    /// Log in to Redis, etcd or ZooKeeper as this user, with the password from the environment variable RASHOMON_PASSWORD
    #[arg(long, value_name = "NAME", requires = "hosts")]
    user: Option<String>,
    /// Connect to Redis, etcd or ZooKeeper with TLS: PEM file with the certificate of the CA that signed the servers' certificates
    #[arg(long, value_name = "FILE", requires = "hosts")]
    tls_ca: Option<PathBuf>,
    /// Inject faults into these Docker containers, in the order of --hosts
    #[arg(long, value_name = "CONTAINER,...", value_delimiter = ',')]
    docker: Vec<TargetName>,
    /// Inject faults into these Podman containers on this machine, in the order of --hosts
    #[arg(long, value_name = "CONTAINER,...", value_delimiter = ',')]
    podman: Vec<TargetName>,
    /// Inject faults into these pods with kubectl, in the order of --hosts
    #[arg(long, value_name = "[NAMESPACE/]POD,...", value_delimiter = ',')]
    kubernetes: Vec<TargetName>,
    /// Image of the privileged helpers of --docker and --kubernetes. It needs sh, nsenter, iptables, and for --docker
    /// the Docker client
    #[arg(long, value_name = "IMAGE", default_value = "docker:dind", requires = "helper", conflicts_with_all = ["podman", "ssh"])]
    helper_image: TargetName,
    /// Inject faults into these hosts with ssh, in the order of --hosts
    #[arg(long, value_name = "[USER@]HOST,...", value_delimiter = ',')]
    ssh: Vec<TargetName>,
    /// Systemd unit of the server on the hosts of --ssh [default: the processes that listen on the port in --hosts]
    #[arg(long, value_name = "UNIT", requires = "ssh", conflicts_with_all = ["docker", "podman", "kubernetes"])]
    service: Option<TargetName>,
    /// Start a killed server without --service: a shell command that runs on the host of --ssh
    #[arg(long, value_name = "COMMAND", requires = "ssh", conflicts_with_all = ["docker", "podman", "kubernetes", "service"])]
    ssh_start: Option<String>,
    /// Kills the server of a host at once, as kill -9 does. A shell on this machine runs this command and the next ones
    /// for one host at a time, with RASHOMON_NODE (n1, n2, ...) and RASHOMON_HOST in its environment. A command must
    /// end within 10 s, and must fail if it had no effect. The last line of its output goes into the history
    #[arg(long, value_name = "COMMAND", requires = "hosts")]
    kill_command: Option<String>,
    /// Starts a killed server again
    #[arg(long, value_name = "COMMAND", requires = "hosts")]
    start_command: Option<String>,
    /// Pauses the server of a host, as SIGSTOP does
    #[arg(long, value_name = "COMMAND", requires = "hosts")]
    pause_command: Option<String>,
    /// Resumes a paused server
    #[arg(long, value_name = "COMMAND", requires = "hosts")]
    resume_command: Option<String>,
    /// Makes a host drop all packets from the hosts in RASHOMON_DROP, separated by spaces, and from no others. If it
    /// is empty, the host must drop nothing. The packets of clients must always pass
    #[arg(long, value_name = "COMMAND", requires = "hosts")]
    partition_command: Option<String>,
}

impl HostArgs {
    pub(super) fn is_empty(&self) -> bool {
        self.hosts.is_empty()
    }

    /// The hosts, if there are any.
    pub(super) fn hosts(&self, seed: u64) -> Result<Option<Hosts>, Failure> {
        if self.is_empty() {
            return Ok(None);
        }
        let is_odd = |text: &&String| {
            text.rsplit_once(':').is_none_or(|(host, port)| host.is_empty() || port.parse::<u16>().is_err())
        };
        if let Some(odd) = self.hosts.iter().chain(&self.resource).find(is_odd) {
            return Err(Failure::Input(anyhow!("{odd:?} must look like HOST:PORT")));
        }
        let commands = HostCommands {
            kill: self.kill_command.clone(),
            start: self.start_command.clone(),
            pause: self.pause_command.clone(),
            resume: self.resume_command.clone(),
            partition: self.partition_command.clone(),
        };
        let key_suffix = new_key_suffix(seed);
        let (addresses, resource) = (self.hosts.clone(), self.resource.clone());
        let (user, tls_ca) = (self.user.clone(), self.tls_ca.clone());
        Ok(Some(Hosts { addresses, resource, user, tls_ca, driver: self.driver(), commands, key_suffix }))
    }

    fn driver(&self) -> Option<Driver> {
        let listener = SshServer::Listener { start: self.ssh_start.clone() };
        let drivers = [
            (&self.docker, DriverKind::Docker { image: self.helper_image.clone() }),
            (&self.podman, DriverKind::Podman),
            (&self.kubernetes, DriverKind::Kubernetes { image: self.helper_image.clone() }),
            (&self.ssh, DriverKind::Ssh(self.service.clone().map_or(listener, SshServer::Service))),
        ];
        let (names, kind) = drivers.into_iter().find(|(names, _)| !names.is_empty())?;
        Some(Driver { kind, names: names.clone() })
    }
}
