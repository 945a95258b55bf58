//! The pictures of the documentation: `make screenshots`. They show simulated runs, which are always the same.

use std::path::Path;

use crate::browser::Browser;
use crate::campaigns::Campaign;
use crate::rashomon::{Finish, Run, run_rashomon};
use crate::report::open;

/// Settings that keep what they promise, and others that don't: locks without fencing tokens, and three-phase commit under partitions.
const CAMPAIGN: &str = r#"
[defaults]
simulate = true
count = 4

[[runs]]
system = "raft"
workload = ["register", "set"]
nemesis = ["kill", "partition"]

[[runs]]
system = "lock"
workload = "lock-set"
set = { fencing = [true, false] }
nemesis = "client"

[[runs]]
system = "txn"
workload = "bank"
set = { protocol = ["2pc", "3pc", "2pc-raft"] }
nemesis = ["kill", "partition"]
"#;
/// The seeds of each night. In the last one, the lock fails for the first time.
const NIGHTS: [&str; 9] = ["1900", "700", "100", "2200", "800", "1000", "2600", "1100", "500"];

#[test]
#[ignore = "takes a screenshot for the docs: run make screenshots"]
fn report() {
    let run = Run::of("raft --simulate --bug RR-01 --seed 11");
    run.expect_verdict("invalid", 1);
    let mut browser = Browser::start().expect("a browser");
    open(&mut browser, &run.folder().join("report.html"));
    browser.screenshot("report", false);
}

#[test]
#[ignore = "takes a screenshot for the docs: run make screenshots"]
fn campaign() {
    let campaign = Campaign::new(CAMPAIGN);
    for seed in NIGHTS {
        let night = campaign.command(&["--seed", seed]).finish();
        assert!(matches!(night.code, Some(0 | 1)), "{night}");
    }
    take("campaign", 1130, &campaign.file("report.html"));
}

#[test]
#[ignore = "takes a screenshot for the docs: run make screenshots"]
fn comparison() {
    const OPTIONS: &str = "txn --simulate --workload bank --nemesis partition,kill --fault-duration 2s --fault-gap 1s --time-limit 20s \
                           --clients 10 --rate 100 --seed 7 --set isolation=serializable --set";
    let run = |protocol: &str| Run::of(&format!("{OPTIONS} {protocol}"));
    let runs = ["protocol=2pc", "protocol=3pc", "protocol=2pc-raft"].map(run);
    let folders = runs.each_ref().map(|run| run.folder().display().to_string());
    let folder = tempfile::tempdir().unwrap();
    let page = folder.path().join("comparison.html");
    let arguments = [&["compare"], &folders.each_ref().map(String::as_str)[..], &["--report", page.to_str().unwrap()]];
    assert_eq!(run_rashomon(&arguments.concat()).code, Some(1), "three-phase commit does not survive partitions");
    take("comparison", 1060, &page);
}

/// A picture of the first part of a page.
fn take(name: &str, height: u32, page: &Path) {
    let mut browser = Browser::start().expect("a browser");
    browser.resize(1200, height);
    browser.open_file(page);
    browser.screenshot(name, false);
}
