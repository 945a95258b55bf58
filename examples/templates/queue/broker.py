"""A broker that delivers each job at least once, and stores the results. Replace it with your own.

A request is `POST /FUNCTION`, with the argument as JSON. A job is a pair of an account and an id.

Usage: broker.py PORT LEASE_SECONDS
"""

import json
import sqlite3
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

lease_seconds = int(sys.argv[2])
# The working directory is the data folder of this node.
database = sqlite3.connect("jobs.db", check_same_thread=False)
database.executescript("""
    PRAGMA locking_mode = EXCLUSIVE;
    PRAGMA journal_mode = WAL;
    PRAGMA synchronous = FULL;
    CREATE TABLE IF NOT EXISTS jobs (account, id, leased_until, PRIMARY KEY (account, id)) WITHOUT ROWID;
    CREATE TABLE IF NOT EXISTS results (account, id, PRIMARY KEY (account, id)) WITHOUT ROWID;
""")
lock = threading.Lock()


def execute(function, argument):
    now = time.time()
    if function == "enqueue":
        database.execute("REPLACE INTO jobs VALUES (?, ?, 0)", argument)
    elif function == "lease":
        query = "SELECT account, id FROM jobs WHERE leased_until < ? LIMIT ?"
        jobs = database.execute(query, [now, argument]).fetchall()
        database.executemany("REPLACE INTO jobs VALUES (?, ?, ?)", [(*job, now + lease_seconds) for job in jobs])
        return jobs
    elif function == "acknowledge":
        database.executemany("DELETE FROM jobs WHERE account = ? AND id = ?", argument)
    elif function == "save-results":
        database.executemany("REPLACE INTO results VALUES (?, ?)", argument)
    elif function == "list-results":
        return [job for (job,) in database.execute("SELECT id FROM results WHERE account = ?", [argument])]
    return None


class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        length = int(self.headers["Content-Length"])
        body = self.rfile.read(length)
        if len(body) < length:
            return  # The client has crashed in the middle of its request.
        with lock, database:
            response = json.dumps(execute(self.path[1:], json.loads(body))).encode()
        self.wfile.write(b"HTTP/1.0 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(response), response))


ThreadingHTTPServer(("", int(sys.argv[1])), Handler).serve_forever()
