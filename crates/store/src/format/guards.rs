//! Goals and trust problems have replaced guards: conditions with a name, which a run had to meet to be valid.

use serde_json::{Value, json};

use super::{Object, push, take_list};

/// The guards that are a kind of trust problem today.
const TRUST_PROBLEMS: [(&str, &str); 10] = [
    ("the run was not interrupted", "interrupted"),
    ("all responses were valid", "invalid-response"),
    ("the client had no errors of its own", "client-error"),
    ("all assertions could be read", "unreadable-assertions"),
    ("no server ended by itself", "unexpected-exit"),
    ("the cluster recovered", "no-recovery"),
    ("the nodes with damaged files recovered", "no-recovery"),
    ("the replicas agree", "possible-divergence"),
    ("all final reads succeeded", "failed-final-reads"),
    ("few values are missing", "missing-values"),
];
/// The most general kind of trust problem.
pub(super) const UNDECIDED_CHECK: &str = "undecided-check";

/// The kind of trust problem that the guard with this name has become.
pub(super) fn trust_problem_kind(name: &str) -> Option<&'static str> {
    TRUST_PROBLEMS.iter().find(|(guard, _)| *guard == name).map(|(_, kind)| *kind)
}

/// Replaces the list of guards with this key. A guard that only asked for enough activity becomes a goal, and so does one that held.
pub(super) fn replace_guards(run: &mut Object, key: &str) {
    for guard in take_list(run, key) {
        let name = guard["name"].as_str().unwrap_or_default();
        let detail = guard["detail"].as_str().unwrap_or_default();
        let is_met = guard["held"] == true;
        if is_met || guard["coverage"] == true {
            push(run, "goals", goal(guard_id(name), "always", is_met, detail));
        } else {
            let general = if name.ends_with("took effect") { "failed-fault" } else { UNDECIDED_CHECK };
            add_trust_problem(
                run,
                trust_problem_kind(name).unwrap_or(general),
                &format!("expected: {name} ({detail})"),
            );
        }
    }
}

pub(super) fn add_trust_problem(run: &mut Object, kind: &str, detail: &str) {
    push(run, "trust_problems", json!({ "kind": kind, "detail": detail }));
}

/// The id of a goal that is only known by its name.
pub(super) fn guard_id(name: &str) -> Value {
    json!({ "property": { "kind": "guard", "name": name } })
}

/// A goal that counts runs.
pub(super) fn goal(id: Value, required: &str, is_met: bool, detail: &str) -> Value {
    json!({ "id": id, "count": u8::from(is_met), "attempts": 1, "min": 1, "required": required, "detail": detail })
}
