//! Shortens the time between events.

use std::collections::BTreeSet;

use crate::shrink::search::Search;
use crate::shrink::smaller_plan::moved;
use rashomon_plan::Plan;

/// Gaps below this length are not shortened.
pub(super) const SHORT_MS: u64 = 10;

/// Compresses the run to half of its time, to a quarter, and so on.
pub(super) fn scale(plan: &mut Plan, search: &Search<'_>) {
    while plan.time_limit_ms > SHORT_MS {
        match search.any_seed(&moved(plan, |ms| ms / 2)) {
            Some(shorter) => *plan = shorter,
            None => return,
        }
    }
}

/// The times at which something starts or ends, including the first one.
fn event_times_ms(plan: &Plan) -> Vec<u64> {
    let operations = plan.script.iter().flat_map(|script| &script.operations).map(|operation| operation.at_us / 1000);
    let faults = plan.schedule.entries.iter().flat_map(|fault| [fault.at_ms, fault.end_ms()]);
    let triggers = plan.simulation.iter().flat_map(|simulation| &simulation.triggers).map(|trigger| trigger.at_ms);
    let times: BTreeSet<u64> = operations.chain(faults).chain(triggers).chain([0, plan.time_limit_ms]).collect();
    times.into_iter().collect()
}

/// Shortens each gap without events that is longer than `min_ms`: first the whole gap, then half of it.
pub fn shorten_gaps(plan: &mut Plan, search: &Search<'_>, min_ms: u64) {
    loop {
        let times = event_times_ms(plan);
        let gaps: Vec<(u64, u64)> = times.windows(2).map(|pair| (pair[0], pair[1])).collect();
        let long = gaps.into_iter().filter(|(from, to)| to - from > min_ms);
        let shorter: Vec<(u64, u64)> =
            long.flat_map(|(from, to)| [(to, to - from - 1), (to, (to - from) / 2)]).collect();
        // Everything from `from` on happens earlier by this amount.
        let sooner = |number: usize| {
            let (from, by) = shorter[number];
            moved(plan, |ms| if ms >= from { ms - by } else { ms })
        };
        match search.first(shorter.len(), &sooner) {
            Some((_, sooner)) => *plan = sooner,
            None => return,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shrink::tests::{call, plan};

    #[test]
    fn times_move_in_whole_milliseconds() {
        let mut plan = plan(&[1], &[(0, 5), (0, 90)], &[]);
        if let Some(script) = &mut plan.script {
            script.operations[1].at_us += 7;
        }
        let sooner = moved(&plan, |ms| ms / 2);
        let mut expected = [call(0, 2), call(0, 45)];
        expected[1].at_us += 7;
        assert_eq!(sooner.script.unwrap().operations, expected);
        assert_eq!(sooner.time_limit_ms, plan.time_limit_ms / 2);
        assert_eq!(event_times_ms(&plan), [0, 5, 90, plan.time_limit_ms]);
    }
}
