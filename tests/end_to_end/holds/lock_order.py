"""Registers over HTTP. Reads and writes take two locks in opposite orders."""

import socket
import threading

first, second = threading.Lock(), threading.Lock()
values = {}


def lookup(key):
    return values.get(key, "null")


def read(key):
    with first, second:
        return lookup(key)


def write(key, value):
    with second, first:
        values[key] = value
        # Python only switches threads at calls and loops.
        return lookup(key)


def serve(connection):
    for line in connection.makefile():
        if line.startswith(("GET", "PUT")):
            _, key, *value = line.split()[1].split("/")
            body = write(key, *value) if value else read(key)
            connection.sendall(f"HTTP/1.1 200 OK\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())


listener = socket.create_server(("", 8000))
while True:
    threading.Thread(target=serve, args=listener.accept()[:1], daemon=True).start()
