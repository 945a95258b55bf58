//! Finds the primary with the help of the sentinels.
//!
//! This follows the documentation of Sentinel for clients: ask the sentinels one after the other, connect to the node
//! that they name, and check with ROLE that it is a primary.

use std::net::SocketAddr;

use rashomon_clients::short_reason;
use redis::Value;
use tokio::time::Instant;

use crate::link::Links;
use crate::outcome::RequestError;

/// The port of the sentinels.
pub(crate) const PORT: u16 = 26379;
/// The name of the primary in the sentinels' config.
pub(crate) const NAME: &str = "main";
/// The timeout of one sentinel, as a part of the remaining time.
const SENTINELS_IN_TIME: u32 = 5;

/// The primary, according to the first sentinel that answers. The one on the client's own node is asked first.
pub(crate) async fn primary(
    links: &mut Links,
    nodes: &[SocketAddr],
    assigned_node: usize,
    until: Instant,
) -> Result<SocketAddr, RequestError> {
    let mut reason = String::from("there is no node");
    for node in (assigned_node..nodes.len()).chain(0..assigned_node) {
        let now = Instant::now();
        if now >= until {
            break;
        }
        let sentinel = SocketAddr::new(nodes[node].ip(), PORT);
        match named(links, sentinel, now + (until - now) / SENTINELS_IN_TIME).await {
            Ok(primary) => return is_primary(links, primary, until).await.map(|()| primary),
            Err(error) => reason = format!("the sentinel {sentinel}: {error}"),
        }
    }
    Err(RequestError::NotSent(format!("no sentinel names a primary; {reason}")))
}

async fn named(links: &mut Links, sentinel: SocketAddr, until: Instant) -> Result<SocketAddr, RequestError> {
    let mut command = redis::cmd("SENTINEL");
    command.arg("GET-MASTER-ADDR-BY-NAME").arg(NAME);
    let response = links.to(sentinel).send_request(&command, until).await?;
    address(&response).ok_or_else(|| RequestError::Malformed(short_reason(format_args!("{response:?}"))))
}

/// `["10.0.0.1", "6379"]`.
fn address(response: &Value) -> Option<SocketAddr> {
    let (ip, port): (String, u16) = redis::from_redis_value_ref(response).ok()?;
    Some(SocketAddr::new(ip.parse().ok()?, port))
}

/// A sentinel may be behind, so the client checks the role. Nothing of the call was sent yet.
async fn is_primary(links: &mut Links, server: SocketAddr, until: Instant) -> Result<(), RequestError> {
    let not_sent =
        |reason: String| RequestError::NotSent(format!("{server}, which a sentinel named, is not a primary: {reason}"));
    let response = links.to(server).send_request(&redis::cmd("ROLE"), until).await;
    let role = response.map_err(|error| not_sent(error.to_string()))?;
    let Value::Array(fields) = role else { return Err(not_sent(short_reason(format_args!("{role:?}")))) };
    match fields.first() {
        Some(Value::BulkString(role)) if role == b"master" => Ok(()),
        role => Err(not_sent(short_reason(format_args!("{role:?}")))),
    }
}
