//! Where a process comes from. This separates the workers of a server from its helpers.

use std::fs;

use serde::{Deserialize, Serialize};

/// The program of a process, and the state of its parent at the fork.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Origin {
    /// The file name of its executable. For a script, that is the interpreter.
    pub executable: String,
    /// Whether it has loaded no program since the fork. Equal executables show less: all Python scripts have the same one.
    pub is_copy_of_parent: bool,
    /// Whether an ancestor had called `accept` before the fork. Then the process may only exist for one connection.
    pub follows_accept: bool,
}

impl Origin {
    /// The origin of a child that this process creates now.
    #[must_use]
    pub fn of_child(&self, has_accepted: bool) -> Self {
        Self {
            executable: self.executable.clone(),
            is_copy_of_parent: true,
            follows_accept: self.follows_accept || has_accepted,
        }
    }

    /// Notes the program that the process with this number has just loaded.
    pub fn note_program(&mut self, process: i32) {
        let path = fs::read_link(format!("/proc/{process}/exe")).unwrap_or_default();
        self.executable = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        self.is_copy_of_parent = false;
    }
}
