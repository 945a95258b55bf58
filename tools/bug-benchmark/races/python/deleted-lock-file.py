#!/usr/bin/env -S python3 -BS
"""Each connection has its own process. A writer deletes its lock file after use, so two processes can lock different files.

It takes two preemptions to lose an append. First, a process opens the lock file just before another one deletes it.
Then, while that process rewrites the value, a further append creates and locks a new lock file.
Modeled on https://github.com/tox-dev/filelock/issues/574.
"""

import contextlib
import fcntl
import os
import signal
import socket

import small_http
from server import PORT, REPAIRED, changed_value, handler


def read_value(key):
    try:
        with open(f"{key}.json") as file:
            return file.read()
    except FileNotFoundError:
        return ""


def rewrite_file(key, method, body):
    old_value = read_value(key)
    # The race, step 2: another process appends to the list now.
    temporary_path = f"{os.getpid()}.tmp"
    with open(temporary_path, "w") as file:
        file.write(changed_value(old_value, method, body))
    os.replace(temporary_path, f"{key}.json")


def change_value(key, method, body):
    with open(f"{key}.lock", "a") as lock_file:
        # The race, step 1: another process deletes the lock file now.
        fcntl.flock(lock_file, fcntl.LOCK_EX)
        rewrite_file(key, method, body)
        if not REPAIRED:
            with contextlib.suppress(FileNotFoundError):
                os.unlink(lock_file.name)


# Lets the kernel reap the child processes.
signal.signal(signal.SIGCHLD, signal.SIG_IGN)
listener = socket.create_server(("", PORT))
while True:
    connection, _ = listener.accept()
    if os.fork() == 0:
        listener.close()
        small_http.serve_connection(connection, handler(read_value, change_value))
        os._exit(0)
    connection.close()
