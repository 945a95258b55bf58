"""`server.py BEHAVIOR` stores sets in a file. The behavior says when and how its processes exit."""

import json
import os
import socket
import socketserver
import subprocess
import sys
import time
import traceback
from http.server import BaseHTTPRequestHandler, HTTPServer, ThreadingHTTPServer

BEHAVIOR = sys.argv[1]
STARTED_AT = time.monotonic()
adds = 0
is_stuck = False
failed_keys = []


def is_time_to_crash():
    return adds >= 20 and time.monotonic() - STARTED_AT > 3


def add(key, element):
    global adds, is_stuck
    adds += 1
    if BEHAVIOR in ("crashes", "worker-crashes") and is_time_to_crash():
        sys.exit("lost the quorum: No space left on device")
    if BEHAVIOR == "exits-with-0" and is_time_to_crash():
        try:
            raise AssertionError("the index is full")
        except AssertionError:
            traceback.print_exc()
            os._exit(0)
    if BEHAVIOR == "restart-fails" and adds == 20:
        # Only the next process fails, just after it has opened its port.
        open("has-served", "w").close()
        os._exit(0)
    if BEHAVIOR == "forks-with-timeout" and adds == 15:
        time.sleep(1.2)
        try:
            raise TimeoutError("the client is silent")
        except TimeoutError:
            traceback.print_exc()
            os._exit(1)
    if BEHAVIOR == "young-worker-crashes":
        # The master replaces each worker after one write.
        os._exit(1 if os.path.getsize("workers") == 20 else 0)
    if is_time_to_crash() and BEHAVIOR.startswith("background-"):
        open("poison", "w").close()
    if BEHAVIOR == "runs-helpers" and adds % 20 == 1:
        subprocess.run(["ls", "missing"])
    if BEHAVIOR == "forks-silent-children" and adds % 20 == 1 and os.fork() == 0:
        # It has inherited the listening socket.
        time.sleep(1.2)
        os._exit(1)
    try:
        if BEHAVIOR == "destroys-its-file":
            content = open("sets").read()
            with open("sets", "w") as file:
                file.write(content + json.dumps([key, element]) + "\n")
            return
        with open("sets", "a") as file:
            file.write(json.dumps([key, element]) + "\n")
    except OSError as error:
        print("can't save:", error, flush=True)
        if BEHAVIOR == "hangs":
            time.sleep(1000)
        failed_keys.append(key)
        if BEHAVIOR in ("waits-for-space", "threads-wait-for-space"):
            time.sleep(0.5)
            add(key, element)
        else:
            is_stuck = True


def block_after_disk_error(method, key):
    """As if the first error had left a lock behind that only some requests need."""
    needs_lock = {
        "threads-block-writes": method == "POST",
        "threads-block-reads": method == "GET",
        "threads-block-one-key": method == "POST" and key in failed_keys[:1],
    }
    if failed_keys and needs_lock.get(BEHAVIOR):
        time.sleep(1000)


def etcd_members():
    """What a peer of etcd returns. Its list may lack the new member, and it never returns its version."""
    ports = [8000] if BEHAVIOR == "outdated-members" else [8000, 2380]
    return [{"id": port, "peerURLs": [f"http://127.0.0.1:{port}"]} for port in ports]


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        block_after_disk_error("GET", self.path)
        if self.path == "/members":
            self.respond(etcd_members())
        else:
            self.respond([element for key, element in map(json.loads, open("sets")) if key == self.path])

    def do_POST(self):
        element = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if BEHAVIOR == "forks-for-connections" and adds >= 15:
            # The response fails, as if the client had given up.
            self.connection.shutdown(socket.SHUT_WR)
        block_after_disk_error("POST", self.path)
        if not is_stuck:
            add(self.path, element)
        self.respond(None)

    def respond(self, value):
        body = json.dumps(value).encode()
        self.send_response(500 if is_stuck else 200)
        self.send_header("Content-Length", str(len(body)))
        self.send_header("X-Etcd-Cluster-ID", "1")
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


def watch_dependency():
    while True:
        try:
            socket.create_connection(("store", 8000)).close()
        except OSError as error:
            sys.exit(f"the store is down: {error}")
        time.sleep(0.2)


def replace_workers():
    """Only returns in a worker."""
    open("workers", "w").close()
    while os.fork() != 0:
        os.wait()
        with open("workers", "a") as file:
            file.write(".")


def work_in_background():
    """Has no socket, and fails silently."""
    while not os.path.exists("poison"):
        time.sleep(0.1)
    time.sleep(2)
    os._exit(1)


if BEHAVIOR == "depends":
    watch_dependency()
if not os.path.exists("sets"):
    open("sets", "w").write('["", null]\n')
    open("identity", "w").write("intact")
if os.path.getsize("sets") == 0 or not os.path.exists("identity"):
    sys.exit("a file is corrupt")
if BEHAVIOR.startswith("background-") and os.fork() == 0:
    work_in_background()
if BEHAVIOR == "restart-fails" and os.path.exists("has-served"):
    socket.create_server(("", 8000))
    os.remove("has-served")
    os._exit(1)
if BEHAVIOR in ("forks-for-connections", "forks-with-timeout"):
    Handler.protocol_version = "HTTP/1.1"
    # With a timeout, a child waits in the same system call as a worker.
    Handler.timeout = 60
    socketserver.ForkingTCPServer(("", 8000), Handler).serve_forever()
if BEHAVIOR == "launcher" and os.fork() != 0:
    time.sleep(2)
    subprocess.run([sys.executable, "-S", "-c", "raise SystemExit(1)"])
    os.wait()
server_class = ThreadingHTTPServer if BEHAVIOR.startswith("threads-") else HTTPServer
server = server_class(("", 8000), Handler)
if BEHAVIOR in ("worker-crashes", "young-worker-crashes", "background-of-master"):
    replace_workers()
server.serve_forever()
