//! Masks secrets in the files that servers and clients have written. Results are shared, and uploaded to stores.

use std::fs::File;
use std::io;
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::Path;

use nix::fcntl::OFlag;
use rashomon_command::Secrets;

use super::RunFolder;
use super::no_links::files_below;

impl RunFolder {
    /// Masks the secrets in the history, and in this many levels of folders below `nodes/`. Logs are in the first level.
    pub(crate) fn mask_secrets(&self, levels: usize) {
        let secrets = Secrets::of_process();
        if secrets.is_empty() {
            return;
        }
        for path in files_below(&self.nodes(), levels).into_iter().chain([self.history()]) {
            match mask_file(secrets, &path) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => {
                    errln!("can't mask secrets in {}: {error}; check the file before you share it", path.display());
                }
                Ok(()) | Err(_) => {}
            }
        }
    }
}

fn mask_file(secrets: &Secrets, path: &Path) -> io::Result<()> {
    let file = File::options().read(true).write(true).custom_flags(OFlag::O_NOFOLLOW.bits()).open(path)?;
    // A file with a second name may be a file of the user.
    if file.metadata()?.nlink() == 1 { secrets.mask_file(&file) } else { Ok(()) }
}
