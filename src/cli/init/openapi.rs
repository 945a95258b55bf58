//! `rashomon init --from openapi.json`: writes a description with the operations and the requests of an API.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::path::Path;

use anyhow::anyhow;
use rashomon_store::project;
use serde_json::Value;

use super::{BLANK, Failure, create, exists, ignore_results, project_file, system_name};

const MAX_FILE_BYTES: u64 = 32 << 20;
/// Versions before 3 have the second one.
const VERSION_FIELDS: [&str; 2] = ["openapi", "swagger"];
const METHODS: [&str; 5] = ["get", "post", "put", "patch", "delete"];
/// Schemas may refer to each other in a cycle.
const MAX_DEPTH: usize = 6;
/// Small numbers make the operations compete, for example for the last item in stock.
const DEFAULT_RANGE: (i64, i64) = (1, 5);
/// `[http]` has fields with these names.
const RESERVED_NAMES: [&str; 4] = ["headers", "status", "redirects", "snapshots"];
const NOTE_ON_KEYS: &str = "# The first parameter of a path is the key: k0, k1 and so on.\n\
    # An operation without one is a comment. To use it, put {{ key }} into its request, for example into the body.\n";
const RULES_FILE: &str = "rules.py";
const RULES: &str = r#""""What the application promises. Rashomon provides the package `rashomon`, and runs this after the last fault."""

import rashomon


@rashomon.invariant("the promise")
def promise(checkpoint):
    # Compare checkpoint.operations() with what rashomon.http("GET", ...) returns, and yield a message for each violation.
    raise NotImplementedError("write the first rule in rules.py, as docs/guides/web-service.md shows")


rashomon.main()
"#;

/// An OpenAPI document, in JSON or YAML.
pub(super) struct Api(Value);

/// The values of its two entries in the description, as TOML.
struct Operation {
    definition: String,
    request: String,
    has_key: bool,
}

impl Api {
    /// `None` if the file is something else.
    pub(super) fn read(path: &Path) -> Option<Self> {
        let text = rashomon_input::read_text(path, MAX_FILE_BYTES).ok()?;
        // Only then is the time for parsing a large file well spent.
        VERSION_FIELDS.iter().find(|field| text.contains(*field))?;
        let document: Value = yaml_serde::from_str(&text).ok()?;
        let has_version = VERSION_FIELDS.iter().any(|field| document[field].is_string() || document[field].is_number());
        has_version.then_some(Self(document))
    }

    /// Writes the description, the rules and a project file.
    pub(super) fn create_project(&self, folder: &Path) -> Result<(), Failure> {
        if self.0["openapi"].is_null() {
            return Err(Failure::Input(anyhow!("the document is in the format of Swagger 2: convert it to OpenAPI 3")));
        }
        if let Some(reference) = self.broken_reference(&self.0) {
            let advice = "correct it, or bundle the files of the document into one";
            return Err(Failure::Input(anyhow!("the OpenAPI document lacks the target of {reference:?}: {advice}")));
        }
        let operations = self.operations();
        if operations.is_empty() {
            return Err(Failure::Input(anyhow!("the OpenAPI document has no operations in `paths`")));
        }
        let name = system_name(self.0["info"]["title"].as_str().unwrap_or("api"));
        let file = format!("{name}.toml");
        let description = description(&name, &operations);
        let mut files = vec![(file.as_str(), description.as_str())];
        let project_file = project_file(&file);
        let shared = [(RULES_FILE, RULES), (project::FILE, &project_file)];
        files.extend(shared.into_iter().filter(|(name, _)| !exists(&folder.join(name))));
        create(folder, &files)?;
        ignore_results(folder)?;
        outln!("\nFill in the {BLANK} of {file}, and remove the operations that the test does not need.");
        outln!("Then write a rule in {RULES_FILE}, as docs/guides/web-service.md shows, and run `rashomon test`.");
        Ok(())
    }

    /// The first `$ref` in the value that leads to nothing. The operation would lack its arguments.
    fn broken_reference<'a>(&self, value: &'a Value) -> Option<&'a str> {
        if let Some(reference) = value["$ref"].as_str() {
            return self.target(reference).is_none().then_some(reference);
        }
        let items = value.as_array().into_iter().flatten();
        let mut parts = items.chain(value.as_object().into_iter().flat_map(|fields| fields.values()));
        parts.find_map(|part| self.broken_reference(part))
    }

    /// The path of the first server, such as `/v1`.
    fn base_path(&self) -> &str {
        let url = self.0["servers"][0]["url"].as_str().unwrap_or_default();
        let after_scheme = url.split_once("//").map_or(url, |(_, rest)| rest);
        after_scheme.find('/').map_or("", |start| after_scheme[start..].trim_end_matches('/'))
    }

    fn operations(&self) -> BTreeMap<String, Operation> {
        let mut operations = BTreeMap::new();
        for (path, item) in self.0["paths"].as_object().into_iter().flatten() {
            let item = self.resolve(item);
            for method in METHODS.into_iter().filter(|method| item[method].is_object()) {
                let mut name = operation_name(method, path);
                while operations.contains_key(&name) || RESERVED_NAMES.contains(&name.as_str()) {
                    name += "_again";
                }
                operations.insert(name, self.operation(method, path, item));
            }
        }
        operations
    }

    /// The first parameter of the path is the key, and the others are arguments.
    fn operation(&self, method: &str, path: &str, item: &Value) -> Operation {
        let lists = [&item["parameters"], &item[method]["parameters"]].map(Value::as_array);
        let parameters = Vec::from_iter(lists.into_iter().flatten().flatten().map(|it| self.resolve(it)));
        let body = self.resolve(&self.resolve(&item[method]["requestBody"])["content"]["application/json"]["schema"]);
        let mut arguments = self.fields(body, 0);
        let has_body = !arguments.is_empty();
        let body_fields = Vec::from_iter(arguments.keys().cloned());

        let key = path.split(['{', '}']).nth(1);
        let mut target = key.map_or_else(|| path.into(), |key| path.replace(&format!("{{{key}}}"), "{{ key }}"));
        let mut headers = BTreeMap::new();
        for parameter in parameters.into_iter().filter(|it| it["required"] == true) {
            let Some(name) = parameter["name"].as_str().filter(|name| Some(*name) != key) else { continue };
            let variable = format!("{{{{ value[{}] }}}}", Value::from(name));
            match parameter["in"].as_str() {
                Some("path") => target = target.replace(&format!("{{{name}}}"), &variable),
                Some("query") => {
                    target += &format!("{}{name}={variable}", if target.contains('?') { '&' } else { '?' })
                }
                Some("header") => drop(headers.insert(name.into(), Value::from(variable).to_string())),
                _ => continue,
            }
            arguments.insert(name.into(), self.value(name, &parameter["schema"], 0));
        }

        let line = Value::from(format!("{} {}{target}", method.to_uppercase(), self.base_path())).to_string();
        let mut parts = BTreeMap::new();
        parts.extend((!headers.is_empty()).then(|| ("headers".to_owned(), table(&headers))));
        // By default, the body has all arguments.
        if has_body && arguments.len() > body_fields.len() {
            let field = |name: &String| format!("{0}: value[{0}]", Value::from(name.as_str()));
            let template = format!("{{{{ {{ {} }} }}}}", Vec::from_iter(body_fields.iter().map(field)).join(", "));
            parts.insert("body".into(), Value::from(template).to_string());
        }
        let is_plain = parts.is_empty();
        parts.insert("request".into(), line.clone());
        let request = if is_plain { line } else { table(&parts) };
        let mut fields = BTreeMap::new();
        fields.extend((method == "get").then(|| ("reads".to_owned(), "true".to_owned())));
        fields.extend((!arguments.is_empty()).then(|| ("arguments".to_owned(), table(&arguments))));
        Operation { definition: table(&fields), request, has_key: key.is_some() }
    }

    /// The required properties of an object, or all if it requires none.
    fn fields(&self, schema: &Value, depth: usize) -> BTreeMap<String, String> {
        let mut fields = BTreeMap::new();
        if depth > MAX_DEPTH {
            return fields;
        }
        for part in schema["allOf"].as_array().into_iter().flatten() {
            fields.extend(self.fields(self.resolve(part), depth + 1));
        }
        let is_needed =
            |name: &str| schema["required"].as_array().map_or(depth == 0, |names| names.contains(&name.into()));
        for (name, property) in schema["properties"].as_object().into_iter().flatten() {
            if is_needed(name) && property["readOnly"] != true {
                fields.insert(name.clone(), self.value(name, property, depth + 1));
            }
        }
        fields
    }

    /// How clients choose a value of this schema.
    fn value(&self, name: &str, schema: &Value, depth: usize) -> String {
        let mut schema = self.resolve(schema);
        if let Some(first) = ["anyOf", "oneOf"].into_iter().find_map(|list| schema[list].get(0)) {
            schema = self.resolve(first);
        }
        let is_scalar = |value: &&Value| value.is_string() || value.is_number() || value.is_boolean();
        let choices =
            Vec::from_iter(schema["enum"].as_array().into_iter().flatten().filter(is_scalar).map(Value::to_string));
        if !choices.is_empty() {
            return format!("{{ one_of = [{}] }}", choices.join(", "));
        }
        match schema["type"].as_str().or(schema["type"][0].as_str()) {
            Some("integer" | "number") => {
                let bound = |name: &str| schema[name].as_f64().map(|number| number as i64);
                let (min, max) = DEFAULT_RANGE;
                let low = bound("minimum").or(bound("exclusiveMinimum").map(|below| below.saturating_add(1)));
                let low = low.unwrap_or(bound("maximum").map_or(min, |high| high.min(min)));
                let high = low.saturating_add(max - min).min(bound("maximum").unwrap_or(i64::MAX));
                format!("{{ range = [{low}, {}] }}", high.max(low))
            }
            Some("boolean") => "{ one_of = [false, true] }".into(),
            Some("array") if depth < MAX_DEPTH => format!("[{}]", self.value(name, &schema["items"], depth + 1)),
            Some("array") => "[]".into(),
            Some("string") => format!("{{ unique = {} }}", Value::from(name)),
            _ => format!("{{ fields = {} }}", table(&self.fields(schema, depth))),
        }
    }

    /// `None` for a reference to another file.
    fn target(&self, reference: &str) -> Option<&Value> {
        self.0.pointer(reference.strip_prefix('#')?)
    }

    /// Follows references.
    fn resolve<'a>(&'a self, mut value: &'a Value) -> &'a Value {
        for _ in 0..MAX_DEPTH {
            let Some(reference) = value["$ref"].as_str() else { break };
            value = self.target(reference).unwrap_or(&Value::Null);
        }
        value
    }
}

/// `post_products_orders` for `/products/{sku}/orders`. Generated ids of operations are much longer.
fn operation_name(method: &str, path: &str) -> String {
    let names = path.split('/').filter(|segment| !segment.is_empty() && !segment.contains('{'));
    let name = Vec::from_iter([method].into_iter().chain(names)).join("_");
    name.to_lowercase().replace(|c: char| !c.is_ascii_alphanumeric(), "_")
}

/// An inline table with these values.
fn table(fields: &BTreeMap<String, String>) -> String {
    let is_bare = |name: &str| !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || "_-".contains(c));
    let entry = |(name, value): (&String, &String)| match is_bare(name) {
        true => format!("{name} = {value}"),
        false => format!("{} = {value}", Value::from(name.as_str())),
    };
    if fields.is_empty() {
        "{}".into()
    } else {
        format!("{{ {} }}", Vec::from_iter(fields.iter().map(entry)).join(", "))
    }
}

fn description(name: &str, operations: &BTreeMap<String, Operation>) -> String {
    let mut text = format!(
        "name = \"{name}\"\nprotocol = \"http\"\nport = 8000\nnodes = 1\n\
         command = {BLANK} # Such as [\"./server\", \"--port\", \"{{{{ port }}}}\"]. Or replace this line by compose = \"compose.yaml\".\n\
         defaults = {{ rate = 20, clients = 4, time-limit = \"15s\" }}\n\n"
    );
    let has_keys = operations.values().any(|operation| operation.has_key);
    text += if has_keys { NOTE_ON_KEYS } else { "[workload.api]\nkeys = [\"\"]\n\n" };
    text += "[workload.api.operations]\n";
    let comment = |operation: &Operation| if operation.has_key == has_keys { "" } else { "# " };
    // Writing to a string can't fail.
    for (name, operation) in operations {
        let _ = writeln!(text, "{}{name} = {}", comment(operation), operation.definition);
    }
    text += "\n[http]\n";
    for (name, operation) in operations {
        let _ = writeln!(text, "{}{name} = {}", comment(operation), operation.request);
    }
    text + &format!(
        "\n[[invariant]]\nname = \"the promise\"\nprogram = [\"python3\", \"./{RULES_FILE}\"]\nwithin_s = 60\n"
    )
}
