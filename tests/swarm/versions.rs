//! The version of a system changes with all that it runs.

use std::fs;
use std::path::Path;

use rashomon_plan::Plan;

fn default_plan(system: impl AsRef<Path>) -> Plan {
    let system = rashomon::find_system(system.as_ref().to_str().unwrap()).unwrap();
    rashomon_plan::TestOptions::new(system).plan(1).unwrap()
}

const DESCRIPTION: &str = r#"
        name = "kv"
        protocol = "process"
        workloads = ["register"]
        port = 1
        build = "cat ../source/input > generated; date +%N > build.out"
        command = ["./start", "--config=../etc/options", "./generated"]
        client = ["true", "../client/main.py"]
        leader = ["true", "../leader/query"]
        setup = [{ command = ["true", "../setup/schema"] }]
    "#;
/// Files that are run, or that decide what is run.
const COVERED: [&str; 10] = [
    "source/input",
    "kv/imported.py",
    "kv/package/module.js",
    "kv/config.json",
    "etc/options",
    "client/main.py",
    "client/protocol.py",
    "leader/query",
    "setup/schema",
    "server/main.rb",
];
const IGNORED: [&str; 7] = [
    "kv/campaign.log",
    "kv/nightly.toml",
    "kv/.git/hook.sh",
    "kv/results/kv-set/1/nodes/n1/data/server.conf",
    "kv/results/history.json",
    "kv/__pycache__/imported.pyc",
    "unrelated/main.py",
];

fn version(plan: &Plan) -> String {
    // Only the build matters here, and programs may be missing.
    let _ = plan.prepare();
    rashomon::campaign::version(plan)
}

fn write(folder: &Path, file: &str, text: &str) {
    let path = folder.join(file);
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, text).unwrap();
}

fn project() -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    COVERED.iter().for_each(|file| write(folder.path(), file, "first"));
    write(folder.path(), "kv/kv.toml", DESCRIPTION);
    write(folder.path(), "kv/start", "#!/bin/sh\nexec ruby \"$(dirname $0)/../server/main.rb\"");
    fs::set_permissions(folder.path().join("kv/start"), std::os::unix::fs::PermissionsExt::from_mode(0o755)).unwrap();
    write(folder.path(), "kv/results/kv-set/1/plan.json", "{}");
    folder
}

#[test]
fn the_version_changes_with_every_file_that_is_run_and_with_no_other() {
    let version_in = |folder: &Path| version(&default_plan(folder.join("kv/kv.toml")));
    let folder = project();
    let first = version_in(folder.path());
    assert_eq!(version_in(project().path()), first, "on another machine");
    IGNORED.iter().for_each(|file| write(folder.path(), file, "[[runs]]"));
    write(folder.path(), "kv/known.toml", "[[known]]");
    assert_eq!(version_in(folder.path()), first, "after a build and a campaign");
    for file in COVERED {
        write(folder.path(), file, "second");
        assert_ne!(version_in(folder.path()), first, "{file}");
        write(folder.path(), file, "first");
    }
    assert_eq!(version_in(folder.path()), first);
}

#[test]
fn the_version_covers_folders_that_a_template_or_an_absolute_path_names() {
    let folder = project();
    let words = format!(r#""../bin/server-{{{{ node }}}}", "PYTHONPATH={}/lib""#, folder.path().display());
    write(folder.path(), "kv/kv.toml", &DESCRIPTION.replace(r#""./generated""#, &words));
    let current = || version(&default_plan(folder.path().join("kv/kv.toml")));
    for file in ["bin/server-1", "lib/store.py"] {
        write(folder.path(), file, "#!first");
        let first = current();
        write(folder.path(), file, "#!second");
        assert_ne!(current(), first, "{file}");
    }
}

#[test]
fn programs_that_report_the_same_version_differ_in_their_checksum() {
    let folder = tempfile::tempdir().unwrap();
    let version_with = |name: &str| {
        write(folder.path(), name, &format!("#!/bin/sh\necho etcd Version: 3.4.23 # {name}"));
        let program = folder.path().join(name);
        fs::set_permissions(&program, std::os::unix::fs::PermissionsExt::from_mode(0o755)).unwrap();
        version(&Plan { programs: [("etcd".into(), program.clone())].into(), ..default_plan("etcd") })
    };
    assert_ne!(version_with("first"), version_with("second"));
}
