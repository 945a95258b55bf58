//! Writes a history of ten clients to the standard output, for `tools/benches/streaming`.
//!
//! `generate register|one-register|list-append COUNT`. One of 100,000 operations has an unknown outcome. The history is valid, apart from
//! one stale read among its last 10,000 operations.

use std::collections::VecDeque;
use std::io::{self, Write};

use rashomon_core::Rng;

const CLIENTS: usize = 10;
const UNKNOWN_EVERY: u64 = 100_000;
const STALE_READ_AMONG_LAST: u64 = 10_000;
/// After this many calls, the first write of a key has certainly completed.
const CALLS_BEFORE_STALE_READ: u64 = 100;
const READ_PERCENT: u32 = 50;
const MAX_TRANSACTION_STEPS: u64 = 4;
const EVENT_INTERVAL_NS: u64 = 1000;
const BUFFER_BYTES: usize = 256 << 10;

#[derive(Default)]
struct Object {
    name: u64,
    calls: u64,
    /// The value as JSON; for a list without its brackets.
    value: Vec<u8>,
}

/// The JSON of the two events of an operation, from the value of `f` on.
#[derive(Default)]
struct Fields {
    invoke: Vec<u8>,
    ok: Vec<u8>,
}

impl Fields {
    fn push_to_both(&mut self, text: &str) {
        self.invoke.extend_from_slice(text.as_bytes());
        self.ok.extend_from_slice(text.as_bytes());
    }
}

/// Faster than `write!`: this program shares the processor with the check that is measured.
fn push_number(text: &mut Vec<u8>, mut number: u64) {
    const MAX_DIGITS: usize = 20;
    let mut digits = [b'0'; MAX_DIGITS];
    let mut start = MAX_DIGITS;
    while number > 0 || start == MAX_DIGITS {
        start -= 1;
        digits[start] += (number % 10) as u8;
        number /= 10;
    }
    text.extend_from_slice(&digits[start..]);
}

struct Store {
    rng: Rng,
    has_lists: bool,
    objects: Vec<Object>,
    calls_per_key: u64,
    last_number: u64,
    /// Whether the next read of a key that has had enough calls returns its first state.
    is_stale: bool,
}

impl Store {
    fn new(workload: &str) -> Self {
        // As in the workloads `register` and `append-txn`.
        let (keys, calls_per_key) = match workload {
            "one-register" => (1, u64::MAX),
            "list-append" => (5, 150),
            _ => (5, 400),
        };
        let objects = (0..keys).map(|_| Object::default()).collect();
        let has_lists = workload == "list-append";
        Self { rng: Rng::from_seed(1), has_lists, objects, calls_per_key, last_number: 0, is_stale: false }
    }

    /// Runs an operation, and replaces the fields by its own.
    fn run_operation(&mut self, fields: &mut Fields) {
        fields.invoke.clear();
        fields.ok.clear();
        if !self.has_lists {
            self.run_step(fields);
            return;
        }
        fields.push_to_both(r#""txn","value":["#);
        for step in 0..self.rng.between(1, MAX_TRANSACTION_STEPS) {
            if step > 0 {
                fields.push_to_both("],");
            }
            self.run_step(fields);
        }
        fields.push_to_both("]]");
    }

    fn run_step(&mut self, Fields { invoke, ok }: &mut Fields) {
        let slot = self.rng.below(self.objects.len());
        let is_read = self.rng.chance(READ_PERCENT);
        let object = &mut self.objects[slot];
        self.last_number += 1;
        if object.calls.is_multiple_of(self.calls_per_key) {
            *object = Object { name: self.last_number, ..Object::default() };
        }
        object.calls += 1;

        let before_key = match (self.has_lists, is_read) {
            (true, true) => r#"["r","k"#,
            (true, false) => r#"["append","k"#,
            (false, true) => r#""read","key":"k"#,
            (false, false) => r#""write","key":"k"#,
        };
        let after_key = if self.has_lists { r#"","# } else { r#"","value":"# };
        let start = invoke.len();
        invoke.extend(before_key.bytes());
        push_number(invoke, object.name);
        invoke.extend(after_key.bytes());

        if !is_read {
            push_number(invoke, self.last_number);
            ok.extend_from_slice(&invoke[start..]);
            if !self.has_lists {
                object.value.clear();
            } else if !object.value.is_empty() {
                object.value.push(b',');
            }
            push_number(&mut object.value, self.last_number);
            return;
        }
        ok.extend_from_slice(&invoke[start..]);
        invoke.extend(b"null");
        if object.value.is_empty() {
            ok.extend(b"null");
        } else if self.is_stale && object.calls > CALLS_BEFORE_STALE_READ {
            self.is_stale = false;
            ok.extend(b"null");
        } else if self.has_lists {
            ok.push(b'[');
            ok.extend_from_slice(&object.value);
            ok.push(b']');
        } else {
            ok.extend_from_slice(&object.value);
        }
    }
}

#[derive(Default)]
struct Lines {
    text: Vec<u8>,
    time_ns: u64,
}

impl Lines {
    fn push_event(&mut self, process: u64, kind: &str, fields: &[u8]) {
        self.time_ns += EVENT_INTERVAL_NS;
        self.text.extend(br#"{"time":"#);
        push_number(&mut self.text, self.time_ns);
        self.text.extend(br#","process":"#);
        push_number(&mut self.text, process);
        for part in [br#","type":""#, kind.as_bytes(), br#"","f":"#, fields, b"}\n"] {
            self.text.extend_from_slice(part);
        }
    }
}

fn main() -> io::Result<()> {
    let arguments: Vec<String> = std::env::args().collect();
    let [_, workload, count] = &arguments[..] else {
        return Err(io::Error::other("usage: generate register|one-register|list-append COUNT"));
    };
    let count: u64 = count.parse().map_err(io::Error::other)?;
    let mut store = Store::new(workload);
    let mut clients: VecDeque<_> = (0..CLIENTS as u64).map(|process| (process, Fields::default())).collect();
    let mut lines = Lines::default();
    for index in 0..count {
        // One of the clients that have waited longest completes its operation, and starts the next one.
        let client = store.rng.below(CLIENTS / 2);
        let (mut process, mut fields) = clients.remove(client).expect("a client");
        if index % UNKNOWN_EVERY == UNKNOWN_EVERY / 2 {
            lines.push_event(process, "info", &fields.invoke);
            process += CLIENTS as u64;
        } else if !fields.invoke.is_empty() {
            lines.push_event(process, "ok", &fields.ok);
        }
        store.is_stale |= index + STALE_READ_AMONG_LAST == count;
        store.run_operation(&mut fields);
        lines.push_event(process, "invoke", &fields.invoke);
        clients.push_back((process, fields));
        if lines.text.len() > BUFFER_BYTES {
            io::stdout().write_all(&lines.text)?;
            lines.text.clear();
        }
    }
    io::stdout().write_all(&lines.text)
}
