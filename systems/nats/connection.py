"""Requests in the text protocol of NATS. Nothing is buffered for a later connection, and nothing is sent twice."""

import collections
import json
import os
import socket
import time

# `status` is a code such as "404" if the message comes from the server itself, and otherwise None.
Message = collections.namedtuple("Message", "status headers body reply_to")


class Connection:
    """All methods raise OSError after `deadline`, a value of time.monotonic(). Close the connection then."""

    def __init__(self, address, deadline, login=None):
        self.deadline = deadline
        ip, port = address.split(":")
        # Unlike create_connection, this does not load the codecs for host names.
        self.socket = socket.socket()
        self.socket.settimeout(self.remaining_s())
        self.socket.connect((ip, int(port)))
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.input = self.socket.makefile("rb")
        self.inbox = f"_INBOX.{os.urandom(16).hex()}"
        self.requests = 0
        self.read_line()
        options = {"verbose": False, "headers": True, "no_responders": True, **(login or {})}
        self.send(f"CONNECT {json.dumps(options)}", f"SUB {self.inbox}.* 1")

    def close(self):
        self.input.close()
        self.socket.close()

    def remaining_s(self):
        remaining = self.deadline - time.monotonic()
        if remaining <= 0:
            raise TimeoutError("timed out")
        return remaining

    def send(self, *lines):
        self.socket.sendall("".join(f"{line}\r\n" for line in lines).encode())

    def read_line(self):
        self.socket.settimeout(self.remaining_s())
        line = self.input.readline().decode()
        if not line.endswith("\n") or line.startswith("-ERR"):
            raise ConnectionError(f"the node closed the connection {line}".strip())
        return line.split()

    def request(self, subject, body, header=None, ack_prefix=None):
        """Publishes a message, and returns an endless iterator of the responses.

        Messages of a consumer keep their original subject. They count if their reply subject begins with `ack_prefix`."""
        self.requests += 1
        reply_to = f"{self.inbox}.{self.requests}"
        if header:
            head = f"NATS/1.0\r\n{header}\r\n\r\n"
            self.send(f"HPUB {subject} {reply_to} {len(head)} {len(head + body)}", head + body)
        else:
            self.send(f"PUB {subject} {reply_to} {len(body)}", body)
        return self.messages(reply_to, ack_prefix)

    def messages(self, subject, ack_prefix):
        while True:
            verb, *arguments = self.read_line()
            if verb == "PING":
                self.send("PONG")
            elif verb in ("MSG", "HMSG"):
                total_bytes = int(arguments.pop())
                head_bytes = int(arguments.pop()) if verb == "HMSG" else 0
                message = self.read_message(head_bytes, total_bytes, reply_to="".join(arguments[2:]))
                if arguments[0] == subject or (ack_prefix and message.reply_to.startswith(ack_prefix)):
                    yield message

    def read_message(self, head_bytes, total_bytes, reply_to):
        content = self.input.read(total_bytes + 2).decode()
        if len(content) < total_bytes + 2:
            raise ConnectionError("the node closed the connection")
        first, *lines = content[:head_bytes].split("\r\n")
        headers = dict(line.split(": ", 1) for line in lines if line)
        return Message(first[len("NATS/1.0 "):][:3] or None, headers, content[head_bytes:total_bytes], reply_to)
