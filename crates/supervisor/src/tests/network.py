"""Checks of TCP and UDP. The first argument is the prefix of the functions to run; network.rs explains them."""

import ctypes, errno, fcntl, os, re, select, struct, sys, termios, time
from select import POLLERR, POLLHUP, POLLIN, POLLOUT, POLLRDHUP
from socket import *

libc = ctypes.CDLL(None)
LOCALHOST, FIRST, SECOND, OUTSIDE = "127.0.0.1", "10.77.0.11", "10.77.0.12", "192.0.2.1"
GROUP = "239.5.5.5"
IP_PKTINFO, IP_RECVTTL, IP_RECVTOS, SO_TIMESTAMP = 8, 12, 13, 29
ENDED = POLLIN | POLLOUT | POLLRDHUP | POLLHUP
MESSAGE = bytes(range(250)) * 800


def fails(code, call, *arguments):
    try:
        call(*arguments)
    except OSError as error:
        assert error.errno == code, error
    else:
        raise AssertionError(f"{call} succeeded")


def bound(new, ip=LOCALHOST, port=0):
    new.bind((ip, port))
    return new


def connection(client=None, listener=None):
    client = client or socket()
    with listener or bound(socket()) as listener:
        listener.listen()
        client.connect(listener.getsockname())
        return client, listener.accept()[0]


def wait_for_events(end, expected, pollers=(select.poll, select.epoll)):
    deadline = time.monotonic() + 120
    for create in pollers:
        poller = create()
        poller.register(end, ENDED)
        while (found := poller.poll(0)) != [(end.fileno(), expected)]:
            assert time.monotonic() < deadline, (found, expected)
            time.sleep(0.01)


def is_silent(end, seconds):
    return not select.select([end], [], [], seconds)[0]


def unacknowledged(end):
    return struct.unpack("i", fcntl.ioctl(end, termios.TIOCOUTQ, bytes(4)))[0]


def linux_reports_half_closes_hang_ups_and_errors():
    client, server = connection()
    client.shutdown(SHUT_WR)
    wait_for_events(server, ENDED & ~POLLHUP)
    server.shutdown(SHUT_WR)
    wait_for_events(client, ENDED)
    client, server = connection()
    client.setsockopt(SOL_SOCKET, SO_LINGER, struct.pack("ii", 1, 0))
    client.close()
    wait_for_events(server, ENDED | POLLERR)
    fails(errno.ECONNRESET, server.recv, 1)
    wait_for_events(server, ENDED)
    sender = socket(type=SOCK_DGRAM)
    sender.connect((LOCALHOST, 9))
    sender.send(b"lost")
    wait_for_events(sender, POLLOUT | POLLERR, [select.poll])


def linux_keeps_a_refused_socket_in_its_epoll():
    client, listener, epoll = socket(), bound(socket()), select.epoll()
    client.setblocking(False)
    epoll.register(client, POLLIN)
    fails(errno.EINPROGRESS, client.connect, listener.getsockname())
    wait_for_events(client, ENDED | POLLERR)
    fails(errno.ECONNREFUSED, client.connect, listener.getsockname())
    copy = client.dup()
    listener.listen()
    fails(errno.EINPROGRESS, client.connect, listener.getsockname())
    server = listener.accept()[0]
    server.send(b"x")
    assert epoll.poll() == [(client.fileno(), POLLIN)]
    assert copy.recv(1) == b"x" and not copy.get_inheritable()


def linux_checks_and_inherits_options():
    listener = bound(socket())
    fails(errno.EINVAL, listener.setsockopt, SOL_TCP, TCP_KEEPIDLE, 0)
    fails(errno.EINVAL, listener.setsockopt, SOL_SOCKET, SO_KEEPALIVE, b"x")
    fails(errno.ENOPROTOOPT, listener.setsockopt, SOL_TCP, 9999, 1)
    fails(errno.ENOPROTOOPT, socket(type=SOCK_DGRAM).setsockopt, SOL_TCP, TCP_NODELAY, 1)
    options = [(SOL_SOCKET, SO_KEEPALIVE, 7, 1), (SOL_SOCKET, SO_SNDBUF, 8000, 16000), (SOL_TCP, TCP_CORK, 1, 1)]
    for level, name, value, _ in options:
        listener.setsockopt(level, name, value)
    _client, server = connection(listener=listener)
    for level, name, _, stored in options:
        assert server.getsockopt(level, name) == stored


def linux_limits_writes_by_both_buffers():
    client, listener = socket(), bound(socket())
    client.setsockopt(SOL_SOCKET, SO_SNDBUF, 16_000)
    listener.setsockopt(SOL_SOCKET, SO_RCVBUF, 4000)
    client, server = connection(client, listener)
    sent = client.send(MESSAGE, MSG_DONTWAIT)
    assert 0 < unacknowledged(client) <= sent < len(MESSAGE)
    client.close()
    assert server.makefile("rb").read() == MESSAGE[:sent]


def linux_connects_when_the_backlog_has_space():
    listener, late = create_server((LOCALHOST, 0), backlog=0), socket()
    _early = create_connection(listener.getsockname())
    wait_for_events(listener, POLLIN)
    late.setblocking(False)
    fails(errno.EINPROGRESS, late.connect, listener.getsockname())
    assert not select.select([], [late], [], 0.05)[1]
    listener.accept()
    assert listener.accept()[1] == late.getsockname()


def linux_has_control_messages():
    sender, receiver = socket(type=SOCK_DGRAM), bound(socket(type=SOCK_DGRAM), "")
    for option in (IP_PKTINFO, IP_RECVTTL, IP_RECVTOS):
        receiver.setsockopt(SOL_IP, option, 1)
    receiver.setsockopt(SOL_SOCKET, SO_TIMESTAMP, 1)
    sender.setsockopt(SOL_IP, IP_TOS, 16)
    ttl = (SOL_IP, IP_TTL, struct.pack("i", 7))
    info = lambda ip: (SOL_IP, IP_PKTINFO, struct.pack("i", 1) + inet_aton(ip) * 2)
    for _ in range(2):
        sender.sendmsg([b"x"], [ttl, info("127.0.0.3")], 0, ("127.0.0.2", receiver.getsockname()[1]))
    _, (stamp, *others), flags, (source, _) = receiver.recvmsg(1, 999)
    assert (others, flags, source) == ([info("127.0.0.2"), ttl, (SOL_IP, IP_TOS, b"\x10")], 0, "127.0.0.3")
    assert abs(struct.unpack("ll", stamp[2])[0] - time.time()) < 600
    assert receiver.recvmsg(1, 8)[1:3] == ([], MSG_CTRUNC)


def rare_split_segments():
    client, server = connection()
    client.sendall(MESSAGE[:100])
    assert server.recv(100) == MESSAGE[:100]
    client.sendall(MESSAGE[:4000])
    return len(server.recv(4000)) < 4000


def rare_joined_segments():
    client, server = connection()
    for _ in range(20):
        client.send(b"x")
        time.sleep(0.001)
        if is_silent(server, 0):
            client.send(b"y")
        if server.recv(2) == b"xy":
            return True


def rare_small_buffers():
    client, _server = connection()
    return client.send(MESSAGE, MSG_DONTWAIT) < len(MESSAGE)


def rare_random_listener():
    streams = [create_server((LOCALHOST, 7000), reuse_port=True) for _ in range(2)]
    *datagrams, sender = [socket(type=SOCK_DGRAM) for _ in range(3)]
    for receiver in datagrams:
        receiver.setsockopt(SOL_SOCKET, SO_REUSEPORT, 1)
        receiver.bind((LOCALHOST, 7000))
    for _ in range(3):
        sender.sendto(b"x", (LOCALHOST, 7000))
    _client = create_connection((LOCALHOST, 7000))
    ready = select.select(streams + datagrams, [], [])[0]
    assert len(ready) == 2
    return ready == [streams[1], datagrams[1]]


def request(name):
    """Sends one of the requests that network.rs passes as NAME=HEX."""
    data = bytes.fromhex(dict(argument.split("=") for argument in sys.argv[2:])[name])
    response = ctypes.create_string_buffer(999)
    assert libc.syscall(4000, data, ctypes.c_long(len(data)), response, ctypes.c_long(999)) == 0
    return response.raw


def add_host(name):
    path = re.search(rb"/proc/\d+/fd/\d+", request("add"))[0]
    request(name)
    return os.open(path, os.O_RDONLY)


def socket_on(host, kind=SOCK_STREAM):
    CLONE_NEWNET = 0x40000000
    assert libc.setns(namespaces[host], CLONE_NEWNET) == 0
    return socket(type=kind)


def remote_connection():
    return connection(socket_on(FIRST), bound(socket_on(SECOND), SECOND))


def keep_alive(end):
    end.setsockopt(SOL_SOCKET, SO_KEEPALIVE, 1)
    for option, value in [(TCP_KEEPIDLE, 5), (TCP_KEEPINTVL, 2), (TCP_KEEPCNT, 3)]:
        end.setsockopt(SOL_TCP, option, value)


def fails_after(seconds, *failure):
    started = time.monotonic()
    fails(*failure)
    assert abs(time.monotonic() - started - seconds) < 0.1, time.monotonic() - started


def hosts_transfer_a_large_write_quickly_and_with_all_edges():
    (client, server), epoll, received = remote_connection(), select.epoll(), b""
    epoll.register(server, POLLIN | select.EPOLLET)
    started = time.monotonic()
    if os.fork() == 0:
        client.send(MESSAGE * 10)
        os._exit(0)
    while received != MESSAGE * 10:
        assert epoll.poll(1)
        received += server.recv(len(MESSAGE) * 10)
    assert time.monotonic() - started < 0.3
    os.wait()


def hosts_full_backlog():
    listener = bound(socket_on(SECOND), SECOND)
    listener.listen()
    clients = [socket_on(FIRST) for _ in range(5)]
    for client in clients:
        client.connect(listener.getsockname())
    started = time.monotonic()
    for _ in clients:
        listener.accept()
    assert time.monotonic() - started < 0.3
    return time.monotonic() - started > 0.1


def hosts_stop_sending_without_acknowledgements():
    client, server = remote_connection()
    request("cut-back")
    client.send(b"a")
    assert server.recv(9) == b"a" and is_silent(server, 1)
    client.send(b"b")
    assert is_silent(server, 30) and unacknowledged(client) == 2
    request("heal")
    assert server.recv(9) == b"b" and unacknowledged(client) == 0


def hosts_get_the_messages_of_a_gate_in_order():
    (client, server), (other_client, other_server) = remote_connection(), remote_connection()
    request("close-gate")
    for sender, message in [(other_client, b"a"), (client, b"b"), (client, b"c"), (client, b"d")]:
        sender.send(message)
        assert is_silent(server, 100) and is_silent(other_server, 0)
    server.send(b"x")
    assert client.recv(9) == b"x"
    for receiver, message in [(other_server, b"a"), (server, b"b")]:
        request("pass-message")
        assert receiver.recv(9) == message and is_silent(server, 1)
    request("open-gate")
    time.sleep(0.1)
    assert not is_silent(server, 0) and server.recv(1) + server.recv(1) == b"cd"


def hosts_lose_their_connection_with_the_messages_of_a_gate():
    client, server = remote_connection()
    request("close-gate")
    client.send(b"a")
    assert is_silent(server, 1)
    request("drop-messages")
    request("open-gate")
    for end in (client, server):
        fails(errno.ECONNRESET, end.recv, 1)


def hosts_time_out_in_a_partition():
    (idle, forgotten), (impatient, _second), (patient, _third) = [remote_connection() for _ in range(3)]
    keep_alive(idle)
    assert is_silent(idle, 61)
    request("cut")
    fails_after(10, errno.ETIMEDOUT, idle.recv, 1)
    impatient.setsockopt(SOL_TCP, TCP_USER_TIMEOUT, 2500)
    for end, seconds in [(impatient, 2.5), (patient, 254.4)]:
        end.send(b"x")
        fails_after(seconds, errno.ETIMEDOUT, end.recv, 1)
    fails_after(7, errno.ETIMEDOUT, socket_on(FIRST).connect, (SECOND, 9))
    request("heal")
    assert is_silent(forgotten, 60)


def hosts_leave_half_open_connections_after_a_power_loss():
    (writer, first), (prober, second) = remote_connection(), remote_connection()
    request("forget")
    first.close()
    second.close()
    keep_alive(prober)
    fails_after(5, errno.ECONNRESET, prober.recv, 1)
    assert is_silent(writer, 60)
    writer.send(b"x")
    fails_after(0, errno.ECONNRESET, writer.recv, 1)


def hosts_get_multicast_and_broadcast():
    sender, receiver = (bound(socket_on(host, SOCK_DGRAM), "", 5405) for host in (FIRST, SECOND))
    fails(errno.EACCES, sender.sendto, b"x", ("255.255.255.255", 5405))
    sender.setsockopt(SOL_SOCKET, SO_BROADCAST, 1)
    sender.sendto(b"early", (GROUP, 5405))
    assert is_silent(receiver, 1)
    for end in (sender, receiver):
        end.setsockopt(SOL_IP, IP_ADD_MEMBERSHIP, inet_aton(GROUP) + bytes(4))
    for address in (GROUP, "255.255.255.255", "10.77.1.255"):
        sender.sendto(b"x", (address, 5405))
        assert sender.recvfrom(9) == receiver.recvfrom(9) == (b"x", (FIRST, 5405))
        request("cut")
        sender.sendto(b"y", (address, 5405))
        assert sender.recv(9) == b"y" and is_silent(receiver, 1)
        request("heal")


def hosts_have_a_default_route_to_nowhere():
    probe = socket_on(FIRST, SOCK_DGRAM)
    probe.connect((OUTSIDE, 53))
    assert probe.getsockname()[0] == FIRST
    probe.send(b"x")
    fails_after(0, errno.ECONNREFUSED, probe.recv, 1)
    fails_after(0, errno.ENETUNREACH, socket().connect, (OUTSIDE, 80))


SIOCSIFFLAGS, IFF_UP = 0x8914, 1
fcntl.ioctl(socket(AF_UNIX), SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", IFF_UP))
prefix = sys.argv[1]
if prefix == "hosts_":
    namespaces = {FIRST: add_host("assign-first"), SECOND: add_host("assign-second")}
attempts = 80 if prefix == "rare_" else 1
for name, check in list(globals().items()):
    if name.startswith(prefix) and any(check() for _ in range(attempts)):
        print("observed", name[len(prefix) :].replace("_", "-"))
