"""A register in memory. `store`, in a sibling folder, decides what a read returns."""
import os
import pathlib
import socketserver
import sys
from http.server import BaseHTTPRequestHandler

project = pathlib.Path(__file__).parent.parent
sys.path.append(str(project / "lib"))
import store

for name in ["options", "optional"]:
    try:
        (project / "etc" / name).read_text()
    except FileNotFoundError:
        pass
(project / "etc/for-stat").exists()
os.access(project / "etc/for-access", os.R_OK)
values = {}


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        self.respond(store.read(values, self.path))

    def do_PUT(self):
        values[self.path] = self.rfile.read(int(self.headers["Content-Length"]))
        self.respond(b"null")

    def respond(self, body):
        self.wfile.write(b"HTTP/1.0 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))


socketserver.TCPServer(("", 8000), Handler).serve_forever()
