"""`stalls.py STALL` is a durable store of sets and registers. It stalls after some writes, until it is restarted.

It only uses modules that load fast, because the tests start it hundreds of times.
"""

import _signal
import _socket
import os
import select
import sys
import time

STALL = sys.argv[1]
WRITES_BEFORE_STALL = 12
# All clients have connected by then.
WRITES_BEFORE_DEAD_LISTENER = 40
LATE_SECONDS = 40
is_first_start = not os.path.exists("log")
log = os.open("log", os.O_RDWR | os.O_CREAT | os.O_APPEND)
os.fsync(log)
os.fsync(os.open(".", os.O_RDONLY))
request_numbers = iter(range(sys.maxsize))
writes = [line.split() for line in open("log")]
late_since = {}


def is_late():
    """True from its first call until LATE_SECONDS have passed."""
    return time.monotonic() < late_since.setdefault(STALL, time.monotonic()) + LATE_SECONDS


def shut_down(*_):
    if STALL == "exit-ignored":
        return
    if STALL == "exit-after-clients":
        listener.close()
        for connection in buffers:
            try:
                while connection.recv(4096):
                    pass
            except ConnectionError:
                pass
    else:
        select.select([], [], [], LATE_SECONDS if STALL == "exit-late" else None)
    os._exit(0)


def is_stalled(method, key):
    if STALL == "restart-errors":
        return not is_first_start and method != "GET"
    if STALL == "late-restart-errors":
        return not is_first_start and method != "GET" and is_late()
    if not is_first_start or len(writes) < WRITES_BEFORE_STALL:
        return False
    if STALL == "closes-port":
        for connection in [listener, *buffers]:
            connection.close()
        select.select([], [], [])
    if STALL == "every-third":
        return next(request_numbers) % 3 == 0
    is_write = method != "GET"
    if STALL == "slower" and is_write:
        time.sleep(1)
    if STALL.startswith("late-"):
        return is_write and is_late()
    is_last_key = key == writes[WRITES_BEFORE_STALL - 1][1]
    stalled = {"all": True, "reads": not is_write, "writes": is_write, "errors": is_write, "one-key": is_write and is_last_key}
    stalled["one-key-errors"] = stalled["one-key"]
    return stalled.get(STALL, False)


def handle(method, key, value):
    """Returns the status and the body, or None for no response."""
    if STALL.startswith("sleep="):
        time.sleep(float(STALL.partition("=")[2]))
    if is_stalled(method, key):
        return (500, "") if STALL.endswith("errors") else None
    if method != "GET":
        os.write(log, f"{method} {key} {value}\n".encode())
        os.fsync(log)
        writes.append([method, key, value])
        return 200, ""
    own = [write for write in writes if write[1] == key]
    if not own:
        return 404, ""
    return 200, own[-1][2] if own[-1][0] == "PUT" else "[" + ",".join(write[2] for write in own) + "]"


def receive(connection):
    data = connection.recv(4096)
    if not data:
        raise ConnectionError
    buffers[connection] += data.decode()
    head, is_complete, body = buffers[connection].partition("\r\n\r\n")
    if is_complete and (body or head.startswith("GET")):
        buffers[connection] = ""
        if response := handle(*head.split()[:2], body.replace(" ", "")):
            status, text = response
            connection.sendall(f"HTTP/1.1 {status} -\r\nContent-Length: {len(text)}\r\n\r\n{text}".encode())


if STALL.startswith("exit-"):
    _signal.signal(_signal.SIGTERM, shut_down)
listener = _socket.socket()
listener.setsockopt(_socket.SOL_SOCKET, _socket.SO_REUSEADDR, 1)
listener.bind(("", 8000))
listener.listen(128)
buffers = {}
while True:
    is_accepting = not (STALL == "accepts-nothing" and is_first_start and len(writes) >= WRITES_BEFORE_DEAD_LISTENER)
    for ready in select.select([listener, *buffers] if is_accepting else [*buffers], [], [])[0]:
        try:
            if ready is listener:
                buffers[_socket.socket(fileno=listener._accept()[0])] = ""
            else:
                receive(ready)
        except ConnectionError:
            buffers.pop(ready, None)
