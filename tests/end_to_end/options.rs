//! The options of a run are the same on the command line, in campaign files and in printed commands.

use std::fs;
use std::path::Path;

use rashomon::BuiltInSystems;
use rashomon_campaign::{CampaignFile, Combination, check};
use rashomon_run::args::RunArgs;

#[test]
fn campaign_files_have_the_options_of_the_command_line() {
    let command = <RunArgs as clap::Args>::augment_args(clap::Command::new("test"));
    assert_eq!(Vec::from_iter(command.get_arguments().filter_map(clap::Arg::get_long)), RunArgs::names());
}

#[test]
fn a_mistake_in_a_campaign_file_is_reported_at_its_value() {
    for (lines, value, expected) in [
        ("clients = [1, 1001]", "1001", "--clients: invalid value '1001': use 1 to 1000"),
        ("nodes = 3\nfault-overlap = 9", "9", "--fault-overlap: invalid value '9': use 1 to 8"),
        ("operation-deadline = '0s'", "'0s'", "use at least 1ms"),
        ("rate = true", "true", "--rate: a value is required"),
        ("simulate = 'no'", "'no'", "write true or false"),
        ("set = 'a'", "'a'", "NAME=VALUE"),
        ("simulate = true\ndisk-budget = '1GiB'", "'1GiB'", "--disk-budget cannot be used with --simulate"),
        ("nemesis = 'kill'\nschedule = 'a'", "'a'", "--schedule cannot be used with --nemesis"),
        ("user = 'a'", "'a'", "--user needs --hosts"),
        ("hosts = 'a:1'\npodman = 'a'\nssh = 'b'", "'b'", "--podman cannot be used with --ssh"),
    ] {
        let text = format!("[[runs]]\nsystem = 'etcd'\n{lines}");
        let mut file = CampaignFile::parse(&text, "nightly.toml", 1).unwrap();
        let problems = check(&mut file.combinations, Path::new("."), &BuiltInSystems);
        let [problem] = &problems[..] else { panic!("{lines}: {problems:?}") };
        assert!(problem.text.contains(expected) && text[problem.at..].starts_with(value), "{lines}: {problem:?}");
    }
}

#[test]
fn systems_have_their_names_unless_two_have_the_same() {
    let folder = tempfile::tempdir().unwrap();
    let text = "protocol = 'redis'\nworkloads = ['register']\nport = 1\ncommand = ['true']\nname = ";
    let versioned = "'log'\ninstall = { versions = ['3.6.1'], conda = ['log={{ version }}'] }";
    for (file, name) in [("a.toml", "'kv'"), ("b.toml", "'kv'"), ("c.toml", "'cache'"), ("d.toml", versioned)] {
        fs::write(folder.path().join(file), format!("{text}{name}")).unwrap();
    }
    let titles = |systems: &str| -> Vec<String> {
        let file = CampaignFile::parse(&format!("[[runs]]\nsystem = {systems}"), "nightly.toml", 1);
        let mut combinations = file.unwrap().combinations;
        assert!(check(&mut combinations, folder.path(), &BuiltInSystems).is_empty());
        combinations.iter().map(Combination::title).collect()
    };
    assert_eq!(titles("['a.toml', 'c.toml']"), ["kv --workload register", "cache --workload register"]);
    assert_eq!(
        titles("['etcd', 'd.toml']\nversion = ['3.6', 3.10]"),
        ["etcd@3.6", "etcd@3.10", "log@3.6.1", "log@3.10"].map(|system| format!("{system} --workload register"))
    );
    assert_eq!(titles("['a.toml', 'b.toml']"), ["a.toml --workload register", "b.toml --workload register"]);
}
