//! The table `[upgrade]`.

use super::{Project, TEST, TIMED};

impl Project {
    fn with_upgrade(table: &str) -> Option<Self> {
        let project = Self::new()?;
        project.edit("services.toml", "role = [", &format!("upgrade = {{ {table} }}\nrole = ["));
        Some(project)
    }

    /// The release of each start of a node.
    fn releases(&self, node: u16) -> String {
        self.logged(node, "release ").iter().map(|line| &line[..1]).collect()
    }
}

#[test]
fn a_search_deploys_only_the_nodes_that_change_and_rolls_back() {
    let Some(project) = Project::with_upgrade("settings.release = '2'") else { return };
    let mut seen = Vec::new();
    for seed in 1..=8 {
        project.run(&format!("test ./services.toml --simulate --scenario deploys --seed {seed}")).expect_code(0);
        assert_eq!(project.releases(1), "1");
        let history = project.read("results/latest/history.jsonl");
        let first = history.lines().find(|line| line.contains("\"upgrade\"")).unwrap();
        seen.extend([project.releases(2), if first.contains("n2") { "n2 first" } else { "n3 first" }.into()]);
    }
    for expected in ["12", "121", "n2 first", "n3 first"] {
        assert!(seen.contains(&expected.into()), "{expected} is not in {seen:?}");
    }
}

#[test]
fn a_release_can_replace_a_program_and_a_file_after_its_migration() {
    let table = "programs = { './services.py' = './next.py' }, settings.bug = 'new', migrate = ['sh', '-c', 'echo to {{ settings.bug }} $(cat mode)']";
    let Some(project) = Project::with_upgrade(table) else { return };
    project.edit("services.toml", "role = [", "file = [{ path = 'mode', content = '{{ settings.bug }}' }]\nrole = [");
    project.run_with("upgrade", "target = 'n3'", "").expect_error(255, &["./next.py", "no such file"]);
    let next = project.read("services.py").replace("release {RELEASE}", "release 3 in mode {open('mode').read()}");
    project.write("next.py", &next);
    project.run_with("upgrade", "target = 'n3'", "").expect_code(0);
    assert_eq!([2, 3].map(|node| project.releases(node)), ["1", "13"]);
    assert!(project.logged(3, "release ")[1].contains("in mode new"));
    assert!(project.read("results/latest/nodes/n2/faults.log").contains("to new new"));
}

#[test]
fn a_finding_names_the_release_of_each_node() {
    let Some(project) = Project::with_upgrade("settings.release = '2'") else { return };
    project.edit("services.py", "def api(method, path, body):", "def api(method, path, body):\n    path += RELEASE");
    project.run_with("upgrade", "target = 'n3'", "").expect_printed(1, &["api n2 old; api n3 new from"]);
}

#[test]
fn a_release_that_changes_nothing_is_an_error() {
    for (table, error) in [
        ("", "changes no node"),
        ("settings.release = '1'", "changes no node"),
        ("programs = { './services.py' = './services.py' }", "changes no node"),
        ("settings.colour = 'red'", "colour"),
        ("programs = { server = 'next' }", "no process has this word"),
        ("services.api.image = 'api:2'", "no such service or role with an image"),
        ("version = '2.0'", "has no version"),
    ] {
        let Some(project) = Project::with_upgrade(table) else { return };
        project.run(&format!("{TEST} {TIMED}")).expect_error(254, &["in [upgrade]", error]);
    }
}

#[test]
fn no_deploy_counts_if_the_run_begins_in_the_next_release() {
    let Some(project) = Project::with_upgrade("settings.release = '2'") else { return };
    project.run_with("upgrade", "target = 'n3'", "--set release=2").expect_error(254, &["changes no node"]);
    project.run(&format!("{TEST} --scenario deploys --set release=2")).expect_error(254, &["deploys"]);
}
