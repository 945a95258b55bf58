//! Finds the scripts of a description that can't work as they were saved. Otherwise their failure would count as a bug of the system.

use std::path::Path;

use rashomon_input::{check_program, check_shell_script};

use crate::Description;

const SHELLS: [&str; 3] = ["sh", "bash", "dash"];

impl Description {
    /// Checks the scripts that commands name by a path such as `./start.sh`.
    pub(crate) fn check_scripts(&self) -> Result<(), String> {
        self.check_files_of_upgrade()?;
        let of_nodes = self.commands_of_nodes();
        of_nodes.iter().chain(self.commands_in_folder()).try_for_each(|command| self.check_scripts_of(command))
    }

    /// A node that can't start after a deploy would count as a crash. Another word than a path may be anything.
    fn check_files_of_upgrade(&self) -> Result<(), String> {
        let exists = |word: &String| is_in_project(word) && Path::new(&self.resolve(word.clone())).exists();
        let mut programs = self.upgrade.iter().flat_map(|release| &release.programs);
        match programs.find(|(old, new)| exists(old) && is_in_project(new) && !new.contains("{{") && !exists(new)) {
            Some((_, new)) => Err(format!("in [upgrade]: programs has {new:?}, but there is no such file")),
            None => Ok(()),
        }
    }

    /// Checks the script that the build starts, if it begins with one.
    pub(crate) fn check_build_script(&self) -> Result<(), String> {
        self.build.as_deref().map_or(Ok(()), |line| self.check_scripts_of(&words(line)))
    }

    fn check_scripts_of(&self, command: &[String]) -> Result<(), String> {
        let Some((program, arguments)) = command.split_first() else { return Ok(()) };
        let is_shell = program.rsplit('/').next().is_some_and(|name| SHELLS.contains(&name));
        match arguments {
            [option, line, ..] if is_shell && option == "-c" => self.check_scripts_of(&words(line)),
            _ if is_shell => match arguments.iter().find(|word| !word.starts_with('-')) {
                Some(script) if is_in_project(script) => check_shell_script(Path::new(&self.resolve(script.clone()))),
                Some(_) | None => Ok(()),
            },
            _ if is_in_project(program) => check_program(Path::new(&self.resolve(program.clone()))),
            _ => Ok(()),
        }
    }
}

/// Other words may be names of installed programs, or paths in an image.
fn is_in_project(word: &str) -> bool {
    word.starts_with("./") || word.starts_with("../")
}

/// Good enough to find the first program of a shell command.
fn words(line: &str) -> Vec<String> {
    line.split_whitespace().skip_while(|word| *word == "exec").map(String::from).collect()
}
