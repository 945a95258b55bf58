//! The options that simulated sockets have. Others fail as on an older kernel. That includes those that can't be ignored,
//! such as `SO_ZEROCOPY`, `TCP_FASTOPEN_CONNECT` and `UDP_SEGMENT`.

use nix::libc;

use super::buffers::{MIN_RECEIVE_BUFFER, MIN_SEND_BUFFER};
use Effect::{Ignored, Simulated, Tuning};
use Format::{Buffer, Bytes, Flag, Interface, Join, Leave, Linger, Range, RangeOrDefault};

/// The default of `net.core.rmem_default`, `wmem_default`, `rmem_max` and `wmem_max`.
pub(super) const BUFFER_BYTES: i32 = 212_992;
const ANY: Format = Range(i32::MIN, i32::MAX);
const NOT_NEGATIVE: Format = Range(0, i32::MAX);

pub(super) struct KnownOption {
    level: i32,
    number: i32,
    pub(super) name: &'static str,
    pub(super) format: Format,
    pub(super) default: i32,
    pub(super) effect: Effect,
}

/// The values that an option takes.
#[derive(Clone, Copy)]
pub(super) enum Format {
    Flag,
    /// With both ends.
    Range(i32, i32),
    /// -1 stands for the default.
    RangeOrDefault(i32, i32),
    /// A size in bytes, with its minimum.
    Buffer(usize),
    Linger,
    /// The interface for multicast.
    Interface,
    /// A group for multicast.
    Join,
    Leave,
    /// A text or a struct that is only stored, with its default.
    Bytes(&'static [u8]),
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Effect {
    Simulated,
    /// It only changes how fast Linux is. Here, latencies are random anyway.
    Tuning,
    /// See [`Report::ignored_options`](crate::Report::ignored_options).
    Ignored,
}

macro_rules! options {
    ($($level:ident { $($name:ident: $format:expr, $default:expr, $effect:expr;)+ })+) => {
        &[$($(KnownOption {
            level: libc::$level,
            number: libc::$name,
            name: stringify!($name),
            format: $format,
            default: $default,
            effect: $effect,
        },)+)+]
    };
}

const OPTIONS: &[KnownOption] = options! {
    SOL_SOCKET {
        SO_REUSEADDR: Flag, 0, Simulated;
        SO_REUSEPORT: Flag, 0, Simulated;
        SO_KEEPALIVE: Flag, 0, Simulated;
        SO_BROADCAST: Flag, 0, Simulated;
        SO_SNDBUF: Buffer(MIN_SEND_BUFFER), BUFFER_BYTES, Simulated;
        SO_RCVBUF: Buffer(MIN_RECEIVE_BUFFER), BUFFER_BYTES, Simulated;
        SO_TIMESTAMP: Flag, 0, Simulated;
        SO_TIMESTAMPNS: Flag, 0, Simulated;
        SO_LINGER: Linger, 0, Simulated;
        SO_PRIORITY: ANY, 0, Tuning;
        SO_BUSY_POLL: NOT_NEGATIVE, 0, Tuning;
        SO_INCOMING_CPU: ANY, -1, Tuning;
        SO_INCOMING_NAPI_ID: ANY, 0, Tuning;
        SO_NO_CHECK: Flag, 0, Tuning;
        SO_DEBUG: Flag, 0, Ignored;
        SO_DONTROUTE: Flag, 0, Ignored;
        SO_OOBINLINE: Flag, 0, Ignored;
        SO_RCVLOWAT: ANY, 1, Ignored;
        SO_MARK: ANY, 0, Ignored;
        SO_MAX_PACING_RATE: ANY, -1, Ignored;
        SO_RXQ_OVFL: Flag, 0, Ignored;
        SO_TIMESTAMPING: ANY, 0, Ignored;
        SO_BINDTODEVICE: Bytes(b""), 0, Ignored;
        SO_ATTACH_FILTER: Bytes(b""), 0, Ignored;
        SO_ATTACH_REUSEPORT_CBPF: Bytes(b""), 0, Ignored;
    }
    SOL_TCP {
        TCP_KEEPIDLE: Range(1, 32_767), 7200, Simulated;
        TCP_KEEPINTVL: Range(1, 32_767), 75, Simulated;
        TCP_KEEPCNT: Range(1, 127), 9, Simulated;
        TCP_SYNCNT: Range(1, 127), 6, Simulated;
        TCP_USER_TIMEOUT: NOT_NEGATIVE, 0, Simulated;
        TCP_NODELAY: Flag, 0, Tuning;
        TCP_QUICKACK: Flag, 1, Tuning;
        TCP_FASTOPEN: NOT_NEGATIVE, 0, Tuning;
        TCP_CONGESTION: Bytes(b"cubic\0\0\0\0\0\0\0\0\0\0\0"), 0, Tuning;
        TCP_THIN_LINEAR_TIMEOUTS: Range(0, 1), 0, Tuning;
        TCP_CORK: Flag, 0, Ignored;
        TCP_MAXSEG: Range(0, 32_767), 1448, Ignored;
        TCP_DEFER_ACCEPT: ANY, 0, Ignored;
        TCP_LINGER2: ANY, 60, Ignored;
        TCP_WINDOW_CLAMP: ANY, 0, Ignored;
        TCP_NOTSENT_LOWAT: ANY, 0, Ignored;
        TCP_SAVE_SYN: Range(0, 2), 0, Ignored;
        TCP_MD5SIG: Bytes(b""), 0, Ignored;
    }
    SOL_IP {
        IP_TOS: ANY, 0, Simulated;
        IP_TTL: RangeOrDefault(1, 255), 64, Simulated;
        IP_PKTINFO: Flag, 0, Simulated;
        IP_RECVTOS: Flag, 0, Simulated;
        IP_RECVTTL: Flag, 0, Simulated;
        IP_RECVERR: Flag, 0, Simulated;
        IP_FREEBIND: Flag, 0, Simulated;
        IP_MULTICAST_TTL: RangeOrDefault(0, 255), 1, Simulated;
        IP_MULTICAST_LOOP: Flag, 1, Simulated;
        IP_MULTICAST_ALL: Range(0, 1), 1, Simulated;
        IP_MULTICAST_IF: Interface, 0, Simulated;
        IP_ADD_MEMBERSHIP: Join, 0, Simulated;
        IP_DROP_MEMBERSHIP: Leave, 0, Simulated;
        MCAST_JOIN_GROUP: Join, 0, Simulated;
        MCAST_LEAVE_GROUP: Leave, 0, Simulated;
        IP_BIND_ADDRESS_NO_PORT: Flag, 0, Tuning;
        IP_MTU_DISCOVER: Range(0, 5), 1, Ignored;
        IP_MINTTL: Range(0, 255), 0, Ignored;
        IP_TRANSPARENT: Flag, 0, Ignored;
        IP_UNICAST_IF: ANY, 0, Ignored;
        IP_RECVOPTS: Flag, 0, Ignored;
        IP_RETOPTS: Flag, 0, Ignored;
        IP_RECVORIGDSTADDR: Flag, 0, Ignored;
        IP_OPTIONS: Bytes(b""), 0, Ignored;
    }
    SOL_IPV6 {
        IPV6_V6ONLY: Flag, 0, Simulated;
        IPV6_TCLASS: RangeOrDefault(0, 255), 0, Simulated;
        IPV6_UNICAST_HOPS: RangeOrDefault(0, 255), 64, Simulated;
        IPV6_RECVPKTINFO: Flag, 0, Simulated;
        IPV6_RECVTCLASS: Flag, 0, Simulated;
        IPV6_RECVHOPLIMIT: Flag, 0, Simulated;
        IPV6_RECVERR: Flag, 0, Simulated;
        IPV6_FREEBIND: Flag, 0, Simulated;
        // As in real time, IPv6 has no route for multicast, so these four change nothing.
        IPV6_MULTICAST_HOPS: RangeOrDefault(0, 255), 1, Simulated;
        IPV6_MULTICAST_LOOP: Range(0, 1), 1, Simulated;
        IPV6_MULTICAST_ALL: Flag, 1, Simulated;
        IPV6_MULTICAST_IF: ANY, 0, Simulated;
        IPV6_ADD_MEMBERSHIP: Bytes(b""), 0, Ignored;
        IPV6_DROP_MEMBERSHIP: Bytes(b""), 0, Ignored;
        MCAST_JOIN_GROUP: Bytes(b""), 0, Ignored;
        MCAST_LEAVE_GROUP: Bytes(b""), 0, Ignored;
        IPV6_MTU_DISCOVER: Range(0, 5), 1, Ignored;
        IPV6_MTU: NOT_NEGATIVE, 0, Ignored;
        IPV6_DONTFRAG: Flag, 0, Ignored;
        IPV6_FLOWINFO_SEND: Flag, 0, Ignored;
        IPV6_TRANSPARENT: Flag, 0, Ignored;
        IPV6_RECVORIGDSTADDR: Flag, 0, Ignored;
    }
};

pub(super) fn find(level: i32, number: i32) -> Option<&'static KnownOption> {
    OPTIONS.iter().find(|option| option.level == level && option.number == number)
}
