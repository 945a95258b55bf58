//! The options of a run are the same on the command line, in campaign files and in printed commands.

use std::fs;
use std::path::Path;

use rashomon::{BuiltInSystems, TestOptions};
use rashomon_campaign::{CampaignFile, Combination, check};
use rashomon_run::args::{HostArgs, RunArgs};
use rashomon_search::random_plan;

/// Reads options such as `simulate nemesis=kill`.
pub(crate) fn read(system: &str, line: &str) -> anyhow::Result<TestOptions> {
    let options = line.split_whitespace().map(|word| match word.split_once('=') {
        Some((name, value)) => (name, Some(value.to_owned())),
        None => (word, None),
    });
    RunArgs::read(&Vec::from_iter(options))?.test_options(system, 1, &BuiltInSystems)
}

/// Why these options have no plan.
fn error(system: &str, line: &str) -> Option<String> {
    let plan = read(system, line).and_then(|options| Ok(random_plan(&options, 1)?));
    plan.err().map(|error| format!("{error:#}"))
}

#[test]
fn a_command_has_all_options_that_were_given() {
    for line in [
        "simulate workload=set nemesis=kill nodes=3 clients=2 rate=5 time-limit=9s operation-deadline=20ms bug=RR-01",
        "set=a=b binary=a=/bin/sh consistency=sequential run-budget=2.5 disk-budget=2MiB keep-going",
        "fault-target=one fault-duration=1s fault-gap=0s partition-clients fault-when=sync fault-overlap=2",
        "simulate kernel-behavior=small-buffers,many-cores",
        "hosts=a:1,b:1 resource=c:1 user=me tls-ca=ca ssh=a,b service=kv kill-command=a start-command=b",
    ] {
        let options = String::from_iter(line.split(' ').map(|word| format!(" --{}", word.replacen('=', " ", 1))));
        assert_eq!(read("raft", line).unwrap().command(7), format!("rashomon test raft{options} --seed 7"));
    }
}

#[test]
fn errors_only_suggest_an_environment_that_accepts_the_options() {
    let mut suggestions = 0;
    for (system, hosts) in [("raft", ""), ("etcd", ""), ("etcd", "hosts=a:1,b:1,c:1 podman=a,b,c")] {
        for options in [
            "nemesis=kill fault-when=after-sync",
            "nemesis=kill fault-when=sync",
            "nemesis=hold",
            "kernel-behavior=all",
            "nemesis=hold disk-budget=1GiB",
            "nemesis=wipe fault-overlap=2",
            "nemesis=disk:full",
            "nemesis=kill fault-target=majority",
            "nemesis=partition partition-clients",
        ] {
            let real = error(system, &format!("{hosts} {options}"));
            let simulated = error(system, &format!("{hosts} {options} simulate"));
            for (error, advice, other) in
                [(&real, "--simulate", &simulated), (&simulated, "leave out --simulate", &real)]
            {
                if error.as_ref().is_some_and(|error| error.contains(advice)) {
                    assert_eq!(*other, None, "{system} {hosts} {options}: {error:?}");
                    suggestions += 1;
                }
            }
        }
    }
    assert!(suggestions >= 6, "{suggestions}");
    let options = "nemesis=kill fault-when=after-sync";
    assert_eq!(error("raft", options).unwrap(), error("raft", &format!("{options} simulate")).unwrap());
}

#[test]
fn errors_only_suggest_faults_that_are_accepted() {
    for (system, options, rejected) in
        [("raft", "simulate", "wipe"), ("txn", "simulate", "wipe"), ("redis", "", "client")]
    {
        let text = error(system, &format!("{options} nemesis={rejected}")).unwrap();
        for fault in text.split_once("; use ").unwrap().1.split(", ") {
            assert_eq!(error(system, &format!("{options} nemesis={fault}")), None, "{text}");
        }
    }
    assert!(error("raft", "fault-when=wipe=sync").unwrap().contains("wipe has no effect on raft"));
}

#[test]
fn campaign_files_have_the_options_of_the_command_line() {
    let command = <RunArgs as clap::Args>::augment_args(clap::Command::new("test"));
    let command = <HostArgs as clap::Args>::augment_args(command);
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
        ("simulate = true\ndisk-budget = '1GiB'", "'1GiB'", "--disk-budget only works in real time"),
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
