"""Sets in SQLite, with a new connection for each request. A PUT calls a tool of Litestream's MCP server."""

import contextlib
import http.client
import json
import os
import sqlite3
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).parents[3] / "tools/real-bugs/systems/python"))
import small_http

# More than a page, so that each element makes the database grow.
PADDING_BYTES = 5000


def execute(statement: str, *parameters: object) -> list[tuple[object, ...]]:
    with contextlib.closing(sqlite3.connect("live/app.db", isolation_level=None)) as connection:
        return connection.execute(statement, parameters).fetchall()


def call_tool() -> tuple[int, str]:
    parameters = {"name": os.environ["TOOL"], "arguments": {}}
    request = {"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": parameters}
    headers = {"Content-Type": "application/json", "Accept": "application/json, text/event-stream"}
    with contextlib.closing(http.client.HTTPConnection(os.environ["MCP_ADDRESS"])) as connection:
        connection.request("POST", "/", json.dumps(request), headers)
        response = connection.getresponse().read().decode()
    return (200 if "structuredContent" in response else 500), response


def handle(method: str, key: str, body: str) -> tuple[int, str]:
    if method == "PUT":
        return call_tool()
    try:
        if method == "GET":
            rows = execute("SELECT element FROM sets WHERE key = ?", key)
            return 200, json.dumps([element for (element,) in rows])
        execute("INSERT INTO sets VALUES (?, ?, zeroblob(?))", key, int(body), PADDING_BYTES)
    except sqlite3.DatabaseError as error:
        print(error, flush=True)
        return 500, str(error)
    return 200, ""


if sys.argv[1:] == ["create"]:
    execute("PRAGMA journal_mode = wal")
    execute("CREATE TABLE sets (key TEXT, element INTEGER, padding BLOB)")
else:
    small_http.serve(int(os.environ["PORT"]), handle)
