"""A TCP proxy for PostgreSQL that breaks one connection."""

import contextlib
import select
import socket
import threading

BUFFER_BYTES = 1 << 16


class Proxy:
    """Drops the first request that contains `marker`, and closes its connection."""

    def __init__(self, socket_folder: str, marker: str) -> None:
        self.socket_path = f"{socket_folder}/.s.PGSQL.5432"
        self.marker = marker
        self.has_hit = False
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
            while True:
                readable, _, _ = select.select([client, server], [], [])
                source = readable[0]
                message = source.recv(BUFFER_BYTES)
                if not message:
                    return
                if source is server:
                    client.sendall(message)
                elif self.marker.encode() in message and not self.has_hit:
                    self.has_hit = True
                    print(f"proxy: breaks the connection at {self.marker}")
                    return
                else:
                    server.sendall(message)
