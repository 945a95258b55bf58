//! The version of a system under test. Finished runs and their violations count as long as it stays the same.

use std::collections::HashMap;
use std::fs::File;
use std::io::{self, BufRead, BufReader};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context, Result};
use rashomon_plan::Plan;
use rashomon_run::Systems;
use rashomon_run::process::{CapturedOutput, ChildRuns, command, receive_plan};
use rashomon_search::random_plan;
use serde_json::Value;

use super::Content;
use super::code_files::CodeFiles;
use crate::{TestOption, is_file};

/// Sets the versions of all combinations. This runs the `build` and the version command of their systems. `tested_version` replaces the
/// version of what the user provides: descriptions, programs and hosts.
pub(super) fn set_versions(content: &mut Content, tested_version: Option<&str>, children: &ChildRuns) -> Result<()> {
    let mut versions: HashMap<(String, Vec<String>), String> = HashMap::new();
    for combination in &mut content.combinations {
        let is_described = is_file(&combination.system);
        // Only these options can name files, and finding a version takes time.
        let names_files = |option: &&TestOption| match option.name.as_str() {
            "set" => is_described,
            name => ["binary", "hosts"].contains(&name) || name.ends_with("-command"),
        };
        let with_files = Vec::from_iter(combination.options.iter().filter(names_files).map(ToString::to_string));
        let is_from_user = is_described || !with_files.is_empty();
        let key = (combination.system.clone(), with_files);
        combination.version = match (tested_version, versions.get(&key)) {
            (Some(version), _) if is_from_user => version.to_owned(),
            (_, Some(version)) => version.clone(),
            (_, None) => {
                let plan = random_plan(&content.options[&combination.id], combination.first_seed)?;
                match content.run_timeout {
                    Some(timeout) if plan.system.abilities().definition.is_some() => {
                        version_in_child(&plan, timeout, children).context("finding the version of a system")?
                    }
                    Some(_) | None => version(&plan),
                }
            }
        };
        versions.insert(key, combination.version.clone());
        // The options only have the name of this file, but runs with other faults are other runs.
        if let Some(schedule) = &content.options[&combination.id].faults.schedule_file {
            combination.version += &format!(", schedule {:08x}", file_checksum(schedule));
        }
    }
    Ok(())
}

/// Calls [`print_version`] in a child process, because a build may hang. The runs report why it failed.
fn version_in_child(plan: &Plan, timeout: Duration, children: &ChildRuns) -> io::Result<String> {
    let output = CapturedOutput::new()?;
    let mut child = command(&["campaign", "print-version"], plan, &())?;
    child.stdout(output.writer()?).stderr(Stdio::null()).process_group(0);
    let is_known = !children.is_stopped() && children.run_within(&mut child, timeout)?.success();
    Ok(if is_known { output.read() } else { "unknown".into() })
}

/// The main function of that child: builds the system of the plan on standard input, and prints its version.
///
/// # Errors
/// The input is not a plan.
pub fn print_version(systems: &dyn Systems) -> Result<()> {
    let (plan, ()) = receive_plan(systems)?;
    // What a build creates is run, too. If it fails, each run reports that.
    let _ = plan.prepare();
    outln!("{}", version(&plan));
    Ok(())
}

/// The version of a system that is part of this program, and of the programs of the user that it runs.
fn own_version(plan: &Plan) -> String {
    // The simulation needs no other program than this one, which may be a test of the user.
    let program = rashomon_run::process::program().unwrap_or(Path::new("/proc/self/exe"));
    let own = format!("rashomon {} ({:08x})", env!("CARGO_PKG_VERSION"), file_checksum(program));
    if plan.programs.is_empty() {
        return own;
    }
    let mut files = CodeFiles::default();
    for program in plan.programs.values() {
        files.add_named(&program.to_string_lossy(), Path::new("."));
    }
    let checksums = Vec::from_iter(files.search().0.iter().map(|file| file_checksum(file)));
    format!("{own}, files {:08x}", crc32fast::hash(format!("{checksums:?}").as_bytes()))
}

/// The version of a system that is built: what its program reports, and a checksum of the files that the user provides.
#[must_use]
pub fn version(plan: &Plan) -> String {
    let Some(Value::Object(mut description)) = plan.system.saved().get("description").cloned() else {
        return own_version(plan);
    };
    let programs = plan.system.abilities().installation.and_then(|installation| installation.programs(plan));
    let reported = programs.as_ref().and_then(|programs| programs.split_once(", ")).map(|(version, _)| version);

    let mut files = CodeFiles::default();
    plan.programs.values().for_each(|program| files.add_file(program));
    for (_, command) in plan.hosts.iter().flat_map(|hosts| hosts.commands.all()) {
        files.add_named(command, Path::new("."));
    }
    // Without its paths, the description is the same on every machine.
    description.remove("about");
    let folder = description.remove("folder");
    let folder = folder.as_ref().and_then(Value::as_str).map(Path::new);
    if let Some(folder) = folder {
        files.add_folder(folder);
        files.add_search_paths();
        for (field, value) in &description {
            for text in texts(value) {
                files.add_named(text, folder);
                if ["process", "client", "setup", "ready", "leader"].contains(&field.as_str()) {
                    files.add_programs(text);
                }
            }
        }
        plan.settings.as_map().values().for_each(|value| files.add_named(value, folder));
    }

    let (files, is_complete) = files.search();
    let relative = |file: &Path| folder.and_then(|folder| file.strip_prefix(folder).ok()).map(Path::to_owned);
    let mut checksums: Vec<_> = files.iter().map(|file| (relative(file), file_checksum(file))).collect();
    checksums.sort();
    let checksum = crc32fast::hash(format!("{}{checksums:?}", Value::Object(description)).as_bytes());
    let warning = if is_complete { "" } else { " (too many to read all: use --tested-version)" };
    match reported {
        Some(reported) if files.is_empty() => reported.to_owned(),
        Some(reported) => format!("{reported}, files {checksum:08x}{warning}"),
        None if programs.is_none() && folder.is_none() && files.is_empty() => "not installed".into(),
        None => format!("files {checksum:08x}{warning}"),
    }
}

/// All strings in a value.
fn texts(value: &Value) -> Vec<&str> {
    match value {
        Value::String(text) => vec![text],
        Value::Array(values) => values.iter().flat_map(texts).collect(),
        Value::Object(fields) => fields.values().flat_map(texts).collect(),
        Value::Null | Value::Bool(_) | Value::Number(_) => Vec::new(),
    }
}

/// The checksum of as much of the file as can be read.
fn file_checksum(path: &Path) -> u32 {
    let mut checksum = crc32fast::Hasher::new();
    if let Ok(mut file) = File::open(path).map(|file| BufReader::with_capacity(1 << 16, file)) {
        while let Ok(bytes @ [_, ..]) = file.fill_buf() {
            let length = bytes.len();
            checksum.update(bytes);
            file.consume(length);
        }
    }
    checksum.finalize()
}
