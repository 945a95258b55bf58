//! The migrations of verdicts.

use rashomon_verdict::Signature;
use serde_json::{Value, json};

use super::guards::{UNDECIDED_CHECK, add_trust_problem, replace_guards};
use super::{Object, add, children, push, text};

/// Words in the summary of a verdict without signatures, and the kind of failure that they stand for.
const DAMAGES: [(&str, &str); 4] = [
    (" acknowledged elements w", Signature::LOST_ELEMENTS),
    (" acknowledged increments w", Signature::LOST_INCREMENTS),
    (" reads returned ", "stale read"),
    (" reads lacked acknowledged elements", "stale read"),
];

pub(super) fn from_2(verdict: &mut Object) {
    replace_guards(verdict, "guards");
    let undecided = children(verdict, "checkers").filter(|checker| text(checker, "verdict") == "unknown");
    for reason in Vec::from_iter(undecided.map(|checker| text(checker, "reason").to_owned())) {
        add_trust_problem(verdict, UNDECIDED_CHECK, &reason);
    }
    for event in children(verdict, "exits_and_restarts") {
        // The description still says why the node was restarted.
        if ["restart-after-hang", "unclear-restart"].contains(&text(event, "kind")) {
            event.insert("kind".into(), "forced-restart".into());
        }
    }
    if let Some(bisection) = verdict.remove("bisection") {
        push(verdict, "remarks", json!({ "title": "Bisection", "text": describe_bisection(&bisection) }));
    }
    if text(verdict, "verdict") == "invalid" {
        let failure = json!({ "signature": main_signature(verdict), "description": text(verdict, "summary") });
        add(verdict, "failures", vec![failure]);
    }
}

fn describe_bisection(bisection: &Value) -> String {
    let mut text = bisection["summary"].as_str().unwrap_or_default().to_owned();
    for point in bisection["points"].as_array().into_iter().flatten() {
        text += &format!("\nFrom {} ns on, {} of {} runs failed.", point["time_ns"], point["failed"], point["runs"]);
    }
    text
}

/// The first verdicts have no signatures. This is the one that the run would get today, as far as the file shows it.
fn main_signature(verdict: &Object) -> String {
    let list = |key: &str| verdict.get(key).and_then(Value::as_array).into_iter().flatten();
    let checker = list("checkers").find(|checker| checker["verdict"] == "invalid").unwrap_or(&Value::Null);
    let model = checker["name"].as_str().unwrap_or_default();
    let first_kind = list("anomalies").find_map(|anomaly| anomaly["kind"].as_str()).unwrap_or("violation");
    // The summary names the damage to all keys, which takes precedence over the proof for one key.
    let damage = DAMAGES.iter().find(|(words, _)| text(verdict, "summary").contains(words));
    let kind = match (model, damage.map_or(first_kind, |(_, kind)| kind)) {
        ("set" | "list-append", "lost write") => Signature::LOST_ELEMENTS,
        ("counter", "lost write") => Signature::LOST_INCREMENTS,
        (_, kind) => kind,
    };
    let is_loss = [Signature::LOST_ELEMENTS, Signature::LOST_INCREMENTS].contains(&kind);
    match checker["consistency"].as_str().filter(|_| !is_loss) {
        None => format!("{model}: {kind}"),
        Some("sequential") => format!("sequential consistency: {kind}"),
        Some(level) => format!("{}: {kind}", level.replace("izable", "izability").replace('-', " ")),
    }
}
