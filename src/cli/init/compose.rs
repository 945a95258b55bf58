//! `rashomon init --from compose.yaml`: writes a description that refers to a compose file.

use std::path::Path;

use anyhow::anyhow;
use rashomon_description::compose::{ClientTarget, ComposeFile};
use rashomon_store::project;
use rashomon_system::quote;
use rashomon_verdict::printable_lines;

use super::{BLANK, Failure, absolute, create, exists, ignore_results, project_file, system_name};
use crate::systems::CATALOG;

const HTTP: &str = r#"# Replace these by the requests of your API. If it is not a register, see docs/guides/your-workload.md.
http.read = "GET /kv/{{ key }}"
http.write = "PUT /kv/{{ key }}"
"#;
const OWN_WORKLOAD: &str = r#"# Without `port` and `protocol`, the test commands in the images are the workload.
# If there are none, because a service makes its own load and has assertions, use this line:
# test = [{ command = ["sleep", "1"] }]
"#;
const COCKROACH_PORT: u16 = 26257;

/// Writes the description and a project file into `folder`, by default that of the compose file.
pub(super) fn run(compose: &Path, folder: Option<&Path>) -> Result<(), Failure> {
    let mut file = ComposeFile::read(compose).map_err(|error| Failure::Input(error.into()))?;
    let folder_name = folder.and_then(|folder| folder.file_name()?.to_str());
    let name = folder_name.map_or_else(|| system_name(file.system_name()), system_name);
    let folder = folder.or(compose.parent()).unwrap_or(Path::new(""));
    let from = absolute(folder)?;
    let to = absolute(compose)?;

    let mut lines = vec![format!("name = \"{name}\"\ncompose = {}\n", serde_json::Value::from(relative(&from, &to)))];
    let tools = file.remove_unsupported_tools();
    lines.extend(tools.iter().map(|tool| format!("services.{}.replicas = 0 # It has unsupported keys.\n", key(tool))));
    let targets = file.client_targets();
    let chosen = targets.iter().find(|target| target.is_certain && !file.has_own_workload());
    let (clients, advice) = match chosen {
        Some(target) => (client_lines(&file, target), advice_for(target)),
        None if file.has_own_workload() => (
            OWN_WORKLOAD.into(),
            "The test commands in the images are the workload. If they have none, add `port` and `protocol`.\n\
             If a service makes its own load and has assertions, use the line `test` in the description instead."
                .into(),
        ),
        None => (
            format!(
                "port = {BLANK} # Which services do clients use? Replace this line by `port`, `protocol` and `workloads`.\n"
            ),
            format!("The file does not show which services clients use: fill in the {BLANK} of the description."),
        ),
    };
    let is_complete = chosen.is_some() && !clients.contains(BLANK);
    lines.push(format!("\n{clients}"));
    for target in targets.iter().filter(|_| chosen.is_none()) {
        lines.push("\n".into());
        lines.extend(client_lines(&file, target).lines().map(|line| format!("# {line}\n")));
    }
    let toml = format!("{name}.toml");
    create(folder, &[(&toml, &lines.concat())])?;
    // A project can have several descriptions.
    if !exists(&folder.join(project::FILE)) {
        create(folder, &[(project::FILE, &project_file(&toml))])?;
    }
    ignore_results(folder)?;

    let path = folder.join(&toml).to_string_lossy().into_owned();
    let summary = if is_complete {
        CATALOG.find(&path).map(|system| {
            let hints = system.job_hints().map(|hint| format!("  {hint}"));
            system.description().compose_summary().into_iter().chain(hints).collect()
        })
    } else {
        file.into_summary(&path, &compose.to_string_lossy())
    };
    let mut summary = summary.map_err(|error| Failure::Input(anyhow!("{error}\nFix that before the first test.")))?;
    summary.extend(tools.iter().map(|tool| format!("  {tool} is left out: it is a tool with unsupported keys")));
    outln!("\n{}\n\n{}", printable_lines(&summary.join("\n")), printable_lines(&advice));
    outln!("\nRun the first test:\n\n  rashomon test {} --time-limit 10s", quote(&path));
    Ok(())
}

/// The name of a service as a key of TOML.
fn key(service: &str) -> String {
    let is_bare = service.chars().all(|c| c.is_ascii_alphanumeric() || "-_".contains(c));
    if is_bare { service.into() } else { serde_json::Value::from(service).to_string() }
}

fn describe(target: &ClientTarget) -> String {
    let names = Vec::from_iter(target.services.iter().map(|name| key(name)));
    let condition = if names.len() > 1 { ", which must serve the same data" } else { "" };
    format!("Clients use {}{condition}.", names.join(", "))
}

fn advice_for(target: &ClientTarget) -> String {
    let task = match target.protocol {
        None => format!(" The protocol is not known: fill in the {BLANK} of the description."),
        Some("process") => format!(" The protocol needs a client program: fill in the {BLANK} of the description."),
        Some("http") => " Write the requests of your API into the description.".into(),
        Some(_) => String::new(),
    };
    describe(target) + &task
}

/// The part of a description that sends clients to these services.
fn client_lines(file: &ComposeFile, target: &ClientTarget) -> String {
    let protocol = target.protocol.map_or_else(
        || format!("{BLANK} # \"http\", \"process\" or a built-in one: see docs/guides/clients.md."),
        |name| format!("{name:?}"),
    );
    let (workload, details) = match target.protocol {
        Some(sql @ ("postgres" | "mysql")) => ("append-txn", login_settings(file, target, sql)),
        Some("http") => ("register", HTTP.into()),
        Some("process") => {
            ("register", format!("client = {BLANK} # The command of your client: see docs/guides/clients.md.\n"))
        }
        _ => ("register", String::new()),
    };
    let exception = |(name, port): (&String, &Option<u16>)| match port {
        Some(port) => format!("services.{0}.clients = true\nservices.{0}.port = {port}\n", key(name)),
        None => format!("services.{}.clients = false\n", key(name)),
    };
    let exceptions: String = target.exceptions.iter().map(exception).collect();
    let comment = describe(target);
    let port = target.port;
    format!("# {comment}\nport = {port}\nprotocol = {protocol}\nworkloads = [\"{workload}\"]\n{exceptions}{details}")
}

/// The lines for the login of SQL clients, from the variables of the official images.
fn login_settings(file: &ComposeFile, target: &ClientTarget, protocol: &str) -> String {
    let variable = |kinds: [&str; 2], name: &str| {
        kinds.iter().find_map(|kind| file.variable(target.services.first()?, &format!("{kind}_{name}")))
    };
    let postgres = |name: &str| variable(["POSTGRES", "POSTGRESQL"], name);
    let mysql = |name: &str| variable(["MARIADB", "MYSQL"], name);
    let values = match protocol {
        "postgres" if target.port == COCKROACH_PORT => [Some("root".into()), None, Some("defaultdb".into())],
        "postgres" => {
            let user = postgres("USER").or(postgres("USERNAME"));
            [user.clone(), postgres("PASSWORD"), postgres("DB").or(postgres("DATABASE")).or(user)]
        }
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
