//! What a system promises with the settings of a run, and what its documentation says about a violation.

use std::collections::BTreeMap;

use minijinja::{Value, context};
use rashomon_nemesis::FaultKind;
use rashomon_template::{fill, parse_condition};
use rashomon_verdict::Remark;
use rashomon_workloads::{MIXED, RequestedConsistency, WorkloadRef};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Description;

/// Behavior that looks like a bug, but is in the documentation of the system.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Documented {
    /// A template that is `true` for the runs that it applies to; all if left out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub on: Option<String>,
    /// What the documentation says.
    pub text: String,
    /// The link to it.
    pub source: String,
}

/// What a run shows about its first violation. The templates of `[[documented]]` can use each field.
pub(crate) struct Evidence<'a> {
    /// The kind of the anomaly.
    pub(crate) anomaly: &'a str,
    /// Whether a loss of writes would look like it.
    pub(crate) may_be_loss: bool,
    /// The faults that took effect before it.
    pub(crate) faults: Vec<FaultKind>,
}

impl Description {
    /// The level in `consistency`; `None` for the strongest one. A level for another kind of workload does not apply.
    pub(crate) fn promised_level(
        &self,
        settings: &BTreeMap<String, String>,
        workload: WorkloadRef,
    ) -> Result<Option<RequestedConsistency>, String> {
        let Some(template) = &self.consistency else { return Ok(None) };
        let level = fill(template, &self.run_values(settings, workload)).and_then(|name| match name.trim() {
            "" => Ok(None),
            name => name.parse::<RequestedConsistency>().map(Some).map_err(|error| error.to_string()),
        });
        let level = level.map_err(|problem| format!("in consistency: {problem}"))?;
        if workload == MIXED && level == Some(RequestedConsistency::Sequential) {
            return Err("the workload mixed can't check sequential consistency: remove it from `workloads`".into());
        }
        Ok(level.filter(|level| workload.supports(*level)))
    }

    /// The names in `safe_workloads`. A template may give several names, or none.
    pub(crate) fn promised_workloads(&self, settings: &BTreeMap<String, String>) -> Result<Vec<String>, String> {
        let Some(templates) = &self.safe_workloads else { return Ok(self.workloads.clone()) };
        let values = context! { settings => settings, version => self.selected_version() };
        let text = fill(&templates.join(" "), &values).map_err(|problem| format!("in safe_workloads: {problem}"))?;
        let names = Vec::from_iter(text.split_whitespace().map(String::from));
        match names.iter().find(|name| !self.workloads.contains(name)) {
            Some(name) => Err(format!("safe_workloads has {name:?}, which is not in `workloads`")),
            None => Ok(names),
        }
    }

    /// The entries of `[[documented]]` that apply to a run with this evidence.
    pub(crate) fn documented_remarks(
        &self,
        settings: &BTreeMap<String, String>,
        workload: WorkloadRef,
        evidence: &Evidence<'_>,
    ) -> Result<Vec<Remark>, String> {
        let Evidence { anomaly, may_be_loss, faults } = evidence;
        let values = context! { anomaly => anomaly, may_be_loss => may_be_loss, faults => faults, ..self.run_values(settings, workload) };
        let mut remarks = Vec::new();
        for Documented { on, text, source } in &self.documented {
            let applies = on.as_ref().map_or(Ok(true), |on| parse_condition(&fill(on, &values)?));
            if applies.map_err(|problem| format!("in documented: {problem}"))? {
                let title = format!("from the documentation of {}", self.name);
                remarks.push(Remark { title, text: text.clone(), source: Some(source.clone()) });
            }
        }
        Ok(remarks)
    }

    /// Whether an entry of `[[documented]]` compares the setting with this value, and so says when that value matters.
    pub(crate) fn documents(&self, setting: &str, value: &str) -> bool {
        let comparison = format!("settings.{setting} == '{value}'");
        self.documented.iter().flat_map(|entry| &entry.on).any(|on| on.replace('"', "'").contains(&comparison))
    }

    /// Fills in all these templates, so that mistakes are reported before a run.
    pub(crate) fn check_promises(
        &self,
        settings: &BTreeMap<String, String>,
        workload: WorkloadRef,
    ) -> Result<(), String> {
        self.promised_level(settings, workload)?;
        self.promised_workloads(settings)?;
        let evidence = Evidence { anomaly: "stale read", may_be_loss: true, faults: vec![FaultKind::Kill] };
        self.documented_remarks(settings, workload, &evidence).map(drop)
    }

    fn run_values(&self, settings: &BTreeMap<String, String>, workload: WorkloadRef) -> Value {
        context! { settings => settings, workload => workload.name(), version => self.selected_version() }
    }
}
