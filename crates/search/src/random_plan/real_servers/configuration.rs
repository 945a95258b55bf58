//! The workload and the settings of a run, among those that the system calls safe.

use std::mem::discriminant;

use rashomon_core::Rng;
use rashomon_plan::{PlanError, TestOptions};
use rashomon_system::{Plan, Setting, VALUE_BYTES, max_value_bytes, parse_duration, values_per_read};
use rashomon_workloads::{APPEND, DELETE, MIXED, REGISTER, WorkloadRef};

use super::stream;
use crate::scenarios::draft::{LARGE_VALUE_BYTES, MEDIUM_VALUE_BYTES};
use crate::scenarios::{Focus, Scenario, TIMED};

/// In this share of the runs, the first safe workload stays first. Its author considers it the most important one.
const FIRST_WORKLOAD_PERCENT: u32 = 35;
/// The share of the rounds in clusters that append to lists, of those that would overwrite values.
const APPEND_PERCENT: u32 = 70;
/// The share of the settings that a run changes. Some bugs need several changes at once, and others need none.
const CHANGED_PERCENTS: [u32; 5] = [0, 30, 60, 60, 90];
/// The same for rounds, which mostly test elections, and for races with background work. Both matter most in the default modes.
const LOW_CHANGED_PERCENTS: [u32; 4] = [0, 0, 30, 60];
/// The same for races. Each value is then about equally likely, so that few runs cover all pairs of values.
const CHANGED_PERCENTS_FOR_RACES: [u32; 1] = [60];
/// The same for repairs, which have more modes than elections.
const CHANGED_PERCENTS_FOR_REPAIRS: [u32; 3] = [15, 35, 60];
/// The same for a scenario that is about files.
const CHANGED_PERCENTS_FOR_FILES: [u32; 4] = [30, 60, 60, 90];
/// The share of those runs that have values of several pages. A disk only tears a write that is longer than a sector or a page.
const LARGE_VALUES_PERCENT: u32 = 50;
/// With plain numbers, aged data would fit into the first level of an LSM tree.
const AGED_VALUE_BYTES: u64 = 1_000;
/// The share of the runs in which all thresholds are as small as is safe. Rounds send too few requests to reach larger ones.
const SMALL_PERCENT: u32 = 10;
const SMALL_PERCENT_WITH_ROUNDS: u32 = 40;
const SMALL_PERCENT_FOR_REPLICATION: u32 = 55;
const SMALL_PERCENT_FOR_REPAIRS: u32 = 90;
/// Code tends to treat each of the numbers up to this one differently, so they all count as the smallest.
const MAX_TINY_AMOUNT: u128 = 3;
/// Requests can only race with background work that happens within a few seconds.
const SMALL_PERCENT_FOR_RACES: u32 = 50;

/// The workloads that the system promises to pass with the settings of the user.
pub(super) fn shuffled_workloads(options: &TestOptions, rng: &mut Rng) -> Result<Vec<WorkloadRef>, PlanError> {
    let system = &options.system;
    let settings = options.settings.complete(system.name(), &system.settings())?;
    let mut workloads = system.abilities().configuration.safe_workloads(&settings);
    if !rng.chance(FIRST_WORKLOAD_PERCENT) {
        rng.shuffle(&mut workloads);
        // Five kinds of transactions run much the same code of a server, and should not get five times the runs of its locks.
        let interface = |workload: &WorkloadRef| discriminant(&workload.requirements().interface);
        let mut interfaces = Vec::new();
        for interface in workloads.iter().map(interface) {
            if !interfaces.contains(&interface) {
                interfaces.push(interface);
            }
        }
        rng.shuffle(&mut interfaces);
        workloads.sort_by_key(|workload| interfaces.first() != Some(&interface(workload)));
    }
    Ok(workloads)
}

/// A workload with larger writes, if the plan is meant to tear some. The elements of a list only get a part of [`VALUE_BYTES`].
pub(super) fn workload_for_tears(plan: &Plan, workloads: &[WorkloadRef]) -> Option<WorkloadRef> {
    let scenario = Scenario::named(plan.origin.scenario.as_deref()?).ok()?;
    let settings = plan.system.abilities().configuration.settings();
    let has_sizes = settings.iter().any(|setting| setting.name == VALUE_BYTES && !setting.safe.is_empty());
    let is_too_small = max_value_bytes(&plan.settings, plan.workload) < MEDIUM_VALUE_BYTES;
    let is_needed = has_sizes && is_too_small && prefers_large_values(&scenario, plan.seed);
    workloads.iter().copied().find(|workload| values_per_read(*workload) == Some(1)).filter(|_| is_needed)
}

/// Lists, if the plan is about replication. The next write to a register hides a lost one, and one value never outgrows a message.
pub(super) fn workload_for_replication(plan: &Plan, workloads: &[WorkloadRef]) -> Option<WorkloadRef> {
    let is_about_replication = plan.has_rounds() && plan.voters().len() > 1;
    let overwrites = [REGISTER, DELETE, MIXED].contains(&plan.workload);
    let is_better = is_about_replication && overwrites && workloads.contains(&APPEND);
    (is_better && stream(plan.seed, "lists").chance(APPEND_PERCENT)).then_some(APPEND)
}

fn prefers_large_values(scenario: &Scenario, seed: u64) -> bool {
    scenario.focus == Focus::Files && stream(seed, "large values").chance(LARGE_VALUES_PERCENT)
}

/// The options with this workload, and with safe values for some settings that the user has left open.
pub(super) fn with_safe_settings(
    options: &TestOptions,
    workload: WorkloadRef,
    scenario: &Scenario,
    seed: u64,
) -> TestOptions {
    let configuration = options.system.abilities().configuration;
    let is_about_files = scenario.focus == Focus::Files;
    let is_about_elections =
        scenario.timing.is_none() && matches!(scenario.focus, Focus::Elections | Focus::Replication);
    let is_about_races = scenario.timing.is_some_and(|timing| timing.is_about_races);
    let are_all_small = stream(seed, "thresholds").chance(match scenario.timing {
        None if scenario.focus == Focus::Repairs => SMALL_PERCENT_FOR_REPAIRS,
        None if matches!(scenario.focus, Focus::Replication | Focus::Calls) => SMALL_PERCENT_FOR_REPLICATION,
        None => SMALL_PERCENT_WITH_ROUNDS,
        Some(_) if is_about_races => SMALL_PERCENT_FOR_RACES,
        Some(_) => SMALL_PERCENT,
    });
    let percents: &[u32] = match scenario.timing {
        _ if is_about_files => &CHANGED_PERCENTS_FOR_FILES,
        None if scenario.focus != Focus::Elections => &CHANGED_PERCENTS_FOR_REPAIRS,
        None => &LOW_CHANGED_PERCENTS,
        Some(_) if is_about_races && are_all_small => &LOW_CHANGED_PERCENTS,
        Some(_) if is_about_races => &CHANGED_PERCENTS_FOR_RACES,
        Some(_) => &CHANGED_PERCENTS,
    };
    let percent = stream(seed, "settings").pick(percents);
    let mut settings = options.settings.clone();
    for setting in configuration.settings() {
        let name = &setting.name;
        // With a stream for each setting, a `--set` does not change the others.
        let mut rng = stream(seed, &format!("setting {name}"));
        let is_open = !setting.safe.is_empty() && settings.get(name).is_none();
        // Large values make elections slower, but no different.
        if !is_open || !configuration.uses_setting(name, workload) || (is_about_elections && name == VALUE_BYTES) {
            continue;
        }
        if name == VALUE_BYTES && prefers_large_values(scenario, seed) {
            // The elements of a list only get a part of the size.
            let min_bytes = LARGE_VALUE_BYTES * values_per_read(workload).unwrap_or(1);
            settings.set(name, safe_size(&setting, min_bytes));
        } else if are_all_small && let Some(small) = small_value(&setting, &mut rng) {
            settings.set(name, small);
        } else if are_all_small
            && is_about_races
            && let Some(smallest) = smallest_enabling_value(&setting)
        {
            settings.set(name, smallest);
        } else if rng.chance(percent) {
            settings.set(name, &setting.safe[rng.below(setting.safe.len())]);
        }
    }
    TestOptions { workload: Some(workload), settings, ..options.clone() }
}

/// The same with a value for each setting, so that no seed changes one. All thresholds are as small as is safe.
pub(super) fn with_fixed_small_settings(options: &TestOptions, workload: WorkloadRef, variant: u64) -> TestOptions {
    let configuration = options.system.abilities().configuration;
    let mut fixed = with_safe_settings(options, workload, &TIMED, variant);
    for setting in configuration.settings() {
        let name = &setting.name;
        let is_open = options.settings.get(name).is_none() && configuration.uses_setting(name, workload);
        if is_open && name == VALUE_BYTES && fixed.settings.get(name).is_none() {
            fixed.settings.set(name, safe_size(&setting, AGED_VALUE_BYTES));
        } else if is_open
            && name != VALUE_BYTES
            && let Some(smallest) = smallest_value(&setting)
        {
            fixed.settings.set(name, smallest);
        } else if fixed.settings.get(name).is_none() {
            fixed.settings.set(name, &setting.default);
        }
    }
    fixed
}

/// The smallest safe value that has at least this size, or else the largest one.
fn safe_size(setting: &Setting, min_bytes: u64) -> &str {
    let sizes = setting.safe.iter().filter_map(|value| Some((value.parse::<u64>().ok()?, value)));
    let large_enough = sizes.clone().filter(|(bytes, _)| *bytes >= min_bytes).min();
    large_enough.or(sizes.max()).map_or(&setting.default, |(_, value)| value)
}

/// `None` unless the setting is a number or a duration, and has a safe value below its default.
fn smallest_value(setting: &Setting) -> Option<&str> {
    let (min, value) = min_safe_amount(setting)?;
    (min < amount(&setting.default)?).then_some(value)
}

/// The [smallest](smallest_value) value, or another tiny one.
fn small_value<'a>(setting: &'a Setting, rng: &mut Rng) -> Option<&'a str> {
    let smallest = smallest_value(setting)?;
    let is_tiny = |value: &&str| amount(value).is_some_and(|amount| amount <= MAX_TINY_AMOUNT);
    let tiny = Vec::from_iter(setting.safe.iter().map(String::as_str).filter(is_tiny));
    Some(if tiny.len() > 1 { rng.pick(&tiny) } else { smallest })
}

/// `None` unless the default is 0, which mostly turns a feature off, such as a periodic checkpoint.
fn smallest_enabling_value(setting: &Setting) -> Option<&str> {
    let (_, value) = min_safe_amount(setting)?;
    (setting.name != VALUE_BYTES && amount(&setting.default)? == 0).then_some(value)
}

fn min_safe_amount(setting: &Setting) -> Option<(u128, &str)> {
    setting.safe.iter().filter_map(|value| Some((amount(value)?, value.as_str()))).min()
}

/// A number, or a duration in microseconds.
fn amount(value: &str) -> Option<u128> {
    value.parse().ok().or_else(|| Some(parse_duration(value).ok()?.as_micros()))
}
