"""Sending signals, and waiting for them."""

from harness import *
from signal import SIGUSR1

SI_QUEUE = -1


def check_signals_are_sent():
    signal.pthread_sigmask(signal.SIG_BLOCK, [SIGUSR1])
    own, received = os.getpid(), buffer(128)
    for receiver, number in [(own, SIGUSR1), (own, 0), (own, BAD_CHOICE), (BAD_ID, SIGUSR1), (BAD_ID, signal.SIGSTOP)]:
        info = pack("i4xi12xQ96x", number, SI_QUEUE, 42)
        for send in [
            lambda: call.kill(receiver, number),
            lambda: call.tkill(receiver, number),
            lambda: call.tgkill(own, receiver, number),
            lambda: call.rt_sigqueueinfo(receiver, number, info),
            lambda: call.rt_tgsigqueueinfo(own, receiver, number, info),
            lambda: call.pidfd_send_signal(os.pidfd_open(own) if receiver == own else BAD_FD, number),
        ]:
            send()
            call.rt_sigtimedwait(sigset(SIGUSR1), received, timespec(0), SIGSET_BYTES)
            show("code and value", unpack("8xi12xQ", received))


def check_a_signal_reaches_a_group():
    signal.signal(SIGUSR1, signal.SIG_DFL)
    children = [in_child(signal.pause) for _ in range(2)]
    for child in children:
        os.setpgid(child, children[0])
    call.kill(-children[0], SIGUSR1)
    show([os.waitpid(child, 0)[1] for child in children])
    call.kill(-children[0], SIGUSR1)


def check_waits_for_signals_fail():
    for mask, size in [(sigset(), 4), (BAD_ADDRESS, SIGSET_BYTES)]:
        call.rt_sigsuspend(mask, size)
        call.rt_sigtimedwait(mask, None, None, size)
    call.rt_sigtimedwait(sigset(SIGUSR1), None, BAD_TIME, SIGSET_BYTES)
    call.rt_sigtimedwait(sigset(SIGUSR1), None, timespec(MOMENT), SIGSET_BYTES)
    keep_interrupting()
    call.pause()
    call.rt_sigtimedwait(sigset(SIGUSR1), None, None, SIGSET_BYTES)
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGALRM])
    call.rt_sigsuspend(sigset(), SIGSET_BYTES)


def check_signal_files_are_created_and_changed():
    signal.pthread_sigmask(signal.SIG_BLOCK, [SIGUSR1])
    for create in (call.signalfd, call.signalfd4):
        file, info = create(-1, sigset(), SIGSET_BYTES), buffer(128)
        create(file, sigset(SIGUSR1), SIGSET_BYTES)
        later(os.kill, os.getpid(), SIGUSR1)
        show(call.read(file, info, 128), unpack("I", info))
        create(new_file(), sigset(), SIGSET_BYTES)
        create(-1, sigset(), 4)
    call.signalfd4(-1, sigset(), SIGSET_BYTES, BAD_FLAG)


def check_signals_interrupt_or_restart_calls():
    caught = []
    signal.signal(signal.SIGALRM, lambda *_: caught.append(1))
    reader, writer = os.pipe()
    read = lambda: libc.read(reader, ctypes.create_string_buffer(1), 1)
    signal.setitimer(signal.ITIMER_REAL, MOMENT, MOMENT)
    for call in (read, libc.pause, lambda: libc.nanosleep(timespec(HOUR), None), lambda: libc.poll(None, 0, -1)):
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


def check_a_new_thread_gets_a_signal_that_is_pending():
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR2])
    os.kill(os.getpid(), signal.SIGUSR2)
    later(signal.sigwait, [signal.SIGUSR2]).join()


run_checks(globals())
