"""Tests of the benchmark. RASHOMON is the path of the binary."""

import os
import re
import shlex
import subprocess
import tempfile
import unittest
from pathlib import Path

from cases import BLIND_SYSTEMS, FOLDER, PLANTED_SYSTEMS, RACES, REAL_SYSTEMS, ROOT, catalog
from runs import Run
from tries import CONDITIONS, Result

RASHOMON = Path(os.environ["RASHOMON"]).resolve()
CATALOG = catalog(RASHOMON)
REQUIRED_FIELDS = {"id", "about", "source", "signature"}
OPTIONAL_FIELDS = {"fixed", "condition", "hints", "script", "proven"}
RESTART = "[INFO]  raft: entering follower state\n" * 200


class Lists(unittest.TestCase):
    def test_real_bugs_are_complete(self):
        ids = [bug["id"] for system in REAL_SYSTEMS.values() for bug in system["bug"]]
        self.assertCountEqual(ids, set(ids))
        for system in REAL_SYSTEMS.values():
            for bug in system["bug"]:
                with self.subTest(bug["id"]):
                    self.check_bug(bug, system)

    def check_bug(self, bug, system):
        assert REQUIRED_FIELDS <= set(bug) <= REQUIRED_FIELDS | OPTIONAL_FIELDS, "missing or unknown fields"
        assert ("hints" in bug) != ("script" in bug), "needs either hints or a script"
        assert "fixed" not in bug or "control" in system, "is fixed, but has no control"
        assert "condition" not in bug or bug["condition"] in CONDITIONS, "unknown condition"
        assert f"[{bug['id']}]" in (ROOT / "docs/evidence/bugs.md").read_text(), "not in the published table"
        re.compile(bug["signature"])
        for word in shlex.split(bug.get("hints") or bug["script"]):
            assert "/" not in word or (ROOT / word).exists(), f"{word} does not exist"

    def test_blind_bugs_have_rules(self):
        rules = (ROOT / "tools/real-bugs/blind-test.md").read_text()
        for system in BLIND_SYSTEMS.values():
            for bug in system["bug"]:
                self.assertIn(f"[{bug['id']}]", rules)
                self.assertIn(bug["condition"], CONDITIONS)
                re.compile(bug["signature"])

    def test_each_search_of_depth_ends_at_one_bug(self):
        self.assertEqual([(len(case.targets), case.tries) for case in CATALOG["depth"]], [(1, 3)] * 3)

    def test_planted_bugs_exist(self):
        for name, system in PLANTED_SYSTEMS.items():
            for bug in system["bugs"]:
                self.assertEqual(CATALOG[f"sim-{bug}"][0].arguments[0], name)

    def test_racy_functions_exist(self):
        for race in RACES.values():
            source = (FOLDER / "races" / race["file"]).read_text()
            for function in race["functions"]:
                self.assertIn(f"{function}(", source)

    def test_descriptions_are_valid(self):
        suites = ["real", "blind", "second-blind", "hunt", "races", *PLANTED_SYSTEMS]
        searched = {case.arguments[0] for suite in suites for case in CATALOG[suite]}
        wrappers = {str(path.relative_to(ROOT)) for path in ROOT.glob("tools/real-bugs/systems/*.toml")}
        for system in searched | wrappers:
            with tempfile.TemporaryDirectory() as folder:
                campaign = Path(folder, "campaign.toml")
                campaign.write_text(f"[[runs]]\nsystem = '{ROOT / system if '/' in system else system}'\n")
                subprocess.run([RASHOMON, "campaign", campaign, "--dry-run"], cwd=folder, stdout=subprocess.DEVNULL, check=True)

    def test_quick_takes_at_most_25_minutes(self):
        self.assertLessEqual(sum(case.budget_s for case in CATALOG["quick"]), 25 * 60)


def is_found(bug, signature, outcome="invalid", log=""):
    """Classifies a run that had one kill."""
    record = {
        "outcome": outcome,
        "failures": [{"signature": signature}],
        "faults": {"kill": {"confirmed": 1}},
        "settings": ["nodes=3"],
        "folder": "run",
        "seed": 1,
        "cpu_s": 1,
    }
    result = Result(CATALOG[bug][0], "current")
    with tempfile.TemporaryDirectory() as out:
        node = Path(out, "campaigns/search/latest/run/nodes/n1")
        node.mkdir(parents=True)
        (node / "node.log").write_text(log)
        result.add(Run(record, Path(out), RASHOMON))
    return bug in result.found


class Classification(unittest.TestCase):
    def test_only_invalid_runs_count(self):
        for outcome in ("invalid", "unknown", "error"):
            self.assertEqual(is_found("RC-01", "liveness: no recovery", outcome), outcome == "invalid")

    def test_replaced_entries_have_several_signatures(self):
        self.assertTrue(is_found("pysyncobj-202", "list-append: lost elements"))
        self.assertTrue(is_found("pysyncobj-202", "unacknowledged write: linearizability: stale read"))
        self.assertFalse(is_found("pysyncobj-202", "liveness: no recovery"))

    def test_a_restart_does_not_hide_a_stuck_transfer(self):
        lines = [f"2027/01/01 12:00:{second:02} commit: leadership transfer in progress\n" for second in range(60)]
        self.assertTrue(is_found("hashicorp-raft-696", "liveness: failing writes", log="".join(lines) + RESTART))
        self.assertFalse(is_found("hashicorp-raft-696", "liveness: failing writes", log=RESTART.join(lines)))

    def test_a_restart_does_not_hide_a_snapshot_loop(self):
        attempt = "creating new snapshot: path=snapshots/3-{}-1.tmp\nInstalled remote snapshot\nprevious log term mis-match\n"
        loop = attempt.format(7) * 50
        progress = "".join(map(attempt.format, range(50)))
        self.assertTrue(is_found("hashicorp-raft-697", "liveness: stalled reads", log=loop + RESTART))
        self.assertFalse(is_found("hashicorp-raft-697", "liveness: stalled reads", log=progress))

    def test_two_snapshot_loops_are_distinguished(self):
        loop = "creating new snapshot: path=snapshots/3-7-1.tmp\nInstalled remote snapshot\nfailed to get previous log\n" * 50
        self.assertTrue(is_found("hashicorp-raft-snapshot-boundary", "liveness: livelocked majority", log=loop))
        self.assertFalse(is_found("hashicorp-raft-697", "liveness: livelocked majority", log=loop))

    def test_only_the_same_rejected_chunk_is_a_loop(self):
        line = "error sending InstallSnapshot RPC to target error=snapshot segment id mismatch, expect: 2-1-9+0, got: 2-1-9+{}\n"
        self.assertTrue(is_found("openraft-1113", "liveness: stalled majority", log=line.format(100) * 20))
        self.assertFalse(is_found("openraft-1113", "liveness: stalled majority", log="".join(map(line.format, range(50)))))

    def test_a_download_that_resumes_is_no_find(self):
        retry = "Register DownloadingSnapshot failed: interrupted by retry installling request.\n"
        self.assertTrue(is_found("jraft-605", "liveness: stalled majority", log=retry))
        for recovery in ("onSnapshotLoadDone\n", "--- start 2 of n1 ---\n"):
            self.assertFalse(is_found("jraft-605", "liveness: stalled majority", log=retry + recovery))


class Command(unittest.TestCase):
    def expect(self, arguments, exit_code, text):
        with tempfile.TemporaryDirectory() as out:
            process = subprocess.run([FOLDER / "run", *arguments, "--seed", "1", "--out", out], capture_output=True, text=True)
        self.assertIn(text, process.stdout, process.stderr)
        self.assertEqual(process.returncode, exit_code)

    def test_two_binaries_are_compared(self):
        self.expect(["sim-RR-02", "--baseline", RASHOMON], 0, "baseline: 1 of 1 possible finds")

    def test_a_finding_in_a_control_is_an_error(self):
        self.expect(["sim-raft-control", "--test-args=--bug RR-02"], 1, "a control has a finding")

    def test_a_search_that_does_not_start_is_an_error(self):
        self.expect(["sim-RR-02", "--test-args=--no-such-option"], 1, "gave up")


unittest.main()
