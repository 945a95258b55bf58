//! Prints the logs of the nodes, for `--log-stderr`, `--log-net-send` and `--log-net-recv`.

use std::fs::File;
use std::io::{self, BufRead, BufReader};
use std::path::Path;

use anyhow::{Context, Result};
use rashomon_core::NodeId;
use rashomon_store::results::FoundResults;
use rashomon_verdict::printable;

/// Prints the wanted lines of the run in this folder, or of the runs that the search in it has kept. `names` are those in messages.
pub(super) fn print(folder: &Path, names: &[String], is_wanted: impl Fn(&str) -> bool) -> Result<()> {
    if folder.join("nodes").is_dir() {
        return print_run(folder, names, &is_wanted);
    }
    let runs = FoundResults::search(folder).with_context(|| format!("reading {}", folder.display()))?.runs;
    if runs.is_empty() {
        errln!("no logs were kept: --test-count only keeps those of runs that fail");
    }
    for run in runs {
        errln!("logs of {}:", run.display());
        print_run(&run, names, &is_wanted)?;
    }
    Ok(())
}

fn print_run(run: &Path, names: &[String], is_wanted: &impl Fn(&str) -> bool) -> Result<()> {
    for (number, name) in (1..).zip(names) {
        let path = run.join(format!("nodes/{}/node.log", NodeId(number)));
        // A run may fail before it has started all nodes.
        if path.is_file() {
            print_log(&path, name, is_wanted).with_context(|| format!("reading {}", path.display()))?;
        }
    }
    Ok(())
}

fn print_log(path: &Path, name: &str, is_wanted: &impl Fn(&str) -> bool) -> io::Result<()> {
    for bytes in BufReader::new(File::open(path)?).split(b'\n') {
        let bytes = bytes?;
        let line = String::from_utf8_lossy(&bytes);
        if is_wanted(&line) {
            errln!("{name}: {}", printable(&line));
        }
    }
    Ok(())
}
