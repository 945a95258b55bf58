//! Collects from all events of a file what decides how its values are interpreted.

use std::collections::BTreeSet;

use crate::error::brief;
use crate::read::clock::Unit;
use crate::read::form::Form;
use crate::read::jepsen_calls::{is_remark, is_steps, word};
use crate::read::op::Op;
use crate::read::{Format, IndependentKeys, several_keys};

/// The maximum number of ignored fields that are listed.
const MAX_LISTED_FIELDS: usize = 8;

/// What the events have shown so far. Their order does not matter.
#[derive(Default)]
pub(crate) struct Evidence {
    /// Invocations with a key in their value.
    keyed: bool,
    /// Invocations that can't have a key in their value, besides reads.
    unkeyed: bool,
    unkeyed_reads: bool,
    /// Invocations of reads of several keys, such as `[:a :b]`.
    reads_of_lists: bool,
    /// Results of reads that can't be `[key value]`.
    results_without_keys: bool,
    invocations: bool,
    transfers: bool,
    increments: bool,
    adds: bool,
    appends: bool,
    /// The shapes of the whole values, and of the values behind a key. Which ones count is only known at the end.
    whole: Shapes,
    behind_keys: Shapes,
    /// The unit of the times with a fraction.
    unit: Option<Unit>,
    ignored_fields: BTreeSet<String>,
}

#[derive(Default)]
struct Shapes {
    /// Invocations other than `[nil value]` of a register.
    unversioned: bool,
    compound_elements: bool,
    read_maps: bool,
    read_numbers: bool,
    read_sets: bool,
    increment_maps: bool,
}

impl Evidence {
    pub(crate) fn add(&mut self, op: &Op<'_>) {
        self.unit = Unit::of_fraction(&op.time).into_iter().chain(self.unit).min();
        if op.is_nemesis() || is_remark(&op.f) {
            return;
        }
        let f = word(&op.f).unwrap_or_default();
        let kind = op.kind.name().unwrap_or_default();
        self.transfers |= f == "transfer";
        self.increments |= f == "increment";
        self.adds |= f == "add";
        self.appends |= f == "append";
        self.invocations |= kind == "invoke";
        if matches!(kind, "invoke" | "ok") {
            self.add_ignored_fields(op);
        }
        let behind_key = match op.value.list() {
            Some([_, value]) if op.key.is_none() => value,
            _ => &op.value,
        };
        self.whole.add(f, kind, if is_tuple(&op.value) { behind_key } else { &op.value });
        self.behind_keys.add(f, kind, behind_key);
        if op.key.is_some() {
            return;
        }
        self.results_without_keys |= (f, kind) == ("read", "ok") && op.value.list().is_some_and(|list| list.len() != 2);
        if is_tuple(&op.value) {
            self.keyed = true;
        } else if kind == "invoke" {
            self.add_invocation(f, &op.value);
        }
    }

    fn add_ignored_fields(&mut self, op: &Op<'_>) {
        let error = (!op.error.is_nil()).then_some("error");
        for name in op.ignored.iter().map(String::as_str).chain(error) {
            if self.ignored_fields.len() < MAX_LISTED_FIELDS && !self.ignored_fields.contains(name) {
                self.ignored_fields.insert(brief(name));
            }
        }
    }

    fn add_invocation(&mut self, f: &str, value: &Form<'_>) {
        let behind_key = match value.list() {
            Some([key, rest]) if key.is_scalar() || key.list().is_some() && f != "txn" => Some(rest),
            _ => None,
        };
        match (f, behind_key) {
            ("assign" | "poll" | "send", _) | ("transfer", None) => {}
            // `[1 2]` is the old and the new value; in `[1 [2 3]]` a key precedes them.
            ("cas", Some(value)) if value.list().is_none() => self.unkeyed = true,
            _ if is_steps(value) => {}
            ("read", _) if several_keys::keys(value).is_some() => self.reads_of_lists = true,
            (_, Some(_)) => self.keyed = true,
            // An amount is a number, so this is the name of a counter.
            ("increment", None) if value.name().is_some() => self.keyed = true,
            // These calls have no argument, so this may be their key.
            ("read" | "delete" | "dequeue" | "pop" | "drain" | "generate" | "acquire" | "release", None)
                if value.is_scalar() => {}
            ("read", None) => self.unkeyed_reads = true,
            (_, None) => self.unkeyed = true,
        }
    }

    pub(crate) fn interpretation(&self, format: Format, keys: IndependentKeys) -> Interpretation {
        // Among operations with keys, a read without one may return all counters.
        let reads_fit = !self.unkeyed_reads || self.increments || self.whole.read_maps;
        let has_keys = match keys {
            IndependentKeys::Always => true,
            IndependentKeys::Never => false,
            IndependentKeys::Auto => self.keyed && !self.unkeyed && reads_fit,
        };
        let shapes = if has_keys { &self.behind_keys } else { &self.whole };
        let has_counters = self.increments || self.adds && self.whole.read_maps;
        let reads_several = self.whole.read_maps || self.increments && self.reads_of_lists;
        let increments_name_keys = self.whole.increment_maps || self.increments && reads_several && !has_keys;
        Interpretation {
            keys,
            has_keys,
            reads_omit_keys: has_keys && self.results_without_keys,
            has_versions: self.invocations && !shapes.unversioned,
            increments_name_keys,
            reads_several,
            reads_all: self.transfers || shapes.read_maps || increments_name_keys || has_keys && has_counters,
            adds_count: self.adds && (shapes.read_numbers || shapes.read_maps),
            appends_to_sets: self.appends && shapes.read_sets,
            has_compound_elements: shapes.compound_elements,
            failed_cas_is_result: format == Format::PorcupineEtcd && !has_keys,
            only_completions: !self.invocations,
            unit: self.unit.unwrap_or(Unit::NANOSECONDS),
        }
    }

    /// A note on the fields of invocations and results that no model uses.
    pub(crate) fn ignored_fields(&self) -> Option<String> {
        let names: Vec<&str> = self.ignored_fields.iter().map(String::as_str).collect();
        (!names.is_empty()).then(|| format!("these fields of events were ignored: {}", names.join(", ")))
    }
}

impl Shapes {
    fn add(&mut self, f: &str, kind: &str, value: &Form<'_>) {
        let is_map = || value.map().is_some() && versioned(value).is_none();
        match (kind, f) {
            ("invoke", _) => {
                self.unversioned |= !match (f, value.list()) {
                    ("read" | "write", Some([version, _])) => version.is_nil(),
                    ("cas", Some([version, value])) => version.is_nil() && value.list().is_some(),
                    _ => false,
                };
                self.compound_elements |= matches!(f, "add" | "append" | "enqueue" | "push")
                    && !(value.is_nil() || value.is_scalar() || is_steps(value));
            }
            ("ok", "read") => {
                self.read_maps |= is_map();
                self.read_numbers |= value.int().is_some();
                self.read_sets |= matches!(value.untagged(), Form::Set(_));
            }
            ("ok", "increment") => self.increment_maps |= is_map(),
            _ => {}
        }
    }
}

/// How to interpret the values of a history.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(crate) struct Interpretation {
    /// What the user chose.
    pub(crate) keys: IndependentKeys,
    /// Whether values are `[key value]`.
    pub(crate) has_keys: bool,
    /// Whether completions of reads omit the key of their invocation. Some of them then have a list that can't be
    /// `[key value]`.
    pub(crate) reads_omit_keys: bool,
    /// Whether registers have `[version value]`, as in Jepsen's test of etcd.
    pub(crate) has_versions: bool,
    /// Whether the value of an increment is its key, as in Jepsen's monotonic test of TiDB.
    pub(crate) increments_name_keys: bool,
    /// Whether a read may name several keys, and return the value of each.
    pub(crate) reads_several: bool,
    /// Whether a read without a key returns all accounts or counters.
    pub(crate) reads_all: bool,
    /// Whether adds are increments, because reads return numbers.
    pub(crate) adds_count: bool,
    /// Whether appends are adds, because reads return sets.
    pub(crate) appends_to_sets: bool,
    /// Whether elements of sets, lists and queues may be collections, such as the identifier `["n1" 7]`.
    pub(crate) has_compound_elements: bool,
    /// Whether a failed compare-and-set means that the register held another value, as in porcupine's logs of etcd.
    pub(crate) failed_cas_is_result: bool,
    pub(crate) only_completions: bool,
    pub(crate) unit: Unit,
}

/// Whether the value is tagged as a key with its value.
pub(crate) fn is_tuple(form: &Form<'_>) -> bool {
    match form {
        Form::Tagged(tag, inner) => {
            let tag = tag.rsplit(['.', '/']).next().unwrap_or_default();
            tag.eq_ignore_ascii_case("tuple") || tag == "MapEntry" || is_tuple(inner)
        }
        _ => false,
    }
}

/// `{:version 3, :value 7}`.
pub(crate) fn versioned<'o, 'a>(value: &'o Form<'a>) -> Option<(&'o Form<'a>, &'o Form<'a>)> {
    match value.map()? {
        [_, _] => Some((value.get("version")?, value.get("value")?)),
        _ => None,
    }
}
