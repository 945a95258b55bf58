"""Runs the calls of Rashomon on JetStream. README.md explains the reads and the outcomes."""

import json
import os
import sys
import time

import monitoring
from connection import Connection
from jetstream import BUCKET, EVENTS, Rejected, ServerError, consume, create_stream, own_stream, request

TIMEOUT_S = int(os.environ["RASHOMON_TIMEOUT_MS"]) / 1000
ADDRESS = os.environ["RASHOMON_ADDRESS"]
IS_SINGLE_SERVER = len(os.environ["RASHOMON_ADDRESSES"].split()) == 1
READS_HAVE_BARRIER = os.environ["RASHOMON_SET_READS"] == "barrier"
HAS_OWN_STREAMS = os.environ["RASHOMON_SET_REGISTERS"] == "streams" and IS_SINGLE_SERVER
DELETES = os.environ["RASHOMON_SET_DELETES"]
COMPRESSION = os.environ["RASHOMON_SET_COMPRESSION"]
VALUE_BYTES = int(os.environ["RASHOMON_SET_VALUE_BYTES"])
BATCH = {"batch": 100_000} if os.environ["RASHOMON_SET_BATCH"] == "true" else {}
# About this many direct gets cost as much as a consumer.
MAX_SINGLE_GETS = 10
# Values in a register's own stream are padded to this size, so that a few writes fill a block.
PADDED_BYTES = 7000
# The sequence and the value of a register without a message.
MISSING = (0, None)
# The headers of `delete` and `purge` in the key-value API.
DELETE_MARKER = "KV-Operation: DEL"
PURGE_MARKER = "KV-Operation: PURGE\r\nNats-Rollup: sub"


def is_register(key):
    """The keys of the workload `register` are r0, r1, ..., and those of `delete` d0, d1, ..."""
    return key.startswith(("r", "d"))


def has_own_stream(key):
    return HAS_OWN_STREAMS and is_register(key)


def stream_of(key):
    if has_own_stream(key):
        return own_stream(key, VALUE_BYTES)
    return BUCKET if is_register(key) else EVENTS


def subject_of(key, last_token):
    return f"{stream_of(key).prefix}.{key}.{last_token}"


def connect(deadline):
    """After a write error, a stream ignores messages until a restart. That is by design, and the health check reports it."""
    if IS_SINGLE_SERVER:
        ip, _port = ADDRESS.split(":")
        health = monitoring.page(ip, "healthz?details=true", timeout_s=TIMEOUT_S / 2)
        if any("write error" in problem.get("error", "") for problem in health.get("errors", [])):
            raise ConnectionError("the health check reports a write error")
    return Connection(ADDRESS, deadline)


class Client:
    def __init__(self):
        self.connection = None
        # For the workload `log`: the next sequence to poll, by key.
        self.positions = {}
        self.keys_with_stream = set()

    def prepare_stream(self, key):
        """Only creates a stream once, so that its loss does not go unnoticed."""
        if not has_own_stream(key) or key in self.keys_with_stream:
            return
        try:
            create_stream(self.connection, stream_of(key), compression=COMPRESSION)
        except ServerError as error:
            raise Rejected(f"could not create the stream: {error}") from error
        self.keys_with_stream.add(key)

    def publish(self, key, value, header=None):
        body = json.dumps(value).ljust(PADDED_BYTES if has_own_stream(key) else 0)
        return request(self.connection, subject_of(key, "value"), body, header)["seq"]

    def direct_get(self, key, start):
        """The messages of a key at some replica, as (sequence, body)."""
        messages = []
        is_in_batch = False
        while True:
            if not is_in_batch:
                query = {"seq": messages[-1][0] + 1 if messages else start, "next_by_subj": subject_of(key, "*"), **BATCH}
                responses = self.connection.request(f"$JS.API.DIRECT.GET.{stream_of(key).name}", json.dumps(query))
            message = next(responses)
            if message.status in ("204", "404"):  # The end of the batch, or no messages.
                return messages
            if message.status:
                raise Rejected(f"status {message.status} for a direct get")
            messages.append((int(message.headers["Nats-Sequence"]), message.body))
            # Servers before 2.11 ignore `batch`, and return one message without this header.
            is_in_batch = "Nats-Num-Pending" in message.headers
            if BATCH and not is_in_batch and len(messages) == MAX_SINGLE_GETS:
                return messages + consume(self.connection, stream_of(key), subject_of(key, "*"), messages[-1][0] + 1)

    def publish_barrier(self, key):
        return request(self.connection, subject_of(key, "barrier"), "")["seq"]

    def values(self, key, has_barrier, start=1):
        """The values of a key as (sequence, value). A replica that has the barrier also has all earlier messages."""
        barrier = self.publish_barrier(key) if has_barrier else 0
        while True:
            messages = self.direct_get(key, start)
            if (messages[-1][0] if messages else 0) >= barrier:
                return [(sequence, json.loads(body)) for sequence, body in messages if body]
            time.sleep(0.02)

    def last_value(self, key):
        """The value of a register as (sequence, value)."""
        if not IS_SINGLE_SERVER:
            return (self.values(key, READS_HAVE_BARRIER) or [MISSING])[-1]
        # The barrier syncs a write that a kill has interrupted, so that the read only returns durable data.
        # The read does not wait for it: a single server is never stale, and a purge may remove the barrier.
        if READS_HAVE_BARRIER:
            self.publish_barrier(key)
        query = json.dumps({"last_by_subj": subject_of(key, "value")})
        message = next(self.connection.request(f"$JS.API.DIRECT.GET.{stream_of(key).name}", query))
        if message.status == "404":
            return MISSING
        if message.status:
            raise Rejected(f"status {message.status} for a direct get")
        return int(message.headers["Nats-Sequence"]), json.loads(message.body)

    def read(self, key):
        if is_register(key):
            return self.last_value(key)[1]
        return [value for _, value in self.values(key, READS_HAVE_BARRIER)]

    def cas(self, key, old, new):
        sequence, current = self.last_value(key)
        if current != old:
            raise Rejected("the key has another value")
        self.publish(key, new, f"Nats-Expected-Last-Subject-Sequence: {sequence}")

    def delete(self, key):
        if DELETES == "marker":
            self.publish(key, None, DELETE_MARKER)
        # In a cluster, only a published message is ordered with the barrier of a read.
        elif DELETES == "rollup" or not IS_SINGLE_SERVER:
            self.publish(key, None, PURGE_MARKER)
        elif DELETES == "message":
            self.delete_message(key)
        else:
            self.purge(key)

    def delete_message(self, key):
        """A sequence is never used again, so this can't remove a later value."""
        sequence, _ = self.last_value(key)
        if sequence:
            request(self.connection, f"$JS.API.STREAM.MSG.DELETE.{stream_of(key).name}", json.dumps({"seq": sequence}))

    def purge(self, key):
        """Without a filter, the server replaces the folder of the stream instead of removing single messages."""
        body = "" if has_own_stream(key) else json.dumps({"filter": subject_of(key, "value")})
        request(self.connection, f"$JS.API.STREAM.PURGE.{stream_of(key).name}", body)

    def assign(self, keys):
        if not keys:
            raise NotImplementedError("this client has no consumer groups")
        self.positions = dict.fromkeys(keys, 1)

    def poll(self, keys):
        """Reads these keys completely, or without keys continues in the assigned ones."""
        if keys:
            return [(key, *record) for key in keys for record in self.values(key, True)]
        records = [(key, *record) for key, start in self.positions.items() for record in self.values(key, False, start)]
        self.positions.update((key, sequence + 1) for key, sequence, _ in records)
        return records

    def execute(self, call):
        """Returns the fields of the result."""
        f, key, value = call["f"], call.get("key"), call.get("value")
        if key:
            self.prepare_stream(key)
        if f == "read":
            return {"value": self.read(key)}
        if f == "poll":
            return {"value": self.poll(call["keys"])}
        if f == "send":
            return {"offset": self.publish(key, value)}
        if f == "assign":
            self.assign(call["keys"])
        elif f == "cas":
            self.cas(key, *value)
        elif f == "delete":
            self.delete(key)
        else:
            self.publish(key, value)
        return {}

    def outcome(self, call):
        deadline = time.monotonic() + TIMEOUT_S
        try:
            self.connection = self.connection or connect(deadline)
        except OSError as error:
            return {"type": "fail", "error": f"no connection: {error}"}
        self.connection.deadline = deadline
        try:
            return {"type": "ok", **self.execute(call)}
        except NotImplementedError as error:
            return {"type": "unsupported", "error": str(error)}
        except Rejected as error:
            return {"type": "fail", "error": str(error)}
        except (OSError, ServerError) as error:
            self.connection.close()
            self.connection = None
            return {"type": "fail" if call["f"] in ("read", "poll") else "info", "error": str(error)}


client = Client()
for line in sys.stdin:
    print(json.dumps(client.outcome(json.loads(line))), flush=True)
