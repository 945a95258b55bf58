"""`create ADDRESS REPLICAS COMPRESSION DELETES` creates the streams.
`remove NAME ADDRESS` removes a server from JetStream. `step-down ADDRESS` and `meta-step-down ADDRESS` start elections."""

import json
import sys
import time

import monitoring
from connection import Connection
from jetstream import BUCKET, EVENTS, Rejected, ServerError, create_stream, request

ADMIN = {"user": "admin", "pass": "admin"}
# A server that is not a member for this long counts as removed.
JOIN_TIMEOUT_S = 30


def create(address, replicas, compression, deletes):
    connection = Connection(address, time.monotonic() + 5)
    create_stream(connection, EVENTS, num_replicas=int(replicas), compression=compression)
    create_stream(connection, BUCKET, num_replicas=int(replicas), compression=compression, deny_delete=deletes != "message")


def step_down(address):
    connection = Connection(address, time.monotonic() + 5)
    for stream in (EVENTS, BUCKET):
        request(connection, f"$JS.API.STREAM.LEADER.STEPDOWN.{stream.name}", "")


def meta_step_down(address):
    request(Connection(address, time.monotonic() + 5, ADMIN), "$JS.API.META.LEADER.STEPDOWN", "")


def members(ip):
    """The names of the servers in the metadata group, as far as this node knows them."""
    group = monitoring.page(ip, "varz").get("jetstream", {}).get("meta", {})
    return {group.get("leader"), *(replica["name"] for replica in group.get("replicas", []))}


def is_redundant(name, stream):
    cluster = stream.get("cluster", {})
    current = {cluster.get("leader"), *(replica["name"] for replica in cluster.get("replicas", []) if replica["current"])}
    return None not in current and len(current - {name}) >= max(1, stream["config"]["num_replicas"] - 1)


def try_remove(name, address):
    """NATS also removes the only replica that has some messages. So all others must have caught up first."""
    connection = Connection(address, time.monotonic() + 5)
    for stream in (EVENTS, BUCKET):
        while not is_redundant(name, request(connection, f"$JS.API.STREAM.INFO.{stream.name}", "")):
            time.sleep(0.25)
    connection = Connection(address, time.monotonic() + 5, ADMIN)
    try:
        request(connection, "$JS.API.SERVER.REMOVE", json.dumps({"peer": name}))
    except ServerError as error:
        if "not a member" not in str(error):
            raise


def remove(name, address):
    """A new server must join first. Otherwise it joins after its removal, and still counts for the quorum when it is gone."""
    deadline = time.monotonic() + JOIN_TIMEOUT_S
    while name not in members(address.split(":")[0]) and time.monotonic() < deadline:
        time.sleep(0.25)
    # A removal may succeed without a response. A new process would then wait for the server to join.
    while True:
        try:
            return try_remove(name, address)
        except (OSError, Rejected, ServerError) as error:
            print(f"could not remove {name}: {error}", file=sys.stderr, flush=True)
            time.sleep(0.25)


COMMANDS = {"create": create, "remove": remove, "step-down": step_down, "meta-step-down": meta_step_down}
COMMANDS[sys.argv[1]](*sys.argv[2:])
