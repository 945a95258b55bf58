//! Extended attributes, see xattr(7). Each change is a transaction in the journal.

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::io;

use nix::errno::Errno;

use super::journal::Undo;
use super::{FileSystem, Inode, Storage};

impl<S: Storage> FileSystem<S> {
    /// The values by their full names, such as `user.checksum`.
    pub fn extended_attributes(&self, inode: Inode) -> io::Result<&BTreeMap<OsString, Vec<u8>>> {
        Ok(&self.nodes.get(&inode).ok_or(Errno::ENOENT)?.extended_attributes)
    }

    /// Sets an attribute, or removes it with `None`. `fsync` makes that durable, but `fdatasync` need not.
    pub fn set_extended_attribute(&mut self, inode: Inode, name: &OsStr, value: Option<&[u8]>) -> io::Result<()> {
        let node = self.nodes.get_mut(&inode).ok_or(Errno::ENOENT)?;
        let old_value = node.replace_extended_attribute(name, value.map(Vec::from));
        if old_value.is_none() && value.is_none() {
            return Err(Errno::ENODATA.into());
        }
        node.changed = self.now;
        let transaction = self.log(Undo::ExtendedAttribute { inode, name: name.into(), old_value });
        self.update_node(inode, |node| node.modified_after = transaction);
        Ok(())
    }
}
