//! The driver of a real server: passes events to the server, and carries out its outputs in the order and with the
//! durability that [`Server`] requires.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use rustc_hash::FxHashMap;
use tokio::sync::{mpsc, oneshot};

use rashomon_core::{NodeId, Time};
use rashomon_server::output_queue::{Effect, OutputQueue};
use rashomon_server::wal::{WalError, WalThread};
use rashomon_server::{Input, Output, RequestId, Server, Status, Write, WriteId};

/// The number of events per batch, so that many events do not delay the first responses.
const BATCH_EVENTS: usize = 1024;
/// How often the driver checks for a change of the role.
const ROLE_INTERVAL_US: u64 = 20_000;

/// An event for a node.
#[derive(Debug)]
pub(super) enum Event<S: Server> {
    Message {
        from: NodeId,
        message: S::Message,
    },
    Request {
        id: RequestId,
        request: S::Request,
        reply: oneshot::Sender<S::Response>,
    },
    Abandon {
        id: RequestId,
    },
    Status {
        reply: oneshot::Sender<Status>,
    },
    /// The newest durable write, or the error after which there will be no more.
    Durable(Result<WriteId, WalError>),
    Stop,
}

/// The node stopped before the response was known.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Stopped;

/// Sends requests to the server. Cheap to clone.
pub(super) struct RequestSender<S: Server> {
    events: mpsc::UnboundedSender<Event<S>>,
    last_id: Arc<AtomicU64>,
}

impl<S: Server> Clone for RequestSender<S> {
    fn clone(&self) -> Self {
        Self { events: self.events.clone(), last_id: Arc::clone(&self.last_id) }
    }
}

impl<S: Server> RequestSender<S> {
    pub(super) fn new(events: mpsc::UnboundedSender<Event<S>>) -> Self {
        Self { events, last_id: Arc::default() }
    }

    /// Sends a request and waits for the response. If the caller goes away before, the server is informed.
    pub(super) async fn send(&self, request: S::Request) -> Result<S::Response, Stopped> {
        let id = RequestId(self.last_id.fetch_add(1, Ordering::Relaxed) + 1);
        let (reply, response) = oneshot::channel();
        self.events.send(Event::Request { id, request, reply }).map_err(|_| Stopped)?;
        let mut waiter = Waiter { id, events: &self.events, has_response: false };
        let response = response.await;
        waiter.has_response = true;
        response.map_err(|_| Stopped)
    }

    pub(super) async fn status(&self) -> Result<Status, Stopped> {
        let (reply, response) = oneshot::channel();
        self.events.send(Event::Status { reply }).map_err(|_| Stopped)?;
        response.await.map_err(|_| Stopped)
    }
}

/// A request that waits for its response.
struct Waiter<'a, S: Server> {
    id: RequestId,
    events: &'a mpsc::UnboundedSender<Event<S>>,
    has_response: bool,
}

impl<S: Server> Drop for Waiter<'_, S> {
    fn drop(&mut self) {
        if !self.has_response {
            // A node that has stopped does not need the message.
            let _ = self.events.send(Event::Abandon { id: self.id });
        }
    }
}

/// Sends messages and writes for a driver. A trait, so that tests can observe both.
pub(super) trait Sink<M> {
    fn send(&self, to: NodeId, message: &M);
    fn submit(&self, id: WriteId, write: Write);
}

/// Real connections and a real log.
#[derive(Debug)]
pub(super) struct NodeSink {
    pub(super) peers: super::peer::Peers,
    pub(super) wal: WalThread,
}

impl<M: serde::Serialize> Sink<M> for NodeSink {
    fn send(&self, to: NodeId, message: &M) {
        self.peers.send(to, message);
    }

    fn submit(&self, id: WriteId, write: Write) {
        self.wal.submit(id, write);
    }
}

/// Runs one server.
pub(super) struct Driver<S: Server, H> {
    server: S,
    sink: H,
    events: mpsc::UnboundedReceiver<Event<S>>,
    started_at: Instant,
    outputs: Vec<Output<S::Message, S::Response>>,
    output_queue: OutputQueue<S::Message, S::Response>,
    replies: FxHashMap<RequestId, oneshot::Sender<S::Response>>,
    role: RoleLog,
}

impl<S: Server, H: Sink<S::Message>> Driver<S, H> {
    /// `started_at` is the time 0 of the server's clock.
    pub(super) fn new(server: S, sink: H, events: mpsc::UnboundedReceiver<Event<S>>, started_at: Instant) -> Self {
        Self {
            server,
            sink,
            events,
            started_at,
            outputs: Vec::new(),
            output_queue: OutputQueue::default(),
            replies: FxHashMap::default(),
            role: RoleLog::default(),
        }
    }

    /// Runs until it is stopped, all senders of events are gone, or the disk fails.
    pub(super) async fn run(mut self) -> Result<(), WalError> {
        self.tick();
        loop {
            let Some(event) = self.next_event().await else { return Ok(()) };
            let now = self.now();
            if let Some(event) = event
                && !self.take_batch(now, event)?
            {
                return Ok(());
            }
            if self.server.deadline() <= now {
                self.server.step(now, Input::Tick, &mut self.outputs);
            }
            self.finish_batch(now);
        }
    }

    fn now(&self) -> Time {
        Time::from_micros(u64::try_from(self.started_at.elapsed().as_micros()).unwrap_or(u64::MAX))
    }

    fn tick(&mut self) {
        let now = self.now();
        self.server.step(now, Input::Tick, &mut self.outputs);
        self.finish_batch(now);
    }

    /// The next event, or `Some(None)` when the server needs a tick first; `None` if there will be no more events.
    async fn next_event(&mut self) -> Option<Option<Event<S>>> {
        let deadline =
            tokio::time::Instant::from_std(self.started_at + Duration::from_micros(self.server.deadline().as_micros()));
        tokio::select! {
            biased;
            event = self.events.recv() => event.map(Some),
            () = tokio::time::sleep_until(deadline) => Some(None),
        }
    }

    /// Processes the event and those queued behind it. Returns `false` if one of them is a request to stop.
    ///
    /// `now` was read when all of them had arrived, so a lease that is still valid then covers every request among
    /// them.
    fn take_batch(&mut self, now: Time, first: Event<S>) -> Result<bool, WalError> {
        let mut next = Some(first);
        let mut taken = 0;
        while let Some(event) = next {
            if matches!(event, Event::Stop) {
                return Ok(false);
            }
            self.take(now, event)?;
            taken += 1;
            next = if taken < BATCH_EVENTS { self.events.try_recv().ok() } else { None };
        }
        Ok(true)
    }

    fn take(&mut self, now: Time, event: Event<S>) -> Result<(), WalError> {
        match event {
            Event::Message { from, message } => self.step(now, Input::Message { from, message }),
            Event::Request { id, request, reply } => {
                self.replies.insert(id, reply);
                self.step(now, Input::Request { id, request });
            }
            Event::Abandon { id } => {
                if self.replies.remove(&id).is_some() {
                    self.step(now, Input::Abandon { id });
                }
            }
            Event::Status { reply } => {
                // The client that sent the request may be gone.
                let _ = reply.send(self.server.status());
            }
            Event::Durable(result) => {
                let durable = result?;
                self.release(durable);
                self.step(now, Input::Persisted(durable));
            }
            Event::Stop => {}
        }
        Ok(())
    }

    fn step(&mut self, now: Time, input: Input<S::Message, S::Request>) {
        self.server.step(now, input, &mut self.outputs);
    }

    fn finish_batch(&mut self, now: Time) {
        self.server.flush(now, &mut self.outputs);
        let mut outputs = std::mem::take(&mut self.outputs);
        for output in outputs.drain(..) {
            if let Some(effect) = self.output_queue.offer(output) {
                self.run_effect(effect);
            }
        }
        self.outputs = outputs;
        self.role.observe(now, &self.server);
    }

    fn run_effect(&mut self, effect: Effect<S::Message, S::Response>) {
        match effect {
            Effect::Write { id, write } => self.sink.submit(id, write),
            Effect::Send { to, message } => self.sink.send(to, &message),
            Effect::Reply { id, response } => self.reply(id, response),
        }
    }

    /// Releases the outputs that waited for this write and for those before it.
    fn release(&mut self, durable: WriteId) {
        while let Some(effect) = self.output_queue.release(durable) {
            self.run_effect(effect);
        }
    }

    fn reply(&mut self, id: RequestId, response: S::Response) {
        if let Some(reply) = self.replies.remove(&id) {
            // The client that sent the request may be gone.
            let _ = reply.send(response);
        }
    }
}

/// Logs changes of the node's role.
#[derive(Default)]
struct RoleLog {
    last_observed_at: Time,
    last_status: Option<Status>,
}

impl RoleLog {
    fn observe<S: Server>(&mut self, now: Time, server: &S) {
        if self.last_status.is_some() && now.micros_since(self.last_observed_at) < ROLE_INTERVAL_US {
            return;
        }
        self.last_observed_at = now;
        let status = server.status();
        let has_changed = self.last_status.as_ref().is_none_or(|last_status| {
            (&last_status.role, last_status.term, &last_status.leader) != (&status.role, status.term, &status.leader)
        });
        let snapshot_moved =
            self.last_status.as_ref().is_some_and(|last_status| last_status.snapshot_index != status.snapshot_index);
        if has_changed {
            tracing::info!(
                role = status.role,
                term = status.term,
                leader = status.leader.as_deref().unwrap_or("none"),
                last_index = status.last_index,
                commit_index = status.commit_index,
                "role changed"
            );
        }
        if snapshot_moved {
            tracing::info!(index = status.snapshot_index, "the log begins with a newer snapshot");
        }
        self.last_status = Some(status);
    }
}

#[cfg(test)]
mod tests;
