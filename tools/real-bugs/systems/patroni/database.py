"""Queries of the rules. Importing psycopg in each of their programs would cost more than all of their checks."""

import json
import os
import re
import socket
import struct
from typing import BinaryIO

from api import TIMEOUT_S, Json, host_of

PORT = 5432
PROTOCOL_VERSION = 3 << 16
LOGIN = b"user\0postgres\0database\0postgres\0\0"
# The number of columns, and the length of the first one.
ROW_HEADER_BYTES = 6
FIRST_MEMBER = 2

# Each new connection costs a process.
connections: dict[str, tuple[socket.socket, BinaryIO]] = {}


def members() -> list[str]:
    count = sum(address.endswith(f":{PORT}") for address in os.environ["RASHOMON_ADDRESSES"].split())
    return [f"pg-{FIRST_MEMBER + index}" for index in range(count)]


def exchange(member: str, kind: bytes, content: bytes) -> list[Json]:
    connection, reader = connections[member]
    connection.sendall(kind + struct.pack("!I", len(content) + 4) + content)
    rows: list[Json] = []
    while len(header := reader.read(5)) == 5:
        kind, length = struct.unpack("!cI", header)
        content = reader.read(length - 4)
        if kind == b"Z":
            return rows
        if kind == b"E" or len(content) < length - 4:
            raise ConnectionError(f"{member} responded with {content!r}")
        if kind == b"D":
            rows.append(json.loads(content[ROW_HEADER_BYTES:]))
    raise ConnectionError(f"{member} closed the connection")


def query(member: str, sql: str) -> list[Json]:
    try:
        if member not in connections:
            connection = socket.create_connection((host_of(member), PORT), TIMEOUT_S)
            connections[member] = connection, connection.makefile("rb")
            exchange(member, b"", struct.pack("!I", PROTOCOL_VERSION) + LOGIN)
        return exchange(member, b"Q", f"select row_to_json(result) from ({sql}) result\0".encode())
    except OSError:
        connections.pop(member, None)
        raise


def value(member: str, expression: str) -> Json:
    return query(member, f"select {expression} as value")[0]["value"]


def standby_names(member: str) -> str | None:
    """The synchronous_standby_names of a primary, or None for a replica."""
    setting = "current_setting('synchronous_standby_names')"
    names: str | None = value(member, f"case when not pg_is_in_recovery() then {setting} end")
    return names


def parse_standby_names(member: str, names: str) -> tuple[int, set[str]]:
    """How many standbys must confirm a commit, and which ones can."""
    match = re.fullmatch(r"(?:ANY |FIRST )?(\d+) *\((.*)\)", names)
    count, listed = (int(match[1]), match[2]) if match else (int(bool(names)), names)
    standbys = {name.strip(' "') for name in listed.split(",") if name}
    return count, set(members()) - {member} if "*" in standbys else standbys
