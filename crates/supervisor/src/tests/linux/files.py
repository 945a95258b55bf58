"""Names, status and times of files. These checks also run on the disk that loses power."""

from harness import *

UTIME_NOW, UTIME_OMIT = (1 << 30) - 1, (1 << 30) - 2
AT_REMOVEDIR, RENAME_NOREPLACE, RENAME_EXCHANGE = 0x200, 1, 2
STATX_BASIC_STATS = 0x7FF
CLOCK_REALTIME_COARSE = 5
TOO_LONG = b"n" * 256


def check_files_are_created_and_truncated():
    for name in (b"file", b"file", b"missing/file", b"file/file", b"", TOO_LONG[1:], TOO_LONG, BAD_ADDRESS):
        call.open(name, os.O_RDONLY)
        call.openat(AT_FDCWD, name, os.O_CREAT | os.O_EXCL, 0o600)
        call.creat(name, 0o600)
        call.truncate(name, 3)
        call.chmod(name, 0o640)
        call.fchmodat(AT_FDCWD, name, 0o660)
    for file in (os.open("file", os.O_RDONLY), os.open("file", os.O_WRONLY), BAD_FD):
        call.ftruncate(file, 5)
        call.fchmod(file, 0o604)
        show(os.stat("file").st_size, oct(os.stat("file").st_mode))


def check_ranges_are_copied():
    source, target = (os.open(name, os.O_RDWR | os.O_CREAT) for name in ("source", "target"))
    os.pwrite(source, b"abcdef", 0)
    for file in (target, os.open("target", os.O_RDONLY), BAD_FD):
        call.copy_file_range(source, None, file, None, 4, 0)
        show(os.pread(target, 10, 0))


def check_names_are_added_and_removed():
    new_file()
    for name in (b"new", b"missing/new", TOO_LONG):
        call.mkdir(name, 0o700)
        call.unlink(name)
        call.rmdir(name)
        call.mkdirat(AT_FDCWD, name, 0o700)
        call.unlinkat(AT_FDCWD, name, AT_REMOVEDIR)
        call.link(b"file", name)
        call.rmdir(name)
        call.unlink(name)
        call.linkat(AT_FDCWD, b"file", AT_FDCWD, name)
        call.rename(name, b"a")
        call.symlink(b"nowhere", name)
        call.renameat(AT_FDCWD, name, AT_FDCWD, b"b")
        call.symlinkat(b"file", AT_FDCWD, name)
        call.renameat2(AT_FDCWD, b"a", AT_FDCWD, name, RENAME_NOREPLACE)
        call.renameat2(AT_FDCWD, b"a", AT_FDCWD, name, RENAME_EXCHANGE)
        show(sorted((entry.name, entry.is_symlink()) for entry in os.scandir()))


def check_folders_count_their_links():
    for path in ("a/1", "a/2", "a/3", "b/1"):
        os.makedirs(path)
    new_file(b"b/file")
    folders = [os.open(path, os.O_RDONLY) for path in (".", "a", "b", "a/1")]
    for change in [
        lambda: call.rmdir(b"a"),
        lambda: call.rename(b"a/1", b"b/1"),
        lambda: call.rename(b"a/2", b"b/2"),
        lambda: call.renameat2(AT_FDCWD, b"a/3", AT_FDCWD, b"b/file", RENAME_EXCHANGE),
        lambda: call.rmdir(b"b/1"),
    ]:
        change()
        show([os.stat(folder).st_nlink for folder in folders])


def check_all_calls_show_the_same_status():
    file, status = new_file(), buffer(256)
    os.symlink("file", "link")
    os.utime("file", ns=(1_000_000_002, 3_000_000_004))
    os.utime("link", (5, 6), follow_symlinks=False)
    # The links, the mode, the size, and the times of access and modification.
    stat_fields, statx_fields = "=16xQI20xq16x4q", "=16xI8xH10xQ16xqI36xqI"
    for name, fd, target in [(b"link", file, status), (b"missing", BAD_FD, status), (b"link", file, None)]:
        show(call.stat(name, target), unpack(stat_fields, status))
        show(call.lstat(name, target), unpack(stat_fields, status))
        show(call.fstat(fd, target), unpack(stat_fields, status))
        show(call.newfstatat(AT_FDCWD, name, target, AT_SYMLINK_NOFOLLOW), unpack(stat_fields, status))
        show(call.statx(fd, b"", AT_EMPTY_PATH, STATX_BASIC_STATS, target), unpack(statx_fields, status))
        ctypes.memset(status, 0, len(status))
    show(os.path.samefile("file", "link"), os.path.samefile("file", "."), os.path.sameopenfile(*os.pipe()))


def check_file_systems_have_a_status():
    status, max_name_field = buffer(120), "64xq"
    show(call.statfs(b".", status), unpack(max_name_field, status))
    show(call.fstatfs(new_file(), status), unpack(max_name_field, status))
    call.statfs(b"missing", status)
    call.fstatfs(BAD_FD, status)


def times_of(path):
    status = os.lstat(path)
    return {"atime": status.st_atime_ns, "mtime": status.st_mtime_ns, "ctime": status.st_ctime_ns}


def check_times_are_set():
    new_file()
    for name in (b"file", b"missing"):
        for change in [
            lambda: call.utime(name, pack("2q", 1, 2)),
            lambda: call.utimes(name, timeval(3.5, 4.5)),
            lambda: call.futimesat(AT_FDCWD, name, timeval(5.5, 6.5)),
            lambda: call.utimensat(AT_FDCWD, name, timespec(7.5, 8.5)),
            lambda: call.utimensat(AT_FDCWD, name, pack("4q", 0, UTIME_OMIT, 9, 0)),
        ]:
            change()
            show(times_of("file")["atime"], times_of("file")["mtime"])
    call.utimensat(AT_FDCWD, b"file", BAD_TIME * 2)


def let_file_times_advance():
    """Returns a time between those of earlier and of later changes."""
    middle = time.time_ns() + 1_000_000
    wait_until(lambda: time.clock_gettime_ns(CLOCK_REALTIME_COARSE) > middle + 2_000_000)
    return middle


def check_changes_set_the_times_of_files():
    file, source = new_file(), new_file(b"source")
    for change in [
        lambda: call.write(file, b"a", 1),
        lambda: call.read(file, buffer(1), 1),
        lambda: call.sendfile(file, source, None, 1),
        lambda: call.ftruncate(file, 5),
        lambda: call.open(b"file", os.O_CREAT, 0o600),
        lambda: call.open(b"file", os.O_WRONLY | os.O_TRUNC),
        lambda: call.open(b"new", os.O_CREAT, 0o600),
        lambda: call.chmod(b"file", 0o600),
        lambda: call.utimensat(file, None, None),
        lambda: call.utimensat(file, None, pack("4q", 0, UTIME_NOW, 0, UTIME_OMIT)),
        lambda: call.utimensat(file, None, pack("4q", 0, UTIME_OMIT, 0, UTIME_NOW)),
        lambda: call.utimensat(file, None, pack("4q", 0, UTIME_OMIT, 0, UTIME_OMIT)),
        lambda: call.link(b"file", b"second"),
        lambda: call.rename(b"second", b"third"),
        lambda: call.unlink(b"third"),
        lambda: call.symlink(b"file", b"link"),
        lambda: call.unlink(b"link"),
        lambda: call.mkdir(b"folder", 0o700),
        lambda: call.mkdir(b"folder", 0o700),
    ]:
        start = let_file_times_advance()
        change()
        end = let_file_times_advance()
        for path in ("file", "."):
            show(path, [name for name, value in times_of(path).items() if start < value < end])


run_checks(globals())
