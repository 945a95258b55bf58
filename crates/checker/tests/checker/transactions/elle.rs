//! Compares the checker with Elle's verdicts on generated histories and on the histories of Elle's own tests.

use std::collections::BTreeSet;
use std::{fs, io};

use flate2::read::GzDecoder;
use rashomon_checker::transactions::{
    AnomalyKind, Consistency, CycleClass, Order, TransactionOptions, TransactionReport, check,
};
use rashomon_testing::{external_data, histories};
use serde_json::Value as Json;

use super::differences::{DIFFERENT, GENERATED};
use super::jepsen;

fn names(list: &Json) -> BTreeSet<&str> {
    list.as_array().into_iter().flatten().map(|name| name.as_str().expect("a name")).collect()
}

fn kinds(report: &TransactionReport, counts: impl Fn(AnomalyKind) -> bool) -> BTreeSet<&'static str> {
    report.counts.iter().map(|count| count.kind).filter(|kind| counts(*kind)).map(AnomalyKind::name).collect()
}

#[test]
fn generated_transactions_have_elles_verdicts() {
    let folder = histories("elle");
    let expected = fs::read_to_string(folder.join("expected.json")).expect("a readable file");
    let expected: Json = serde_json::from_str(&expected).expect("JSON");
    let mut checked = 0;
    for (name, file) in expected.as_object().expect("an object") {
        let compressed = fs::File::open(folder.join(format!("{name}.jsonl.gz"))).expect("a readable history");
        let text = io::read_to_string(GzDecoder::new(compressed)).expect("gzip");
        let events: Vec<Json> = text.lines().map(|line| serde_json::from_str(line).expect("JSON")).collect();
        let history = jepsen::history(&events);
        for (level, wanted) in file["models"].as_object().expect("an object") {
            let consistency: Consistency = level.parse().expect("a level");
            let report = check(&history, &TransactionOptions { consistency, ..TransactionOptions::default() });
            assert_eq!(wanted["valid"], report.verdict.is_valid(), "{name} {level}: {report:#?}");
            let found = kinds(&report, |kind| consistency.forbids(kind));
            let mut also = names(&wanted["anomaly_types"]);
            for (_, _, kind, _) in GENERATED.iter().filter(|(case_name, at, ..)| case_name == name && at == level) {
                assert!(also.remove(kind), "{name} {level}: Elle does not find {kind}");
            }
            assert_eq!(found, also, "{name} {level}: {report:#?}");
            if report.verdict.is_invalid() {
                let ruled_out: BTreeSet<&str> = report.ruled_out.iter().map(|level| level.name()).collect();
                assert_eq!(ruled_out, names(&wanted["not"]), "{name} {level}");
            }
            checked += 1;
        }
    }
    assert!(checked >= 45, "only {checked} checks");
}

/// What one of Elle's cases checks.
struct Expectation {
    consistency: Consistency,
    /// The kinds of anomalies that count.
    counts: Box<dyn Fn(AnomalyKind) -> bool>,
}

fn expectation_of(case: &Json) -> Expectation {
    let name = case["name"].as_str().expect("a name");
    let one = |kind: AnomalyKind| Box::new(move |found: AnomalyKind| found == kind);
    if case["kind"] == "sub-check" {
        let counts: Box<dyn Fn(AnomalyKind) -> bool> = if name.contains("g1a-cases") {
            Box::new(|found| matches!(found, AnomalyKind::AbortedRead | AnomalyKind::UnwrittenRead))
        } else if name.contains("g1b-cases") {
            one(AnomalyKind::IntermediateRead)
        } else {
            Box::new(|found| matches!(found, AnomalyKind::Internal | AnomalyKind::FutureRead))
        };
        return Expectation { consistency: Consistency::Serializable, counts };
    }
    if let Some(requested) = case["requested_anomalies"][0].as_str() {
        let cycle = |class| AnomalyKind::Cycle(class, Order::Data);
        let parts = match requested {
            "G0" => vec![cycle(CycleClass::G0)],
            "G1" => vec![AnomalyKind::AbortedRead, AnomalyKind::IntermediateRead, cycle(CycleClass::G1c)],
            "G-single" => vec![cycle(CycleClass::GSingleItem)],
            "G2" => vec![cycle(CycleClass::G2Item)],
            "internal" => vec![AnomalyKind::Internal],
            "dirty-update" => vec![AnomalyKind::DirtyUpdate],
            other => panic!("{other}"),
        };
        let is_unsound = |found| matches!(found, AnomalyKind::NeverWritten);
        let counts =
            Box::new(move |found: AnomalyKind| is_unsound(found) || parts.iter().any(|part| found.implies(*part)));
        return Expectation { consistency: Consistency::Serializable, counts };
    }
    let levels: Vec<Consistency> = match &case["model"] {
        Json::Array(levels) => {
            levels.iter().map(|level| level.as_str().expect("a name").parse().expect("a level")).collect()
        }
        _ => vec![Consistency::default()],
    };
    Expectation {
        consistency: levels[0],
        counts: Box::new(move |found| levels.iter().any(|level| level.forbids(found))),
    }
}

#[test]
fn elles_own_cases_have_its_verdicts_or_a_known_difference() {
    let Some(cases) = external_data("elle/conformance.jsonl") else { return };
    let text = fs::read_to_string(cases).expect("a readable file");
    let mut same = 0;
    let mut different = 0;
    let mut wrong = Vec::new();
    for line in text.lines() {
        let case: Json = serde_json::from_str(line).expect("JSON");
        let name = case["name"].as_str().expect("a name");
        let argument = DIFFERENT.iter().find(|(case_name, ..)| *case_name == name);
        if case["checker"] == "closed-predicate" {
            // There are no micro-operations for predicate reads.
            different += 1;
            continue;
        }
        let history = jepsen::history(case["history"].as_array().expect("events"));
        let Expectation { consistency, counts } = expectation_of(&case);
        let writes_follow_reads = case["opts"]["wfr-keys?"] != false;
        let options = TransactionOptions { consistency, writes_follow_reads, ..TransactionOptions::default() };
        let report = check(&history, &options);
        let mut found = kinds(&report, &counts);
        if case["kind"] == "sub-check" && found.remove("future-read") {
            found.insert("internal");
        }
        // Elle does not check whether the failed transaction began in time.
        if found.remove("unwritten-read") {
            found.insert("G1a");
        }
        let is_same = case["valid"] == found.is_empty() && found == names(&case["anomaly_types"]);
        match argument {
            None if is_same => same += 1,
            Some((_, ours, _)) if !is_same && found == ours.iter().copied().collect() => different += 1,
            _ => wrong.push(format!("(\"{name}\", &{found:?}, ), // {} {}", case["valid"], case["anomaly_types"])),
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    assert_eq!((same + different, DIFFERENT.len() + 10), (114, different));
}
