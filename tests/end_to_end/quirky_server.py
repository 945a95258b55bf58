"""A store whose nodes share one file. Usage: quirky_server.py IP FIRST_IP QUIRK

cut       sends no Content-Length, and only a part of some bodies
done-NNN  answers some writes that took effect with this status, and a Location of the same key
lag       reads only see writes that are two seconds old
behind    the other nodes return only the first half of the writes of a key
forget    acknowledges some writes without storing them
stuck     answers all reads of the key r1 with 500
"""

import json
import random
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

ip, first_ip, quirk = sys.argv[1:]
log = open("../../shared.log", "a+")
changes, offset, mutex = {}, 0, threading.Lock()


def read(path):
    global offset
    with mutex:
        log.seek(offset)
        while (line := log.readline()).endswith("\n"):
            key, *change = json.loads(line)
            changes.setdefault(key, []).append(change)
            offset += len(line)
        values = [value for at, value in changes.get(path, []) if quirk != "lag" or at < time.time() - 2]
    if quirk == "behind" and ip != first_ip:
        values = values[: len(values) // 2]
    return {"r": (values or [None])[-1], "c": sum(values)}.get(path[1], values)


class Handler(BaseHTTPRequestHandler):
    def respond(self, status, body):
        self.send_response(status)
        self.send_header("Location", self.path)
        if quirk != "cut":
            self.send_header("Content-Length", len(body))
        elif random.random() < 0.3:
            body = body[: random.randint(0, len(body))]
        self.end_headers()
        self.wfile.write(body.encode())

    def do_GET(self):
        self.respond(500 if (quirk, self.path) == ("stuck", "/r1") else 200, json.dumps(read(self.path)))

    def do_PUT(self):
        value, is_odd = json.loads(self.rfile.read(int(self.headers["Content-Length"]))), random.random() < 0.3
        with mutex:
            if not (quirk == "forget" and is_odd):
                log.write(json.dumps([self.path, time.time(), value]) + "\n")
                log.flush()
        self.respond(int(quirk[5:]) if quirk.startswith("done-") and is_odd else 200, "")

    def log_message(self, *_):
        print("request from", self.client_address[0], flush=True)


ThreadingHTTPServer.request_queue_size = 64
ThreadingHTTPServer((ip, 8000), Handler).serve_forever()
