"""Files in the folder of a member that say what its operator still has to do. The shell scripts use them, too."""

import os

DATA = "db"
LOCK_FILE = f"{DATA}/postmaster.pid"
NEW_CONFIG = "dynamic.json"
INCOMPLETE = "incomplete"
RESTART = "restart-requested"
REPLACE = "replace-requested"
PAUSED = "paused"


def sync(path: str = ".") -> None:
    descriptor = os.open(path, os.O_RDONLY)
    os.fsync(descriptor)
    os.close(descriptor)


def put(name: str) -> None:
    open(name, "w").close()
    sync()


def remove(name: str) -> None:
    if os.path.exists(name):
        os.remove(name)
        sync()
