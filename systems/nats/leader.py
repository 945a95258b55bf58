"""`leader.py IP` keeps printing the leader that this node knows."""

import json
import os
import sys
import time

import monitoring

IS_SINGLE_SERVER = len(os.environ["RASHOMON_ADDRESSES"].split()) == 1
# A single server always leads. But Rashomon restarts a probe that prints nothing for too long.
INTERVAL_S = 10 if IS_SINGLE_SERVER else 0.5


def leader(ip):
    """Each stream has its own leader. The one that counts is that of the stream which the workload uses."""
    accounts = monitoring.page(ip, "jsz?streams=true").get("account_details", [])
    streams = [stream for account in accounts for stream in account.get("stream_detail", [])]
    busiest = max(streams, key=lambda stream: (stream["state"]["last_seq"], stream["name"]), default={})
    server = busiest.get("cluster", {}).get("leader")
    return server and server.split("-")[0]


while True:
    print(json.dumps(IS_SINGLE_SERVER or leader(sys.argv[1])), flush=True)
    time.sleep(INTERVAL_S)
