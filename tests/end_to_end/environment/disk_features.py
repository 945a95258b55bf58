"""Changes two files in the same way, syncs only one of them, and prints what the next start finds."""

import ctypes
import os
import threading

PUNCH_HOLE, ZERO_RANGE = 3, 16
NAMES = ["synced", "unsynced"]


def fallocate(file, mode, offset, length):
    assert ctypes.CDLL(None).fallocate(file, mode, ctypes.c_long(offset), ctypes.c_long(length)) == 0


def show(title):
    for name in NAMES:
        attributes = {key: os.getxattr(name, key) for key in os.listxattr(name)}
        linked = os.path.exists(name + ".new") and open(name + ".new").read()
        print(title, name, open(name).read().replace("\0", "_"), attributes, linked, flush=True)


def change():
    folder = os.open(".", os.O_RDONLY)
    for name in NAMES:
        temporary = os.open(".", os.O_TMPFILE | os.O_RDWR)
        assert os.fstat(temporary).st_nlink == 0
        os.write(temporary, b"linked")
        os.fsync(temporary)
        os.link(f"/proc/self/fd/{temporary}", name + ".new", dst_dir_fd=folder)
        file = os.open(name, os.O_RDWR)
        fallocate(file, PUNCH_HOLE, 1, 2)
        fallocate(file, ZERO_RANGE, 5, 3)
        os.removexattr(file, "user.old")
        os.setxattr(file, "user.new", b"2", os.XATTR_CREATE)
        if name == "synced":
            os.fsync(file)
    show("changed")


def change_when_clients_run():
    """Everything before the start of the clients may count as durable."""
    while globals().get("calls", 0) < 15:
        threading.Event().wait(0.02)
    change()


if os.path.exists("synced"):
    show("found")
else:
    for name in NAMES:
        with open(name, "w") as created:
            created.write("abcdef")
        os.setxattr(name, "user.old", b"1")
    os.sync()
    threading.Thread(target=change_when_clients_run).start()
