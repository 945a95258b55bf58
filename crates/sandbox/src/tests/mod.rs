//! Tests with real sandboxes: each one starts this test binary again, which then enters a sandbox.

mod harness;
mod scenarios;
mod vanish;

use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::os::unix::process::CommandExt;

use rashomon_testing::not_run;

use harness::{Scenario, inside, is_root, scenario_of_this_process};

/// A sandbox must be entered before there is a second thread, and the test runner starts one at once. So processes of
/// [`harness::inside`] run their scenario before `main`, and never reach it.
#[used]
#[unsafe(link_section = ".init_array")]
#[expect(unsafe_code, reason = "only the linker can put something before main")]
static BEFORE_MAIN: extern "C" fn() = play_scenario;

extern "C" fn play_scenario() {
    if let Some(scenario) = scenario_of_this_process() {
        // A panic that left this function would abort the process, and look like a crash.
        let _: Result<(), _> = std::panic::catch_unwind(|| scenarios::play(scenario));
        std::process::exit(101)
    }
}

#[test]
fn five_nodes_and_the_controller_can_reach_each_other() {
    inside(Scenario::Network).succeeds();
}

#[test]
fn every_partition_cuts_its_edges_and_no_others_and_heals() {
    inside(Scenario::Partitions).succeeds();
}

#[test]
fn nodes_are_killed_started_again_paused_and_resumed() {
    inside(Scenario::Processes).succeeds();
}

#[test]
fn the_clock_of_a_node_jumps_for_it_alone_and_outlives_its_process() {
    inside(Scenario::Clocks).succeeds();
}

#[test]
fn an_unexpected_exit_is_reported_with_the_end_of_the_log() {
    inside(Scenario::UnexpectedExit).succeeds();
}

#[test]
fn a_kill_does_not_hide_an_exit_just_before_it() {
    inside(Scenario::ExitBeforeKill).succeeds();
}

#[test]
fn two_sandboxes_at_once_do_not_disturb_each_other() {
    let other = std::thread::spawn(|| inside(Scenario::Partitions).succeeds());
    inside(Scenario::Partitions).succeeds();
    other.join().unwrap();
}

#[test]
fn the_exit_code_is_that_of_the_controller() {
    if let Some(output) = inside(Scenario::ExitSeven).output() {
        assert_eq!(output.status.code(), Some(7), "{output:?}");
    }
}

#[test]
fn all_scenarios_work_for_an_ordinary_user_who_owns_the_files() {
    const USER: u32 = 54_321;
    if !is_root() {
        not_run("only root can switch to another user");
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let program = folder.path().join("tests");
    // If this process wrote the copy, a child of another test could inherit the descriptor, and the copy could not be run.
    let copied = std::process::Command::new("cp").arg(std::env::current_exe().unwrap()).arg(&program).status();
    assert!(copied.unwrap().success());
    std::fs::set_permissions(folder.path(), std::fs::Permissions::from_mode(0o777)).unwrap();
    for scenario in [Scenario::Partitions, Scenario::Processes, Scenario::Clocks] {
        let mut start = inside(scenario);
        start.program(&program).folder(&folder.path().join(scenario.name()));
        // Like a login shell of an ordinary user: no right, no sbin.
        start.command().uid(USER).gid(USER).env("PATH", "/usr/bin:/bin");
        if !start.succeeds() {
            return;
        }
    }
    let meta = folder.path().join("processes/n1/node.log").metadata().unwrap();
    assert_eq!((meta.uid(), meta.gid()), (USER, USER));
}
