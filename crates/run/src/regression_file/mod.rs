//! The TOML file of a [regression test](rashomon_plan::RegressionTest). `docs/reference/regression-tests.md` describes it.
//!
//! It has a plan without its system. The system is named by a relative path, so each checkout tests its own description and code.

mod read;
mod write;

use std::collections::BTreeMap;

use rashomon_plan::{Plan, Rate};
use serde::Deserialize;

pub use read::{Overrides, is_regression_test, parse, read};
pub use write::{KeptFailure, default_path};

/// TOML has no `null`, which calls may contain. So each item of these lists of a script is a text with JSON.
const CALL_LISTS: [&str; 2] = ["operations", "final_reads"];

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RegressionFile {
    /// The signature of the failure. It tells such a file from a description. Any other violation fails the test, too.
    #[serde(rename = "regression")]
    signature: String,
    /// As on the command line. A path is relative to the file.
    system: String,
    reproduced: Rate,
    /// Those of [`checks`] that may have found the failure.
    checks: Vec<String>,
    /// See [`roles`].
    #[serde(default)]
    roles: BTreeMap<String, String>,
    plan: serde_json::Map<String, serde_json::Value>,
}

/// The role of each node that has one. Faults name nodes by their numbers, so they would hit other servers after a change.
fn roles(plan: &Plan) -> BTreeMap<String, String> {
    let mut roles = BTreeMap::new();
    for (role, nodes) in plan.system.abilities().configuration.roles(plan) {
        roles.extend(nodes.iter().map(|node| (node.to_string(), role.clone())));
    }
    roles
}

/// The checks that a description can add or remove. Without the one that has found the failure, the test would always pass.
enum Check {
    Model(&'static str),
    Invariant(String),
    Log(String),
    /// Models and invariants select operations by their names.
    Operation(String),
}

fn checks(plan: &Plan) -> Vec<Check> {
    let models = plan.workload.all_checks(&plan.guarantees());
    let mut checks = Vec::from_iter(models.iter().map(|check| Check::Model(check.model().name())));
    checks.extend(plan.invariant_names().into_iter().map(Check::Invariant));
    checks.extend(plan.system.info().fail_on_log.iter().cloned().map(Check::Log));
    checks.extend(plan.workload.operation_signatures().into_iter().map(Check::Operation));
    checks
}

impl Check {
    fn name(&self) -> String {
        match self {
            Self::Model(name) => format!("model {name}"),
            Self::Invariant(name) => format!("invariant {name}"),
            Self::Log(text) => format!("fail_on_log {text}"),
            Self::Operation(signature) => format!("operation {signature}"),
        }
    }
}

/// Whether an argument names a description of the user, and no built-in system.
fn is_path(system: &str) -> bool {
    system.contains('/') || system.ends_with(".toml")
}
