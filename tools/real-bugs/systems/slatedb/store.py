"""The operations of clients, and the maintenance. Reads are linearizable, and writes are durable."""

import asyncio
import contextlib
import random
from collections.abc import AsyncIterator
from http import HTTPStatus
from typing import Any

import config
import rows
import views
from slatedb import uniffi as slate

STATUS_POLL_S = 0.25
STANDBY_S = 4
"""How long a fenced writer leaves the database to the other one."""

NEW_READER_SHARE = 0.1
TRANSACTION_SHARE = 0.25
PARTIAL_COMPACTION_RUNS = 2
LONGEST_FAULT_S = 300
"""If files or checkpoints are kept for less time, they may be gone when a slow operation needs them."""

SERIALIZABLE = slate.IsolationLevel.SERIALIZABLE_SNAPSHOT


class Rejected(Exception):
    """The request has had no effect."""

    def __init__(self, status: HTTPStatus) -> None:
        self.status = status


def report(activity: str, error: Exception) -> None:
    """Logs an error, and fails the run if no fault explains it. https://slatedb.io/docs/operations/errors"""
    is_expected = isinstance(error, slate.Error.Unavailable | slate.Error.Closed | TimeoutError)
    if isinstance(error, slate.Error.Data):
        is_expected = min(config.GC_AGE_S, config.READER_LIFETIME_S) < LONGEST_FAULT_S
    prefix = "" if is_expected else "unexpected: "
    print(f"{prefix}{type(error).__name__} error in {activity}: {error}", flush=True)


async def shut_down(handle: slate.Db | slate.DbReader) -> None:
    try:
        await handle.shutdown()
    except slate.Error as error:
        report("shutdown", error)


async def submit_compaction(admin: Any, prefix: bytes, runs: list[Any]) -> None:
    sources = [slate.SourceId.SORTED_RUN(run.id) for run in runs]
    try:
        await admin.submit_compaction(slate.CompactionSpec.TIERED(prefix, sources, runs[-1].id))
    except slate.Error.Invalid as error:
        # A compaction with a newer id was stored first. Since 0.19.0, `Compactor::submit` says that callers may retry.
        if "invalid clock tick" in str(error):
            raise Rejected(HTTPStatus.CONFLICT) from None
        raise


class Store:
    def __init__(self) -> None:
        self.storage = config.Storage()
        self.db: slate.Db | None = None
        self.opening = asyncio.Lock()
        self.has_opened = asyncio.Event()
        self.has_rival = config.WRITERS > 1
        self.follower = views.Follower(self.storage)
        self.changes = views.Changes(self.storage)
        self.snapshots: dict[str, tuple[rows.Handle, contextlib.AsyncExitStack]] = {}

    async def open(self) -> None:
        """Fences the previous writer, which is left open until then."""
        previous = self.db
        self.db = await self.storage.open_writer()
        print("opened the writer", flush=True)
        self.has_opened.set()
        if previous:
            await shut_down(previous)

    async def close(self) -> None:
        db = self.db
        self.db = None
        if db:
            await shut_down(db)

    async def supervise(self) -> None:
        """Opens the writer, and does so again whenever SlateDB has closed it."""
        while True:
            async with self.opening:
                if self.db and (reason := self.db.status().close_reason):
                    is_fenced = reason == slate.CloseReason.FENCED
                    prefix = "unexpected: " if is_fenced and not self.has_rival else ""
                    print(f"{prefix}the writer was closed: {reason.name}", flush=True)
                    await self.close()
                    if config.WRITERS > 1:
                        await asyncio.sleep(STANDBY_S)
                if self.db is None:
                    try:
                        await self.open()
                    except slate.Error as error:
                        report("open", error)
            await asyncio.sleep(STATUS_POLL_S)

    def writer(self) -> slate.Db:
        if self.db is None:
            raise Rejected(HTTPStatus.MISDIRECTED_REQUEST)
        return self.db

    @contextlib.asynccontextmanager
    async def view(self) -> AsyncIterator[tuple[rows.Handle, slate.DurabilityLevel]]:
        """Provides a handle that has all acknowledged writes. What it returns is durable when the block has ended."""
        db = self.writer()
        if config.SOURCE == "remote" and config.WRITERS == 1:
            yield db, slate.DurabilityLevel.REMOTE
        elif config.SOURCE == "follower":
            sequence = await rows.barrier(db)
            yield await self.follower.catch_up(sequence), rows.MEMORY
        elif config.SOURCE == "new-reader" and random.random() < NEW_READER_SHARE:
            reader = await self.storage.open_reader()
            try:
                yield reader, rows.MEMORY
            finally:
                await shut_down(reader)
        else:
            yield db, rows.MEMORY
            await rows.barrier(db)

    async def copy(self) -> dict[str, Any]:
        sequence = await rows.barrier(self.writer())
        return await self.changes.catch_up(sequence)

    async def read(self, key: str) -> Any:
        if config.SOURCE == "changes":
            values = await self.copy()
            return values.get(key)
        async with self.view() as (handle, level):
            return await rows.read(handle, key, level)

    async def read_range(self, start: str, end: str) -> dict[str, Any]:
        if config.SOURCE == "changes":
            values = await self.copy()
            return {key: value for key, value in values.items() if start <= key < end}
        async with self.view() as (handle, level):
            return await rows.read_range(handle, start, end, level)

    async def write(self, key: str, value: Any) -> None:
        batch = slate.WriteBatch()
        method = random.choice([batch.put, batch.merge]) if config.MERGES else batch.put
        method(key.encode(), rows.encode(value))
        await rows.apply(self.writer(), batch)

    async def delete(self, key: str) -> None:
        batch = slate.WriteBatch()
        if config.EXPIRING_DELETES and random.choice([True, False]):
            batch.put_with_options(key.encode(), rows.DELETED, rows.expiring())
        else:
            batch.delete(key.encode())
        await rows.apply(self.writer(), batch)

    async def append(self, key: str, element: Any) -> None:
        db = self.writer()
        if config.MERGES and random.random() >= TRANSACTION_SHARE:
            batch = slate.WriteBatch()
            batch.merge(key.encode(), rows.encode([element]))
            await rows.apply(db, batch)
        else:
            transaction = await db.begin(SERIALIZABLE)
            await rewrite_list(transaction, key, element)
            await rows.commit(db, transaction)

    async def delete_range(self, start: str, end: str) -> None:
        db = self.writer()
        transaction = await db.begin(SERIALIZABLE)
        for key in await rows.read_range(transaction, start, end):
            await transaction.delete(key.encode())
        await rows.commit(db, transaction)

    async def txn(self, steps: list[list[Any]]) -> list[list[Any]]:
        db = self.writer()
        if config.MERGES and all(kind == "append" for kind, _, _ in steps):
            batch = slate.WriteBatch()
            for _, key, element in steps:
                batch.merge(key.encode(), rows.encode([element]))
            await rows.apply(db, batch)
            return steps
        level = SERIALIZABLE if config.ISOLATION == "serializable" else slate.IsolationLevel.SNAPSHOT
        transaction = await db.begin(level)
        results = [[kind, key, await run_step(transaction, kind, key, value)] for kind, key, value in steps]
        await rows.commit(db, transaction)
        return results

    async def open_snapshot(self, name: str) -> None:
        db = self.writer()
        async with contextlib.AsyncExitStack() as cleanup:
            handle = await views.open_snapshot(self.storage, db, name, cleanup)
            await rows.barrier(db)
            self.snapshots[name] = (handle, cleanup.pop_all())

    async def read_snapshot(self, name: str, key: str) -> Any:
        if name not in self.snapshots:
            raise Rejected(HTTPStatus.GONE)
        handle, _ = self.snapshots[name]
        try:
            if isinstance(handle, views.SlowScan):
                return await handle.read(key)
            return await rows.read(handle, key)
        except slate.Error as error:
            report("read-snapshot", error)
            raise Rejected(HTTPStatus.GONE) from None

    async def close_snapshot(self, name: str) -> None:
        if name in self.snapshots:
            _, cleanup = self.snapshots.pop(name)
            await cleanup.aclose()

    async def flush_memtable(self) -> None:
        await rows.flush_memtable(self.writer())

    async def reopen(self) -> None:
        async with self.opening:
            await self.close()
            await self.open()

    async def take_over(self) -> None:
        async with self.opening:
            self.has_rival = True
            await self.open()

    async def compact(self) -> None:
        await self.merge_runs(slice(None))

    async def compact_newest(self) -> None:
        await self.merge_runs(slice(None, PARTIAL_COMPACTION_RUNS))

    async def compact_oldest(self) -> None:
        await self.merge_runs(slice(-PARTIAL_COMPACTION_RUNS, None))

    async def merge_runs(self, part: slice) -> None:
        """Asks the compactor to merge this part of the sorted runs in each tree. The newest run is the first."""
        if config.IS_OLD:
            return
        admin = self.storage.admin()
        manifest = await admin.read_manifest(None)
        trees = {b"": manifest.compacted} | {segment.prefix: segment.compacted for segment in manifest.segments}
        for prefix, runs in trees.items():
            if runs:
                await submit_compaction(admin, prefix, runs[part])

    async def collect_garbage(self) -> None:
        """Runs a second collector, next to that of the writer."""
        if config.IS_OLD:
            return
        folder = slate.GarbageCollectorDirectoryOptions(min_age_ms=config.GC_AGE_S * 1000, dry_run=False)
        options = slate.GarbageCollectorOptions(
            manifest_options=folder,
            wal_options=None if config.SOURCE == "changes" else folder,
            compacted_options=folder,
            compactions_options=folder,
        )
        await self.storage.admin().run_gc_once(options)


async def rewrite_list(transaction: slate.DbTransaction, key: str, element: Any) -> None:
    elements = await rows.read(transaction, key) or []
    await transaction.put(key.encode(), rows.encode([*elements, element]))


async def run_step(transaction: slate.DbTransaction, kind: str, key: Any, value: Any) -> Any:
    """Returns what the step has read or written."""
    if kind == "r":
        return await rows.read(transaction, key)
    if kind == "range":
        return await rows.read_range(transaction, *key)
    if kind == "append" and config.MERGES and config.ISOLATION == "serializable":
        await transaction.merge(key.encode(), rows.encode([value]))
    elif kind == "append":
        await rewrite_list(transaction, key, value)
    elif value is not None:
        await transaction.put(key.encode(), rows.encode(value))
    elif await rows.read(transaction, key) is not None:
        await transaction.delete(key.encode())
    else:
        await transaction.rollback()
        raise Rejected(HTTPStatus.CONFLICT)
    return value
