//! The options that choose faults, and the file with an exact schedule.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, anyhow, bail, ensure};
use rashomon_core::KernelBehaviors;
use rashomon_input::{MAX_CONFIG_BYTES, read_toml};
use rashomon_nemesis::{Event, FaultKind, Selection};
use rashomon_plan::{FaultInFile, TestOptions};
use rashomon_system::{ExclusionReason, FaultSettings, FaultTarget, FaultTrigger};
use serde::Deserialize;

use super::deserialize::parsed;
use super::{Length, Millis, UpTo, did_you_mean, given};

/// The options that choose faults.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
#[cfg_attr(feature = "clap", derive(clap::Args), command(next_help_heading = "Faults"))]
pub struct FaultArgs {
    /// Faults to inject, such as kill,pause (`rashomon list faults`)
    ///
    /// A fault can have parameters, as in packet:delay=50ms. You can also write `all` or `none`.
    /// The default is partition,kill,pause. With --simulate, the seed chooses the faults.
    #[cfg_attr(feature = "clap", arg(long, help_heading = None, value_name = "FAULTS"))]
    pub nemesis: Option<String>,
    /// Fault kinds to leave out, such as power,disk [default: those that can't work on this machine]
    ///
    /// Faults that you ask for with --nemesis, --schedule or --scenario are never left out by default.
    #[cfg_attr(feature = "clap", arg(long, value_name = "FAULTS"))]
    pub without_faults: Option<String>,
    /// How faults and requests are combined, such as relay (`rashomon list scenarios`) [default: timed; with --simulate, the seed chooses]
    #[cfg_attr(feature = "clap", arg(long, value_name = "NAME"))]
    pub scenario: Option<String>,
    /// Nodes to target: any, leader, one, minority, majority, all, rolling (one after the other), clients (their links), or a role of the system [default: any]
    #[cfg_attr(feature = "clap", arg(long, value_name = "NODES"))]
    #[serde(deserialize_with = "parsed")]
    pub fault_target: Option<FaultTarget>,
    /// Duration of each fault [default: 1.5s to 3.5s, or that of the system]
    #[cfg_attr(feature = "clap", arg(long, value_name = "DURATION"))]
    #[serde(deserialize_with = "parsed")]
    pub fault_duration: Option<Length>,
    /// Time without faults before each fault [default: a quarter to half of --fault-duration if that is given; otherwise 0.7s to 1.5s, or that of the system]
    #[cfg_attr(feature = "clap", arg(long, value_name = "DURATION"))]
    #[serde(deserialize_with = "parsed")]
    pub fault_gap: Option<Millis>,
    /// Event that each fault waits for: log:TEXT, leader-change, serving, sync, and with --simulate large-sync, metadata-sync, after-sync, after-burst, after-response, code:FUNCTION or a hold such as hold:file; with FAULT= in front, only that kind of fault waits
    #[cfg_attr(feature = "clap", arg(long, value_name = "[FAULT=]EVENT"))]
    #[serde(deserialize_with = "parsed")]
    pub fault_when: Option<FaultTrigger>,
    /// Maximum number of faults at the same time, 1 to 8 [default: 1]
    #[cfg_attr(feature = "clap", arg(long, value_name = "N"))]
    #[serde(deserialize_with = "parsed")]
    pub fault_overlap: Option<UpTo<8>>,
    /// TOML file with the exact faults and their times, instead of random ones
    #[cfg_attr(feature = "clap", arg(long, value_name = "FILE"))]
    pub schedule: Option<PathBuf>,
    /// Upgrade one node after the other under load, to this version or to another program
    #[cfg_attr(feature = "clap", arg(long, value_name = "VERSION|NAME=PATH"))]
    pub upgrade_to: Option<String>,
    /// Partitions also cut off the clients of a node, not only the node: clients only reach the servers on their side
    #[cfg_attr(feature = "clap", arg(long))]
    pub partition_clients: bool,
    /// Rare behavior of Linux in virtual time: all, none, or some of split-segments, joined-segments, small-buffers, full-backlog, spurious-wakeups, random-listener, many-cores [default: random]
    #[cfg_attr(feature = "clap", arg(long, value_name = "LIST"))]
    #[serde(deserialize_with = "parsed")]
    pub kernel_behavior: Option<KernelBehaviors>,
}

impl FaultArgs {
    /// Adds the faults to the other options.
    pub(super) fn apply(&self, options: TestOptions) -> Result<TestOptions> {
        self.check_conflicts()?;
        let faults = FaultSettings {
            roles_without_files: Vec::new(),
            forces_stops: false,
            target: self.fault_target.clone().unwrap_or_default(),
            duration_ms: self.fault_duration.map(|Length(ms)| ms),
            gap_ms: self.fault_gap.map(|Millis(ms)| ms),
            cuts_clients: self.partition_clients,
            variants: Vec::new(),
            when: self.fault_when.clone(),
            overlap: self.fault_overlap.map(|UpTo(overlap)| overlap),
            schedule_file: self.schedule.clone(),
            upgrade_to: self.upgrade_to.as_deref().map(upgrade_target).transpose()?,
        };
        let mut options = TestOptions { faults, kernel: self.kernel_behavior.clone(), ..options };
        options.scenario.clone_from(&self.scenario);
        if let Some(names) = &self.without_faults {
            let Selection { kinds, variants } = parse_faults(names, &options).context("--without-faults")?;
            ensure!(
                variants.is_empty(),
                "--without-faults only takes whole fault kinds: use --nemesis to choose variants"
            );
            options.excluded_faults.add(&kinds, &ExclusionReason::Requested);
        }
        if let Some(names) = &self.nemesis {
            let is_simulated = !options.environment.runs_in_real_time();
            options.has_all_faults = names.trim() == "all" && is_simulated && self.upgrade_to.is_none();
            let selection = select_faults(names, &options)?;
            options.nemesis = Some(selection.kinds);
            options.faults.variants = selection.variants;
        }
        if let Some(path) = &self.schedule {
            let faults = read_schedule(path, &options).with_context(|| format!("--schedule {}", path.display()));
            options.exact_faults = faults?;
            let kinds = options.exact_faults.iter().flat_map(|fault| &fault.selection.kinds);
            options.nemesis =
                Some(FaultKind::ALL.into_iter().filter(|kind| kinds.clone().any(|used| used == kind)).collect());
        } else if self.upgrade_to.is_some() {
            let kinds = options.nemesis.get_or_insert_default();
            *kinds =
                FaultKind::ALL.into_iter().filter(|kind| kinds.contains(kind) || *kind == FaultKind::Upgrade).collect();
        }
        self.check_has_faults(&options)?;
        Ok(options)
    }

    /// The given options for the targets and the times of random faults.
    fn random_fault_options(&self) -> Vec<&'static str> {
        given([
            ("scenario", self.scenario.is_some()),
            ("fault-target", self.fault_target.is_some()),
            ("fault-duration", self.fault_duration.is_some()),
            ("fault-gap", self.fault_gap.is_some()),
            ("fault-when", self.fault_when.is_some()),
            ("fault-overlap", self.fault_overlap.is_some()),
        ])
    }

    /// A schedule leaves nothing to the options for random faults.
    fn check_conflicts(&self) -> Result<()> {
        let for_random_faults = [given([("nemesis", self.nemesis.is_some())]), self.random_fault_options()].concat();
        if let (Some(_), Some(option)) = (&self.schedule, for_random_faults.first()) {
            bail!("--schedule cannot be used with --{option}");
        }
        Ok(())
    }

    fn check_has_faults(&self, options: &TestOptions) -> Result<()> {
        let Some(option) = self.random_fault_options().first().copied() else { return Ok(()) };
        let has_no_faults = match &options.nemesis {
            Some(kinds) => kinds.is_empty(),
            // For example, on hosts without a driver.
            None => options.all_faults().is_ok_and(|kinds| kinds.is_empty()),
        };
        ensure!(
            !has_no_faults,
            "--{option} does not apply to a run without faults: leave it out, or choose faults with --nemesis"
        );
        Ok(())
    }
}

/// The faults of `--nemesis`.
fn select_faults(names: &str, options: &TestOptions) -> Result<Selection> {
    match names.trim() {
        "all" => Ok(Selection { kinds: options.all_faults()?, variants: Vec::new() }),
        _ => parse_faults(names, options).context("--nemesis"),
    }
}

fn parse_faults(names: &str, options: &TestOptions) -> Result<Selection> {
    let custom = options.system.custom_faults();
    Selection::parse(names, &custom).map_err(|error| {
        let known =
            Vec::from_iter(FaultKind::ALL.map(FaultKind::name).into_iter().chain(custom.iter().map(String::as_str)));
        let mut kinds = names.split(',').filter_map(|name| name.trim().split(':').next());
        let unknown = kinds.find(|name| !known.contains(name));
        anyhow!("{error}{}", unknown.map_or(String::new(), |name| did_you_mean(name, known)))
    })
}

/// Nodes run in folders of their own, so a path must be absolute.
fn upgrade_target(text: &str) -> Result<String> {
    let Some((name, path)) = text.split_once('=') else { return Ok(text.into()) };
    ensure!(Path::new(path).is_file(), "--upgrade-to: there is no file {path:?}");
    Ok(format!("{name}={}", std::path::absolute(path)?.display()))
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

fn read_schedule(path: &Path, options: &TestOptions) -> Result<Vec<FaultInFile>> {
    let ScheduleFile { fault: faults } = toml::from_str(&read_toml(path, MAX_CONFIG_BYTES)?)?;
    ensure!(!faults.is_empty(), "it has no [[fault]]");
    let exact = |WrittenFault { at, duration, name, target, when }| -> Result<FaultInFile> {
        let selection = parse_faults(&name, options)?;
        ensure!(!name.contains(','), "name exactly one fault");
        Ok(FaultInFile {
            at_ms: at.parse::<Millis>().map_err(anyhow::Error::msg)?.0,
            duration_ms: duration.parse::<Length>().map_err(anyhow::Error::msg)?.0,
            selection,
            target,
            when,
        })
    };
    (1..).zip(faults).map(|(number, fault)| exact(fault).with_context(|| format!("fault {number}"))).collect()
}
