"""Does what an operator would do before a start, and then becomes Patroni."""

import json
import os
import shutil
import signal
import sys
from contextlib import suppress
from typing import Any

import api
import fast_start
import markers
from patroni.__main__ import main as run_patroni

remove_tree = shutil.rmtree


def remove_tree_with_marker(path: str, *arguments: Any, **options: Any) -> None:
    """Patroni removes the data before it clones a member. It need not survive a crash in the middle of that."""
    if os.path.abspath(path) == os.path.abspath(markers.DATA):
        markers.put(markers.INCOMPLETE)
    remove_tree(path, *arguments, **options)


def publish_config() -> None:
    if os.path.exists(markers.NEW_CONFIG):
        with open(markers.NEW_CONFIG) as file:
            config = json.load(file)
        api.edit_config(lambda _: config)
        markers.remove(markers.NEW_CONFIG)


def finish_pause() -> None:
    if os.path.exists(markers.PAUSED):
        api.set_pause(False)
        markers.remove(markers.PAUSED)


def is_dispensable() -> bool:
    """Whether PostgreSQL has stopped, another member leads, and no failover depends on this one."""
    member = os.environ["MEMBER"]
    with suppress(OSError):
        cluster = api.Cluster()
        is_led = cluster.leader not in (None, member) and api.patroni(cluster.leader or "", "GET /primary")[0] == 200
        return is_led and cluster.sync.get("leader") != member and not os.path.exists(markers.LOCK_FILE)
    return False


def repair_data() -> None:
    if os.path.exists(markers.REPLACE):
        markers.remove(markers.REPLACE)
        if is_dispensable():
            markers.put(markers.INCOMPLETE)
    if os.path.exists(markers.INCOMPLETE):
        print("operator: removing the data of this member", flush=True)
        remove_tree(markers.DATA, ignore_errors=True)
        markers.sync()
        markers.remove(markers.INCOMPLETE)
    # After a crash, PostgreSQL refuses to start with an empty lock file on purpose.
    with suppress(FileNotFoundError), open(markers.LOCK_FILE, "rb") as file:
        if not file.read().strip(b"\0"):
            os.remove(markers.LOCK_FILE)


def main() -> None:
    fast_start.import_early()
    fast_start.fork_helpers()
    # The fault `crash-patroni` uses this signal. Rashomon would report an exit by SIGKILL.
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    publish_config()
    finish_pause()
    repair_data()
    vars(shutil)["rmtree"] = remove_tree_with_marker
    sys.argv[1:] = [os.path.abspath("config")]
    run_patroni()


if __name__ == "__main__":
    main()
