//! Which environment variables of this process a command gets.

use std::env;
use std::ffi::OsString;
use std::process::Command;

use crate::OWN_SECRETS;

/// What programs need to start: the user, the locale, and where runtimes find their files.
const BASIC_VARIABLES: [&str; 23] = [
    "PATH",
    "HOME",
    "USER",
    "LOGNAME",
    "TMPDIR",
    "TZ",
    "LANG",
    "LC_ALL",
    "LC_CTYPE",
    "LD_LIBRARY_PATH",
    "JAVA_HOME",
    "CLASSPATH",
    "PYTHONPATH",
    "PYENV_ROOT",
    "PYENV_VERSION",
    "VIRTUAL_ENV",
    "NODE_PATH",
    "CARGO_HOME",
    "RUSTUP_HOME",
    "RUST_BACKTRACE",
    "RUST_LIB_BACKTRACE",
    "RUST_LOG",
    "LLVM_PROFILE_FILE",
];

/// Defaults for servers. The signature of a Rust panic needs its stack, but capturing one for each ordinary error would be slow.
pub const BACKTRACE_VARIABLES: [(&str, &str); 2] = [("RUST_BACKTRACE", "1"), ("RUST_LIB_BACKTRACE", "0")];

/// What a shell or a terminal sets by itself. These differ between two commands of one user, and could change a run in virtual time.
const SESSION_VARIABLES: [&str; 8] = ["_", "PWD", "OLDPWD", "SHLVL", "COLUMNS", "LINES", "WINDOWID", "GPG_TTY"];
const SESSION_PREFIXES: [&str; 4] = ["SSH_", "TMUX", "TERM_SESSION_", "XDG_SESSION_"];

/// All variables of this process, except for [`OWN_SECRETS`] and those of the terminal session.
#[must_use]
pub fn inherited_variables() -> Vec<(OsString, OsString)> {
    let is_withheld = |name: &str| {
        let has_prefix = SESSION_PREFIXES.iter().any(|prefix| name.starts_with(prefix));
        has_prefix || SESSION_VARIABLES.contains(&name) || OWN_SECRETS.contains(&name)
    };
    env::vars_os().filter(|(name, _)| !name.to_str().is_some_and(is_withheld)).collect()
}

/// Gives the command only the basic variables of this process, such as `PATH`. Call it before setting others.
pub fn clean_environment(command: &mut Command) -> &mut Command {
    command.env_clear().envs(BASIC_VARIABLES.iter().filter_map(|name| Some((name, env::var_os(name)?))))
}

/// Gives the command all variables of this process, except for [`OWN_SECRETS`] that are not in `kept`. This is for tools
/// of the user, such as `ssh` or `cargo`, which need their own credentials and proxies.
pub fn remove_own_secrets<'a>(command: &'a mut Command, kept: &[&str]) -> &'a mut Command {
    OWN_SECRETS.iter().filter(|name| !kept.contains(name)).fold(command, |command, name| command.env_remove(name))
}

/// The variables that a text for a shell names as `$NAME` or `${NAME...}`.
pub fn named_variables(text: &str) -> impl Iterator<Item = &str> {
    text.split('$').skip(1).filter_map(|rest| {
        let rest = rest.strip_prefix('{').unwrap_or(rest);
        let name = rest.split(|c: char| !c.is_ascii_alphanumeric() && c != '_').next()?;
        name.starts_with(|c: char| !c.is_ascii_digit()).then_some(name)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variables_are_found_in_shell_commands() {
        let names: Vec<&str> = named_variables("exec $0 $MODE/x ${LOG_LEVEL:-info} $$ $(date) $").collect();
        assert_eq!(names, ["MODE", "LOG_LEVEL"]);
    }
}
