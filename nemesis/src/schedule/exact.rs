//! Schedules that the user writes.

use std::collections::BTreeSet;
use std::str::FromStr;

use rashomon_core::{NodeId, Rng};

use super::Generators;
use crate::faults::packet::{LinkSelector, Packet};
use crate::faults::partition::{Cut, Partition, Shape};
use crate::{
    Event, Fault, Grudge, Links, NodeGroup, NodeSelector, Schedule, ScheduleError, ScheduleOptions, ScheduledFault,
    Selection, Trigger,
};

/// A fault as the user writes it. What is left open is chosen at random.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ExactFault {
    /// The begin in milliseconds since the start of the schedule.
    pub at_ms: u64,
    /// The duration in milliseconds.
    pub duration_ms: u64,
    /// One kind or variant.
    pub selection: Selection,
    /// Without targets, a fault that waits for an event hits its node.
    pub targets: Option<ExactTargets>,
    /// What the fault waits for.
    pub when: Option<Event>,
}

/// What a fault hits.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ExactTargets {
    /// `leader`, `one`, `minority`, `majority` or `all`.
    Group(NodeGroup),
    /// `n1 n3`.
    Nodes(BTreeSet<NodeId>),
    /// `n1>n2 clients>n1`, for partitions and packets.
    Links(Links),
}

impl FromStr for ExactTargets {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let words = || text.split([' ', ',']).filter(|word| !word.is_empty());
        let node = |name: &str| name.parse::<NodeId>().ok().filter(|node| node.0 > 0);
        let end = |name: &str| if name == "clients" { Some(Links::CLIENTS) } else { node(name) };
        let link = |word: &str| {
            word.split_once('>').and_then(|(from, to)| end(from).zip(end(to))).filter(|(from, to)| from != to)
        };
        let targets = NodeGroup::named(text.trim())
            .map(Self::Group)
            .or_else(|| words().map(node).collect::<Option<_>>().map(Self::Nodes))
            .or_else(|| words().map(link).collect::<Option<_>>().map(|links| Self::Links(Links(links))));
        targets.filter(|_| words().next().is_some()).ok_or_else(|| {
            format!("{text:?} is no target: use leader, one, minority, majority, all, nodes such as \"n1 n3\", or links such as \"n1>n2 clients>n1\"")
        })
    }
}

impl Schedule {
    /// The schedule with exactly these faults. The kinds and the times in the options are ignored.
    ///
    /// # Errors
    /// A fault does not fit the cluster.
    pub fn exact(faults: &[ExactFault], options: &ScheduleOptions, seed: u64) -> Result<Self, ScheduleError> {
        let mut rng = Rng::stream(seed, "schedule");
        let count = options.nodes;
        let mut entries = Vec::new();
        for (number, exact) in (1..).zip(faults) {
            let problem = |problem: &str| ScheduleError::Exact { number, problem: problem.into() };
            let Selection { kinds, variants } = exact.selection.clone();
            let [kind] = kinds[..] else { return Err(problem("name exactly one fault")) };
            let options = ScheduleOptions { kinds, variants, ..options.clone() };
            options.check()?;
            let random = Generators::new(&options, &[], seed, &mut rng).generate(kind, false, &mut rng);
            let fault = match &exact.targets {
                None => Some(random),
                Some(ExactTargets::Group(group)) => {
                    random.for_nodes(NodeSelector::random(*group, count, &mut rng), count)
                }
                Some(ExactTargets::Nodes(nodes)) => random.for_nodes(NodeSelector::these(nodes.clone(), count), count),
                Some(ExactTargets::Links(links)) => for_links(&random, links),
            };
            let fault = fault.ok_or_else(|| problem(&format!("the fault {kind} can't have these targets")))?;
            let named = match &exact.targets {
                Some(ExactTargets::Nodes(nodes)) => nodes.last().copied(),
                _ => fault.targets(None, count).nodes.last().copied(),
            };
            if let Some(node) = named.filter(|node| node.0 > count) {
                return Err(problem(&format!("it targets {node}, but there are {count} nodes")));
            }
            let when = exact.when.as_ref().map(|event| Trigger {
                hits_source: exact.targets.is_none() && !fault.has_fixed_targets(),
                ..Trigger::new(event.with_choices(&mut rng))
            });
            entries.push(ScheduledFault { when, ..ScheduledFault::new(exact.at_ms, exact.duration_ms, fault) });
        }
        entries.sort_by_key(|entry| entry.at_ms);
        Ok(Self { entries })
    }
}

/// The same fault for exactly these links; `None` if it does not act on links.
pub(super) fn for_links(fault: &Fault, links: &Links) -> Option<Fault> {
    match fault {
        Fault::Packet(packet) => Some(Fault::Packet(Packet { links: LinkSelector::These(links.clone()), ..*packet })),
        Fault::Partition(_) if links.0.iter().all(|(from, to)| ![from, to].contains(&&Links::CLIENTS)) => {
            Some(Fault::Partition(Partition { shape: Shape::Named, cut: Cut::Grudge(Grudge::of_links(links)) }))
        }
        _ => None,
    }
}
