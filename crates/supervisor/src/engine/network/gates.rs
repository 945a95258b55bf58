//! A closed gate holds the packets of a link in order, like a proxy that stalls. Unlike after a cut, the sender has no timeout, and
//! the packets arrive as soon as the gate opens.

use std::collections::BTreeSet;

use nix::errno::Errno;
use rashomon_control::Link;
use rashomon_core::Time;

use super::packets::{Obstacle, Packet, Route};
use super::{Network, SocketId};

impl Network {
    /// See [`Control::close_gates`](rashomon_control::Control::close_gates).
    pub(in crate::engine) fn close_gates(&mut self, links: BTreeSet<Link>) {
        let before = std::mem::replace(&mut self.links.gated, links);
        // A packet whose gate is still closed is held again, and so confirms the new fault, too.
        for id in self.held_flows(&before) {
            self.clear_obstacle(id, Obstacle::Gate);
        }
    }

    /// See [`Control::pass_message`](rashomon_control::Control::pass_message).
    pub(in crate::engine) fn pass_message(&mut self, links: &BTreeSet<Link>) -> bool {
        let oldest = self.held_flows(links).into_iter().min_by_key(|id| self.flows[id].packets[0].sent_at);
        let Some(id) = oldest else { return false };
        self.change_flow(id, |flow| {
            let continuations = flow.packets.iter().skip(1).take_while(|packet| packet.is_continuation).count();
            for packet in flow.packets.iter_mut().take(1 + continuations) {
                packet.passes_gate = true;
            }
        });
        self.clear_obstacle(id, Obstacle::Gate);
        true
    }

    /// See [`Control::drop_messages`](rashomon_control::Control::drop_messages).
    pub(in crate::engine) fn drop_messages(&mut self, links: &BTreeSet<Link>) {
        // These include datagrams, connection attempts, and the last data of closed sockets.
        for id in self.held_flows(links) {
            self.fail(id, Errno::ECONNRESET);
            self.abort_flow(id);
        }
        let mut sockets = Vec::from_iter(self.sockets.keys().copied());
        sockets.retain(|id| self.connection(*id).is_some_and(|(_, route)| uses(route, links)));
        for id in sockets {
            self.fail(id, Errno::ECONNRESET);
        }
    }

    pub(super) fn meets_gate(&self, packet: &Packet) -> bool {
        !packet.passes_gate && uses(packet.route, &self.links.gated)
    }

    pub(super) fn wait_at_gate(&mut self, id: SocketId, mut packet: Packet) {
        if let Some(link) = packet.route.link() {
            self.links.count_blocked(link);
        }
        packet.obstacle = Some(Obstacle::Gate);
        packet.arrives_at = Time::MAX;
        packet.gives_up_at = Time::MAX;
        self.change_flow(id, |flow| flow.packets.push_front(packet));
    }

    fn held_flows(&self, links: &BTreeSet<Link>) -> Vec<SocketId> {
        let is_held = |packet: &Packet| packet.obstacle == Some(Obstacle::Gate) && uses(packet.route, links);
        let held = self.flows.iter().filter(|(_, flow)| flow.packets.front().is_some_and(is_held));
        held.map(|(id, _)| *id).collect()
    }
}

fn uses(route: Route, links: &BTreeSet<Link>) -> bool {
    route.link().is_some_and(|link| links.contains(&link))
}
