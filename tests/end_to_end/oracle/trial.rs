//! Runs the commands of one combination, and collects the events of the server.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{io, thread};

use super::INVALID;
use super::combination::{Combination, Defect, Usage, Workload};
use super::truth::{Truth, truth};
use crate::rashomon::{CommandOutput, Finish, rashomon, read_json, split};

const EVENTS: &str = "oracle/events";
/// Enough for each kind of variation.
const KEPT_TEST_RUNS: u32 = 21;

/// The folder of one combination.
pub(super) struct Trial {
    pub(super) folder: PathBuf,
}

/// One command, and what the server did meanwhile.
pub(super) struct Observation {
    pub(super) arguments: String,
    pub(super) output: CommandOutput,
    pub(super) events: String,
    pub(super) truth: Truth,
}

impl Trial {
    pub(super) fn new(programs: &Path, number: u64) -> Self {
        let folder = programs.join(number.to_string());
        fs::create_dir_all(folder.join("oracle")).unwrap();
        // Unlike a file, a named pipe is also writable in a read-only volume.
        Command::new("mkfifo").arg(folder.join(EVENTS)).finish().expect_code(0);
        Self { folder }
    }

    /// Returns the command whose verdict counts.
    pub(super) fn run(&self, combination: &Combination) -> Observation {
        match combination.usage {
            Usage::Test => self.observe(combination, combination.arguments()),
            Usage::KnownFinding => self.run_with_known_finding(combination),
            Usage::RegressionTest => self.run_regression_test(combination),
        }
    }

    fn run_with_known_finding(&self, combination: &Combination) -> Observation {
        let other_defect = if combination.workload == Workload::Commands {
            fs::write(self.folder.join("minor-test-fails"), "").unwrap();
            Defect::None
        } else if combination.defect == Defect::Aborts {
            Defect::Exits
        } else {
            Defect::Aborts
        };
        let earlier = combination.single_run_with(other_defect);
        let found = self.observe(&earlier, earlier.arguments());
        if found.output.code != Some(INVALID) {
            return found;
        }
        let known = self.known_option();
        self.observe(combination, format!("{} {known}", combination.arguments()))
    }

    /// A correct server stands for the fix of a defect.
    fn run_regression_test(&self, combination: &Combination) -> Observation {
        let defect = if combination.defect == Defect::None { Defect::LosesOld } else { combination.defect };
        let earlier = combination.single_run_with(defect);
        let found = self.observe(&earlier, earlier.arguments());
        if found.output.code != Some(INVALID) {
            return found;
        }
        // A known finding that does not name the test must not silence it.
        let known = self.known_option();
        let (kept, _) =
            self.execute(&earlier, "keep results/latest kept.toml --allow-commands --threads 1 --time-budget 10s");
        // On a busy machine, the budget may end before the test is measured. It is still saved, but has over 100 runs.
        assert!(self.folder.join("kept.toml").exists(), "{kept}");
        self.observe(combination, format!("test kept.toml --count {KEPT_TEST_RUNS} --threads 1 {known}"))
    }

    pub(super) fn last_verdict(&self) -> serde_json::Value {
        read_json(&self.folder.join("results/latest/verdict.json"))
    }

    /// Lists the failures of the last run as known findings.
    fn known_option(&self) -> &'static str {
        let verdict = self.last_verdict();
        let failures = verdict["failures"].as_array().into_iter().flatten();
        let entries = failures.map(|failure| format!("{{ signature = {}, link = 'T-1' }}", failure["signature"]));
        fs::write(self.folder.join("known.toml"), format!("known = [{}]", Vec::from_iter(entries).join(", "))).unwrap();
        "--known known.toml"
    }

    fn observe(&self, combination: &Combination, arguments: String) -> Observation {
        let (output, events) = self.execute(combination, &arguments);
        Observation { truth: truth(combination, &events), arguments, output, events }
    }

    /// Also returns the events.
    fn execute(&self, combination: &Combination, arguments: &str) -> (CommandOutput, String) {
        combination.write_files(&self.folder);
        let mut command = rashomon(&split(arguments));
        command.current_dir(&self.folder).env("XDG_CACHE_HOME", self.folder.with_file_name("cache"));
        let pipe = self.folder.join(EVENTS);
        // Without this writer, the pipe would end whenever all nodes are down.
        let writer = File::options().read(true).write(true).open(&pipe).unwrap();
        let reader = File::open(pipe).unwrap();
        let events = thread::spawn(|| io::read_to_string(reader).unwrap());
        let output = command.finish();
        drop(writer);
        (output, events.join().unwrap())
    }
}
