//! Places at the locks of Python programs.
//!
//! A few C functions acquire and release all locks, but a stripped interpreter has no names for them. So each function gets a probe,
//! which stays for as long as its first argument is a lock. A place is the Python function that is running, with its caller.
//! The thread passes on the GIL after its hold, when the C function has returned.

use nix::unistd::Pid;
use rashomon_binary::{CodeMap, Site};
use rashomon_core::{HoldPlace, Preemption};
use rashomon_tracee::{Tracee, python_frames};

use super::Place;
use super::pace::Obstruction;
use crate::engine::Supervisor;
use crate::engine::code::FileSite;
use crate::engine::holds::code_places::name_hash;
use crate::engine::memory::{Memory, Ptr};

const LOCK_TYPES: [&[u8]; 2] = [b"_thread.lock", b"_thread.RLock"];
// The offsets of `ob_type` in an object, and of `tp_name` in a type.
const OBJECT_TYPE: u64 = 8;
const TYPE_NAME: u64 = 24;
const FRAMES_PER_PLACE: usize = 2;

/// The result is sorted.
pub(super) fn possible_lock_methods(interpreter: &CodeMap, options: &Preemption) -> Vec<Site> {
    let may_be_in_python = |place: &HoldPlace| matches!(place, HoldPlace::Function { index: None, .. });
    if !options.places.is_empty() && !options.places.iter().any(may_be_in_python) {
        return Vec::new();
    }
    interpreter.functions.clone()
}

/// The thread must be at the entry of a function.
fn type_of_first_argument(thread: Pid) -> Option<Vec<u8>> {
    let memory = Memory(thread);
    let field = |object: u64, offset| memory.read::<u64>(Ptr::new(object.checked_add(offset)?)).ok();
    let object = Tracee(thread).registers().ok()?.first_function_argument();
    let name = field(field(object, OBJECT_TYPE)?, TYPE_NAME)?;
    Some(memory.read_string(Ptr::new(name)))
}

impl Supervisor {
    /// Returns whether the thread is held at one of the [`possible_lock_methods`].
    pub(super) fn preempt_at_python_lock(&mut self, id: Pid, site: FileSite) -> bool {
        let host = self.threads[&id].host;
        let Some(preempter) = self.preempter(host) else { return false };
        if !type_of_first_argument(id).is_some_and(|name| LOCK_TYPES.contains(&name.as_slice())) {
            preempter.sampler.ignore(Place::Code(site));
            return false;
        }
        preempter.has_hit_probe = true;
        if !self.can_preempt(id) {
            return false;
        }
        let frames = python_frames(id, &self.programs.file(site.0).name, FRAMES_PER_PLACE);
        let name = match frames {
            Some(frames) => Vec::from_iter(frames.into_iter().map(|frame| frame.function)).join(", called from "),
            None => "Python".into(),
        };
        let place = HoldPlace::Function { name: name.clone(), index: None };
        let Some(preempter) = self.preempter(host) else { return false };
        let is_included = preempter.options.places.is_empty() || preempter.options.places.contains(&place);
        if !is_included || !preempter.visit(Place::PythonLock(site, name_hash(&name)), true) {
            return false;
        }
        self.preempt(id, format!("at a lock in {name}"), Some(place), Obstruction::Process);
        true
    }
}
