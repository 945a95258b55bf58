//! Conditions on single operations: `always` of an invariant, and `sometimes` of a guard.

use minijinja::{Expression, Value};
use rashomon_history::{Operation, Outcome, shortened};
use rashomon_plan::CheckResult;
use rashomon_report::{Guard, OperationRecord};
use serde_json::Value as Json;

use super::{GuardRule, InvariantRule, applies};
use crate::Description;
use crate::template::{compile_expression, within_limits};

const VARIABLES: [&str; 8] = ["f", "key", "value", "outcome", "result", "error", "node", "null"];
const METHOD: &str = "a condition on each successful operation";

/// Finds mistakes before a run.
pub(super) fn check(condition: &str) -> Result<(), String> {
    let unknown = || {
        let used = compile_expression(condition)?.undeclared_variables(false);
        Ok::<_, String>(used.into_iter().filter(|name| !VARIABLES.contains(&name.as_str())).min())
    };
    match within_limits(unknown).map_err(|error| error.to_string())? {
        Ok(None) => Ok(()),
        Ok(Some(name)) => Err(format!("{condition:?} uses {name}; there are {}", VARIABLES.join(", "))),
        Err(problem) => Err(format!("{condition:?} is not a condition such as \"result >= 0\": {problem}")),
    }
}

fn holds(condition: &Expression<'_, '_>, operation: &Operation) -> Result<bool, String> {
    let mut fields = operation.call.json_fields();
    fields.extend([
        ("node".into(), operation.responder().into()),
        ("null".into(), Json::Null),
        ("error".into(), "".into()),
    ]);
    fields.extend(operation.outcome.json_fields());
    if !matches!(operation.outcome, Outcome::Ok(_)) {
        // `not result` must not be true for a timeout.
        fields.remove("result");
    }
    let value = condition.eval(Value::from_serialize(&fields)).map_err(|error| error.to_string());
    let holds = value.and_then(|value| bool::try_from(value).map_err(|_| "it is neither true nor false".into()));
    holds.map_err(|error| format!("it can't be evaluated for `{}`: {error}", describe(operation)))
}

fn describe(operation: &Operation) -> String {
    shortened(OperationRecord::from(operation).text, 300)
}

impl Description {
    pub(crate) fn check_conditions(&self, workload: &str, operations: &[Operation]) -> Vec<CheckResult> {
        self.invariants_of(workload).filter_map(|rule| check_always(rule, operations)).collect()
    }

    pub(crate) fn evaluate_guards(&self, workload: &str, operations: &[Operation]) -> Vec<Guard> {
        let rules = self.guards.iter().filter(|rule| applies(rule.workload.as_ref(), workload));
        rules.map(|rule| evaluate_guard(rule, operations)).collect()
    }
}

fn check_always(rule: &InvariantRule, operations: &[Operation]) -> Option<CheckResult> {
    let (f, text) = (rule.operation.as_ref()?, rule.always.as_ref()?);
    let selected = operations.iter().filter(|it| it.call.f() == f && matches!(it.outcome, Outcome::Ok(_)));
    let condition = compile_expression(text).ok()?;
    let mut error = selected.clone().next().is_none().then(|| format!("no operation {f:?} succeeded"));
    for operation in selected.clone() {
        match holds(&condition, operation) {
            Ok(true) => {}
            Ok(false) => {
                let explanation = format!("`{text}` must hold for every successful {f}.");
                let findings = vec![(describe(operation), explanation)];
                let mut result = CheckResult::of_violated_invariant(&rule.name, METHOD, findings)?;
                result.anomalies[0].operations = vec![operation.into()];
                return Some(result);
            }
            Err(problem) => error = error.or(Some(problem)),
        }
    }
    let held = error.map_or_else(|| Ok(format!("It held for {} operations.", selected.count())), Err);
    Some(CheckResult::of_invariant(&rule.name, METHOD, held))
}

fn evaluate_guard(rule: &GuardRule, operations: &[Operation]) -> Guard {
    let selected = operations.iter().filter(|it| rule.operation.as_ref().is_none_or(|f| it.call.f() == f));
    let condition = compile_expression(&rule.sometimes);
    let (mut all, mut met, mut error) = (0, 0, None);
    for operation in selected {
        all += 1;
        match condition.as_ref().map_err(String::clone).and_then(|condition| holds(condition, operation)) {
            Ok(holds) => met += usize::from(holds),
            Err(problem) if error.is_none() && matches!(operation.outcome, Outcome::Ok(_)) => error = Some(problem),
            Err(_) => {}
        }
    }
    let error = error.filter(|_| met == 0).map_or(String::new(), |error| format!("; {error}"));
    Guard { name: rule.name.clone(), held: met > 0, detail: format!("{met} of {all} operations{error}") }
}
