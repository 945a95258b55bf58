"""One node that has registers and lists in memory, and these defects:

- It drops the rest of a transaction and its connection at the element 666.
- It ignores the value 666, and returns 667 only from the second read on.
- After a restart, it fails every request if the value 668 was written.
"""

import json
import os
from collections import defaultdict
from http.server import BaseHTTPRequestHandler, HTTPServer

is_broken = os.path.exists("poison")
values = defaultdict(list)
requests = 0


def transaction(steps):
    for step in steps:
        kind, key, element = step
        if kind == "r":
            step[2] = list(values[key])
        elif element == 666:
            raise ConnectionError("the transaction ends here")
        else:
            values[key].append(element)
    return steps


def register(key, body):
    if not body:
        stored = values[key][-1] if values[key] else None
        values[key] += values.pop(key + " later", [])
        return stored
    value = json.loads(body)
    if value == 668:
        open("poison", "w").close()
    if value != 666:
        values[key + " later" if value == 667 else key].append(value)


class Handler(BaseHTTPRequestHandler):
    def handle_request(self):
        global requests
        requests += 1
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if is_broken:
            print("INFO request done, error=none\n" * 2, end="")
            print(f"ERROR: segment {requests} is corrupt", flush=True)
            return self.wfile.write(b"HTTP/1.0 500 -\r\nContent-Length: 0\r\n\r\n")
        result = json.dumps(transaction(json.loads(body)) if self.path == "/txn" else register(self.path, body))
        self.wfile.write(f"HTTP/1.0 200 OK\r\nContent-Length: {len(result)}\r\n\r\n{result}".encode())

    do_GET = do_PUT = handle_request


print("error: no configuration file", flush=True)
if is_broken:
    print("error: no clean shutdown", flush=True)
HTTPServer(("", 8000), Handler).serve_forever()
