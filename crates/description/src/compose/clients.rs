//! Which services serve clients, and on which port.

use std::collections::BTreeMap;

use super::ComposeFile;
use super::products::{
    COMMON_PORTS, CONSOLE_PORTS, COORDINATOR_PORTS, HELPER_COMMANDS, HELPER_WORDS, KAFKA_PORT, PORT_VARIABLES,
    PRODUCTS, PROXY_WORDS, Product, TOOL_WORDS, WORKLOAD_WORDS, words,
};
use super::service::Definition;
use super::unsupported::has_word;

/// Like digits, these words only count the members of a cluster.
const COUNTING_WORDS: &str = "one two three four five first second third";
/// The ports on which a server that is not known likely speaks HTTP.
const HTTP_PORTS: [u16; 5] = [80, 3000, 5000, 8000, 8080];

/// Services that clients could use.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ClientTarget {
    /// The names of the services; at least one.
    pub services: Vec<String>,
    /// The `port` of the description.
    pub port: u16,
    /// `None` if it is not known.
    pub protocol: Option<&'static str>,
    /// The services for which `port` alone is wrong: their port for clients, or `None` if they have no clients.
    pub exceptions: BTreeMap<String, Option<u16>>,
    /// Whether the file leaves no doubt that this is the system under test.
    pub is_certain: bool,
}

impl Definition {
    /// Without the registry, the owner and the tag.
    fn image_words(&self) -> Vec<String> {
        let name = self.image_name.rsplit('/').next().unwrap_or_default();
        words(name.split([':', '@']).next().unwrap_or_default())
    }

    fn is_named(&self, list: &str) -> bool {
        self.image_words().iter().chain(&words(&self.service.name)).any(|word| has_word(list, word))
    }

    /// An image that a project builds may have any name, so its port must confirm it.
    fn named_product(&self) -> Option<&'static Product> {
        let image = self.image_words();
        let has_image =
            |product: &&Product| !self.service.is_built && image.iter().any(|word| has_word(product.words, word));
        let has_port = |product: &&Product| self.ports.is_empty() || self.ports.contains(&product.port);
        let by_image = PRODUCTS.iter().find(has_image);
        by_image.or_else(|| PRODUCTS.iter().filter(has_port).find(|product| self.is_named(product.words)))
    }

    /// Whether it is a console or monitoring.
    pub(super) fn is_tool(&self) -> bool {
        self.is_named(TOOL_WORDS)
    }

    fn is_helper(&self) -> bool {
        let Some(product) = self.named_product() else { return false };
        let command = self.process.entrypoint.iter().flatten().chain(&self.process.command);
        let mut arguments = command.flat_map(|text| text.split([' ', '/']));
        let runs_helper = arguments.any(|argument| has_word(HELPER_COMMANDS, argument));
        // A container with the image of a server often only runs its command-line client. Members have numbers.
        let has_number = self.service.name.contains(|c: char| c.is_ascii_digit());
        let runs_script = self.process.entrypoint.is_some()
            && self.ports.is_empty()
            && !self.service.depends_on.is_empty()
            && !has_number;
        let is_other_product = PRODUCTS.iter().any(|other| other != product && self.is_named(other.words));
        self.is_named(HELPER_WORDS)
            || runs_helper
            || (runs_script || is_other_product) && !self.lists_or_mentions(product.port)
    }

    fn lists_or_mentions(&self, port: u16) -> bool {
        self.ports.contains(&port) || self.tokens().any(|token| token.parse() == Ok(port))
    }

    /// Its port for the clients of a product, and whether that is certain.
    fn port_for(&self, product: &Product) -> (u16, bool) {
        if product.port == KAFKA_PORT {
            return self.advertised_port().map_or((product.port, false), |port| (port, true));
        }
        let option = self.tokens().skip_while(|token| *token != "--port").nth(1);
        let variable = self.process.environment.iter().find(|(name, _)| has_word(PORT_VARIABLES, name));
        let configured = option.or(variable.map(|(_, value)| value.as_str())).and_then(|port| port.parse().ok());
        if let Some(port) = configured.or(self.ports.contains(&product.port).then_some(product.port)) {
            return (port, true);
        }
        // Any other port may be that of a console or of metrics.
        let other = self.ports.iter().find(|port| !product.other_ports.contains(port));
        other.map_or((product.port, true), |port| (*port, false))
    }

    /// Kafka sends its clients on to the advertised address. That of a published port is mostly localhost.
    fn advertised_port(&self) -> Option<u16> {
        let variable = self.process.environment.iter().find(|(name, _)| name.ends_with("ADVERTISED_LISTENERS"));
        let arguments = self.process.command.iter().flat_map(|text| text.split([' ', '=']));
        let option = arguments.skip_while(|argument| *argument != "--advertise-kafka-addr").nth(1);
        let listeners = option.or(variable.map(|(_, value)| value.as_str()))?.split(',').map(str::trim);
        let for_clients = listeners.filter(|listener| !listener.starts_with("CONTROLLER"));
        let mut addresses = for_clients.filter_map(|listener| listener.rsplit('/').next()?.split_once(':'));
        let own = addresses.find(|(host, _)| host.is_empty() || self.service.names.iter().any(|name| name == host));
        own?.1.parse().ok()
    }

    /// Whether both are members of one cluster, such as etcd1 and etcd2.
    fn is_peer_of(&self, other: &Self) -> bool {
        let stem = |own: &Self| {
            let mut words = words(&own.service.name);
            let has_several = words.len() > 1;
            words.retain(|word| !(has_several && (word.len() == 1 || has_word(COUNTING_WORDS, word))));
            words
        };
        self.image_words() == other.image_words() && stem(self) == stem(other)
    }

    /// Whether both are the same kind of server. The name of a product may also be in that of its console.
    fn is_like(&self, other: &Self) -> bool {
        let Some(product) = self.named_product() else { return self.is_peer_of(other) };
        let have_port = self.ports.contains(&product.port) && other.ports.contains(&product.port);
        other.named_product() == Some(product) && (have_port || self.image_words() == other.image_words())
    }

    fn needs(&self, other: &Self) -> bool {
        self.service.depends_on.contains_key(&other.service.name) || self.mentions(other)
    }

    /// The port on which it serves clients if the description has this `port`; `None` if it has no clients.
    pub(super) fn client_port(&self, port: u16, servers: &[&Self]) -> Option<u16> {
        if port == 0 || self.ports.contains(&port) {
            return Some(port).filter(|port| *port != 0);
        }
        let mut peers = servers.iter().filter(|other| self.is_peer_of(other));
        if let Some(peer) = peers.find(|peer| peer.ports.contains(&port)) {
            // Members with ports of their own list them in the same order.
            let own = peer.ports.iter().zip(&self.ports).find(|(listed, _)| **listed == port).map(|(_, own)| *own);
            return own.filter(|own| !peer.ports.contains(own)).or(Some(port));
        }
        let is_listed = servers.iter().any(|other| other.ports.contains(&port));
        let is_default = self.named_product().is_some_and(|product| self.port_for(product).0 == port);
        let is_only_kind = servers.iter().all(|other| self.is_peer_of(other) && other.ports.is_empty());
        (is_only_kind || is_default && !is_listed && !self.is_helper() && !self.is_tool()).then_some(port)
    }
}

impl ComposeFile {
    /// Whether the file looks as if its images bring their own workload: it is written for Antithesis, has a service
    /// for the load, or lists no port although it has more than well-known servers.
    #[must_use]
    pub fn has_own_workload(&self) -> bool {
        let mut texts = self.definitions.iter().flat_map(Definition::configuration);
        let servers = self.servers();
        let may_have_tests = |own: &&Definition| own.named_product().is_none() || own.is_helper();
        let is_load = |own: &&Definition| own.ports.is_empty() && own.is_named(WORKLOAD_WORDS);
        servers.iter().all(|own| own.ports.is_empty()) && servers.iter().any(may_have_tests)
            || servers.iter().any(is_load)
            || self.folder.iter().any(|name| name == "antithesis")
            || texts.any(|text| text.contains("/opt/antithesis"))
    }

    /// All that clients could use, except for consoles and monitoring. At most one is certain.
    #[must_use]
    pub fn client_targets(&self) -> Vec<ClientTarget> {
        let servers = self.servers();
        let groups = groups(&servers);
        let main = main_group(&groups).filter(|main| !may_be_storage(main, &servers));
        let mut targets = Vec::new();
        for group in &groups {
            let is_main = main.is_some_and(|main| std::ptr::eq(main, group));
            if let Some(product) = group[0].named_product() {
                let ports = Vec::from_iter(group.iter().map(|own| (*own, own.port_for(product).0)));
                // A configuration file may change the default port.
                let is_confirmed = ports.iter().any(|(own, port)| own.lists_or_mentions(*port))
                    || group.iter().all(|own| own.has_default_configuration());
                let is_certain =
                    is_main && is_confirmed && group.iter().all(|own| own.port_for(product).1) && is_one_cluster(group);
                targets.extend(target(&ports, &servers, Some(product.protocol), is_certain));
                continue;
            }
            let Some(first) = group.iter().find(|own| !own.ports.is_empty()) else { continue };
            let mut listed = first.ports.clone();
            listed.sort_unstable();
            listed.dedup();
            for port in &listed {
                let ports = Vec::from_iter(group.iter().filter_map(|own| Some((*own, own.client_port(*port, group)?))));
                let product = PRODUCTS.iter().find(|product| product.port == *port && !COMMON_PORTS.contains(port));
                let protocol = product.map(|product| product.protocol).or(HTTP_PORTS.contains(port).then_some("http"));
                // The only port of another project's image may be that of its console.
                let is_known = first.service.is_built || first.is_named(PROXY_WORDS) || product.is_some();
                let is_certain = is_main && listed.len() == 1 && is_known && !CONSOLE_PORTS.contains(port);
                targets.extend(target(&ports, &servers, protocol, is_certain));
            }
        }
        targets
    }
}

/// The servers of each product, and the peers among the others.
fn groups<'a>(servers: &[&'a Definition]) -> Vec<Vec<&'a Definition>> {
    let mut groups: Vec<Vec<&Definition>> = Vec::new();
    for own in servers.iter().filter(|own| !own.is_tool() && !own.is_helper()) {
        match groups.iter_mut().find(|group| own.is_like(group[0])) {
            Some(group) => group.push(own),
            None => groups.push(vec![own]),
        }
    }
    groups
}

/// Two databases of one product may be independent. Clients that use both would report a false violation.
fn is_one_cluster(group: &[&Definition]) -> bool {
    let is_linked = |own: &&Definition| group.iter().any(|other| own.mentions(other) || other.mentions(own));
    let is_server =
        |own: &&Definition| !own.ports.is_empty() || own.process.command.is_empty() && own.process.entrypoint.is_none();
    group.iter().all(|own| own.is_peer_of(group[0])) || group.iter().all(|own| is_linked(own) && is_server(own))
}

/// The only group that can be the system under test.
fn main_group<'a, 'b>(groups: &'a [Vec<&'b Definition>]) -> Option<&'a Vec<&'b Definition>> {
    // A single service without a port is a worker or a client.
    let may_serve =
        |group: &&Vec<&Definition>| group.len() > 1 || !group[0].ports.is_empty() || group[0].named_product().is_some();
    let is_backend =
        |group: &Vec<&Definition>| groups.iter().any(|user| !std::ptr::eq(user, group) && is_behind(group, user));
    let mut candidates = groups.iter().filter(may_serve).filter(|group| !is_backend(group));
    let main = candidates.next().filter(|_| candidates.next().is_none())?;
    // Otherwise it may be a tool beside an application that lists no port.
    let mut others = groups.iter().filter(|group| !std::ptr::eq(*group, main));
    let is_front = others.clone().any(|group| is_behind(group, main));
    (is_front || !others.any(is_backend)).then_some(main)
}

/// A single database beside a cluster of monitoring tools may only store their data.
fn may_be_storage(group: &[&Definition], servers: &[&Definition]) -> bool {
    let has_peers = |own: &Definition| servers.iter().filter(|other| own.is_peer_of(other)).count() > 1;
    group.len() == 1 && group[0].named_product().is_some() && servers.iter().any(|own| own.is_tool() && has_peers(own))
}

/// Whether clients reach a group through another one.
fn is_behind(group: &[&Definition], user: &[&Definition]) -> bool {
    if !user.iter().any(|own| group.iter().any(|other| own.needs(other))) {
        return false;
    }
    let by_port = || PRODUCTS.iter().find(|product| group[0].ports == [product.port]);
    match group[0].named_product().or_else(by_port) {
        Some(product) if user[0].named_product().is_some() => COORDINATOR_PORTS.contains(&product.port),
        // An application beside a cluster may only be a demo.
        Some(_) => user[0].service.is_built && group.len() == 1,
        None => group[0].service.is_built && user[0].is_named(PROXY_WORDS),
    }
}

fn target(
    ports: &[(&Definition, u16)],
    servers: &[&Definition],
    protocol: Option<&'static str>,
    is_certain: bool,
) -> Option<ClientTarget> {
    let port = ports.first()?.1;
    let exception = |own: &&Definition| {
        let wanted = ports.iter().find(|(member, _)| member.service.name == own.service.name).map(|(_, port)| *port);
        (wanted != own.client_port(port, servers)).then(|| (own.service.name.clone(), wanted))
    };
    let services = ports.iter().map(|(own, _)| own.service.name.clone()).collect();
    Some(ClientTarget {
        services,
        port,
        protocol,
        exceptions: servers.iter().filter_map(exception).collect(),
        is_certain,
    })
}
