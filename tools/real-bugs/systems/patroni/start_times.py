"""In virtual time, /proc says that all processes started at boot.

Patroni then takes postmaster.pid for a stale file, because it has another start time than its process.
"""

from contextlib import suppress

import markers
import psutil

START_TIME_LINE = 2
reported_start = psutil.Process.create_time


def corrected_start(process: psutil.Process) -> float:
    start: float = reported_start(process)
    with suppress(OSError, ValueError, IndexError, psutil.Error):
        if process.name() == "postgres":
            with open(markers.LOCK_FILE) as file:
                return float(file.readlines()[START_TIME_LINE])
    return start


def correct_if_missing() -> None:
    if psutil.Process().create_time() == psutil.boot_time():
        psutil.Process.create_time = corrected_start
