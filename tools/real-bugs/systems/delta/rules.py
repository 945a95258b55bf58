"""The promises of https://delta-io.github.io/delta-rs/how-delta-lake-works/delta-lake-acid-transactions/."""

from collections import Counter
from collections.abc import Iterator
from typing import Any

import rashomon
from rashomon import Checkpoint

Json = dict[str, Any]
Rows = list[list[Any]]

READS = {"version", "read"}
WRITES = {"batch", "change", "maintain"}
ADDITIONS = {"insert", "update_postimage"}


def audit() -> Json:
    status, body = rashomon.http("POST", "/audit", ok=(200, 500))
    assert status == 200, f"the table can't be read: {body}"
    return dict(body)


def apply(job: Json, rows: Rows, versions: list[Rows]) -> Rows:
    """What `write` in server.py does to these rows, if nothing else runs."""
    group = job.get("group")
    inside = [row for row in rows if row[1] == group]
    outside = [row for row in rows if row[1] != group]
    match job["kind"]:
        case "append" | "batch":
            inside += [[job["id"], group, 1], [job["id"], group, 2]]
        case "overwrite":
            inside = [[job["id"], group, 1], [job["id"], group, 2]]
        case "delete":
            inside = [row for row in inside if row[2] != 2]
        case "update":
            inside = [[name, group, n + 1 if n < 3 else n] for name, _, n in inside]
        case "merge" if any(row[0] == "counter" for row in inside):
            inside = [[name, group, n + 1 if name == "counter" else n] for name, _, n in inside]
        case "merge":
            inside.append(["counter", group, 1])
        case "restore" if job["target"] > 0:
            return versions[job["target"]]
    return sorted(inside + outside)


def replay(jobs: list[Json | None]) -> list[Rows]:
    """Returns the rows of each version. The creation and a vacuum commit no job."""
    versions: list[Rows] = []
    rows: Rows = []
    for job in jobs:
        if job:
            rows = apply(job, rows, versions)
        versions.append(rows)
    return versions


@rashomon.invariant("a write commits once, or not at all after a conflict")
def commits(checkpoint: Checkpoint) -> Iterator[str]:
    jobs = audit()["jobs"]
    versions = replay(jobs)
    for op in checkpoint.operations():
        if op.f not in WRITES:
            continue
        name = f"{op.value['kind']} {op.value['id']}"
        found = [version for version, job in enumerate(jobs) if job and job["id"] == op.value["id"]]
        if op.value["kind"] == "compact-in-steps":
            # It commits each partition separately, also before a conflict.
            continue
        if len(found) > 1:
            yield f"{name} was committed as each of the versions {found}"
        elif found and op.outcome == "fail":
            yield f"{name} was rejected, but is version {found[0]}"
        elif not found and op.outcome == "ok":
            # An operation that changes nothing needs no commit.
            body = op.result["body"]
            rows = versions[min(body["version"], len(versions) - 1)]
            if apply({**op.value, **body}, rows, versions) != rows:
                yield f"{name} was acknowledged at version {body['version']}, but is not in the log"


def follow(rows: Rows, changes: Rows) -> Counter[tuple[Any, ...]]:
    counts = Counter(map(tuple, rows))
    for kind, *row in changes:
        counts[tuple(row)] += 1 if kind in ADDITIONS else -1
    return counts


@rashomon.invariant("each version is the result of its commits in their order")
def serial_order(checkpoint: Checkpoint) -> Iterator[str]:
    final = audit()
    versions = replay(final["jobs"])
    reads = [op.result["body"] for op in checkpoint.operations() if op.f in READS and op.outcome == "ok"]
    for read in [*reads, final]:
        version = read["version"]
        if version >= len(versions):
            yield f"version {version} was read, but is not in the log"
        elif "rows" in read and read["rows"] != versions[version]:
            yield f"version {version} has {read['rows']} instead of {versions[version]}; the log: {final['jobs']}"
            # Later versions inherit the difference.
            return
        elif version > 0 and "changes" in read:
            if follow(versions[version - 1], read["changes"]) != follow(read["rows"], []):
                yield f"the changes {read['changes']} don't lead from {versions[version - 1]} to version {version}"


@rashomon.invariant("a table is created once")
def creations(checkpoint: Checkpoint) -> Iterator[str]:
    attempts = [op for op in checkpoint.operations() if op.f == "create" and op.outcome == "ok"]
    counts = Counter(op.value["table"] for op in attempts if op.result["body"]["created"])
    for table, count in counts.items():
        if count > 1:
            yield f"{count} writes with the mode `error` have created the table {table}"


@rashomon.invariant("an appended row is there once")
def appended_rows(checkpoint: Checkpoint) -> Iterator[str]:
    operations = [op for op in checkpoint.operations() if op.outcome == "ok"]
    final_rows = {op.result["body"]["writer"]: op.result["body"]["rows"] for op in operations if op.f == "list"}
    counts = Counter((name, n) for rows in final_rows.values() for name, _, n in rows)
    for (name, n), count in counts.items():
        if count > 1:
            yield f"row {n} of append {name} is there {count} times"
    for op in operations:
        if op.f == "add" and not (counts[op.value["id"], 1] and counts[op.value["id"], 2]):
            yield f"append {op.value['id']} was acknowledged, but its rows are missing"


rashomon.main()
