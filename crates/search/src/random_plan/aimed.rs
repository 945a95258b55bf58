//! The plan of a seed in a search that has a [map](SystemMap).

use rashomon_plan::{InitialData, PlanError, TestOptions, WholePlan};
use rashomon_system::{Plan, VALUE_BYTES};

use super::{pins, plan_in_environment, stream};
use crate::SystemMap;
use crate::scenarios::{Focus, Scenario};

/// The share of the runs that aim at sites, and take over the settings with which a rare site was reached.
const RETURN_PERCENT: u32 = 35;

/// With an empty map, it is the [plan of the seed](super::random_plan). Otherwise its command may not repeat it.
pub(crate) fn aimed_plan(options: &TestOptions, seed: u64, map: &SystemMap) -> Result<Plan, PlanError> {
    options.check()?;
    let mut options = options.clone();
    let command = options.command(seed);
    // The user gets the faults that they have asked for.
    if options.named_faults().is_none() && pins::placement(&options).is_none() {
        options.faults.roles_without_files = map.roles_without_files();
    }
    let scenario = options.scenario.as_deref().map(Scenario::named).transpose()?;
    let plan = plan_in_environment(&options, scenario, seed, map)?;
    let mut plan = returning_to_rare_site(&options, &plan, map).unwrap_or(plan);
    plan.origin.command = Some(command);
    Ok(plan)
}

fn returning_to_rare_site(options: &TestOptions, plan: &Plan, map: &SystemMap) -> Option<Plan> {
    let scenario = Scenario::named(plan.origin.scenario.as_deref()?).ok()?;
    let rng = &mut stream(plan.seed, "rare site");
    // Other settings would need their own aged data.
    let is_aged = matches!(plan.virtual_time().initial_data, InitialData::Aged { .. });
    if scenario.focus == Focus::Elections || is_aged || !rng.chance(RETURN_PERCENT) {
        return None;
    }
    let learned = map.settings_for_rare_site(rng)?;
    let mut options = TestOptions { workload: Some(plan.workload), ..options.clone() };
    let configuration = plan.system.abilities().configuration;
    for setting in configuration.settings() {
        // The description may have changed since the map was saved.
        let value = learned.get(&setting.name).filter(|value| setting.safe.contains(value));
        // The scenario knows best how large its values must be.
        let is_open = options.settings.get(&setting.name).is_none() && setting.name != VALUE_BYTES;
        if let Some(value) = value.filter(|_| is_open && configuration.uses_setting(&setting.name, plan.workload)) {
            options.settings.set(&setting.name, value);
        }
    }
    plan_in_environment(&options, Some(scenario), plan.seed, map).ok()
}
