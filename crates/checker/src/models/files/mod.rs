//! Directories with files, by key. `docs/reference/files.md` describes the calls.

mod explain;

pub(crate) use explain::summarize;

use std::collections::{BTreeMap, BTreeSet};

use rashomon_history::{Call, Returned, Value};

use crate::model::{Model, ObjectKey, Observed};
use crate::recorded::describe::describe_call;
use crate::recorded::{HistoryModel, access};

/// A call of a file system. Its key is the directory, and the values are names of files in that directory.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FileCall<'a> {
    /// Create the directory.
    Mkdir,
    /// Return the names of all files.
    List,
    /// Create an empty file, and keep it open.
    Create(&'a Value),
    /// Open a file to append to it. This excludes its earlier writer.
    Open(&'a Value),
    /// Append a text to an open file. It may stay in a buffer.
    Append(&'a Value, &'a str),
    /// Make everything durable and visible that was appended since the file was opened.
    Sync(&'a Value),
    /// Sync the file, and close it.
    Close(&'a Value),
    /// Rename the first file. It replaces the second one.
    Rename(&'a Value, &'a Value),
    /// Delete a file.
    Delete(&'a Value),
    /// Return the text of a file.
    Read(&'a Value),
}

impl<'a> FileCall<'a> {
    /// `None` if it is another call.
    #[must_use]
    pub fn of(call: &'a Call) -> Option<Self> {
        let Call::Custom(call) = call else { return None };
        Some(match (call.name.as_str(), call.arguments.as_slice()) {
            ("mkdir", []) => Self::Mkdir,
            ("list", []) => Self::List,
            ("create", [name]) => Self::Create(name),
            ("open", [name]) => Self::Open(name),
            ("append", [name, Value::Text(text)]) => Self::Append(name, text),
            ("sync", [name]) => Self::Sync(name),
            ("close", [name]) => Self::Close(name),
            ("rename", [from, to]) => Self::Rename(from, to),
            ("delete", [name]) => Self::Delete(name),
            ("read", [name]) => Self::Read(name),
            _ => return None,
        })
    }

    /// Checks the type of a result.
    ///
    /// # Errors
    /// What the result must be instead.
    pub fn check_result(self, returned: &Returned) -> Result<(), &'static str> {
        let (is_possible, expected) = match self {
            Self::List => (matches!(returned, Returned::List(_) | Returned::Value(Value::Nil)), "a list or null"),
            Self::Read(_) => (matches!(returned, Returned::Value(Value::Text(_) | Value::Nil)), "a text or null"),
            Self::Open(_) | Self::Rename(..) | Self::Delete(_) => {
                (matches!(returned, Returned::Flag(_)), "true or false")
            }
            _ => (*returned == Returned::Done, "nothing"),
        };
        if is_possible { Ok(()) } else { Err(expected) }
    }

    /// The directory after the call; `None` if the directory or the file is missing.
    fn apply(self, directory: &Directory) -> Option<Directory> {
        let mut files = if self == Self::Mkdir { directory.clone().unwrap_or_default() } else { directory.clone()? };
        match self {
            Self::Mkdir | Self::List | Self::Read(_) => {}
            Self::Create(name) => drop(files.insert(name.clone(), File::default())),
            Self::Open(name) => files.get_mut(name)?.open(),
            Self::Append(name, text) => files.get_mut(name)?.records.push((text.into(), false)),
            Self::Sync(name) | Self::Close(name) => files.get_mut(name)?.sync(),
            Self::Rename(from, to) => {
                let file = files.remove(from)?;
                files.insert(to.clone(), file);
            }
            Self::Delete(name) => drop(files.remove(name)?),
        }
        Some(Some(files))
    }

    /// Whether a call that changed nothing can have this result.
    fn can_return(self, directory: &Directory, returned: &Returned) -> bool {
        let file = |name| directory.as_ref()?.get(name);
        match (self, returned) {
            (Self::List, Returned::List(names)) => directory
                .as_ref()
                .is_some_and(|files| files.len() == names.len() && files.keys().all(|name| names.contains(name))),
            (Self::List, _) => directory.is_none(),
            (Self::Read(name), Returned::Value(Value::Text(text))) => {
                file(name).is_some_and(|file| file.can_hold(text))
            }
            (Self::Read(name) | Self::Open(name) | Self::Rename(name, _) | Self::Delete(name), _) => {
                file(name).is_none()
            }
            _ => false,
        }
    }
}

/// The files by name; `None` if the directory does not exist.
type Directory = Option<BTreeMap<Value, File>>;

/// The content of a file in the model [`Files`].
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct File {
    /// The appended texts, each with whether it was synced.
    records: Vec<(Box<str>, bool)>,
    /// The index of the first record of the current writer. What earlier writers did not sync may be gone.
    first_of_writer: usize,
}

impl File {
    fn open(&mut self) {
        self.first_of_writer = self.records.len();
    }

    fn sync(&mut self) {
        self.records[self.first_of_writer..].iter_mut().for_each(|(_, is_synced)| *is_synced = true);
    }

    /// Whether the text consists of the records, in order. A record that was not synced may be cut short, or missing.
    fn can_hold(&self, text: &str) -> bool {
        let mut rests = BTreeSet::from([text.as_bytes()]);
        for (record, is_synced) in &self.records {
            let lengths = if *is_synced { record.len() } else { 0 }..=record.len();
            let parts = lengths.map(|length| &record.as_bytes()[..length]);
            rests = parts.flat_map(|part| rests.iter().filter_map(move |rest| rest.strip_prefix(part))).collect();
        }
        rests.iter().any(|rest| rest.is_empty())
    }
}

/// Independent directories, one per key. A directory is initially missing.
#[derive(Clone, Copy, Debug, Default)]
pub struct Files {
    /// Whether a change with unknown outcome may be visible for a while, and then be undone.
    pub allows_dirty_reads: bool,
}

/// The effect of all calls that change only the content of a file.
const CONTENT: u64 = 1;

impl Model for Files {
    type Call = Call;
    type Return = Returned;
    /// The versions of the directory that a read may return. Without dirty reads, there is only one.
    type State = BTreeSet<Directory>;

    fn init(&self) -> Self::State {
        BTreeSet::from([None])
    }

    fn step(&self, versions: &Self::State, call: &Call, returned: Option<&Returned>) -> Option<Self::State> {
        let file_call = FileCall::of(call)?;
        if self.is_pure(call, returned) {
            let is_legal = |returned| versions.iter().any(|version| file_call.can_return(version, returned));
            return returned.map(access::plain).is_none_or(is_legal).then(|| versions.clone());
        }
        let mut next: Self::State = versions.iter().filter_map(|version| file_call.apply(version)).collect();
        if returned.is_none() && self.allows_dirty_reads {
            next.extend(versions.iter().cloned());
        }
        (!next.is_empty()).then_some(next)
    }

    fn object<'c>(&self, call: &'c Call) -> ObjectKey<'c> {
        access::object(call)
    }

    fn is_pure(&self, call: &Call, returned: Option<&Returned>) -> bool {
        match FileCall::of(call) {
            Some(FileCall::List | FileCall::Read(_)) => true,
            // Without a response, these calls promise nothing, and allow no new result.
            Some(FileCall::Open(_) | FileCall::Sync(_) | FileCall::Close(_)) if returned.is_none() => true,
            _ => returned.map(access::plain) == Some(&Returned::Flag(false)),
        }
    }

    fn effect(&self, call: &Call) -> u64 {
        match FileCall::of(call) {
            Some(FileCall::Open(_) | FileCall::Append(..) | FileCall::Sync(_) | FileCall::Close(_)) => CONTENT,
            _ => 0,
        }
    }

    fn observes(&self, call: &Call, _: Option<&Returned>) -> Observed {
        let is_read = matches!(FileCall::of(call), Some(FileCall::Read(_)));
        if is_read { Observed::Anything } else { Observed::AnythingBut(CONTENT) }
    }

    fn state_heap_bytes(&self, versions: &Self::State) -> usize {
        // A map allocates room for several entries at once.
        let file_bytes = |file: &File| 256 + 48 * file.records.len();
        versions.iter().flatten().flat_map(BTreeMap::values).map(file_bytes).sum()
    }

    fn describe(&self, call: &Call, returned: Option<&Returned>) -> String {
        let Some(file_call) = FileCall::of(call) else {
            return describe_call(call, returned);
        };
        let Some(directory) = call.key() else {
            return describe_call(call, returned);
        };
        let path = |name: &Value| match name {
            Value::Text(name) => format!("{directory}/{name}"),
            other => format!("{directory}/{other}"),
        };
        let (verb, past, object) = match file_call {
            FileCall::Mkdir => ("create", "created", format!("the directory {directory}")),
            FileCall::List => ("list", "listed", format!("the directory {directory}")),
            FileCall::Create(name) => ("create", "created", path(name)),
            FileCall::Open(name) => ("open", "opened", path(name)),
            FileCall::Append(name, text) => ("append", "appended", format!("{text:?} to {}", path(name))),
            FileCall::Sync(name) => ("sync", "synced", path(name)),
            FileCall::Close(name) => ("close", "closed", path(name)),
            FileCall::Rename(from, to) => ("rename", "renamed", format!("{} to {}", path(from), path(to))),
            FileCall::Delete(name) => ("delete", "deleted", path(name)),
            FileCall::Read(name) => ("read", "read", path(name)),
        };
        match returned.map(access::plain) {
            None => format!("tried to {verb} {object}"),
            Some(Returned::Value(Value::Nil)) => format!("did not find {object}"),
            Some(Returned::Flag(false)) => format!("tried to {verb} {object}, but found no such file"),
            Some(Returned::Done | Returned::Flag(true)) => format!("{past} {object}"),
            Some(result) => format!("{past} {object} as {result}"),
        }
    }
}

impl HistoryModel for Files {
    fn name(&self) -> &'static str {
        "files"
    }

    fn known_calls(&self) -> &'static str {
        "the custom calls mkdir, list, create, open, append, sync, close, rename, delete and read"
    }

    fn knows(&self, call: &Call, returned: Option<&Returned>) -> bool {
        let fits = |call: FileCall<'_>| returned.is_none_or(|result| call.check_result(access::plain(result)).is_ok());
        FileCall::of(call).is_some_and(fits)
    }
}
