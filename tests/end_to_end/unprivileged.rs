//! Tests as an ordinary user, who is created for them.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::process::Command;

use rashomon_testing::{not_run, or_not_run};
use tempfile::TempDir;

use crate::once::once;
use crate::rashomon::{BINARY, Finish, Run, TEST_VARIABLES, can_build_sandboxes};

const USER: &str = "rashomon-test";

/// Creates the user unless it exists.
fn create_user() -> Result<(), String> {
    if !nix::unistd::geteuid().is_root() {
        return Err("only root can create a user and switch to it".to_owned());
    }
    let exists = || Command::new("id").arg(USER).output().is_ok_and(|output| output.status.success());
    if exists() {
        return Ok(());
    }
    let output = Command::new("useradd").args(["--system", "--no-create-home", USER]).output();
    if exists() { Ok(()) } else { Err(format!("the user {USER} can't be created: {output:?}")) }
}

/// An ordinary user who can create sandboxes.
pub(crate) struct OrdinaryUser {
    /// Contains a copy of the binary: the user may not be allowed to reach the original.
    folder: TempDir,
}

impl OrdinaryUser {
    /// `None`, with the reason printed, if there can be no such user on this machine.
    pub(crate) fn new() -> Option<Self> {
        or_not_run(once("user", create_user))?;
        let folder = tempfile::tempdir_in("/var/tmp").unwrap();
        fs::set_permissions(folder.path(), fs::Permissions::from_mode(0o777)).unwrap();
        // If this process wrote the copy, a child of another test could inherit the descriptor, and the copy could not be run.
        let copy = folder.path().join("rashomon");
        assert!(
            fs::hard_link(BINARY, &copy).is_ok()
                || Command::new("cp").arg(BINARY).arg(copy).status().unwrap().success()
        );
        let user = Self { folder };
        let doctor = once("doctor-of-user", || user.rashomon().arg("doctor").finish());
        if doctor.code != Some(0) {
            not_run(format!("an ordinary user can't build sandboxes:\n{}", doctor.stdout));
            assert!(doctor.stdout.contains("sysctl") || doctor.stdout.contains("apt-get"), "{}", doctor.stdout);
            return None;
        }
        Some(user)
    }

    /// The binary, run by this user. A folder after `--out` at the end of its arguments is given to the user first.
    pub(crate) fn rashomon(&self) -> Command {
        let script = format!(
            r#"[ "${{@: -2:1}}" != --out ] || chown {USER} "${{@: -1}}"
            exec setpriv --reuid {USER} --regid {USER} --clear-groups ./rashomon "$@""#
        );
        let mut command = Command::new("bash");
        // The search path of an ordinary user, without the folders of the administrator.
        command
            .args(["-c", &script, "bash"])
            .envs(TEST_VARIABLES)
            .env("PATH", "/usr/local/bin:/usr/bin:/bin")
            .current_dir(self.folder.path());
        command
    }
}

#[test]
fn an_ordinary_user_gets_the_same_verdict_and_owns_the_results() {
    let Some(user) = can_build_sandboxes().then(OrdinaryUser::new).flatten() else { return };
    let run = Run::by(user.rashomon(), &["test", "raft", "--time-limit", "12s", "--seed", "8"]);
    run.expect_verdict("valid", 0);
    let verdict = run.verdict();
    for kind in ["partition", "kill", "pause"] {
        assert!(verdict["statistics"]["faults"][kind]["confirmed"].as_u64() >= Some(1), "{kind}");
    }
    let owner = std::os::unix::fs::MetadataExt::uid(&fs::metadata(run.folder().join("report.html")).unwrap());
    assert_ne!(owner, 0, "the results belong to the user");
}
