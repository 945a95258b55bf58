"""Sets in a journal, with the bug that the first argument names."""

import json
import os
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer

BUG = sys.argv[1]
os.chdir(sys.argv[2])
journal = os.open("7.journal", os.O_RDWR | os.O_CREAT | os.O_APPEND)
os.fsync(os.open(".", os.O_RDONLY))
if BUG == "truncate":
    os.ftruncate(journal, 0)
lines = [line for line in open("7.journal") if line.endswith("\n") and BUG != "forget"]


def compact() -> None:
    global journal
    journal = os.open("next", os.O_RDWR | os.O_CREAT | os.O_APPEND)
    os.write(journal, "".join(lines).encode())
    os.rename("next", "7.journal")
    os.fsync(os.open(".", os.O_RDONLY))


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.respond([int(line.split()[1]) for line in lines if line.split()[0] == self.path])

    def do_POST(self) -> None:
        element = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        lines.append(f"{self.path} {element}\n")
        os.write(journal, lines[-1].encode())
        if BUG != "sync":
            os.fsync(journal)
        if BUG == "rename":
            compact()
        self.respond(None)

    def respond(self, value: list[int] | None) -> None:
        self.send_response_only(200)
        self.end_headers()
        self.wfile.write(json.dumps(value).encode())


HTTPServer(("", 8000), Handler).serve_forever()
