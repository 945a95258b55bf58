//! The options and ioctls of simulated sockets. Most options are only stored, so that programs can read them again.

use std::os::fd::{AsFd, OwnedFd, RawFd};

use nix::Result;
use nix::errno::Errno;
use nix::libc::{self, socklen_t};
use nix::sys::socket::{getsockopt, setsockopt, sockopt};

use super::{Action, Call, DONE, Handled, Ptr, Supervisor};
use crate::engine::network::{Socket, State};
use crate::sys;

/// The default of `net.core.rmem_default` and `wmem_default`.
const BUFFER_BYTES: i32 = 212_992;
/// That of TCP with timestamps over Ethernet.
const SEGMENT_BYTES: i32 = 1448;
const MAX_OPTION_BYTES: usize = 256;

// From `netinet/tcp.h`.
const TCP_ESTABLISHED: i32 = 1;
const TCP_CLOSE: i32 = 7;

impl Supervisor {
    pub(super) fn setsockopt(
        &mut self,
        call: &mut Call,
        fd: RawFd,
        level: i32,
        name: i32,
        value: Ptr<u8>,
        len: socklen_t,
    ) -> Handled {
        let Some(id) = self.simulated_socket(call, fd)? else { return Ok(Action::Pass) };
        let socket = self.network.socket(id);
        if is_timeout(level, name) {
            socket.has_timeout = true;
            return Ok(Action::Pass);
        }
        if changes_other_calls(level, name) {
            return Err(Errno::ENOPROTOOPT);
        }
        let value = call.memory.read_bytes(value, MAX_OPTION_BYTES.min(len as usize))?;
        socket.options.insert((level, name), value);
        DONE
    }

    pub(super) fn getsockopt(
        &mut self,
        call: &mut Call,
        fd: RawFd,
        level: i32,
        name: i32,
        target: Ptr<u8>,
        target_len: Ptr<socklen_t>,
    ) -> Handled {
        let Some(id) = self.simulated_socket(call, fd)? else { return Ok(Action::Pass) };
        if is_timeout(level, name) {
            return Ok(Action::Pass);
        }
        if level == libc::SOL_UDP {
            return Err(Errno::ENOPROTOOPT);
        }
        let socket = self.network.socket(id);
        let mut value = match socket.options.get(&(level, name)) {
            Some(stored) => stored.clone(),
            None => default_value(socket, level, name).to_le_bytes().to_vec(),
        };
        match (level, name) {
            // An error is only reported once.
            (libc::SOL_SOCKET, libc::SO_ERROR) => socket.error = None,
            (libc::SOL_IP, libc::IP_OPTIONS) => value.clear(),
            // These are structs, whose other fields are 0.
            (libc::SOL_TCP, libc::TCP_INFO) | (libc::SOL_SOCKET, libc::SO_LINGER) => value.resize(MAX_OPTION_BYTES, 0),
            _ => {}
        }
        let capacity = call.memory.read(target_len)?;
        value.truncate(capacity as usize);
        call.memory.write_array(target, &value)?;
        call.memory.write(target_len, value.len() as socklen_t)?;
        DONE
    }

    /// The seccomp filter only stops the requests for which a Unix socket gives the wrong result.
    pub(super) fn ioctl(&mut self, call: &mut Call, fd: RawFd, request: u32, argument: Ptr<u8>) -> Handled {
        let Some(id) = self.simulated_socket(call, fd)? else { return Ok(Action::Pass) };
        match libc::Ioctl::from(request) {
            libc::FIONREAD => {
                let len = self.network.socket(id).readable_len();
                call.memory.write(argument.cast(), len as u32)?;
            }
            // The bytes that were not sent yet. Here all leave at once.
            libc::TIOCOUTQ => call.memory.write(argument.cast(), 0u32)?,
            request => {
                let mut interface = call.memory.read(argument.cast())?;
                sys::interface_request(self.host(call.host).interfaces.as_fd(), request, &mut interface)?;
                call.memory.write(argument.cast(), interface)?;
            }
        }
        DONE
    }
}

/// The value of an option that the program has not set.
fn default_value(socket: &Socket, level: i32, name: i32) -> i32 {
    match (level, name) {
        (libc::SOL_SOCKET, libc::SO_ERROR) => socket.error.map_or(0, |errno| errno as i32),
        (libc::SOL_SOCKET, libc::SO_TYPE) if socket.is_datagram => libc::SOCK_DGRAM,
        (libc::SOL_SOCKET, libc::SO_TYPE) => libc::SOCK_STREAM,
        (libc::SOL_SOCKET, libc::SO_PROTOCOL) if socket.is_datagram => libc::IPPROTO_UDP,
        (libc::SOL_SOCKET, libc::SO_PROTOCOL) => libc::IPPROTO_TCP,
        (libc::SOL_SOCKET, libc::SO_DOMAIN) if socket.is_ipv6 => libc::AF_INET6,
        (libc::SOL_SOCKET, libc::SO_DOMAIN) => libc::AF_INET,
        (libc::SOL_SOCKET, libc::SO_ACCEPTCONN) => socket.is_listening().into(),
        (libc::SOL_SOCKET, libc::SO_SNDBUF | libc::SO_RCVBUF) => BUFFER_BYTES,
        (libc::SOL_TCP, libc::TCP_MAXSEG) => SEGMENT_BYTES,
        // The first byte of `struct tcp_info` is the state.
        (libc::SOL_TCP, libc::TCP_INFO) if matches!(socket.state, State::Connected(_)) => TCP_ESTABLISHED,
        (libc::SOL_TCP, libc::TCP_INFO) => TCP_CLOSE,
        _ => 0,
    }
}

/// These options can't be ignored, so they fail as on an older kernel.
fn changes_other_calls(level: i32, name: i32) -> bool {
    match level {
        libc::SOL_UDP => true,
        libc::SOL_SOCKET => name == libc::SO_ZEROCOPY,
        libc::SOL_TCP => matches!(name, libc::TCP_FASTOPEN_CONNECT | libc::TCP_ULP),
        _ => false,
    }
}

/// The kernel keeps these for all sockets, and [`Supervisor::wait_if_blocking`] applies them.
fn is_timeout(level: i32, name: i32) -> bool {
    level == libc::SOL_SOCKET && matches!(name, libc::SO_RCVTIMEO | libc::SO_SNDTIMEO)
}

/// A connection inherits the timeouts of its listener.
pub(super) fn copy_timeouts(listener: &OwnedFd, connection: &OwnedFd) -> Result<()> {
    let receive_timeout = getsockopt(listener, sockopt::ReceiveTimeout)?;
    let send_timeout = getsockopt(listener, sockopt::SendTimeout)?;
    setsockopt(connection, sockopt::ReceiveTimeout, &receive_timeout)?;
    setsockopt(connection, sockopt::SendTimeout, &send_timeout)
}
