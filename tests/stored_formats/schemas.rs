//! Compares the keys and types of each format with the snapshot of its version in `schemas/`.

use std::collections::BTreeSet;
use std::{env, fs};

use rashomon_campaign::{CampaignPlan, Combination, FailureHistory, SavedMaps, Summary};
use rashomon_core::{CallFault, Preemption};
use rashomon_events::Events;
use rashomon_nemesis::{FaultKind, NodeSelector};
use rashomon_rules::{Finding, RunRecord};
use rashomon_store::SavedPlan;
use rashomon_store::regression_file::RegressionFile;
use rashomon_store::{LoadedFiles, format};
use rashomon_verdict::{Property, VerdictFile};
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::in_repository;
use crate::probe::{Expectation, Shape, Step, probe};

/// A new fault needs no new version, because older releases refuse it by name. Add it here with the next version, to pin its keys.
const PINNED_FAULTS: [&str; 15] = [
    "partition",
    "kill",
    "pause",
    "power",
    "packet",
    "disk",
    "clock",
    "membership",
    "client",
    "stop",
    "wipe",
    "upgrade",
    "custom",
    "hold",
    "call",
];

/// Writes one line for each value that a document can have.
struct Schema {
    probe: fn(&[Step]) -> Option<Expectation>,
    path: Vec<Step>,
    /// The values around the current one, to notice recursion.
    ancestors: Vec<Expectation>,
    /// The source of the types whose keys serde does not name.
    definitions: BTreeSet<String>,
    text: String,
}

fn schema<T: DeserializeOwned>(name: &str) -> String {
    let mut schema = Schema {
        probe: probe::<T>,
        path: Vec::new(),
        ancestors: Vec::new(),
        definitions: BTreeSet::new(),
        text: String::new(),
    };
    schema.describe(name);
    schema.text + &String::from_iter(schema.definitions)
}

impl Schema {
    fn describe(&mut self, name: &str) {
        let expected = (self.probe)(&self.path).unwrap_or_else(|| panic!("{name} can't be reached; extend `example`"));
        if self.ancestors.contains(&expected) {
            return self.add_line(name, "recursive");
        }
        self.ancestors.push(expected.clone());
        match expected.shape {
            Shape::Plain(kind) => self.add_line(name, kind),
            Shape::Optional => self.describe_part(Step::Inside, &format!("{name}?")),
            Shape::List => self.describe_part(Step::After(Vec::new()), &format!("{name}[]")),
            Shape::Tuple(len) => self.describe_tuple(len, name),
            Shape::Map => {
                self.describe_part(Step::Inside, &format!("{name}.KEY"));
                self.describe_part(Step::After(vec![self.example(Step::Inside)]), &format!("{name}.VALUE"));
            }
            Shape::Struct(fields) => {
                for field in fields {
                    self.describe_part(Step::Name((*field).into()), &format!("{name}.{field}"));
                }
            }
            Shape::Enum(variants) => self.describe_enum(variants, name),
            Shape::Flattening => self.describe_own_fields(expected.rust_type, name),
            Shape::Any => {
                self.add_line(name, "any");
                self.definitions.extend(definition(expected.rust_type));
            }
        }
        self.ancestors.pop();
    }

    fn describe_part(&mut self, step: Step, name: &str) {
        self.path.push(step);
        self.describe(name);
        self.path.pop();
    }

    fn describe_tuple(&mut self, len: usize, name: &str) {
        let mut earlier = Vec::new();
        for index in 0..len {
            let step = Step::After(earlier.clone());
            earlier.push(self.example(step.clone()));
            self.describe_part(step, &format!("{name}.{index}"));
        }
    }

    fn describe_enum(&mut self, variants: &[&str], name: &str) {
        let lists_faults = variants.len() == FaultKind::ALL.len() && variants.contains(&PINNED_FAULTS[0]);
        let variants = if lists_faults { &PINNED_FAULTS } else { variants };
        self.add_line(name, &variants.join(" | "));
        for variant in variants {
            let step = Step::Name((*variant).into());
            if self.shape_of(step.clone()) != Some(Shape::Plain("unit")) {
                self.describe_part(step, &format!("{name}.{variant}"));
            }
        }
    }

    /// Tries each word of the definition as a key. The struct collects all others for its flattened fields.
    fn describe_own_fields(&mut self, rust_type: &str, name: &str) {
        let definition = definition(rust_type).unwrap_or_else(|| panic!("the source of {rust_type} was not found"));
        for word in BTreeSet::from_iter(definition.split(|char: char| !char.is_alphanumeric() && char != '_')) {
            let step = Step::Name(word.into());
            if self.shape_of(step.clone()).is_some_and(|shape| shape != Shape::Any) {
                self.describe_part(step, &format!("{name}.{word}"));
            }
        }
        self.add_line(name, "and flattened fields");
        self.definitions.insert(definition);
    }

    fn shape_of(&self, step: Step) -> Option<Shape> {
        Some((self.probe)(&[self.path.as_slice(), &[step]].concat())?.shape)
    }

    /// A valid value for a key or an item that comes before the one of interest.
    fn example(&self, step: Step) -> Value {
        match self.shape_of(step.clone()) {
            Some(Shape::Enum(variants)) => variants[0].into(),
            Some(Shape::Plain("str" | "string")) => "a".into(),
            // The faults of a site are the only untagged keys.
            Some(Shape::Any) if matches!(step, Step::Inside) => PINNED_FAULTS[0].into(),
            _ => 1.into(),
        }
    }

    fn add_line(&mut self, name: &str, kind: &str) {
        self.text += &format!("{name}: {kind}\n");
    }
}

/// The definition of one of our types with its attributes for serde, but without comments.
fn definition(rust_type: &str) -> Option<String> {
    let mut parts = Vec::from_iter(rust_type.rsplit('<').next()?.trim_end_matches('>').split("::"));
    let name = parts.pop()?;
    let package = parts.first()?.strip_prefix("rashomon_")?.replace('_', "-");
    let module = parts[1..].join("/");
    let files = [format!("{module}.rs"), format!("{module}/mod.rs"), "lib.rs".into()];
    let mut paths = ["crates/", ""].iter().flat_map(|parent| {
        let folder = format!("{parent}{package}/src");
        files.iter().map(move |file| in_repository(&format!("{folder}/{file}")))
    });
    let source = paths.find_map(|path| fs::read_to_string(path).ok())?;
    let lines = Vec::from_iter(source.lines().filter(|line| !line.trim().starts_with("//") && !line.is_empty()));
    let headings = ["struct", "enum"].map(|keyword| format!("{keyword} {name} {{"));
    let heading = lines.iter().position(|line| headings.iter().any(|heading| line.ends_with(heading)))?;
    let attributes = lines[..heading].iter().rev().take_while(|line| line.starts_with("#["));
    let body = lines[heading..].iter().take_while(|line| **line != "}");
    let kept = attributes.filter(|line| line.starts_with("#[serde")).chain(body);
    Some(format!("\n{}\n}}\n", Vec::from_iter(kept.copied()).join("\n")))
}

/// `parts` has the type of the file, and then the types that are flattened into it.
#[track_caller]
fn expect_snapshot(name: &str, version: u32, parts: &[String]) {
    let schema = parts.join("\n");
    let path = in_repository(&format!("tests/stored_formats/schemas/{name}-{version}.txt"));
    // An existing snapshot is never replaced.
    if !path.exists() && env::var_os("RASHOMON_BLESS").is_some() {
        fs::write(&path, &schema).unwrap();
    }
    let saved = fs::read_to_string(&path).expect("a new version needs a snapshot: run this test with RASHOMON_BLESS=1");
    let lines = |text: &str| BTreeSet::from_iter(text.lines().map(str::to_owned));
    assert!(
        schema == saved,
        "the format of {name} has changed, so it needs a new version and a migration in crates/store/src/format.\n\
         If only names in Rust have changed, delete {} and run this test with RASHOMON_BLESS=1.\nnew: {:#?}\ngone: {:#?}",
        path.display(),
        &lines(&schema) - &lines(&saved),
        &lines(&saved) - &lines(&schema),
    );
}

fn plan_schema() -> String {
    [
        schema::<SavedPlan>("plan"),
        schema::<NodeSelector>("nodes"),
        schema::<Preemption>("hold"),
        schema::<CallFault>("call"),
    ]
    .join("\n")
}

#[test]
fn plans_have_the_schema_of_their_version() {
    expect_snapshot("plan", format::PLAN.version(), &[plan_schema(), schema::<LoadedFiles>("plan.loaded")]);
}

#[test]
fn regression_tests_have_the_schema_of_their_version() {
    let plan = format!("test.plan: as in plan-{}.txt\n", format::PLAN.version());
    expect_snapshot("test", format::REGRESSION_TEST.version(), &[schema::<RegressionFile>("test"), plan]);
}

#[test]
fn verdicts_have_the_schema_of_their_version() {
    let parts = [schema::<VerdictFile>("verdict"), schema::<Property>("property")];
    expect_snapshot("verdict", format::VERDICT.version(), &parts);
}

#[test]
fn summaries_have_the_schema_of_their_version() {
    let parts = [
        schema::<Summary>("summary"),
        schema::<Combination>("combination"),
        schema::<Finding>("finding"),
        schema::<RunRecord>("run"),
        schema::<Property>("property"),
    ];
    expect_snapshot("summary", format::SUMMARY.version(), &parts);
}

#[test]
fn campaigns_have_the_schema_of_their_version() {
    expect_snapshot("campaign", format::CAMPAIGN.version(), &[schema::<CampaignPlan>("campaign")]);
}

#[test]
fn histories_of_findings_have_the_schema_of_their_version() {
    expect_snapshot("history", format::FINDINGS_HISTORY.version(), &[schema::<FailureHistory>("history")]);
}

#[test]
fn events_have_the_schema_of_their_version() {
    expect_snapshot("events", format::EVENTS_VERSION, &[schema::<Events>("events")]);
}

#[test]
fn maps_have_the_schema_of_their_version() {
    expect_snapshot("map", format::MAP.version(), &[schema::<SavedMaps>("map")]);
}
