use std::fs;

use super::*;
use crate::test_config::catalog;

const WHOLE: &str = r#"
name = "valkey"
about = "one Valkey"
protocol = "native"
workloads = ["register"]
nodes = 1
port = 6379

[install]
debian = ["valkey"]
binaries = ["valkey-server"]

[settings]
appendfsync = { default = "always", values = ["always", "no"], about = "when the log is synced" }

[[process]]
command = ["valkey-server", "--appendfsync", "{{ settings.appendfsync }}"]
"#;

fn problem_without(line: &str, instead: &str) -> String {
    assert!(WHOLE.contains(line));
    catalog().parse(&WHOLE.replace(line, instead), "valkey.toml").unwrap_err().to_string()
}

#[test]
fn a_top_level_field_at_the_end_of_the_file_is_named() {
    for (ending, table) in [("", "[process]"), ("[http]\n", "[http]"), ("[http.status]\n", "[http.status]")] {
        let start = if ending == "[http]\n" { "ready_s = 10\n" } else { "" };
        let text = format!("{start}{WHOLE}{ending}ready_s = 90\n");
        let error = catalog().parse(&text, "valkey.toml").unwrap_err().to_string();
        assert!(error.contains(&format!("`ready_s` is a top-level field, but it is in {table}")), "{error}");
    }
}

#[test]
fn a_wrong_top_level_field_is_not_blamed_on_a_table_with_the_same_field() {
    let text = format!("migrate = 'a b'\n{WHOLE}[upgrade]\nmigrate = ['a']\n");
    let error = catalog().parse(&text, "valkey.toml").unwrap_err().to_string();
    assert!(error.contains("list of words") && !error.contains("top-level"), "{error}");
}

#[test]
fn mistakes_are_reported_with_the_file_and_the_line() {
    let unknown_field = problem_without("port = 6379", "port = 6379\nprot = 1");
    assert!(unknown_field.starts_with("valkey.toml does not describe a system"), "{unknown_field}");
    assert!(unknown_field.contains("prot") && unknown_field.contains("line 8"), "{unknown_field}");
    let workload = problem_without("\"register\"", "\"registers\"");
    assert!(workload.contains("registers") && workload.contains("append"), "{workload}");
    assert!(problem_without("port = 6379", "").contains("port is 0 or missing"));
    assert!(problem_without("name = \"valkey\"", "name = \"../x\"").contains("lower-case"));
    assert!(problem_without("[\"register\"]", "[]").contains("workloads is empty"));
    assert!(problem_without("nodes = 1", "nodes = 0").contains("nodes is 0"));
    assert!(problem_without("debian = [\"valkey\"]", "files = [\"a\"]").contains("install names no package"));
    assert!(problem_without("debian = [\"valkey\"]", "debian = [\"-o x\"]").contains("not the name of a package"));
    let first = problem_without("port = 6379", "port = 6379\nfirst_node_url = \"http://{{ host }}/\"");
    assert!(first.contains("in first_node_url: ") && first.contains("undefined"), "{first}");
    assert!(problem_without("default = \"always\"", "default = \"never\"").contains("use always, no"));
}

#[test]
fn settings_have_defaults_of_their_type() {
    let description = catalog().parse(WHOLE, "valkey.toml").unwrap();
    assert_eq!(description.default_settings().unwrap().get("appendfsync"), Some("always"));
    let wrong = problem_without("values = [\"always\", \"no\"]", "type = \"integer\"");
    assert!(wrong.contains("a default is wrong") && wrong.contains("whole number"), "{wrong}");
}

#[test]
fn a_safe_range_becomes_a_list() {
    let with_range = |range: &str| format!("[settings]\nlimit = {{ default = \"9\", safe = {range} }}");
    let values = |range| {
        let text = WHOLE.replace("[settings]", &with_range(range));
        catalog().parse(&text, "valkey.toml").unwrap().settings["limit"].safe.join(" ")
    };
    assert_eq!(values("'3..7'"), "3 4 5 6 7");
    assert_eq!(values("'0..10'"), "0 1 2 3 4 8 10");
    assert_eq!(values("'100..1000'"), "100 128 256 512 1000");
    assert_eq!(values("'300ms..2s'"), "300ms 512ms 1024ms 2s");
    assert!(values("'0..18446744073709551615'").ends_with("9223372036854775808 18446744073709551615"));
    let mistakes = [
        ("'10'", "or a range such as"),
        ("[1]", "a list of strings"),
        ("'10..0'", "smaller end"),
        ("'-1..5'", "two whole numbers"),
        ("'1..2s'", "two durations"),
        ("'1..'", "two whole numbers"),
        ("'10us..2s'", "whole milliseconds"),
        ("'0..1', type = 'boolean'", "a safe value is wrong"),
    ];
    for (range, expected) in mistakes {
        let text = WHOLE.replace("[settings]", &with_range(range)).replace("\"9\"", "'true'");
        let problem = catalog().parse(&text, "valkey.toml").unwrap_err().to_string();
        assert!(problem.contains(expected), "{range}: {problem}");
    }
}

#[test]
fn packages_are_names_and_not_paths_or_urls() {
    for package in ["..", ".", "x@git+ssh:host", "file:x.tar.gz", "x\\n-r"] {
        let problem = problem_without("debian = [\"valkey\"]", &format!("pypi = \"{package}\""));
        assert!(problem.contains("not the name of a package"), "{problem}");
    }
    let others = [
        "conda = ['bioconda::x']",
        "conda = ['{{ \"--file\" }}']",
        "go = ['../x@v1']",
        "go = ['../../x=a.io/b@v1']",
        "maven = ['a:b:1</version>']",
        "python = ['x@https://a.io']",
    ];
    for line in others {
        assert!(problem_without("debian = [\"valkey\"]", line).contains("not the name of a package"), "{line}");
    }
}

#[test]
fn a_version_is_selected_by_its_beginning() {
    let mut install = Install { versions: ["3.10.1", "3.1.7", "3.1"].map(Into::into).into(), ..Install::default() };
    assert_eq!(install.selected_version(), Some("3.10.1"));
    for (given, selected) in [("3", "3.10.1"), ("3.1", "3.1"), ("3.1.7", "3.1.7"), ("4.0", "4.0")] {
        assert_eq!(install.select(given), selected);
    }
    assert!(catalog().find("store@1").unwrap_err().to_string().contains("store has no versions"));
    for argument in ["store@v1", "store@latest", "store@1@2"] {
        assert!(catalog().find(argument).unwrap_err().to_string().contains("is not a version"), "{argument}");
    }
}

#[test]
fn a_fixed_version_is_rejected_if_versions_can_be_selected() {
    let problem = problem_without("[install]", "version = '1.0'\n[install]\nversions = ['2.0']");
    assert!(problem.contains("remove `version`"), "{problem}");
}

#[test]
fn an_edited_plan_is_named_after_the_version_that_runs() {
    use rashomon_system::Definition;

    let description = catalog().parse(&WHOLE.replace("[install]", "[install]\nversions = ['2.0']"), "kv.toml").unwrap();
    let saved = serde_json::json!({ "named": "kv.toml@1.0", "description": description });
    assert_eq!(catalog().restore(&saved).unwrap().argument(), "kv.toml@2.0");
}

#[test]
fn our_own_secrets_are_never_passed() {
    let problem = problem_without("port = 6379", "port = 6379\npass_environment = [\"RASHOMON_PASSWORD\"]");
    assert!(problem.contains("only for Rashomon"), "{problem}");
}

#[test]
fn a_system_is_found_by_name_or_by_file() {
    assert_eq!(catalog().find("store").unwrap().description().name, "store");
    let unknown = catalog().find("radish").unwrap_err().to_string();
    assert!(unknown.contains("radish") && unknown.contains("store") && unknown.contains("TOML"), "{unknown}");
    let missing = catalog().find("./nowhere.toml").unwrap_err().to_string();
    assert!(missing.contains("./nowhere.toml") && missing.contains("No such file"), "{missing}");
}

/// The smallest description of a server with an HTTP API.
const HTTP: &str = r#"
name = "kv"
protocol = "http"
workloads = ["register"]
port = 8000
command = ["./server", "{{ ip }}"]
[http]
read = "GET /kv/{{ key }}"
write = "PUT /kv/{{ key }}"
"#;

#[test]
fn paths_are_relative_to_the_file() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("kv.toml");
    fs::write(&path, HTTP).unwrap();
    let description = catalog().find(path.to_str().unwrap()).unwrap().description().clone();
    let server = folder.path().canonicalize().unwrap().join("server");
    assert!(description.run_effects().contains(&format!("run as a server: {} '{{{{ ip }}}}'", server.display())));
    let json = serde_json::to_string(&description).unwrap();
    assert_eq!(serde_json::from_str::<Description>(&json).unwrap(), description, "a plan has the folder");
    assert!(catalog().parse(&format!("folder = \"/\"\n{HTTP}"), "kv.toml").is_err());
}

#[test]
fn the_command_for_the_version_is_checked_and_shown() {
    let with = |version: &str| catalog().parse(&format!("version = {version}\n{HTTP}"), "kv.toml");
    assert!(with("['kv', '-V']").unwrap().run_effects().contains(&"run to get the version: kv -V".into()));
    assert_eq!(with("'15.4'").unwrap().version, Some(SystemVersion::Text("15.4".into())));
    assert!(with("15.4").unwrap_err().to_string().contains("expected a version in quotes"));
    assert!(with("['{{ nothing }}']").unwrap_err().to_string().contains("in version"));
}

#[test]
fn each_protocol_needs_its_fields() {
    let problem = |line: &str, instead: &str| {
        assert!(HTTP.contains(line));
        catalog().parse(&HTTP.replace(line, instead), "kv.toml").unwrap_err().to_string()
    };
    assert!(catalog().parse(HTTP, "kv.toml").is_ok());
    assert!(problem("\"http\"", "\"htp\"").contains("protocol is \"htp\": use one of process, http, native"));
    assert!(problem("\"http\"", "\"process\"").contains("client = [\"./client\"]"));
    assert!(problem("\"http\"", "\"native\"").contains("others have none"));
    assert!(problem("write = \"PUT /kv/{{ key }}\"", "").contains("needs the requests read and write"));
    assert!(problem("PUT /kv/{{ key }}", "/kv").contains("must be a method and a path"));
    assert!(problem("PUT /kv/{{ key }}", "PUT /{{ name_of_key }}").contains("in http.write: undefined"));
    assert!(problem("\"PUT /kv/{{ key }}\"", "7").contains("expected a request such as"));
    assert!(problem("[\"register\"]", "[\"commit\"]").contains("not possible"));
    assert!(problem("port = 8000", "port = 8000\nprocess = [{ command = [\"x\"] }]").contains("both a command and"));
    assert!(problem("command = [\"./server\", \"{{ ip }}\"]", "").contains("there is no command"));
}
