//! The random choices for the [`KernelBehavior`]s of sockets. They are no faults, so each adds only a bounded delay and
//! a bounded number of events.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;

use rashomon_control::HostId;
use rashomon_core::{KernelBehavior, KernelBehaviors, Rng};

use super::buffers::MIN_SEND_BUFFER;
use crate::Options;

/// The data in a segment with timestamps: on a path with the smallest common MTU of 576 bytes, and on Ethernet.
const SEGMENT_SIZES: [usize; 2] = [524, 1448];
const SPLIT_PERCENT: u32 = 50;
const MAX_SPLITS: u64 = 3;
/// Most gaps are longer than a reader needs to wake up.
const MAX_GAP_US: u64 = 500;
const JOIN_PERCENT: u32 = 50;
const HOLD_PERCENT: u32 = 3;
const MAX_HOLD_US: u64 = 10_000;
/// What Linux gives a socket when memory is short, a new socket, and a new connection over Ethernet.
const SMALL_SEND_BUFFERS: [usize; 3] = [MIN_SEND_BUFFER, 16_384, 46_080];
const SHORT_QUEUES: [usize; 3] = [1, 2, 4];

pub(super) struct Behaviors {
    /// The hosts that are not under test. Their sockets get none of the behaviors.
    pub(super) clients: BTreeSet<HostId>,
    enabled: KernelBehaviors,
    seed: u64,
    streams: BTreeMap<(HostId, KernelBehavior), Rng>,
    /// By the address of a sender. Linux chooses a listener by a hash, so a sender keeps reaching the same one.
    hashes: BTreeMap<SocketAddr, usize>,
}

impl Behaviors {
    pub(super) fn new(options: &Options) -> Self {
        Self {
            clients: BTreeSet::new(),
            enabled: options.kernel.clone(),
            seed: options.seed,
            streams: BTreeMap::new(),
            hashes: BTreeMap::new(),
        }
    }

    pub(super) fn applies(&self, behavior: KernelBehavior, host: HostId) -> bool {
        self.enabled.has(behavior) && !self.clients.contains(&host)
    }

    /// `None` if the behavior does not apply.
    fn rng(&mut self, behavior: KernelBehavior, host: HostId) -> Option<&mut Rng> {
        if !self.applies(behavior, host) {
            return None;
        }
        let stream = self.streams.entry((host, behavior));
        Some(stream.or_insert_with(|| Rng::stream(self.seed, &format!("{} {}", behavior.name(), host.0))))
    }

    /// The offsets at which a write is split, each with the time until the next part arrives. Linux fills its segments,
    /// so it only splits a small write if that follows other `queued` bytes.
    pub(super) fn splits(&mut self, receiver: HostId, queued: usize, len: usize) -> BTreeMap<usize, Duration> {
        let mut splits = BTreeMap::new();
        let Some(rng) = self.rng(KernelBehavior::SplitSegments, receiver) else { return splits };
        let segment = rng.pick(&SEGMENT_SIZES);
        let first = segment - queued % segment;
        if first >= len || !rng.chance(SPLIT_PERCENT) {
            return splits;
        }
        let boundaries = (len - first).div_ceil(segment);
        for _ in 0..rng.between(1, MAX_SPLITS) {
            let offset = first + segment * rng.below(boundaries);
            splits.insert(offset, Duration::from_micros(rng.between(1, MAX_GAP_US)));
        }
        splits
    }

    /// Whether the writes just before this one arrive together with it.
    pub(super) fn joins(&mut self, receiver: HostId) -> bool {
        self.rng(KernelBehavior::JoinedSegments, receiver).is_some_and(|rng| rng.chance(JOIN_PERCENT))
    }

    /// How long a write is held up, so that later ones can catch up with it.
    pub(super) fn hold(&mut self, receiver: HostId) -> Option<Duration> {
        let rng = self.rng(KernelBehavior::JoinedSegments, receiver)?;
        rng.chance(HOLD_PERCENT).then(|| Duration::from_micros(rng.between(1, MAX_HOLD_US)))
    }

    /// In bytes.
    pub(super) fn small_send_buffer(&mut self, host: HostId) -> Option<usize> {
        self.rng(KernelBehavior::SmallBuffers, host).map(|rng| rng.pick(&SMALL_SEND_BUFFERS))
    }

    /// Whether a listener with this many waiting connections has no space for another one.
    pub(super) fn overflows(&mut self, host: HostId, waiting: usize) -> bool {
        self.rng(KernelBehavior::FullBacklog, host).is_some_and(|rng| waiting >= rng.pick(&SHORT_QUEUES))
    }

    /// The index of the socket that a sender reaches, of `count` that share a port.
    pub(super) fn listener_index(&mut self, host: HostId, sender: SocketAddr, count: usize) -> usize {
        let Some(rng) = self.rng(KernelBehavior::RandomListener, host) else { return 0 };
        let hash = rng.next_u64() as usize;
        *self.hashes.entry(sender).or_insert(hash) % count
    }
}
