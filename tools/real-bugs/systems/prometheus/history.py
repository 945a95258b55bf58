"""What the history says about each sample. All moments are positions in the history."""

from __future__ import annotations

import json
from bisect import bisect_right
from collections import defaultdict
from math import inf
from typing import Any, NamedTuple


class Request(NamedTuple):
    f: str
    value: Any
    #: None unless it has succeeded.
    result: Any
    begin: int
    #: A request that has timed out may still take effect at any moment.
    end: float


class Sample:
    def __init__(self) -> None:
        #: The commits that may have stored it, and those that certainly have.
        self.attempts: list[Request] = []
        self.commits: list[Request] = []
        self.erasures: list[Request] = []
        #: Whether a newer sample may have arrived first.
        self.is_late = False


def selects(selection: dict[str, Any], series: int, time: int) -> bool:
    return bool(
        selection["from"] <= time <= selection["to"] and (not selection["series"] or series in selection["series"])
    )


class History:
    def __init__(self, path: str) -> None:
        self.requests: list[Request] = []
        #: The first and the last moment of each power loss, by its number.
        self.outages: dict[int, tuple[int, float]] = {}
        self.read_events(path)
        self.commits = [request for request in self.requests if request.f == "commit" and not request.value["rollback"]]
        self.queries = [request for request in self.requests if request.f == "query" and request.result]
        self.begins = [commit.begin for commit in self.commits]
        self.newest_times = [-1]
        for commit in self.commits:
            self.newest_times.append(max(self.newest_times[-1], commit.value["points"][-1][1]))
        self.samples: dict[int, dict[int, Sample]] = defaultdict(dict)
        for commit in self.commits:
            self.add_commit(commit)
        for request in self.requests:
            if request.f == "erase":
                self.add_erasure(request)

    def read_events(self, path: str) -> None:
        running: dict[int, Request] = {}
        with open(path, encoding="utf-8") as lines:
            events = [json.loads(line) for line in lines if line.endswith("\n")]
        for moment, event in enumerate(events):
            if event["process"] == "nemesis":
                self.add_fault_event(event, moment)
            elif event["type"] == "invoke":
                running[event["process"]] = Request(event["f"], event["value"], None, moment, inf)
            else:
                request = running.pop(event["process"])
                if event["type"] != "fail":
                    end = inf if event.get("error", "").startswith("timeout") else moment
                    self.requests.append(request._replace(result=event.get("result"), end=end))
        self.requests += running.values()
        self.requests.sort(key=lambda request: request.begin)

    def add_fault_event(self, event: dict[str, Any], moment: int) -> None:
        # A disk fault with failing syncs ends with a power loss.
        has_failing_syncs = event["f"] == "disk" and event.get("detail", "").startswith(
            ("syncs fail", "one sync fails")
        )
        if event["phase"] == "begin" and (event["f"] == "power" or has_failing_syncs):
            self.outages[event["fault"]] = (moment, inf)
        elif event["phase"] == "end" and event["fault"] in self.outages:
            self.outages[event["fault"]] = (self.outages[event["fault"]][0], moment)

    def newest_time(self, moment: float) -> int:
        """The time of the newest sample that was sent before this moment."""
        return self.newest_times[bisect_right(self.begins, moment)]

    def has_outage(self, begin: float, end: float) -> bool:
        return any(first < end and begin < last for first, last in self.outages.values())

    def add_commit(self, commit: Request) -> None:
        newest_before = self.newest_time(commit.begin - 1)
        was_passed = self.newest_time(commit.end) > commit.value["points"][-1][1]
        for index, (series, time) in enumerate(commit.value["points"]):
            if commit.result and index in commit.result["rejected"]:
                continue
            sample = self.samples[series].setdefault(time, Sample())
            sample.attempts.append(commit)
            sample.is_late |= was_passed or time <= newest_before
            if commit.result and index not in commit.result["overtaken"]:
                sample.commits.append(commit)

    def add_erasure(self, erasure: Request) -> None:
        for series in erasure.value["series"]:
            for time, sample in self.samples[series].items():
                # A tombstone also hides late samples that arrive after it.
                if selects(erasure.value, series, time) and (sample.is_late or sample.attempts[0].begin < erasure.end):
                    sample.erasures.append(erasure)
