//! How a node processes its inputs, and when.

use super::{Cluster, Event};
use crate::world::host::Delivery;
use crate::world::{Build, Observer};
use rashomon_core::{NodeId, Time};
use rashomon_server::output_queue::Effect;
use rashomon_server::{Input, Server};

impl<B: Build, O: Observer<B::Server>> Cluster<B, O> {
    /// Delivers an input to a running node, which processes it at once or when it is free.
    pub(super) fn deliver(&mut self, node: NodeId, delivery: Delivery<B::Server>) {
        let now = self.now;
        let host = self.host_mut(node);
        host.inbox.push(delivery);
        if host.paused || host.work_scheduled {
            return;
        }
        if host.busy_until <= now {
            self.work(node);
        } else {
            host.work_scheduled = true;
            let event = Event::Work { node, incarnation: host.incarnation_number };
            let at = host.busy_until;
            self.events.schedule(at, event);
        }
    }

    pub(super) fn timer(&mut self, node: NodeId, incarnation: u32) {
        let now = self.now;
        let host = self.host_mut(node);
        if host.incarnation_number != incarnation || host.timer_at != Some(now) {
            return;
        }
        host.timer_at = None;
        let is_due =
            host.incarnation.as_ref().is_ok_and(|incarnation| incarnation.server.deadline() <= host.clock.at(now));
        if is_due && !host.paused {
            self.work(node);
        } else {
            self.set_timer(node);
        }
    }

    /// A node processes all inputs as the driver of a real node does: steps, a tick if one is due, and a flush.
    pub(super) fn work(&mut self, node: NodeId) {
        let now = self.now;
        let host = &mut self.hosts[usize::from(node.0) - 1];
        let Ok(incarnation) = &mut host.incarnation else { return };
        if host.paused {
            return;
        }
        let local = host.clock.at(now);
        let mut inbox = std::mem::take(&mut host.inbox);
        let mut outputs = std::mem::take(&mut self.outputs);
        let mut released = Vec::new();
        for delivery in inbox.drain(..) {
            if let Delivery::Durable(id) = delivery {
                released.extend(std::iter::from_fn(|| incarnation.output_queue.release(id)));
            }
            if let Some(input) = incarnation.input(now, delivery) {
                incarnation.server.step(local, input, &mut outputs);
                self.observer.took_input(node, &incarnation.server);
            }
        }
        if incarnation.server.deadline() <= local {
            incarnation.server.step(local, Input::Tick, &mut outputs);
        }
        incarnation.server.flush(local, &mut outputs);
        host.inbox = inbox;
        host.busy_until = now.plus_micros(self.batch_us);
        self.observer.stepped(now, node, &incarnation.server);
        for effect in released {
            self.run_effect(node, effect);
        }
        for output in outputs.drain(..) {
            let Ok(incarnation) = &mut self.hosts[usize::from(node.0) - 1].incarnation else { break };
            if let Some(effect) = incarnation.output_queue.offer(output) {
                self.run_effect(node, effect);
            }
        }
        self.outputs = outputs;
        self.set_timer(node);
    }

    fn run_effect(
        &mut self,
        node: NodeId,
        effect: Effect<<B::Server as Server>::Message, <B::Server as Server>::Response>,
    ) {
        match effect {
            Effect::Send { to, message } => self.send(node, to, message),
            Effect::Reply { id, response } => {
                let Ok(incarnation) = &mut self.hosts[usize::from(node.0) - 1].incarnation else { return };
                if let Some((token, received)) = incarnation.take_pending(id) {
                    self.observer.on_response(self.now, node, &incarnation.server, &received, &response);
                    self.send_response(token, Ok(response));
                }
            }
            Effect::Write { id, write } => {
                self.observer.writes(node, &write);
                let Ok(incarnation) = &mut self.host_mut(node).incarnation else { return };
                incarnation.writes.push((id, write));
                if incarnation.in_flight.is_empty() {
                    self.begin_writing(node);
                }
            }
        }
    }

    fn send(&mut self, from: NodeId, to: NodeId, message: <B::Server as Server>::Message) {
        if to.0 == 0 || usize::from(to.0) > self.hosts.len() {
            return;
        }
        self.sent += 1;
        let number = self.sent;
        self.observer.sent(self.now, number, from, to, &message);
        if self.network.holds(from, to) {
            self.held.entry((from, to)).or_default().push((number, message));
        } else {
            self.transmit(from, to, number, message);
        }
    }

    pub(super) fn transmit(&mut self, from: NodeId, to: NodeId, number: u64, message: <B::Server as Server>::Message) {
        let arrivals = self.network.send(self.now, from, to);
        if let Some(double) = arrivals.double {
            self.events.schedule(double, Event::Arrive { from, to, number, message: message.clone() });
        }
        if let Some(first) = arrivals.first {
            self.events.schedule(first, Event::Arrive { from, to, number, message });
        }
    }

    pub(super) fn set_timer(&mut self, node: NodeId) {
        let now = self.now;
        let host = self.host_mut(node);
        let Ok(incarnation) = &host.incarnation else { return };
        let deadline = incarnation.server.deadline();
        if deadline == Time::MAX || host.paused {
            return;
        }
        let at = host.clock.when(deadline).max(host.busy_until).max(now);
        if host.timer_at.is_some_and(|earlier| earlier <= at) {
            return;
        }
        host.timer_at = Some(at);
        let event = Event::Timer { node, incarnation: host.incarnation_number };
        self.events.schedule(at, event);
    }
}
