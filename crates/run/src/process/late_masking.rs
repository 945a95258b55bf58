//! Masks the secrets in the files of a run in real time, if its controller is killed before it can do that.
//!
//! Servers write their logs and data to the disk themselves, so these can only be masked afterwards. A shell outside of the sandbox
//! waits for that. It has a process group of its own and another name, so it survives `kill -9` of our group, and `pkill -9 rashomon`.

use std::fs::File;
use std::io::{self, Write};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{ChildStdin, Command, Stdio};
use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context, Result};
use rashomon_command::Secrets;
use rashomon_store::results::RunFolder;

use super::program;

/// Its input has a line with the folder, and a second one if the run has ended in order. Its output is the program `rashomon`.
const SCRIPT: &str = r#"trap '' HUP INT TERM; IFS= read -r folder && ! read -r _ && exec 3<&1 >/dev/null &&
exec /proc/self/fd/3 mask-secrets "$folder""#;
/// The servers die shortly after the controller.
const LAST_WRITES: Duration = Duration::from_secs(1);

/// The connection to the waiting shell. There is none if this process has no secrets.
#[derive(Default)]
pub(crate) struct LateMasking(Option<ChildStdin>);

impl LateMasking {
    /// Call it before this process enters a sandbox, which would take the shell with it.
    pub(crate) fn start() -> Result<Self> {
        if Secrets::of_process().is_empty() {
            return Ok(Self(None));
        }
        let doing = "starting the process that masks secrets after a kill";
        // The path may lead to another version by then.
        let program = File::open(program()?).context(doing)?;
        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", SCRIPT]).process_group(0).stdin(Stdio::piped()).stdout(program).stderr(Stdio::null());
        Ok(Self(shell.spawn().context(doing)?.stdin))
    }

    /// A system in Rust may be tested without the program `rashomon`.
    pub(crate) fn if_program_exists() -> Result<Self> {
        if program().is_ok() { Self::start() } else { Ok(Self::default()) }
    }

    /// From now on, the folder is masked when this process dies.
    pub(crate) fn watch(&self, folder: &RunFolder) -> Result<()> {
        self.send_line(folder.path().as_os_str().as_bytes()).context("preparing to mask secrets after a kill")
    }

    /// The run has masked its files.
    pub(crate) fn cancel(&self) {
        // If the shell is gone, there is nothing to cancel.
        let _ = self.send_line(b"");
    }

    fn send_line(&self, text: &[u8]) -> io::Result<()> {
        self.0.as_ref().map_or(Ok(()), |mut input| input.write_all(&[text, b"\n"].concat()))
    }
}

/// Masks the secrets of this process in the folder of a run that was just killed.
pub fn mask_killed_run(path: &Path) {
    let folder = RunFolder::existing(path);
    folder.mask_secrets(usize::MAX);
    sleep(LAST_WRITES);
    folder.mask_secrets(usize::MAX);
}
