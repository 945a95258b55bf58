"""A durable store of sets, with a log and a snapshot. Its argument names one mistake, or is `none`."""

import _thread
import json
import os
import select
import signal
import socket
import sys
import time

BUG = sys.argv[1]
# Larger than a page, so that a full disk can cut a record.
RECORD_BYTES = 5000
# In virtual time, a thread has begun its sync by then, but rarely finished it.
THREAD_START_S = 0.0001


def sync_directory():
    if BUG != "no-directory-sync":
        directory = os.open(".", os.O_RDONLY)
        os.fsync(directory)
        os.close(directory)


def write_file(name, text):
    with open(name, "w") as file:
        file.write(text)
        file.flush()
        os.fsync(file.fileno())


def replace_file(name, text):
    write_file("temporary", text)
    os.rename("temporary", name)
    sync_directory()


def create_database():
    if BUG == "unsynced-header":
        with open("header", "w") as file:
            file.write("1")
    elif BUG == "header-in-place":
        write_file("header", "1")
    else:
        replace_file("header", "1")


class Store:
    def __init__(self):
        if not os.path.exists("header"):
            create_database()
        int(open("header").read())
        self.sets = json.load(open("snapshot")) if os.path.exists("snapshot") else {}
        self.log = os.open("log", os.O_RDWR | os.O_CREAT)
        sync_directory()
        self.end = 0
        while len(record := os.pread(self.log, RECORD_BYTES, self.end)) == RECORD_BYTES and 0 not in record:
            self.apply(*json.loads(record))
        os.ftruncate(self.log, self.end)
        os.fsync(self.log)
        if BUG == "recovery":
            self.compact_in_wrong_order()

    def apply(self, key, element):
        if element not in self.sets.setdefault(key, []):
            self.sets[key].append(element)
        self.end += RECORD_BYTES

    def add(self, key, element):
        record = json.dumps([key, element]).rjust(RECORD_BYTES).encode()
        try:
            written = os.pwrite(self.log, record, self.end)
            if written < RECORD_BYTES and BUG != "short-write":
                raise OSError("short write")
        except OSError:
            if BUG != "gap-after-error":
                raise
            self.end += RECORD_BYTES
            return 500
        if BUG == "background-sync":
            _thread.start_new_thread(os.fsync, (self.log,))
            time.sleep(THREAD_START_S)
        else:
            os.fsync(self.log)
        self.apply(key, element)
        return 200

    def clear_log(self):
        os.ftruncate(self.log, 0)
        os.fsync(self.log)
        self.end = 0

    def compact(self):
        replace_file("snapshot", json.dumps(self.sets))
        self.clear_log()

    def compact_in_wrong_order(self):
        self.clear_log()
        replace_file("snapshot", json.dumps(self.sets))

    def respond(self, method, path, body):
        if path == "/compact":
            (self.compact_in_wrong_order if BUG == "compaction" else self.compact)()
            return 200, None
        if method == "GET":
            return 200, self.sets.get(path, [])
        return self.add(path, json.loads(body)), None


def serve(store):
    """Handles one request at a time, until SIGTERM."""
    listener = socket.create_server(("", 8000))
    signals, wakeup = socket.socketpair()
    wakeup.setblocking(False)
    signal.signal(signal.SIGTERM, lambda *_: None)
    signal.set_wakeup_fd(wakeup.fileno())
    received = {}
    while True:
        for ready in select.select([signals, listener, *received], [], [])[0]:
            if ready is signals:
                return
            if ready is listener:
                received[listener.accept()[0]] = b""
                continue
            try:
                data = ready.recv(65536)
            except OSError:
                data = b""
            if not data:
                del received[ready]
                continue
            received[ready] += data
            head, separator, body = received[ready].decode().partition("\r\n\r\n")
            if separator and (body or head.startswith("GET")):
                received[ready] = b""
                status, result = store.respond(*head.split()[:2], body)
                text = json.dumps(result)
                try:
                    ready.sendall(f"HTTP/1.1 {status} X\r\nContent-Length: {len(text)}\r\n\r\n{text}".encode())
                except OSError:
                    pass


store = Store()
serve(store)
(store.compact_in_wrong_order if BUG == "shutdown" else store.compact)()
