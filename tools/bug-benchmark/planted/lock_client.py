"""A client for docs/reference/lock-api.md. `[http]` can't describe that API, because the server chooses the session ids."""

import itertools
import json
import os
import socket
import sys

TIMEOUT_S = int(os.environ["RASHOMON_TIMEOUT_MS"]) / 1000
WAIT_MS = int(os.environ["RASHOMON_SET_WAIT_MS"])
ADDRESSES = os.environ["RASHOMON_ADDRESSES"].split()
ERROR_CODES = {"timeout-waiting": "busy"}


class Failed(Exception):
    """The request certainly had no effect."""


def post(address, path, body):
    """Uses a plain socket, because importing `http.client` in every client would take much of the CPU budget."""
    host, port = address.split(":")
    try:
        connection = socket.create_connection((host.encode(), int(port)), TIMEOUT_S)
    except OSError as error:
        raise Failed(f"not sent: {error}") from error
    content = json.dumps(body)
    headers = f"Host: {address}\r\nConnection: close\r\nContent-Length: {len(content)}"
    with connection, connection.makefile("rb") as response:
        connection.sendall(f"POST /v1/{path} HTTP/1.1\r\n{headers}\r\n\r\n{content}".encode())
        return json.loads(response.read().partition(b"\r\n\r\n")[2])


class Client:
    def __init__(self):
        self.address = None
        self.sessions = {}
        self.sequence = itertools.count(1)

    def send(self, path, **body):
        response = post(self.address, path, body)
        if response.get("error") == "not-leader" and response.get("leader_address"):
            self.address = response["leader_address"]
            response = post(self.address, path, body)
        code = response.get("error")
        if code == "outcome-unknown":
            raise OSError(code)
        if code:
            raise Failed(f"{ERROR_CODES.get(code, code)}: {response['message']}")
        return response

    def execute(self, call):
        if call["f"] == "open-session":
            self.sessions[call["owner"]] = self.send("sessions")["session"]
            return {}
        if call["owner"] not in self.sessions:
            raise Failed("unknown-session: the client was restarted")
        session = self.sessions[call["owner"]]
        if call["f"] == "keep-alive":
            self.send(f"sessions/{session}/keep-alive")
            return {}
        path = f"locks/{call['key']}/{call['f']}?session={session}&sequence={next(self.sequence)}"
        if call["f"] == "acquire":
            return {"token": self.send(path, wait_ms=WAIT_MS)["token"]}
        self.send(path)
        return {}

    def respond(self, call):
        self.address = os.environ["RASHOMON_ADDRESS"]
        try:
            outcome = {"type": "ok", **self.execute(call)}
        except Failed as error:
            outcome = {"type": "fail", "error": str(error)}
        except (OSError, json.JSONDecodeError) as error:
            outcome = {"type": "info", "error": str(error)}
        return {**outcome, "node": f"n{ADDRESSES.index(self.address) + 1}"}


client = Client()
for line in sys.stdin:
    print(json.dumps(client.respond(json.loads(line))), flush=True)
