"""A key-value store with a log, which it merges into a table when the log is long. The arguments are a bug and a folder."""

import json
import os
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Lock

# The workload of a short run never writes that much.
MAX_LOG_RECORDS = 100

bug, folder = sys.argv[1:]
os.chdir(folder)
lock = Lock()
log = open("log", "a+")
log.seek(0)
records = [json.loads(line) for line in log]
table = json.load(open("table")) if os.path.exists("table") else {}
if bug == "load" and table:
    os.abort()


def compact():
    if bug == "crash":
        os.abort()
    for key, value in records:
        if value is not None:
            table[key] = value
        elif bug != "revive":
            table.pop(key, None)
    if bug == "lose":
        table.popitem()
    with open("table", "w") as file:
        json.dump(table, file)
    records.clear()
    log.truncate(0)


def store(key, value):
    with lock:
        records.append((key, value))
        print(json.dumps([key, value]), file=log, flush=True)
        if len(records) >= MAX_LOG_RECORDS:
            compact()


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def respond(self, status, body=""):
        self.wfile.write(f"HTTP/1.1 {status} -\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())

    def do_GET(self):
        with lock:
            value = dict(records).get(self.path, table.get(self.path))
        self.respond(404) if value is None else self.respond(200, value)

    def do_PUT(self):
        store(self.path, self.rfile.read(int(self.headers["Content-Length"] or 0)).decode() or None)
        self.respond(200)

    def do_DELETE(self):
        store(self.path, None)
        self.respond(200)


ThreadingHTTPServer(("", 8000), Handler).serve_forever()
