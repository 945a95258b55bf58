//! A setting works, or it is an error to change it.

use std::fs;

use crate::rashomon::{run_rashomon, split};

#[test]
fn a_setting_of_another_workload_is_an_error() {
    for options in [
        "redis --workload register --set lock=plain",
        "etcd --workload register --set fencing=false",
        "maelstrom --workload echo --set topology=line",
    ] {
        run_rashomon(&split(&format!("test {options}"))).expect_error(254, &["only works with the workload"]);
    }
}

#[test]
fn a_setting_that_nothing_uses_is_an_error() {
    // The build fails, so that no server is needed.
    const DESCRIPTION: &str = "name = 'kv'\nprotocol = 'redis'\nworkloads = ['register']\nport = 1\nbuild = 'false'\n\
        settings = { sync = { default = '0' }, wait = { default = '0' } }";
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().display();
    let test = |argument: &str, name: &str| {
        fs::write(folder.path().join("kv.toml"), format!("{DESCRIPTION}\ncommand = ['false', {argument:?}]")).unwrap();
        run_rashomon(&split(&format!("test {path}/kv.toml --out {path}/results --set {name}=1")))
    };
    test("--sync", "sync").expect_error(254, &["--set sync has no effect"]);
    for (argument, name) in [("{{ settings.sync }}", "sync"), ("{{ settings['sync'] }}", "sync"), ("--sync", "wait")] {
        test(argument, name).expect_error(255, &["build"]);
    }
}
