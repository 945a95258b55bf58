//! When TCP gives up, and keepalive. The times are those of a node in real time, for which the sandbox sets
//! `tcp_rto_max_ms` to 1000 and `tcp_retries2` to 255.

use std::time::Duration;

use nix::errno::Errno;
use nix::libc::{self, SOL_SOCKET, SOL_TCP};
use rashomon_core::Time;

use super::packets::{Route, Segment};
use super::{Event, Network, SocketId, State};
use crate::engine::clock::after;

pub(super) const MIN_RETRANSMISSION: Duration = Duration::from_millis(200);
/// It is also the first timeout of a handshake.
pub(super) const MAX_RETRANSMISSION: Duration = Duration::from_secs(1);
/// The time for all retransmissions of a packet.
pub(super) const DATA_TIMEOUT: Duration = Duration::from_millis(254_400);

/// The timeout of a socket that connects, and later its keepalive.
#[derive(Default)]
pub(super) struct SocketTimer {
    /// The time of its [`Event::Timer`], if it has one.
    due_at: Time,
    /// When the last packet of the peer has arrived.
    idle_since: Time,
    /// Those since then.
    probes: i32,
}

impl SocketTimer {
    pub(super) fn note_response(&mut self, now: Time) {
        self.idle_since = now;
        self.probes = 0;
    }
}

impl Network {
    /// `TCP_USER_TIMEOUT`, if the socket is open and has one.
    pub(super) fn user_timeout(&self, id: SocketId) -> Option<Duration> {
        let timeout_ms = self.sockets.get(&id)?.options.chosen(SOL_TCP, libc::TCP_USER_TIMEOUT)?;
        (timeout_ms > 0).then(|| Duration::from_millis(timeout_ms as u64))
    }

    pub(super) fn stop_timer(&mut self, id: SocketId) {
        self.events.remove(&(self.sockets[&id].timer.due_at, id, Event::Timer));
    }

    fn set_timer(&mut self, id: SocketId, due_at: Time) {
        self.stop_timer(id);
        self.socket(id).timer.due_at = due_at;
        self.events.insert((due_at, id, Event::Timer));
    }

    pub(super) fn start_connect_timer(&mut self, id: SocketId) {
        let retries = self.socket(id).options.number(SOL_TCP, libc::TCP_SYNCNT) as u32;
        let timeout = MAX_RETRANSMISSION * (retries + 1);
        let timeout = timeout.min(self.user_timeout(id).unwrap_or(timeout));
        self.set_timer(id, after(self.now, timeout));
    }

    /// The socket is newly connected, or its options for keepalive have changed.
    pub(in crate::engine) fn restart_keepalive(&mut self, id: SocketId) {
        let Some((_, route)) = self.connection(id) else { return };
        self.stop_timer(id);
        // Within a host, each probe would get a response.
        if route.link().is_some() && self.socket(id).options.is_on(SOL_SOCKET, libc::SO_KEEPALIVE) {
            self.set_timer(id, after(self.now, self.seconds(id, libc::TCP_KEEPIDLE)));
        }
    }

    fn seconds(&self, id: SocketId, option: i32) -> Duration {
        Duration::from_secs(self.sockets[&id].options.number(SOL_TCP, option) as u64)
    }

    pub(super) fn expire_timer(&mut self, id: SocketId) {
        if self.socket(id).state == State::Connecting {
            return self.fail(id, Errno::ETIMEDOUT);
        }
        let Some((peer, route)) = self.connection(id) else { return };
        let socket = &self.sockets[&id];
        // Data that is on its way has its own timeout.
        let idle_since = if socket.unacknowledged_len() > 0 { self.now } else { socket.timer.idle_since };
        let first_probe_at = after(idle_since, self.seconds(id, libc::TCP_KEEPIDLE));
        if self.now < first_probe_at {
            return self.set_timer(id, first_probe_at);
        }
        let gives_up = match self.user_timeout(id) {
            Some(timeout) => socket.timer.probes > 0 && self.now >= after(idle_since, timeout),
            None => socket.timer.probes >= socket.options.number(SOL_TCP, libc::TCP_KEEPCNT),
        };
        if gives_up {
            self.send_segment(id, Segment::Reset);
            return self.fail(id, Errno::ETIMEDOUT);
        }
        self.set_timer(id, after(self.now, self.seconds(id, libc::TCP_KEEPINTVL)));
        self.probe(id, peer, route);
    }

    /// Like an acknowledgement, a probe takes no time.
    fn probe(&mut self, id: SocketId, peer: SocketId, route: Route) {
        let now = self.now;
        self.socket(id).timer.probes += 1;
        if self.drop_if_cut(route) || self.hits(route, |faults| faults.loss_per_mille) {
            return;
        }
        if !self.drop_if_cut(route.reversed()) {
            self.socket(id).timer.note_response(now);
            self.handle_segment(id, peer, route, Segment::Repeat(0), None);
        }
    }
}
