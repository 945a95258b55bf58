//! The options that choose faults, and the file with an exact schedule.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use clap::Args;
use rashomon_nemesis::{Event, ExactFault, FaultKind, Selection, Storms};
use rashomon_plan::{FaultSettings, FaultTarget, FaultTrigger, TestOptions, parse_duration, similar};
use serde::Deserialize;

use super::{parse_length, whole_millis};
use crate::cli::Failure;

#[derive(Args)]
#[command(next_help_heading = "Faults")]
pub(super) struct FaultArgs {
    /// Faults to inject, separated by commas, such as kill,packet:delay=50ms (`rashomon list faults`), or `all`, or `none` [default: partition,kill,pause; random with --simulate]
    #[arg(long, value_name = "FAULTS")]
    nemesis: Option<String>,
    /// Nodes to target: any, leader, one, minority, majority, all, rolling (one after the other), clients (their links), or a role of the system
    #[arg(long, value_name = "NODES", default_value = "any")]
    fault_target: FaultTarget,
    /// Duration of each fault [default: 1.5s to 3.5s, or that of the system]
    #[arg(long, value_name = "DURATION", value_parser = parse_length)]
    fault_duration: Option<Duration>,
    /// Time without faults before each fault [default: a quarter to half of --fault-duration if that is given; otherwise 0.7s to 1.5s, or that of the system]
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    fault_gap: Option<Duration>,
    /// Event that each fault waits for: log:TEXT, leader-change, sync, and with --simulate after-sync, after-burst or after-response; with FAULT= in front, only that kind of fault waits
    #[arg(long, value_name = "[FAULT=]EVENT")]
    fault_when: Option<FaultTrigger>,
    /// Maximum number of faults at the same time, 1 to 8 [default: 1]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=8))]
    fault_overlap: Option<u16>,
    /// Alternate between periods with faults and without, such as 20s/10s
    #[arg(long, value_name = "STORM/QUIET", value_parser = parse_storms)]
    fault_storms: Option<Storms>,
    /// TOML file with the exact faults and their times, instead of random ones
    #[arg(long, value_name = "FILE", conflicts_with_all = ["nemesis", "fault_target", "fault_duration", "fault_gap", "fault_when", "fault_overlap", "fault_storms"])]
    schedule: Option<PathBuf>,
    /// Upgrade one node after the other under load, to this version or to another program
    #[arg(long, value_name = "VERSION|NAME=PATH")]
    upgrade_to: Option<String>,
    /// Partitions also cut off the clients of a node, not only the node: clients only reach the servers on their side
    #[arg(long)]
    partition_clients: bool,
}

impl FaultArgs {
    /// Adds the faults to the other options.
    pub(super) fn apply(&self, options: TestOptions) -> Result<TestOptions, Failure> {
        let millis = |duration: Option<Duration>| duration.map(whole_millis).transpose();
        let faults = FaultSettings {
            target: self.fault_target.clone(),
            duration_ms: millis(self.fault_duration)?,
            gap_ms: millis(self.fault_gap)?,
            cuts_clients: self.partition_clients,
            variants: Vec::new(),
            when: self.fault_when.clone(),
            overlap: self.fault_overlap,
            storms: self.fault_storms,
            schedule_file: self.schedule.clone(),
            upgrade_to: self.upgrade_to.as_deref().map(upgrade_target).transpose().map_err(Failure::Input)?,
        };
        let mut options = TestOptions { faults, ..options };
        if let Some(names) = &self.nemesis {
            select_faults(names, &mut options)?;
        }
        if let Some(path) = &self.schedule {
            let faults = read_schedule(path, &options).with_context(|| format!("--schedule {}", path.display()));
            options.exact_faults = faults.map_err(Failure::Input)?;
            let kinds = options.exact_faults.iter().flat_map(|fault| &fault.selection.kinds);
            options.nemesis =
                Some(FaultKind::ALL.into_iter().filter(|kind| kinds.clone().any(|used| used == kind)).collect());
        } else if self.upgrade_to.is_some() {
            let kinds = options.nemesis.get_or_insert_default();
            *kinds =
                FaultKind::ALL.into_iter().filter(|kind| kinds.contains(kind) || *kind == FaultKind::Upgrade).collect();
        }
        Ok(options)
    }
}

/// Applies the value of `--nemesis`.
pub(crate) fn select_faults(names: &str, options: &mut TestOptions) -> Result<(), Failure> {
    let Selection { kinds, variants } = match names.trim() {
        "all" => Selection {
            kinds: options.all_faults().map_err(|error| Failure::Input(error.into()))?,
            variants: Vec::new(),
        },
        _ => parse_faults(names, options).context("--nemesis").map_err(Failure::Input)?,
    };
    (options.nemesis, options.faults.variants) = (Some(kinds), variants);
    Ok(())
}

fn parse_faults(names: &str, options: &TestOptions) -> Result<Selection> {
    let custom = options.system.custom_faults();
    Selection::parse(names, options.environment, &custom).map_err(|error| {
        let known =
            Vec::from_iter(FaultKind::ALL.map(FaultKind::name).into_iter().chain(custom.iter().map(String::as_str)));
        let mut kinds = names.split(',').filter_map(|name| name.trim().split(':').next());
        let hint = kinds.find(|name| !known.contains(name)).and_then(|name| similar(name, known.iter().copied()));
        anyhow!("{error}{}", hint.map_or(String::new(), |known| format!("; did you mean {known:?}?")))
    })
}

/// Nodes run in folders of their own, so a path must be absolute.
fn upgrade_target(text: &str) -> Result<String> {
    let Some((name, path)) = text.split_once('=') else { return Ok(text.into()) };
    ensure!(Path::new(path).is_file(), "--upgrade-to: there is no file {path:?}");
    Ok(format!("{name}={}", std::path::absolute(path)?.display()))
}

fn parse_storms(text: &str) -> Result<Storms, String> {
    let (storm, quiet) = text.split_once('/').ok_or("it must be two durations, such as 20s/10s")?;
    let millis = |text| parse_length(text).map(|length| length.as_millis() as u64);
    Ok(Storms { storm_ms: millis(storm)?, quiet_ms: millis(quiet)? })
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ScheduleFile {
    fault: Vec<WrittenFault>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct WrittenFault {
    at: String,
    duration: String,
    name: String,
    target: Option<String>,
    when: Option<Event>,
}

fn read_schedule(path: &Path, options: &TestOptions) -> Result<Vec<ExactFault>> {
    let ScheduleFile { fault: faults } = toml::from_str(&std::fs::read_to_string(path)?)?;
    ensure!(!faults.is_empty(), "it has no [[fault]]");
    let exact = |WrittenFault { at, duration, name, target, when }| -> Result<ExactFault> {
        let selection = parse_faults(&name, options)?;
        ensure!(!name.contains(','), "name exactly one fault");
        Ok(ExactFault {
            at_ms: parse_duration(&at).map_err(anyhow::Error::msg)?.as_millis() as u64,
            duration_ms: parse_length(&duration).map_err(anyhow::Error::msg)?.as_millis() as u64,
            selection,
            targets: target.map(|target| target.parse()).transpose().map_err(|problem: String| anyhow!(problem))?,
            when,
        })
    };
    (1..).zip(faults).map(|(number, fault)| exact(fault).with_context(|| format!("fault {number}"))).collect()
}
