//! Runs many simulated runs: `cargo run --release -p example-raft-rs -- COUNT [FIRST_SEED] [reads=trusting]`.

use std::process::ExitCode;
use std::sync::atomic::AtomicBool;

use example_raft_rs::TikvRaft;
use rashomon::search::old_swarm::{SwarmOptions, run_all};
use rashomon::{Settings, SystemRef, TestOptions};

fn main() -> ExitCode {
    let args: Vec<String> = std::env::args().skip(1).collect();
    let number = |position: usize, default| args.get(position).and_then(|arg| arg.parse().ok()).unwrap_or(default);
    let settings = args.iter().filter_map(|arg| arg.split_once('=')).map(|(name, value)| (name.into(), value.into()));
    let settings: Settings = settings.collect();
    let options = TestOptions { settings, ..TestOptions::new(SystemRef::new(TikvRaft)).simulated() };
    let swarm = SwarmOptions { count: number(0, 1000), keep_going: true, threads: None };
    match run_all(&options, number(1, 1), &swarm, &AtomicBool::new(false), |_| ()) {
        Ok(report) => {
            println!("{} runs in {:.1} s, {} invalid", report.runs, report.seconds, report.violations.len());
            println!("operations (ok, fail, info): {:?}; faults: {}", report.coverage.operations(), report.faults);
            for (seed, finding) in report.violations.iter().take(5) {
                println!("seed {seed}: {}: {}: {}", finding.check, finding.kind, finding.text);
            }
            ExitCode::from(u8::from(!report.violations.is_empty()))
        }
        Err(error) => {
            eprintln!("{error:#}");
            ExitCode::from(255)
        }
    }
}
