"""A key-value store on PySyncObj, with a journal and snapshots. Reads go through the log, and return the data of this node.

Usage: pysyncobj_server.py FOLDER_OF_THE_LIBRARY
"""

import json
import os
import sys
import threading

import small_http

sys.path.insert(0, sys.argv[1])
from pysyncobj import SyncObj, SyncObjConf, SyncObjConsumer, SyncObjException, replicated

RAFT_PORT = 7000
TIMEOUT_S = 5
PADDING = " " * int(os.environ["PADDING"])


class Store(SyncObjConsumer):
    def __init__(self):
        super().__init__()
        self.values = {}

    @replicated
    def execute(self, method, key, body):
        if method == "GET":
            return (200, json.dumps(self.values[key])) if key in self.values else (404, "")
        if method == "PUT":
            self.values[key] = json.loads(body or "null")
        elif method == "POST":
            self.values.setdefault(key, []).append(json.loads(body))
        else:
            self.values.pop(key, None)
        return 200, ""


def handle(method, path, body):
    if path == "/ready":
        return (200 if node.isReady() else 503), ""
    if path == "/leader":
        return 200, json.dumps(node._isLeader())
    if path == "/snapshot":
        node.forceLogCompaction()
        return 202, ""
    try:
        return store.execute(method, path, body and body + PADDING, sync=True, timeout=TIMEOUT_S)
    except SyncObjException as error:
        return 500, str(error.errorCode)


config = SyncObjConf(
    journalFile="journal",
    fullDumpFile="snapshot",
    logCompactionMinEntries=int(os.environ["SNAPSHOT_ENTRIES"]),
    logCompactionBatchSize=int(os.environ["BATCH_BYTES"]),
    appendEntriesBatchSizeBytes=int(os.environ["BATCH_BYTES"]),
    # The main thread ticks, so that an exception of the library ends the server in all versions.
    autoTick=False,
)
store = Store()
peers = [f"{ip}:{RAFT_PORT}" for ip in os.environ["PEERS"].split()]
node = SyncObj(f"{os.environ['IP']}:{RAFT_PORT}", peers, config, consumers=[store])
threading.Thread(target=small_http.serve, args=(int(os.environ["PORT"]), handle), daemon=True).start()
while True:
    node.doTick(config.autoTickPeriod)
