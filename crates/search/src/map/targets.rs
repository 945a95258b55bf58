//! Chooses the pairs of site and fault that one plan aims at.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU16;

use rashomon_core::Rng;
use rashomon_nemesis::rounds::Delay;
use rashomon_nemesis::{FaultKind, Site};
use rashomon_rules::Activity;
use rashomon_run::virtual_time::SiteFault;

use super::{ActivityEntry, SiteEntry, SystemMap};

/// A site that this share of the periods has is worth the wait as much as one that they all have.
const GOOD_CHANCE: f64 = 0.3;
/// A pair that has led to a finding keeps this part of its weight. Another bug may need it, too.
const FAILED_PAIR_WEIGHT: f64 = 0.02;
/// A wait lasts twice the usual delay of its site, and this much longer.
const SPARE_WAIT_MS: u32 = 100;
const SPARE_WAIT_WITH_HOLD_MS: u32 = 400;
const MAX_WAIT_MS: u32 = 2_500;
/// The later calls of a visit, such as the chunks of a snapshot, mostly resemble these.
const MAX_CALL: u32 = 6;
/// A site that only this share of the runs reach gets the highest weight. A rarer one is mostly missed.
const MIN_SHARE_OF_RUNS: f64 = 0.1;
const RANDOM_STEPS: usize = 1 << 24;

/// The part of the map that a plan can reach.
#[derive(Default)]
pub(crate) struct Targets(Vec<Target>);

struct Target {
    site: Site,
    entry: ActivityEntry,
    /// Before any fault has hit it.
    weight: f64,
    failed_faults: BTreeSet<SiteFault>,
}

/// Where the next fault should hit.
pub(crate) struct Aim {
    pub(crate) site: Site,
    pub(crate) fault: FaultKind,
    /// Which call at the site.
    pub(crate) number: NonZeroU16,
    pub(crate) timeout: Delay,
    /// Whether the site is at the node that the activity is about. Otherwise it may be at any node.
    pub(crate) is_at_own_node: bool,
}

/// The call that the next fault should hit.
pub(crate) struct CallAim {
    pub(crate) site: String,
    pub(crate) fault: SiteFault,
    /// Which of the next calls at the site.
    pub(crate) number: NonZeroU16,
}

impl Targets {
    /// For a plan that has changed these settings.
    pub(crate) fn new(map: &SystemMap, settings: &BTreeMap<String, &str>) -> Self {
        let mut targets = Vec::new();
        for (site, of_site) in &map.sites {
            let failed = map.failed_pairs.iter().filter(|(failed, _)| failed == site);
            let failed_faults = BTreeSet::from_iter(failed.map(|(_, fault)| *fault));
            for entry in &of_site.activities {
                // No random fault fails a call, so the frequent ones need aimed faults as much as the rare ones.
                let rarity = if matches!(site, Site::Call(_)) { 1.0 } else { rarity(of_site, entry, map.runs) };
                let weight = chance_to_reach(of_site, entry, settings) * rarity;
                targets.push(Target {
                    site: site.clone(),
                    entry: entry.clone(),
                    weight,
                    failed_faults: failed_faults.clone(),
                });
            }
        }
        Self(targets)
    }

    /// For a plan that holds no threads. Without a hold, a fault in a function does the same as one at the next system call.
    pub(crate) fn without_code(mut self) -> Self {
        self.0.retain(|target| !matches!(target.site, Site::Code(_)));
        self
    }

    /// About how many different file sites a node passes during an activity.
    pub(crate) fn file_sites(&self, activity: &Activity) -> u16 {
        let entries = self.0.iter().filter(|target| matches!(target.site, Site::File(_))).map(|target| &target.entry);
        let entries = entries.filter(|entry| entry.activity == *activity);
        entries.map(|entry| entry.seen_at_own_node as f64 / entry.periods.max(1) as f64).sum::<f64>() as u16
    }

    /// How much is left to try during an activity: about the number of rare pairs that no run has had.
    pub(crate) fn promise(&self, activity: &Activity, faults: &[FaultKind]) -> f64 {
        self.pairs(activity, faults).map(|(_, weight)| weight).sum()
    }

    /// A site of this activity, and one of these faults. From now on, the pair counts as tried.
    pub(crate) fn aim(&mut self, activity: &Activity, faults: &[FaultKind], rng: &mut Rng) -> Option<Aim> {
        let (index, fault) = weighted_choice(self.pairs(activity, faults), rng)?;
        let Target { site, entry, .. } = &mut self.0[index];
        let number = entry.add_try(SiteFault::Kind(fault), rng)?;
        let spare_ms = if matches!(site, Site::Code(_)) { SPARE_WAIT_WITH_HOLD_MS } else { SPARE_WAIT_MS };
        Some(Aim {
            site: site.clone(),
            fault,
            number,
            timeout: Delay::Ms(entry.delay_ms.saturating_mul(2).saturating_add(spare_ms).min(MAX_WAIT_MS)),
            is_at_own_node: entry.seen_at_own_node * 2 > entry.seen,
        })
    }

    pub(crate) fn has_calls(&self, activity: &Activity) -> bool {
        self.0.iter().any(|target| matches!(target.site, Site::Call(_)) && target.entry.activity == *activity)
    }

    /// Like [`Self::aim`], for calls. `factor` returns how much a pair matters, or 0 if it is impossible.
    pub(crate) fn aim_at_call(
        &mut self,
        activity: &Activity,
        faults: &[SiteFault],
        factor: impl Fn(&str, SiteFault) -> f64,
        rng: &mut Rng,
    ) -> Option<CallAim> {
        let mut pairs = Vec::new();
        for (index, target) in self.0.iter().enumerate().filter(|(_, target)| target.entry.activity == *activity) {
            let Site::Call(site) = &target.site else { continue };
            pairs.extend(
                faults.iter().map(|fault| ((index, site, *fault), target.weight_with(*fault) * factor(site, *fault))),
            );
        }
        let (index, site, fault) = weighted_choice(pairs, rng)?;
        let site = site.clone();
        Some(CallAim { site, fault, number: self.0[index].entry.add_try(fault, rng)? })
    }

    /// Each with the index of its target, and its weight. Calls have their own scenario.
    fn pairs(&self, activity: &Activity, faults: &[FaultKind]) -> impl Iterator<Item = ((usize, FaultKind), f64)> {
        let targets = self.0.iter().enumerate().filter(move |(_, target)| target.entry.activity == *activity);
        let targets = targets.filter(|(_, target)| !matches!(target.site, Site::Call(_)));
        targets.flat_map(move |(index, target)| {
            faults.iter().map(move |fault| ((index, *fault), target.weight_with(SiteFault::Kind(*fault))))
        })
    }
}

impl ActivityEntry {
    /// Counts the pair as tried, and returns which call of a visit its fault should hit.
    fn add_try(&mut self, fault: SiteFault, rng: &mut Rng) -> Option<NonZeroU16> {
        *self.hits.entry(fault).or_default() += 1;
        NonZeroU16::new(rng.between(1, self.calls.clamp(1, MAX_CALL).into()) as u16)
    }
}

impl Target {
    fn weight_with(&self, fault: SiteFault) -> f64 {
        let hits = &self.entry.hits;
        let of_pair = hits.get(&fault).copied().unwrap_or(0) as f64;
        let of_site = hits.values().sum::<u64>() as f64;
        let weight = self.weight / ((1.0 + of_pair) * (1.0 + of_site).sqrt());
        if self.failed_faults.contains(&fault) { weight * FAILED_PAIR_WEIGHT } else { weight }
    }
}

/// Up to 1.
fn chance_to_reach(site: &SiteEntry, entry: &ActivityEntry, settings: &BTreeMap<String, &str>) -> f64 {
    let of_period = (entry.seen as f64 / entry.periods.max(1) as f64 / GOOD_CHANCE).min(1.0);
    let of_waits = (1 + site.hits()) as f64 / (1 + site.hits() + site.misses) as f64;
    // The more runs have had a setting in common, the less likely that is a coincidence.
    let has_settings = site.settings.keys().all(|name| settings.contains_key(name));
    let of_settings = if has_settings { 1.0 } else { 1.0 / (1 + site.runs).pow(2) as f64 };
    of_period * of_waits * of_settings
}

/// High if the site only occurs during this activity, and in few runs. A random fault hits the frequent ones anyway.
fn rarity(site: &SiteEntry, entry: &ActivityEntry, runs: u64) -> f64 {
    let runs = runs.max(1) as f64;
    let seen = entry.seen.max(1) as f64;
    // The first sync after a crash has the same name as all others, but no random fault hits it.
    if matches!(entry.activity, Activity::Recovery | Activity::Repair) {
        let share_of_own_node = entry.seen_at_own_node.max(1) as f64 / seen;
        return (share_of_own_node / (1.0 + seen / runs)).sqrt();
    }
    let visits = seen.max(entry.visits as f64);
    let share_of_runs = MIN_SHARE_OF_RUNS.max(site.runs as f64 / runs);
    (seen / visits / (1.0 + visits / runs) / share_of_runs).sqrt()
}

/// `None` if no item has any weight. Then it draws no random number.
pub(crate) fn weighted_choice<T>(items: impl IntoIterator<Item = (T, f64)>, rng: &mut Rng) -> Option<T> {
    let mut items = Vec::from_iter(items.into_iter().filter(|(_, weight)| *weight > 0.0));
    let (last, last_weight) = items.pop()?;
    let total = last_weight + items.iter().map(|(_, weight)| weight).sum::<f64>();
    let mut position = total * rng.below(RANDOM_STEPS) as f64 / RANDOM_STEPS as f64;
    for (item, weight) in items {
        if position < weight {
            return Some(item);
        }
        position -= weight;
    }
    Some(last)
}
