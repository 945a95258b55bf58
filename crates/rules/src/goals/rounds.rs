//! Rounds only test something if the cluster makes the progress that they wait for.

use rashomon_nemesis::FaultKind;
use rashomon_nemesis::rounds::{Round, RoundStep};
use rashomon_plan::FinishedRun;
use rashomon_verdict::{Goal, GoalId, Required};

/// What makes a round incomplete. Its steps in the report show which of these it was.
const REASONS: &str = "an awaited success or event did not come in time, or a node was not ready for a request";

pub(super) fn goal(run: &FinishedRun) -> Option<Goal> {
    let planned = run.plan.rounds.len();
    if planned == 0 {
        return None;
    }
    let complete = run.observed.rounds.iter().filter(|round| round.is_complete).count();
    let goal = if run.plan.kept_failure.is_some() {
        // Its failure needs every round.
        Goal::of_run(GoalId::CompleteRounds, Required::Always, complete == planned)
    } else {
        Goal::new(GoalId::CompleteRounds, Required::Always, complete, planned)
    };
    Some(goal.if_missed(REASONS))
}

/// Whether a round that took a node out was complete. A warm-up round is complete even if the cluster serves nothing during faults.
pub(super) fn has_completed_faults(run: &FinishedRun) -> bool {
    let mut rounds = run.plan.rounds.iter().zip(&run.observed.rounds);
    rounds.any(|(planned, played)| played.is_complete && hits_a_node(planned))
}

fn hits_a_node(round: &Round) -> bool {
    round.steps.iter().any(|step| match step {
        RoundStep::Gate { gate, .. } => gate.direction().is_some(),
        RoundStep::Inject { node: Some(_), .. } => true,
        // A warm-up round may slow down all links or disks.
        RoundStep::Inject { fault, node: None } => !matches!(fault.0.kinds[..], [FaultKind::Packet | FaultKind::Disk]),
        _ => false,
    })
}

/// For the report of one run. The last round does not count, because the time limit may have ended it.
pub(crate) fn incomplete_rounds(run: &FinishedRun) -> Option<String> {
    let rounds = &run.observed.rounds;
    let (_, earlier) = rounds.split_last()?;
    let incomplete = earlier.iter().filter(|round| !round.is_complete).count();
    (incomplete > 0).then(|| format!("{incomplete} of {} rounds were incomplete: {REASONS}", rounds.len()))
}
