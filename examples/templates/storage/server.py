"""The wrapper: makes the engine available over HTTP. Yours can be in any language.

Usage: server.py PORT COMPACT_AFTER
"""

import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from engine import Engine

engine = Engine(compact_after=int(sys.argv[2]))


def execute(method, path, body):
    """Returns the status and the body of the response. Values are stored exactly as the client has sent them."""
    key = path.removeprefix("/kv/")
    if method == "GET":
        value = engine.get(key)
        return (404, "") if value is None else (200, value)
    if path == "/compact":
        engine.compact()
    else:
        engine.put(key, body if method == "PUT" else None)
    return 200, ""


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def respond(self):
        length = int(self.headers.get("Content-Length", 0))
        body = self.rfile.read(length)
        if len(body) < length:
            return  # The client has given up in the middle of its request.
        status, text = execute(self.command, self.path, body.decode())
        response = text.encode()
        self.wfile.write(b"HTTP/1.1 %d \r\nContent-Length: %d\r\n\r\n%s" % (status, len(response), response))

    do_GET = do_PUT = do_DELETE = do_POST = respond


ThreadingHTTPServer(("", int(sys.argv[1])), Handler).serve_forever()
