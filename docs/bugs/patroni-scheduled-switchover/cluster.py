"""One node of etcd and three members of Patroni, on loopback, with their files in the current folder."""

import json
import socket
import subprocess
import sys
import time
import urllib.request
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any

HOST = "127.0.0.1"
NAMES = ["a", "b", "c"]
TIMEOUT_S = 180
POLL_S = 1
LOG_LINES = 20


def free_ports(count: int) -> list[int]:
    with ExitStack() as stack:
        listeners = [stack.enter_context(socket.create_server((HOST, 0))) for _ in range(count)]
        return [listener.getsockname()[1] for listener in listeners]


def spawn(name: str, command: list[str]) -> subprocess.Popen[bytes]:
    with open(f"{name}.log", "ab") as log:
        return subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)


def wait_until(what: str, condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + TIMEOUT_S
    while time.monotonic() < deadline:
        with suppress(OSError):
            if condition():
                return
        time.sleep(POLL_S)
    for log in sorted(Path().glob("*.log")):
        print(log, *log.read_text().splitlines()[-LOG_LINES:], sep="\n    ", file=sys.stderr)
    raise TimeoutError(f"waited in vain until {what}")


class Member:
    def __init__(self, name: str, etcd_port: int, api_port: int, port: int, mode: str) -> None:
        self.name = name
        self.api = f"{HOST}:{api_port}"
        self.port = port
        self.process: subprocess.Popen[bytes] | None = None
        config = {
            "scope": "test",
            "name": name,
            "etcd3": {"host": f"{HOST}:{etcd_port}"},
            "restapi": {"listen": self.api, "connect_address": self.api},
            "watchdog": {"mode": "off"},
            "bootstrap": {"dcs": {"synchronous_mode": mode}, "initdb": ["no-sync"]},
            "postgresql": {
                "listen": f"{HOST}:{port}",
                "connect_address": f"{HOST}:{port}",
                "data_dir": str(Path(name).resolve()),
                "pgpass": str(Path(f"{name}.pgpass").resolve()),
                "authentication": {
                    "superuser": {"username": "postgres"},
                    "replication": {"username": "replicator", "password": "dummy"},
                },
                "basebackup": [{"checkpoint": "fast"}],
                "parameters": {"unix_socket_directories": ""},
            },
        }
        Path(f"{name}.yml").write_text(json.dumps(config))

    def start(self) -> None:
        self.process = spawn(self.name, ["patroni", f"{self.name}.yml"])

    def crash(self) -> None:
        """Ends Patroni and PostgreSQL without a shutdown."""
        if self.process:
            self.process.kill()
            self.process.wait()
        subprocess.run(["pg_ctl", "stop", "--pgdata", self.name, "--mode=immediate"], capture_output=True, check=False)

    def request(self, method: str, path: str, body: dict[str, str] | None = None) -> str:
        data = None if body is None else json.dumps(body).encode()
        request = urllib.request.Request(f"http://{self.api}{path}", data, method=method)
        with urllib.request.urlopen(request, timeout=TIMEOUT_S) as response:
            return str(response.read().decode())

    def status(self) -> Any:
        return json.loads(self.request("GET", "/patroni"))

    def roles(self) -> dict[str, str]:
        """The roles of all members, as in `patronictl list`."""
        members = json.loads(self.request("GET", "/cluster"))["members"]
        return {member["name"]: member["role"] for member in members}

    def sql(self, *statements: str) -> str:
        """Commits each statement on its own."""
        command = ["psql", "-XAtq", "--set=ON_ERROR_STOP=1", "-h", HOST, "-p", str(self.port), "-U", "postgres"]
        return subprocess.check_output(command, input=";\n".join(statements), text=True, timeout=TIMEOUT_S).strip()

    def schedule_switchover(self, candidate: "Member") -> None:
        tomorrow = datetime.now().astimezone() + timedelta(days=1)
        body = {"leader": self.name, "candidate": candidate.name, "scheduled_at": tomorrow.isoformat()}
        print(f"switchover to {candidate.name} in 24 hours:", self.request("POST", "/switchover", body))


@contextmanager
def running_cluster(mode: str) -> Iterator[list[Member]]:
    """The first member is the primary, and the others stream from it."""
    etcd_port, peer_port, *ports = free_ports(2 + 2 * len(NAMES))
    members = [Member(name, etcd_port, ports.pop(), ports.pop(), mode) for name in NAMES]
    primary, *standbys = members
    client_url = f"http://{HOST}:{etcd_port}"
    peer_url = f"http://{HOST}:{peer_port}"
    etcd = spawn("etcd", [
        "etcd", f"--listen-client-urls={client_url}", f"--advertise-client-urls={client_url}",
        f"--listen-peer-urls={peer_url}", f"--initial-advertise-peer-urls={peer_url}",
        f"--initial-cluster=default={peer_url}",
    ])
    try:
        primary.start()
        wait_until("there is a primary", lambda: primary.request("GET", "/primary"))
        for standby in standbys:
            standby.start()
        wait_until("all stream", lambda: all(s.status().get("replication_state") == "streaming" for s in standbys))
        yield members
    finally:
        for member in members:
            member.crash()
        etcd.kill()
        etcd.wait()
