//! A file of a newer version is refused, and never read in part.

use rashomon::{BuiltInSystems, VerdictFile};
use rashomon_campaign::{CampaignPlan, FailureHistory, Summary};
use rashomon_store::{format, plan_file};
use serde_json::{Value, json};

use crate::read_json;
use crate::releases::files;

/// Reads a real file with this name after an edit, and returns the error.
fn error_after(name: &str, edit: impl Fn(&mut Value)) -> Option<String> {
    let mut document = read_json(files("f2785d46", name).last().unwrap());
    edit(&mut document);
    let text = document.to_string();
    let json = text.as_bytes();
    let error = match name {
        "plan.json" => plan_file::parse(&text, &BuiltInSystems).err()?,
        "verdict.json" => format::VERDICT.read::<VerdictFile>(json).err()?.into(),
        "summary.json" => Summary::read(json).err()?.into(),
        "campaign.json" => CampaignPlan::read(json).err()?.into(),
        _ => format::FINDINGS_HISTORY.read::<FailureHistory>(json).err()?.into(),
    };
    Some(format!("{error:#}"))
}

#[test]
fn a_newer_version_is_refused_with_advice() {
    for name in ["plan.json", "verdict.json", "summary.json", "campaign.json", "history.json"] {
        let key = if name == "plan.json" { "plan_version" } else { "schema_version" };
        let error = error_after(name, |document| document[key] = 99.into()).unwrap();
        assert!(error.contains(&format!("it has {key} 99")) && error.contains("upgrade rashomon"), "{name}: {error}");
    }
    let error = format::parse_regression_test("test_version = 99").unwrap_err().to_string();
    assert!(error.contains("it has test_version 99") && error.contains("upgrade rashomon"), "{error}");
}

#[test]
fn an_unknown_key_is_named_at_any_depth() {
    for (name, pointer) in [
        ("plan.json", ""),
        ("plan.json", "/schedule/0/fault/kill"),
        ("plan.json", "/script/operations/0"),
        ("verdict.json", "/statistics"),
        // Serde alone can't see these, because they are beside flattened fields.
        ("summary.json", "/findings/0"),
        ("summary.json", "/findings/0/smallest"),
        ("summary.json", "/combinations/0/runs"),
        ("campaign.json", "/combinations/0"),
        ("history.json", "/failures/0"),
    ] {
        let error = error_after(name, |document| document.pointer_mut(pointer).unwrap()["later"] = 0.into());
        let key = format!("{pointer}/later")[1..].replace('/', ".");
        assert!(
            error.as_ref().is_some_and(|error| error.contains(&format!("unknown keys: {key};"))),
            "{key}: {error:?}"
        );
    }
}

#[test]
fn a_default_that_is_never_written_is_no_unknown_key() {
    let with_faults = |faults: Value| error_after("plan.json", move |plan| plan["faults"] = faults.clone());
    assert_eq!(with_faults(json!({ "target": "any", "variants": [], "cuts_clients": false })), None);
    assert!(with_faults(json!({ "target": "any", "later": false })).unwrap().contains("unknown keys: faults.later;"));
}
