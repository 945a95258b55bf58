//! The options and ioctls of simulated sockets. `network/option_table.rs` lists the options.

use std::os::fd::{AsFd, BorrowedFd, OwnedFd, RawFd};

use nix::Result;
use nix::errno::Errno;
use nix::libc::{self, socklen_t};
use nix::sys::socket::{getsockopt, setsockopt, sockopt};

use super::{Action, Call, DONE, Handled, Ptr, Supervisor};
use crate::engine::network::{Socket, State};
use crate::sys::{self, Unpadded};

// The defaults of `net.ipv4.tcp_wmem` and `tcp_rmem`.
const TCP_SEND_BUFFER: i32 = 16_384;
const TCP_RECEIVE_BUFFER: i32 = 131_072;
const ETHERNET_MTU: i32 = 1500;
const MAX_OPTION_BYTES: usize = 256;

// From `netinet/tcp.h`.
const TCP_ESTABLISHED: i32 = 1;
const TCP_SYN_SENT: i32 = 2;
const TCP_CLOSE: i32 = 7;
const TCP_CLOSE_WAIT: i32 = 8;
const TCP_LISTEN: i32 = 10;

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
        let value = call.memory.read_bytes(value, MAX_OPTION_BYTES.min(checked_len(len)?))?;
        check_settable(socket, level, name)?;
        match socket.options.set(level, name, &value) {
            Ok(None) => {}
            Ok(Some(option)) => self.note_ignored_option(call, option),
            // Linux may have it.
            Err(Errno::ENOPROTOOPT) => {
                return self.reject_as(call, format!("setsockopt(level {level}, option {name})"), Errno::ENOPROTOOPT);
            }
            Err(errno) => return Err(errno),
        }
        match (level, name) {
            (libc::SOL_SOCKET, libc::SO_KEEPALIVE) | (libc::SOL_TCP, libc::TCP_KEEPIDLE) => {
                self.network.restart_keepalive(id)
            }
            (libc::SOL_SOCKET, libc::SO_SNDBUF) => self.network.socket(id).announce_space(),
            (libc::SOL_SOCKET, libc::SO_TIMESTAMP | libc::SO_TIMESTAMPNS) if !self.network.socket(id).is_datagram => {
                self.note_ignored_option(call, "SO_TIMESTAMP");
            }
            _ => {}
        }
        DONE
    }

    pub(super) fn note_ignored_option(&mut self, call: &Call, option: &str) {
        if self.network.is_under_test(call.host) {
            self.network.ignored_options.insert(format!("{option} of {}", self.processes[&call.process].name));
        }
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
        let file = self.file(call, fd)?;
        let Some(id) = self.socket_of(&file) else { return Ok(Action::Pass) };
        if is_timeout(level, name) {
            return Ok(Action::Pass);
        }
        let capacity = checked_len(call.memory.read(target_len)?)?;
        let socket = self.network.socket(id);
        if !has_level(socket, level) {
            return Err(if socket.is_ipv6 { Errno::ENOPROTOOPT } else { Errno::EOPNOTSUPP });
        }
        let mut value = match computed_value(socket, file.fd.as_fd(), level, name) {
            Some(number) => number.as_bytes().to_vec(),
            None => match socket.options.get(level, name) {
                // Linux may have it.
                Err(Errno::ENOPROTOOPT) => {
                    return self.reject_as(
                        call,
                        format!("getsockopt(level {level}, option {name})"),
                        Errno::ENOPROTOOPT,
                    );
                }
                value => value?,
            },
        };
        if (level, name) == (libc::SOL_TCP, libc::TCP_INFO) {
            // The other fields of the struct are 0.
            value.resize(MAX_OPTION_BYTES, 0);
        }
        value.truncate(capacity);
        call.memory.write_array(target, &value)?;
        call.memory.write(target_len, value.len() as socklen_t)?;
        DONE
    }

    /// The seccomp filter only stops the requests for which a Unix socket gives the wrong result, and those that our disk lacks.
    pub(super) fn ioctl(&mut self, call: &mut Call, fd: RawFd, request: u32, argument: Ptr<u8>) -> Handled {
        if let Some(name) = rashomon_disk::unsupported_ioctl(request) {
            return self.try_file_feature(call, name);
        }
        let Some(id) = self.simulated_socket(call, fd)? else { return Ok(Action::Pass) };
        match libc::Ioctl::from(request) {
            libc::FIONREAD | libc::TIOCOUTQ if self.network.socket(id).is_listening() => return Err(Errno::EINVAL),
            libc::FIONREAD => {
                let len = self.network.socket(id).readable_len();
                call.memory.write(argument.cast(), len as u32)?;
            }
            libc::TIOCOUTQ => {
                let len = self.network.socket(id).unacknowledged_len();
                call.memory.write(argument.cast(), len as u32)?;
            }
            libc::SIOCOUTQNSD => return self.reject_as(call, "ioctl(SIOCOUTQNSD)".into(), Errno::ENOTTY),
            request => {
                let mut interface = call.memory.read(argument.cast())?;
                sys::interface_request(self.host(call.host).interfaces.as_fd(), request, &mut interface)?;
                call.memory.write(argument.cast(), interface)?;
            }
        }
        DONE
    }
}

/// The value of an option that follows from the state of the socket.
fn computed_value(socket: &mut Socket, program_end: BorrowedFd<'_>, level: i32, name: i32) -> Option<i32> {
    let is_automatic = !socket.is_datagram && socket.options.chosen(level, name).is_none();
    Some(match (level, name) {
        (libc::SOL_SOCKET, libc::SO_ERROR) => socket.take_error(program_end).map_or(0, |errno| errno as i32),
        (libc::SOL_SOCKET, libc::SO_TYPE) if socket.is_datagram => libc::SOCK_DGRAM,
        (libc::SOL_SOCKET, libc::SO_TYPE) => libc::SOCK_STREAM,
        (libc::SOL_SOCKET, libc::SO_PROTOCOL) if socket.is_datagram => libc::IPPROTO_UDP,
        (libc::SOL_SOCKET, libc::SO_PROTOCOL) => libc::IPPROTO_TCP,
        (libc::SOL_SOCKET, libc::SO_DOMAIN) if socket.is_ipv6 => libc::AF_INET6,
        (libc::SOL_SOCKET, libc::SO_DOMAIN) => libc::AF_INET,
        (libc::SOL_SOCKET, libc::SO_ACCEPTCONN) => socket.is_listening().into(),
        (libc::SOL_SOCKET, libc::SO_SNDLOWAT) => 1,
        (libc::SOL_SOCKET, libc::SO_SNDBUF) if is_automatic && socket.peer.is_none() => TCP_SEND_BUFFER,
        (libc::SOL_SOCKET, libc::SO_SNDBUF) if is_automatic => socket.send_capacity() as i32,
        (libc::SOL_SOCKET, libc::SO_RCVBUF) if is_automatic => TCP_RECEIVE_BUFFER,
        (libc::SOL_IP, libc::IP_MTU) | (libc::SOL_IPV6, libc::IPV6_MTU) => ETHERNET_MTU,
        // The first byte of `struct tcp_info` is the state.
        (libc::SOL_TCP, libc::TCP_INFO) => match socket.state {
            State::Connected(_) if socket.has_peer_finished => TCP_CLOSE_WAIT,
            State::Connected(_) => TCP_ESTABLISHED,
            State::Connecting => TCP_SYN_SENT,
            State::Listening(_) => TCP_LISTEN,
            State::New | State::Failed => TCP_CLOSE,
        },
        _ => return None,
    })
}

/// For the kernel, the length has a sign.
pub(super) fn checked_len(len: socklen_t) -> Result<usize> {
    len.cast_signed().try_into().map_err(|_| Errno::EINVAL)
}

fn has_level(socket: &Socket, level: i32) -> bool {
    match level {
        libc::SOL_SOCKET | libc::SOL_IP => true,
        libc::SOL_IPV6 => socket.is_ipv6,
        libc::SOL_TCP => !socket.is_datagram,
        libc::SOL_UDP => socket.is_datagram,
        _ => false,
    }
}

/// The errors that don't depend on the value.
fn check_settable(socket: &Socket, level: i32, name: i32) -> Result<()> {
    match (level, name) {
        _ if !has_level(socket, level) => Err(Errno::ENOPROTOOPT),
        // They need privileges outside of the user namespace.
        (libc::SOL_SOCKET, libc::SO_SNDBUFFORCE | libc::SO_RCVBUFFORCE) => Err(Errno::EPERM),
        (libc::SOL_IPV6, libc::IPV6_V6ONLY) if socket.local.is_some() => Err(Errno::EINVAL),
        (libc::SOL_IP, libc::IP_MULTICAST_TTL | libc::IP_MULTICAST_IF) if !socket.is_datagram => Err(Errno::EINVAL),
        (libc::SOL_IP, libc::IP_ADD_MEMBERSHIP | libc::IP_DROP_MEMBERSHIP) if !socket.is_datagram => Err(Errno::EPROTO),
        _ => Ok(()),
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
