//! Files: clients write files in small directories, publish them by renames, and list and read them.
//!
//! A file has one writer at a time, and a name of its own until it is closed. Only then is it renamed to a name that all
//! clients share. So no file grows after its name has changed: a file system looks up a name and reads the data in two steps.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use rashomon_checker::models::FileCall;
use rashomon_checker::transactions::Consistency;
use rashomon_core::Rng;
use rashomon_history::{Call, Key, Outcome, Returned, Value};

use crate::{
    Check, Generator, Interface, Model, Parameters, RequestedConsistency, Requirements, Role, Workload, WorkloadRef,
};

/// Files that are created, appended to, synced, renamed, deleted, listed and read.
pub const FILES: WorkloadRef = &Files;

struct Files;

impl Workload for Files {
    fn name(&self) -> &'static str {
        "files"
    }

    fn description(&self) -> &'static str {
        "writes, syncs, renames, lists and reads files; finds lost and torn data, renames that are not atomic, and stale lists"
    }

    fn generator(&self, seed: u64) -> Box<dyn Generator> {
        Box::new(FileGenerator {
            rng: Rng::stream(seed, "calls"),
            last_number: 0,
            directories: Vec::new(),
            max_directories: 2,
            last_writes: BTreeMap::new(),
            idle_files: VecDeque::new(),
            recent_paths: VecDeque::new(),
            all_paths: BTreeSet::new(),
        })
    }

    fn checks(&self, guarantees: &Parameters) -> Vec<Check> {
        vec![Check::consistency(Model::Files, guarantees)]
    }

    fn requirements(&self) -> Requirements {
        let calls = &["mkdir", "list", "create", "open", "append", "sync", "close", "rename", "delete", "read"];
        Requirements::new(Interface::Objects, calls)
    }

    fn check_response(&self, call: &Call, returned: &Returned) -> Result<(), &'static str> {
        FileCall::of(call).map_or(Ok(()), |call| call.check_result(returned))
    }

    fn supports(&self, level: RequestedConsistency) -> bool {
        [RequestedConsistency::Linearizable, RequestedConsistency::Transactions(Consistency::StrongReadUncommitted)]
            .contains(&level)
    }

    /// A writer that gives up early would abandon its file before the system can replace a failed replica.
    fn timeout(&self, _role: Role, max: Duration) -> Duration {
        max
    }

    fn probe(&self) -> Option<Call> {
        Some(Call::custom_read("list", "rashomon-probe", []))
    }

    fn may_read_from_replicas(&self) -> bool {
        false
    }
}

/// A directory gets this many creates, deletes and renames of shared names. Small directories have short witnesses.
const CHANGES_PER_DIRECTORY: u32 = 8;
/// Reads go to the paths of this many recent changes.
const RECENT_PATHS: usize = 8;
const SHARED_NAMES: [&str; 2] = ["a", "b"];

/// A directory, and the name of a file in it unless the path is the directory itself.
type Path = (Key, Option<Value>);

/// A file without a writer.
struct IdleFile {
    directory: Key,
    name: Value,
    is_closed: bool,
}

/// Only [`Generator::observe`] makes something usable for later calls: a run does not report the outcome of every call.
struct FileGenerator {
    rng: Rng,
    /// Names and texts are unique.
    last_number: u64,
    /// The directories that get new files, each with its number of changes.
    directories: Vec<(Key, u32)>,
    max_directories: usize,
    /// By client: its last call on the file that it has open.
    last_writes: BTreeMap<usize, Call>,
    idle_files: VecDeque<IdleFile>,
    recent_paths: VecDeque<Path>,
    /// For the final reads.
    all_paths: BTreeSet<Path>,
}

impl FileGenerator {
    fn unique(&mut self) -> u64 {
        self.last_number += 1;
        self.last_number
    }

    fn read(&mut self) -> Option<Call> {
        let index = self.rng.below(self.recent_paths.len().max(1));
        let (directory, name) = self.recent_paths.get(index)?.clone();
        Some(read_of((directory, name.filter(|_| self.rng.chance(60)))))
    }

    /// The next call on the file that the client has open.
    fn write(&mut self, client: usize) -> Option<Call> {
        let last = self.last_writes.remove(&client)?;
        let (directory, name) = path_of(&last)?;
        let (append_percent, sync_percent) = match FileCall::of(&last)? {
            FileCall::Append(..) => (20, 70),
            FileCall::Sync(_) => (50, 0),
            _ => (100, 0),
        };
        Some(if self.rng.chance(append_percent) {
            Call::custom_write("append", directory, [name?, format!("<{}>", self.unique()).into()])
        } else {
            Call::custom_write(if self.rng.chance(sync_percent) { "sync" } else { "close" }, directory, [name?])
        })
    }

    /// Opens a file again, or publishes it.
    fn resume(&mut self) -> Option<Call> {
        if self.rng.chance(50) {
            return None;
        }
        let IdleFile { directory, name, is_closed } = self.idle_files.pop_front()?;
        Some(if is_closed && self.rng.chance(60) {
            Call::custom_write("rename", directory, [name, self.rng.pick(&SHARED_NAMES).into()])
        } else {
            Call::custom_write("open", directory, [name])
        })
    }

    fn change_directory(&mut self) -> Call {
        self.directories.retain(|(_, changes)| *changes < CHANGES_PER_DIRECTORY);
        if self.directories.len() < self.max_directories {
            return Call::custom_write("mkdir", format!("d{}", self.unique()), []);
        }
        let index = self.rng.below(self.directories.len());
        self.directories[index].1 += 1;
        let directory = self.directories[index].0.clone();
        let mut shared = SHARED_NAMES.map(Value::from);
        self.rng.shuffle(&mut shared);
        match self.rng.below(8) {
            0 => Call::custom_write("delete", directory, &shared[..1]),
            1..=3 => Call::custom_write("rename", directory, shared),
            _ => Call::custom_write("create", directory, [format!("f{}", self.unique()).into()]),
        }
    }

    /// Decides what happens next to the file of a call.
    fn follow_file(&mut self, client: usize, call: &Call, outcome: &Outcome) -> Option<()> {
        let (directory, name) = path_of(call)?;
        let idle = |is_closed| Some(IdleFile { directory: directory.clone(), name: name.clone()?, is_closed });
        match (FileCall::of(call)?, outcome) {
            (_, Outcome::Ok(Returned::Flag(false))) => {}
            (FileCall::Close(_), Outcome::Ok(_)) => self.idle_files.extend(idle(true)),
            (FileCall::Create(_) | FileCall::Open(_) | FileCall::Append(..) | FileCall::Sync(_), Outcome::Ok(_)) => {
                self.last_writes.insert(client, call.clone());
            }
            // The next writer has to recover the file.
            (FileCall::Open(_) | FileCall::Append(..) | FileCall::Sync(_) | FileCall::Close(_), _) => {
                self.idle_files.extend(idle(false));
            }
            (FileCall::Mkdir, Outcome::Ok(_)) => self.directories.push((directory, 0)),
            (FileCall::Mkdir | FileCall::Create(_), Outcome::Fail(_)) => {
                self.all_paths.remove(&(directory, name));
            }
            // The final list shows that the old name is gone.
            (FileCall::Rename(from, _), Outcome::Ok(_)) if !SHARED_NAMES.map(Value::from).contains(from) => {
                self.all_paths.remove(&(directory, Some(from.clone())));
            }
            _ => {}
        }
        Some(())
    }
}

/// The path that a call changes. For a rename, it is the new one.
fn path_of(call: &Call) -> Option<Path> {
    let Call::Custom(custom) = call else { return None };
    let name = if let FileCall::Rename(_, to) = FileCall::of(call)? { Some(to) } else { custom.arguments.first() };
    Some((custom.key.clone(), name.cloned()))
}

fn read_of((directory, name): Path) -> Call {
    Call::custom_read(if name.is_some() { "read" } else { "list" }, directory, Vec::from_iter(name))
}

impl Generator for FileGenerator {
    fn next_call(&mut self, client: usize, role: Role) -> Call {
        if self.rng.chance(role.reads_percent()) {
            return self.read().unwrap_or_else(|| read_of(("d0".into(), None)));
        }
        let call = self.write(client).or_else(|| self.resume()).unwrap_or_else(|| self.change_directory());
        self.all_paths.extend(path_of(&call));
        call
    }

    fn observe(&mut self, client: usize, call: &Call, outcome: &Outcome) {
        if call.only_reads() {
            return;
        }
        self.follow_file(client, call, outcome);
        if matches!(outcome, Outcome::Info(_)) {
            // Each unknown outcome can double the work of the check.
            self.directories.retain(|(directory, _)| Some(directory) != call.key());
        }
        if let Some(path) = path_of(call).filter(|_| !matches!(outcome, Outcome::Fail(_))) {
            self.recent_paths.push_front(path);
            self.recent_paths.truncate(RECENT_PATHS);
        }
    }

    fn final_reads(&self) -> Vec<Call> {
        self.all_paths.iter().cloned().map(read_of).collect()
    }

    fn limit_keys(&mut self, max: usize) {
        self.max_directories = max.clamp(1, self.max_directories);
    }
}

#[cfg(test)]
mod tests {
    use rashomon_checker::verify::Verification;
    use rashomon_checker::{Kind, Options, Witness};
    use rashomon_history::Operation;

    use super::*;
    use crate::ModelReport;
    use crate::test_store::{Store, run};

    #[derive(Clone, Copy, PartialEq, Eq, Debug)]
    enum Bug {
        /// `open` drops the last byte, even if it was synced.
        TearsData,
        /// `sync` leaves the data in the buffer.
        LosesData,
        /// The old name is still listed by the next call.
        RenamesInTwoSteps,
        /// A list is served from a cache.
        ListsStale,
        /// A create without a response is listed by the next call, and then undone.
        ReadsDirty,
    }

    /// By name: the visible text, and the buffer of the writer.
    type Directory = BTreeMap<Value, (String, String)>;

    /// A file system that loses requests, responses and any part of the data that was not synced.
    struct FileSystem {
        rng: Rng,
        bug: Option<Bug>,
        directories: BTreeMap<Key, Directory>,
        cached_lists: BTreeMap<Key, Returned>,
        /// A name that only the next call finds.
        leftover: Option<Path>,
    }

    impl FileSystem {
        fn list(&mut self, key: &Key, leftover: Option<Path>) -> Option<Returned> {
            let leftover = leftover.filter(|(directory, _)| directory == key).and_then(|(_, name)| name);
            let names: BTreeSet<Value> = self.directories.get(key)?.keys().cloned().chain(leftover).collect();
            let list = Returned::List(names.into_iter().rev().collect());
            let cached = self.cached_lists.insert(key.clone(), list.clone());
            Some(cached.filter(|_| self.bug == Some(Bug::ListsStale) && self.rng.chance(20)).unwrap_or(list))
        }

        /// `None` if the file or the directory is missing.
        fn apply(&mut self, key: &Key, call: FileCall<'_>) -> Option<Returned> {
            let leftover = self.leftover.take();
            let has = |bug| self.bug == Some(bug);
            if call == FileCall::Mkdir {
                self.directories.entry(key.clone()).or_default();
            }
            let files = self.directories.get_mut(key)?;
            match call {
                FileCall::List => return self.list(key, leftover),
                FileCall::Read(name) => return Some(Returned::Value(files.get(name)?.0.as_str().into())),
                FileCall::Create(name) => drop(files.insert(name.clone(), Default::default())),
                FileCall::Open(name) => {
                    let (text, buffer) = files.get_mut(name)?;
                    text.truncate(text.len().saturating_sub(has(Bug::TearsData).into()));
                    text.push_str(&buffer[..self.rng.below(buffer.len() + 1)]);
                    buffer.clear();
                }
                FileCall::Append(name, text) => files.get_mut(name)?.1.push_str(text),
                FileCall::Sync(_) if has(Bug::LosesData) => {}
                FileCall::Sync(name) | FileCall::Close(name) => {
                    let (text, buffer) = files.get_mut(name)?;
                    text.push_str(&std::mem::take(buffer));
                }
                FileCall::Rename(from, to) => {
                    let file = files.remove(from)?;
                    files.insert(to.clone(), file);
                    self.leftover = has(Bug::RenamesInTwoSteps).then(|| (key.clone(), Some(from.clone())));
                }
                FileCall::Delete(name) => drop(files.remove(name)?),
                FileCall::Mkdir => {}
            }
            Some(if call.check_result(&Returned::Done).is_ok() { Returned::Done } else { Returned::Flag(true) })
        }
    }

    impl Store for FileSystem {
        fn execute(&mut self, call: &Call) -> Outcome {
            let key = call.key().unwrap();
            let file_call = FileCall::of(call).unwrap();
            let missing = if call.only_reads() { Returned::Value(Value::Nil) } else { Returned::Flag(false) };
            let is_dirty = self.bug == Some(Bug::ReadsDirty) && matches!(file_call, FileCall::Create(_));
            match self.rng.below(30) {
                0 => Outcome::Fail("rejected".into()),
                1 => Outcome::Info("lost request".into()),
                2 => {
                    self.apply(key, file_call);
                    Outcome::Info("lost response".into())
                }
                3..15 if is_dirty => {
                    self.leftover = path_of(call);
                    Outcome::Info("undone".into())
                }
                _ => Outcome::Ok(self.apply(key, file_call).unwrap_or(missing)),
            }
        }
    }

    fn history(seed: u64, bug: Option<Bug>) -> Vec<Operation> {
        let (directories, cached_lists) = Default::default();
        let mut store = FileSystem { rng: Rng::from_seed(seed), bug, directories, cached_lists, leftover: None };
        run(FILES, seed, 3000, &mut store)
    }

    const LEVELS: [&str; 2] = ["linearizable", "strong-read-uncommitted"];

    fn witness(history: &[Operation], level: &str) -> Option<Witness> {
        let guarantees = Parameters { consistency: Some(level.parse().unwrap()), ..Parameters::default() };
        let checked = FILES.check(&guarantees, history, &Options::default()).unwrap().remove(0);
        assert_eq!(checked.verification, Some(Verification::Verified), "{checked:?}");
        let ModelReport::Linearizability(report) = checked.result else { panic!("{checked:?}") };
        report.verdict.witness().cloned()
    }

    #[test]
    fn a_correct_file_system_passes_although_it_loses_what_was_not_synced() {
        for seed in 0..5 {
            let history = history(seed, None);
            assert_eq!(LEVELS.map(|level| witness(&history, level)), [None, None], "seed {seed}");
            assert_eq!(Model::infer(&history), Ok(Model::Files));
            let succeeded = history.iter().filter(|operation| operation.outcome.returned().is_some());
            let names: BTreeSet<&str> = succeeded.map(|operation| operation.call.f()).collect();
            assert_eq!(names, FILES.requirements().calls.iter().copied().collect());
        }
    }

    #[test]
    fn planted_bugs_are_found_at_both_levels() {
        for (bug, result) in [
            (Bug::TearsData, "a client read d"),
            (Bug::LosesData, "a client read d"),
            (Bug::RenamesInTwoSteps, "a client listed the directory d"),
            (Bug::ListsStale, "a client listed the directory d"),
        ] {
            for level in LEVELS {
                let witness = witness(&history(1, Some(bug)), level).unwrap_or_else(|| panic!("{bug:?}, {level}"));
                assert!(witness.summary.starts_with(result), "{bug:?}: {}", witness.summary);
                assert_eq!(witness.kind == Kind::StaleRead, matches!(bug, Bug::ListsStale | Bug::LosesData), "{bug:?}");
            }
        }
    }

    #[test]
    fn dirty_reads_are_only_allowed_on_request() {
        let history = history(1, Some(Bug::ReadsDirty));
        let [strict, weak] = LEVELS.map(|level| witness(&history, level));
        assert!(strict.unwrap().summary.contains("dirty read"));
        assert_eq!(weak, None);
    }

    #[test]
    fn a_missing_directory_is_named_in_the_summary() {
        let mut history = history(1, None);
        let is_list = |read: &Operation| read.is_final && matches!(read.outcome.returned(), Some(Returned::List(_)));
        history.iter_mut().find(|read| is_list(read)).unwrap().outcome = Outcome::Ok(Returned::Value(Value::Nil));
        let witness = witness(&history, LEVELS[1]).unwrap();
        let directory = &witness.object;
        let expected = format!("a client did not find the directory {directory}, although a client had created");
        assert!(witness.summary.starts_with(&expected), "{}", witness.summary);
        assert_eq!(witness.kind, Kind::LostWrite);
        assert!(witness.operations.iter().all(|shown| !shown.text.contains("append")), "{witness:?}");
    }
}
