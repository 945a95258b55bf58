"""Everyday bugs with sockets. `start` adds one of them to a server: n2 exits if it gets a wrong result from n1."""

import os, threading, time
from socket import *

ADDRESS = ("n1", 9000)
SNAPSHOT = bytes(200_000)


def expect(condition):
    if not condition:
        print("the bug took effect", flush=True)
        os._exit(3)


def send_snapshot(link, bug, _worker):
    # With a timeout, Python makes the socket non-blocking.
    link.settimeout(5)
    (link.send if bug == "short-write" else link.sendall)(SNAPSHOT)


def receive_snapshot(link, bug):
    expect(SNAPSHOT == (link.recv(len(SNAPSHOT)) if bug == "one-recv" else link.makefile("rb").read()))


last_ids, received_ids = [0, 0], set()


def send_id(link, bug, worker):
    counter = worker if bug == "own-counters" else 0
    last_ids[counter] += 1
    link.sendall(b"%d" % last_ids[counter])


def receive_id(link, _bug):
    new = link.makefile("rb").read()
    expect(new not in received_ids)
    received_ids.add(new)


def send_heartbeats(link, _bug, _worker):
    link.setsockopt(SOL_TCP, TCP_USER_TIMEOUT, 500)
    while link.send(b"."):
        time.sleep(0.1)


def receive_heartbeats(link, bug):
    link.setsockopt(SOL_SOCKET, SO_KEEPALIVE, bug != "no-keepalive")
    for option in (TCP_KEEPIDLE, TCP_KEEPINTVL, TCP_KEEPCNT):
        link.setsockopt(SOL_TCP, option, 1)
    while True:
        watchdog = threading.Timer(3, expect, [False])
        watchdog.start()
        try:
            if not link.recv(99):
                return
        finally:
            watchdog.cancel()


def repeat(connect, handle, *arguments):
    while True:
        try:
            with connect() as link:
                handle(link, *arguments)
        except OSError:
            pass
        time.sleep(0.02)


def serve(handle, bug, worker):
    listener = create_server(ADDRESS, reuse_port=True)
    repeat(lambda: listener.accept()[0], handle, bug, worker)


def start(subject, bug):
    if gethostname() == "n1":
        for worker in range(2):
            threading.Thread(target=serve, args=(globals()["send_" + subject], bug, worker)).start()
    else:
        # An exit before the server is ready would be an error of the set-up.
        threading.Timer(1, repeat, (lambda: create_connection(ADDRESS), globals()["receive_" + subject], bug)).start()
