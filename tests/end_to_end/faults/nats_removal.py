"""Removes a server with the script of NATS. The server joins late, and the response to its removal is lost."""

import runpy
import sys
from unittest.mock import patch

JOINS_AT_POLL = 3
polls = 0
removals = 0


def monitor(_ip, _path):
    global polls
    polls += 1
    replicas = [{"name": "n3-1"}] if polls >= JOINS_AT_POLL and not removals else []
    return {"jetstream": {"meta": {"leader": "n1-0", "replicas": replicas}}}


def request(_connection, subject, _body):
    global removals
    if subject != "$JS.API.SERVER.REMOVE":
        return {"config": {"num_replicas": 2}, "cluster": {"leader": "n1-0"}}
    assert polls >= JOINS_AT_POLL, "the server was removed before it had joined"
    removals += 1
    if removals == 1:
        raise TimeoutError("timed out")
    return {}


sys.path.insert(0, "systems/nats")
sys.argv = ["admin.py", "remove", "n3-1", "127.0.0.1:4222"]
with patch("connection.Connection"), patch("jetstream.request", request), patch("monitoring.page", monitor):
    runpy.run_path("systems/nats/admin.py")
assert (polls, removals) == (JOINS_AT_POLL, 2), "the removal must be repeated without another wait"
