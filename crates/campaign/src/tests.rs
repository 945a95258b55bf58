//! Outcomes, and text from servers in each format.

use crate::{
    CampaignFile, CampaignFinding, CampaignPlan, CampaignRun, Expectation, FailureHistory, Outcome, Records, RunStatus,
    Shard, ShrunkRun, Stopped, Summary, annotations, detect_shard, group_seed, junit, markdown,
};
use rashomon_search::shrink::Causes;
use rashomon_search::{KnownFinding, KnownFindings, RunRecord};
use rashomon_store::FileContent;
use rashomon_verdict::statistics::OutcomeCounts;
use rashomon_verdict::{Failure, KnownKind, LostWrites, Signature};

/// A campaign with one combination and three seeds.
fn plan(expect: Expectation) -> CampaignPlan {
    let text = format!("[[runs]]\nsystem = 'redis'\ncount = 3\nexpect = '{}'", expect.name());
    let file = CampaignFile::parse(&text, "nightly.toml", 7).unwrap();
    CampaignPlan {
        schema_version: rashomon_store::format::CAMPAIGN.version(),
        rashomon_version: "0.1.0".into(),
        name: "nightly".into(),
        file: Some("/nightly.toml".into()),
        known: KnownFindings::default(),
        started_at: "2026-01-01T00:00:00.000Z".into(),
        seed: 7,
        shard: None,
        combinations: file.combinations,
    }
}

fn record(plan: &CampaignPlan, seed: u64, outcome: RunStatus, summary: &str) -> CampaignRun {
    let record = RunRecord {
        seed,
        outcome,
        summary: summary.into(),
        reason: summary.into(),
        checked: vec!["read-committed".into()],
        operations: OutcomeCounts { total: 1, ok: 1, fail: 0, info: 0 },
        command: format!("rashomon test redis --seed {seed}"),
        seconds: 1.0,
        ..RunRecord::default()
    };
    CampaignRun::new(&plan.combinations[0], record, 2.0)
}

fn changed(mut run: CampaignRun, change: impl FnOnce(&mut RunRecord)) -> CampaignRun {
    change(&mut run.record);
    run
}

fn summary(expect: Expectation, outcomes: &[RunStatus], text: &str) -> Summary {
    let plan = plan(expect);
    let mut records = Records::default();
    (7..).zip(outcomes).for_each(|(seed, outcome)| records.add(record(&plan, seed, *outcome, text)));
    let stopped = (outcomes.len() < 3).then_some(Stopped::TimeBudget);
    Summary::new(&plan, &records, &FailureHistory::default(), stopped)
}

#[test]
fn the_outcome_follows_from_the_runs_and_the_expected_verdict() {
    use RunStatus::{Error, Invalid, Unknown, Valid};
    let outcome = |expect, outcomes: &[RunStatus]| summary(expect, outcomes, "").outcome;
    let [valid, invalid, any] = Expectation::ALL;
    assert_eq!(outcome(valid, &[Valid, Valid, Valid]), Outcome::Passed);
    assert_eq!(outcome(valid, &[Valid, Error, Invalid]), Outcome::Violation);
    assert_eq!(outcome(valid, &[Valid, Error, Unknown]), Outcome::Error);
    assert_eq!(outcome(valid, &[Valid, Valid]), Outcome::Error, "a run is missing");
    for expect in [invalid, any] {
        assert_eq!(outcome(expect, &[Invalid, Invalid]), Outcome::Error, "a run is missing");
        assert_eq!(outcome(expect, &[Invalid, Error, Invalid]), Outcome::Error);
    }
    assert_eq!(outcome(invalid, &[Valid, Invalid, Valid]), Outcome::Passed);
    assert_eq!(outcome(invalid, &[Valid, Valid, Valid]), Outcome::UnexpectedPass);
    assert_eq!(outcome(invalid, &[Valid, Valid, Unknown]), Outcome::Unknown);
    assert_eq!(outcome(any, &[Valid, Invalid, Valid]), Outcome::Passed);
    assert_eq!(outcome(any, &[Valid, Unknown, Valid]), Outcome::Unknown);
}

#[test]
fn runs_that_did_not_finish_or_pass_are_shown_in_each_format() {
    use RunStatus::{Error, Invalid, Unknown, Valid};
    let cases: [(_, &[RunStatus], _); 3] = [
        (Expectation::Valid, &[Valid], "2 of 3 runs did not finish: the time budget was used up"),
        (Expectation::Invalid, &[Invalid, Invalid], "1 of 3 runs did not finish"),
        (Expectation::Any, &[Invalid, Error, Valid], "the text of the run"),
    ];
    for (expect, outcomes, text) in cases {
        let summary = summary(expect, outcomes, "the text of the run");
        let junit = junit(&summary, false).unwrap();
        let markdown = markdown(&summary);
        assert!(junit.contains(&format!("<error message=\"{text}")), "{junit}");
        assert!(markdown.contains(text) && markdown.contains("1 combination (1 incomplete)"), "{markdown}");
        assert!(!summary.is_complete() && annotations(&summary).starts_with("::error"), "{text}");
    }
    let unknown = summary(Expectation::Valid, &[Valid, Unknown, Valid], "no kill took effect");
    assert!(junit(&unknown, true).unwrap().contains("<error message=\"no kill"));
    assert!(junit(&unknown, false).unwrap().contains("<skipped message=\"no kill"));
}

#[test]
fn a_crash_does_not_pass_as_an_expected_violation() {
    let outcomes = Expectation::ALL.map(|expect| {
        let plan = plan(expect);
        let mut records = Records::default();
        for seed in 7..10 {
            records.add(changed(record(&plan, seed, RunStatus::Invalid, ""), |run| run.kind = Some("crash".into())));
        }
        Summary::new(&plan, &records, &FailureHistory::default(), None).outcome
    });
    assert_eq!(outcomes, [Outcome::Violation, Outcome::Error, Outcome::Error]);
}

#[test]
fn the_expected_violation_does_not_hide_a_crash() {
    let failure = |text: &str| rashomon_verdict::Failure::new(text.to_owned().into(), text.into());
    let mut plan = plan(Expectation::Invalid);
    let mut records = Records::default();
    for seed in 7..10 {
        let failures = vec![failure("set: lost elements"), failure("crash: SIGSEGV")];
        records.add(changed(record(&plan, seed, RunStatus::Invalid, ""), |run| run.failures.clone_from(&failures)));
    }
    let summary = Summary::new(&plan, &records, &FailureHistory::default(), None);
    assert_eq!(summary.outcome, Outcome::Error);
    assert_eq!(summary.combinations[0].explanation, "crash: SIGSEGV");
    plan.known.blocks.push(KnownFinding {
        signature: "crash: SIGSEGV".into(),
        link: "7".into(),
        ..KnownFinding::default()
    });
    assert_eq!(Summary::new(&plan, &records, &FailureHistory::default(), None).outcome, Outcome::Passed);
}

/// Three runs with the same failure, each with these fault kinds.
fn losses(plan: &CampaignPlan, faults: [&[&str]; 3]) -> Records {
    let counts = rashomon_verdict::statistics::FaultCounts { injected: 1, confirmed: 1, failed: 0 };
    let mut records = Records::default();
    for (seed, kinds) in (7..).zip(faults) {
        let mut run = record(plan, seed, RunStatus::Invalid, "");
        run.record.faults = kinds.iter().map(|kind| (kind.to_string(), counts)).collect();
        records.add(run);
    }
    records
}

fn accept_offered_blocks(plan: &mut CampaignPlan, records: &Records) {
    let blocks = Summary::new(plan, records, &FailureHistory::default(), None).findings[0].known_block();
    plan.known = crate::parse_known(&blocks.replace("link = \"\"", "link = '7'"), "known.toml").unwrap();
}

/// One run for each list of signatures.
fn failures(plan: &CampaignPlan, runs: &[&[&str]]) -> Records {
    let failure = |signature: &&str| Failure::new(Signature::new(*signature), String::new());
    let mut records = Records::default();
    for (seed, signatures) in (7..).zip(runs) {
        let mut run = record(plan, seed, RunStatus::Invalid, "");
        run.record.failures = signatures.iter().map(failure).collect();
        records.add(run);
    }
    records
}

/// The signatures of each finding that fails the campaign, sorted and joined with `+`.
fn failing(findings: &[CampaignFinding]) -> Vec<String> {
    let describe = |finding: &CampaignFinding| {
        let symptoms = finding.symptoms.iter().map(|symptom| format!("+{}", symptom.finding.signature));
        finding.signature.to_string() + &String::from_iter(symptoms)
    };
    let mut names = Vec::from_iter(findings.iter().filter(|finding| finding.fails()).map(describe));
    names.sort();
    names
}

fn findings_in(plan: &CampaignPlan, runs: &[&[&str]]) -> Vec<CampaignFinding> {
    Summary::new(plan, &failures(plan, runs), &FailureHistory::default(), None).findings
}

#[test]
fn the_failures_of_one_run_are_one_finding_unless_they_also_occur_alone() {
    let plan = plan(Expectation::Valid);
    assert_eq!(failing(&findings_in(&plan, &[&["lost", "G0", "crash: a"], &["lost"]])), ["crash: a", "lost+G0"]);
    assert_eq!(failing(&findings_in(&plan, &[&["lost", "G0"], &["G0"]])), ["G0", "lost"]);
    assert_eq!(failing(&findings_in(&plan, &[&["crash: a", "crash: b"]])), ["crash: a", "crash: b"]);
}

#[test]
fn a_known_finding_hides_no_new_symptom() {
    let mut plan = plan(Expectation::Valid);
    let first = failures(&plan, &[&["lost", "G0"]]);
    accept_offered_blocks(&mut plan, &first);
    assert_eq!(failing(&findings_in(&plan, &[&["lost", "G0"]])), [""; 0]);
    assert_eq!(failing(&findings_in(&plan, &[&["lost", "stall", "G0"]])), ["stall"]);

    plan.combinations[0].plain_system_name = "etcd".into();
    assert_eq!(failing(&findings_in(&plan, &[&["lost"]])), ["lost"], "an id belongs to one system");
}

#[test]
fn findings_with_the_same_minimal_cause_are_joined() {
    let joined = |sites: [&[&str]; 2]| {
        let mut findings = findings_in(&plan(Expectation::Valid), &[&["crash: a"], &["crash: b"]]);
        for (finding, sites) in findings.iter_mut().zip(sites) {
            let sites = sites.iter().map(ToString::to_string).collect();
            finding.shrunk = Some(ShrunkRun {
                folder: "shrunk".into(),
                size: String::new(),
                faults: ["kill".into()].into(),
                signatures: vec![finding.signature.clone()],
                is_cut_short: false,
                causes: Causes { needed: vec!["a kill".into()], sites, ..Causes::default() },
            });
        }
        crate::symptoms::join_by_cause(&mut findings);
        failing(&findings)
    };
    assert_eq!(joined([&["rename of log"], &["rename of log"]]), ["crash: a+crash: b"]);
    assert_eq!(joined([&["rename of log"], &["write to index"]]).len(), 2);
    assert_eq!(joined([&[], &[]]).len(), 2);
}

#[test]
fn a_known_finding_is_new_in_a_run_without_its_faults() {
    let cases: [[&[&str]; 3]; 2] =
        [[&["power"], &["power", "pause"], &["power"]], [&["power"], &["kill"], &["kill", "pause"]]];
    for faults in cases {
        let mut plan = plan(Expectation::Valid);
        let first = losses(&plan, faults);
        accept_offered_blocks(&mut plan, &first);
        let mut history = FailureHistory::default();
        history.add(&plan, &first);
        assert_ne!(Summary::new(&plan, &first, &history, None).outcome, Outcome::Violation);

        let second = losses(&plan, [&["power", "clock"], &["pause"], &[]]);
        let findings = Summary::new(&plan, &second, &history, None).findings;
        assert_eq!(Vec::from_iter(findings.iter().map(|it| (it.fails(), it.runs))), [(true, 2), (false, 1)]);
        history.add(&plan, &second);
        assert_eq!(Summary::new(&plan, &first, &history, None).outcome, Outcome::Violation, "a retry is no fix");
    }
}

#[test]
fn a_finding_is_only_gone_if_another_version_has_run_without_it() {
    let mut plan = plan(Expectation::Valid);
    let mut history = FailureHistory::default();
    history.add(&plan, &failures(&plan, &[&["lost", "G0"], &["crash: a"]]));
    let past = |plan: &CampaignPlan, outcomes: &[RunStatus]| {
        let mut records = failures(plan, &[&["crash: a"]]);
        (8..).zip(outcomes).for_each(|(seed, outcome)| records.add(record(plan, seed, *outcome, "")));
        let past = Summary::new(plan, &records, &history, None).past_findings;
        Vec::from_iter(past.iter().map(|past| (past.signature.to_string(), past.is_in_this_version)))
    };
    assert_eq!(past(&plan, &[RunStatus::Valid; 2]), [("lost".into(), true)], "its symptom is no further finding");
    plan.combinations[0].version = "fixed".into();
    assert_eq!(past(&plan, &[RunStatus::Valid; 2]), [("lost".into(), false)]);
    assert_eq!(past(&plan, &[RunStatus::Unknown; 2]), [], "no run has passed");
    assert_eq!(past(&plan, &[RunStatus::Valid]), [], "a run is missing");
}

#[test]
fn only_a_block_that_names_a_regression_test_silences_it() {
    let mut plan = plan(Expectation::Valid);
    let records = losses(&plan, [&[], &[], &[]]);
    let fails = |plan: &CampaignPlan| {
        Summary::new(plan, &records, &FailureHistory::default(), None).outcome == Outcome::Violation
    };
    accept_offered_blocks(&mut plan, &records);
    assert!(!fails(&plan));
    plan.combinations[0].is_regression_test = true;
    plan.combinations[0].system = "./regressions/lost.toml".into();
    assert!(fails(&plan));
    accept_offered_blocks(&mut plan, &records);
    assert!(!fails(&plan));
    plan.combinations[0].system = "./regressions/other.toml".into();
    assert!(fails(&plan));
}

#[test]
fn a_known_crash_does_not_hide_the_expected_violation() {
    let failure = |text: &str| rashomon_verdict::Failure::new(text.to_owned().into(), text.into());
    let mut plan = plan(Expectation::Invalid);
    plan.known.blocks.push(KnownFinding {
        signature: "crash: SIGSEGV".into(),
        link: "7".into(),
        ..KnownFinding::default()
    });
    let mut records = Records::default();
    for seed in 7..10 {
        records.add(changed(record(&plan, seed, RunStatus::Invalid, ""), |run| {
            run.kind = Some("crash".into());
            run.failures = vec![failure("crash: SIGSEGV"), failure("invariant total")];
        }));
    }
    assert_eq!(Summary::new(&plan, &records, &FailureHistory::default(), None).outcome, Outcome::Passed);
}

#[test]
fn other_shards_do_not_make_up_for_invalid_responses_beside_a_known_finding() {
    let mut plan = plan(Expectation::Valid);
    plan.combinations[0].in_other_shards = 3;
    plan.known.blocks.push(KnownFinding { signature: "crash".into(), link: "7".into(), ..KnownFinding::default() });
    let mut records = Records::default();
    for seed in 7..10 {
        records.add(changed(record(&plan, seed, RunStatus::Invalid, ""), |run| {
            run.kind = Some("crash".into());
            run.trust_problems = vec![rashomon_verdict::Untrusted::InvalidResponse.because("<html>")];
        }));
    }
    assert_eq!(Summary::new(&plan, &records, &FailureHistory::default(), None).outcome, Outcome::Unknown);
}

#[test]
fn a_known_crash_is_not_the_expected_violation_either() {
    let mut plan = plan(Expectation::Invalid);
    plan.known.blocks.push(KnownFinding { signature: "crash".into(), link: "7".into(), ..KnownFinding::default() });
    let mut records = Records::default();
    for seed in 7..10 {
        records.add(changed(record(&plan, seed, RunStatus::Invalid, ""), |run| run.kind = Some("crash".into())));
    }
    assert_eq!(Summary::new(&plan, &records, &FailureHistory::default(), None).outcome, Outcome::UnexpectedPass);
}

#[test]
fn a_violation_counts_until_the_version_changes() {
    let first = plan(Expectation::Valid);
    let mut records = Records::default();
    records.add(record(&first, 7, RunStatus::Invalid, "a write was lost"));
    records.add(CampaignRun { version: "2".into(), ..record(&first, 7, RunStatus::Valid, "") });
    records.add(record(&first, 7, RunStatus::Valid, ""));
    let mut known = FailureHistory::default();
    known.add(&first, &records);

    let retry = |version: &str| {
        let mut plan = CampaignPlan { started_at: "2026-01-02T00:00:00.000Z".into(), ..first.clone() };
        (plan.combinations[0].first_seed, plan.combinations[0].version) = (100, version.into());
        let mut records = Records::default();
        for seed in 100..103 {
            records.add(CampaignRun { version: version.into(), ..record(&plan, seed, RunStatus::Valid, "") });
        }
        Summary::new(&plan, &records, &known, None)
    };
    let junit = junit(&retry(""), true).unwrap();
    assert!(junit.contains("<failure message=\"an earlier run with seed 7") && junit.contains("was lost"), "{junit}");
    assert_eq!(retry("2").outcome, Outcome::Passed);
}

#[test]
fn a_violation_of_an_earlier_version_counts_when_that_version_comes_back() {
    let mut history = FailureHistory::default();
    let mut outcome = |version: &str, checksum, status| {
        let mut plan = plan(Expectation::Valid);
        plan.combinations[0].version = version.into();
        let mut records = Records::default();
        for seed in 7..10 {
            let mut run = record(&plan, seed, status, "");
            run.loaded.files.insert("./server".into(), FileContent::Checksum(checksum));
            records.add(run);
        }
        history.add(&plan, &records);
        Summary::new(&plan, &records, &history, None).outcome
    };
    for status in [RunStatus::Invalid, RunStatus::Valid] {
        for (version, checksum) in [("1", 1), ("1", 2), ("2", 1)] {
            assert_eq!(outcome(version, checksum, status), Outcome::Violation);
        }
    }
    assert_eq!(outcome("2", 2, RunStatus::Valid), Outcome::Passed);
}

#[test]
fn a_file_that_keeps_changing_does_not_hide_an_earlier_violation() {
    let plan = plan(Expectation::Valid);
    let records = |status, content| {
        let mut records = Records::default();
        for seed in 7..10 {
            let mut run = record(&plan, seed, status, "");
            run.loaded.files.insert("./state".into(), content);
            records.add(run);
        }
        records
    };
    let mut history = FailureHistory::default();
    history.add(&plan, &records(RunStatus::Invalid, FileContent::Changing));
    let retry = records(RunStatus::Valid, FileContent::Checksum(1));
    assert_eq!(Summary::new(&plan, &retry, &history, None).outcome, Outcome::Violation);
}

#[test]
fn a_cluster_that_does_not_recover_is_not_the_expected_violation() {
    let plan = plan(Expectation::Invalid);
    let mut records = Records::default();
    for seed in 7..10 {
        records.add(changed(record(&plan, seed, RunStatus::Invalid, ""), |run| {
            run.kind = Some(KnownKind::NO_RECOVERY.into())
        }));
    }
    assert_eq!(Summary::new(&plan, &records, &FailureHistory::default(), None).outcome, Outcome::Error);
}

#[test]
fn a_huge_matrix_is_rejected_before_it_is_built() {
    let lists: String = ('a'..='z').map(|name| format!("{name} = [1, 2, 3, 4, 5, 6, 7, 8], ")).collect();
    for (line, problem) in [
        (format!("set = {{ {lists} last = 1 }}"), "more than 10000 combinations"),
        (format!("count = {}", i64::MAX), "count must be at most"),
    ] {
        let file = CampaignFile::parse(&format!("[[runs]]\nsystem = 'a'\n{line}"), "a.toml", 1);
        assert!(file.unwrap_err().to_string().contains(problem), "{line}");
    }
    assert!("1/9000000000".parse::<Shard>().is_err());
}

#[test]
fn text_from_servers_is_escaped_in_each_format() {
    let text = "lost\n::error::<script> | http://example.com \u{1b}[2J\u{ffff}";
    let summary = summary(Expectation::Valid, &[RunStatus::Invalid; 3], text);
    let annotations = annotations(&summary);
    assert!(annotations.starts_with("::error title=redis%3A violation::lost%0A"), "{annotations}");
    assert_eq!(annotations.lines().count(), 1, "{annotations}");
    for (format, text) in [("Markdown", markdown(&summary)), ("JUnit", junit(&summary, true).unwrap())] {
        assert!(text.contains("&lt;script&gt;") && !text.contains("<script>"), "{format}: {text}");
        assert!(!text.contains('\u{1b}'), "{format}: {text}");
    }
    assert!(!junit(&summary, true).unwrap().contains('\u{ffff}'), "XML does not allow it");
    assert!(!markdown(&summary).contains("http://"), "no link");
    let page = crate::page(&summary, &Records::default(), &FailureHistory::default());
    assert!(page.contains("&lt;script&gt; |") && !page.contains("<script> |"), "{page}");
}

#[test]
fn the_page_shows_the_share_of_writes_that_settings_lose() {
    let plan = plan(Expectation::Any);
    let mut records = Records::default();
    let lost = |lost| Some(LostWrites { lost, acknowledged: 1_000 });
    records.add(changed(record(&plan, 7, RunStatus::Invalid, ""), |run| run.lost_writes = lost(1_000)));
    records.add(changed(record(&plan, 8, RunStatus::Valid, ""), |run| run.lost_writes = lost(0)));
    let known = FailureHistory::default();
    let page = crate::page(&Summary::new(&plan, &records, &known, None), &records, &known);
    assert!(page.contains("50 %</strong> of writes lost") || page.contains("50 % of writes lost"), "{page}");
    assert!(page.contains("1,000 of 2,000"), "{page}");
}

#[test]
fn runs_without_a_verdict_are_tried_again() {
    let plan = plan(Expectation::Valid);
    let line = |seed, outcome| serde_json::to_string(&record(&plan, seed, outcome, "")).unwrap();
    let complete = format!("{}\n{}\nnonsense\n", line(7, RunStatus::Valid), line(8, RunStatus::Error));
    let (mut records, length) = Records::read(format!("{complete}{}", line(9, RunStatus::Valid)).as_bytes());
    let mut timed = plan.clone();
    timed.combinations[0].is_timed = true;
    records.forget_errors(&timed);
    assert_eq!(records.of(&plan.combinations[0]).count(), 2);
    records.forget_errors(&plan);
    let seeds: Vec<u64> = records.of(&plan.combinations[0]).map(|run| run.seed).collect();
    assert_eq!((seeds, length), (vec![7], complete.len()));
}

#[test]
fn shards_have_the_same_size_and_together_all_runs() {
    let text = "[[runs]]\nsystem = ['a', 'b', 'c']\nsimulate = true\n[[runs]]\nsystem = ['a', 'b']\ncount = 7";
    let file = CampaignFile::parse(text, "nightly.toml", 3).unwrap();
    let whole = CampaignPlan { combinations: file.combinations, ..plan(Expectation::Valid) };
    let runs = |plan: &CampaignPlan| -> Vec<(String, u64)> {
        let of = |combination: &crate::Combination| {
            let id = combination.id.clone();
            combination.remaining_seeds([].into()).map(move |seed| (id.clone(), seed)).collect::<Vec<_>>()
        };
        plan.combinations.iter().flat_map(of).collect()
    };
    for count in 1..=20 {
        let shards: Vec<CampaignPlan> = Shard::new(1, count)
            .unwrap()
            .all()
            .map(|shard| CampaignPlan { shard: Some(shard), ..whole.clone() }.own())
            .collect();
        let mut together: Vec<_> = shards.iter().flat_map(runs).collect();
        together.sort();
        let mut all = runs(&whole);
        all.sort();
        assert_eq!(together, all, "{count} shards");
        for is_simulated in [true, false] {
            let size = |plan: &CampaignPlan| -> u64 {
                let combinations = plan.combinations.iter();
                combinations.filter(|one| one.is_simulated() == is_simulated).map(|one| one.count).sum()
            };
            let sizes = || shards.iter().map(size);
            assert!(sizes().max().unwrap() - sizes().min().unwrap() <= 1, "{count} shards: {:?}", sizes());
        }
    }
}

#[test]
fn the_shard_of_a_job_is_found_in_the_variables_of_its_scheduler() {
    let detect = |variables: &str| {
        let find = |name: &str| {
            variables.split(' ').find_map(|pair| Some(pair.strip_prefix(name)?.strip_prefix('=')?.replace('_', " ")))
        };
        match detect_shard(find) {
            Ok(found) => found.map_or("all".into(), |(shard, _)| String::from(shard)),
            Err(error) => error.to_string(),
        }
    };
    let slurm = |id, first, last, step, count| {
        detect(&format!(
            "SLURM_ARRAY_TASK_ID={id} SLURM_ARRAY_TASK_MIN={first} SLURM_ARRAY_TASK_MAX={last} \
             SLURM_ARRAY_TASK_STEP={step} SLURM_ARRAY_TASK_COUNT={count}"
        ))
    };
    assert_eq!(detect("HOME=/root"), "all");
    assert_eq!(slurm(0, 0, 9, 1, 10), "1/10");
    assert_eq!(slurm(7, 1, 9, 2, 5), "4/5");
    assert!(slurm(5, 1, 5, 1, 3).contains("gaps"), "--array=1,2,5");
    assert!(detect("SLURM_ARRAY_TASK_ID=1").contains("SLURM_ARRAY_TASK_COUNT is not"));
    assert_eq!(detect("JOB_COMPLETION_INDEX=3 JOB_COMPLETIONS=4"), "4/4");
    assert!(detect("JOB_COMPLETION_INDEX=3").contains("JOB_COMPLETIONS is not"));
    assert!(detect("JOB_COMPLETION_INDEX=4 JOB_COMPLETIONS=4").contains("is not the number of a shard"));
    assert_eq!(detect("CI_JOB_NAME=test_2/3 CI_NODE_INDEX=2 CI_NODE_TOTAL=3"), "2/3");
    assert_eq!(detect("CI_JOB_NAME=test:_[redis] CI_NODE_INDEX=2 CI_NODE_TOTAL=3"), "all", "a matrix");
    assert_eq!(detect("CI_JOB_NAME=test CI_NODE_TOTAL=1"), "all");
    assert_eq!(detect("CIRCLE_NODE_INDEX=0 CIRCLE_NODE_TOTAL=3"), "1/3");
    assert_eq!(detect("BUILDKITE_PARALLEL_JOB=1 BUILDKITE_PARALLEL_JOB_COUNT=3"), "2/3");
    let seed = |value: &str| group_seed(|name| (name == "CIRCLE_WORKFLOW_ID").then(|| value.to_owned()));
    assert_eq!(seed("81"), Some(81));
    assert!(seed("a-b") != seed("a-c") && seed("").is_none());
}

#[test]
fn a_shard_does_not_fail_for_a_violation_that_other_shards_may_find() {
    let whole = plan(Expectation::Invalid);
    let shard = CampaignPlan { shard: Shard::new(1, 3), ..whole.clone() }.own();
    let mut records = Records::default();
    records.add(record(&whole, 7, RunStatus::Valid, ""));
    let outcome = |plan: &CampaignPlan| Summary::new(plan, &records, &FailureHistory::default(), None).outcome;
    assert_eq!(outcome(&shard), Outcome::Passed);
    assert_eq!(outcome(&whole), Outcome::Error);
    assert!(!records.lacks(&record(&whole, 7, RunStatus::Unknown, "")));
    assert!(
        records.lacks(&record(&whole, 7, RunStatus::Invalid, "")),
        "a violation counts, whatever else was recorded"
    );
}

#[test]
fn defaults_do_not_silence_a_regression_test() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("kept.toml"), "regression = 'set: lost elements'").unwrap();
    let parse = |systems: &str| {
        let text = format!("[defaults]\nexpect = 'any'\nset.appendfsync = 'always'\n[[runs]]\nsystem = {systems}");
        CampaignFile::parse(&text, folder.path().join("nightly.toml").to_str().unwrap(), 7)
    };
    let test = &parse("'kept.toml'").unwrap().combinations[0];
    assert_eq!((test.expect, test.options.len()), (Expectation::Valid, 0));
    assert!(parse("['kept.toml', 'redis']").unwrap_err().to_string().contains("their own block"));
}

#[test]
fn a_continued_search_does_not_return_to_skipped_seeds() {
    for (skips_seeds, expected) in [(false, vec![0, 2, 3]), (true, vec![2, 3])] {
        let redis = crate::Combination::new("redis".into(), Vec::new(), 0);
        let combination = crate::Combination { first_seed: u64::MAX, count: 5, skips_seeds, ..redis };
        assert_eq!(Vec::from_iter(combination.remaining_seeds([u64::MAX, 1].into())), expected);
    }
}

#[test]
fn a_summary_of_version_3_opens_whole() {
    let saved: serde_json::Value = serde_json::from_str(include_str!("../tests/summary-3.json")).unwrap();
    let summary: Summary = serde_json::from_value(saved.clone()).unwrap();
    assert_eq!(serde_json::to_value(&summary).unwrap(), saved);
}

/// One run for each signature with its cause. An empty cause is not known.
fn with_causes(plan: &CampaignPlan, runs: [(&str, &str); 3]) -> Records {
    let mut records = Records::default();
    for (seed, (signature, cause)) in (7..).zip(runs) {
        let cause = (!cause.is_empty()).then(|| Signature::new(cause));
        let mut run = record(plan, seed, RunStatus::Invalid, "");
        run.record.failures = vec![Failure { cause, ..Failure::new(Signature::new(signature), String::new()) }];
        records.add(run);
    }
    records
}

#[test]
fn the_block_of_a_finding_covers_all_symptoms_of_its_cause_and_no_other_cause() {
    const LOST: &str = "set: lost elements";
    const STALE: &str = "linearizability: stale read";
    let summary =
        |plan: &CampaignPlan, runs| Summary::new(plan, &with_causes(plan, runs), &FailureHistory::default(), None);
    let mut plan = plan(Expectation::Valid);
    assert_eq!(summary(&plan, [(LOST, "loss: a"), (STALE, "loss: a"), (LOST, "loss: a")]).findings.len(), 1);
    for cause in ["loss: a", ""] {
        let records = with_causes(&plan, [(LOST, cause); 3]);
        accept_offered_blocks(&mut plan, &records);
        assert_eq!(summary(&plan, [(LOST, cause); 3]).outcome, Outcome::Passed);
        assert_eq!(summary(&plan, [(STALE, cause); 3]).outcome == Outcome::Passed, !cause.is_empty());
        assert_eq!(summary(&plan, [(LOST, "loss: b"); 3]).outcome, Outcome::Violation);
        plan.known = KnownFindings::default();
    }
}

#[test]
fn an_exact_signature_with_several_causes_is_no_pass() {
    const LOST: &str = "set: lost elements";
    let mut plan = plan(Expectation::Valid);
    let one = with_causes(&plan, [(LOST, "loss: a"); 3]);
    let several = with_causes(&plan, [(LOST, "loss: a"), (LOST, "loss: b"), (LOST, "")]);
    let old_id = plan.combinations[0].finding_id(&Signature::new(LOST));
    let mut summary = |blocks: &str, records| {
        plan.known = crate::parse_known(blocks, "known.toml").unwrap();
        Summary::new(&plan, records, &FailureHistory::default(), None)
    };
    for name in [format!("id = '{old_id}'"), format!("signature = '{LOST}'")] {
        let block = format!("[[known]]\n{name}\nlink = '7'");
        assert_eq!(summary(&block, &one).outcome, Outcome::Passed);
        let ambiguous = summary(&block, &several);
        assert_eq!(ambiguous.outcome, Outcome::Unknown);
        let narrower = ambiguous.findings.iter().filter(|it| it.needs_own_block).map(CampaignFinding::known_block);
        assert_eq!(summary(&Vec::from_iter(narrower).join("\n"), &several).outcome, Outcome::Passed);
    }
    assert_eq!(summary("[[known]]\nsignature = 'set: lost*'\nlink = '7'", &several).outcome, Outcome::Passed);
}
