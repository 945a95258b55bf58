"""Responds to each request with 1. Usage: echo.py START_SECONDS [PEER]

With a peer, it also sends that node one request after the other, without end.
"""

import socket
import sys
import threading
import time

RESPONSE = b"HTTP/1.1 200 OK\r\nContent-Length: 1\r\n\r\n1"


def respond(client):
    with client:
        while client.recv(4096):
            client.sendall(RESPONSE)


def chatter(peer):
    time.sleep(1)
    with socket.create_connection((peer, 8000)) as link:
        while True:
            link.sendall(b"GET / HTTP/1.1\r\n\r\n")
            link.recv(4096)
            print("round trip", flush=True)


time.sleep(float(sys.argv[1]))
server = socket.create_server(("", 8000))
for peer in filter(None, sys.argv[2:]):
    threading.Thread(target=chatter, args=[peer]).start()
while True:
    threading.Thread(target=respond, args=[server.accept()[0]]).start()
