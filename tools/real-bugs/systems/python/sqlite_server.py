"""A key-value store on SQLite, with a pool of connections. It exits after an error of the database."""

import contextlib
import os
import queue
import threading
import time

import apsw

import small_http

BUSY_TIMEOUT_MS = 5000
CHECKPOINT_INTERVAL_S = int(os.environ["CHECKPOINT_MS"]) / 1000
PADDING = int(os.environ["PADDING"])
SCHEMA = """
    CREATE TABLE IF NOT EXISTS kv (key TEXT NOT NULL, value TEXT NOT NULL, is_element INTEGER NOT NULL, padding BLOB);
    CREATE INDEX IF NOT EXISTS by_key ON kv (key);
"""
MAINTENANCE = {"/checkpoint": "PRAGMA wal_checkpoint(TRUNCATE)", "/vacuum": "VACUUM", "/check": "PRAGMA integrity_check"}

idle_connections = queue.SimpleQueue()


def exit_with(error):
    print(f"database error: {error}", flush=True)
    os._exit(1)


def take_connection():
    with contextlib.suppress(queue.Empty):
        return idle_connections.get_nowait()
    db = apsw.Connection("kv.db")
    db.set_busy_timeout(BUSY_TIMEOUT_MS)
    # With a rollback journal, FULL is not durable. In WAL mode both are the same.
    db.pragma("synchronous", "extra")
    for name in "journal_mode", "wal_autocheckpoint", "mmap_size", "cache_size":
        db.pragma(name, os.environ[name.upper()])
    return db


def execute(sql, **parameters):
    """Returns the rows, or None if the database was locked for too long."""
    db = None
    try:
        db = take_connection()
        rows = db.execute(sql, parameters).fetchall()
    except (apsw.BusyError, apsw.ProtocolError):
        if db:
            db.close()  # That rolls back an open transaction.
        return None
    except apsw.Error as error:
        exit_with(error)
    idle_connections.put(db)
    return rows


def read(key):
    match execute("SELECT value, is_element FROM kv WHERE key = :key ORDER BY rowid", key=key):
        case None:
            return 503, "locked"
        case []:
            return 404, ""
        case [(value, 0)]:
            return 200, value
        case elements:
            return 200, "[" + ",".join(value for value, _ in elements) + "]"


def change(method, key, value):
    delete = "DELETE FROM kv WHERE key = :key;"
    insert = "INSERT INTO kv VALUES (:key, :value, :is_element, zeroblob(:padding));"
    statements = {"PUT": delete + insert, "POST": insert, "DELETE": delete}[method]
    rows = execute(f"BEGIN IMMEDIATE; {statements} COMMIT", key=key, value=value, is_element=method == "POST", padding=PADDING)
    return (503, "locked") if rows is None else (200, "")


def maintain(path):
    rows = execute(MAINTENANCE[path])
    print(path, rows, flush=True)
    if path == "/check" and rows not in (None, [("ok",)]):
        exit_with("the integrity check failed")


def checkpoint_forever():
    while True:
        time.sleep(CHECKPOINT_INTERVAL_S)
        execute("PRAGMA wal_checkpoint(PASSIVE)")


def handle(method, path, body):
    if path in MAINTENANCE:
        threading.Thread(target=maintain, args=(path,), daemon=True).start()
        return 202, ""
    return read(path) if method == "GET" else change(method, path, body)


execute(SCHEMA)
if CHECKPOINT_INTERVAL_S:
    threading.Thread(target=checkpoint_forever, daemon=True).start()
small_http.serve(int(os.environ["PORT"]), handle)
