"""Creates a database for each tenant, and lists those that have no replica."""

import json
import os
import sqlite3
import sys
import time
import uuid
from pathlib import Path

sys.path.append(str(Path(__file__).parents[3] / "tools/real-bugs/systems/python"))
import small_http

MIGRATION_S = int(os.environ["MIGRATION_MS"]) / 1000

# They stay open, as in a connection pool.
connections: list[sqlite3.Connection] = []


def create_tenant() -> None:
    connection = sqlite3.connect(f"live/{uuid.uuid4()}.db", isolation_level=None)
    connections.append(connection)
    connection.execute("PRAGMA journal_mode = wal")
    connection.execute("BEGIN IMMEDIATE")
    connection.execute("CREATE TABLE items (id INTEGER PRIMARY KEY)")
    time.sleep(MIGRATION_S)
    connection.execute("COMMIT")


def has_replica(database: Path) -> bool:
    return any(Path("replica", database.name).rglob("*.ltx"))


def handle(method: str, _path: str, _body: str) -> tuple[int, str]:
    if method == "POST":
        create_tenant()
        return 200, ""
    unreplicated = [database.name for database in Path("live").glob("*.db") if not has_replica(database)]
    return 200, json.dumps(unreplicated)


small_http.serve(int(os.environ["PORT"]), handle)
