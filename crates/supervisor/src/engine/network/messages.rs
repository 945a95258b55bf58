//! Records what programs send to other hosts, and when it arrives and is read.

use rashomon_events::{Action, Content, Message};

use super::Network;
use super::packets::Route;
use crate::engine::recorder::EventId;

/// A recorded message so far. It grows if its write continues after a wait.
#[derive(Clone, Copy)]
pub(super) struct MessageEnd {
    event: EventId,
    len: u64,
}

impl Network {
    /// `None` if it is not recorded.
    pub(super) fn record_message(&mut self, route: Route, is_datagram: bool, bytes: &[u8]) -> Option<MessageEnd> {
        if !self.recorder.records_messages() || route.link().is_none() || bytes.is_empty() {
            return None;
        }
        let message = Message {
            receiver: self.recorder.node(route.to.host),
            source: route.from.address,
            destination: route.to.address,
            is_datagram,
            arrived_ns: None,
            read_ns: None,
            content: Content::whole(bytes),
        };
        let event = self.recorder.add(self.now, route.from.host, Action::Message(message));
        Some(MessageEnd { event, len: bytes.len() as u64 })
    }

    pub(super) fn extend_message(&mut self, end: MessageEnd, bytes: &[u8]) -> Option<MessageEnd> {
        let message = self.message_ending_at(end)?;
        message.arrived_ns = None;
        message.read_ns = None;
        self.recorder.extend(end.event, bytes);
        Some(MessageEnd { len: end.len + bytes.len() as u64, ..end })
    }

    /// Of a duplicated datagram, the first copy counts.
    pub(super) fn record_arrival(&mut self, end: MessageEnd) {
        let now = self.now;
        if let Some(message) = self.message_ending_at(end) {
            message.arrived_ns.get_or_insert(now);
        }
    }

    pub(super) fn record_read(&mut self, end: MessageEnd) {
        let now = self.now;
        if let Some(message) = self.message_ending_at(end) {
            message.read_ns.get_or_insert(now);
        }
    }

    /// `None` if the message has grown since.
    fn message_ending_at(&mut self, end: MessageEnd) -> Option<&mut Message> {
        match self.recorder.action(end.event) {
            Action::Message(message) if message.content.len == end.len => Some(message),
            _ => None,
        }
    }
}
