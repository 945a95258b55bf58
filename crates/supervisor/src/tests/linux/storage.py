"""Syncs, reserved space and Linux AIO."""

from harness import *
import mmap
import select

MS_SYNC, SYNC_FILE_RANGE_WRITE = 4, 2
FALLOC_FL_KEEP_SIZE, FALLOC_FL_PUNCH_HOLE = 1, 2
IOCB_CMD_PREAD, IOCB_CMD_PWRITE, IOCB_CMD_FSYNC, IOCB_FLAG_RESFD = 0, 1, 2, 1
IOCB_CMD_POLL = 5


def check_only_files_are_synced():
    for file in (new_file(), os.open(".", os.O_RDONLY), os.pipe()[0], socket.socket(), BAD_FD):
        call.fsync(file)
        call.fdatasync(file)
        call.syncfs(file)
        call.sync_file_range(file, 0, 0, SYNC_FILE_RANGE_WRITE)
    call.sync_file_range(new_file(), 0, 0, BAD_FLAG)
    page = quiet.mmap(None, 10, mmap.PROT_WRITE, mmap.MAP_SHARED, new_file())
    call.msync(page, 10, MS_SYNC)
    call.msync(page + 1, 10, MS_SYNC)
    call.msync(None, 10, MS_SYNC)


def check_space_is_reserved():
    file = new_file()
    for mode in (FALLOC_FL_KEEP_SIZE, 0, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE):
        for offset, size in [(1, 2), (8, 4), (0, 0), (-1, 5), (5, -1), (1 << 62, 1 << 62)]:
            show(call.fallocate(file, mode, offset, size), os.pread(file, 99, 0))
        for other in (os.open("file", os.O_RDONLY), os.pipe()[1], BAD_FD):
            call.fallocate(other, mode, 0, 1)


def iocb(command, file, content=0, size=0, offset=0, eventfd=0):
    flags = IOCB_FLAG_RESFD if eventfd else 0
    write_flags = os.RWF_DSYNC if command == IOCB_CMD_PWRITE else 0
    return record("Q4xIH2xIPQq8xII", 7, write_flags, command, file, content, size, offset, flags, eventfd)


def check_asynchronous_requests_complete():
    file, done, event, target, context_target = new_file(), os.eventfd(0), buffer(32), buffer(12), buffer(8)
    call.io_setup(0, context_target)
    call.io_setup(1, None)
    call.io_setup(1, context_target)
    call.io_setup(1, context_target)
    [context] = unpack("q", context_target)
    later(quiet.io_submit, context, 1, record("P", iocb(IOCB_CMD_PWRITE, file, data(b"data"), 4, 2, done)))
    show(call.io_getevents(context, 1, 1, event), unpack("Q8xq", event), os.eventfd_read(done))
    for request in (iocb(IOCB_CMD_PREAD, file, target, 12), iocb(IOCB_CMD_FSYNC, file)):
        call.io_submit(context, 2, record("2P", request, iocb(BAD_CHOICE, file)))
        show(call.io_getevents(context, 1, 1, event), unpack("Q8xq", event), target.raw)
    for other in (BAD_FD, os.open("file", os.O_WRONLY)):
        call.io_submit(context, 1, record("P", iocb(IOCB_CMD_PREAD, other, target, 1)))
    call.io_submit(context, -1, None)
    call.io_submit(context, 1, BAD_ADDRESS)
    call.io_getevents(context, 1, 1, event, timespec(MOMENT))
    call.io_getevents(context, 2, 1, event)
    keep_interrupting()
    call.io_getevents(context, 1, 1, event)
    call.io_destroy(context)
    call.io_destroy(context)


def check_asynchronous_polls_wait_and_can_be_canceled() -> None:
    (reader, writer), event, context_target = os.pipe(), buffer(32), buffer(8)
    call.io_setup(4, context_target)
    [context] = unpack("q", context_target)

    def collect(*timeout: object) -> None:
        count = call.io_getevents(context, 1, 1, event, *timeout)
        data, result = unpack("Q8xq", event)
        # After a wait, Linux may also report POLLRDNORM.
        show(count, data, result & (select.POLLIN | select.POLLOUT))

    call.io_submit(context, 1, record("P", iocb(IOCB_CMD_POLL, writer, select.POLLOUT)))
    collect()
    request = iocb(IOCB_CMD_POLL, reader, select.POLLIN)
    call.io_submit(context, 1, record("P", request))
    collect(timespec(MOMENT))
    call.io_cancel(context, request, event)
    collect()
    call.io_cancel(context, request, event)
    call.io_submit(context, 1, record("P", request))
    later(os.write, writer, b"x")
    collect()
    for wrong in (iocb(IOCB_CMD_POLL, BAD_FD, select.POLLIN), iocb(IOCB_CMD_POLL, reader, select.POLLIN, 1)):
        call.io_submit(context, 1, record("P", wrong))
    call.io_destroy(context)


run_checks(globals())
