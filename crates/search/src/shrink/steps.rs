//! The table of all steps.

use rashomon_system::Plan;

use super::method::Method;
use super::search::Search;
use super::{holds, leave_out, numbers, record, rounds, simplify, times, witness};

/// A step leaves a plan that still fails, and that is rarely larger in any way.
type Step = fn(&mut Plan, &mut Search<'_>);

const EXHAUSTIVE: &[Method] = &[Method::Exhaustive];
const GUIDED: &[Method] = &[Method::Guided];
const STATISTICAL: &[Method] = &[Method::Statistical];
const EXACT: &[Method] = &[Method::Exhaustive, Method::Guided];
const SLOW: &[Method] = &[Method::Guided, Method::Statistical];
const ALL: &[Method] = &[Method::Exhaustive, Method::Guided, Method::Statistical];

/// The steps of a round, each with the methods that use it. A step does nothing if the plan lacks the part that it shrinks.
const STEPS: &[(&[Method], Step)] = &[
    // It needs the full load, with which a race repeats.
    (GUIDED, holds::fewer_places),
    (GUIDED, witness::only_a_trail),
    (GUIDED, simplify::aged_data),
    (GUIDED, leave_out::all_faults),
    (GUIDED, leave_out::unstarted_faults),
    (GUIDED, holds::awaited_places),
    // A shorter run makes all later steps cheaper.
    (GUIDED, witness::earlier_end),
    (GUIDED, leave_out::kernel_behaviors),
    (SLOW, leave_out::disk_behaviors),
    (STATISTICAL, times::end_after_violation),
    (STATISTICAL, numbers::seconds),
    (EXHAUSTIVE, leave_out::trailing_time),
    // A run that depends less on chance survives more changes.
    (EXHAUSTIVE, simplify::simulation),
    (EXHAUSTIVE, simplify::settings),
    (EXHAUSTIVE, simplify::more_frequent),
    (EXHAUSTIVE, simplify::small_messages),
    (EXHAUSTIVE, simplify::more_often),
    (EXHAUSTIVE, times::scale),
    // Large parts.
    (GUIDED, witness::fewer_operations),
    (GUIDED, witness::fewer_faults),
    (GUIDED, leave_out::idle_clients),
    (EXHAUSTIVE, leave_out::keys),
    (EXHAUSTIVE, leave_out::final_reads),
    (EXHAUSTIVE, leave_out::clients),
    (ALL, leave_out::faults),
    // With fewer faults, a second attempt may succeed.
    (GUIDED, holds::awaited_places),
    (STATISTICAL, times::earlier_faults),
    (GUIDED, times::shorten_gaps),
    // Single operations.
    (GUIDED, leave_out::final_reads),
    (EXACT, leave_out::operations),
    (EXACT, leave_out::steps),
    (EXHAUSTIVE, record::use_actual_start_times),
    (EXHAUSTIVE, leave_out::all_but_two_operations),
    // If the failure was too rare under the full load, it can now get many short runs.
    (GUIDED, holds::fewer_places),
    // What the remaining operations don't need.
    (GUIDED, leave_out::idle_clients),
    (EXHAUSTIVE, leave_out::readers),
    (EXHAUSTIVE, leave_out::joined_clients),
    (EXHAUSTIVE, record::use_actual_start_times),
    (EXHAUSTIVE, leave_out::nodes),
    (EXACT, times::shorten_gaps),
    (SLOW, numbers::nodes),
    (SLOW, numbers::load),
    (SLOW, simplify::settings),
];

/// The same for a plan with the rounds of a scenario, which has no times and no single operations.
const SCENARIO_STEPS: &[(&[Method], Step)] = &[
    (GUIDED, simplify::aged_data),
    (GUIDED, rounds::round_of_value),
    (GUIDED, rounds::fewer_failed_calls),
    (GUIDED, rounds::later_rounds),
    (SLOW, rounds::earlier_rounds),
    // These take few runs, and a setting that is left over misleads the reader more than a round does.
    (GUIDED, leave_out::kernel_behaviors),
    (SLOW, simplify::settings),
    (SLOW, rounds::other_rounds),
    (SLOW, leave_out::disk_behaviors),
    (GUIDED, rounds::steps),
];

/// The steps of a round with this method.
pub(super) fn of(method: Method, has_scenario_rounds: bool) -> impl Iterator<Item = Step> {
    let table = if has_scenario_rounds { SCENARIO_STEPS } else { STEPS };
    table.iter().filter(move |(methods, _)| methods.contains(&method)).map(|(_, step)| *step)
}
