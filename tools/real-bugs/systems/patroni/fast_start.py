"""Saves most of the CPU time of a start of Patroni, and of each start of PostgreSQL."""

import gc
import importlib
import multiprocessing
import os
import sys
import threading

MODULES = ["psycopg", "patroni.api", "patroni.config", "patroni.dcs.etcd3", "patroni.ha", "patroni.postgresql"]


def import_early() -> None:
    """Rashomon reuses a copy of a Python process from before it looks at its data."""
    gc.disable()
    for module in MODULES:
        importlib.import_module(module)
    gc.freeze()
    gc.enable()


def forget_threads() -> None:
    """At its exit, a helper would flush streams whose locks other threads may have held, and join the thread pools."""
    vars(sys).update(stdout=None, stderr=None)
    vars(threading)["_threading_atexits"].clear()


def fork_helpers() -> None:
    """Patroni starts PostgreSQL through a helper process. As a new interpreter, that would repeat all imports."""
    context = multiprocessing.get_context("fork")
    vars(multiprocessing)["get_context"] = lambda method=None: context
    os.register_at_fork(after_in_child=forget_threads)
