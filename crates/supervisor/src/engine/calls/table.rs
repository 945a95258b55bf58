//! Every system call of Linux on x86-64, and what the supervisor does with it. Calls that are newer than this table fail with ENOSYS,
//! as on an older kernel.

use std::ops::RangeInclusive;

use nix::errno::Errno;
use nix::libc::{self, BPF_ABS, BPF_JEQ, BPF_JGE, BPF_JMP, BPF_LD, BPF_RET, BPF_W};

use super::{Action, Call, DONE, Handled};
use crate::HostId;
use crate::engine::Supervisor;

macro_rules! table {
    (
        emulated { $($handler:ident: $($emulated:ident $emulated_number:literal),+;)* }
        rejected { $($errno:ident: $($rejected:ident $rejected_number:literal),+;)* }
        unsupported { $($unsupported:ident $unsupported_number:literal,)* }
        passed { $($passed:ident $passed_number:literal,)* }
    ) => {
        /// The numbers of the calls.
        #[expect(non_upper_case_globals, dead_code, reason = "they have the names of the manual, and few are needed elsewhere")]
        pub(in crate::engine) mod nr {
            $($(pub(in crate::engine) const $emulated: u64 = $emulated_number;)+)*
            $($(pub(in crate::engine) const $rejected: u64 = $rejected_number;)+)*
            $(pub(in crate::engine) const $passed: u64 = $passed_number;)*
        }

        const PASSED: &[u32] = &[$($passed_number),*];

        /// The name of a call in the manual, or its number.
        pub(crate) fn name(number: u64) -> String {
            match number {
                $($($emulated_number => stringify!($emulated),)+)*
                $($($rejected_number => stringify!($rejected),)+)*
                $($unsupported_number => stringify!($unsupported),)*
                $($passed_number => stringify!($passed),)*
                _ => return number.to_string(),
            }
            .into()
        }

        impl Supervisor {
            pub(in crate::engine) fn handle(&mut self, call: &mut Call) -> Handled {
                match call.number {
                    _ if self.is_foreign(call) => self.unsupported(call, "a system call of 32-bit programs"),
                    $($($emulated_number)|+ => self.$handler(call),)*
                    $($($rejected_number)|+ => self.reject(call, Errno::$errno),)*
                    $($unsupported_number)|* => self.unsupported(call, &format!("the system call {}", name(call.number))),
                    _ => Err(Errno::ENOSYS),
                }
            }
        }
    };
}

table! {
    emulated {
        read: read 0, pread64 17, readv 19, preadv 295, preadv2 327, recvfrom 45, recvmsg 47;
        receive_many: recvmmsg 299;
        write: write 1, pwrite64 18, writev 20, pwritev 296, pwritev2 328, sendto 44, sendmsg 46;
        send_many: sendmmsg 307;
        send_file: sendfile 40;
        sync: fsync 74, fdatasync 75, msync 26, sync 162, syncfs 306;
        write_back: sync_file_range 277;
        allocate: fallocate 285;
        lock: flock 73, fcntl 72, semop 65, semtimedop 220;
        file_status: stat 4, lstat 6, fstat 5, newfstatat 262, statx 332;
        change_file: open 2, openat 257, creat 85, truncate 76, ftruncate 77, utime 132, utimes 235, utimensat 280, futimesat 261,
            chmod 90, fchmod 91, fchmodat 268, mkdir 83, mkdirat 258, rmdir 84, unlink 87, unlinkat 263, rename 82, renameat 264,
            renameat2 316;
        create_context: io_setup 206;
        destroy_context: io_destroy 207;
        submit: io_submit 209;
        collect: io_getevents 208;
        file_system_status: statfs 137, fstatfs 138;
        poll: poll 7, ppoll 271;
        select: select 23, pselect6 270;
        epoll_wait: epoll_wait 232, epoll_pwait 281, epoll_pwait2 441;
        socket: socket 41;
        bind: bind 49;
        listen: listen 50;
        accept: accept 43, accept4 288;
        connect: connect 42;
        shut_down: shutdown 48;
        socket_name: getsockname 51, getpeername 52;
        set_option: setsockopt 54;
        get_option: getsockopt 55;
        socket_request: ioctl 16;
        futex: futex 202;
        yield_turn: sched_yield 24;
        sleep: nanosleep 35, clock_nanosleep 230;
        read_clock: clock_gettime 228, gettimeofday 96, time 201;
        alarm: alarm 37;
        interval_timer: setitimer 38, getitimer 36;
        create_timer: timer_create 222;
        set_timer: timer_settime 223, timer_gettime 224, timerfd_settime 286, timerfd_gettime 287;
        delete_timer: timer_delete 226;
        succeed: timer_getoverrun 225, sched_setaffinity 203, sched_setscheduler 144, sched_setattr 314, setpriority 141,
            readahead 187, fadvise64 221;
        create_timer_file: timerfd_create 283;
        send_signal: kill 62, tkill 200, tgkill 234, rt_sigqueueinfo 129, rt_tgsigqueueinfo 297, pidfd_send_signal 424;
        suspend: pause 34, rt_sigsuspend 130;
        wait_for_signal: rt_sigtimedwait 128;
        signalfd: signalfd 282, signalfd4 289;
        check_namespaces: clone 56, unshare 272;
        enter_host: setns 308;
        pass: execve 59, execveat 322, exit_group 231;
        exit_thread: exit 60;
        wait_for_child: wait4 61, waitid 247;
        random_bytes: getrandom 318;
        usage: getrusage 98, times 100;
        system_information: sysinfo 99;
        processor_number: getcpu 309;
        affinity: sched_getaffinity 204;
        request: control 4000;
    }
    // Programs have another way if these fail, or are not allowed to make them in a container either.
    rejected {
        ENOSYS:
            clone3 435, rseq 334, futex_waitv 449, io_uring_setup 425, io_uring_enter 426, io_uring_register 427,
            io_pgetevents 333, userfaultfd 323,
            perf_event_open 298, bpf 321, uselib 134, _sysctl 156, create_module 174, get_kernel_syms 177, query_module 178,
            nfsservctl 180, getpmsg 181, putpmsg 182, afs_syscall 183, tuxcall 184, security 185, lookup_dcookie 212,
            epoll_ctl_old 214, epoll_wait_old 215, vserver 236;
        EINVAL:
            splice 275, tee 276, vmsplice 278, io_cancel 210;
        EPERM:
            ptrace 101, settimeofday 164, clock_settime 227, adjtimex 159, clock_adjtime 305, reboot 169, swapon 167,
            swapoff 168, acct 163, syslog 103, vhangup 153, iopl 172, ioperm 173, init_module 175, finit_module 313,
            delete_module 176, kexec_load 246, kexec_file_load 320, quotactl 179, quotactl_fd 443, fanotify_init 300,
            fanotify_mark 301;
    }
    unsupported {
        msgsnd 69, msgrcv 70, mq_timedsend 242, mq_timedreceive 243, mq_notify 244,
    }
    // They don't wait for other threads, and their results only depend on earlier calls and on files.
    passed {
        close 3, lseek 8, mmap 9, mprotect 10, munmap 11, brk 12, rt_sigaction 13, rt_sigprocmask 14, rt_sigreturn 15, access 21,
        pipe 22, mremap 25, mincore 27, madvise 28, shmget 29, shmat 30, shmctl 31, dup 32, dup2 33, getpid 39, socketpair 53,
        fork 57, vfork 58, uname 63, semget 64, semctl 66, shmdt 67, msgget 68, msgctl 71, getdents 78, getcwd 79, chdir 80,
        fchdir 81, link 86, symlink 88, readlink 89, chown 92, fchown 93, lchown 94, umask 95, getrlimit 97, getuid 102,
        getgid 104, setuid 105, setgid 106, geteuid 107, getegid 108, setpgid 109, getppid 110, getpgrp 111, setsid 112,
        setreuid 113, setregid 114, getgroups 115, setgroups 116, setresuid 117, getresuid 118, setresgid 119, getresgid 120,
        getpgid 121, setfsuid 122, setfsgid 123, getsid 124, capget 125, capset 126, rt_sigpending 127, sigaltstack 131,
        mknod 133, personality 135, ustat 136, sysfs 139, getpriority 140, sched_setparam 142, sched_getparam 143,
        sched_getscheduler 145, sched_get_priority_max 146, sched_get_priority_min 147, sched_rr_get_interval 148, mlock 149,
        munlock 150, mlockall 151, munlockall 152, modify_ldt 154, pivot_root 155, prctl 157, arch_prctl 158, setrlimit 160,
        chroot 161, mount 165, umount2 166, sethostname 170, setdomainname 171, gettid 186, setxattr 188,
        lsetxattr 189, fsetxattr 190, getxattr 191, lgetxattr 192, fgetxattr 193, listxattr 194, llistxattr 195, flistxattr 196,
        removexattr 197, lremovexattr 198, fremovexattr 199, set_thread_area 205, get_thread_area 211, epoll_create 213,
        remap_file_pages 216, getdents64 217, set_tid_address 218, restart_syscall 219, clock_getres 229,
        epoll_ctl 233, mbind 237, set_mempolicy 238, get_mempolicy 239, mq_open 240, mq_unlink 241, mq_getsetattr 245,
        add_key 248, request_key 249, keyctl 250, ioprio_set 251, ioprio_get 252, inotify_init 253, inotify_add_watch 254,
        inotify_rm_watch 255, migrate_pages 256, mknodat 259, fchownat 260, linkat 265, symlinkat 266, readlinkat 267,
        faccessat 269, set_robust_list 273, get_robust_list 274, move_pages 279, eventfd 284, eventfd2 290,
        epoll_create1 291, dup3 292, pipe2 293, inotify_init1 294, prlimit64 302, name_to_handle_at 303, open_by_handle_at 304,
        process_vm_readv 310, process_vm_writev 311, kcmp 312, sched_getattr 315, seccomp 317, memfd_create 319, membarrier 324,
        mlock2 325, copy_file_range 326, pkey_mprotect 329, pkey_alloc 330, pkey_free 331, open_tree 428, move_mount 429,
        fsopen 430, fsconfig 431, fsmount 432, fspick 433, pidfd_open 434, close_range 436, openat2 437, pidfd_getfd 438,
        faccessat2 439, process_madvise 440, mount_setattr 442, landlock_create_ruleset 444, landlock_add_rule 445,
        landlock_restrict_self 446, memfd_secret 447, process_mrelease 448, set_mempolicy_home_node 450, fchmodat2 452, mseal 462,
    }
}

/// Calls that are only emulated with some values of an argument: the call, the index of the argument, and ranges of values. Each stop
/// costs about 10 µs.
const ONLY_WITH: [(u64, u32, &[RangeInclusive<i32>]); 4] = [
    (nr::fcntl, 1, &[libc::F_SETLKW..=libc::F_SETLKW, libc::F_OFD_SETLKW..=libc::F_OFD_SETLKW]),
    // SIOCOUTQ, FIONREAD, and the addresses of interfaces.
    (nr::ioctl, 1, &[0x5411..=0x5411, 0x541b..=0x541b, 0x8915..=0x891b]),
    // A timeout other than 0.
    (nr::epoll_wait, 3, &[1..=i32::MAX, i32::MIN..=-1]),
    (nr::epoll_pwait, 3, &[1..=i32::MAX, i32::MIN..=-1]),
];
/// The same for flags: the call, the index of the argument, and the bits of which one must be set.
const ONLY_WITH_BITS: [(u64, u32, i32); 2] =
    [(nr::open, 1, libc::O_CREAT | libc::O_TRUNC), (nr::openat, 2, libc::O_CREAT | libc::O_TRUNC)];
const AUDIT_ARCH_X86_64: u32 = 0xc000_003e;

/// How often programs look for files depends on `PATH` and the like, and their attempts to fill a cache on its owner. That must not
/// change a run.
pub(in crate::engine) fn is_recorded(number: u64) -> bool {
    !matches!(
        number,
        nr::stat
            | nr::lstat
            | nr::fstat
            | nr::newfstatat
            | nr::statx
            | nr::execve
            | nr::open
            | nr::openat
            | nr::mkdir
            | nr::mkdirat
    )
}

/// The instructions of a seccomp filter that stops a thread at every call that is not passed.
pub(in crate::engine) fn seccomp_filter() -> Vec<u64> {
    let instruction = |code: u32, skip: [usize; 2], value: u32| {
        u64::from(code) | (skip[0] as u64) << 16 | (skip[1] as u64) << 24 | u64::from(value) << 32
    };
    // The offsets are those of `struct seccomp_data`.
    let load = |offset| instruction(BPF_LD | BPF_W | BPF_ABS, [0; 2], offset);
    let jump = |test, value, if_true, otherwise| instruction(BPF_JMP | test, [if_true, otherwise], value);
    let [pass, stop] =
        [libc::SECCOMP_RET_ALLOW, libc::SECCOMP_RET_TRACE].map(|action| instruction(BPF_RET, [0; 2], action));
    let mut filter = vec![load(4), jump(BPF_JEQ, AUDIT_ARCH_X86_64, 1, 0), stop, load(0)];
    for (number, index, ranges) in ONLY_WITH {
        filter.extend([jump(BPF_JEQ, number as u32, 0, ranges.len() * 3 + 2), load(16 + 8 * index)]);
        filter.extend(ranges.iter().flat_map(|range| {
            [
                jump(BPF_JGE, range.start().cast_unsigned(), 0, 2),
                jump(libc::BPF_JGT, range.end().cast_unsigned(), 1, 0),
                stop,
            ]
        }));
        filter.push(pass);
    }
    for (number, index, bits) in ONLY_WITH_BITS {
        let has_bits = jump(libc::BPF_JSET, bits.cast_unsigned(), 0, 1);
        filter.extend([jump(BPF_JEQ, number as u32, 0, 4), load(16 + 8 * index), has_bits, stop, pass]);
    }
    filter.extend(PASSED.iter().flat_map(|number| [jump(BPF_JEQ, *number, 0, 1), pass]));
    filter.push(stop);
    filter
}

impl Supervisor {
    /// The instruction `syscall` leaves its return address in rcx; `int 0x80` does not.
    fn is_foreign(&self, call: &Call) -> bool {
        call.registers.rcx != call.registers.rip
    }

    fn reject(&mut self, call: &Call, errno: Errno) -> Handled {
        // The C library tries these in each process.
        if !matches!(call.number, nr::clone3 | nr::rseq) && call.host != HostId::FIRST {
            self.rejected.insert(format!("{} of {}", name(call.number), self.processes[&call.process].name));
        }
        Err(errno)
    }

    fn pass(&mut self, _: &mut Call) -> Handled {
        Ok(Action::Pass)
    }

    fn succeed(&mut self, _: &mut Call) -> Handled {
        DONE
    }
}
