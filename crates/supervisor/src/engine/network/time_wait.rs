//! A connection that a server has closed first keeps its port for a while. Without `SO_REUSEADDR`, a restart then fails.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use rashomon_control::HostId;
use rashomon_core::Time;

use super::Socket;
use crate::engine::clock::after;

/// `TCP_TIMEWAIT_LEN` of Linux.
const DURATION: Duration = Duration::from_secs(60);

/// The last closed connection of each local address, with the time at which it is forgotten.
#[derive(Default)]
pub(super) struct TimeWait(BTreeMap<(HostId, SocketAddr), (Socket, Time)>);

impl TimeWait {
    /// Keeps a socket that has just been closed, if Linux would.
    pub(super) fn add(&mut self, socket: Socket, now: Time) {
        if let Some(local) = socket.local
            && socket.holds_server_port()
            && !socket.has_peer_finished
        {
            self.0.insert((socket.host, local), (socket, after(now, DURATION)));
        }
    }

    pub(super) fn sockets(&self, now: Time) -> impl Iterator<Item = &Socket> {
        self.0.values().filter(move |(_, until)| now < *until).map(|(socket, _)| socket)
    }

    pub(super) fn remove_host(&mut self, host: HostId) {
        self.0.retain(|(owner, _), _| *owner != host);
    }
}
