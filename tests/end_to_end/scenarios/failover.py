"""A list store with heartbeats. A folder that all nodes share replaces the replication.

Usage: failover.py MODE START_SECONDS HEARTBEAT_SECONDS OWN_ADDRESS ADDRESS...

slow-failover   ignores writes after it has lost a peer, as if it had forwarded them to the old leader
slow-writes     each write waits for a lost peer, and then succeeds without it
reads-need-all  rejects reads without all peers
tight-timeout   exits after a slow round trip
long-catch-up   rejects writes after it has lost a peer, until it has sent many chunks to the other one, which installs them
full-queue      a queue that rejects values beyond its capacity
slow-join       after a replacement, rejects writes without all original peers, because the new node does not vote yet
needs-all       a bug: it ignores writes without all peers
stays-stuck     a bug: like needs-all, and after it has lost a peer, the last node never responds again
stale-read      a bug: it returns an empty list without any peer
livelock        a bug: like long-catch-up, but it never gets past the first chunk
stale-start     a bug: it returns an empty list for a moment after its start
outage          a bug: all nodes reject writes for a while
hang            a bug: the last node soon ignores all writes
"""

import contextlib
import fcntl
import json
import os
import pathlib
import socket
import sys
import threading
import time

FOLDER = pathlib.Path("../../shared")
PEER_PORT = 7000
SLOW_FAILOVER_S = 7
SLOW_WRITE_S = 7
QUEUE_CAPACITY = 2
MAX_ROUND_TRIP_S = 0.03
STALE_START_S = 0.6
HANG_AFTER_S = 5
OUTAGE_S = 13
INSTALL_S = 3
CHUNKS = 900
CHUNK_S = 0.004

mode, start_s, heartbeat, own_address, *addresses = sys.argv[1:]
time.sleep(float(start_s))
heartbeat_s = float(heartbeat)
lost_after_s = heartbeat_s + MAX_ROUND_TRIP_S
started_at = time.monotonic()
last_pong = {peer: started_at for peer in addresses if peer != own_address}
needs_catch_up = mode in ["long-catch-up", "livelock"]
is_stuck = threading.Event()


def ping(peer):
    while True:
        with contextlib.suppress(OSError), socket.create_connection((peer, PEER_PORT), 1) as link:
            while True:
                sent_at = time.monotonic()
                link.sendall(b"x")
                link.recv(1)
                last_pong[peer] = time.monotonic()
                if mode == "tight-timeout" and last_pong[peer] - sent_at > MAX_ROUND_TRIP_S:
                    os._exit(3)
                time.sleep(heartbeat_s)
        time.sleep(0.2)


def pong(link):
    with contextlib.suppress(OSError), link:
        while link.recv(16):
            link.sendall(b"x")


def outages():
    """For how long each lost peer has been silent."""
    ages = [time.monotonic() - last for last in last_pong.values()]
    return [age for age in ages if age > lost_after_s]


def lacks_original_peer() -> bool:
    lost = [peer for peer, last in last_pong.items() if time.monotonic() - last > lost_after_s]
    return any(not (FOLDER / f"replaced-{peer}").exists() for peer in lost)


def catch_up():
    global needs_catch_up
    while not any(age > 1 for age in outages()):
        time.sleep(heartbeat_s)
    peer = max(last_pong, key=last_pong.get)
    with contextlib.suppress(OSError), socket.create_connection((peer, PEER_PORT), 1) as link:
        chunk = 0
        while chunk < CHUNKS:
            next_at = time.monotonic() + CHUNK_S
            link.sendall(b"%d" % chunk)
            link.recv(1)
            chunk += mode != "livelock"
            time.sleep(max(0, next_at - time.monotonic()))
    time.sleep(INSTALL_S)
    needs_catch_up = False


def handle_queue(method, file, body):
    with (FOLDER / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        values = json.loads(file.read_text()) if file.exists() else []
        result = None
        if method == "DELETE":
            result, values = values, []
        elif method == "PATCH":
            result = values.pop(0) if values else None
        elif len(values) < QUEUE_CAPACITY:
            values.append(json.loads(body))
        else:
            return 503, None
        file.write_text(json.dumps(values))
        return 200, result


def handle(method, file, body):
    """Returns a status and a body, or None."""
    # By then, this node has noticed a lost peer.
    time.sleep(lost_after_s * 1.2)
    if mode == "stays-stuck" and own_address == addresses[-1] and (outages() or is_stuck.is_set()):
        is_stuck.set()
        return None
    if mode == "full-queue":
        return handle_queue(method, file, body)
    if method == "GET":
        if mode == "stale-read" and len(outages()) == len(last_pong):
            return 200, []
        if mode == "stale-start" and time.monotonic() - started_at < STALE_START_S:
            return 200, []
        if mode == "reads-need-all" and outages():
            return 503, None
        return 200, [json.loads(line) for line in file.read_text().split()] if file.exists() else []
    if mode == "slow-failover" and any(age < SLOW_FAILOVER_S for age in outages()):
        return None
    if mode == "hang" and own_address == addresses[-1] and time.monotonic() - started_at > HANG_AFTER_S:
        return None
    if mode == "slow-join" and any(FOLDER.glob("replaced-*")) and lacks_original_peer():
        return 503, None
    if mode in ["needs-all", "stays-stuck"] and outages():
        return None
    if mode == "outage" and 0 < time.monotonic() - started_at - HANG_AFTER_S < OUTAGE_S:
        return 503, None
    if needs_catch_up and outages():
        return 503, None
    if mode == "slow-writes" and outages():
        time.sleep(SLOW_WRITE_S)
    with file.open("a") as lines:
        print(body, file=lines)
    return 200, None


def serve(client):
    with contextlib.suppress(OSError), client, client.makefile() as requests:
        while head := list(iter(lambda: requests.readline().strip(), "")):
            body = requests.read(sum(int(line.split()[1]) for line in head if line.startswith("content-length")))
            method, path, _ = head[0].split()
            if response := handle(method, FOLDER / path[1:], body):
                text = json.dumps(response[1])
                client.sendall(f"HTTP/1.1 {response[0]} X\r\nContent-Length: {len(text)}\r\n\r\n{text}".encode())


def listen(port, handler):
    server = socket.create_server(("", port))
    while True:
        threading.Thread(target=handler, args=[server.accept()[0]]).start()


FOLDER.mkdir(exist_ok=True)
threading.Thread(target=listen, args=[PEER_PORT, pong]).start()
for peer in last_pong:
    threading.Thread(target=ping, args=[peer]).start()
if needs_catch_up:
    threading.Thread(target=catch_up).start()
listen(8000, serve)
