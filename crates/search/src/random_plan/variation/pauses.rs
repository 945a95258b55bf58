//! Varies the pauses in the rounds of a regression test.

use rashomon_core::Rng;
use rashomon_nemesis::rounds::{Delay, Round, RoundStep};
use rashomon_plan::VariationKind;

use super::gaps::{SHORT_GAPS_MS, SPARE_RESTART_MS};

/// Adds time for each restart and each response, so that the test still works if the server gets slower.
pub(super) fn lengthen(round: &mut Round, response_ms: u64) {
    let mut steps = std::mem::take(&mut round.steps).into_iter().peekable();
    while let Some(step) = steps.next() {
        let pause_ms = match (&step, steps.peek()) {
            // The event may come at once.
            (_, Some(RoundStep::AwaitEvent { .. })) => None,
            (RoundStep::Send { .. }, _) => Some(response_ms),
            (RoundStep::Restore { .. } | RoundStep::Heal, _) => Some(SPARE_RESTART_MS),
            _ => None,
        };
        round.steps.push(step);
        if let Some(ms) = pause_ms {
            round.sleep(Delay::Ms(ms.try_into().unwrap_or(u32::MAX)));
        }
    }
}

/// Moves each fault closer to the request before it. The pauses between faults stay, because a correct system may need them.
pub(super) fn shorten(round: &mut Round, kind: VariationKind, rng: &mut Rng) {
    use RoundStep::{AwaitSuccesses, Gate, Inject, Send, Sleep};
    for index in 0..round.steps.len() {
        let [AwaitSuccesses { .. } | Send { .. }, Sleep { time }, Inject { .. } | Gate { .. }, ..] =
            &mut round.steps[index..]
        else {
            continue;
        };
        match kind {
            VariationKind::NoGaps => *time = Delay::Ms(0),
            VariationKind::ShortGaps => *time = Delay::Ms(rng.pick(&SHORT_GAPS_MS) as u32),
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use rashomon_nemesis::rounds::{Gate, NodeChoice, Request};

    use super::*;

    fn round(pause_ms: u32) -> Round {
        let mut round = Round::new(1);
        let node = round.pick("node", NodeChoice::Leader);
        round.await_successes(Request::Write, 1);
        round.sleep(Delay::Ms(pause_ms));
        round.gate(&node, Gate::Closed);
        round.sleep(Delay::Ms(900));
        round.gate(&node, Gate::Open);
        round
    }

    #[test]
    fn only_the_pause_after_a_request_is_closed() {
        let mut varied = round(400);
        shorten(&mut varied, VariationKind::NoGaps, &mut Rng::from_seed(1));
        assert_eq!(varied, round(0));
    }
}
