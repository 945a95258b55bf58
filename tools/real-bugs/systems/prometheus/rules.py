"""The promises of Prometheus about which samples a query returns. The server checks their values."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import chain, islice

import rashomon
from history import History, Request, Sample, selects

MAX_VIOLATIONS = 5


def history_of(checkpoint: rashomon.Checkpoint) -> History:
    # `checkpoint.operations()` has neither the invocations nor the faults.
    return History(checkpoint._history)


def describe(query: Request, series: int, time: int) -> str:
    return f"series {series} at {time}, in the {query.value['source']} query of event {query.end}"


def times_of(query: Request, series: int) -> list[int]:
    times: list[int] = query.result["times"].get(str(series), [])
    return times


def find_proof(history: History, query: Request, series: int, time: int, sample: Sample) -> str | None:
    """Says why the query must return this sample. The manual only promises that blocks survive a power loss."""
    if any(erasure.begin < query.end for erasure in sample.erasures) or (
        sample.is_late and not query.result["covers_late"]
    ):
        return None
    if query.result["retained"] and time < history.newest_time(query.end) - query.result["retained"]:
        return None
    for commit in sample.commits:
        if commit.end < query.begin and not history.has_outage(commit.begin, query.end):
            return f"event {commit.end} has committed it"
    if sample.is_late and not sample.commits:
        return None
    for earlier in history.queries:
        if earlier.end < query.begin and earlier.value["source"] == "live" and time in times_of(earlier, series):
            if not history.has_outage(earlier.begin, query.end):
                return f"event {earlier.end} has returned it"
            if time < earlier.result["persisted"] and not (sample.is_late and query.result["allows_disorder"]):
                return f"it was in a block at event {earlier.end}"
    return None


def missing_samples(history: History) -> Iterator[str]:
    # A sample that may be missing only needs another look after a query has returned it.
    excused: set[tuple[int, int]] = set()
    for query in history.queries:
        if not query.result["is_complete"]:
            continue
        start, end = query.value["from"], query.value["to"]
        for series in query.value["series"] or list(history.samples):
            samples, found = history.samples[series], times_of(query, series)
            if excused:
                excused.difference_update((series, time) for time in found)
            for time in sorted({time for time in samples if start <= time <= end}.difference(found)):
                sample = samples[time]
                if sample.attempts[0].begin > query.begin or (series, time) in excused:
                    continue
                if proof := find_proof(history, query, series, time, sample):
                    kind = "late sample" if sample.is_late else "sample"
                    yield f"a {kind} is missing, although {proof}: {describe(query, series, time)}"
                elif query.result["covers_late"] and all(attempt.end < query.begin for attempt in sample.attempts):
                    excused.add((series, time))


def unexpected_samples(history: History) -> Iterator[str]:
    for query in history.queries:
        for name, times in query.result["times"].items():
            samples = history.samples[int(name)]
            for time in times:
                sample = samples.get(time)
                if not sample or sample.attempts[0].begin > query.end:
                    yield f"a sample was never committed: {describe(query, int(name), time)}"
                    continue
                for erasure in sample.erasures:
                    if must_hide(history, erasure, sample, query):
                        yield f"event {erasure.end} has deleted a sample: {describe(query, int(name), time)}"


def must_hide(history: History, erasure: Request, sample: Sample, query: Request) -> bool:
    if not erasure.result or erasure.end > query.begin or (sample.is_late and not erasure.result["covers_late"]):
        return False
    # A commit that has failed or was refused may be in the log, and only appear after the next start.
    attempts = [attempt for attempt in sample.attempts if attempt.begin < query.end]
    is_stored_before = all(attempt.end < erasure.begin and attempt in sample.commits for attempt in attempts)
    return is_stored_before and not history.has_outage(attempts[0].begin, query.end)


def broken_isolation(history: History) -> Iterator[str]:
    commits = [commit for commit in history.commits if commit.result]
    for query in history.queries:
        if not query.result["opened_us"]:
            continue
        for commit in commits:
            if commit.end < query.begin or commit.begin > query.end:
                continue
            visible, hidden = [], []
            for series, time in commit.value["points"]:
                sample = history.samples[series].get(time)
                if sample and sample.commits == sample.attempts == [commit] and is_isolated(sample, query):
                    if time in times_of(query, series):
                        visible.append((series, time))
                    elif selects(query.value, series, time) and not sample.erasures:
                        hidden.append((series, time))
            if visible and commit.result["commit_us"] > query.result["opened_us"]:
                yield f"a querier sees the later commit of event {commit.end}: {describe(query, *visible[0])}"
            elif visible and hidden and not commit.result["had_rivals"]:
                yield f"the commit of event {commit.end} is visible, except for {describe(query, *hidden[0])}"


def is_isolated(sample: Sample, query: Request) -> bool:
    """Isolation only covers the samples that are in order."""
    return not (sample.is_late and query.result["allows_disorder"])


# Each invariant costs a process, so there are only two.
@rashomon.invariant("committed samples stay")
def committed_samples_stay(checkpoint: rashomon.Checkpoint) -> list[str]:
    return list(islice(missing_samples(history_of(checkpoint)), MAX_VIOLATIONS))


@rashomon.invariant("deleted and uncommitted samples are absent")
def others_are_absent(checkpoint: rashomon.Checkpoint) -> list[str]:
    history = history_of(checkpoint)
    return list(islice(chain(unexpected_samples(history), broken_isolation(history)), MAX_VIOLATIONS))


rashomon.main()
