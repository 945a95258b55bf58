"""Requests to Patroni's REST API, and to its keys in etcd."""

import json
import socket
import time
from base64 import b64decode, b64encode
from collections.abc import Callable
from typing import Any

Json = Any

PATRONI_PORT = 8008
ETCD = ("n1", 2379)
PREFIX = "/service/test/"
TIMEOUT_S = 1.0
RETRY_AFTER_S = 1.0


def host_of(member: str) -> str:
    return member.replace("pg-", "n")


def send(address: tuple[str, int], request: str, body: Json, timeout: float) -> tuple[int, str]:
    """HTTP/1.0 has no chunks, and importing http.client would cost more than all requests."""
    text = "" if body is None else json.dumps(body)
    with socket.create_connection(address, timeout) as connection:
        connection.sendall(f"{request} HTTP/1.0\r\nContent-Length: {len(text)}\r\n\r\n{text}".encode())
        head, separator, content = connection.makefile("rb").read().decode().partition("\r\n\r\n")
    if not separator:
        raise ConnectionError(f"{request} got no response")
    return int(head.split()[1]), content


def patroni(member: str, request: str, body: Json = None, timeout: float = TIMEOUT_S) -> tuple[int, str]:
    return send((host_of(member), PATRONI_PORT), request, body, timeout)


def etcd(path: str, body: Json) -> Json:
    status, content = send(ETCD, f"POST /v3/kv/{path}", body, TIMEOUT_S)
    try:
        if status == 200:
            return json.loads(content)
    except ValueError:
        pass
    raise ConnectionError(f"etcd responded with {status} {content}")


def encode(text: str) -> str:
    return b64encode(text.encode()).decode()


class Cluster:
    """All keys at one moment."""

    def __init__(self) -> None:
        entries = etcd("range", {"key": encode(PREFIX), "range_end": encode(PREFIX + "~")}).get("kvs", [])
        named = {b64decode(entry["key"]).decode().removeprefix(PREFIX): entry for entry in entries}
        self.texts = {name: b64decode(entry.get("value", "")).decode() for name, entry in named.items()}
        self.revisions = {name: entry["mod_revision"] for name, entry in named.items()}
        self.leader = self.texts.get("leader")
        self.config = self.get("config")
        self.sync = self.get("sync")
        self.voters = set(filter(None, (self.sync.get("sync_standby") or "").split(",")))

    def get(self, name: str) -> Json:
        return json.loads(self.texts.get(name) or "{}")

    def tags(self, member: str) -> Json:
        return self.get(f"members/{member}").get("tags", {})


def edit_config(edit: Callable[[Json], Json]) -> None:
    """Writes to etcd like patronictl, but until it succeeds. A late request of an earlier try has no effect."""
    key = encode(PREFIX + "config")
    while True:
        try:
            cluster = Cluster()
            is_unchanged = {"key": key, "target": "MOD", "mod_revision": cluster.revisions.get("config", 0)}
            put = {"request_put": {"key": key, "value": encode(json.dumps(edit(cluster.config)))}}
            if etcd("txn", {"compare": [is_unchanged], "success": [put]}).get("succeeded"):
                return
        except OSError:
            time.sleep(RETRY_AFTER_S)


def set_pause(is_paused: bool) -> None:
    edit_config(lambda config: {**config, "pause": is_paused})
