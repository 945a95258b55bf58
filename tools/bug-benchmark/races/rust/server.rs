//! An HTTP server with a thread for each connection. Its sessions and metrics take locks unrelated to the races.

#[path = "../../../real-bugs/systems/rust/http.rs"]
mod http;

use std::collections::BTreeMap;
use std::net::TcpListener;
use std::sync::{LazyLock, Mutex};
use std::{env, io, thread};

pub use http::Request;

pub static REPAIRED: LazyLock<bool> = LazyLock::new(|| env::var("REPAIRED").is_ok_and(|value| value == "true"));
static METRICS: Counters = Counters::new();
static REQUESTS_BY_SESSION: Counters = Counters::new();
static REQUESTS_BY_KEY: Counters = Counters::new();

/// Keys are request paths. Values are JSON, and a missing key has the empty string.
pub trait Store: Sync {
    fn read(&self, key: &str) -> String;
    fn change(&self, request: Request);
}

struct Counters(Mutex<BTreeMap<String, usize>>);

impl Counters {
    const fn new() -> Self {
        Self(Mutex::new(BTreeMap::new()))
    }

    fn add(&self, name: &str, amount: usize) {
        let mut counters = self.0.lock().unwrap();
        *counters.entry(name.to_owned()).or_default() += amount;
    }
}

/// Returns the value of the key after the request. POST appends to a list.
pub fn changed_value(old_value: &str, request: &Request) -> String {
    match (request.method.as_str(), old_value.strip_suffix(']')) {
        ("DELETE", _) => String::new(),
        ("PUT", _) => request.body.clone(),
        (_, Some(open_list)) => format!("{open_list},{}]", request.body),
        (_, None) => format!("[{}]", request.body),
    }
}

fn handle(store: &impl Store, session: &str, request: Request) -> http::Response {
    METRICS.add("started", 1);
    REQUESTS_BY_SESSION.add(session, 1);
    REQUESTS_BY_KEY.add(&request.path, 1);
    METRICS.add("bytes_received", request.body.len());
    METRICS.add(&request.method, 1);
    let (status, body) = if request.method == "GET" {
        let value = store.read(&request.path);
        (if value.is_empty() { 404 } else { 200 }, value)
    } else {
        store.change(request);
        (200, String::new())
    };
    METRICS.add(&format!("status_{status}"), 1);
    METRICS.add("bytes_sent", body.len());
    METRICS.add("finished", 1);
    (status, body)
}

pub fn serve(store: &impl Store) -> io::Result<()> {
    let port = env::var("PORT").map_err(io::Error::other)?;
    let listener = TcpListener::bind(format!("0.0.0.0:{port}"))?;
    thread::scope(|scope| {
        for (number, stream) in listener.incoming().flatten().enumerate() {
            let session = number.to_string();
            scope.spawn(move || http::serve(&stream, |request| handle(store, &session, request)));
        }
    });
    Ok(())
}
