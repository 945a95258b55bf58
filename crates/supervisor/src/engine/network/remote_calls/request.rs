//! What the first bytes of a call show about it.

use memchr::memmem;
use rashomon_core::ServiceError;
use rashomon_events::http::{Head, RequestLine};
use wildmatch::WildMatch;

/// A commit is one call among many to a database, but the one whose lost reply matters.
const SQL_VERBS: [&str; 7] = ["BEGIN", "COMMIT", "ROLLBACK", "SELECT", "INSERT", "UPDATE", "DELETE"];
/// A verb follows the length of the message and the name of the statement.
const MAX_VERB_END: usize = 32;
/// The records of a TLS handshake (RFC 8446, section 5.1). In version 1.3, the second one precedes the encrypted `Finished`.
const TLS_HANDSHAKE: [&[u8]; 2] = [b"\x16\x03", b"\x14\x03"];
/// An alert such as `close_notify`. In version 1.3, only its length shows it.
const TLS_ALERTS: [&[u8]; 2] = [b"\x15\x03", b"\x17\x03\x03\x00\x13"];
const WRITE_METHODS: [&str; 4] = ["PUT", "POST", "PATCH", "DELETE"];
const LAST_CHUNK: &[u8] = b"0\r\n\r\n";

pub(super) enum Request {
    Http(Head<RequestLine>),
    Other { verb: Option<&'static str> },
}

impl Request {
    /// `None` if the bytes only set up the connection, or close it.
    pub(super) fn beginning_with(bytes: &[u8]) -> Option<Self> {
        if is_tls_handshake(bytes) || TLS_ALERTS.iter().any(|start| bytes.starts_with(start)) {
            return None;
        }
        Some(Head::of_request(bytes).map_or_else(|| Self::Other { verb: sql_verb(bytes) }, Self::Http))
    }

    pub(super) fn is_http(&self) -> bool {
        matches!(self, Self::Http(_))
    }

    /// The last part of its site.
    pub(super) fn kind(&self) -> String {
        match self {
            Self::Http(head) => head.line.pattern(),
            Self::Other { verb } => verb.unwrap_or_default().into(),
        }
    }

    pub(super) fn expects_body(&self) -> bool {
        !matches!(self, Self::Http(head) if head.line.method == "HEAD")
    }

    /// Whether its body only follows after `100 Continue`.
    pub(super) fn expects_continue(&self) -> bool {
        matches!(self, Self::Http(head) if head.header("expect").is_some())
    }

    /// The path of an HTTP request that changes its resource.
    pub(super) fn written_path(&self) -> Option<&str> {
        let Self::Http(head) = self else { return None };
        WRITE_METHODS.contains(&head.line.method.as_str()).then_some(&head.line.path)
    }

    /// `has_conflict`: whether another request is changing the same resource.
    pub(super) fn can_get(&self, error: &ServiceError, has_conflict: bool) -> bool {
        let Self::Http(head) = self else { return false };
        let RequestLine { method, path } = &head.line;
        let has_header = error.required_header.as_ref().is_none_or(|name| head.header(name).is_some());
        let is_possible = has_header && (has_conflict || !error.requires_conflict);
        is_possible && WildMatch::new(&error.requests).matches(&format!("{method} {path}"))
    }

    /// Whether it ends with these bytes, after which it has this length. In other protocols, one write counts as a whole request.
    pub(super) fn ends_with(&self, bytes: &[u8], len: usize) -> bool {
        let Self::Http(head) = self else { return true };
        let Some(head_len) = head.len else { return false };
        head.body_len().map_or_else(|| bytes.ends_with(LAST_CHUNK), |body_len| len - head_len >= body_len)
    }
}

pub(super) fn is_tls_handshake(bytes: &[u8]) -> bool {
    TLS_HANDSHAKE.iter().any(|start| bytes.starts_with(start))
}

fn sql_verb(bytes: &[u8]) -> Option<&'static str> {
    let start = bytes[..bytes.len().min(MAX_VERB_END)].to_ascii_uppercase();
    let found = SQL_VERBS.into_iter().filter_map(|verb| Some((memmem::find(&start, verb.as_bytes())?, verb)));
    found.min().map(|(_, verb)| verb)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_kind_of_a_request_is_its_pattern_or_its_verb() {
        let kind = |bytes: &[u8]| Request::beginning_with(bytes).map(|request| request.kind());
        assert_eq!(kind(b"PUT /logs/k0/7 HTTP/1.1\r\n\r\n").unwrap(), "PUT /logs/*/*");
        assert_eq!(kind(b"Q\0\0\0\x0bcommit\0").unwrap(), "COMMIT");
        assert_eq!(kind(b"P\0\0\0E\0INSERT INTO a SELECT 1").unwrap(), "INSERT");
        assert_eq!(kind(b"\x17\x03\x03\0\x20").unwrap(), "");
        assert_eq!(kind(b"\x16\x03\x01\x02\0"), None);
    }
}
