"""A job queue that repeats an interrupted job when its lock has expired, but drops it after some attempts."""

import json
import socket
import sys
import threading
import time

LOCK_S = 10
WORK_S = 4


def record(job, state):
    with open("journal", "a") as journal:
        print(job, state, time.time(), file=journal)


def read_journal():
    with open("journal", "a+") as journal:
        journal.seek(0)
        return [line.split() for line in journal]


def start(job):
    record(job, "started")
    threading.Timer(WORK_S, record, [job, "done"]).start()


def recover():
    entries = read_journal()
    for job, (state, since) in {job: rest for job, *rest in entries}.items():
        if state != "started":
            continue
        if sum(entry[0] == job for entry in entries) >= int(sys.argv[1]):
            record(job, "dropped")
        else:
            threading.Timer(float(since) + LOCK_S - time.time(), start, [job]).start()


def respond(client):
    with client.makefile() as request:
        head = list(iter(lambda: request.readline().strip(), ""))
        request.read(sum(int(line.split()[1]) for line in head if line.startswith("content-length")))
    # A health probe sends nothing.
    if not head:
        return
    method, path, _ = head[0].split()
    if method == "PUT":
        start(path[1:])
    dropped = json.dumps([job for job, state, _ in read_journal() if state == "dropped"])
    client.sendall(f"HTTP/1.0 200 OK\r\nContent-Length: {len(dropped)}\r\n\r\n{dropped}".encode())


def serve():
    recover()
    server = socket.create_server(("", 8000))
    while True:
        with server.accept()[0] as client:
            respond(client)


def rules():
    import rashomon

    @rashomon.invariant("delivered")
    def delivered(_):
        with socket.create_connection(("n1", 8000)) as server:
            server.sendall(b"GET / HTTP/1.0\r\n\r\n")
            for job in json.loads(server.makefile().readlines()[-1]):
                yield f"job {job} was dropped"

    rashomon.main()


globals()[sys.argv.pop()]()
