"""What programs may expect from Linux. Every check must pass with and without the supervisor."""

import ctypes, errno, fcntl, mmap, os, select, signal, socket, struct, subprocess, sys, tempfile, threading, time

libc = ctypes.CDLL(None, use_errno=True)
MOMENT = 0.01
LARGE = bytes(range(256)) * 40_000


def fails(code, call, *arguments):
    try:
        call(*arguments)
    except OSError as error:
        assert error.errno == code, error
    else:
        raise AssertionError(f"{call} succeeded")


def later(call, *arguments):
    thread = threading.Timer(MOMENT, call, arguments)
    thread.start()
    return thread


def in_child(call):
    child = os.fork()
    if child == 0:
        os._exit(call() or 0)
    return child


def connection(family=socket.AF_INET):
    with socket.create_server(("", 0), family=family, dualstack_ipv6=family == socket.AF_INET6) as listener:
        client = socket.create_connection(("localhost", listener.getsockname()[1]))
        server, address = listener.accept()
    assert address[1] == client.getsockname()[1] and server.getsockname()[1] == client.getpeername()[1]
    return client, server


def check_blocking_writes_wait_for_the_reader():
    for ends in [[end.detach() for end in pair] for pair in (connection(), socket.socketpair())] + [os.pipe()]:
        written = []
        writer = later(lambda: (written.append(os.write(ends[1], LARGE)), os.close(ends[1])))
        with open(ends[0], "rb") as reader:
            assert reader.read() == LARGE
        writer.join()
        assert written == [len(LARGE)]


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
    assert fcntl.ioctl(client, 0x541B, b"1234") == struct.pack("i", 6)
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


def check_files_are_sent():
    client, server = connection()
    with open(__file__, "rb") as file:
        assert server.recv(client.sendfile(file, 3, 9), socket.MSG_WAITALL) == b"What prog"


def check_signals_interrupt_or_restart_calls():
    caught = []
    signal.signal(signal.SIGALRM, lambda *_: caught.append(1))
    reader, writer = os.pipe()
    read = lambda: libc.read(reader, ctypes.create_string_buffer(1), 1)
    signal.setitimer(signal.ITIMER_REAL, MOMENT, MOMENT)
    for call in (read, libc.pause, lambda: libc.usleep(900_000), lambda: libc.poll(None, 0, -1)):
        assert (call(), ctypes.get_errno()) == (-1, errno.EINTR)
    signal.siginterrupt(signal.SIGALRM, False)
    child = in_child(lambda: time.sleep(MOMENT * 5) or os.write(writer, b"x"))
    # The end of the child is a signal, too, which must not interrupt anything.
    assert read() == 1 and os.waitpid(child, 0)[1] == 1 << 8 and caught
    assert signal.setitimer(signal.ITIMER_REAL, 0)[1] == MOMENT


def check_blocked_signals_are_awaited_and_read():
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
    assert signal.sigtimedwait([signal.SIGUSR1], MOMENT) is None
    file = libc.signalfd(-1, struct.pack("Q120x", 1 << signal.SIGUSR1 - 1), 0)
    epoll = select.epoll()
    epoll.register(file, select.EPOLLIN)
    take = lambda: os.read(file, 128)
    waits = [lambda: signal.sigwait([signal.SIGUSR1]), take, lambda: epoll.poll() and take()]
    for wait in waits + [lambda: select.select([file], [], [])[0] and take()]:
        child = in_child(lambda: time.sleep(MOMENT) or os.kill(os.getppid(), signal.SIGUSR1))
        assert wait() and os.wait()[0] == child


def check_timer_files_count():
    file, started = libc.timerfd_create(time.CLOCK_MONOTONIC, 0), time.monotonic()
    assert libc.timerfd_settime(file, 0, struct.pack("4l", 0, 5_000_000, 0, 10_000_000), None) == 0
    time.sleep(0.021)
    assert 2 <= struct.unpack("Q", os.read(file, 8))[0] <= (time.monotonic() - started) / 0.005
    assert libc.timerfd_settime(file, 0, bytes(32), None) == 0 and not select.select([file], [], [], MOMENT)[0]


def check_processes_are_stopped_and_killed():
    counter = mmap.mmap(-1, 8)

    def count():
        later(time.sleep, 3600)
        while True:
            counter[:] = struct.pack("Q", time.monotonic_ns())
            time.sleep(MOMENT / 10)

    child = in_child(count)
    for number in (signal.SIGSTOP, signal.SIGCONT):
        os.kill(child, number)
    while counter[:] == bytes(8):
        time.sleep(MOMENT)
    os.kill(child, signal.SIGKILL)
    assert os.waitpid(child, 0)[1] == signal.SIGKILL
    assert os.waitpid(in_child(lambda: later(os.abort) and time.sleep(3600)), 0)[1] & 127 == signal.SIGABRT
    replaced = in_child(lambda: later(os.execv, "/bin/sh", ["sh", "-c", "exit 7"]) and time.sleep(3600))
    assert os.waitpid(replaced, 0)[1] == 7 << 8
    assert subprocess.check_output("yes | head -1; sleep 0.01 & wait", shell=True) == b"y\n"


def check_locks_and_semaphores_wait_for_other_processes():
    memory = mmap.mmap(-1, 32)
    semaphore = ctypes.byref(ctypes.c_char.from_buffer(memory))
    assert libc.sem_init(semaphore, 1, 0) == 0
    for lock in (fcntl.flock, fcntl.lockf):
        with tempfile.NamedTemporaryFile() as file:

            def hold():
                with open(file.name, "w") as own:
                    lock(own, fcntl.LOCK_EX)
                    libc.sem_post(semaphore)
                    time.sleep(MOMENT)
                    own.write("done")

            child = in_child(hold)
            assert libc.sem_wait(semaphore) == 0
            lock(file, fcntl.LOCK_EX)
            assert file.read() == b"done" and os.wait()[0] == child


def check_a_blocked_call_keeps_its_file():
    for connect in (connection, socket.socketpair):
        (old, _peer), (new, peer), results = connect(), connect(), []
        peer.send(b"new")
        reader = threading.Thread(target=lambda: results.append(os.read(old.fileno(), 9)))
        reader.start()
        while not is_reading(reader, old):
            time.sleep(MOMENT)
        copy = old.dup()
        os.dup2(new.fileno(), old.fileno())
        copy.shutdown(socket.SHUT_RDWR)
        reader.join()
        assert results == [b""]


def is_reading(thread, file):
    with open(f"/proc/self/task/{thread.native_id}/syscall") as call:
        return call.read().startswith(f"0 {file.fileno():#x} ")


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


def check_a_timer_file_lasts_until_its_last_descriptor_is_closed():
    file, epoll = libc.timerfd_create(time.CLOCK_MONOTONIC, 0), select.epoll()
    epoll.register(file, select.EPOLLIN)
    start = lambda: libc.timerfd_settime(file, 0, struct.pack("4l", 0, 5_000_000, 0, 5_000_000), None)
    assert os.waitpid(in_child(start), 0)[1] == 0 and epoll.poll()
    os.close(file)
    assert not epoll.poll(MOMENT * 2)


def check_a_new_thread_gets_a_signal_that_is_pending():
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR2])
    os.kill(os.getpid(), signal.SIGUSR2)
    later(signal.sigwait, [signal.SIGUSR2]).join()


def check_changes_set_the_times_of_files():
    with tempfile.TemporaryDirectory() as folder:
        path = folder + "/file"
        for changed, field, change in [
            (folder, "st_mtime", lambda: open(path, "a").close()),
            (path, "st_mtime", lambda: open(path, "w").close()),
            (path, "st_mtime", lambda: os.utime(os.open(path, os.O_RDONLY))),
            (path, "st_ctime", lambda: os.chmod(path, 0o600)),
            (folder, "st_mtime", lambda: os.rename(path, path + "2")),
        ]:
            before = getattr(os.stat(changed), field)
            time.sleep(MOMENT * 2)
            change()
            time.sleep(MOMENT * 2)
            assert before < getattr(os.stat(changed), field) < time.time() - MOMENT


def check_asynchronous_writes_complete():
    context, data, event = ctypes.c_ulong(), ctypes.create_string_buffer(b"data"), ctypes.create_string_buffer(32)
    assert libc.syscall(206, 1, ctypes.byref(context)) == 0
    with tempfile.TemporaryFile() as file:
        done = os.eventfd(0)
        fields = (7, os.RWF_DSYNC, 1, file.fileno(), ctypes.addressof(data), 4, 2, 1, done)
        request = ctypes.create_string_buffer(struct.pack("Q4xIH2xIQQq8xII", *fields))
        later(libc.syscall, 209, context, ctypes.c_long(1), ctypes.byref(ctypes.pointer(request)))
        assert libc.syscall(208, context, ctypes.c_long(1), ctypes.c_long(1), event, None) == 1
        assert struct.unpack("Q8xq8x", event) == (7, 4) and os.eventfd_read(done) == 1 and file.read() == b"\0\0data"


def check_preadv2_and_pwritev2_use_their_offsets():
    current_offset = -1
    with open("/proc/meminfo", "rb", buffering=0) as file:
        part = bytearray(3)
        for offset, expected, position in [(3, b"Tot", 0), (current_offset, b"Mem", 3), (1, b"emT", 3)]:
            os.preadv(file.fileno(), [part], offset, os.RWF_HIPRI)
            assert (part, file.tell()) == (expected, position)
    for flags in (os.RWF_HIPRI, os.RWF_DSYNC):
        with tempfile.TemporaryFile(buffering=0) as file:
            os.pwritev(file.fileno(), [b"cd"], 2, flags)
            os.pwritev(file.fileno(), [b"ab"], current_offset, flags)
            assert (os.pread(file.fileno(), 9, 0), file.tell()) == (b"abcd", 2)


def check_all_local_addresses_can_be_looked_up():
    for flags in (0, socket.AI_PASSIVE):
        assert socket.getaddrinfo(None, 80, flags=flags)


def check_loops_on_the_time_and_on_files_end():
    with tempfile.TemporaryDirectory() as folder:
        later(os.mkdir, folder + "/new")
        while not os.path.exists(folder + "/new"):
            pass
    end = time.time() + MOMENT
    while time.time() < end:
        pass


for name, check in list(globals().items()):
    if name.startswith("check_"):
        print(name, flush=True)
        check()
