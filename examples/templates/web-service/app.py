"""A web service that stores orders, and charges each one at a payment provider. Replace it with your own.

    POST /customers/NAME/orders   places the order {"id": ..., "cents": ...}; a repeated request changes nothing
    GET  /customers/NAME/orders   returns the ids of the orders

Usage: app.py migrate, or app.py serve PORT
"""

import contextlib
import http.client
import json
import os
import sqlite3
import sys
import threading
import time
import urllib.request
import uuid
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

# If True, each attempt to charge an order has its own idempotency key, so a lost reply leads to a second charge.
PLANTED_BUG = False

# A node runs in its own data folder.
DATABASE = "orders.db"
SCHEMA = "CREATE TABLE orders (id TEXT PRIMARY KEY, customer TEXT, cents INTEGER, is_paid INTEGER DEFAULT 0)"
TIMEOUT_SECONDS = 2
POLL_SECONDS = 0.5
PROVIDER_ERRORS = (OSError, http.client.HTTPException)

database_lock = threading.Lock()


def execute(statement: str, *values: object) -> list[Any]:
    with database_lock, contextlib.closing(sqlite3.connect(DATABASE, isolation_level=None)) as database:
        database.execute("PRAGMA synchronous = EXTRA")
        return database.execute(statement, values).fetchall()


def charge(order: str, cents: int) -> None:
    key = uuid.uuid4().hex if PLANTED_BUG else order
    body = json.dumps({"order": order, "cents": cents}).encode()
    request = urllib.request.Request(os.environ["PAYMENTS_URL"] + "/charges", body, {"Idempotency-Key": key})
    with urllib.request.urlopen(request, timeout=TIMEOUT_SECONDS) as response:
        response.read()


def charge_orders() -> None:
    """An order stays unpaid until the provider has confirmed its charge, so each one is tried until then."""
    while True:
        try:
            for order, cents in execute("SELECT id, cents FROM orders WHERE NOT is_paid"):
                charge(order, cents)
                execute("UPDATE orders SET is_paid = 1 WHERE id = ?", order)
        except (*PROVIDER_ERRORS, sqlite3.Error) as error:
            print(f"charging failed: {error!r}", flush=True)
        time.sleep(POLL_SECONDS)


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    wbufsize = -1

    def do_POST(self) -> None:
        order = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        statement = "INSERT OR IGNORE INTO orders (id, customer, cents) VALUES (?, ?, ?)"
        self.respond_with(statement, order["id"], self.customer(), order["cents"])

    def do_GET(self) -> None:
        self.respond_with("SELECT id FROM orders WHERE customer = ? ORDER BY id", self.customer())

    def customer(self) -> str:
        return self.path.split("/")[2]

    def respond_with(self, statement: str, *values: object) -> None:
        try:
            status, body = 200, json.dumps([row[0] for row in execute(statement, *values)]).encode()
        except sqlite3.Error as error:
            status, body = 500, str(error).encode()
        self.send_response_only(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


if sys.argv[1] == "migrate":
    execute(SCHEMA)
else:
    print(f"starting release {os.environ['RELEASE']}", flush=True)
    threading.Thread(target=charge_orders, daemon=True).start()
    ThreadingHTTPServer(("", int(sys.argv[2])), Handler).serve_forever()
