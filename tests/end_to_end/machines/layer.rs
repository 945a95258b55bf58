//! What servers and test commands write outside of their folders is gone with the run, except for the outputs.

use std::fs;
use std::path::Path;
use std::process::Command;

use super::times;
use crate::rashomon::{BINARY, Finish, Run, can_build_sandboxes, has, rashomon, split};
use crate::unprivileged::OrdinaryUser;

const DESCRIPTION: &str = "
name = 'careless'
nodes = 1
build = 'echo built > built'
command = ['sh', './careless', 'server']
test = [{ command = ['sh', './careless', 'test'], when = 'serial' }]
outputs = ['./notes']
";

/// Each step must succeed, and the program must see its own changes. The test also finds those of the server.
const CARELESS: &str = r#"
set -e
cd "${0%/*}"
[ $1 = server ] || until [ -e server.new ]; do sleep 0.05; done
for folder in . ../neighbor; do
    rm -f $folder/$1.deleted
    echo changed > $folder/$1.changed
    echo new > $folder/$1.new
    [ "$(cat $folder/$1.*)" = "$(printf 'changed\nnew')" ]
done
for folder in /var/tmp /var/lib /dev/shm ""; do mkdir -p $folder/$UNIQUE/$1; done
echo done > notes/$1
[ $1 = test ] || exec sleep 600
"#;

const PROGRAMS: [&str; 2] = ["server", "test"];
const FOLDERS: [&str; 2] = ["project", "neighbor"];

fn expect_unchanged_machine(owner: &str, command: impl Fn(&Path) -> Command) {
    for time in times() {
        let top = tempfile::Builder::new().prefix("rashomon-layer").tempdir_in("/var/tmp").unwrap();
        let unique = top.path().file_name().unwrap().to_str().unwrap().to_owned() + "-new";
        let folders = FOLDERS.map(|name| top.path().join(name));
        let [project, _] = &folders;
        let files = Vec::from_iter(folders.iter().flat_map(|folder| PROGRAMS.map(|program| folder.join(program))));
        for file in &files {
            fs::create_dir_all(file.parent().unwrap()).unwrap();
            fs::write(file.with_extension("deleted"), "precious").unwrap();
            fs::write(file.with_extension("changed"), "precious").unwrap();
        }
        fs::write(project.join("careless.toml"), DESCRIPTION).unwrap();
        fs::write(project.join("careless"), CARELESS.replace("$UNIQUE", &unique)).unwrap();
        Command::new("chown").args(["-R", owner]).arg(top.path()).finish().expect_code(0);

        let options = format!("test {}/careless.toml --nemesis none --time-limit 1s {time}", project.display());
        let run = Run::by(command(top.path()), &split(&options));

        for program in PROGRAMS {
            assert!(project.join("notes").join(program).exists(), "{program} {time}: {}", run.output);
        }
        assert!(project.join("built").exists());
        for file in &files {
            for extension in ["deleted", "changed"] {
                assert_eq!(fs::read_to_string(file.with_extension(extension)).unwrap(), "precious");
            }
            assert!(!file.with_extension("new").exists(), "{} {time}", file.display());
        }
        for folder in ["/var/tmp", "/var/lib", "/dev/shm", "/"] {
            assert!(!Path::new(folder).join(&unique).exists(), "{folder} {time}");
        }
    }
}

fn this_user() -> String {
    nix::unistd::geteuid().to_string()
}

#[test]
fn servers_and_test_commands_only_change_the_outputs() {
    if can_build_sandboxes() {
        expect_unchanged_machine(&this_user(), |_| rashomon(&[]));
    }
}

#[test]
fn an_ordinary_user_has_a_layer_too() {
    let Some(user) = can_build_sandboxes().then(OrdinaryUser::new).flatten() else { return };
    expect_unchanged_machine("rashomon-test:", |_| user.rashomon());
}

/// The kernel rejects an overlay for all folders above a mount that another user namespace has made.
#[test]
fn another_mount_is_covered_too() {
    const SCRIPT: &str = r#"mount --bind "$0" "$0" && exec unshare --map-root-user --mount "$@""#;
    if has(&["unshare"]) {
        expect_unchanged_machine(&this_user(), |top| {
            let mut command = Command::new("unshare");
            command.args(["--map-root-user", "--mount", "sh", "-c", SCRIPT]).arg(top.join("neighbor")).arg(BINARY);
            command
        });
    }
}
