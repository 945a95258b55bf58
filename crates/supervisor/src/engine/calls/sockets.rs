//! The calls that create and configure sockets. Those of the families Unix and netlink stay in the kernel.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::os::fd::AsFd;

use nix::errno::Errno;
use nix::libc;
use nix::poll::PollFlags;
use nix::sys::socket::{getsockopt, setsockopt, sockopt};

use super::transfer::is_blocking;
use super::{Action, Call, DONE, File, Handled, nr};
use crate::engine::Supervisor;
use crate::engine::network::{Doorbell, Socket, SocketId, State};
use crate::sys;

const FILE_FLAGS: i32 = libc::SOCK_NONBLOCK | libc::SOCK_CLOEXEC;
const BUFFER_BYTES: i32 = 212_992;
const MAX_OPTION_BYTES: usize = 256;

impl Supervisor {
    pub(super) fn simulated(&self, file: &File) -> Option<SocketId> {
        self.network.find(file.inode).filter(|_| file.kind == libc::S_IFSOCK)
    }

    /// Calls the handler for a simulated socket in the first argument, and passes the call on for other files.
    fn with_socket(
        &mut self,
        call: &mut Call,
        handle: impl FnOnce(&mut Self, &mut Call, SocketId, File) -> Handled,
    ) -> Handled {
        let file = self.first_file(call)?;
        self.simulated(&file).map_or(Ok(Action::Pass), |id| handle(self, call, id, file))
    }

    pub(super) fn socket(&mut self, call: &mut Call) -> Handled {
        let is_datagram = match (call.int(0), call.int(1) & !FILE_FLAGS, call.int(2)) {
            (libc::AF_UNIX | libc::AF_NETLINK, ..) => return Ok(Action::Pass),
            (libc::AF_INET | libc::AF_INET6, libc::SOCK_STREAM, 0 | libc::IPPROTO_TCP) => false,
            (libc::AF_INET | libc::AF_INET6, libc::SOCK_DGRAM, 0 | libc::IPPROTO_UDP) => true,
            (libc::AF_INET | libc::AF_INET6, ..) => return Err(Errno::EPROTONOSUPPORT),
            _ => return Err(Errno::EAFNOSUPPORT),
        };
        let (fd, doorbell) = self.new_doorbell(call, call.int(1))?;
        let id = self.network.add(Socket::new(call.host, is_datagram, call.int(0) == libc::AF_INET6));
        self.network.attach(id, doorbell).map(|()| Action::Return(fd))
    }

    pub(super) fn new_doorbell(&mut self, call: &mut Call, flags: i32) -> Result<(i64, Doorbell), Errno> {
        let kind = libc::SOCK_STREAM | flags & FILE_FLAGS;
        let fd = self.execute(call, nr::socket, [libc::AF_UNIX as u64, kind as u64, 0, 0, 0, 0])?;
        let file = if fd < 0 { Err(Errno::from_raw(-fd as i32)) } else { self.file(call, fd as i32) }?;
        Ok((fd, Doorbell::connect(file.fd.as_fd(), file.inode, self.host(call.host)).map_err(|_| Errno::ENFILE)?))
    }

    pub(super) fn bind(&mut self, call: &mut Call) -> Handled {
        self.with_socket(call, |this, call, id, _| {
            // The port may have been closed since this thread began to run.
            this.network.handle_closed_sockets();
            let address = call.socket_address(call.args[1])?;
            this.network.bind(id, address)?;
            this.network.socket(id).bound_ip = Some(address.ip());
            DONE
        })
    }

    pub(super) fn listen(&mut self, call: &mut Call) -> Handled {
        self.with_socket(call, |this, call, id, _| {
            let address = this.network.listen(id)?;
            let port = (!address.ip().is_loopback()).then_some(address.port());
            this.processes.entry(call.process).and_modify(|process| process.ports.extend(port));
            DONE
        })
    }

    pub(super) fn accept(&mut self, call: &mut Call) -> Handled {
        let file = self.first_file(call)?;
        let connection = match self.simulated(&file).map(|id| self.network.accept(id, file.fd.as_fd())) {
            None if file.is_ready(PollFlags::POLLIN) => return Ok(Action::Pass),
            None | Some(Err(Errno::EAGAIN)) => return self.wait_if_blocking(call, file, 0, PollFlags::POLLIN),
            Some(connection) => connection?,
        };
        let flags = if call.number == nr::accept4 { call.int(3) } else { 0 };
        let (fd, doorbell) = self.new_doorbell(call, flags).inspect_err(|_| self.network.close(connection))?;
        self.network.attach(connection, doorbell)?;
        if self.network.socket(connection).has_timeout {
            let accepted = self.descriptor(call, fd as i32)?;
            setsockopt(&accepted, sockopt::ReceiveTimeout, &getsockopt(&file.fd, sockopt::ReceiveTimeout)?)?;
            setsockopt(&accepted, sockopt::SendTimeout, &getsockopt(&file.fd, sockopt::SendTimeout)?)?;
        }
        let Socket { peer, is_ipv6, .. } = *self.network.socket(connection);
        call.write_socket_address(call.args[1], call.args[2], peer, is_ipv6).map(|()| Action::Return(fd))
    }

    pub(super) fn connect(&mut self, call: &mut Call) -> Handled {
        self.with_socket(call, |this, call, id, file| {
            let socket = this.network.socket(id);
            let in_progress = match socket.state {
                State::New if call.memory.int(call.args[1])? as u16 == libc::AF_UNSPEC as u16 => {
                    socket.disconnect();
                    return DONE;
                }
                State::New => Errno::EINPROGRESS,
                State::Connecting => Errno::EALREADY,
                State::Connected(_) if call.has_waited => return DONE,
                State::Connected(_) | State::Listening(_) => return Err(Errno::EISCONN),
                State::Failed => return Err(socket.report_failure(file.fd.as_fd())),
            };
            if in_progress == Errno::EINPROGRESS {
                this.network.connect(id, file.fd.as_fd(), call.socket_address(call.args[1])?)?;
            }
            match () {
                () if this.network.socket(id).is_datagram => DONE,
                () if is_blocking(&file, 0) => {
                    this.wait_if_blocking(call, file, 0, PollFlags::POLLOUT).map_err(|_| Errno::EINPROGRESS)
                }
                () => Err(in_progress),
            }
        })
    }

    pub(super) fn shut_down(&mut self, call: &mut Call) -> Handled {
        self.with_socket(call, |this, call, id, _| {
            this.network.shut_down(id, call.int(1) != libc::SHUT_WR, call.int(1) != libc::SHUT_RD).and(DONE)
        })
    }

    pub(super) fn socket_name(&mut self, call: &mut Call) -> Handled {
        self.with_socket(call, |this, call, id, _| {
            let socket = this.network.socket(id);
            let address = match socket.state {
                _ if call.number == nr::getsockname => socket.local.unwrap_or(socket.unspecified()),
                State::Connecting | State::Failed => return Err(Errno::ENOTCONN),
                _ => socket.peer.ok_or(Errno::ENOTCONN)?,
            };
            call.write_socket_address(call.args[1], call.args[2], Some(address), socket.is_ipv6).and(DONE)
        })
    }

    pub(super) fn set_option(&mut self, call: &mut Call) -> Handled {
        self.with_socket(call, |this, call, id, _| {
            let option = (call.int(1), call.int(2));
            if is_timeout(option) {
                this.network.socket(id).has_timeout = true;
                return Ok(Action::Pass);
            }
            if matches!(
                option,
                (libc::SOL_UDP, _)
                    | (libc::SOL_SOCKET, libc::SO_ZEROCOPY)
                    | (libc::SOL_TCP, libc::TCP_FASTOPEN_CONNECT | libc::TCP_ULP)
            ) {
                return Err(Errno::ENOPROTOOPT);
            }
            let value = call.memory.read(call.args[3], (call.args[4] as u32 as usize).min(MAX_OPTION_BYTES))?;
            this.network.socket(id).options.insert(option, value);
            DONE
        })
    }

    pub(super) fn get_option(&mut self, call: &mut Call) -> Handled {
        self.with_socket(call, |this, call, id, _| {
            let (socket, option) = (this.network.socket(id), (call.int(1), call.int(2)));
            let choose = |condition, if_true, otherwise| if condition { if_true } else { otherwise };
            let default: i32 = match option {
                _ if is_timeout(option) => return Ok(Action::Pass),
                (libc::SOL_UDP, _) => return Err(Errno::ENOPROTOOPT),
                (libc::SOL_SOCKET, libc::SO_ERROR) => socket.error.take().map_or(0, |errno| errno as i32),
                (libc::SOL_SOCKET, libc::SO_TYPE) => choose(socket.is_datagram, libc::SOCK_DGRAM, libc::SOCK_STREAM),
                (libc::SOL_SOCKET, libc::SO_PROTOCOL) => {
                    choose(socket.is_datagram, libc::IPPROTO_UDP, libc::IPPROTO_TCP)
                }
                (libc::SOL_SOCKET, libc::SO_DOMAIN) => choose(socket.is_ipv6, libc::AF_INET6, libc::AF_INET),
                (libc::SOL_SOCKET, libc::SO_ACCEPTCONN) => matches!(socket.state, State::Listening(_)).into(),
                (libc::SOL_SOCKET, libc::SO_SNDBUF | libc::SO_RCVBUF) => BUFFER_BYTES,
                (libc::SOL_TCP, libc::TCP_MAXSEG) => 1448,
                // Its first byte is the state: established or closed.
                (libc::SOL_TCP, libc::TCP_INFO) => choose(matches!(socket.state, State::Connected(_)), 1, 7),
                _ => 0,
            };
            let mut value = socket.options.get(&option).cloned().unwrap_or(default.to_le_bytes().into());
            let len = match option {
                (libc::SOL_IP, libc::IP_OPTIONS) => 0,
                (libc::SOL_TCP, libc::TCP_INFO) | (libc::SOL_SOCKET, libc::SO_LINGER) => MAX_OPTION_BYTES,
                _ => value.len(),
            };
            value.resize(len.min(call.memory.int(call.args[4])? as usize), 0);
            call.memory
                .write(call.args[3], &value)
                .and(call.memory.write(call.args[4], &(value.len() as u32).to_le_bytes()))
                .and(DONE)
        })
    }

    pub(super) fn socket_request(&mut self, call: &mut Call) -> Handled {
        self.with_socket(call, |this, call, id, _| {
            let len = match call.args[1] as u16 {
                0x541b => this.network.socket(id).readable_len() as u32,
                0x5411 => 0,
                request => {
                    let mut data = call.memory.array(call.args[2])?;
                    sys::interface_request(this.host(call.host).interfaces.as_fd(), request, &mut data)?;
                    return call.memory.write(call.args[2], &data).and(DONE);
                }
            };
            call.memory.write(call.args[2], &len.to_le_bytes()).and(DONE)
        })
    }
}

/// The kernel keeps these for all sockets, and [`Supervisor::wait_if_blocking`] applies them.
fn is_timeout(option: (i32, i32)) -> bool {
    matches!(option, (libc::SOL_SOCKET, libc::SO_RCVTIMEO | libc::SO_SNDTIMEO))
}

impl Call {
    /// Reads a `sockaddr_in` or `sockaddr_in6`.
    pub(super) fn socket_address(&self, address: u64) -> Result<SocketAddr, Errno> {
        let [family, _, high, low, a, b, c, d] = self.memory.array(address)?;
        let ip = match i32::from(family) {
            libc::AF_INET => Ipv4Addr::new(a, b, c, d).into(),
            libc::AF_INET6 => Ipv6Addr::from(self.memory.array(address + 8)?).to_canonical(),
            _ => return Err(Errno::EAFNOSUPPORT),
        };
        Ok(SocketAddr::new(ip, u16::from_be_bytes([high, low])))
    }

    /// Writes as much as there is room for, and the full length.
    pub(super) fn write_socket_address(
        &self,
        target: u64,
        len_target: u64,
        address: Option<SocketAddr>,
        is_ipv6: bool,
    ) -> Result<(), Errno> {
        if target == 0 {
            return Ok(());
        }
        let ipv6 = |port: [u8; 2], ip: Ipv6Addr| {
            [&[libc::AF_INET6 as u8, 0], port.as_slice(), &[0; 4], &ip.octets(), &[0; 4]].concat()
        };
        let bytes = address.map_or(Vec::new(), |address| match (address.port().to_be_bytes(), address.ip()) {
            (port, IpAddr::V6(ip)) => ipv6(port, ip),
            (port, IpAddr::V4(ip)) if is_ipv6 => ipv6(port, ip.to_ipv6_mapped()),
            (port, IpAddr::V4(ip)) => [&[libc::AF_INET as u8, 0], port.as_slice(), &ip.octets(), &[0; 8]].concat(),
        });
        let room = self.memory.int(len_target)? as usize;
        self.memory
            .write(target, &bytes[..bytes.len().min(room)])
            .and(self.memory.write(len_target, &(bytes.len() as u32).to_le_bytes()))
    }
}
