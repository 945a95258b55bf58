"""Children, namespaces, priorities, and what a process learns about its machine."""

from harness import *
import mmap, subprocess

CLONE_FILES, CLONE_THREAD, CLONE_NEWUTS, CLONE_NEWNET = 0x400, 0x10000, 0x4000000, 0x40000000
MAX_NICE = 19


def check_children_are_awaited():
    status, info = buffer(4), buffer(128)
    for wait in [
        lambda child, flags: masked.wait4(child, status, flags) == child,
        lambda child, flags: call.waitid(os.P_PID, child, info, os.WEXITED | flags),
        lambda child, flags: call.waitid(os.P_ALL, 0, None, os.WEXITED | flags),
    ]:
        reader, writer = os.pipe()
        child = in_child(lambda: os.read(reader, 1) and time.sleep(MOMENT) or 7)
        show(wait(child, os.WNOHANG), wait(child, 1 << 10))
        os.write(writer, b"a")
        show(wait(child, 0), unpack("i", status), unpack("i4xi12xi", info))
        wait(child, os.WNOHANG)
    child = in_child(signal.pause)
    keep_interrupting()
    call.wait4(child)
    call.waitid(os.P_PID, child, info, os.WEXITED)
    os.kill(child, signal.SIGKILL)


def check_a_process_shows_when_it_was_created():
    before = time.time()
    child = subprocess.Popen(["sleep", str(HOUR)])
    after = time.time()
    with open(f"/proc/{child.pid}/stat") as process, open("/proc/stat") as machine:
        ticks = int(process.read().rpartition(")")[2].split()[19])
        boot_time = int(re.search(r"btime (\d+)", machine.read())[1])
    child.kill()
    child.wait()
    # The time of the boot is rounded down to seconds.
    show(before - 2 < boot_time + ticks / os.sysconf("SC_CLK_TCK") <= after)


def check_a_clone_exits():
    call.clone(CLONE_THREAD)
    # Both processes print the same line.
    if masked.clone(signal.SIGCHLD) == 0:
        quiet.exit(7)
    show("exit =", os.waitstatus_to_exitcode(os.wait()[1]))


def check_a_process_outlives_its_first_thread():
    child = in_child(lambda: later(os._exit, 7) and quiet.exit(7))
    show(os.waitpid(child, 0)[1])


def check_namespaces_are_left_and_entered():
    call.unshare(CLONE_FILES | CLONE_NEWUTS)
    call.unshare(1)
    network = os.open("/proc/self/ns/net", os.O_RDONLY)
    call.setns(network, CLONE_NEWNET)
    call.setns(network, CLONE_NEWUTS)
    call.setns(BAD_FD)


def check_policies_of_the_scheduler_are_checked():
    own = os.sched_getscheduler(0)
    for thread, policy, priority in [(0, own, 0), (-1, own, 0), (BAD_ID, own, 0), (0, own, 1), (0, BAD_CHOICE, 0)]:
        call.sched_setscheduler(thread, policy, pack("i", priority))
    call.sched_setscheduler(0, os.SCHED_FIFO, pack("i", 0))
    call.sched_setscheduler(0, own, None)


def check_priorities_are_kept():
    child = in_child(signal.pause)
    os.setpgid(child, child)
    for kind, target in [(os.PRIO_PROCESS, child), (os.PRIO_PGRP, child), (os.PRIO_PROCESS, BAD_ID), (BAD_CHOICE, 0)]:
        call.setpriority(kind, target, MAX_NICE + 5)
        call.getpriority(kind, target)
    os.kill(child, signal.SIGKILL)


def check_the_thread_runs_on_one_of_its_cores():
    cores, core = buffer(1024), buffer(4)
    masked.sched_getaffinity(0, len(cores), cores)
    call.getcpu(core)
    show(int.from_bytes(cores, "little") >> unpack("I", core)[0] & 1)
    call.getcpu(BAD_ADDRESS)
    call.sched_getaffinity(0, 0, cores)
    call.sched_getaffinity(0, len(cores), BAD_ADDRESS)
    call.sched_setaffinity(0, len(cores), cores)
    call.sched_setaffinity(0, 8, bytes(8))
    call.sched_setaffinity(BAD_ID, len(cores), cores)
    call.sched_getaffinity(BAD_ID, len(cores), cores)


def check_random_bytes_are_returned():
    for flags in (0, os.GRND_NONBLOCK, os.GRND_RANDOM, BAD_FLAG):
        target = buffer(32)
        show(call.getrandom(target, 16, flags), any(target.raw[:16]), any(target.raw[16:]))
    call.getrandom(None, 0)
    call.getrandom(None, 1)


def check_the_kernel_has_a_name():
    names = buffer(6 * 65)
    show(call.uname(names), names.value)
    call.uname(BAD_ADDRESS)


def check_the_usage_is_reported():
    result = buffer(256)
    for target in (result, None, BAD_ADDRESS):
        for who in (-1, 0, 1, BAD_CHOICE):
            call.getrusage(who, target)
        masked.times(target)
        call.sysinfo(target)
    total, free, unit = unpack("32x2Q56xI", result)
    show(0 < free < total, unit)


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


run_checks(globals())
