//! Walks folders whose links can't be trusted.

use std::fs::{self, File, Permissions};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::{MetadataExt, OpenOptionsExt, PermissionsExt, lchown, symlink};
use std::path::{Component, Path, PathBuf};

use nix::errno::Errno;
use nix::libc::{O_DIRECTORY, O_NOFOLLOW, O_NONBLOCK, O_PATH};
use nix::unistd::{getegid, geteuid};

use super::Owner;

/// The limit of Linux.
const MAX_LINKS: usize = 40;

/// What `path` means for a process whose root is `root`. The result is below `root`, contains no links, and need not exist.
/// If a container can change `root` meanwhile, use [`PinnedPath`].
///
/// # Errors
/// The links form a cycle.
pub fn resolve_in(root: &Path, path: &Path) -> io::Result<PathBuf> {
    let mut resolved = PathBuf::new();
    let mut rest = path.to_owned();
    let mut links = 0;
    loop {
        let mut parts = rest.components();
        let Some(part) = parts.next() else { return Ok(root.iter().chain(&resolved).collect()) };
        let mut next = parts.as_path().to_owned();
        match part {
            Component::RootDir => resolved.clear(),
            Component::ParentDir => drop(resolved.pop()),
            Component::CurDir | Component::Prefix(_) => {}
            Component::Normal(name) => match fs::read_link(root.join(&resolved).join(name)) {
                Ok(_) if links == MAX_LINKS => return Err(Errno::ELOOP.into()),
                Ok(target) => (next, links) = (target.join(next), links + 1),
                Err(error) if is_no_link(&error) => resolved.push(name),
                Err(error) => return Err(error),
            },
        }
        rest = next;
    }
}

fn is_no_link(error: &io::Error) -> bool {
    matches!(error.raw_os_error().map(Errno::from_raw), Some(Errno::EINVAL | Errno::ENOENT | Errno::ENOTDIR))
}

/// A path whose folder is open, so that a running container can't redirect it. Its last part may still become a link: only use
/// calls that don't follow one, such as `lchown` and [`File::create_new`].
#[derive(Debug)]
pub struct PinnedPath {
    path: PathBuf,
    _folder: Option<File>,
}

impl PinnedPath {
    /// Like [`resolve_in`], and creates the missing folders above the result.
    ///
    /// # Errors
    /// Those of the file system, also if a folder became a link meanwhile.
    pub fn new(root: &Path, path: &Path) -> io::Result<Self> {
        let mut pinned = Self { path: root.into(), _folder: None };
        for name in resolve_in(root, path)?.iter().skip(root.iter().count()) {
            // If it is missing afterwards, the next step fails.
            let _ = fs::create_dir(&pinned.path);
            let folder = open(&pinned.path, O_PATH | O_DIRECTORY)?;
            pinned = Self { path: path_of(&folder).join(name), _folder: Some(folder) };
        }
        Ok(pinned)
    }

    /// Removes a file or a link from a folder below `root`.
    ///
    /// # Errors
    /// Those of the file system.
    pub fn remove_file(root: &Path, folder: &Path, name: &str) -> io::Result<()> {
        let folder = open(Self::new(root, folder)?.path(), O_PATH | O_DIRECTORY)?;
        fs::remove_file(path_of(&folder).join(name))
    }

    /// It is only valid in this process, and as long as `self` exists.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }
}

/// Does not follow a link in the last part.
fn open(path: &Path, flags: i32) -> io::Result<File> {
    File::options().read(true).custom_flags(flags | O_NOFOLLOW).open(path)
}

pub(crate) fn path_of(file: &impl AsRawFd) -> PathBuf {
    format!("/proc/self/fd/{}", file.as_raw_fd()).into()
}

/// Copies a file, a link or a folder with its permissions to a new path. Without `owner`, the owners are kept. It follows no
/// link in or below the last parts of the paths, even if one appears meanwhile.
///
/// # Errors
/// Those of the file system.
pub fn copy_tree(from: &Path, to: &Path, owner: Option<Owner>) -> io::Result<()> {
    let original = fs::symlink_metadata(from)?;
    if original.is_symlink() {
        symlink(fs::read_link(from)?, to)?;
    } else if original.is_file() {
        let mut copy = File::create_new(to)?;
        io::copy(&mut open(from, O_NONBLOCK)?, &mut copy)?;
        copy.set_permissions(original.permissions())?;
    } else if original.is_dir() {
        fs::create_dir(to)?;
        let from = open(from, O_DIRECTORY)?;
        let to = open(to, O_DIRECTORY)?;
        let real_from = fs::read_link(path_of(&from))?;
        let real_to = fs::read_link(path_of(&to))?;
        for entry in fs::read_dir(path_of(&from))? {
            let entry = entry?;
            // The folder of a project may contain the results, and so the copy.
            if !real_to.starts_with(real_from.join(entry.file_name())) {
                copy_tree(&entry.path(), &path_of(&to).join(entry.file_name()), owner)?;
            }
        }
        to.set_permissions(original.permissions())?;
    } else {
        return Ok(());
    }
    owner.unwrap_or(Owner { user: original.uid(), group: original.gid() }).chown(to)
}

/// Lets the user of this process read and delete all files below `path`, and removes what would give rights to others.
pub(crate) fn reclaim(path: &Path) -> io::Result<()> {
    // This also removes the capabilities of a file.
    lchown(path, Some(geteuid().as_raw()), Some(getegid().as_raw()))?;
    let file = open(path, O_PATH)?;
    let found = file.metadata()?;
    let path = path_of(&file);
    if !found.is_symlink() {
        let own = if found.is_dir() { 0o700 } else { 0o600 };
        fs::set_permissions(&path, Permissions::from_mode(found.mode() & 0o755 | own))?;
    }
    if !found.is_dir() {
        return Ok(());
    }
    // An error must not spare the other files.
    let entries = fs::read_dir(&path)?.map(|entry| Ok(entry?.path())).collect::<io::Result<Vec<_>>>()?;
    Vec::from_iter(entries.iter().map(|entry| reclaim(entry))).into_iter().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pinned_path_stays_inside_if_its_folder_becomes_a_link() {
        let root = tempfile::tempdir().unwrap();
        let outside = tempfile::tempdir().unwrap();
        symlink("/../folder", root.path().join("link")).unwrap();
        let pinned = PinnedPath::new(root.path(), "link/file".as_ref()).unwrap();
        fs::rename(root.path().join("folder"), root.path().join("moved")).unwrap();
        symlink(&outside, root.path().join("folder")).unwrap();
        File::create_new(pinned.path()).unwrap();
        assert!(root.path().join("moved/file").exists());
    }
}
