//! The JSON Schema of a description, for editors.

use rashomon_nemesis::FaultKind;
use schemars::generate::SchemaSettings;
use serde_json::{Value, json};

use crate::{Description, NativeProtocol};

impl Description {
    /// Draft 7, the newest one that all editors of TOML understand.
    pub(crate) fn schema(protocols: &[NativeProtocol]) -> Value {
        let mut schema = SchemaSettings::draft07().into_generator().into_root_schema_for::<Self>().to_value();
        let fields = &mut schema["properties"];
        let protocols = ["http", "process"].into_iter().chain(protocols.iter().map(|protocol| protocol.name));
        fields["protocol"] =
            json!({"description": fields["protocol"]["description"], "enum": Vec::from_iter(protocols)});
        fields["faults"]["items"] = json!({"enum": FaultKind::ALL.map(FaultKind::name)});
        let workloads = Vec::from_iter(rashomon_workloads::ALL.iter().map(|workload| workload.name()));
        fields["workloads"]["items"] = json!({"anyOf": [{"enum": workloads}, {"type": "string"}]});
        schema
    }
}
