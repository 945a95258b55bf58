"""A store of registers and sets whose behavior is known. Usage: server.py BEHAVIOR IP PRIMARY_IP

It is correct unless its behavior says otherwise: the primary appends each change to a file, and the other nodes forward to it.
"""

import ctypes
import http.client
import itertools
import json
import os
import signal
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

behavior, ip, primary = sys.argv[1:]
is_restarted = os.path.exists("started")
is_last_node = ip.endswith("3")
requests = itertools.count(1)
mutex = threading.Lock()
values = {}
# Each node has a folder of its own, and the folder above those is the same for all.
journal = open("../../journal" if behavior == "shared-file" else "journal", "ab+", buffering=0)
replayed = 0
unsaved = []


def apply(method, key, value):
    values[key] = value if method == "PUT" else values.get(key, []) + [value]


def replay():
    global replayed
    for line in os.pread(journal.fileno(), 1 << 24, replayed).splitlines(keepends=True):
        if line.endswith(b"\n"):
            apply(*json.loads(line))
            replayed += len(line)


def save_and_exit(*_):
    journal.write(b"".join(unsaved))
    os._exit(0)


def crash():
    print("about to crash", flush=True)
    open("crashed", "w").close()
    if behavior == "segfault":
        ctypes.string_at(0)
    elif behavior == "worker-aborts":
        if os.fork() == 0:
            os.abort()
    elif behavior == "killed":
        os.kill(os.getpid(), signal.SIGKILL)
    else:
        server.socket.close()
        os._exit(int(behavior.removeprefix("exit-")))


def execute(method, key, value):
    with mutex:
        replay()
        if method == "GET":
            return (200, values[key]) if key in values else (404, None)
        if behavior == "read-only-after-restart" and is_restarted:
            return 503, "read-only"
        change = json.dumps([method, key, value]).encode() + b"\n"
        if behavior in ("memory", "saves-on-shutdown"):
            apply(method, key, value)
            unsaved.append(change)
        elif not (behavior == "drops-after-restart" and is_restarted):
            journal.write(change)
        return 200, None


def forward(method, key, body):
    try:
        connection = http.client.HTTPConnection(primary, 8000, timeout=0.8)
        connection.request(method, key, body)
        response = connection.getresponse()
        return response.status, json.loads(response.read())
    except (OSError, http.client.HTTPException, ValueError):
        return 502, "no response from the primary"


def respond(method, key, body):
    number, is_write = next(requests), method != "GET"
    crashes = behavior in ("segfault", "worker-aborts", "killed") or behavior.startswith("exit-")
    if crashes and number == 60 and not os.path.exists("crashed"):
        crash()
    if behavior == "hangs-after-restart" and is_restarted or behavior == "writes-deadlock" and is_write and number > 150:
        time.sleep(600)
    if behavior == "follower-fails-after-restart" and is_restarted and ip != primary:
        return 500, "broken"
    if behavior == "node-fails-writes" and is_last_node and is_write:
        return 500, "broken"
    if behavior == "read-only-followers" and ip != primary and is_write:
        return 403, "not the primary"
    if behavior == "slow" and number % 25 == 0 or behavior == "slow-after-restart" and is_restarted and number < 12:
        time.sleep(1.3)
    if behavior == "forks-helpers" and number % 20 == 0:
        os.system("false; sleep 5 & kill -9 $!; yes | head -n 1 > /dev/null")
    if key.startswith("/cas/"):
        return 404, "no such path"
    if ip != primary and behavior != "shared-file":
        return forward(method, key, body)
    return execute(method, key, json.loads(body or "null"))


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def handle_request(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        status, value = respond(self.command, self.path, body)
        text = json.dumps(value).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    do_GET = do_PUT = do_POST = handle_request

    def log_message(self, *_):
        pass


class Server(ThreadingHTTPServer):
    request_queue_size = 128

    def handle_error(self, *_):
        pass


if behavior == "saves-on-shutdown":
    PR_SET_PDEATHSIG = 1
    signal.signal(signal.SIGTERM, save_and_exit)
    ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGTERM)
if behavior == "logs-fatal":
    print("FATAL:  the database system is starting up\nconfig on_panic: abort", flush=True)
if is_restarted and behavior == "never-starts-again":
    time.sleep(600)
if is_restarted and behavior == "starts-slowly":
    time.sleep(3)
if is_restarted and behavior == "exits-at-restart":
    sys.exit("the journal is corrupt")
server = Server((ip, 8000), Handler)
if behavior == "leaves-the-network":
    CLONE_NEWNET = 0x40000000
    assert ctypes.CDLL(None).unshare(CLONE_NEWNET) == 0
if behavior == "resumes-itself":
    libc, timer = ctypes.CDLL(None), ctypes.c_void_p()
    libc.timer_create(time.CLOCK_MONOTONIC, (ctypes.c_int * 16)(0, 0, signal.SIGCONT), ctypes.byref(timer))

    def send_sigcont_when_paused():
        # A periodic timer would not do: Linux stops it once its signal is ignored or discarded.
        while True:
            libc.timer_settime(timer, 0, (ctypes.c_long * 4)(0, 0, 0, 10**8), None)
            time.sleep(0.02)

    threading.Thread(target=send_sigcont_when_paused, daemon=True).start()
open("started", "w").close()
server.serve_forever()
