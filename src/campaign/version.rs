//! The version of a system under test. Finished runs and their violations count as long as it stays the same.

use std::collections::HashMap;
use std::fs::File;
use std::io::{self, BufRead, BufReader};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context, Result};
use rashomon_campaign::{CampaignFile, Combination, is_file};
use rashomon_plan::Plan;
use serde_json::Value;

use super::code_files::CodeFiles;
use super::run::Messages;
use crate::systems;
use rashomon_run::process::{ChildRuns, version_command};

/// Sets the versions of all combinations. This runs the `build` and the version command of their systems. `tested_version` replaces the
/// version of what the user provides: descriptions, programs and hosts.
pub(crate) fn set_versions(
    file: &mut CampaignFile,
    file_folder: &Path,
    tested_version: Option<&str>,
    children: &ChildRuns,
) -> Result<()> {
    let mut versions: HashMap<Vec<String>, String> = HashMap::new();
    for combination in &mut file.combinations {
        let is_described = is_file(&combination.system);
        // Only these options can name files, and finding a version takes time.
        let with_files = combination.options.iter().filter(|option| match option.name.as_str() {
            "set" => is_described,
            name => ["binary", "hosts"].contains(&name) || name.ends_with("-command"),
        });
        let mut key = vec![combination.system.clone()];
        key.extend(with_files.map(ToString::to_string));
        combination.version = match (tested_version, versions.get(&key)) {
            (Some(version), _) if is_described || key.len() > 1 => version.to_owned(),
            (_, Some(version)) => version.clone(),
            _ if systems::restore(&combination.system.as_str().into()).is_ok() => own_version(),
            _ => version_in_child(combination, file_folder, file.run_timeout, children)
                .context("finding the version of a system")?,
        };
        versions.insert(key, combination.version.clone());
    }
    Ok(())
}

/// Calls [`version`] in a child process, because a build may hang. The runs report why it failed.
fn version_in_child(
    combination: &Combination,
    file_folder: &Path,
    timeout: Duration,
    children: &ChildRuns,
) -> io::Result<String> {
    let options = combination.test_options(file_folder, &crate::BuiltInSystems);
    let plan = options.map(|options| rashomon_search::random_plan(&options, combination.first_seed));
    let Ok(Ok(plan)) = plan else { return Ok("unknown".into()) };
    let mut output = Messages::new()?;
    let mut child = version_command(&plan)?;
    child.stdout(output.writer()?).stderr(Stdio::null()).process_group(0);
    let is_known = !children.is_stopped() && children.run_within(&mut child, timeout)?.success();
    Ok(if is_known { output.read() } else { "unknown".into() })
}

/// The version of our own systems. They are part of this program.
fn own_version() -> String {
    format!("rashomon {} ({:08x})", env!("CARGO_PKG_VERSION"), file_checksum(Path::new("/proc/self/exe")))
}

/// Builds the system, and returns its version: what its program reports, and a checksum of the files that the user provides.
pub(crate) fn version(plan: &Plan) -> String {
    let Value::Object(mut description) = plan.system.saved()["description"].take() else { return own_version() };
    // What a build creates is run, too. If it fails, each run reports that.
    let _ = plan.prepare();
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

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    fn default_plan(system: impl AsRef<Path>) -> Plan {
        let system = systems::find(system.as_ref().to_str().unwrap()).unwrap();
        rashomon_plan::TestOptions::new(system).plan(1).unwrap()
    }

    const DESCRIPTION: &str = r#"
        name = "kv"
        protocol = "process"
        workloads = ["register"]
        port = 1
        build = "cat ../source/input > generated; date +%N > build.out"
        command = ["./start", "--config=../etc/options", "./generated"]
        client = ["true", "../client/main.py"]
        leader = ["true", "../leader/query"]
        setup = [{ command = ["true", "../setup/schema"] }]
    "#;
    /// Files that are run, or that decide what is run.
    const COVERED: [&str; 10] = [
        "source/input",
        "kv/imported.py",
        "kv/package/module.js",
        "kv/config.json",
        "etc/options",
        "client/main.py",
        "client/protocol.py",
        "leader/query",
        "setup/schema",
        "server/main.rb",
    ];
    const IGNORED: [&str; 7] = [
        "kv/campaign.log",
        "kv/nightly.toml",
        "kv/.git/hook.sh",
        "kv/results/kv-set/1/nodes/n1/data/server.conf",
        "kv/results/history.json",
        "kv/__pycache__/imported.pyc",
        "unrelated/main.py",
    ];

    fn write(folder: &Path, file: &str, text: &str) {
        let path = folder.join(file);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }

    fn project() -> tempfile::TempDir {
        let folder = tempfile::tempdir().unwrap();
        COVERED.iter().for_each(|file| write(folder.path(), file, "first"));
        write(folder.path(), "kv/kv.toml", DESCRIPTION);
        write(folder.path(), "kv/start", "#!/bin/sh\nexec ruby \"$(dirname $0)/../server/main.rb\"");
        fs::set_permissions(folder.path().join("kv/start"), std::os::unix::fs::PermissionsExt::from_mode(0o755))
            .unwrap();
        write(folder.path(), "kv/results/kv-set/1/plan.json", "{}");
        folder
    }

    #[test]
    fn the_version_changes_with_every_file_that_is_run_and_with_no_other() {
        let version_in = |folder: &Path| version(&default_plan(folder.join("kv/kv.toml")));
        let folder = project();
        let first = version_in(folder.path());
        assert_eq!(version_in(project().path()), first, "on another machine");
        IGNORED.iter().for_each(|file| write(folder.path(), file, "[[runs]]"));
        assert_eq!(version_in(folder.path()), first, "after a build and a campaign");
        for file in COVERED {
            write(folder.path(), file, "second");
            assert_ne!(version_in(folder.path()), first, "{file}");
            write(folder.path(), file, "first");
        }
        assert_eq!(version_in(folder.path()), first);
    }

    #[test]
    fn the_version_covers_folders_that_a_template_or_an_absolute_path_names() {
        let folder = project();
        let words = format!(r#""../bin/server-{{{{ node }}}}", "PYTHONPATH={}/lib""#, folder.path().display());
        write(folder.path(), "kv/kv.toml", &DESCRIPTION.replace(r#""./generated""#, &words));
        let current = || version(&default_plan(folder.path().join("kv/kv.toml")));
        for file in ["bin/server-1", "lib/store.py"] {
            write(folder.path(), file, "#!first");
            let first = current();
            write(folder.path(), file, "#!second");
            assert_ne!(current(), first, "{file}");
        }
    }

    #[test]
    fn programs_that_report_the_same_version_differ_in_their_checksum() {
        let folder = tempfile::tempdir().unwrap();
        let version_with = |name: &str| {
            write(folder.path(), name, &format!("#!/bin/sh\necho etcd Version: 3.4.23 # {name}"));
            let program = folder.path().join(name);
            fs::set_permissions(&program, std::os::unix::fs::PermissionsExt::from_mode(0o755)).unwrap();
            version(&Plan { programs: [("etcd".into(), program.clone())].into(), ..default_plan("etcd") })
        };
        assert_ne!(version_with("first"), version_with("second"));
    }
}
