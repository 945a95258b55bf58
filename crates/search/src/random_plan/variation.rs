//! The runs of a regression test. They differ in all that an edit of the server may change.

use rashomon_core::Rng;
use rashomon_nemesis::{Event, Fault};
use rashomon_plan::Plan;

use crate::shrink::moved;

/// The possible limits for the delay of the whole plan. It changes the phase of the server's timers, as a slower start would.
const MAX_START_DELAYS_MS: [u64; 3] = [100, 1_000, 1_000];
/// The same for the delay between the faults and the operations, as after an edit that adds or removes a message.
const MAX_SHIFTS_MS: [u64; 4] = [0, 0, 10, 100];

/// The same faults and operations, with other latencies, another order of threads, other holds, and slightly other times.
pub(crate) fn variation(plan: &Plan, seed: u64) -> Plan {
    let mut rng = Rng::stream(seed, "variation");
    let mut random_delay = |limits: &[u64]| {
        let max = rng.pick(limits);
        rng.between(0, max)
    };
    let start_ms = random_delay(&MAX_START_DELAYS_MS);
    let operations_ms = start_ms + random_delay(&MAX_SHIFTS_MS);
    let faults_ms = start_ms + random_delay(&MAX_SHIFTS_MS);

    let mut varied = moved(plan, |ms| ms.saturating_add(operations_ms));
    varied.schedule = moved(plan, |ms| ms.saturating_add(faults_ms)).schedule;
    varied.time_limit_ms = plan.time_limit_ms.saturating_add(operations_ms.max(faults_ms));
    varied.seed = seed;
    varied.is_shrunk = true;
    if let Some(script) = &mut varied.script {
        script.sends_all = true;
    }
    for entry in &mut varied.schedule.entries {
        if let Fault::Hold(hold) = &mut entry.fault {
            hold.options.seed = rng.next_u64() as u32;
            // After the next build, other code is at this place.
            hold.options.place = None;
        }
        if let Some(Event::Hold { seed, .. }) = entry.when.as_mut().map(|when| &mut when.event) {
            *seed = Some(rng.next_u64() as u32);
        }
    }
    varied
}
