//! The data folders of a stopped cluster as one file: an index as a line of JSON, followed by the bytes of all files.
//!
//! The controller packs and unpacks it below the supervisor. So the files get the same inodes, times and order in each repetition.

use std::collections::BTreeMap;
use std::fs::{self, File, Metadata, Permissions};
use std::io::{self, Write};
use std::ops::Range;
use std::os::unix::fs::{FileExt, FileTypeExt, MetadataExt, PermissionsExt, symlink};
use std::path::{Component, Path, PathBuf};
use std::time::SystemTime;

use anyhow::{Context, Result, bail, ensure};
use nix::unistd::{Whence, lseek};
use rashomon_core::NodeId;
use rashomon_history::{Key, Value};
use serde::{Deserialize, Serialize};

/// Each run that starts from an archive copies it twice, and keeps one copy in memory.
const MAX_BYTES: usize = 512 << 20;

/// The data with which the nodes of a run start.
#[derive(Default)]
pub(crate) struct DataArchive {
    index: Index,
    bytes: Vec<u8>,
}

/// What the writes that have aged the data have left in it.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct AgedKeys {
    /// The number of acknowledged writes and deletes.
    pub(crate) writes: u32,
    /// Nil for a deleted key. A key is missing if the outcome of one of its writes is unknown.
    pub(crate) values: BTreeMap<Key, Value>,
}

#[derive(Default, Serialize, Deserialize)]
struct Index {
    aged_keys: AgedKeys,
    /// By node. A folder comes before its content.
    entries: Vec<Vec<Entry>>,
}

#[derive(Serialize, Deserialize)]
struct Entry {
    /// Relative to the data folder.
    path: PathBuf,
    mode: u32,
    content: Content,
}

#[derive(Serialize, Deserialize)]
enum Content {
    Folder,
    File {
        len: u64,
        modified: SystemTime,
        extents: Vec<Extent>,
    },
    SymbolicLink(PathBuf),
    /// Another name of an earlier file.
    HardLink(PathBuf),
}

/// A part of a file between its holes.
#[derive(Serialize, Deserialize)]
struct Extent {
    offset: u64,
    in_archive: Range<usize>,
}

/// Deletes all that a data folder contains. The folder itself may be a mount point.
pub(super) fn clear_folder(folder: &Path) -> io::Result<()> {
    for entry in Vec::from_iter(fs::read_dir(folder)?) {
        let entry = entry?;
        if entry.file_type()?.is_dir() { fs::remove_dir_all(entry.path())? } else { fs::remove_file(entry.path())? }
    }
    Ok(())
}

impl DataArchive {
    /// Its name in the folder of a run.
    pub(crate) const FILE: &str = ".initial-data";

    /// Packs these data folders, n1 first.
    pub(crate) fn pack(folders: &[PathBuf], aged_keys: AgedKeys) -> Result<Self> {
        let mut archive = Self::default();
        archive.index.aged_keys = aged_keys;
        for folder in folders {
            let entries = archive.pack_folder(folder)?;
            archive.index.entries.push(entries);
        }
        Ok(archive)
    }

    pub(crate) fn save(&self, run_folder: &Path) -> Result<()> {
        let mut index = serde_json::to_vec(&self.index)?;
        index.push(b'\n');
        let mut file = File::create(run_folder.join(Self::FILE))?;
        file.write_all(&index)?;
        Ok(file.write_all(&self.bytes)?)
    }

    /// Reads the archive in the folder of a run, and removes it. `None` if there is none.
    pub(crate) fn take(run_folder: &Path) -> Result<Option<Self>> {
        let path = run_folder.join(Self::FILE);
        let mut bytes = match fs::read(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            bytes => bytes?,
        };
        fs::remove_file(&path)?;
        let index_len = bytes.iter().position(|byte| *byte == b'\n').context("it has no index")?;
        let index = serde_json::from_slice(&bytes[..index_len])?;
        bytes.drain(..=index_len);
        Ok(Some(Self { index, bytes }))
    }

    /// A symbolic link whose target may not be in the archive.
    pub(crate) fn link_to_outside(&self, folders: &[PathBuf]) -> Option<&Path> {
        let may_lead_outside = |target: &Path| {
            let is_below = target.is_relative() || folders.iter().any(|folder| target.starts_with(folder));
            !is_below || target.components().any(|part| part == Component::ParentDir)
        };
        let mut entries = self.index.entries.iter().flatten();
        let link = entries.find(|entry| matches!(&entry.content, Content::SymbolicLink(to) if may_lead_outside(to)))?;
        Some(&link.path)
    }

    pub(crate) fn into_aged_keys(self) -> AgedKeys {
        self.index.aged_keys
    }

    /// Writes the files of a node to its data folder, unless that already has them.
    pub(super) fn unpack(&self, node: NodeId, folder: &Path) -> Result<()> {
        let entries = self.index.entries.get(node.index()).context("the archive lacks this node")?;
        for entry in entries {
            let unpacked = self.unpack_entry(entry, folder);
            unpacked.with_context(|| format!("writing {}", entry.path.display()))?;
        }
        Ok(())
    }

    fn unpack_entry(&self, entry: &Entry, folder: &Path) -> Result<()> {
        let path = folder.join(&entry.path);
        let permissions = Permissions::from_mode(entry.mode);
        match &entry.content {
            Content::Folder => {
                fs::create_dir_all(&path)?;
                fs::set_permissions(&path, permissions)?;
            }
            Content::SymbolicLink(target) => symlink(target, &path)?,
            Content::HardLink(first) => fs::hard_link(folder.join(first), &path)?,
            Content::File { len, modified, extents } => {
                let file = match File::create_new(&path) {
                    Err(error) if error.kind() != io::ErrorKind::AlreadyExists => return Err(error.into()),
                    Err(_) => return Ok(()),
                    Ok(file) => file,
                };
                self.write_extents(&file, extents, *len)?;
                file.set_permissions(permissions)?;
                file.set_modified(*modified)?;
            }
        }
        Ok(())
    }

    fn write_extents(&self, file: &File, extents: &[Extent], len: u64) -> Result<()> {
        let mut end = 0;
        for Extent { offset, in_archive } in extents {
            let bytes = self.bytes.get(in_archive.clone()).context("the archive is incomplete")?;
            file.write_all_at(bytes, *offset)?;
            end = offset + bytes.len() as u64;
        }
        if end < len {
            file.set_len(len)?;
        }
        Ok(())
    }

    fn pack_folder(&mut self, root: &Path) -> Result<Vec<Entry>> {
        let mut entries = Vec::new();
        let mut first_names = BTreeMap::new();
        let mut pending = vec![PathBuf::new()];
        while let Some(path) = pending.pop() {
            let full_path = root.join(&path);
            let packing = || format!("packing {}", full_path.display());
            let status = full_path.symlink_metadata().with_context(packing)?;
            // A server binds its socket again.
            if status.file_type().is_socket() {
                continue;
            }
            let first_name = first_names.entry(status.ino()).or_insert_with(|| path.clone());
            let content = if *first_name == path {
                self.pack_content(&full_path, &status).with_context(packing)?
            } else {
                Content::HardLink(first_name.clone())
            };
            if status.is_dir() {
                let names = sorted_names(&full_path).with_context(packing)?;
                pending.extend(names.iter().rev().map(|name| path.join(name)));
            }
            entries.push(Entry { path, mode: status.mode(), content });
        }
        Ok(entries)
    }

    fn pack_content(&mut self, path: &Path, status: &Metadata) -> Result<Content> {
        if status.is_symlink() {
            return Ok(Content::SymbolicLink(fs::read_link(path)?));
        }
        ensure!(!has_user_attributes(path), "it has extended attributes");
        if status.is_dir() {
            return Ok(Content::Folder);
        }
        if !status.is_file() {
            bail!("it is a pipe or a device");
        }
        let extents = self.pack_extents(&File::open(path)?)?;
        Ok(Content::File { len: status.len(), modified: status.modified()?, extents })
    }

    fn pack_extents(&mut self, file: &File) -> Result<Vec<Extent>> {
        let mut extents = Vec::new();
        let mut end = 0;
        while let Ok(start) = lseek(file, end, Whence::SeekData) {
            end = lseek(file, start, Whence::SeekHole)?;
            let in_archive = self.bytes.len()..self.bytes.len() + usize::try_from(end - start)?;
            ensure!(in_archive.end <= MAX_BYTES, "the data folders have more than {} MiB", MAX_BYTES >> 20);
            let offset = start.cast_unsigned();
            self.bytes.append(&mut vec![0; in_archive.len()]);
            file.read_exact_at(&mut self.bytes[in_archive.clone()], offset)?;
            extents.push(Extent { offset, in_archive });
        }
        Ok(extents)
    }
}

fn sorted_names(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let names = fs::read_dir(folder)?.map(|entry| Ok(entry?.file_name().into()));
    let mut names: Vec<PathBuf> = names.collect::<io::Result<_>>()?;
    names.sort();
    Ok(names)
}

/// Other attributes, such as the labels of SELinux, belong to the machine.
fn has_user_attributes(path: &Path) -> bool {
    const MAX_LIST_BYTES: usize = 1 << 16;
    let mut names = vec![0_u8; MAX_LIST_BYTES];
    let len = rustix::fs::llistxattr(path, &mut names[..]).unwrap_or(0);
    names[..len].split(|byte| *byte == 0).any(|name| name.starts_with(b"user."))
}
