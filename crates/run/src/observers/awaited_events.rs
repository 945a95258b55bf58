//! Watches for the events that faults wait for.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{Read, Seek, SeekFrom};
use std::num::NonZeroU16;
use std::time::{Duration, Instant};

use rashomon_core::NodeId;
use rashomon_disk::Disk;
use rashomon_nemesis::{CountedOperations, Event, EventPoll, EventSource, FaultKind, Targets};
use rashomon_sandbox::{Breakpoint, Node, OperationFilter, ReachedOperation};

use crate::context::Run;

/// How long a sync waits for the fault that is to hit it.
const STALL: Duration = Duration::from_millis(250);
/// Servers may write without an end.
const MAX_BYTES_PER_POLL: u64 = 1 << 20;

impl Run<'_> {
    /// See [`Nemesis::run`](rashomon_nemesis::Nemesis::run). Lines in logs and new leaders count at any node, other events only at
    /// the targets.
    pub(crate) fn watch_for(&self, event: &Event, targets: Option<Targets>) -> EventPoll<'_> {
        let counts_anywhere = match event {
            Event::Log(_) => true,
            // The target may be a database behind the node that responds.
            Event::AfterResponse => self.plan.load.script.as_ref().is_some_and(|script| script.has_no_gaps),
            _ => false,
        };
        // A fault that pauses clients has no nodes, so the event of any node counts.
        let targets = targets.filter(|targets| !targets.nodes.is_empty() && !counts_anywhere);
        let all = || NodeId::all(self.plan.layout().servers).collect();
        self.watch_at(event, targets.map_or_else(all, |targets| targets.nodes))
    }

    /// Watches only these nodes, except for a new leader.
    pub(crate) fn watch_at(&self, event: &Event, nodes: BTreeSet<NodeId>) -> EventPoll<'_> {
        // Such an event is a fault itself.
        let holds_thread = event.holds_thread();
        let exclusions = self.plan.exclusions();
        let nodes = NodeId::all(self.plan.layout().servers)
            .filter(|node| nodes.contains(node))
            .filter(|node| !holds_thread || exclusions.allows(FaultKind::Hold, *node));
        match event {
            Event::LeaderChange => {
                let mut last = self.leader().or_else(|| self.watch.leaders().last()?.node.parse().ok());
                Box::new(move || {
                    let leader = self.leader()?;
                    last.replace(leader).is_none_or(|last| last != leader).then_some(leader.into())
                })
            }
            // Only what clients notice is known about the hosts of the user.
            Event::Serving if self.plan.hosts().is_some() => {
                let since = Instant::now();
                let node = nodes.min();
                Box::new(move || node.filter(|_| self.workload.traffic.last_success() > Some(since)).map(Into::into))
            }
            Event::Serving => {
                let nodes = Vec::from_iter(nodes);
                Box::new(move || nodes.first().filter(|_| self.are_serving(&nodes)).map(|node| (*node).into()))
            }
            Event::Log(text) if self.plan.environment().controls_threads() => {
                pinned_to(event, self.watch_for_breakpoint(Breakpoint::LogLine(text.clone()), nodes))
            }
            Event::Log(text) => self.watch_logs(text.clone(), nodes),
            Event::Code(function) => {
                pinned_to(event, self.watch_for_breakpoint(Breakpoint::Function(function.clone()), nodes))
            }
            Event::Call { site, number, is_after } => {
                let breakpoint =
                    Breakpoint::Call { site: site.clone(), skipped: number.get() - 1, is_after: *is_after };
                pinned_to(event, self.watch_for_breakpoint(breakpoint, nodes))
            }
            Event::FailedCall => {
                let nodes = Vec::from_iter(nodes.filter_map(|node| self.cluster.node(node)));
                let poll = move || nodes.iter().find(|node| node.has_failed_call()).map(|node| node.id().into());
                pinned_to(event, Box::new(poll))
            }
            Event::Hold { .. } => match event.hold_options() {
                Some(options) => self.watch_for_breakpoint(Breakpoint::Hold(options), nodes),
                None => Box::new(|| None),
            },
            Event::FileOperation { number, counted, .. } => {
                let breakpoint = Breakpoint::FileOperation {
                    skipped: number.map_or(0, |number| number.get() - 1),
                    filter: match counted {
                        CountedOperations::All => OperationFilter::All,
                        CountedOperations::NewSites => OperationFilter::NewSites,
                        CountedOperations::Kind(kind) => OperationFilter::Kind(ReachedOperation::hash_of_kind(kind)),
                    },
                    hold: event.hold_at_operation(),
                };
                self.watch_for_breakpoint(breakpoint, nodes)
            }
            Event::LargeSync => self.watch_for_breakpoint(Breakpoint::BeforeLargeSync, nodes),
            Event::MetadataSync => self.watch_for_breakpoint(Breakpoint::BeforeMetadataSync, nodes),
            Event::AfterSync => self.watch_for_breakpoint(Breakpoint::AfterSync, nodes),
            Event::AfterBurst => self.watch_for_breakpoint(Breakpoint::AfterBurst, nodes),
            Event::AfterResponse => self.watch_for_breakpoint(Breakpoint::AfterResponse, nodes),
            Event::Sync if self.plan.environment().controls_threads() => {
                self.watch_for_breakpoint(Breakpoint::BeforeSync, nodes)
            }
            Event::Sync => {
                let stalls = Vec::from_iter(nodes.filter_map(|node| Some(Stall::new(node, self.cluster.disk(node)?))));
                Box::new(move || stalls.iter().find(|stall| stall.disk.has_stalled()).map(|stall| stall.node.into()))
            }
        }
    }

    fn watch_logs(&self, text: String, nodes: impl Iterator<Item = NodeId>) -> EventPoll<'_> {
        let open = |node: NodeId| {
            let mut file = File::open(self.nodes.folder.join(node.to_string()).join("node.log")).ok()?;
            file.seek(SeekFrom::End(0)).ok()?;
            Some(LogSearch { node, file, end: Vec::new() })
        };
        let mut logs = Vec::from_iter(nodes.filter_map(open));
        Box::new(move || logs.iter_mut().find_map(|log| log.finds(&text).then_some(log.node.into())))
    }

    fn watch_for_breakpoint(&self, breakpoint: Breakpoint, nodes: impl Iterator<Item = NodeId>) -> EventPoll<'_> {
        let set = |node: &&Node| node.set_breakpoint(Some(breakpoint.clone())).is_ok();
        let nodes = Vec::from_iter(nodes.filter_map(|node| self.cluster.node(node)).filter(set).map(WithBreakpoint));
        Box::new(move || {
            let WithBreakpoint(node) = nodes.iter().find(|node| node.0.is_at_breakpoint())?;
            let pinned = node.reached_operation().map(|ReachedOperation { kind, number }| Event::FileOperation {
                number: NonZeroU16::new(number),
                is_held: matches!(breakpoint, Breakpoint::FileOperation { hold: Some(_), .. }),
                counted: CountedOperations::Kind(kind),
            });
            Some(EventSource { node: node.id(), place: node.breakpoint_place(), pinned })
        })
    }

    pub(crate) fn leader(&self) -> Option<NodeId> {
        self.watch.leader().and_then(|index| u16::try_from(index + 1).ok()).map(NodeId)
    }
}

/// For an event that names its site by itself.
fn pinned_to<'a>(event: &Event, mut poll: EventPoll<'a>) -> EventPoll<'a> {
    let pinned = event.clone();
    Box::new(move || Some(EventSource { pinned: Some(pinned.clone()), ..poll()? }))
}

struct LogSearch {
    node: NodeId,
    file: File,
    /// The last bytes so far: the text may begin in them.
    end: Vec<u8>,
}

impl LogSearch {
    fn finds(&mut self, text: &str) -> bool {
        // After an error, the next poll continues.
        let _ = self.file.by_ref().take(MAX_BYTES_PER_POLL).read_to_end(&mut self.end);
        let is_found = String::from_utf8_lossy(&self.end).contains(text);
        self.end.drain(..self.end.len().saturating_sub(text.len()));
        is_found
    }
}

/// Removes the breakpoint of a node when it is dropped.
struct WithBreakpoint<'a>(&'a Node);

impl Drop for WithBreakpoint<'_> {
    fn drop(&mut self) {
        // The node also goes on by itself.
        let _ = self.0.set_breakpoint(None);
    }
}

/// Makes the next sync of a disk wait, until this is dropped.
struct Stall<'a> {
    node: NodeId,
    disk: &'a Disk,
}

impl<'a> Stall<'a> {
    fn new(node: NodeId, disk: &'a Disk) -> Self {
        disk.stall_next_sync(Some(STALL));
        Self { node, disk }
    }
}

impl Drop for Stall<'_> {
    fn drop(&mut self) {
        self.disk.stall_next_sync(None);
    }
}
