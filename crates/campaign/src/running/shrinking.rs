//! Shrinks the new findings of a campaign after its last run.

use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use rashomon_run::results::{RunFolder, read_verdict};
use rashomon_run::{Capabilities, backend};
use rashomon_search::shrink::{Confirmation, SHRUNK_SUFFIX, shrink};
use rashomon_search::{VariationOptions, random_plan};

use super::{Campaign, Files, Observer};
use crate::{CampaignFinding, CampaignPlan, Records, ShrunkRun};

/// By default, all findings together get this part of the time of the campaign.
const TIME_PART: u32 = 5;
/// Shrinking first repeats the run, and repeats its result twice. With less time than for this many runs, little would be left.
const MIN_RUNS: f64 = 3.0;
/// Shorter series are over before anybody waits for them, and `rashomon shrink` is as fast.
const MIN_DEFAULT_TIME: Duration = Duration::from_secs(20);

impl Campaign {
    /// The summary is saved first and after each finding, so nothing is lost if the machine is taken away.
    pub(super) fn shrink_findings(
        &self,
        plan: &CampaignPlan,
        files: &mut Files,
        records: &Records,
        observer: &mut dyn Observer,
    ) {
        let budget = self.shrink_time(records);
        let start = Instant::now();
        let mut findings = if budget.is_zero() { Vec::new() } else { files.update(plan, records).findings };
        findings.retain(|finding| finding.fails() && finding.is_new);
        for (index, finding) in findings.iter().enumerate() {
            let remaining_findings = u32::try_from(findings.len() - index).unwrap_or(u32::MAX);
            let remaining = budget.saturating_sub(start.elapsed());
            let needed = Duration::try_from_secs_f64(finding.smallest.seconds * MIN_RUNS).unwrap_or(Duration::MAX);
            if self.children.is_stopped() || needed > remaining {
                continue;
            }
            match self.shrink(finding, files, needed.max(remaining / remaining_findings), observer) {
                Ok(None) => {}
                Ok(Some(shrunk)) => {
                    files.shrunk.push((finding.system.clone(), finding.signature.clone(), shrunk));
                    files.update(plan, records);
                }
                Err(_) if self.children.is_stopped() => {}
                Err(error) => errln!("warning: shrinking a finding failed: {error:#}"),
            }
        }
    }

    fn shrink_time(&self, records: &Records) -> Duration {
        let elapsed = Duration::try_from_secs_f64(records.elapsed_seconds()).unwrap_or_default();
        // A search that has ended at its first finding has time left.
        let planned = self.content.time_budget.filter(|_| !self.content.keep_going);
        let default = Some(planned.unwrap_or(elapsed) / TIME_PART).filter(|time| *time >= MIN_DEFAULT_TIME);
        self.options.shrink_time.or(default).unwrap_or_default()
    }

    /// `None` if its runs are in real time, have no files, or don't get smaller.
    fn shrink(
        &self,
        finding: &CampaignFinding,
        files: &Files,
        budget: Duration,
        observer: &mut dyn Observer,
    ) -> Result<Option<ShrunkRun>> {
        let Some(relative) = &finding.smallest.folder else { return Ok(None) };
        let combination = self.plan.combinations.iter().find(|it| relative.starts_with(it.folder()));
        let options = &self.content.options[&combination.context("finding the combination of a run")?.id];
        // A regression test is small already, and should fail fast.
        if !Capabilities::of(options.environment).repeats_exactly || options.regression_test.is_some() {
            return Ok(None);
        }
        observer.shrinking(finding, budget);
        let plan = random_plan(options, finding.smallest.seed)?;
        let backend = backend(plan.environment, &self.children);
        backend.prepare(&plan)?;
        let original = files.folder.canonical().join(relative);
        let saved = read_verdict(&original)?;
        let folder = RunFolder::create_next_to(&original, SHRUNK_SUFFIX)?;
        let options = VariationOptions {
            folder: &folder,
            signature: Some(finding.signature.as_str()),
            budget: Some(budget),
            threads: self.options.threads,
        };
        match shrink(&*backend, &plan, Some(&saved), options, |_| {}) {
            Ok(shrunk) if matches!(shrunk.confirmation, Confirmation::Run(_)) && shrunk.to != shrunk.from => {
                let name = folder.path().file_name().unwrap_or_default();
                let faults = read_verdict(folder.path())?.statistics.faults.into_keys().collect();
                Ok(Some(ShrunkRun { folder: relative.with_file_name(name), size: shrunk.to.to_string(), faults }))
            }
            other => {
                folder.remove()?;
                Ok(other.map(|_| None)?)
            }
        }
    }
}
