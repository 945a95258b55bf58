//! `rashomon init --from compose.yaml`: writes a description that refers to a compose file.

use std::path::{self, Path};
use std::process::ExitCode;

use anyhow::anyhow;
use rashomon_description::description::compose::ComposeFile;
use rashomon_plan::quote;
use rashomon_report::printable_lines;

use super::{Failure, create};
use crate::systems::CATALOG;

/// The protocols that need no requests, with their default port and a workload.
const PROTOCOLS: [(u16, &str, &str); 5] = [
    (2181, "zookeeper", "register"),
    (2379, "etcd", "register"),
    (3306, "mysql", "append-txn"),
    (5432, "postgres", "append-txn"),
    (6379, "redis", "register"),
];
const HTTP: &str = r#"
# Replace these by the requests of your API. If it is not a register, see docs/guides/your-workload.md.
[http]
read = "GET /kv/{{ key }}"
write = "PUT /kv/{{ key }}"
"#;

/// Writes the description into `folder`, by default that of the compose file.
pub(super) fn run(compose: &Path, folder: Option<&Path>) -> Result<ExitCode, Failure> {
    let file = ComposeFile::read(compose).map_err(|error| Failure::Input(error.into()))?;
    // `rashomon test FOLDER` looks for a file with the name of the folder.
    let name = folder
        .and_then(|folder| folder.file_name()?.to_str())
        .map_or_else(|| file.project().to_lowercase(), str::to_lowercase);
    let folder = folder.or(compose.parent()).unwrap_or(Path::new(""));
    let absolute =
        |path: &Path| path::absolute(Path::new(".").join(path)).map_err(|error| Failure::Input(error.into()));
    let from = absolute(folder)?;
    let to = absolute(compose)?;
    let name = name.replace(|c: char| !c.is_ascii_alphanumeric(), "-");
    let name = if name.starts_with(|c: char| c.is_ascii_lowercase()) { name } else { format!("system-{name}") };

    let port = file.likely_port();
    let known = PROTOCOLS.iter().find(|(default, ..)| Some(*default) == port);
    let (protocol, workload, requests) =
        known.map_or(("http", "register", HTTP), |(_, name, workload)| (name, workload, ""));
    let hint = match port {
        Some(_) => "Clients use the services that have this port in `ports` or `expose`.",
        None => "No service lists a port: write the one that clients use.",
    };
    let reference = serde_json::Value::from(relative(&from, &to));
    let port = port.unwrap_or(8080);
    let login = login_settings(&file, protocol);
    let text = format!(
        "name = \"{name}\"\ncompose = {reference}\n# {hint}\nport = {port}\nprotocol = \"{protocol}\"\nworkloads = [\"{workload}\"]\n{login}{requests}"
    );
    let toml = format!("{name}.toml");
    create(folder, &[(&toml, &text)])?;

    let path = folder.join(&toml).to_string_lossy().into_owned();
    let system =
        CATALOG.find(&path).map_err(|error| Failure::Input(anyhow!("{error}\nFix that before the first test.")))?;
    outln!("\n{}", printable_lines(&system.description().compose_summary().join("\n")));
    let next = if requests.is_empty() {
        "Run the first test"
    } else {
        "Write your requests into [http]. Then run the first test"
    };
    system.job_hints().for_each(|hint| outln!("  {}", rashomon_report::printable(&hint)));
    outln!("\n{next}:\n\n  rashomon test {} --time-limit 10s", quote(&path));
    Ok(ExitCode::SUCCESS)
}

/// The lines for the login of SQL clients, from the variables of the official images.
fn login_settings(file: &ComposeFile, protocol: &str) -> String {
    let postgres = |name: &str| file.likely_variable(&format!("POSTGRES_{name}"));
    let mysql =
        |name: &str| ["MARIADB", "MYSQL"].iter().find_map(|kind| file.likely_variable(&format!("{kind}_{name}")));
    let values = match protocol {
        "postgres" => [postgres("USER"), postgres("PASSWORD"), postgres("DB").or(postgres("USER"))],
        "mysql" if mysql("USER").is_some() => [mysql("USER"), mysql("PASSWORD"), mysql("DATABASE")],
        "mysql" => [None, mysql("ROOT_PASSWORD"), mysql("DATABASE")],
        _ => return String::new(),
    };
    let line = |(name, value): (&str, Option<String>)| {
        Some(format!("settings.{name} = {{ default = {}, type = \"text\" }}\n", serde_json::Value::from(value?)))
    };
    ["user", "password", "database"].into_iter().zip(values).filter_map(line).collect()
}

/// The path of a file as seen from a folder. Both are absolute.
fn relative(folder: &Path, file: &Path) -> String {
    let real = |path: &Path| path.canonicalize().unwrap_or_else(|_| path.into());
    let folder = real(folder);
    let file = real(file.parent().unwrap_or(file)).join(file.file_name().unwrap_or_default());
    let from_ancestor = |(up, ancestor): (usize, &Path)| {
        Some(format!("{}{}", "../".repeat(up), file.strip_prefix(ancestor).ok()?.display()))
    };
    folder.ancestors().enumerate().find_map(from_ancestor).unwrap_or_else(|| file.display().to_string())
}
