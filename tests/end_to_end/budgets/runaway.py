"""A store of sets that misbehaves in one way.

Usage: runaway.py MODE

retry            a bug: after a restart, it retries without a pause and never listens
background-retry a bug: the same in a thread, while it serves
log, disk, memory
                 bugs: once it has a value, a thread takes more and more of that
verbose          logs 100 kB for each request
polling          one thread never waits, from the start
long-start       after a restart, it reads a large file in tiny pieces
long-scan        after a restart, it looks for very many files
token            logs a random number, which depends on the seed
NUMBER           computes for a long time in each request, unless that is its random number
"""

import contextlib
import json
import os
import pathlib
import select
import socket
import sys
import threading
import time
from collections.abc import Callable
from http.server import BaseHTTPRequestHandler, HTTPServer

MODE = sys.argv[1]
STORE = pathlib.Path("sets")
CHUNK = b"x" * 500_000
LONG_START_READS = 200_000
TOKEN = str(int.from_bytes(os.urandom(4), "big"))


def open_snapshot() -> None:
    while True:
        os.write(2, b"the snapshot is missing; attempt %d\n" % time.monotonic_ns())


def grow() -> None:
    while not STORE.stat().st_size:
        time.sleep(0.1)
    leaked = []
    with open("spool", "wb", buffering=0) as spool:
        while True:
            os.write(2, b"the transfer will be tried again\n" * (5000 if MODE == "log" else 1))
            if MODE == "disk":
                spool.write(CHUNK)
            if MODE == "memory":
                leaked.append(bytearray(CHUNK))
            time.sleep(0.01)


def poll() -> None:
    while True:
        select.select([], [], [], 0)


def read_index() -> None:
    with open("index", "w+b", buffering=0) as index:
        index.truncate(LONG_START_READS)
        while index.read(1):
            pass


def start(task: Callable[[], None]) -> None:
    threading.Thread(target=task, daemon=True).start()


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        entries = (line.split() for line in STORE.read_text().splitlines())
        self.respond([int(value) for key, value in entries if key == self.path])

    def do_POST(self) -> None:
        value = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        with STORE.open("a") as file:
            print(self.path, value, file=file)
        if MODE == "verbose":
            os.write(2, b"a detail of this request\n" * 4000)
        if MODE.isdigit() and MODE != TOKEN:
            sum(range(20_000_000))
        self.respond(None)

    def respond(self, value: object) -> None:
        body = json.dumps(value).encode()
        with contextlib.suppress(OSError):
            self.send_response_only(200)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)


class Server(HTTPServer):
    def server_bind(self) -> None:
        # The default also looks up the name of the host.
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        self.socket.bind(self.server_address)


is_restart = STORE.exists()
STORE.touch()
if MODE == "retry" and is_restart:
    open_snapshot()
if MODE == "background-retry" and is_restart:
    start(open_snapshot)
if MODE == "long-start" and is_restart:
    read_index()
if MODE == "long-scan" and is_restart:
    for number in range(LONG_START_READS):
        os.access(f"/usr/segment-{number}", os.F_OK)
if MODE in ["log", "disk", "memory"]:
    start(grow)
if MODE == "token":
    print("token", TOKEN, flush=True)
if MODE == "polling":
    start(poll)
Server(("", 8000), Handler).serve_forever()
