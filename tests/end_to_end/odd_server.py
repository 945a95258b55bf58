"""A store with one node that can misbehave: some reads return ODD, and others an old value if STALE is "yes".

Its first reads all return ODD. If that begins with "later:", none of them does.
"""

import json
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

# The responses to different clients may overtake each other.
MAX_CLIENTS = 10

odd, stale = sys.argv[1:]
values, first, calls = {}, {}, 0
reads_of_values = 0
mutex = threading.Lock()


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def outcome(self, change, value):
        global calls, reads_of_values
        calls += 1
        if change is None:
            reads_of_values += self.path in values
            is_odd = calls % 9 == 0 if reads_of_values > MAX_CLIENTS else not odd.startswith("later:")
            if odd != "none" and is_odd:
                return 200, odd.replace("later:", "")
            seen = first if stale == "yes" and calls % 10 == 0 else values
            return 200, json.dumps(seen.get(self.path))
        if calls % 8 == 0:
            return 409, str(calls)
        values[self.path] = change(value)
        first.setdefault(self.path, values[self.path])
        return 200, "null"

    def answer(self, change):
        value = json.loads(self.rfile.read(int(self.headers.get("Content-Length", 0))) or "null")
        with mutex:
            status, body = self.outcome(change, value)
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body.encode())

    def do_GET(self):
        self.answer(None)

    def do_PUT(self):
        self.answer(lambda value: value)

    def do_POST(self):
        self.answer(lambda value: values.get(self.path, 0) + value)

    def log_message(self, *_):
        pass


ThreadingHTTPServer(("0.0.0.0", 8000), Handler).serve_forever()
