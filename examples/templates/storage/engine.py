"""A tiny storage engine: a log of writes, with compaction. Replace it with your own engine."""

import contextlib
import json
import os
import sys
import threading
import zlib

# If True, a compaction replaces the log before the new file is synced, so a power loss can destroy old data.
PLANTED_BUG = False


def encode(key, value):
    record = json.dumps([key, value]).encode()
    return b"%08x %s\n" % (zlib.crc32(record), record)


class Engine:
    """Keeps its files in the working directory. A write is durable when `put` returns."""

    def __init__(self, compact_after):
        self.compact_after = compact_after
        self.lock = threading.RLock()
        self.values = {}
        self.log = open("log", "a+b")
        self.log.seek(0)
        for line in self.log:
            record = line[9:-1]
            if line != b"%08x %s\n" % (zlib.crc32(record), record):
                break  # A crash has torn the last write.
            key, value = json.loads(record)
            self.values[key] = value
        # This drops a torn write, and makes everything that was loaded durable.
        self.compact()

    @contextlib.contextmanager
    def writing(self):
        """After a disk error, the state of the log is unknown. So the process exits, and Rashomon restarts it."""
        with self.lock:
            try:
                yield
            except OSError as error:
                print(error, file=sys.stderr, flush=True)
                os._exit(1)

    def get(self, key):
        with self.lock:
            return self.values.get(key)

    def put(self, key, value):
        """The value None deletes the key."""
        with self.writing():
            self.log.write(encode(key, value))
            self.log.flush()
            os.fsync(self.log.fileno())
            self.values[key] = value
            self.writes += 1
            if self.writes >= self.compact_after:
                self.compact()

    def compact(self):
        with self.writing():
            new_log = open("log.new", "wb")
            new_log.writelines(encode(key, value) for key, value in self.values.items() if value is not None)
            new_log.flush()
            if not PLANTED_BUG:
                os.fsync(new_log.fileno())
            os.rename("log.new", "log")
            directory = os.open(".", os.O_RDONLY)
            os.fsync(directory)
            os.close(directory)
            self.log.close()
            self.log = new_log
            self.writes = 0
