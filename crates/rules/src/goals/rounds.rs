//! Rounds only test something if the cluster makes the progress that they wait for.

use rashomon_plan::FinishedRun;
use rashomon_verdict::{Goal, GoalId, Required};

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
    Some(goal.if_missed("the awaited requests did not succeed in time"))
}
