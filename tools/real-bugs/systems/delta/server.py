"""Serves the operations of ../delta.toml over HTTP."""

import contextlib
import json
import os
import re
import threading
from collections import defaultdict
from collections.abc import Callable, Iterator
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

import tables
from deltalake import CommitProperties, DeltaTable, Transaction, write_deltalake
from deltalake.exceptions import CommitFailedError, DeltaError

Json = dict[str, Any]

HANDLES = os.environ["HANDLES"]
WRITER = os.environ["WRITER"]
RECENT_VERSIONS = 2
# CommitFailedError also stands for errors of S3, whose outcome is unknown.
CONFLICT = re.compile("concurrent|Metadata changed", re.IGNORECASE)

idle_handles: dict[str, list[DeltaTable]] = defaultdict(list)
private_lock = threading.Lock()


@contextlib.contextmanager
def borrow(name: str, may_be_stale: bool = False) -> Iterator[DeltaTable]:
    """Provides a handle that no other thread uses. After an error, the handle is dropped."""
    try:
        table = idle_handles[name].pop()
    except IndexError:
        table = tables.load(name)
    else:
        if not may_be_stale:
            table.update_incremental()
    yield table
    if HANDLES != "new":
        idle_handles[name].append(table)


def write(table: DeltaTable, job: Json) -> Json:
    """Stores the job in its commit, so that the rules can replay the log."""
    group = job.get("group", "")
    in_group = f"team = '{group}'"
    rows = tables.new_rows(job["id"], group, [1, 2])
    job["target"] = max(table.version() - RECENT_VERSIONS, 0)
    markers = [Transaction(job["id"], 1)] if job["kind"] == "batch" else None
    properties = CommitProperties(custom_metadata={"job": json.dumps(job)}, app_transactions=markers)
    options: Json = {"commit_properties": properties}
    match job["kind"]:
        case "append":
            write_deltalake(table, rows, mode="append", **options)
        case "batch" if table.transaction_version(job["id"]) is None:
            write_deltalake(table, rows, mode="append", **options)
        case "overwrite":
            write_deltalake(table, rows, mode="overwrite", predicate=in_group, **options)
        case "delete":
            table.delete(f"{in_group} AND n = 2", **options)
        case "update":
            table.update({"n": "n + 1"}, predicate=f"{in_group} AND n < 3", **options)
        case "merge":
            source = tables.new_rows("counter", group, [1])
            merger = table.merge(source, "t.id = s.id AND t.team = s.team", "s", "t", **options)
            merger.when_matched_update({"n": "t.n + 1"}).when_not_matched_insert_all().execute()
        case "restore" if job["target"] > 0:
            table.restore(job["target"], **options)
        case "compact":
            table.optimize.compact(**options)
        case "compact-in-steps":
            table.optimize.compact(min_commit_interval=0, **options)
        case "z-order":
            partition = [("team", "=", group)] if tables.IS_PARTITIONED else None
            table.optimize.z_order(["n"], partition, **options)
        case "vacuum":
            table.vacuum(dry_run=False, full=True)
        case "purge":
            table.vacuum(dry_run=False)
        case "checkpoint":
            table.create_checkpoint()
        case "compact-logs" if job["target"] > 0:
            table.compact_logs(job["target"], table.version())
        case "clean-log":
            table.cleanup_metadata()
        case "repair":
            table.repair(**options)
    return {"version": table.version(), "target": job["target"]}


def write_shared(job: Json) -> Json:
    with borrow(tables.SHARED, may_be_stale=HANDLES == "stale") as table:
        return write(table, job)


def write_private(job: Json) -> Json:
    with private_lock, borrow(WRITER) as table:
        return write(table, job)


def create(job: Json) -> Json:
    rows = tables.new_rows(job["id"], "red", [1])
    try:
        write_deltalake(f"s3://lake/{job['table']}", rows, mode="error", storage_options=tables.STORAGE)
    except DeltaError as error:
        if "already exists" not in str(error):
            raise
        return {"created": False}
    return {"created": True}


def latest_version(_: Json) -> Json:
    """A cheap read."""
    with borrow(tables.SHARED) as table:
        return {"version": table.version()}


def read(job: Json) -> Json:
    """Returns a version of the shared table. An old version comes with the changes that it has made."""
    with borrow(tables.SHARED) as table:
        version = max(table.version() - job["back"], 0)
        result: Json = {"version": version}
        if version < table.version():
            if tables.HAS_CHANGE_FEED:
                feed = table.load_cdf(version, version)
                result["changes"] = tables.to_rows(feed, ["_change_type", *tables.COLUMNS])
            table.load_as_version(version)
        result["rows"] = tables.to_rows(table.scan())
        return result


def list_private(_: Json) -> Json:
    with private_lock:
        return {"rows": tables.to_rows(tables.load(WRITER).scan())}


def audit(_: Json) -> Json:
    table = tables.load(tables.SHARED)
    jobs = [json.loads(commit.get("job", "null")) for commit in table.history()]
    jobs.reverse()
    return {"jobs": jobs, "version": table.version(), "rows": tables.to_rows(table.scan())}


ROUTES: dict[str, Callable[[Json], Json]] = {
    "/write-shared": write_shared,
    "/write-private": write_private,
    "/create": create,
    "/version": latest_version,
    "/read": read,
    "/list": list_private,
    "/audit": audit,
}


class Handler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        request = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        job = json.loads(request or "null") or {}
        try:
            status = HTTPStatus.OK
            result = {"writer": WRITER, **ROUTES[self.path](job)}
        except Exception as error:
            print(f"{self.path} {job} failed: {error!r}", flush=True)
            is_conflict = isinstance(error, CommitFailedError) and CONFLICT.search(str(error))
            status = HTTPStatus.CONFLICT if is_conflict else HTTPStatus.INTERNAL_SERVER_ERROR
            result = {"error": repr(error)}
        body = json.dumps(result).encode()
        # The client may have given up.
        with contextlib.suppress(ConnectionError):
            self.send_response_only(status)
            self.send_header("Content-Length", str(len(body)))
            self.send_header("Connection", "close")
            self.end_headers()
            self.wfile.write(body)


class Server(ThreadingHTTPServer):
    request_queue_size = 128


Server(("", int(os.environ["PORT"])), Handler).serve_forever(poll_interval=3600)
