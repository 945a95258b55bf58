//! How the supervisor returns its results. They stay in memory, so that a violation is found even if the disk is full.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Read, Seek, Write};
use std::os::fd::AsFd;

use anyhow::Result;
use rashomon_supervisor::Report;
use serde::{Deserialize, Serialize};

/// What the controller has left behind.
#[derive(Serialize, Deserialize)]
pub(super) struct ControllerOutput {
    /// As JSON; empty if the controller has failed.
    pub(super) observations: String,
    pub(super) log: String,
    /// Why the folder of the run lacks some files.
    pub(super) file_error: Option<String>,
    /// The history, if it is one of these files.
    pub(super) unwritten_history: String,
    /// Whether the initial data that it has built contains a secret. The masked copy is of no use.
    pub(super) has_secret_in_archive: bool,
}

/// Replaces the job on standard input, which is a file in memory. Standard output belongs to the user.
pub(super) fn send(output: &ControllerOutput, report: &Report) -> Result<()> {
    let mut file = File::from(io::stdin().as_fd().try_clone_to_owned()?);
    file.set_len(0)?;
    file.rewind()?;
    writeln!(file, "{}", serde_json::to_string(output)?)?;
    Ok(file.write_all(&report.to_bytes())?)
}

/// Reads the file that had the job. `None` if the supervisor has not finished.
pub(super) fn receive(mut file: File) -> Option<(ControllerOutput, Report)> {
    file.rewind().ok()?;
    let mut reader = BufReader::new(file);
    let mut output = String::new();
    reader.read_line(&mut output).ok()?;
    let mut report = Vec::new();
    reader.read_to_end(&mut report).ok()?;
    Some((serde_json::from_str(&output).ok()?, Report::from_bytes(&report)?))
}
