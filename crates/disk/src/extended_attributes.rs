//! The flags, errors and formats of the system calls for extended attributes.

use std::ffi::OsStr;
use std::io;
use std::os::unix::ffi::OsStrExt;

use fuser::ReplyXattr;
use nix::errno::Errno;
use nix::libc::{XATTR_CREATE, XATTR_REPLACE};

use crate::folder::Folder;
use crate::model::{FileSystem, Inode};

/// `system.` has the ACLs. If the disk only stored them, `cp -p` would assume that it has set the permissions.
const NAMESPACES: [&str; 3] = ["user.", "trusted.", "security."];

fn check_namespace(name: &OsStr) -> io::Result<()> {
    let is_supported = NAMESPACES.iter().any(|prefix| name.as_bytes().starts_with(prefix.as_bytes()));
    if is_supported { Ok(()) } else { Err(Errno::EOPNOTSUPP.into()) }
}

pub(crate) fn get(files: &FileSystem<Folder>, inode: Inode, name: &OsStr) -> io::Result<Vec<u8>> {
    check_namespace(name)?;
    Ok(files.extended_attributes(inode)?.get(name).ok_or(Errno::ENODATA)?.clone())
}

pub(crate) fn set(
    files: &mut FileSystem<Folder>,
    inode: Inode,
    name: &OsStr,
    value: &[u8],
    flags: i32,
) -> io::Result<()> {
    check_namespace(name)?;
    let exists = files.extended_attributes(inode)?.contains_key(name);
    if exists && flags & XATTR_CREATE != 0 {
        return Err(Errno::EEXIST.into());
    }
    if !exists && flags & XATTR_REPLACE != 0 {
        return Err(Errno::ENODATA.into());
    }
    files.set_extended_attribute(inode, name, Some(value))
}

/// Each name ends with a zero byte.
pub(crate) fn list(files: &FileSystem<Folder>, inode: Inode) -> io::Result<Vec<u8>> {
    let names = files.extended_attributes(inode)?.keys();
    Ok(names.flat_map(|name| [name.as_bytes(), b"\0"].concat()).collect())
}

/// With a `capacity` of 0, the program only wants to know the size.
pub(crate) fn reply(reply: ReplyXattr, capacity: u32, result: io::Result<Vec<u8>>) {
    match result {
        Ok(bytes) if capacity == 0 => reply.size(bytes.len() as u32),
        Ok(bytes) if bytes.len() > capacity as usize => reply.error(fuser::Errno::ERANGE),
        Ok(bytes) => reply.data(&bytes),
        Err(error) => reply.error(error.into()),
    }
}
