//! Writes files in the folder of a node. Its server may have put a link in their place, which could lead to any file of the user.

use std::fs::File;
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use nix::libc::O_NOFOLLOW;

/// Opens a log for appending, and creates it if needed. A link is an error.
pub fn open_log(path: &Path) -> io::Result<File> {
    File::options().create(true).append(true).custom_flags(O_NOFOLLOW).open(path)
}

/// Like [`std::fs::write`], but a link is an error.
pub fn replace_file(path: &Path, text: &str) -> io::Result<()> {
    let mut file = File::options().create(true).write(true).truncate(true).custom_flags(O_NOFOLLOW).open(path)?;
    file.write_all(text.as_bytes())
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn a_link_is_not_followed() {
        let folder = tempfile::tempdir().unwrap();
        let [notes, link] = ["notes", "node.log"].map(|name| folder.path().join(name));
        replace_file(&notes, "mine").unwrap();
        std::os::unix::fs::symlink(&notes, &link).unwrap();
        assert!(open_log(&link).is_err());
        assert!(replace_file(&link, "other").is_err());
        assert_eq!(fs::read_to_string(notes).unwrap(), "mine");
    }
}
