"""Serves reads and writes of one Iceberg table over HTTP. Each request loads the table anew."""

import contextlib
import json
import os
import random
import time
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

import pyarrow as pa
from pyiceberg.catalog.sql import SqlCatalog
from pyiceberg.exceptions import CommitFailedException, ValidationException
from pyiceberg.partitioning import PartitionField, PartitionSpec
from pyiceberg.schema import Schema
from pyiceberg.table import Table, Transaction
from pyiceberg.table.snapshots import Snapshot
from pyiceberg.transforms import IdentityTransform
from pyiceberg.types import LongType, NestedField, StringType
from rows import BRANCHES, COLUMNS, DELETES, Json, condition, ordered, pair

TABLE = "shop.stock"
CATALOG = {
    # Without keepalives, a connection that a partition has broken can wait for hours.
    "uri": "postgresql+psycopg2://postgres@db/postgres?connect_timeout=10&keepalives_idle=10&keepalives_interval=2",
    "warehouse": "s3://lake",
    "s3.endpoint": "http://s3:9000",
    "s3.region": "us-east-1",
    "s3.access-key-id": "rashomon",
    "s3.secret-access-key": "rashomon",
}
SCHEMA = Schema(
    NestedField(1, "item", LongType()), NestedField(2, "color", StringType()), NestedField(3, "token", StringType())
)
BY_COLOR = PartitionSpec(PartitionField(source_id=2, field_id=1000, transform=IdentityTransform(), name="color"))
WORK_S = int(os.environ["WORK_MS"]) / 1000
SNAPSHOT_AGE = timedelta(seconds=1)
RECONNECT_S = 1

Commit = Callable[[], Any]


def connect() -> SqlCatalog:
    properties = dict(line.split("=") for line in os.environ["PROPERTIES"].split())
    spec = BY_COLOR if os.environ["PARTITIONED"] == "true" else PartitionSpec()
    while True:
        try:
            catalog = SqlCatalog("lake", **CATALOG)
            if not catalog.table_exists(TABLE):
                catalog.create_namespace_if_not_exists("shop")
                catalog.create_table(TABLE, SCHEMA, partition_spec=spec, properties=properties)
            return catalog
        except Exception as error:
            print(f"waiting for the catalog: {error!r}", flush=True)
            time.sleep(RECONNECT_S)


def matching(values: Json) -> str:
    return " and ".join(f"{column} = {value!r}" for column, value in values.items())


def read(table: Table, snapshot: Snapshot | None, row_filter: str = "true") -> list[Json]:
    if snapshot is None:
        return []
    scan = table.scan(row_filter, selected_fields=COLUMNS, snapshot_id=snapshot.snapshot_id)
    try:
        return ordered(scan.to_arrow().to_pylist())
    except FileNotFoundError as error:
        # No operation may delete a file of a snapshot, not even its expiry.
        print(f"unexpected: a file of a snapshot is missing: {error}", flush=True)
        raise


def query(table: Table, name: str) -> Json:
    if name == "scan":
        return {branch: read(table, table.snapshot_by_name(branch)) for branch in BRANCHES}
    if name == "tags":
        return {tag: read(table, table.snapshot_by_name(tag)) for tag in table.refs() if tag not in BRANCHES}
    head = table.current_snapshot()
    scans = {"all": read(table, head)}
    for column in ("item", "color"):
        values = sorted({row[column] for row in scans["all"]})
        scans[column] = ordered([row for value in values for row in read(table, head, matching({column: value}))])
    return scans


def write_rows(transaction: Transaction, name: str, job: Json) -> None:
    rows = pa.Table.from_pylist(pair(job))
    branch = job.get("branch", "main")
    if name == "append":
        transaction.append(rows, branch=branch)
    elif name == "append-to-both":
        for target in BRANCHES:
            transaction.append(rows, branch=target)
    elif name == "append-and-trim":
        transaction.append(rows)
        transaction.delete(matching({"item": job["item"]}))
    elif name == "overwrite":
        transaction.overwrite(rows, matching({"item": job["item"]}), branch=branch)
    elif name == "replace-partition":
        transaction.dynamic_partition_overwrite(rows)
    else:
        transaction.upsert(rows, join_cols=["item"])


def prepare(table: Table, name: str, job: Json) -> tuple[Commit, list[Json]]:
    """Does all of an operation but its commit. Also returns the rows of a new tag."""
    if name == "tag":
        snapshot = random.choice(table.snapshots())
        return table.manage_snapshots().create_tag(snapshot.snapshot_id, job["name"]).commit, read(table, snapshot)
    if name == "expire":
        return table.maintenance.expire_snapshots().older_than(datetime.now(UTC) - SNAPSHOT_AGE).commit, []
    if name == "evolve" and job["column"] not in COLUMNS:
        return table.update_schema().add_column(job["column"], StringType()).commit, []
    if name == "evolve":
        update = table.update_spec()
        is_used = any(field.name == job["column"] for field in table.spec().fields)
        change = update.remove_field if is_used else update.add_identity
        return change(job["column"]).commit, []
    transaction = table.transaction()
    if name in DELETES:
        transaction.delete(matching(condition(name, job)))
    else:
        write_rows(transaction, name, job)
    return transaction.commit_transaction, []


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        try:
            self.respond(HTTPStatus.OK, query(catalog.load_table(TABLE), self.path[1:]))
        except Exception as error:
            self.report(HTTPStatus.INTERNAL_SERVER_ERROR, error)

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        job = json.loads(body or "null") or {}
        try:
            commit, result = prepare(catalog.load_table(TABLE), self.path[1:], job)
        except Exception as error:
            self.report(HTTPStatus.PRECONDITION_FAILED, error)
            return
        time.sleep(random.uniform(0, WORK_S))
        try:
            commit()
        except (CommitFailedException, ValidationException) as error:
            self.report(HTTPStatus.CONFLICT, error)
        except Exception as error:
            self.report(HTTPStatus.INTERNAL_SERVER_ERROR, error)
        else:
            self.respond(HTTPStatus.OK, result)

    def report(self, status: HTTPStatus, error: Exception) -> None:
        print(f"{self.path} failed with {status.value}: {error!r}", flush=True)
        self.respond(status, repr(error))

    def respond(self, status: HTTPStatus, result: Any) -> None:
        body = json.dumps(result).encode()
        # The client may have given up.
        with contextlib.suppress(ConnectionError):
            self.send_response_only(status)
            self.send_header("Content-Length", str(len(body)))
            self.send_header("Connection", "close")
            self.end_headers()
            self.wfile.write(body)


catalog = connect()
ThreadingHTTPServer(("", int(os.environ["PORT"])), Handler).serve_forever()
