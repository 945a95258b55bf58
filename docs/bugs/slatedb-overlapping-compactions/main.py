"""Submits a compaction while the scheduler runs one that shares a sorted run with it. Start it with ./reproduce."""

import asyncio
import sys
from pathlib import Path

import s3
from slatedb import uniffi as slate

BUG_STATUS = 10
TABLES_PER_RUN = 4
"""The default of min_compaction_sources."""

LEVEL_ZERO_TABLES = 8
"""The default of l0_max_ssts."""

NEWEST_RUN = 4
LARGE_VALUE = b"v" * 4000
SMALL_VALUE = b"v"
POLL_S = 0.2
FLUSH_TIMEOUT_S = 60
TIMEOUT_S = 600


class Database:
    def __init__(self, path: str, proxy: s3.Proxy) -> None:
        self.path = path
        self.proxy = proxy
        self.store = slate.ObjectStore.from_env(None)
        self.admin = slate.AdminBuilder(path, self.store).build()
        self.keys: list[bytes] = []

    async def open(self, settings: slate.Settings) -> None:
        builder = slate.DbBuilder(self.path, self.store)
        builder.with_settings(settings)
        self.db = await builder.build()

    async def write_tables(self, count: int, value: bytes) -> None:
        """Writes tables with one new key each to level 0."""
        for _ in range(count):
            key = b"key-%02d" % len(self.keys)
            await self.db.put(key, value)
            await self.db.flush_with_options(slate.FlushOptions(flush_type=slate.FlushType.MEM_TABLE))
            self.keys.append(key)

    async def runs(self) -> list[int]:
        manifest = await self.admin.read_manifest(None)
        return [run.id for run in manifest.compacted]

    async def start_merge(self) -> asyncio.Event:
        """Writes five runs. The scheduler then merges all but the large first one, and waits for the returned event."""
        for run in range(NEWEST_RUN):
            await self.write_tables(TABLES_PER_RUN, LARGE_VALUE if run == 0 else SMALL_VALUE)
            while run not in await self.runs():
                await asyncio.sleep(POLL_S)
        await self.write_tables(TABLES_PER_RUN, SMALL_VALUE)
        self.proxy.held_folder = f"{self.path}/compacted"
        upload_of_last_run = await self.proxy.held_uploads.get()
        upload_of_last_run.set()
        upload_of_merge = await self.proxy.held_uploads.get()
        self.proxy.held_folder = None
        print(f"  {len(self.keys)} keys are in the runs {await self.runs()}, and the scheduler merges all but run 0")
        return upload_of_merge

    async def finish_merge(self, upload: asyncio.Event) -> None:
        upload.set()
        while NEWEST_RUN in await self.runs():
            await asyncio.sleep(POLL_S)
        print(f"  the scheduler's merge has ended; the runs are {await self.runs()}")

    async def submit(self, runs: list[int]) -> str:
        sources = [slate.SourceId.SORTED_RUN(run) for run in runs]
        compaction = await self.admin.submit_compaction(slate.CompactionSpec.TIERED(b"", sources, runs[-1]))
        print(f"  submitted a compaction of {runs}")
        return str(compaction.id)

    async def wait_while(self, compaction_id: str, *statuses: str) -> None:
        while True:
            compaction = await self.admin.read_compaction(compaction_id, None)
            if compaction is None or compaction.status.name not in statuses:
                return
            await asyncio.sleep(POLL_S)


async def loses_keys(proxy: s3.Proxy, is_control: bool) -> bool:
    print("a compaction of the two oldest runs:")
    database = Database("oldest", proxy)
    await database.open(slate.Settings.default())
    upload = await database.start_merge()
    if is_control:
        await database.finish_merge(upload)
    proxy.held_folder = f"{database.path}/compacted"
    compaction_id = await database.submit([1, 0])
    await database.wait_while(compaction_id, "SUBMITTED", "SCHEDULED")
    if not is_control:
        await database.finish_merge(upload)
    proxy.release_all()
    await database.wait_while(compaction_id, "RUNNING", "COMPACTED")
    print(f"  the submitted compaction has ended; the runs are {await database.runs()}")

    await database.db.shutdown()
    await database.open(slate.Settings.default())
    missing = [key.decode() for key in database.keys if await database.db.get(key) is None]
    await database.db.shutdown()
    if missing:
        print(f"  BUG: {len(missing)} of {len(database.keys)} keys are lost, from {missing[0]} to {missing[-1]}")
    else:
        print("  OK: no key is lost")
    return bool(missing)


async def stops_flushing(proxy: s3.Proxy, is_control: bool) -> bool:
    print("a compaction of all runs:")
    database = Database("all", proxy)
    settings = slate.Settings.default()
    # This fits the next steps between two polls of the worker.
    settings.set("compactor_options.poll_interval", '"250ms"')
    await database.open(settings)
    upload = await database.start_merge()
    if is_control:
        await database.finish_merge(upload)
    compaction_id = await database.submit(await database.runs())
    await database.wait_while(compaction_id, "SUBMITTED")
    if not is_control:
        await database.finish_merge(upload)

    await database.write_tables(LEVEL_ZERO_TABLES, SMALL_VALUE)
    try:
        await asyncio.wait_for(database.write_tables(1, SMALL_VALUE), FLUSH_TIMEOUT_S)
    except TimeoutError:
        compaction = await database.admin.read_compaction(compaction_id, None)
        print(f"  BUG: a flush hangs for {FLUSH_TIMEOUT_S} s, and the compaction is still {compaction.status.name}")
        return True
    print("  OK: flushes go on")
    return False


async def main(minio_binary: str, folder: str, *options: str) -> int:
    is_control = "--control" in options
    async with s3.running(minio_binary, Path(folder)) as proxy, asyncio.timeout(TIMEOUT_S):
        has_lost_keys = await loses_keys(proxy, is_control)
        has_stopped = await stops_flushing(proxy, is_control)
    return BUG_STATUS if has_lost_keys or has_stopped else 0


sys.exit(asyncio.run(main(*sys.argv[1:])))
