"""A TCP proxy for PostgreSQL that breaks one connection at a COMMIT."""

import contextlib
import select
import socket
import threading
import time

BUFFER_BYTES = 1 << 16
COMMIT = b"COMMIT\0"


class Proxy:
    """Hits the first transaction that sends `marker`. PostgreSQL commits it, but the client gets no reply.

    The connection breaks `delay_s` before the commit, or right after it if that is 0.
    """

    def __init__(self, socket_folder: str, marker: bytes, delay_s: float) -> None:
        self.socket_path = f"{socket_folder}/.s.PGSQL.5432"
        self.marker = marker
        self.delay_s = delay_s
        self.has_hit = False
        self.has_committed = threading.Event()
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.url = f"postgresql://postgres@127.0.0.1:{self.listener.getsockname()[1]}/postgres?sslmode=disable"
        threading.Thread(target=self.accept_clients, daemon=True).start()

    def accept_clients(self) -> None:
        while True:
            client, _ = self.listener.accept()
            threading.Thread(target=self.serve, args=(client,), daemon=True).start()

    def serve(self, client: socket.socket) -> None:
        with client, socket.socket(socket.AF_UNIX) as server, contextlib.suppress(ConnectionError):
            server.connect(self.socket_path)
            is_marked = False
            while True:
                readable, _, _ = select.select([client, server], [], [])
                source = readable[0]
                message = source.recv(BUFFER_BYTES)
                if not message:
                    return
                if source is server:
                    client.sendall(message)
                    continue
                is_marked = is_marked or self.marker in message
                if is_marked and message.endswith(COMMIT) and not self.has_hit:
                    self.break_at_commit(client, server, message)
                    return
                server.sendall(message)

    def break_at_commit(self, client: socket.socket, server: socket.socket, commit: bytes) -> None:
        self.has_hit = True
        if self.delay_s:
            print(f"proxy: breaks the connection, and delays its COMMIT by {self.delay_s} s")
            client.close()
            time.sleep(self.delay_s)
        server.sendall(commit)
        server.recv(BUFFER_BYTES)
        print("proxy: PostgreSQL has committed, but the client gets no reply")
        self.has_committed.set()
