//! Delays, loses, duplicates and reorders packets, limits bandwidth, and resets connections.
//!
//! Not every kernel has netem. Instead, iptables hands the packets of disturbed links to a thread, at the host that receives them.

mod nfqueue;
mod raw;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};
use std::io;
use std::net::Ipv4Addr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::{Duration, Instant};

use rashomon_control::Control;
use rashomon_core::{NodeId, Rng};

use crate::addresses::{client_addresses, node_at};
use crate::iptables::render_queue_rules;
use crate::{Disturbance, NetNamespace, Sandbox, SandboxError};
use nfqueue::{NfQueue, Packet};
use raw::RawSocket;

/// A link with a limited bandwidth drops packets that would have to wait longer.
const MAX_BACKLOG: Duration = Duration::from_secs(1);
/// How often an idle thread checks whether the sandbox still exists.
const IDLE_TIMEOUT: Duration = Duration::from_secs(1);

/// A sender and a receiver. `None` stands for all clients.
pub type HostLink = (Option<NodeId>, Option<NodeId>);

/// By receiver: its namespace, and its links by sender.
#[derive(Debug)]
pub(crate) struct PacketQueues(BTreeMap<Option<NodeId>, (NetNamespace, Arc<Links>)>);

type Links = Mutex<BTreeMap<Option<NodeId>, Link>>;

#[derive(Debug, Default)]
struct Link {
    disturbance: Disturbance,
    /// When all earlier packets will have passed the limit of the bandwidth.
    busy_until: Option<Instant>,
    /// The packets that were ever delayed, lost, duplicated or reset.
    disturbed: u64,
}

impl Sandbox {
    /// Prepares all hosts for [`Self::disturb_packets`]. Packets that are not disturbed stay in the kernel.
    ///
    /// # Errors
    /// [`SandboxError::NoPacketQueue`] if this machine lacks NFQUEUE.
    pub fn start_packet_queues(&self, seed: u64) -> Result<(), SandboxError> {
        let iptables = self.iptables()?;
        let mut queues = BTreeMap::new();
        for receiver in self.nodes().map(Some).chain([None]) {
            let links = Arc::default();
            let start = || {
                let namespace = match receiver {
                    Some(node) => self.node(node).map_err(io::Error::other)?.namespace().clone(),
                    None => NetNamespace::current()?,
                };
                let (queue, raw) = namespace.inside(|| Ok((NfQueue::bind()?, RawSocket::open()?)))?;
                // This rule shows whether the kernel has the target. It matches no packet.
                let rules = render_queue_rules(&[Ipv4Addr::BROADCAST.to_string()], true);
                iptables.load(&namespace, &rules).and_then(|load| load.finish()).map_err(io::Error::other)?;
                let links = Arc::downgrade(&links);
                let rng = Rng::stream(seed, &format!("packets to {receiver:?}"));
                // If the thread fails, packets pass, and no fault is confirmed.
                std::thread::Builder::new().name("packets".into()).spawn(move || serve(queue, &raw, &links, rng))?;
                Ok(namespace)
            };
            queues.insert(receiver, (start().map_err(|error| SandboxError::NoPacketQueue { error })?, links));
        }
        self.packet_queues.get_or_init(|| PacketQueues(queues));
        Ok(())
    }

    /// Disturbs exactly these links, instead of those of earlier calls. Packets that are delayed already stay so.
    pub fn disturb_packets(&self, disturbances: &BTreeMap<HostLink, Disturbance>) -> Result<(), SandboxError> {
        if let Some(control) = Control::current() {
            return self.disturb_virtual(control, disturbances);
        }
        let not_started = || SandboxError::NoPacketQueue { error: io::Error::other("the queues were not started") };
        let mut loading = Vec::new();
        for (receiver, (namespace, links)) in &self.packet_queues.get().ok_or_else(not_started)?.0 {
            let mut links = lock(links);
            let mut senders = Vec::new();
            links.values_mut().for_each(|link| link.disturbance = Disturbance::default());
            for ((sender, _), disturbance) in disturbances.iter().filter(|((_, to), _)| to == receiver) {
                links.entry(*sender).or_default().disturbance = *disturbance;
                senders.extend(match sender {
                    Some(node) => vec![Self::address(*node).to_string()],
                    None => client_addresses(self.nodes()).map(|address| address.to_string()).collect(),
                });
            }
            drop(links);
            loading.push(self.iptables()?.load(namespace, &render_queue_rules(&senders, false)));
        }
        let loaded = Vec::from_iter(loading.into_iter().map(|loading| loading?.finish()));
        loaded.into_iter().collect::<Result<(), _>>().map_err(|error| SandboxError::Iptables { error: error.into() })
    }

    /// The number of packets on this link that were ever delayed, lost, duplicated or reset.
    pub fn disturbed_packets(&self, (sender, receiver): HostLink) -> u64 {
        if let Some(control) = Control::current() {
            return control
                .affected_packets(self.address_links((sender, receiver)))
                .map_or(0, |(_, disturbed)| disturbed);
        }
        let links = self.packet_queues.get().and_then(|queues| queues.0.get(&receiver));
        links.and_then(|(_, links)| Some(lock(links).get(&sender)?.disturbed)).unwrap_or(0)
    }
}

/// Decides on each packet that a host receives, until the sandbox is gone.
fn serve(mut queue: NfQueue, raw: &RawSocket, links: &Weak<Links>, mut rng: Rng) -> io::Result<()> {
    let mut delayed: BinaryHeap<Reverse<(Instant, Packet, bool)>> = BinaryHeap::new();
    while let Some(links) = links.upgrade() {
        let next = delayed.peek().map(|Reverse((due, ..))| due.saturating_duration_since(Instant::now()));
        if next == Some(Duration::ZERO)
            && let Some(Reverse((_, packet, is_duplicated))) = delayed.pop()
        {
            queue.decide(&packet, true)?;
            if is_duplicated {
                raw.send(&packet.bytes);
            }
            continue;
        }
        let Some(packet) = queue.receive(next.unwrap_or(IDLE_TIMEOUT))? else { continue };
        let delivery = lock(&links).entry(sender_of(&packet)).or_default().disturb(&packet, raw, &mut rng);
        match delivery {
            Some((due, is_duplicated)) => delayed.push(Reverse((due, packet, is_duplicated))),
            None => queue.decide(&packet, false)?,
        }
    }
    Ok(())
}

impl Link {
    /// When the packet arrives, and whether twice; `None` if it is dropped.
    fn disturb(&mut self, packet: &Packet, raw: &RawSocket, rng: &mut Rng) -> Option<(Instant, bool)> {
        let Disturbance { delay_us, loss_per_mille, duplicate_per_mille, reset_per_mille, kbit_per_s } =
            self.disturbance;
        let now = Instant::now();
        let starts_at = self.busy_until.filter(|_| kbit_per_s > 0).map_or(now, |busy_until| busy_until.max(now));
        let is_reset = rng.per_mille(reset_per_mille.into()) && raw.reset(&packet.bytes);
        if is_reset || rng.per_mille(loss_per_mille.into()) || starts_at > now + MAX_BACKLOG {
            self.disturbed += 1;
            return None;
        }
        let sending_us = (packet.bytes.len() as u64 * 8000).checked_div(kbit_per_s.into()).unwrap_or(0);
        let sent_at = *self.busy_until.insert(starts_at + Duration::from_micros(sending_us));
        let due = sent_at + Duration::from_micros(rng.between(delay_us.0.min(delay_us.1).into(), delay_us.1.into()));
        // The copy of any other packet would reach all nodes, which would copy it again.
        let is_duplicated = rng.per_mille(duplicate_per_mille.into()) && raw::is_unicast(&packet.bytes);
        self.disturbed += u64::from(is_duplicated || due > now);
        Some((due, is_duplicated))
    }
}

/// `None` for clients.
fn sender_of(packet: &Packet) -> Option<NodeId> {
    node_at(raw::source(&packet.bytes)?)
}

fn lock(links: &Links) -> MutexGuard<'_, BTreeMap<Option<NodeId>, Link>> {
    links.lock().unwrap_or_else(PoisonError::into_inner)
}
