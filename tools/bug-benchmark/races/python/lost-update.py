#!/usr/bin/env -S python3 -BS
"""An append reads the list in one critical section, and writes it in another one. An append in between is lost.

Modeled on https://github.com/django/django/pull/3347.
"""

import threading

import small_http
from server import PORT, REPAIRED, changed_value, handler

lock = threading.RLock()
values = {}


def read_value(key):
    with lock:
        return values.get(key, "")


def read_modify_write(key, method, body):
    old_value = read_value(key)
    # The race: another thread appends to the list now.
    value = changed_value(old_value, method, body)
    with lock:
        values[key] = value


def change_atomically(key, method, body):
    with lock:
        read_modify_write(key, method, body)


change_value = change_atomically if REPAIRED else read_modify_write
small_http.serve(PORT, handler(read_value, change_value))
