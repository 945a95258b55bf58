//! Connections from other members.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use bytes::BytesMut;
use futures_util::future::BoxFuture;
use serde::de::DeserializeOwned;
use tokio::io::AsyncReadExt;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{sleep, timeout};

use super::frame::FrameError;
use super::hello::{self, Hello, HelloReply};
use super::key::{Purpose, Tagger, nonce};
use super::{Membership, frame};
use rashomon_core::NodeId;

/// A connection without a greeting is closed after this time.
const HELLO_TIMEOUT: Duration = Duration::from_secs(2);
/// The number of connections. Each member needs one; the others are strangers.
const MAX_CONNECTIONS: usize = 256;
const READ_BYTES: usize = 64 << 10;
/// If strangers connect from more addresses than this, further ones are logged as debug.
const MAX_REPORTED: usize = 1024;

/// Decodes and delivers the payload of a frame. Nothing else depends on the type of the messages, so the rest is compiled only once.
type Deliver = Arc<dyn Fn(NodeId, &[u8]) -> Result<(), FrameError> + Send + Sync>;

/// Accepts connections until it is aborted, and passes their messages to `deliver`.
pub(in crate::node) fn listen<M: DeserializeOwned>(
    listener: TcpListener,
    membership: Arc<Membership>,
    deliver: impl Fn(NodeId, M) + Send + Sync + 'static,
) -> BoxFuture<'static, ()> {
    listen_for_frames(
        listener,
        membership,
        Arc::new(move |from, payload| frame::content(payload).map(|message| deliver(from, message))),
    )
}

fn listen_for_frames(listener: TcpListener, membership: Arc<Membership>, deliver: Deliver) -> BoxFuture<'static, ()> {
    Box::pin(accept_all(listener, membership, deliver))
}

async fn accept_all(listener: TcpListener, membership: Arc<Membership>, deliver: Deliver) {
    let mut connections = JoinSet::new();
    let callers = Arc::new(Callers::default());
    loop {
        let accepted = listener.accept().await;
        while connections.try_join_next().is_some() {}
        match accepted {
            Ok((stream, address)) if connections.len() < MAX_CONNECTIONS => {
                let membership = Arc::clone(&membership);
                let deliver = Arc::clone(&deliver);
                let callers = Arc::clone(&callers);
                let (handle, handed) = tokio::sync::oneshot::channel();
                let task = async move {
                    let Ok(own) = handed.await else { return };
                    serve(stream, address, &membership, &deliver, &callers, own).await;
                };
                // The task must know its own handle, so that a newer connection of the same peer can end it.
                let _ = handle.send(connections.spawn(task));
            }
            Ok((_, address)) => tracing::warn!(%address, "too many connections on the port for peers; closed one"),
            Err(error) => {
                tracing::warn!(%error, "can't accept a connection from a peer");
                sleep(Duration::from_millis(100)).await;
            }
        }
    }
}

#[derive(Default)]
struct Callers {
    /// The newest connection of each peer.
    current: Mutex<BTreeMap<NodeId, AbortHandle>>,
    /// Addresses that sent something other than the greeting of a member.
    strangers: Mutex<BTreeSet<IpAddr>>,
}

impl Callers {
    /// A peer has one connection. If it connects again, the old connection is dead, even if TCP does not know it yet.
    fn replace(&self, peer: NodeId, connection: AbortHandle) {
        let old = self.current.lock().unwrap_or_else(PoisonError::into_inner).insert(peer, connection);
        if let Some(old) = old {
            old.abort();
        }
    }

    /// Warns once per address: a stranger that connects again and again must not fill the log.
    fn report_unknown_peer(&self, address: SocketAddr, error: &io::Error) {
        let mut strangers = self.strangers.lock().unwrap_or_else(PoisonError::into_inner);
        if strangers.len() < MAX_REPORTED && strangers.insert(address.ip()) {
            tracing::warn!(%address, %error, "refused a connection on the port for peers; the next from there are logged as debug");
        } else {
            tracing::debug!(%address, %error, "refused a connection on the port for peers");
        }
    }
}

async fn serve(
    mut stream: TcpStream,
    address: SocketAddr,
    membership: &Membership,
    deliver: &Deliver,
    callers: &Callers,
    own: AbortHandle,
) {
    let mut buffer = BytesMut::with_capacity(READ_BYTES);
    let (from, mut tagger) = match timeout(HELLO_TIMEOUT, greet(&mut stream, &mut buffer, membership)).await {
        Ok(Ok(greeted)) => greeted,
        Ok(Err(error)) => return callers.report_unknown_peer(address, &error),
        Err(_) => return tracing::debug!(%address, "no greeting; closed the connection"),
    };
    callers.replace(from, own);
    tracing::info!(%from, %address, "a peer connected");
    match read_all(&mut stream, buffer, from, &mut tagger, deliver).await {
        Ok(()) => tracing::info!(%from, %address, "a peer closed its connection"),
        Err(error) => tracing::warn!(%from, %address, %error, "closed the connection of a peer"),
    }
}

/// The member that sent the greeting, and the tags of its messages.
async fn greet(stream: &mut TcpStream, buffer: &mut BytesMut, membership: &Membership) -> io::Result<(NodeId, Tagger)> {
    let tagger = |purpose| Tagger::new(membership.key, purpose);
    let hello: Hello = hello::receive(stream, buffer, &mut tagger(Purpose::Hello)).await?;
    let nonce = nonce()?;
    let reply: HelloReply = hello.check(membership).map(|()| nonce);
    hello::send(stream, &reply, &mut tagger(Purpose::Reply(hello.nonce))).await?;
    let nonce = reply.map_err(|rejection| io::Error::new(io::ErrorKind::PermissionDenied, rejection))?;
    let mut tagger = tagger(Purpose::Messages(hello.nonce, nonce));
    hello::receive::<()>(stream, buffer, &mut tagger).await?;
    Ok((hello.from, tagger))
}

async fn read_all(
    stream: &mut TcpStream,
    mut buffer: BytesMut,
    from: NodeId,
    tagger: &mut Tagger,
    deliver: &Deliver,
) -> io::Result<()> {
    loop {
        let mut deliver_next =
            || frame::decode_with(&mut buffer, tagger, frame::MAX_FRAME_BYTES, |payload| deliver(from, payload));
        while deliver_next().map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))?.is_some() {}
        buffer.reserve(READ_BYTES);
        if stream.read_buf(&mut buffer).await? == 0 {
            return Ok(());
        }
    }
}
