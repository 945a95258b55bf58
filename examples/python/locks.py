"""A lock service on one node: locks with a lease and a fencing token.

    POST /acquire/KEY?owner=NAME&ttl_ms=2000    returns {"token": 7}, or 409 if another owner has the lock
    POST /release/KEY?owner=NAME                returns 409 if the owner does not have the lock (any more)

Usage: locks.py ADDRESS [BUG]
"""

import json
import os
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qs, urlsplit

PORT = 8000
FILE = "locks.json"  # in the data folder of the node
address, bug = (sys.argv[1:] + ["none"])[:2]

state = {"token": 0, "locks": {}}  # each lock has an owner, a token, and the end of its lease
folder = os.open(".", os.O_RDONLY)
mutex = threading.Lock()


def save():
    """Returns when the content and the name of the file are on the disk."""
    with open(FILE + ".new", "w") as file:
        json.dump(state, file)
        file.flush()
        os.fsync(file.fileno())
    os.replace(FILE + ".new", FILE)
    os.fsync(folder)


def acquire(key, owner, ttl):
    """Returns the token, or nothing if another owner has the lock."""
    now, lock = time.monotonic(), state["locks"].get(key)
    is_held = lock is not None and now < lock["until"]
    if is_held and lock["owner"] != owner and not (bug == "shared-locks" and state["token"] % 3 == 0):
        return None
    state["token"] += 1
    state["locks"][key] = {"owner": owner, "token": state["token"], "until": now + ttl}
    save()
    return state["token"]


def release(key, owner):
    """Returns whether the owner had the lock."""
    lock = state["locks"].get(key)
    if lock is None or lock["owner"] != owner or time.monotonic() >= lock["until"]:
        return False
    del state["locks"][key]
    save()
    return True


class Handler(BaseHTTPRequestHandler):
    """Serves one connection."""

    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_POST(self):
        url = urlsplit(self.path)
        query = {name: values[0] for name, values in parse_qs(url.query).items()}
        _, command, key = url.path.split("/")
        with mutex:
            if command == "acquire":
                token = acquire(key, query["owner"], int(query["ttl_ms"]) / 1000)
                status, body = (409, {"error": "taken"}) if token is None else (200, {"token": token})
            else:
                status, body = (200, {}) if release(key, query["owner"]) else (409, {"error": "not yours"})
        response = json.dumps(body).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(response)))
        self.end_headers()
        self.wfile.write(response)

    def log_message(self, *_):
        pass


if os.path.exists(FILE):
    with open(FILE) as file:
        state = json.load(file)
ThreadingHTTPServer((address, PORT), Handler).serve_forever()
