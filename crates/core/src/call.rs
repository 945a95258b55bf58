//! Calls from one role to another, and the ways in which they fail.
//!
//! The *site* of a call has both roles, and its kind of request if that is known: `worker>payments POST /charges`, `api>db COMMIT`.

use std::fmt;

use serde::{Deserialize, Serialize};

/// What goes wrong with a call.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CallFailure {
    /// The connection is reset, and the callee gets nothing.
    LostRequest,
    /// The connection is reset when the callee replies.
    LostReply,
    /// The same after a part of the reply.
    CutReply,
    /// The callee replies, but the caller gets nothing until it gives up or the fault ends.
    Timeout,
    /// The connection of the caller is reset, and the callee gets the request when the fault ends.
    Late,
    /// The caller gets an error status, and the callee gets nothing.
    ErrorBefore,
    /// An error status replaces the reply of the callee.
    ErrorAfter,
}

impl CallFailure {
    /// In the order in which they are listed.
    pub const ALL: [Self; 7] = [
        Self::LostRequest,
        Self::LostReply,
        Self::CutReply,
        Self::Timeout,
        Self::Late,
        Self::ErrorBefore,
        Self::ErrorAfter,
    ];

    /// As in `--nemesis call:lost-reply`.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::LostRequest => "lost-request",
            Self::LostReply => "lost-reply",
            Self::CutReply => "cut-reply",
            Self::Timeout => "timeout",
            Self::Late => "late",
            Self::ErrorBefore => "error-before",
            Self::ErrorAfter => "error-after",
        }
    }

    /// The reverse of [`Self::name`].
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|failure| failure.name() == name)
    }

    /// Whether it only hits HTTP calls to a role that has [errors](CallRole::errors).
    #[must_use]
    pub fn is_error_status(self) -> bool {
        matches!(self, Self::ErrorBefore | Self::ErrorAfter)
    }
}

/// Fails some consecutive calls.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct CallFault {
    /// What happens to each of them.
    pub failure: CallFailure,
    /// Only the calls count whose site [has](site_has) this text.
    pub site: String,
    /// 1 is the next such call.
    pub first: u16,
    /// At least `first`.
    pub last: u16,
    /// Chooses among the errors of the callee.
    pub seed: u32,
}

impl fmt::Display for CallFault {
    /// `lost-reply at the next 3 calls of api>db COMMIT`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} at ", self.failure.name())?;
        match (self.first, self.last) {
            (1, 1) => f.write_str("the next call")?,
            (1, last) => write!(f, "the next {last} calls")?,
            (first, last) if first == last => write!(f, "call {first}")?,
            (first, last) => write!(f, "calls {first} to {last}")?,
        }
        if self.site.is_empty() { Ok(()) } else { write!(f, " of {}", self.site) }
    }
}

/// What the calls from and to a node need to know about it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct CallRole {
    /// The name of its role.
    pub name: String,
    /// Whether its calls may fail. Both ends must allow that.
    pub allows_faults: bool,
    /// Only somebody else's service has any. A server that is under test sends its own statuses.
    pub errors: Vec<ServiceError>,
}

/// An HTTP response with which a service may fail.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ServiceError {
    /// A pattern with `*` for the method and the path of the requests that can get it.
    pub requests: String,
    /// If set, they must also have this header.
    pub required_header: Option<String>,
    /// Whether another request must be changing the same resource.
    pub requires_conflict: bool,
    /// Whether the service has handled the request.
    pub is_handled: bool,
    /// The status line and the headers, up to the empty line.
    pub head: String,
    /// It is left out for `HEAD`.
    pub body: String,
}

/// The site of the calls with this kind of request, which may be empty.
#[must_use]
pub fn call_site(caller: &str, callee: &str, request: &str) -> String {
    format!("{caller}>{callee} {request}").trim_end().into()
}

/// The caller, the callee and the request of a [`call_site`].
#[must_use]
pub fn split_call_site(site: &str) -> (&str, &str, &str) {
    let (roles, request) = site.split_once(' ').unwrap_or((site, ""));
    let (caller, callee) = roles.split_once('>').unwrap_or((roles, ""));
    (caller, callee, request)
}

/// Whether the text is empty, or is a part of the site that begins and ends with whole names: `>payments`, `POST /charges`.
#[must_use]
pub fn site_has(site: &str, text: &str) -> bool {
    let is_whole = |(start, _): (usize, &str)| {
        let before = &site[..start];
        let after = &site[start + text.len()..];
        let has_start = before.is_empty() || before.ends_with([' ', '>']) || text.starts_with('>');
        let has_end = after.is_empty() || after.starts_with([' ', '>']) || text.ends_with('>');
        has_start && has_end
    };
    text.is_empty() || site.match_indices(text).any(is_whole)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_site_has_only_whole_names_and_paths() {
        let site = call_site("worker", "payments", "POST /charges/*");
        assert_eq!(split_call_site(&site), ("worker", "payments", "POST /charges/*"));
        for text in ["", "worker>", ">payments", "payments", "POST", "POST /charges/*", &site] {
            assert!(site_has(&site, text), "{text}");
        }
        for text in ["work", ">pay", ">worker", "POST /charges", "er>payments", "GET"] {
            assert!(!site_has(&site, text), "{text}");
        }
    }
}
