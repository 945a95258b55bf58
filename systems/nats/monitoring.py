"""Reads the monitoring port of a node. Importing urllib would cost more than all requests of a run."""

import json
import socket

PORT = 8222
TIMEOUT_S = 2


def page(ip, path, timeout_s=TIMEOUT_S):
    """The JSON of a page; empty if the node does not respond."""
    try:
        with socket.socket() as connection:
            connection.settimeout(timeout_s)
            connection.connect((ip, PORT))
            # With HTTP/1.0, the body has no chunks, and ends with the connection.
            connection.sendall(f"GET /{path} HTTP/1.0\r\n\r\n".encode())
            response = connection.makefile("rb").read()
        _head, _, body = response.partition(b"\r\n\r\n")
        return json.loads(body)
    except (OSError, ValueError):
        return {}
