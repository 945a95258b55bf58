"""TCP and UDP on loopback, and the connections of Unix sockets."""

from harness import *
from socket import AF_INET, AF_UNIX, SOCK_DGRAM, SOCK_STREAM, SOL_SOCKET

# Each program has its own network namespace, so fixed ports are free.
PORT = 7000


def sockaddr(port):
    return pack("H", AF_INET) + pack("!H4B8x", port, 127, 0, 0, 1)


def check_sockets_are_created():
    for kind in (SOCK_STREAM, SOCK_DGRAM | socket.SOCK_NONBLOCK | socket.SOCK_CLOEXEC):
        file = call.socket(AF_INET, kind)
        show(os.get_blocking(file), os.get_inheritable(file))
    call.socket(BAD_CHOICE, SOCK_STREAM)
    call.socket(AF_INET, SOCK_STREAM | BAD_FLAG)
    call.socket(AF_INET, SOCK_STREAM, socket.IPPROTO_UDP)


def check_other_files_are_no_sockets():
    for file in (os.pipe()[0], BAD_FD):
        for function in (call.bind, call.connect):
            function(file, sockaddr(PORT), 16)
        for function in (call.accept, call.accept4, call.getsockname, call.getpeername):
            function(file, buffer(16), record("i", 16))
        call.listen(file, 1)
        call.shutdown(file, socket.SHUT_RD)
        call.setsockopt(file, SOL_SOCKET, socket.SO_KEEPALIVE, pack("i", 1), 4)
        call.getsockopt(file, SOL_SOCKET, socket.SO_TYPE, buffer(4), record("i", 4))
        call.ioctl(file, FIONREAD, buffer(4))


def check_calls_depend_on_the_state_of_a_connection():
    for family, address in [(AF_INET, sockaddr(PORT)), (AF_UNIX, pack("H14s", AF_UNIX, b"socket"))]:
        listener, client = socket.socket(family), socket.socket(family)
        call.bind(listener, address, 1)
        call.bind(listener, BAD_ADDRESS, 16)
        call.bind(listener, address, 16)
        call.bind(client, address, 16)
        call.accept(listener)
        call.connect(socket.socket(family), address, 16)
        call.listen(listener, 9)
        call.read(client, buffer(1), 1)
        call.write(client, b"a", 1)
        call.getpeername(client, buffer(16), record("i", 16))
        call.accept4(listener, None, None, BAD_FLAG)
        call.connect(client, address, 1)
        call.connect(client, address, 16)
        call.connect(client, address, 16)
        call.listen(client, 1)
        call.accept(client)
        server = masked.accept4(listener, None, None, socket.SOCK_NONBLOCK)
        call.read(server, buffer(1), 1)
        for capacity in (16, 4, 0, -1):
            for function, file in [(call.getsockname, server), (call.getpeername, client)]:
                target, size = buffer(16), record("i", capacity)
                if function(file, target, size) == 0:
                    show(target.raw, unpack("i", size))
        call.shutdown(client, BAD_CHOICE)
        call.shutdown(client, socket.SHUT_WR)
        call.write(client, b"a", 1)
        thread = later(quiet.connect, socket.socket(family), address, 16)
        masked.accept(listener)
        thread.join()


def check_udp_has_no_connections():
    file, target, sender = socket.socket(type=SOCK_DGRAM), buffer(2), buffer(16)
    call.bind(file, sockaddr(PORT), 16)
    call.bind(file, sockaddr(PORT + 1), 16)
    call.listen(file, 1)
    call.accept(file)
    call.write(file, b"a", 1)
    call.sendto(file, LARGE, 65_508, 0, sockaddr(PORT), 16)
    call.sendto(file, b"abc", 3, 0, sockaddr(PORT), 16)
    show(call.recvfrom(file, target, 2, socket.MSG_TRUNC, sender, record("i", 16)), target.raw, sender.raw)
    call.shutdown(file, socket.SHUT_RD)


def check_options_are_kept():
    file, value = socket.socket(), buffer(4)
    for option in [(SOL_SOCKET, socket.SO_KEEPALIVE), (socket.SOL_TCP, socket.TCP_NODELAY)]:
        show(call.getsockopt(file, *option, value, record("i", 4)), value.raw)
        call.setsockopt(file, *option, pack("i", 1), 4)
        call.setsockopt(file, *option, pack("i", 0), 1)
        call.setsockopt(file, *option, BAD_ADDRESS, 4)
        show(call.getsockopt(file, *option, value, record("i", 4)), value.raw)
    for name in (socket.SO_TYPE, socket.SO_DOMAIN, socket.SO_PROTOCOL, socket.SO_ACCEPTCONN, socket.SO_ERROR):
        call.setsockopt(file, SOL_SOCKET, name, pack("i", 9), 4)
        show(call.getsockopt(file, SOL_SOCKET, name, value, record("i", 4)), value.raw)


def check_a_full_socket_is_not_writable_until_the_peer_reads():
    client, server = connection()
    client.setblocking(False)
    sent = 0
    while select.select([], [client], [], MOMENT * 5)[1]:
        sent += client.send(LARGE)
    with select.epoll() as epoll:
        epoll.register(client, select.EPOLLOUT | select.EPOLLET)
        assert len(server.recv(sent, socket.MSG_WAITALL)) == sent
        assert epoll.poll()


def check_connections_are_refused_reset_and_half_closed():
    client, server = connection(socket.AF_INET6)
    assert server.getpeername()[0] == "::ffff:127.0.0.1"
    fails(errno.ECONNREFUSED, socket.socket().connect, client.getpeername())
    client.sendall(b"abc")
    client.shutdown(socket.SHUT_WR)
    assert (server.recv(2, socket.MSG_PEEK), server.recv(9), server.recv(9)) == (b"ab", b"abc", b"")
    server.sendall(b"unread")
    select.select([client], [], [])
    assert fcntl.ioctl(client, FIONREAD, b"1234") == struct.pack("i", 6)
    client, server = connection()
    server.sendall(b"unread")
    select.select([client], [], [])
    client.close()
    fails(errno.ECONNRESET, server.recv, 1)
    fails(errno.EPIPE, server.send, b"x")


def check_sockets_time_out_and_ports_are_exclusive():
    client, _server = connection()
    client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, struct.pack("ll", 0, 10_000))
    fails(errno.EAGAIN, client.recv, 1)
    with socket.create_server(("", 0)) as listener:
        address = ("127.0.0.1", listener.getsockname()[1])
        fails(errno.EADDRINUSE, socket.socket().bind, address)
    socket.socket().bind(address)
    fails(errno.EADDRNOTAVAIL, socket.socket().bind, ("192.0.2.1", 0))


def check_datagrams_keep_their_boundaries():
    sender, receiver = (socket.socket(type=socket.SOCK_DGRAM) for _ in range(2))
    receiver.bind(("127.0.0.1", 0))
    sender.connect(receiver.getsockname())
    for datagram in (b"first", b"", b"third"):
        sender.send(datagram)
    assert receiver.recvmsg(3) == (b"fir", [], socket.MSG_TRUNC, sender.getsockname())
    assert (receiver.recv(9), receiver.recv(9)) == (b"", b"third")
    receiver.close()
    sender.send(b"lost")
    fails(errno.ECONNREFUSED, sender.recv, 1)


def check_a_blocking_sendfile_sends_everything():
    client, server = connection()
    reader = later(server.recv, len(LARGE), socket.MSG_WAITALL)
    call.sendfile(client, new_file(content=LARGE), None, len(LARGE) + 1)
    reader.join()


def check_a_peek_waits_for_all_bytes():
    client, server = connection()
    client.send(b"ab")
    later(client.send, b"cd")
    show(server.recv(4, socket.MSG_PEEK | socket.MSG_WAITALL))
    later(client.close)
    show(server.recv(9, socket.MSG_PEEK | socket.MSG_WAITALL))


def check_a_connection_keeps_the_port_of_its_server():
    client, server = connection()
    address = server.getsockname()
    fails(errno.EADDRINUSE, socket.socket().bind, address)
    server.close()
    show(client.recv(1))
    fails(errno.EADDRINUSE, socket.socket().bind, address)
    socket.create_server(address)


def check_small_datagrams_overflow_the_buffer():
    sender, receiver = udp_pair()
    receiver.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
    for _ in range(100):
        sender.send(b"x")
    time.sleep(MOMENT)
    show(sum(quiet.recvfrom(receiver, buffer(1), 1, socket.MSG_DONTWAIT) == 1 for _ in range(100)) < 100)


def check_sockets_try_again_and_inherit_timeouts():
    client, listener = socket.socket(), socket.socket()
    listener.bind(("127.0.0.1", 0))
    fails(errno.ECONNREFUSED, client.connect, listener.getsockname())
    listener.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, struct.pack("ll", 0, 50_000))
    listener.listen()
    client.connect(listener.getsockname())
    server = listener.accept()[0]
    fails(errno.EAGAIN, server.recv, 1)
    assert not select.select([client], [], [], 0)[0]
    later(client.shutdown, socket.SHUT_WR)
    fails(errno.EPIPE, client.sendall, LARGE * 3)


def check_ports_are_shared_until_one_listens():
    for kind in (socket.SOCK_STREAM, socket.SOCK_DGRAM):
        first, second = socket.socket(type=kind), socket.socket(type=kind)
        for one in (first, second):
            one.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            one.bind(("127.0.0.1", first.getsockname()[1]))
        if kind == socket.SOCK_STREAM:
            first.listen()
            fails(errno.EADDRINUSE, second.listen)
    sender = socket.socket(type=kind)
    sender.bind(("127.0.0.1", 0))
    second.connect(sender.getsockname())
    sender.sendto(b"x", first.getsockname())
    assert second.recv(1) == b"x"


def check_all_local_addresses_can_be_looked_up():
    for flags in (0, socket.AI_PASSIVE):
        assert socket.getaddrinfo(None, 80, flags=flags)


run_checks(globals())
