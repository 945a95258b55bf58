//! The environment variables that are part of the version under test.
//!
//! Nothing shows which variables a program reads. So all that it gets count, except for those that differ between two jobs
//! that test the same thing.

use std::collections::BTreeMap;
use std::env;

use crate::inherited_variables;
use crate::secrets::{is_secret_name, password_parameter, url_password};

/// The basic variables that change what programs do. The loaded files show the effect of `PATH`.
const RUNTIME_VARIABLES: [&str; 11] = [
    "TZ",
    "LANG",
    "LC_ALL",
    "LC_CTYPE",
    "LD_LIBRARY_PATH",
    "JAVA_HOME",
    "CLASSPATH",
    "PYTHONPATH",
    "PYENV_VERSION",
    "NODE_PATH",
    "RUST_LOG",
];
/// These describe the machine, the login or the job.
const MACHINE_VARIABLES: &[&str] = &[
    "PATH",
    "HOME",
    "USER",
    "LOGNAME",
    "HOSTNAME",
    "PWD",
    "TMPDIR",
    "TMP",
    "TEMP",
    "SHELL",
    "MAIL",
    "TERM",
    "COLORTERM",
    "LS_COLORS",
    "DISPLAY",
    "STY",
    "WINDOW",
    "BASH_ENV",
    "MAKEFLAGS",
    "MFLAGS",
    "INVOCATION_ID",
    "JOURNAL_STREAM",
    "ImageVersion",
    "NODE_NAME",
    "NODE_LABELS",
    "STAGE_NAME",
    "EXECUTOR_NUMBER",
    "SHARD",
    "SHARD_INDEX",
    "LLVM_PROFILE_FILE",
];
/// The variables of CI servers, schedulers, terminals and Rashomon.
const JOB_PREFIXES: &[&str] = &[
    "CI_",
    "GITLAB_",
    "GITHUB_",
    "ACTIONS_",
    "RUNNER_",
    "STATS_",
    "CIRCLE_",
    "BUILDKITE_",
    "TRAVIS_",
    "BITBUCKET_",
    "CODEBUILD_",
    "JENKINS_",
    "HUDSON_",
    "WORKSPACE",
    "BUILD_",
    "JOB_",
    "RUN_",
    "AGENT_",
    "SYSTEM_",
    "SLURM",
    "AWS_",
    "ECS_",
    "CLOUD_RUN_",
    "KUBERNETES_",
    "POD_",
    "SYSTEMD_",
    "MEMORY_PRESSURE_",
    "SUDO_",
    "XDG_",
    "DBUS_",
    "TERM_",
    "GNOME_",
    "KONSOLE_",
    "KITTY_",
    "VSCODE_",
    "WSL_",
    "WT_",
    "RASHOMON_",
];
/// If the user passes a variable of a job by its name, it counts unless it ends like this.
const JOB_ID_SUFFIXES: [&str; 5] = ["_ID", "_INDEX", "_NUMBER", "_NUM", "_ATTEMPT"];

/// The variables that count for programs which get the `named` ones, or all. The values contain no secrets, and are the same in
/// another checkout.
#[must_use]
pub fn tested_variables(named: &[String], inherits_all: bool) -> BTreeMap<String, String> {
    let mut tested = BTreeMap::new();
    for (name, value) in inherited_variables() {
        let name = name.to_string_lossy().into_owned();
        let is_of_job = JOB_PREFIXES.iter().any(|prefix| name.starts_with(prefix));
        let counts = if named.contains(&name) {
            !(is_of_job && JOB_ID_SUFFIXES.iter().any(|suffix| name.ends_with(suffix)))
        } else {
            RUNTIME_VARIABLES.contains(&name.as_str()) || (inherits_all && !is_of_job)
        };
        if counts && !MACHINE_VARIABLES.contains(&name.as_str()) && !is_secret_name(&name) {
            tested.insert(name, portable(&value.to_string_lossy()));
        }
    }
    tested
}

/// The value without the password of a URL or a connection string, and with `.` for the working directory.
fn portable(value: &str) -> String {
    let value = match url_password(value) {
        Some(password) => value.replace(&format!(":{password}@"), "@"),
        None => value.to_owned(),
    };
    let value = match password_parameter(&value) {
        Some(password) => value.replace(&format!("={password}"), "="),
        None => value,
    };
    match env::current_dir() {
        Ok(folder) if folder.parent().is_some() => value.replace(&*folder.to_string_lossy(), "."),
        Ok(_) | Err(_) => value,
    }
}
