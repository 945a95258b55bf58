"""`create ADDRESS REPLICAS COMPRESSION` creates the streams. `leader IP` keeps printing the leader that this node knows.
`remove NAME ADDRESS` removes a server from JetStream. `step-down ADDRESS` and `meta-step-down ADDRESS` start elections."""

import json
import sys
import time
from urllib.request import ProxyHandler, build_opener

from connection import Connection
from jetstream import BUCKET, EVENTS, Rejected, ServerError, request

HTTP = build_opener(ProxyHandler({}))
ADMIN = {"user": "admin", "pass": "admin"}
# A server that is not a member for this long counts as removed.
JOIN_TIMEOUT_S = 30


def create(address, replicas, compression):
    connection = Connection(address, time.monotonic() + 5)
    for name, prefix, config in (EVENTS, BUCKET):
        common = {"name": name, "subjects": [f"{prefix}.>"], "num_replicas": int(replicas), "allow_direct": True}
        request(connection, f"$JS.API.STREAM.CREATE.{name}", json.dumps({**common, **config, "compression": compression}))


def step_down(address):
    connection = Connection(address, time.monotonic() + 5)
    for stream in (EVENTS, BUCKET):
        request(connection, f"$JS.API.STREAM.LEADER.STEPDOWN.{stream.name}", "")


def meta_step_down(address):
    request(Connection(address, time.monotonic() + 5, ADMIN), "$JS.API.META.LEADER.STEPDOWN", "")


def monitor(ip, path):
    """A page of the monitoring port; empty if the node does not respond."""
    try:
        with HTTP.open(f"http://{ip}:8222/{path}", timeout=2) as response:
            return json.load(response)
    except OSError:
        return {}


def members(ip):
    """The names of the servers in the metadata group, as far as this node knows them."""
    group = monitor(ip, "varz").get("jetstream", {}).get("meta", {})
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


def leader(ip):
    """Each stream has its own leader. The one that counts is that of the stream which the workload uses."""
    while True:
        accounts = monitor(ip, "jsz?streams=true").get("account_details", [])
        streams = [stream for account in accounts for stream in account.get("stream_detail", [])]
        busiest = max(streams, key=lambda stream: (stream["state"]["last_seq"], stream["name"]), default={})
        server = busiest.get("cluster", {}).get("leader")
        print(json.dumps(server and server.split("-")[0]), flush=True)
        time.sleep(0.5)


COMMANDS = {"create": create, "leader": leader, "remove": remove, "step-down": step_down, "meta-step-down": meta_step_down}
COMMANDS[sys.argv[1]](*sys.argv[2:])
