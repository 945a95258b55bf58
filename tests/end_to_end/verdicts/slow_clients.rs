//! The time that client programs need to start is not the fault of a node.

use std::fs;

use crate::rashomon::{Run, has};

const DESCRIPTION: &str = r#"
name = "files"
port = 8000
nodes = 3
ready_s = 10
command = ["python3", "-m", "http.server", "8000"]
protocol = "process"
client = ["python3", "./client.py"]
workloads = ["set"]
defaults = { clients = 3, rate = 100, time-limit = "3s", operation-deadline = "10s" }
"#;

/// The sets are files. After the first write, two starts take longer than `ready_s`.
const CLIENT: &str = r#"
import pathlib, time, rashomon

folder = pathlib.Path(__file__).parent
if any(folder.glob("*.set")):
    time.sleep(5.1)

@rashomon.operation("add")
def add(call):
    with open(folder / f"{call.key}.set", "a") as file:
        file.write(f"{call.value}\n")

@rashomon.operation("read")
def read(call):
    path = folder / f"{call.key}.set"
    return [int(line) for line in path.read_text().split()] if path.exists() else []

rashomon.main()
"#;

#[test]
fn the_last_node_gets_a_request_before_it_is_blamed() {
    if !has(&["python3"]) {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("files.toml"), DESCRIPTION).unwrap();
    fs::write(folder.path().join("client.py"), CLIENT).unwrap();
    Run::of(&format!("{}/files.toml --nemesis none", folder.path().display())).expect_verdict("valid", 0);
    assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 2, "the files of the clients are gone with the run");
}
