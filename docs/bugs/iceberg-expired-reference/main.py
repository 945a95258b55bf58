"""A job expires old snapshots while another client begins to use one. Usage: main.py FOLDER [--control]"""

import sys
from collections.abc import Callable
from datetime import UTC, datetime, timedelta

import pyarrow as pa
from pyiceberg.catalog.sql import SqlCatalog
from pyiceberg.exceptions import CommitFailedException, ValidationException
from pyiceberg.table import Table
from pyiceberg.table.update.snapshot import ManageSnapshots

BUG_STATUS = 10
ROWS = pa.table({"id": [1, 2, 3]})
# Timestamps of snapshots have milliseconds, and the cutoff must be after all of them.
CUTOFF_MARGIN = timedelta(milliseconds=1)

Change = Callable[[ManageSnapshots, int], ManageSnapshots]

# Each change points the reference with this name at a snapshot.
CHANGES: dict[str, Change] = {
    "release": lambda manage, snapshot: manage.create_tag(snapshot, "release"),
    "audit": lambda manage, snapshot: manage.create_branch(snapshot, "audit"),
    "main": lambda manage, snapshot: manage.rollback_to_snapshot(snapshot),
}


def describe(table: Table) -> str:
    return f"references {sorted(table.refs())}, {table.scan().to_arrow().num_rows} rows"


def survives(catalog: SqlCatalog, reference: str, is_control: bool) -> bool:
    table = catalog.create_table(("shop", reference), ROWS.schema)
    table.append(ROWS)
    old_snapshot = table.refs()["main"].snapshot_id
    table.append(ROWS)

    job_table = catalog.load_table(table.name())
    CHANGES[reference](table.manage_snapshots(), old_snapshot).commit()
    print(f"{reference} is set: {describe(table)}")
    if is_control:
        job_table.refresh()
    try:
        job_table.maintenance.expire_snapshots().older_than(datetime.now(UTC) + CUTOFF_MARGIN).commit()
    except (CommitFailedException, ValidationException) as error:
        print(f"the expiry is rejected: {error!r}")

    table.refresh()
    print(f"  after the expiry: {describe(table)}")
    return reference in table.refs()


def main(folder: str, is_control: bool) -> int:
    catalog = SqlCatalog("test", uri=f"sqlite:///{folder}/catalog.db", warehouse=f"file://{folder}")
    catalog.create_namespace("shop")
    lost = [reference for reference in CHANGES if not survives(catalog, reference, is_control)]
    if lost:
        print(f"BUG: the expiry has removed {lost}")
        return BUG_STATUS
    print("OK: all references exist")
    return 0


sys.exit(main(sys.argv[1], "--control" in sys.argv))
