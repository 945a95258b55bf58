"""Runs the calls of Rashomon on JetStream. README.md explains the reads and the outcomes."""

import json
import os
import sys
import time

from connection import Connection
from jetstream import BUCKET, EVENTS, Rejected, ServerError, consume, request

TIMEOUT_S = int(os.environ["RASHOMON_TIMEOUT_MS"]) / 1000
READS_HAVE_BARRIER = os.environ["RASHOMON_SET_READS"] == "barrier"
BATCH = {"batch": 100_000} if os.environ["RASHOMON_SET_BATCH"] == "true" else {}
# About this many direct gets cost as much as a consumer.
MAX_SINGLE_GETS = 10


def stream_of(key):
    """The keys of the workload `register` are r0, r1, ..."""
    return BUCKET if key.startswith("r") else EVENTS


def subject_of(key, last_token):
    return f"{stream_of(key).prefix}.{key}.{last_token}"


class Client:
    def __init__(self):
        self.connection = None
        # For the workload `log`: the next sequence to poll, by key.
        self.positions = {}

    def publish(self, key, value, header=None):
        return request(self.connection, subject_of(key, "value"), json.dumps(value), header)["seq"]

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

    def values(self, key, has_barrier, start=1):
        """The values of a key as (sequence, value). A replica that has the barrier also has all earlier messages."""
        barrier = request(self.connection, subject_of(key, "barrier"), "")["seq"] if has_barrier else 0
        while True:
            messages = self.direct_get(key, start)
            if (messages[-1][0] if messages else 0) >= barrier:
                return [(sequence, json.loads(body)) for sequence, body in messages if body]
            time.sleep(0.02)

    def last_value(self, key):
        return (self.values(key, READS_HAVE_BARRIER) or [(0, None)])[-1]

    def read(self, key):
        if stream_of(key) is BUCKET:
            return self.last_value(key)[1]
        return [value for _, value in self.values(key, READS_HAVE_BARRIER)]

    def cas(self, key, old, new):
        sequence, current = self.last_value(key)
        if current != old:
            raise Rejected("the key has another value")
        self.publish(key, new, f"Nats-Expected-Last-Subject-Sequence: {sequence}")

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
        else:
            self.publish(key, value)
        return {}

    def outcome(self, call):
        deadline = time.monotonic() + TIMEOUT_S
        try:
            self.connection = self.connection or Connection(os.environ["RASHOMON_ADDRESS"], deadline)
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
