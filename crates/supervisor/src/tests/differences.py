"""Prints what differs between two runs on Linux."""

import os, random, socket, threading, time

order, end, unused = [], time.monotonic() + 3600, socket.socket()
threads = [threading.Thread(target=lambda n=n: (time.sleep(end - time.monotonic()), order.append(n))) for n in range(8)]
[thread.start() for thread in threads], [thread.join() for thread in threads]
with open("/tmp/new", "x") as file:
    status = os.fstat(file.fileno())
print("order", order)
print("random", random.random(), hash("text"), open("/dev/urandom", "rb").read(8))
print(time.time(), time.process_time(), os.times(), os.getpid(), id(object()), os.cpu_count(), os.getloadavg())
print(status, status.st_mtime_ns, os.fstat(unused.fileno()), os.statvfs("/"))
for name in "self/stat self/status self/statm self/maps meminfo stat uptime cpuinfo sys/kernel/random/uuid".split():
    print(open("/proc/" + name).read())
