"""The streams of a test, and requests to JetStream."""

import collections
import json

Stream = collections.namedtuple("Stream", "name prefix config")
EVENTS = Stream("events", "events", {})
# The name, subjects and options that make a stream a key-value bucket.
BUCKET = Stream(
    "KV_registers",
    "$KV.registers",
    {"max_msgs_per_subject": 1, "discard": "new", "deny_delete": True, "allow_rollup_hdrs": True},
)
# The errors of JetStream for a wrong Nats-Expected-Last-Subject-Sequence.
WRONG_LAST_SEQUENCE = (10071, 10164)
# The server removes it after 5 s without requests.
TEMPORARY_CONSUMER = {"deliver_policy": "by_start_sequence", "ack_policy": "none", "mem_storage": True, "num_replicas": 1}
PULL_ALL = json.dumps({"batch": 100_000, "no_wait": True})


class Rejected(Exception):
    """The call certainly had no effect."""


class ServerError(Exception):
    """An error of JetStream after which a message may still be stored."""


def request(connection, subject, body, header=None):
    message = next(connection.request(subject, body, header))
    if message.status == "503":
        raise Rejected("no responders")
    response = json.loads(message.body)
    if error := response.get("error"):
        raise (Rejected if error.get("err_code") in WRONG_LAST_SEQUENCE else ServerError)(error["description"])
    return response


def consume(connection, stream, subject, start):
    """The messages of a subject at some replica, as (sequence, body), through a new consumer."""
    config = {**TEMPORARY_CONSUMER, "filter_subject": subject, "opt_start_seq": start}
    created = request(connection, f"$JS.API.CONSUMER.CREATE.{stream.name}", json.dumps({"stream_name": stream.name, "config": config}))
    consumer = f"{stream.name}.{created['name']}"
    messages = []
    for message in connection.request(f"$JS.API.CONSUMER.MSG.NEXT.{consumer}", PULL_ALL, ack_prefix=f"$JS.ACK.{consumer}."):
        if message.status in ("404", "408"):  # No messages, or no more.
            return messages
        if message.status:
            raise Rejected(f"status {message.status} for a pull")
        *_, sequence, delivery, _time, _pending = message.reply_to.split(".")
        if int(delivery) != len(messages) + 1:
            raise Rejected("a message of the consumer was lost on its way")
        messages.append((int(sequence), message.body))
