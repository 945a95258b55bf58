"""Compacts a table from a snapshot that lacks the compaction of one partition."""

import sys
from pathlib import Path

from arro3.core import Array, DataType, Table
from deltalake import DeltaTable, write_deltalake
from deltalake.exceptions import CommitFailedError

BUG_STATUS = 10
DAYS = ["mon", "tue"]
# B commits the partitions in a random order, and fails correctly if that of A is the first.
ATTEMPTS = 20


def append(path: Path, ids: list[int]) -> None:
    rows = Table.from_pydict({"day": Array(DAYS, DataType.string()), "id": Array(ids, DataType.int64())})
    write_deltalake(path, rows, mode="append", partition_by=["day"])


def read_ids(path: Path) -> list[int]:
    rows = DeltaTable(path).scan().read_all()
    return sorted(rows.column("id").to_pylist())


def duplicates_rows(path: Path, min_commit_interval: int | None) -> bool:
    append(path, [1, 2])
    append(path, [3, 4])
    before = read_ids(path)
    print(f"the table has the ids {before}")

    job_a = DeltaTable(path)
    job_b = DeltaTable(path)
    job_a.optimize.compact(partition_filters=[("day", "=", DAYS[0])])
    print(f"job A has compacted the partition {DAYS[0]}")
    try:
        job_b.optimize.compact(min_commit_interval=min_commit_interval)
        print("job B has compacted all partitions")
    except CommitFailedError as error:
        print(f"job B fails: {str(error).splitlines()[0]}")

    after = read_ids(path)
    print(f"the table has the ids {after}\n")
    return after != before


def main() -> int:
    folder = Path(sys.argv[1])
    min_commit_interval = None if "--control" in sys.argv else 0
    for attempt in range(ATTEMPTS):
        if duplicates_rows(folder / str(attempt), min_commit_interval):
            print("BUG: a compaction has duplicated rows")
            return BUG_STATUS
    print("no bug: the rows are unchanged")
    return 0


sys.exit(main())
