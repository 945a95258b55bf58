//! Writes sample reports from generated runs, to view the report without running a cluster.
//!
//!     cargo run -p rashomon-report --example sample -- target/samples
//!
//! The samples are always the same.

mod locks;
mod messages;
mod run;
mod samples;

use std::error::Error;
use std::path::PathBuf;

use rashomon_report::{ReportInput, TerminalOptions, render, terminal_summary};

fn main() -> Result<(), Box<dyn Error>> {
    let folder = PathBuf::from(std::env::args_os().nth(1).ok_or("usage: sample FOLDER")?);
    for sample in samples::all()? {
        let folder = folder.join(sample.name);
        std::fs::create_dir_all(&folder)?;
        let input = ReportInput {
            title: "raft register",
            verdict: &sample.verdict,
            history: &sample.history,
            plan: &sample.plan,
            links: &sample.links,
            events: None,
            lamport: sample.lamport.as_ref(),
            lease_ttl: sample.lease_ttl,
            rounds: &[],
        };
        let page = folder.join("report.html");
        std::fs::write(&page, render(&input))?;
        std::fs::write(folder.join("verdict.json"), serde_json::to_vec_pretty(&sample.verdict)?)?;
        let page = page.display().to_string();
        let options = TerminalOptions { color: false, columns: 90, is_verbose: true, paths: &[("report", &page)] };
        println!("{}", terminal_summary(&sample.verdict, &[], &options));
    }
    Ok(())
}
