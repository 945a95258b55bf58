//! Recognizes the heads of HTTP/1 messages in the bytes that programs send.

use httparse::{EMPTY_HEADER, Header, Status};

/// Further headers are not seen.
const MAX_HEADERS: usize = 100;
/// The rest of a longer path mostly names objects.
const MAX_SEGMENTS: usize = 6;
/// A longer segment is an id, even without a digit.
const MAX_NAME_BYTES: usize = 24;
const SWITCHING_PROTOCOLS: u16 = 101;

/// The first line of a request or a response, and its headers.
#[derive(Clone, Debug)]
pub struct Head<L> {
    /// A [`RequestLine`], or a status code.
    pub line: L,
    /// Empty if the bytes end within the head.
    pub headers: Vec<(String, String)>,
    /// In bytes; `None` if the bytes end within the head.
    pub len: Option<usize>,
}

/// The method and the target of a request.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RequestLine {
    /// `POST`.
    pub method: String,
    /// Without its query.
    pub path: String,
}

impl Head<RequestLine> {
    /// `None` if the bytes don't begin with a request line.
    #[must_use]
    pub fn of_request(bytes: &[u8]) -> Option<Self> {
        let mut headers = [EMPTY_HEADER; MAX_HEADERS];
        let mut request = httparse::Request::new(&mut headers);
        let parsed = request.parse(bytes);
        request.version?;
        let path = request.path?.split('?').next()?;
        let line = RequestLine { method: request.method?.into(), path: path.into() };
        Some(Self::new(line, parsed, request.headers))
    }
}

impl Head<u16> {
    /// `None` if the bytes don't begin with a status line.
    #[must_use]
    pub fn of_response(bytes: &[u8]) -> Option<Self> {
        let mut headers = [EMPTY_HEADER; MAX_HEADERS];
        let mut response = httparse::Response::new(&mut headers);
        let parsed = response.parse(bytes);
        Some(Self::new(response.code?, parsed, response.headers))
    }

    /// Whether the real response still follows, as after `100 Continue`.
    #[must_use]
    pub fn is_interim(&self) -> bool {
        self.line < 200 && self.line != SWITCHING_PROTOCOLS
    }
}

impl<L> Head<L> {
    fn new(line: L, parsed: httparse::Result<usize>, headers: &[Header<'_>]) -> Self {
        let Ok(Status::Complete(len)) = parsed else { return Self { line, headers: Vec::new(), len: None } };
        let owned = |header: &Header<'_>| (header.name.into(), String::from_utf8_lossy(header.value).into());
        Self { line, headers: headers.iter().map(owned).collect(), len: Some(len) }
    }

    /// The value of the first header with this name, in any letter case.
    #[must_use]
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers.iter().find(|(own, _)| own.eq_ignore_ascii_case(name)).map(|(_, value)| value.as_str())
    }

    /// The announced length of the body; 0 without one, and `None` if it comes in chunks.
    #[must_use]
    pub fn body_len(&self) -> Option<usize> {
        let announced = self.header("content-length").and_then(|len| len.parse().ok());
        self.header("transfer-encoding").is_none().then_some(announced.unwrap_or(0))
    }
}

impl RequestLine {
    /// The same for all requests that only differ in their ids: `GET /v1/orders/*`.
    #[must_use]
    pub fn pattern(&self) -> String {
        let segments = self.path.split('/').skip(1).take(MAX_SEGMENTS);
        let segments = Vec::from_iter(segments.map(|segment| if is_name(segment) { segment } else { "*" }));
        format!("{} /{}", self.method, segments.join("/"))
    }
}

fn is_name(segment: &str) -> bool {
    let is_version = matches!(segment.as_bytes(), [b'v', b'0'..=b'9']);
    let is_word = segment.bytes().all(|byte| byte.is_ascii_alphabetic() || b"_-.".contains(&byte));
    is_version || (is_word && segment.len() <= MAX_NAME_BYTES)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pattern(bytes: &str) -> Option<String> {
        Head::of_request(bytes.as_bytes()).map(|head| head.line.pattern())
    }

    #[test]
    fn a_pattern_has_no_ids_and_no_query() {
        assert_eq!(pattern("GET /v1/orders/o17/items?page=2 HTTP/1.1\r\n\r\n").unwrap(), "GET /v1/orders/*/items");
        assert_eq!(pattern("PUT /logs/a,b HTTP/1.1\r\nHost: s").unwrap(), "PUT /logs/*");
        assert_eq!(pattern("POST / HTTP/1.0\r\n\r\n").unwrap(), "POST /");
    }

    #[test]
    fn other_protocols_have_no_head() {
        for bytes in ["GET key\r\n", "PRI * HTTP/2.0\r\n\r\n", "{\"id\": 1}", ""] {
            assert_eq!(pattern(bytes), None);
            assert!(Head::of_response(bytes.as_bytes()).is_none());
        }
    }

    #[test]
    fn a_head_says_what_follows() {
        let head = |text: &str| Head::of_response(text.as_bytes()).unwrap();
        assert!(head("HTTP/1.1 100 Continue\r\n\r\n").is_interim());
        assert_eq!(head("HTTP/1.1 200 OK\r\nCONTENT-LENGTH: 7\r\n\r\n").body_len(), Some(7));
        assert_eq!(head("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n").body_len(), None);
    }
}
