//! Walks folders whose links can't be trusted.

use std::fs;
use std::io;
use std::os::unix::fs::{MetadataExt, lchown, symlink};
use std::path::{Component, Path, PathBuf};

use nix::errno::Errno;
use nix::unistd::{getegid, geteuid};

use super::Owner;

/// The limit of Linux.
const MAX_LINKS: usize = 40;

/// What `path` means for a process whose root is `root`. The result is below `root`, contains no links, and need not exist.
///
/// # Errors
/// The links form a cycle.
pub fn resolve_in(root: &Path, path: &Path) -> io::Result<PathBuf> {
    let (mut resolved, mut rest, mut links) = (PathBuf::new(), path.to_owned(), 0);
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

/// Copies a file, a link or a folder with its permissions to a new path. Without `owner`, the owners are kept.
///
/// # Errors
/// Those of the file system.
pub fn copy_tree(from: &Path, to: &Path, owner: Option<Owner>) -> io::Result<()> {
    let original = fs::symlink_metadata(from)?;
    if original.is_symlink() {
        symlink(fs::read_link(from)?, to)?;
    } else if original.is_file() {
        fs::copy(from, to)?;
    } else if original.is_dir() {
        fs::create_dir(to)?;
        for entry in fs::read_dir(from)? {
            let entry = entry?;
            // The folder of a project may contain the results, and so the copy.
            if !to.starts_with(entry.path()) {
                copy_tree(&entry.path(), &to.join(entry.file_name()), owner)?;
            }
        }
        fs::set_permissions(to, original.permissions())?;
    } else {
        return Ok(());
    }
    owner.unwrap_or(Owner { user: original.uid(), group: original.gid() }).give(to)
}

/// Gives all files below `path` to the user of this process, who could otherwise neither read nor delete them.
pub(crate) fn reclaim(path: &Path) -> io::Result<()> {
    let (file, user, group) = (fs::symlink_metadata(path)?, geteuid().as_raw(), getegid().as_raw());
    if file.uid() != user {
        lchown(path, Some(user), Some(group))?;
    }
    if file.is_dir() {
        fs::read_dir(path)?.try_for_each(|entry| reclaim(&entry?.path()))?;
    }
    Ok(())
}
