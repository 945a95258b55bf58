//! Roles that stand for somebody else's service, and the errors with which calls to them fail.

use std::collections::BTreeMap;

use rashomon_core::ServiceError;
use reqwest::StatusCode;
use reqwest::header::{HeaderName, HeaderValue};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Role;

/// Any service behind a load balancer can return these, each before or after it has handled a request.
const COMMON_ERRORS: [(u16, bool); 6] =
    [(429, false), (503, false), (500, false), (500, true), (502, true), (504, true)];
/// Rashomon sets them.
const FRAMING_HEADERS: [&str; 3] = ["content-length", "transfer-encoding", "connection"];

/// An error that an external service returns now and then, although the request is correct.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ErrorResponse {
    /// The method and the path of the requests that can get it, with `*` for any text: `PUT /files/*` [default: all].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub on: Option<String>,
    /// The name of a header that these requests must have.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub if_header: Option<String>,
    /// Whether they only get it while another `PUT`, `POST`, `PATCH` or `DELETE` for the same path waits for its response.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub if_conflict: bool,
    /// From 400 to 599.
    pub status: u16,
    /// Whether the service has handled the request. Otherwise it never gets it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub handled: bool,
    /// The headers of the response, such as `Retry-After`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub headers: BTreeMap<String, String>,
    /// The body of the response.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub body: String,
}

impl ErrorResponse {
    fn check(&self) -> Result<(), String> {
        let has_method = |on: &&String| on.starts_with(|c: char| c == '*' || c.is_ascii_uppercase());
        let is_header = |(name, value): &(&String, &String)| {
            let is_ours = |name: HeaderName| FRAMING_HEADERS.contains(&name.as_str());
            name.parse().is_ok_and(|name| !is_ours(name)) && HeaderValue::from_str(value).is_ok()
        };
        if !(400..600).contains(&self.status) {
            Err(format!("an error has the status {}: use one from 400 to 599", self.status))
        } else if let Some(on) = self.on.as_ref().filter(|on| !has_method(on) || !on.contains([' ', '*'])) {
            Err(format!("an error has on = {on:?}: write a method and a path, such as \"POST /charges*\""))
        } else if let Some((name, _)) = self.headers.iter().find(|header| !is_header(header)) {
            Err(format!("an error can't have this header {name:?}: remove it"))
        } else {
            Ok(())
        }
    }

    fn to_service_error(&self) -> ServiceError {
        let reason = StatusCode::from_u16(self.status).ok().and_then(|status| status.canonical_reason());
        let headers = Vec::from_iter(self.headers.iter().map(|(name, value)| format!("{name}: {value}\r\n"))).concat();
        ServiceError {
            requests: self.on.clone().unwrap_or_else(|| "*".into()),
            required_header: self.if_header.clone(),
            requires_conflict: self.if_conflict,
            is_handled: self.handled,
            head: format!(
                "HTTP/1.1 {} {}\r\n{headers}Content-Length: {}\r\nConnection: close\r\n\r\n",
                self.status,
                reason.unwrap_or("Error"),
                self.body.len()
            ),
            body: self.body.clone(),
        }
    }
}

impl Role {
    /// A built-in service lists all of its errors itself.
    pub(crate) fn service_errors(&self) -> Vec<ServiceError> {
        let has_own_list = self.part.as_ref().is_some_and(|part| part.is_service());
        let common = COMMON_ERRORS.into_iter().filter(|_| self.external && !has_own_list);
        let common = common.map(|(status, handled)| ErrorResponse { status, handled, ..ErrorResponse::default() });
        common.chain(self.errors.iter().cloned()).map(|error| error.to_service_error()).collect()
    }

    pub(super) fn check_external(&self) -> Result<(), String> {
        let is_host = |name: &&String| {
            let is_label =
                |label: &str| !label.is_empty() && label.chars().all(|c| c.is_ascii_alphanumeric() || "-_".contains(c));
            name.split('.').all(is_label) && name.parse::<std::net::IpAddr>().is_err()
        };
        if let Some(name) = self.hosts.iter().find(|name| !is_host(name)) {
            return Err(format!("hosts has {name:?}: write only a host name, such as \"api.example.com\""));
        }
        if !self.external && !self.errors.is_empty() {
            return Err("errors needs external = true: a server that is under test returns its own".into());
        }
        if self.external && self.faults.iter().flatten().any(|kind| !kind.fails_calls()) {
            return Err("an external role only gets the fault call: remove `faults`, or `external`".into());
        }
        self.errors.iter().try_for_each(ErrorResponse::check)
    }
}
