"""An HTTP server with a thread for each connection. It starts much faster than http.server, and nodes restart often."""

import socket
import threading


def read_request(stream):
    """Returns the method, the path and the body, or None if the connection ends before the request does."""
    head = []
    while (line := stream.readline()) != b"\r\n":
        if not line:
            return None
        head.append(line.decode())
    method, path, _ = head[0].split()
    headers = dict(header.lower().split(":", 1) for header in head[1:])
    length = int(headers.get("content-length", 0))
    body = stream.read(length)
    return (method, path, body.decode()) if len(body) == length else None


def serve_connection(connection, handle):
    with connection, connection.makefile("rb") as stream:
        try:
            while request := read_request(stream):
                status, text = handle(*request)
                body = text.encode()
                connection.sendall(b"HTTP/1.1 %d -\r\nContent-Length: %d\r\n\r\n%b" % (status, len(body), body))
        except (ConnectionError, TimeoutError):
            pass  # The client has gone.


def serve(port, handle):
    """`handle(method, path, body)` returns the status and the body of the response."""
    listener = socket.create_server(("", port))
    while True:
        connection, _ = listener.accept()
        threading.Thread(target=serve_connection, args=(connection, handle), daemon=True).start()
