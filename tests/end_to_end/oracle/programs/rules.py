"""The model, the client and the generator of the own workloads."""

import json
import socket

import rashomon

CALLS_PER_KEY = 30
connection = None


@rashomon.model(initial=[])
def items(stored, op):
    if op.f == "create":
        return sorted(stored + [op.value])
    if op.f == "get":
        op.expect(op.value if op.value in stored else None)
    if op.f == "list":
        op.expect(stored)
    return stored


def connect():
    host, port = rashomon.address()
    new = socket.socket()
    new.settimeout(rashomon.timeout())
    try:
        new.connect((host, port))
    except OSError as error:
        raise rashomon.Fail(str(error))
    return new.makefile("rwb")


def request(path, value=None):
    """Keeps the connection, so that the server learns which of its responses have arrived.

    Clients restart often, and importing http.client would double the cost of each start.
    """
    global connection
    used = connection or connect()
    connection = None
    body = json.dumps(value)
    used.write(f"POST {path} HTTP/1.1\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
    used.flush()
    status_line, length_header, empty_line = (used.readline() for _ in range(3))
    if not empty_line:
        raise ConnectionResetError("the connection was closed")
    status = int(status_line.split()[1])
    length = int(length_header.split()[1])
    text = used.read(length)
    if len(text) < length:
        raise ConnectionResetError("the response is incomplete")
    connection = used
    if status != 200:
        raise OSError(f"status {status}")
    return json.loads(text)


@rashomon.operation("create")
def create(call):
    request(f"/add/{call.key}", call.value)


@rashomon.operation("list")
def list_items(call):
    return sorted(request(f"/list/{call.key}"))


@rashomon.generator
class Calls:
    def __init__(self, rng):
        self.count = 0

    def next(self, client, is_reader):
        self.count += 1
        key = f"k{self.count // CALLS_PER_KEY}"
        if is_reader or self.count % 3 == 0:
            return rashomon.Call("list", key)
        return rashomon.Call("create", key, self.count)

    def final_reads(self):
        return [rashomon.Call("list", f"k{key}") for key in range(self.count // CALLS_PER_KEY + 1)]


rashomon.main()
