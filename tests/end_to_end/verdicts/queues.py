"""A server for queues, and its client. Every second dequeue gets an error. With `serve yes`, one of those loses a value."""

import collections
import itertools
import json
import socket
import sys


def serve(loses):
    queues = collections.defaultdict(list)
    errors = itertools.cycle([False, True])
    listener = socket.create_server(("", 8000))
    while True:
        with listener.accept()[0] as connection:
            request = connection.makefile().readline()
            if not request:
                continue
            name, key, value = json.loads(request)
            result = None
            if name == "enqueue":
                queues[key].append(value)
            elif name == "drain":
                result = queues.pop(key, [])
            elif next(errors):
                result = "error"
                if loses and queues[key]:
                    del queues[key][0]
                    loses = False
            elif queues[key]:
                result = queues[key].pop(0)
            connection.sendall(json.dumps(result).encode())


def send(name, call):
    with socket.create_connection(rashomon.address(), rashomon.timeout()) as connection:
        connection.sendall(json.dumps([name, call.key, call.value]).encode() + b"\n")
        result = json.load(connection.makefile())
    if result == "error":
        raise rashomon.Info(result)
    return result


if "serve" in sys.argv:
    serve(loses="yes" in sys.argv)
else:
    import rashomon

    for name in ["enqueue", "dequeue", "drain"]:
        rashomon.operation(name)(lambda call, name=name: send(name, call))
    rashomon.main()
