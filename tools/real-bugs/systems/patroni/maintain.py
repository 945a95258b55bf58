"""The commands of an operator: `maintain.py COMMAND MEMBER`, in the folder of that member."""

import json
import os
import random
import signal
import sys
import time
from collections.abc import Callable

import api
import markers
from api import Json

# Switchovers and restarts only respond when they are done.
COMMAND_TIMEOUT_S = 60
SCHEDULED_SHARE = 0.25
SCHEDULE_DELAY_S = 6
DAY_S = 24 * 60 * 60
PAUSES_S = [5, 12, 25]
MIN_CONNECTIONS = 40
TAGS_FILE = "config/tags.yml"
TAGS: list[Json] = [
    {},
    {"nosync": True},
    {"replicatefrom": "pg-2"},
    {"replicatefrom": "pg-3"},
    {"clonefrom": True, "noloadbalance": True},
    {"failover_priority": 2},
]
LOGICAL_SLOT = {"type": "logical", "database": "postgres", "plugin": "test_decoding"}


def request(member: str, line: str, body: Json = None) -> None:
    status, content = api.patroni(member, line, body, COMMAND_TIMEOUT_S)
    print(line, json.dumps(body), "->", status, content[:100], flush=True)
    if status >= 300:
        sys.exit(1)


def time_after(delay_s: int) -> str:
    return time.strftime("%Y-%m-%dT%H:%M:%S+00:00", time.gmtime(time.time() + delay_s))


def maybe_scheduled(field: str) -> Json:
    return {field: time_after(SCHEDULE_DELAY_S)} if random.random() < SCHEDULED_SHARE else {}


def switchover(member: str, schedule: Json) -> None:
    cluster = api.Cluster()
    is_candidate = member != cluster.leader and (member in cluster.voters or not cluster.voters)
    candidate = {"candidate": member} if is_candidate else {}
    request(member, "POST /switchover", {"leader": cluster.leader, **candidate, **schedule})


def end_patroni(how: signal.Signals) -> None:
    markers.put(markers.RESTART)
    with open("patroni.pid") as file:
        os.kill(int(file.read()), how)


def crash_patroni(_: str) -> None:
    if os.path.exists(markers.INCOMPLETE):
        sys.exit("a copy is in progress, and would go on while the next start removes its files")
    end_patroni(signal.SIGINT)


def replace(_: str) -> None:
    markers.put(markers.REPLACE)
    end_patroni(signal.SIGTERM)


def crash_postgres(_: str) -> None:
    with open(markers.LOCK_FILE) as file:
        os.kill(int(file.readline()), signal.SIGQUIT)


def pause_cluster(_: str) -> None:
    """Rashomon may kill this command, so a child resumes the cluster. If the node crashes, launch.py does."""
    duration_s = random.choice(PAUSES_S)
    if os.fork() == 0:
        markers.put(markers.PAUSED)
        api.set_pause(True)
        time.sleep(duration_s)
        api.set_pause(False)
        markers.remove(markers.PAUSED)


def change_mode(member: str) -> None:
    config = api.Cluster().config
    other_mode = {"synchronous_mode": True if config["synchronous_mode"] == "quorum" else "quorum"}
    other_count = {"synchronous_node_count": 1 if config["synchronous_node_count"] > 1 else 2}
    request(member, "PATCH /config", random.choice([other_mode, other_count, other_mode | other_count]))


def reconfigure(member: str) -> None:
    config = api.Cluster().config
    slots = config.get("slots", {})
    parameters: list[Json] = [
        {"work_mem": f"{random.randint(100, 999)}kB"},
        {"shared_buffers": random.choice(["1024kB", "2048kB", "3072kB"])},
    ]
    # A replica pauses its replay while its value is below that of the primary. An increase would make that common.
    current = config["postgresql"]["parameters"]
    if current["synchronous_commit"] != "remote_apply":
        parameters.append({"max_connections": max(MIN_CONNECTIONS, current["max_connections"] - 5)})
    changes: list[Json] = [
        {"ttl": 20 if config["ttl"] > 20 else 24},
        {"loop_wait": random.choice([2, 4, 10]), "retry_timeout": random.choice([3, 5])},
        {"failsafe_mode": not config["failsafe_mode"]},
        {"slots": {"archiver": None if "archiver" in slots else {"type": "physical"}}},
        {"slots": {"decoder": None if "decoder" in slots else LOGICAL_SLOT}},
        *({"postgresql": {"parameters": parameter}} for parameter in parameters),
    ]
    for change in random.sample(changes, 2):
        request(member, "PATCH /config", change)


def retag(member: str) -> None:
    with open("tags.new", "w") as file:
        json.dump({"tags": random.choice(TAGS)}, file)
    markers.sync("tags.new")
    os.rename("tags.new", TAGS_FILE)
    request(member, "POST /reload")


COMMANDS: dict[str, Callable[[str], None]] = {
    "switchover": lambda member: switchover(member, maybe_scheduled("scheduled_at")),
    "schedule-switchover": lambda member: switchover(member, {"scheduled_at": time_after(DAY_S)}),
    "failover": lambda member: request(member, "POST /failover", {"candidate": member}),
    "restart": lambda member: request(member, "POST /restart", maybe_scheduled("schedule")),
    "reload": lambda member: request(member, "POST /reload"),
    "reinitialize": lambda member: request(member, "POST /reinitialize", {"force": random.choice([False, True])}),
    "replace": replace,
    "restart-patroni": lambda _: end_patroni(signal.SIGTERM),
    "crash-patroni": crash_patroni,
    "crash-postgres": crash_postgres,
    "pause-cluster": pause_cluster,
    "change-mode": change_mode,
    "reconfigure": reconfigure,
    "retag": retag,
}

# Rashomon copies a start up to its first output, and a copy must not include a random choice.
print(*sys.argv[1:], flush=True)
try:
    COMMANDS[sys.argv[1]](sys.argv[2])
except OSError as error:
    sys.exit(f"{sys.argv[1]}: {error}")
