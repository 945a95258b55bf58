"""A key-value store on LMDB. It exits after an error of the database."""

import os
import threading

import lmdb

import small_http

MAP_BYTES = 1 << 28

database = lmdb.open("db", map_size=MAP_BYTES, writemap=os.environ["WRITEMAP"] == "true")
# A killed process may have left a commit that is visible, but not synced.
database.sync(True)
# After a failed commit, no other thread may read before the process has exited.
lock = threading.Lock()


def read(key):
    with database.begin() as transaction:
        value = transaction.get(key)
    return (404, "") if value is None else (200, value.decode())


def change(method, key, value):
    with database.begin(write=True) as transaction:
        if method == "DELETE":
            transaction.delete(key)
        elif method == "PUT":
            transaction.put(key, value)
        elif elements := transaction.get(key):
            transaction.put(key, b"%b,%b]" % (elements.removesuffix(b"]"), value))
        else:
            transaction.put(key, b"[%b]" % value)
    return 200, ""


def handle(method, path, body):
    with lock:
        try:
            return read(path.encode()) if method == "GET" else change(method, path.encode(), body.encode())
        except lmdb.Error as error:
            print(f"database error: {error}", flush=True)
            os._exit(1)


small_http.serve(int(os.environ["PORT"]), handle)
