//! A tiny program with which a process sends a text to the controller, and waits until the controller has handled it.
//!
//! Many images have neither a shell nor a C library, so on x86-64 it is written in assembly.

use std::os::unix::ffi::OsStrExt;
use std::path::Path;

use rashomon_command::quote;

use crate::arch::{LINK_FILE_BYTES, LINK_PROGRAM};

/// The content of an executable file. It creates a symbolic link at `link` whose target is its argument, and exits when that link
/// has been removed. If the link exists already, it first waits for its turn.
#[must_use]
pub fn link_program(link: &Path) -> Vec<u8> {
    if LINK_PROGRAM.is_empty() {
        return script(link).into_bytes();
    }
    let mut program = LINK_PROGRAM.to_vec();
    program.extend(link.as_os_str().as_bytes());
    program.resize(LINK_FILE_BYTES, 0);
    program
}

fn script(link: &Path) -> String {
    let link = quote(&link.to_string_lossy());
    format!(
        "#!/bin/sh
[ -n \"$1\" ] || exit 2
until ln -sn -- \"$1\" {link} 2> /dev/null; do sleep 0.01 || exit; done
while [ -L {link} ]; do sleep 0.01; done
"
    )
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::process::Command;
    use std::thread::sleep;
    use std::time::Duration;

    use super::*;

    /// The end-to-end tests of quiet periods run the machine code.
    #[test]
    fn the_script_waits_until_its_link_is_removed() {
        let folder = tempfile::tempdir().unwrap();
        let link = folder.path().join("link");
        let mut child = Command::new("sh").args(["-c", &script(&link), "program", "2.5"]).spawn().unwrap();
        while !link.is_symlink() {
            assert_eq!(child.try_wait().unwrap(), None);
            sleep(Duration::from_millis(5));
        }
        assert_eq!(fs::read_link(&link).unwrap(), Path::new("2.5"));
        assert_eq!(child.try_wait().unwrap(), None);
        fs::remove_file(&link).unwrap();
        assert!(child.wait().unwrap().success());
    }
}
