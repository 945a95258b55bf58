"""Sets with two bugs: an assertion fails at the third write, and any write fails if the node has no peer."""

import json
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer

PEERS = sys.argv[1].split(",")[1:]


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        self.respond([int(value) for key, value in stored() if key == self.path])

    def do_POST(self):
        value = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        print("the backup is", PEERS[value % len(PEERS)])
        assert len(stored()) < 2, "the index is full"
        with open("sets", "a") as file:
            print(self.path, value, file=file)
        self.respond(None)

    def respond(self, value):
        body = json.dumps(value).encode()
        self.send_response_only(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


class Server(HTTPServer):
    def server_bind(self):
        # The default also looks up the name of the host.
        self.socket.bind(self.server_address)

    def handle_error(self, request, address):
        if not isinstance(sys.exc_info()[1], OSError):
            raise


def stored():
    with open("sets", "a+") as file:
        file.seek(0)
        return [line.split() for line in file]


Server(("", 8000), Handler).serve_forever()
