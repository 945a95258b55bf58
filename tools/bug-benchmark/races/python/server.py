"""Handles requests for a store. The sessions and metrics take locks that are unrelated to the races.

Values are JSON, and a missing key has the empty string.
"""

import collections
import os
import threading

PORT = int(os.environ["PORT"])
REPAIRED = os.environ["REPAIRED"] == "true"


class Counters:
    def __init__(self):
        self.lock = threading.Lock()
        self.values = collections.Counter()

    def add(self, name, amount=1):
        with self.lock:
            self.values[name] += amount


metrics = Counters()
requests_by_session = Counters()
requests_by_key = Counters()


def changed_value(old_value, method, body):
    """Returns the value of the key after the request. POST appends to a list."""
    if method == "DELETE":
        return ""
    if method == "PUT":
        return body
    return f"{old_value[:-1]},{body}]" if old_value else f"[{body}]"


def handler(read_value, change_value):
    """Returns a request handler for small_http."""

    def handle(method, path, body):
        key = path.removeprefix("/kv/")
        metrics.add("in_flight")
        requests_by_session.add(threading.get_ident())
        requests_by_key.add(key)
        metrics.add("bytes_received", len(body))
        metrics.add(method)
        if method == "GET":
            value = read_value(key)
            status = 200 if value else 404
        else:
            change_value(key, method, body)
            status, value = 200, ""
        metrics.add(f"status_{status}")
        metrics.add("bytes_sent", len(value))
        metrics.add("in_flight", -1)
        return status, value

    return handle
