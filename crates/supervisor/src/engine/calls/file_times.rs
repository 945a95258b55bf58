//! The calls other than writes that change the times of files. The kernel sets real times, so the supervisor notes the virtual ones.

use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt;
use std::path::PathBuf;

use nix::libc;

use super::{Action, Call, Handled, nr};
use crate::engine::Supervisor;

const PAGE: u64 = 4096;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Change {
    /// It changes `st_mtime` and `st_ctime`.
    Content,
    /// It only changes `st_ctime`.
    Status,
    /// A name was added or removed.
    Name,
    /// The file is new, or else unchanged.
    Creation,
}

/// The indexes of the arguments with a descriptor and with a path, of which a call has one or both.
type Location = (Option<usize>, Option<usize>);

const PATH: Location = (None, Some(0));
const DESCRIPTOR: Location = (Some(0), None);
const PATH_AT: Location = (Some(0), Some(1));

impl Supervisor {
    pub(super) fn change_file(&mut self, call: &mut Call) -> Handled {
        let opening = |flags: i32| if flags & libc::O_TRUNC == 0 { Change::Creation } else { Change::Content };
        let (change, locations): (_, &[Location]) = match call.number {
            nr::open => (opening(call.int(1)), &[PATH]),
            nr::openat => (opening(call.int(2)), &[PATH_AT]),
            nr::creat | nr::truncate | nr::utime | nr::utimes => (Change::Content, &[PATH]),
            nr::ftruncate => (Change::Content, &[DESCRIPTOR]),
            nr::utimensat | nr::futimesat => (Change::Content, &[PATH_AT]),
            nr::chmod => (Change::Status, &[PATH]),
            nr::fchmod => (Change::Status, &[DESCRIPTOR]),
            nr::fchmodat => (Change::Status, &[PATH_AT]),
            nr::mkdir | nr::rmdir | nr::unlink => (Change::Name, &[PATH]),
            nr::mkdirat | nr::unlinkat => (Change::Name, &[PATH_AT]),
            nr::rename => (Change::Name, &[PATH, (None, Some(1))]),
            _ => (Change::Name, &[PATH_AT, (Some(2), Some(3))]),
        };
        let (result, now) = (self.execute_unchanged(call)?, self.wall_time(call.host));
        for path in locations.iter().filter(|_| result >= 0).map(|location| call.path(*location)) {
            let is_new = self.file_names.note_change(&path, change, now);
            if let Some(folder) = path.parent().filter(|_| is_new || change == Change::Name) {
                self.file_names.note_change(folder, Change::Content, now);
            }
        }
        Ok(Action::Return(result))
    }
}

impl Call {
    /// Where the supervisor finds a file of the caller.
    fn path(&self, (descriptor, path): Location) -> PathBuf {
        let path = path.map(|index| self.text(self.args[index])).unwrap_or_default();
        let start = match descriptor.map_or(libc::AT_FDCWD, |index| self.int(index)) {
            _ if path.starts_with(b"/") => "root".into(),
            libc::AT_FDCWD => "cwd".into(),
            fd => format!("fd/{fd}"),
        };
        let start = format!("/proc/{}/{start}{}", self.thread, if path.is_empty() { "" } else { "/" });
        OsString::from_vec([start.into_bytes(), path].concat()).into()
    }

    /// The page after its end may not be readable.
    fn text(&self, address: u64) -> Vec<u8> {
        let read = |len: u64| self.memory.read(address, len as usize);
        let bytes = read(PAGE).or_else(|_| read(PAGE - address % PAGE)).unwrap_or_default();
        bytes.into_iter().take_while(|byte| *byte != 0).collect()
    }
}
