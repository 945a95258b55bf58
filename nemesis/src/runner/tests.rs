//! Tests with an injector that only records its calls.

use std::collections::BTreeSet;
use std::sync::Mutex;

use rashomon_history::{Call, History, ProcessId, read_history};

use super::*;
use crate::faults::kill::Kill;
use crate::faults::membership::Membership;
use crate::faults::partition::{Cut, Partition, Shape};
use crate::faults::pause::Pause;
use crate::faults::stop::Stop;
use crate::{Direction, FaultKind, Grudge, KindSummary, NodeGroup, NodeSelector, ScheduledFault};

#[derive(Default)]
struct RecordingInjector {
    lines: Mutex<Vec<String>>,
    fails_on: Option<&'static str>,
    dropped_packets: Option<u64>,
}

impl RecordingInjector {
    fn record(&self, line: String) -> Result<String, InjectError> {
        let fails = self.fails_on.is_some_and(|start| line.starts_with(start));
        self.lines.lock().unwrap().push(line.clone());
        if fails { Err(format!("can't {line}").into()) } else { Ok(line) }
    }

    fn lines(&self) -> Vec<String> {
        self.lines.lock().unwrap().clone()
    }
}

impl FaultInjector for RecordingInjector {
    fn apply(&self, command: &FaultCommand) -> Result<String, InjectError> {
        let last_cut = self.lines().into_iter().rfind(|line| line.starts_with("cut") || line.starts_with("heal"));
        match command {
            FaultCommand::AddMember(_) if last_cut.is_some_and(|line| line.starts_with("cut")) => {
                Err("no leader responds".into())
            }
            _ => self.record(command.to_string()),
        }
    }

    fn counter(&self, _fault: &Fault, _targets: &Targets) -> Option<u64> {
        self.dropped_packets
    }
}

fn target(numbers: &[u16]) -> NodeSelector {
    NodeSelector { group: NodeGroup::One, nodes: numbers.iter().map(|number| NodeId(*number)).collect() }
}

fn isolate(number: u16) -> Fault {
    let grudge = Grudge::around(&BTreeSet::from([NodeId(number)]), 3, Direction::Both);
    Fault::Partition(Partition { shape: Shape::OneNode, cut: Cut::Grudge(grudge) })
}

fn schedule(entries: Vec<(u64, u64, Fault)>) -> Schedule {
    let entries = entries.into_iter();
    Schedule {
        entries: entries.map(|(at_ms, duration_ms, fault)| ScheduledFault::new(at_ms, duration_ms, fault)).collect(),
    }
}

struct Outcome {
    calls: Vec<String>,
    history: History,
    result: Result<Summary, NemesisError>,
}

async fn run(schedule: Schedule, injector: RecordingInjector, stop_after_ms: u64) -> Outcome {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("history.jsonl");
    let injector = Arc::new(injector);
    let recorder = Arc::new(Recorder::create(&path).unwrap());
    recorder.invoke(ProcessId(0), None, false, &Call::Read { key: "k".into() }).unwrap();
    let nemesis = Nemesis::new(schedule, 3, Arc::clone(&injector) as Arc<dyn FaultInjector>, recorder);
    let current = nemesis.current();
    let stop = tokio::time::sleep(Duration::from_millis(stop_after_ms));
    // Each event happens at n2, after a tenth of a second.
    let watch = |_: &Event, _| -> EventPoll<'static> {
        let since = tokio::time::Instant::now();
        EventPoll::new(move || (since.elapsed() >= Duration::from_millis(100)).then_some(NodeId(2).into()))
    };
    let result = nemesis.run(|| async { Some(NodeId(3)) }, watch, stop).await;
    assert!(current.borrow().is_empty() || result.is_err(), "{} is still active", *current.borrow());
    Outcome { calls: injector.lines(), history: read_history(&path).unwrap(), result }
}

fn phases(history: &History) -> Vec<(u64, &str, FaultPhase)> {
    history.nemesis().map(|event| (event.fault, event.f.as_str(), event.phase)).collect()
}

#[tokio::test(start_paused = true)]
async fn faults_begin_and_end_in_order() {
    let leader = Fault::Kill(Kill(NodeSelector { group: NodeGroup::Leader, nodes: BTreeSet::from([NodeId(1)]) }));
    let plan = schedule(vec![(10, 20, isolate(1)), (50, 20, leader), (90, 20, Fault::Pause(Pause(target(&[2]))))]);
    let outcome = run(plan, RecordingInjector::default(), 60_000).await;
    let expected = ["cut n1 | n2 n3", "heal all partitions", "kill n3", "start n3", "pause n2", "resume n2"];
    assert_eq!(outcome.calls, expected);
    let kinds = [(0, "partition"), (1, "kill"), (2, "pause")];
    let expected: Vec<_> = kinds
        .into_iter()
        .flat_map(|(n, kind)| [FaultPhase::Begin, FaultPhase::Confirmed, FaultPhase::End].map(|phase| (n, kind, phase)))
        .collect();
    assert_eq!(phases(&outcome.history), expected);
    let details: Vec<_> = outcome.history.nemesis().map(|event| event.detail.as_str()).collect();
    assert_eq!(details[3], "the leader (n3)");
    assert_eq!(outcome.result.unwrap().to_string(), "partition 1 of 1, kill 1 of 1, pause 1 of 1");
}

#[tokio::test(start_paused = true)]
async fn effects_that_another_fault_needs_stay_in_place() {
    let plan = schedule(vec![
        (10, 100, Fault::Pause(Pause(target(&[1, 2])))),
        (20, 20, Fault::Kill(Kill(target(&[2])))),
        (30, 100, isolate(1)),
        (60, 20, isolate(2)),
    ]);
    let outcome = run(plan, RecordingInjector::default(), 60_000).await;
    let expected = [
        "pause n1, n2",
        "kill n2",
        "cut n1 | n2 n3",
        "start n2",
        "pause n2",
        "cut n1 | n2 | n3",
        "cut n1 | n2 n3",
        "resume n1, n2",
        "heal all partitions",
    ];
    assert_eq!(outcome.calls, expected);
}

#[tokio::test(start_paused = true)]
async fn stopping_ends_all_faults_at_once() {
    let plan = schedule(vec![
        (10, 90_000, isolate(1)),
        (20, 90_000, Fault::Kill(Kill(target(&[2])))),
        (30, 90_000, Fault::Pause(Pause(target(&[3])))),
        (500, 100, isolate(3)),
    ]);
    let outcome = run(plan, RecordingInjector::default(), 100).await;
    assert_eq!(outcome.calls[3..], ["heal all partitions", "start n2", "resume n3"]);
    assert!(outcome.history.events().last().unwrap().time().as_secs_f64() < 5.0);
    assert_eq!(outcome.result.unwrap().to_string(), "partition 1 of 1, kill 1 of 1, pause 1 of 1");
}

#[tokio::test(start_paused = true)]
async fn a_failed_fault_is_recorded_and_undone() {
    let plan = schedule(vec![(10, 10, Fault::Kill(Kill(target(&[1])))), (30, 10, isolate(1))]);
    let outcome = run(plan, RecordingInjector { fails_on: Some("kill"), ..RecordingInjector::default() }, 60_000).await;
    assert_eq!(outcome.calls, ["kill n1", "start n1", "cut n1 | n2 n3", "heal all partitions"]);
    let failed: Vec<_> = outcome.history.nemesis().filter(|event| event.phase == FaultPhase::Failed).collect();
    assert_eq!(failed.len(), 1);
    assert_eq!(failed[0].detail, "can't kill n1");
    assert_eq!(outcome.result.unwrap().kinds[&FaultKind::Kill], KindSummary { injected: 1, confirmed: 0, failed: 1 });
}

#[tokio::test(start_paused = true)]
async fn failing_to_end_a_fault_is_an_error() {
    let plan = schedule(vec![(10, 10, Fault::Pause(Pause(target(&[1])))), (30, 10, isolate(1))]);
    let outcome =
        run(plan, RecordingInjector { fails_on: Some("resume"), ..RecordingInjector::default() }, 60_000).await;
    assert_eq!(outcome.result.unwrap_err().to_string(), "fault 0 (pause) can't be ended: can't resume n1");
}

#[tokio::test(start_paused = true)]
async fn adding_a_member_is_tried_again_after_all_faults() {
    let plan = schedule(vec![(10, 20, Fault::Membership(Membership(target(&[3])))), (20, 40, isolate(1))]);
    let outcome = run(plan, RecordingInjector::default(), 60_000).await;
    assert_eq!(outcome.calls, ["remove n3", "cut n1 | n2 n3", "heal all partitions", "add n3"]);
    let of_member: Vec<_> = phases(&outcome.history).into_iter().filter(|(fault, ..)| *fault == 0).collect();
    let expected = [FaultPhase::Begin, FaultPhase::Confirmed, FaultPhase::Confirmed, FaultPhase::End];
    assert_eq!(of_member, expected.map(|phase| (0, "membership", phase)));
    let details: Vec<_> = outcome.history.nemesis().map(|event| event.detail.as_str()).collect();
    assert_eq!(details[4], "can't be ended yet: no leader responds");
    assert_eq!(outcome.result.unwrap().to_string(), "partition 1 of 1, membership 1 of 1");
}

#[tokio::test(start_paused = true)]
async fn a_partition_that_drops_no_packet_is_not_confirmed() {
    let plan = schedule(vec![(10, 200, isolate(1)), (30, 20, Fault::Kill(Kill(target(&[2]))))]);
    let outcome =
        run(plan, RecordingInjector { dropped_packets: Some(7), ..RecordingInjector::default() }, 60_000).await;
    let last = outcome.history.nemesis().last().unwrap();
    assert_eq!(last.detail, "heal all partitions; no packet of the servers was dropped");
    assert_eq!(outcome.result.unwrap().to_string(), "partition 0 of 1, kill 1 of 1");
}

#[tokio::test(start_paused = true)]
async fn faults_that_wait_for_an_event_take_turns_and_delay_no_others() {
    let kill = || Fault::Kill(Kill(target(&[1])));
    let mut plan = schedule(vec![(10, 50, kill()), (25, 50, kill()), (30, 100, isolate(3))]);
    for (entry, hits_source) in plan.entries.iter_mut().zip([true, false]) {
        entry.when = Some(crate::Trigger { hits_source, ..crate::Trigger::new(Event::LeaderChange) });
    }
    let outcome = run(plan, RecordingInjector::default(), 60_000).await;
    assert_eq!(outcome.calls, ["cut n1 n2 | n3", "kill n2", "heal all partitions", "start n2", "kill n1", "start n1"]);
    assert!(outcome.history.nemesis().any(|event| event.detail == "one node (n2), when n2 became the leader"));
}

#[tokio::test(start_paused = true)]
async fn a_fault_begins_without_its_event_after_the_timeout() {
    for (timeout_ms, expected) in [(Some(50), "kill n1"), (Some(500), "kill n2")] {
        let mut plan = schedule(vec![(10, 50, Fault::Kill(Kill(target(&[1]))))]);
        let trigger = crate::Trigger { hits_source: true, timeout_ms, ..crate::Trigger::new(Event::Sync) };
        plan.entries[0].when = Some(trigger);
        let outcome = run(plan, RecordingInjector::default(), 60_000).await;
        assert_eq!(outcome.calls[0], expected);
        let names_event = outcome.history.nemesis().any(|event| event.detail.contains("sync"));
        assert_eq!(names_event, expected == "kill n2");
    }
}

#[tokio::test(start_paused = true)]
async fn a_paced_fault_waits_for_its_event_after_its_target_serves() {
    // Each of the two waits takes a tenth of a second, unless its own timeout is shorter.
    for (pacing_ms, stop_after_ms, has_started) in [(500, 180, false), (500, 250, true), (20, 180, true)] {
        let mut plan = schedule(vec![(10, 50, Fault::Kill(Kill(target(&[1]))))]);
        let trigger = crate::Trigger { pacing_ms: Some(pacing_ms), ..crate::Trigger::new(Event::Sync) };
        plan.entries[0].when = Some(trigger);
        let outcome = run(plan, RecordingInjector::default(), stop_after_ms).await;
        assert_eq!(!outcome.calls.is_empty(), has_started, "{pacing_ms} ms, stopped after {stop_after_ms} ms");
    }
}

#[tokio::test(start_paused = true)]
async fn a_fault_that_another_one_leaves_nothing_to_do_has_not_failed() {
    let kill = || Fault::Kill(Kill(target(&[1])));
    let outcome = run(schedule(vec![(10, 50, kill()), (20, 20, kill())]), RecordingInjector::default(), 60_000).await;
    assert_eq!(outcome.result.unwrap().kinds[&FaultKind::Kill], KindSummary { injected: 2, confirmed: 1, failed: 0 });
}

/// A server that responds once, at the end of the command that begins with this word.
struct RespondingInjector {
    command: &'static str,
    responded_at: Mutex<Option<Instant>>,
}

impl FaultInjector for RespondingInjector {
    fn apply(&self, command: &FaultCommand) -> Result<String, InjectError> {
        if command.to_string().starts_with(self.command) {
            *self.responded_at.lock().unwrap() = Some(Instant::now());
        }
        Ok(command.to_string())
    }
}

#[tokio::test(start_paused = true)]
async fn a_paused_node_may_only_respond_during_its_own_shutdown() {
    let stop = |number| Fault::Stop(Stop(target(&[number])));
    for (command, second, failed) in
        [("stop", stop(1), 0), ("stop", stop(2), 1), ("kill", Fault::Kill(Kill(target(&[1]))), 1)]
    {
        let plan = schedule(vec![(10, 100, Fault::Pause(Pause(target(&[1])))), (20, 20, second)]);
        let folder = tempfile::tempdir().unwrap();
        let recorder = Arc::new(Recorder::create(&folder.path().join("history.jsonl")).unwrap());
        let server = Arc::new(RespondingInjector { command, responded_at: Mutex::default() });
        let nemesis = Nemesis::new(plan, 3, Arc::clone(&server) as Arc<dyn FaultInjector>, recorder);
        let nemesis = nemesis.with_observer(Box::new(move |_, since| {
            let has_responded = *server.responded_at.lock().unwrap() > Some(since);
            if has_responded {
                Effect::Contradicted("it has responded".into())
            } else {
                Effect::Observed(String::new())
            }
        }));
        let summary = nemesis.run(|| async { None }, |_, _| EventPoll::new(|| None), std::future::pending()).await;
        assert_eq!(summary.unwrap().kinds[&FaultKind::Pause].failed, failed, "{command}");
    }
}

#[test]
fn faults_end_before_others_begin_at_the_same_time() {
    let plan = schedule(vec![(10, 20, isolate(1)), (30, 0, isolate(2))]);
    let steps: Vec<_> = plan.timeline().iter().map(|step| (step.at_ms, step.kind, step.fault)).collect();
    let expected = [(10, StepKind::Begin, 0), (30, StepKind::End, 0), (30, StepKind::Begin, 1), (31, StepKind::End, 1)];
    assert_eq!(steps, expected);
}

#[tokio::test(start_paused = true)]
async fn a_member_that_can_never_be_added_again_fails_the_run() {
    let injector = RecordingInjector { fails_on: Some("add"), ..RecordingInjector::default() };
    let outcome = run(schedule(vec![(10, 20, Fault::Membership(Membership(target(&[2]))))]), injector, 60_000).await;
    assert!(matches!(outcome.result, Err(NemesisError { number: 0, .. })));
}

#[test]
fn summaries_of_runs_add_up() {
    let kills = |injected, confirmed, failed| Summary {
        kinds: [(FaultKind::Kill, KindSummary { injected, confirmed, failed })].into(),
    };
    let mut sum = kills(5, 3, 2);
    sum.add(&kills(3, 2, 1));
    assert_eq!(sum, kills(8, 5, 3));
}

#[tokio::test(start_paused = true)]
async fn a_removal_that_is_rejected_during_another_fault_has_not_failed() {
    for (at_ms, failed) in [(20, 0), (60, 1)] {
        let plan = schedule(vec![(10, 30, isolate(1)), (at_ms, 50, Fault::Membership(Membership(target(&[2]))))]);
        let injector = RecordingInjector { fails_on: Some("remove"), ..RecordingInjector::default() };
        let summary = run(plan, injector, 60_000).await.result.unwrap();
        assert_eq!(summary.kinds[&FaultKind::Membership], KindSummary { injected: 1, confirmed: 0, failed });
    }
}
