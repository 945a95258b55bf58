"""Runs a swarm with a budget of CPU time, and reads the results of its runs."""

import collections
import contextlib
import functools
import gzip
import json
import os
import re
import shlex
import shutil
import signal
import subprocess
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
RASHOMON = Path(os.environ.get("RASHOMON", ROOT / "target/release/rashomon")).resolve()
POLL_INTERVAL_S = 0.5

# `result_s` is when the fault was confirmed, or had failed.
Fault = collections.namedtuple("Fault", "detail nodes begin_s result_s")


def read_text(path):
    """Large files are compressed."""
    content = path.read_bytes()
    return (gzip.decompress(content) if path.suffix == ".gz" else content).decode(errors="replace")


class Run:
    """A line of runs.jsonl of the swarm in `out`, with the further field `cpu_s`."""

    def __init__(self, record, out):
        self.record = record
        self.out = out
        self.signatures = [failure["signature"] for failure in record.get("failures", [])]

    def had(self, *kinds):
        return any(self.record.get("faults", {}).get(kind, {}).get("confirmed") for kind in kinds)

    def had_disk_errors(self):
        """They need not be confirmed: failing syncs end with a power loss, even if the server never syncs."""
        return "disk" in self.record.get("faults", {}) and any("slower" not in fault.detail for fault in self.faults("disk"))

    def setting(self, name):
        """None if the setting has its default."""
        return dict(setting.split("=", 1) for setting in self.record["settings"]).get(name)

    @functools.cached_property
    def folder(self):
        """A swarm keeps the files of only a few runs. The others are repeated."""
        kept = self.record["folder"] and next(self.out.glob(f"campaigns/*/latest/{self.record['folder']}"), None)
        if kept:
            return kept
        out = self.out / "repeated" / str(self.record["seed"])
        if not (out / "latest/verdict.json").exists():
            _, *arguments = shlex.split(self.record["command"])
            subprocess.run([RASHOMON, *arguments, "--quiet", "--out", out], cwd=ROOT, stdout=subprocess.DEVNULL)
        failures = json.loads(read_text(out / "latest/verdict.json"))["failures"]
        if [failure["signature"] for failure in failures] != self.signatures:
            raise SystemExit(f"`{self.record['command']}` did not repeat its failures; if Rashomon has changed, use another --out")
        return out / "latest"

    @property
    def logs(self):
        return [read_text(path) for path in self.folder.glob("nodes/*/node.log*")]

    @property
    def anomalies(self):
        return json.loads(read_text(self.folder / "verdict.json"))["anomalies"]

    @property
    def explanations(self):
        return "\n".join(anomaly["explanation"] for anomaly in self.anomalies)

    def logged(self, pattern):
        return any(re.search(pattern, log) for log in self.logs)

    def faults(self, *kinds):
        events = collections.defaultdict(list)
        for line in read_text(next(self.folder.glob("history.jsonl*"))).splitlines():
            if '"nemesis"' in line and (event := json.loads(line))["f"] in kinds:
                events[event["fault"]].append(event)
        return [
            Fault(begin["detail"], set(begin.get("targets", {}).get("nodes", [])), begin["time"] / 1e9, later[0]["time"] / 1e9)
            for begin, *later in events.values()
            if later
        ]


def cpu_seconds(pid):
    """The CPU time of a process and of its finished descendants. For a swarm, those are its finished runs with their servers."""
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    utime_to_cstime = fields[11:15]
    return sum(map(int, utime_to_cstime)) / os.sysconf("SC_CLK_TCK")


def total_cpu_seconds(pid):
    """The same, with the descendants that still run."""
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        children = " ".join(path.read_text() for path in Path(f"/proc/{pid}").glob("task/*/children"))
        return cpu_seconds(pid) + sum(map(total_cpu_seconds, children.split()))
    return 0


def has_ended(pid):
    """Unlike `Popen.poll`, this leaves the process in /proc."""
    return os.waitid(os.P_PID, pid, os.WEXITED | os.WNOHANG | os.WNOWAIT) is not None


def follow_records(pid, out, budget_s):
    """Yields the record of each run that ends within the budget."""
    offset = 0
    is_last_poll = False
    while not is_last_poll:
        time.sleep(POLL_INTERVAL_S)
        is_last_poll = has_ended(pid) or total_cpu_seconds(pid) > budget_s
        for path in out.glob("campaigns/*/latest/runs.jsonl"):
            with path.open("rb") as file:
                file.seek(offset)
                lines = [line for line in file if line.endswith(b"\n")]
            offset += sum(map(len, lines))
            if (cpu_s := cpu_seconds(pid)) <= budget_s:
                yield from ({**record, "cpu_s": cpu_s} for record in map(json.loads, lines) if "seed" in record)


def swarm(arguments, out, budget_s, is_last):
    """Runs `rashomon test ARGUMENTS` until the budget is used up, or `is_last(run)`. Returns the records and the CPU time."""
    shutil.rmtree(out, ignore_errors=True)
    out.mkdir(parents=True)
    command = [RASHOMON, "test", *arguments, "--keep-going", "--for", "24h", "--no-shard", "--shrink-time", "0s", "--out", out]
    if "--simulate" in arguments:
        command += ["--threads", "1"]
    records = []
    with (out / "output.txt").open("w") as output, subprocess.Popen(command, cwd=ROOT, stdout=output, stderr=output) as process:
        try:
            for record in follow_records(process.pid, out, budget_s):
                records.append(record)
                if is_last(Run(record, out)):
                    break
            if has_ended(process.pid) and all(record["outcome"] == "error" for record in records):
                raise SystemExit(f"no run has a verdict: see {out / 'output.txt'}")
            return {"records": records, "cpu_s": min(budget_s, total_cpu_seconds(process.pid))}
        finally:
            process.send_signal(signal.SIGINT)
