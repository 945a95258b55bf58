//! Which options the user has typed. One that does not apply is an error: a command that ignored it would answer
//! another question than the user has asked.

use anyhow::{Result, bail};
use clap::parser::ValueSource;
use clap::{ArgMatches, Args, Command, FromArgMatches};

/// The options on the command line, by the names of their fields with dashes.
///
/// Flatten it into the arguments of a command as their first field: clap removes each value that it has read.
#[derive(Default)]
pub(super) struct GivenOptions(Vec<String>);

impl GivenOptions {
    pub(super) fn contains(&self, option: &str) -> bool {
        self.0.iter().any(|given| given == option)
    }

    /// Fails if one of the options was given. `subject` follows "does not apply to".
    pub(super) fn reject(&self, options: &[&str], subject: &str) -> Result<()> {
        match options.iter().find(|option| self.contains(option)) {
            Some(option) => bail!("--{option} does not apply to {subject}: leave it out"),
            None => Ok(()),
        }
    }
}

impl FromArgMatches for GivenOptions {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let ids = matches.ids().map(clap::Id::as_str);
        let given = ids.filter(|id| matches.value_source(id) == Some(ValueSource::CommandLine));
        Ok(Self(given.map(|id| id.replace('_', "-")).collect()))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

impl Args for GivenOptions {
    fn augment_args(command: Command) -> Command {
        command
    }

    fn augment_args_for_update(command: Command) -> Command {
        command
    }
}
