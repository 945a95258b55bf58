"""`fault_targets.py KIND [ARGUMENT]` is one service of a system that stores sets."""

import contextlib
import json
import mmap
import os
import socket
import socketserver
import sys
import threading
import time

KIND, ARGUMENT = (sys.argv + [""])[1:3]
CREATE_NAME = {
    "empty-files": lambda path: open(path, "w").close(),
    "folders": os.mkdir,
    "links": lambda path: os.symlink("nowhere", path),
}


def request(host, line=b"GET /", body=b""):
    with socket.create_connection((host, 8000), timeout=3) as connection:
        connection.sendall(b"%s HTTP/1.0\r\nContent-Length: %d\r\n\r\n%s" % (line, len(body), body))
        return connection.makefile("rb").read()


def store(key, body):
    """Opens and closes its file for each request."""
    with open(f"{ARGUMENT}/sets.db" if KIND == "never-syncs" else "sets.db", "a+") as file:
        if body:
            print(json.dumps([key, json.loads(body)]), file=file, flush=True)
        if KIND != "never-syncs":
            os.fsync(file.fileno())
        file.seek(0)
        return [value for name, value in map(json.loads, file) if name == key]


def store_in_names(key, body):
    """Each element is the name of an empty file, a folder or a link."""
    os.makedirs(ARGUMENT, exist_ok=True)
    prefix = key.encode().hex() + "_"
    if body:
        CREATE_NAME[KIND](f"{ARGUMENT}/{prefix}{body.hex()}")
    names = [name for name in os.listdir(ARGUMENT) if name.startswith(prefix)]
    return [json.loads(bytes.fromhex(name[len(prefix) :])) for name in names]


def write_files_without_data():
    for name, mode in [("access", "a"), ("server.log", "a+"), ("server.pid", "a+"), ("scratch", "w+")]:
        with open(f"{ARGUMENT}/{name}", mode) as file:
            print(time.time(), file=file)
    counters[:8] = os.urandom(8)


class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        line = self.rfile.readline().split()[:2]
        headers = dict(header.lower().split(b":", 1) for header in iter(lambda: self.rfile.readline().strip(), b""))
        body = self.rfile.read(int(headers.get(b"content-length", 0)))
        if not line:
            return
        print(line, file=log, flush=True)
        if KIND == "untidy":
            write_files_without_data()
        if KIND == "proxy":
            self.wfile.write(request(ARGUMENT, b" ".join(line), body))
        else:
            apply = store_in_names if KIND in CREATE_NAME else store
            text = json.dumps(apply(line[1].decode(), body)).encode()
            self.wfile.write(b"HTTP/1.0 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(text), text))


def poll(host):
    while True:
        with contextlib.suppress(OSError):
            request(host)
        time.sleep(0.1)


if KIND == "console":
    threading.Thread(target=poll, args=[ARGUMENT]).start()
if KIND == "slow-restart" and os.path.exists("requests.log"):
    time.sleep(3)
if KIND in ("never-syncs", "untidy"):
    os.makedirs(f"{ARGUMENT}/hsperfdata_user", exist_ok=True)
if KIND == "never-syncs":
    for number in range(4100):
        os.makedirs(f"{ARGUMENT}/cache/{number}", exist_ok=True)
if KIND == "untidy":
    with open(f"{ARGUMENT}/starts", "a+") as starts:
        print(os.getpid(), file=starts)
    descriptor = os.open(f"{ARGUMENT}/hsperfdata_user/1", os.O_RDWR | os.O_CREAT)
    os.ftruncate(descriptor, 4096)
    counters = mmap.mmap(descriptor, 4096)
log = sys.stdout if KIND in CREATE_NAME else open("requests.log", "a")
socketserver.ThreadingTCPServer.allow_reuse_address = True
socketserver.ThreadingTCPServer(("", 8000), Handler).serve_forever()
