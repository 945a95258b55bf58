//! A loss is identified by the file and the operation that have lost the value.

use rashomon_testing::shifted_seed;

use super::Project;
use crate::rashomon::{CommandOutput, has_fuse};

const JOURNAL: &str = r#"command = ["python3", "-S", "./journal.py", "{{ settings.bug }}", "{{ data }}"]"#;
const POWER_LOSS: &str = "[[fault]]\nname = 'power:unsynced'\nat = '1s'\nduration = '100ms'\n";

fn project() -> Option<Project> {
    let project = Project::with_server("python3", JOURNAL).filter(|_| has_fuse())?;
    let description = format!("{JOURNAL}\n{}", include_str!("sets.toml.in"));
    project.write("sets.toml", &description.replace("[settings]", "[settings]\nbug = { default = 'none' }"));
    project.write("journal.py", include_str!("journal.py"));
    project.write("faults.toml", POWER_LOSS);
    Some(project)
}

fn search(project: &Project, bug: &str, options: &str) -> CommandOutput {
    let load = "--schedule faults.toml --time-limit 2s --clients 2 --rate 20 --kernel-behavior none --shrink-time 0s";
    let seeds = format!("--seed {} --count 2 --keep-going --threads 1", shifted_seed(1));
    project.run(&format!("test ./sets.toml --simulate {load} {seeds} --set bug={bug} --out {bug} {options}"))
}

#[test]
fn each_way_to_lose_a_value_has_its_own_cause() {
    let Some(project) = project() else { return };
    for (bug, cause) in [
        ("sync", "loss: a write to *.journal was not synced"),
        ("rename", "loss: *.journal was replaced by a file that was not synced"),
        ("truncate", "loss: *.journal was truncated"),
        ("forget", "loss: a restart did not recover a write to *.journal"),
    ] {
        let output = search(&project, bug, "");
        assert_eq!(project.summary(bug)["findings"][0]["cause"], cause, "{output}");
    }
}

#[test]
fn a_known_loss_hides_no_missing_sync() {
    let Some(project) = project() else { return };
    search(&project, "truncate", "").expect_code(1);
    let id = project.summary("truncate")["findings"][0]["id"].as_str().unwrap().to_owned();
    let shown = project.run(&format!("show truncate/{id}")).stdout;
    project.write("known.toml", &shown[shown.find("[[known]]").unwrap()..].replace("link = \"\"", "link = 'T-1'"));
    let again = search(&project, "truncate", "--known known.toml");
    assert!(again.stdout.contains(&format!("known       {id} ")), "{again}");
    search(&project, "sync", "--known known.toml").expect_printed(1, &["was not synced"]);
}
