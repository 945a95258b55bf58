//! The latency and the faults of each link between two hosts.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use rashomon_control::{Disturbance, Link, MessageCounts, RunHash};
use rashomon_core::{Rng, Time};

/// The seed chooses one of these networks.
const MAX_LATENCIES_NS: [u64; 3] = [200_000, 1_000_000, SLOWEST_MAX_LATENCY_NS];
const SLOWEST_MAX_LATENCY_NS: u64 = 4_000_000;
/// The headers of IPv4, and of TCP with timestamps.
const HEADER_BYTES: u64 = 52;
const US_PER_BYTE_AT_ONE_KBIT: u64 = 8000;
/// A loop with more different messages on one link is not seen to repeat itself.
const RECENT_MESSAGES: usize = 32;

pub(in crate::engine) struct Links {
    pub(in crate::engine) cut: BTreeSet<Link>,
    pub(super) gated: BTreeSet<Link>,
    pub(in crate::engine) disturbances: BTreeMap<Link, Disturbance>,
    /// See [`Control::connections`](rashomon_control::Control::connections).
    pub(in crate::engine) connections: BTreeSet<Link>,
    seed: u64,
    /// The longest latency without a fault.
    max_latency_ns: u64,
    states: BTreeMap<Link, LinkState>,
}

#[derive(Default)]
struct LinkState {
    rng: Option<Rng>,
    /// When all earlier packets will have passed the limit of the bandwidth.
    busy_until: Time,
    delivered: MessageCounts,
    /// The newest last.
    recent_messages: VecDeque<RunHash>,
    /// Including the packets that a gate has held.
    dropped: u64,
    disturbed: u64,
}

impl Links {
    pub(super) fn new(seed: u64) -> Self {
        Self {
            cut: BTreeSet::new(),
            gated: BTreeSet::new(),
            disturbances: BTreeMap::new(),
            connections: BTreeSet::new(),
            seed,
            max_latency_ns: Rng::stream(seed, "network").pick(&MAX_LATENCIES_NS),
            states: BTreeMap::new(),
        }
    }

    /// See [`Control::affected_packets`](rashomon_control::Control::affected_packets).
    pub(in crate::engine) fn affected_packets(&self, links: &BTreeSet<Link>) -> (u64, u64) {
        let mut dropped = 0;
        let mut disturbed = 0;
        for state in links.iter().filter_map(|link| self.states.get(link)) {
            dropped += state.dropped;
            disturbed += state.disturbed;
        }
        (dropped, disturbed)
    }

    pub(in crate::engine) fn delivered_messages(&self, links: &BTreeSet<Link>) -> MessageCounts {
        let mut sum = MessageCounts::default();
        for LinkState { delivered, .. } in links.iter().filter_map(|link| self.states.get(link)) {
            sum.all += delivered.all;
            sum.repeated += delivered.repeated;
            sum.new += delivered.new;
        }
        sum
    }

    pub(in crate::engine) fn use_slowest_network(&mut self) {
        self.max_latency_ns = SLOWEST_MAX_LATENCY_NS;
    }

    pub(super) fn count_delivered(&mut self, link: Link, bytes: &[u8]) {
        let LinkState { delivered, recent_messages, .. } = self.states.entry(link).or_default();
        delivered.all += 1;
        if bytes.is_empty() {
            return;
        }
        let hash = RunHash::default().with(bytes);
        if recent_messages.contains(&hash) {
            delivered.repeated += 1;
            return;
        }
        delivered.new += 1;
        if recent_messages.len() == RECENT_MESSAGES {
            recent_messages.pop_front();
        }
        recent_messages.push_back(hash);
    }

    pub(super) fn count_blocked(&mut self, link: Link) {
        self.states.entry(link).or_default().dropped += 1;
    }

    fn rng(&mut self, link: Link) -> &mut Rng {
        let state = self.states.entry(link).or_default();
        state.rng.get_or_insert_with(|| Rng::stream(self.seed, &format!("link {link:?}")))
    }

    /// Decides whether a fault with this probability hits a packet, and counts the packet if so.
    pub(super) fn hits(&mut self, link: Link, per_mille: impl Fn(&Disturbance) -> u16) -> bool {
        let per_mille = self.disturbances.get(&link).map_or(0, per_mille);
        let is_hit = per_mille > 0 && self.rng(link).per_mille(per_mille.into());
        if is_hit {
            self.states.entry(link).or_default().disturbed += 1;
        }
        is_hit
    }

    /// Chooses when a packet of this length arrives, and reserves the bandwidth for it.
    pub(super) fn choose_arrival(&mut self, link: Link, len: usize, now: Time) -> Time {
        let Disturbance { delay_us: (min, max), kbit_per_s, .. } =
            self.disturbances.get(&link).copied().unwrap_or_default();
        let max_latency_ns = self.max_latency_ns;
        let rng = self.rng(link);
        let latency_ns = rng.between(max_latency_ns / 10, max_latency_ns);
        let delay_us = if max == 0 { 0 } else { rng.between(min.min(max).into(), max.into()) };

        let state = self.states.entry(link).or_default();
        if delay_us > 0 || kbit_per_s > 0 {
            state.disturbed += 1;
        }
        if kbit_per_s == 0 {
            state.busy_until = now;
        } else {
            let sending_us = (len as u64 + HEADER_BYTES) * US_PER_BYTE_AT_ONE_KBIT / u64::from(kbit_per_s);
            state.busy_until = state.busy_until.max(now).plus_micros(sending_us);
        }
        Time(state.busy_until.plus_micros(delay_us).0 + latency_ns)
    }

    /// Returns whether the link is cut, and counts a dropped packet if so.
    pub(super) fn drop_if_cut(&mut self, link: Link) -> bool {
        let is_cut = self.cut.contains(&link);
        if is_cut {
            self.count_blocked(link);
        }
        is_cut
    }
}
