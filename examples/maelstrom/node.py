#!/usr/bin/env python3
"""A node for the workloads broadcast and lin-kv of `rashomon maelstrom`.

With the argument `forgetful` it sends each broadcast only once, so partitions make it lose messages.
With the argument `seq-kv` it keeps its registers in that service, so it returns stale values.
"""

import json
import sys
import threading
import time

STORE = "seq-kv" if "seq-kv" in sys.argv else "lin-kv"
lock = threading.Lock()
name, neighbors, messages = None, [], set()
unacknowledged = {}  # By neighbor: the messages that it may lack.
forwarded = {}  # By the ID of a request to the store: the request of the client.
last_id = 0


def send(dest, body):
    global last_id
    last_id += 1
    print(json.dumps({"src": name, "dest": dest, "body": {**body, "msg_id": last_id}}), flush=True)
    return last_id


def reply(request, **body):
    send(request["src"], {"type": request["body"]["type"] + "_ok", **body, "in_reply_to": request["body"]["msg_id"]})


def learn(values, source):
    new = set(values) - messages
    messages.update(new)
    for neighbor in neighbors:
        if new and neighbor != source:
            unacknowledged.setdefault(neighbor, set()).update(new)
            send(neighbor, {"type": "gossip", "messages": sorted(new)})


def retry():
    while True:
        time.sleep(1)
        with lock:
            for neighbor, values in unacknowledged.items():
                if values:
                    send(neighbor, {"type": "gossip", "messages": sorted(values)})


def handle(message):
    global name, neighbors
    source, body = message["src"], message["body"]
    if source == STORE:
        reply(forwarded.pop(body["in_reply_to"]), **body)
    elif "key" in body:
        forwarded[send(STORE, body)] = message
    elif body["type"] == "init":
        name = body["node_id"]
        reply(message)
    elif body["type"] == "topology":
        neighbors = body["topology"][name]
        reply(message)
    elif body["type"] == "broadcast":
        learn([body["message"]], source)
        reply(message)
    elif body["type"] == "gossip":
        learn(body["messages"], source)
        reply(message, messages=body["messages"])
    elif body["type"] == "gossip_ok":
        unacknowledged[source].difference_update(body["messages"])
    elif body["type"] == "read":
        reply(message, messages=sorted(messages))
    else:
        reply(message, type="error", code=10, text="not supported")


if "forgetful" not in sys.argv:
    threading.Thread(target=retry, daemon=True).start()
for line in sys.stdin:
    with lock:
        handle(json.loads(line))
