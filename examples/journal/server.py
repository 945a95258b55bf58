"""Sets of numbers, stored in a journal. It has a bug: docs/guides/debugging.md finds and fixes it."""

import json
import os
import socketserver
from collections import defaultdict
from http.server import BaseHTTPRequestHandler

sets = defaultdict(list)
journal = os.open("journal", os.O_CREAT | os.O_RDWR | os.O_APPEND)


def recover():
    """Loads the journal, and removes a last line that a crash has torn."""
    length = 0
    with open("journal", "rb") as lines:
        for line in lines:
            try:
                key, element = json.loads(line[: line.index(b"\n")])
            except ValueError:
                break
            sets[key].append(element)
            length += len(line)
    os.truncate(journal, length)
    os.fsync(journal)
    os.fsync(os.open(".", os.O_RDONLY))


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        self.respond(sets[self.path[1:]])

    def do_POST(self):
        key = self.path[1:]
        element = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        os.write(journal, json.dumps([key, element]).encode() + b"\n")
        sets[key].append(element)
        self.respond(True)

    def respond(self, value):
        body = json.dumps(value).encode()
        self.wfile.write(b"HTTP/1.0 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))


recover()
socketserver.TCPServer.allow_reuse_address = True
socketserver.TCPServer(("", 8000), Handler).serve_forever()
