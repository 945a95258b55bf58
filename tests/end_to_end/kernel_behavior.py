"""A set in files, with the bug that the argument names. An idle machine with one core never shows it."""

import ctypes
import fcntl
import json
import os
import select
import socketserver
import sys
import time
from http.server import BaseHTTPRequestHandler
from pathlib import Path

bug = sys.argv[1]


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        self.respond(self.load())

    def do_POST(self):
        element = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        with open("lock", "w") as lock:
            if bug != "no-lock":
                fcntl.flock(lock, fcntl.LOCK_EX)
            elements = self.load() + [element]
            time.sleep(0.01)
            new = Path(f"new-{os.getpid()}")
            new.write_text(json.dumps(elements))
            new.rename("." + self.path)
        self.respond(None)

    def load(self):
        file = Path("." + self.path)
        return json.loads(file.read_text()) if file.exists() else []

    def respond(self, value):
        body = json.dumps(value).encode()
        self.wfile.write(b"HTTP/1.0 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))


server = socketserver.TCPServer(("", 8000), Handler)
server.socket.setblocking(False)
for _ in range(os.cpu_count() - 1):
    if os.fork() == 0:
        break
epoll = select.epoll()
epoll.register(server, select.EPOLLIN)
# Python's own function would hide EINTR.
epoll_wait = ctypes.CDLL(None).epoll_wait
while True:
    if epoll_wait(epoll.fileno(), ctypes.create_string_buffer(16), 1, 10) < 0 and bug == "no-retry":
        os.abort()
    server.handle_request()
