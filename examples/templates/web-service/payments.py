"""A fake of the payment provider. It needs no files and no errors of its own: Rashomon only fails the calls to it.

    POST /charges   charges {"order": ..., "cents": ...}, once for each Idempotency-Key
    GET  /charges   returns all charges

Usage: payments.py PORT
"""

import json
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

charges_by_key: dict[str, object] = {}


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    wbufsize = -1

    def do_POST(self) -> None:
        charge = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        self.respond(charges_by_key.setdefault(self.headers["Idempotency-Key"], charge))

    def do_GET(self) -> None:
        self.respond(list(charges_by_key.values()))

    def respond(self, value: object) -> None:
        body = json.dumps(value).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


ThreadingHTTPServer(("", int(sys.argv[1])), Handler).serve_forever()
