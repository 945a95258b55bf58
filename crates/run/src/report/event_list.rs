//! Collects the events of a run that is saved, and explains its violations with them.

use rashomon_command::masked;
use rashomon_core::{NodeEventKind, NodeId, Time};
use rashomon_events::{Action, Event, Events, Roles};
use rashomon_nemesis::QUIET_PERIOD;
use rashomon_store::results::RunFolder;
use rashomon_system::{FinishedRun, Plan};
use rashomon_trail::{Application, Tracer};
use rashomon_verdict::{KnownKind, NodeEvent, Remark, Verdict};

use crate::phases::ObservedRun;

/// So many violations get a trail, besides the first one of each kind. Each trail searches all events.
const MAX_TRAILS: usize = 10;

impl ObservedRun {
    /// Adds the logs to what the supervisor has recorded, and the trails to the verdict.
    pub(crate) fn collect_events(&mut self) {
        let events = &mut self.events;
        events.roles = roles(&self.run.plan);
        self.verdict.roles = events.roles.0.iter().map(|(node, role)| (node.to_string(), role.clone())).collect();
        if self.run.plan.is_long() && self.verdict.verdict == Verdict::Valid {
            return events.omissions.push_str("A long run that is valid has no log lines here: see nodes/.\n");
        }
        self.logs.add_to(events);
        if !events.has_details {
            events.add(self.run.observed.exits_and_restarts.iter().flat_map(exits));
        }
        if self.verdict.anomalies.is_empty() {
            return;
        }

        let tracer = tracer(&self.run, events);
        let mut kinds = std::collections::BTreeSet::new();
        for (position, anomaly) in self.verdict.anomalies.iter_mut().enumerate() {
            // A stall has no value to follow.
            if anomaly.kind == KnownKind::STALL {
                continue;
            }
            if kinds.insert(anomaly.kind.clone()) || position < MAX_TRAILS {
                anomaly.trail = tracer.follow(anomaly);
            }
        }
        let releases = tracer.releases().map(|text| Remark { title: "releases".into(), text, source: None });
        self.verdict.remarks.splice(..0, releases);
        let first = &self.verdict.anomalies[0];
        self.verdict.log_lines = if first.known_kind() == Some(KnownKind::NoRecovery) {
            let stalled_at = self.run.observed.stalls.first().map_or(Time::MAX, |stall| stall.from);
            let faults = self.run.history.nemesis().filter(|event| event.f != QUIET_PERIOD);
            let last_fault = faults.take_while(|event| event.time <= stalled_at).last();
            self.logs.most_frequent_errors(last_fault.map(|event| event.time).unwrap_or_default())
        } else {
            self.logs.around(first)
        };
        if let Some(time) = self.run.observed.violated_at.filter(|_| self.verdict.log_lines.is_empty()) {
            self.verdict.log_lines = self.logs.closest(&[(time, time)], |_| true);
        }
    }

    /// Call it last: on a full disk, the events must not take the space of other files.
    pub(crate) fn save_events(&self, folder: &RunFolder) {
        if let Err(error) = folder.write_events(&self.events) {
            errln!("warning: `rashomon show` will only have the history of this run: {error:#}");
        }
    }
}

pub(crate) fn tracer<'a>(run: &'a FinishedRun, events: &'a Events) -> Tracer<'a> {
    let plan = &run.plan;
    let definition = plan.system.abilities().definition;
    let is_dependency = |node: &NodeId| definition.is_some_and(|definition| definition.is_dependency(plan, *node));
    let application = Application {
        dependencies: NodeId::all(plan.nodes).filter(is_dependency).collect(),
        deployed: plan.deploy().map(|deploy| deploy.nodes).unwrap_or_default(),
    };
    Tracer::new(&run.history, events).with_application(application)
}

/// A role that all nodes have says nothing.
pub(crate) fn roles(plan: &Plan) -> Roles {
    let mut roles = Roles::default();
    for (role, nodes) in plan.system.abilities().configuration.roles(plan) {
        if nodes.len() < plan.nodes.into() {
            roles.0.extend(nodes.into_iter().map(|node| (node, role.clone())));
        }
    }
    roles
}

/// The logs have the starts.
fn exits(event: &NodeEvent) -> impl Iterator<Item = Event> {
    let action = Action::Exit { text: masked(&event.description).into(), is_failure: true };
    let is_exit = matches!(event.kind, NodeEventKind::ExcusedExit | NodeEventKind::UnclearExit);
    let times = event.times_ns.iter().filter(move |_| is_exit);
    times.map(move |time| Event { time: *time, node: event.node.parse().ok(), action: action.clone() })
}
