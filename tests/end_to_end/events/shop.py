"""An API that hands each order to a worker once, and does not wait for it. `rules` checks that the worker has got all."""

import os
import socket
import sys
import threading
import time

BANNER = "shop 1.0"
MAX_DATAGRAM = 60_000
# Tests turn this on to fix the bug.
RESENDS = False


def api():
    tasks = []
    if RESENDS:
        threading.Thread(target=resend, args=(tasks,)).start()
    for client in connections():
        method, path, _ = read_head(client).split(" ", 2)
        if method == "PUT":
            order = path[1:]
            print(f"taking {order} \x1b[2J</script><img src=x>", flush=True)
            tasks.append(f"{order} {os.environ.get('SHOP_TOKEN')} \x1b[2J")
            send(tasks[-1])
        client.sendall(b"HTTP/1.0 200 OK\r\nContent-Length: 4\r\n\r\ntrue")


def send(task):
    with socket.socket(type=socket.SOCK_DGRAM) as queue:
        queue.sendto(task.encode(), ("n2", 9000))


def resend(tasks):
    while True:
        time.sleep(1)
        for task in tasks:
            send(task)


def connections():
    server = socket.create_server(("", 8000))
    while True:
        with server.accept()[0] as client:
            # A health probe sends nothing.
            if client.recv(1, socket.MSG_PEEK):
                yield client


def read_head(client):
    with client.makefile() as lines:
        head = list(iter(lines.readline, "\n"))
        lines.read(sum(int(line.split()[1]) for line in head if line.startswith("content-length")))
    return head[0]


def worker():
    queue = socket.socket(type=socket.SOCK_DGRAM)
    queue.bind(("", 9000))
    with open("charged", "ab", buffering=0) as charged:
        while True:
            task, sender = queue.recvfrom(1000)
            if task == b"list":
                with open("charged", "rb") as orders:
                    queue.sendto(orders.read(MAX_DATAGRAM), sender)
            else:
                charged.write(task.split()[0] + b"\n")
                os.fsync(charged)


def rules():
    import rashomon

    @rashomon.invariant("charged")
    def charged(checkpoint):
        with socket.socket(type=socket.SOCK_DGRAM) as queue:
            queue.sendto(b"list", ("n2", 9000))
            orders = set(queue.recv(MAX_DATAGRAM).decode().split())
        for operation in checkpoint.operations():
            if operation.f == "place" and operation.outcome == "ok" and operation.value["id"] not in orders:
                yield f"order {operation.value['id']} was not charged"

    rashomon.main()


print(BANNER, file=sys.stderr, flush=True)
globals()[sys.argv.pop()]()
