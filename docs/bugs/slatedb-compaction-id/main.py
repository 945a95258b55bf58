"""Submits a compaction while the scheduler stores an unrelated one. Start it with ./reproduce."""

import asyncio
import sys
from pathlib import Path

import s3
from slatedb import uniffi as slate

BUG_STATUS = 10
PATH = "db"
TABLES_PER_RUN = 4
"""The default of min_compaction_sources."""

POLL_S = 0.2
TIMEOUT_S = 300


async def write_tables(db: slate.Db) -> None:
    """Writes enough tables to level 0 for a compaction."""
    for number in range(TABLES_PER_RUN):
        await db.put(b"key-%d" % number, b"value")
        await db.flush_with_options(slate.FlushOptions(flush_type=slate.FlushType.MEM_TABLE))


async def count_active(admin: slate.Admin) -> int:
    stored = await admin.read_compactions(None)
    return sum(compaction.active for compaction in stored.recent_compactions)


async def has_compacted(admin: slate.Admin) -> bool:
    manifest = await admin.read_manifest(None)
    return not manifest.l0 and await count_active(admin) == 0


async def submit(admin: slate.Admin) -> None:
    await admin.submit_compaction(slate.CompactionSpec.TIERED(b"", [slate.SourceId.SORTED_RUN(0)], 0))
    print("submitted a compaction of run 0")


async def closes(proxy: s3.Proxy, is_control: bool) -> bool:
    store = slate.ObjectStore.from_env(None)
    admin = slate.AdminBuilder(PATH, store).build()
    db = await slate.DbBuilder(PATH, store).build()
    await write_tables(db)
    while not await has_compacted(admin):
        await asyncio.sleep(POLL_S)

    proxy.held_folder = f"{PATH}/compactions"
    await write_tables(db)
    upload = await proxy.held_uploads.get()
    proxy.held_folder = None
    print("the proxy delays the PUT with which the scheduler stores a compaction of level 0")
    if not is_control:
        await submit(admin)
    upload.set()
    print("the proxy passes the PUT on")
    if is_control:
        while await count_active(admin) == 0:
            await asyncio.sleep(POLL_S)
        await submit(admin)

    while db.status().close_reason is None and not await has_compacted(admin):
        await asyncio.sleep(POLL_S)
    try:
        await db.put(b"key", b"value")
    except slate.Error as error:
        print(f"BUG: the writer is closed ({db.status().close_reason}), and a put fails with {error!r}")
        return True
    print("OK: both compactions have ended, and a put succeeds")
    return False


async def main(minio_binary: str, folder: str, *options: str) -> int:
    async with s3.running(minio_binary, Path(folder)) as proxy, asyncio.timeout(TIMEOUT_S):
        has_closed = await closes(proxy, "--control" in options)
    return BUG_STATUS if has_closed else 0


sys.exit(asyncio.run(main(*sys.argv[1:])))
