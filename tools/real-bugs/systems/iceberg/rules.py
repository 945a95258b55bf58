"""The promises of PyIceberg. https://py.iceberg.apache.org/configuration/#isolation-level-options"""

from collections.abc import Iterator

import rashomon
from rashomon import Checkpoint, Operation
from rows import BRANCHES, DELETES, Json, condition, ordered, pair


def without(rows: list[Json], values: Json) -> list[Json]:
    return [row for row in rows if not values.items() <= row.items()]


def changed(rows: list[Json], name: str, job: Json) -> list[Json]:
    if name in ("append", "append-to-both"):
        return rows + pair(job)
    if name in DELETES:
        return without(rows, condition(name, job))
    if name == "overwrite":
        return without(rows, {"item": job["item"]}) + pair(job)
    if name == "replace-partition":
        return without(rows, {"color": job["color"]}) + pair(job)
    if name == "append-and-trim":
        return without(rows + pair(job), {"item": job["item"]})
    if name == "upsert":
        for row in pair(job):
            rows = [*without(rows, {"item": row["item"]}), row]
    return rows


@rashomon.model(initial={branch: [] for branch in BRANCHES})
def table(branches: Json, op: Operation) -> Json:
    if op.f == "scan":
        op.expect(branches)
        return branches
    job = op.value or {}
    method = job.get("method", op.f)
    targets = BRANCHES if method == "append-to-both" else [job.get("branch", "main")]
    return branches | {branch: ordered(changed(branches[branch], method, job)) for branch in targets}


def get(path: str) -> Json:
    status, body = rashomon.http("GET", path)
    if status != 200:
        raise OSError(f"{path} returned {status}")
    return dict(body)


# https://py.iceberg.apache.org/api/#tags
@rashomon.invariant("a tag keeps its rows")
def tags_stay(checkpoint: Checkpoint) -> Iterator[str]:
    tags = get("/tags")
    for op in checkpoint.operations():
        if op.f == "tag" and op.outcome == "ok":
            name = op.value["name"]
            if name not in tags:
                yield f"tag {name} is missing"
            elif tags[name] != op.result["body"]:
                yield f"tag {name} had {op.result['body']}, and now has {tags[name]}"


@rashomon.invariant("a filter finds all matching rows")
def filters_agree(_: Checkpoint) -> Iterator[str]:
    scans = get("/filters")
    for column in ("item", "color"):
        if scans[column] != scans["all"]:
            yield f"the scans for each {column} have {scans[column]}, but the table has {scans['all']}"


rashomon.main()
