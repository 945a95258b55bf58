//! Writes a history of ten clients to the standard output, for `tools/benches/streaming`.
//!
//! `generate register|one-register|list-append COUNT`. One of 100,000 operations has an unknown outcome. The history is valid, apart from
//! one stale read among its last 10,000 operations.

use std::collections::VecDeque;
use std::io::{self, Write};

use rashomon_core::Rng;

const CLIENTS: usize = 10;

#[derive(Default)]
struct Object {
    name: u64,
    calls: u64,
    /// The value as JSON; for a list without its brackets.
    value: Vec<u8>,
}

fn number(text: &mut Vec<u8>, mut number: u64) {
    let (mut digits, mut start) = ([b'0'; 20], 20);
    while number > 0 || start == 20 {
        start -= 1;
        digits[start] += (number % 10) as u8;
        number /= 10;
    }
    text.extend_from_slice(&digits[start..]);
}

struct Store {
    rng: Rng,
    objects: Vec<Object>,
    calls_per_key: u64,
    last_number: u64,
    /// Whether a read of a key that has had enough calls returns its first state.
    is_stale: bool,
}

impl Store {
    /// Adds one step to the fields of the invocation and of the completion.
    fn step(&mut self, is_list: bool, [invoke, ok]: &mut [Vec<u8>; 2]) {
        let (slot, is_read) = (self.rng.below(self.objects.len()), self.rng.chance(50));
        let (object, start) = (&mut self.objects[slot], invoke.len());
        self.last_number += 1;
        if object.calls.is_multiple_of(self.calls_per_key) {
            *object = Object { name: self.last_number, ..Object::default() };
        }
        object.calls += 1;
        let names =
            if is_list { [r#"["append","k"#, r#"["r","k"#] } else { [r#""write","key":"k"#, r#""read","key":"k"#] };
        invoke.extend(names[usize::from(is_read)].bytes());
        number(invoke, object.name);
        invoke.extend(if is_list { "\"," } else { r#"","value":"# }.bytes());
        if is_read {
            ok.extend_from_slice(&invoke[start..]);
            invoke.extend(b"null");
            if object.value.is_empty() || object.calls > 100 && std::mem::take(&mut self.is_stale) {
                ok.extend(b"null");
            } else {
                ok.extend(is_list.then_some(b'['));
                ok.extend_from_slice(&object.value[1..]);
                ok.extend(is_list.then_some(b']'));
            }
        } else {
            number(invoke, self.last_number);
            ok.extend_from_slice(&invoke[start..]);
            object.value.truncate(if is_list { usize::MAX } else { 0 });
            object.value.push(b',');
            number(&mut object.value, self.last_number);
        }
    }
}

fn main() -> io::Result<()> {
    let arguments = Vec::from_iter(std::env::args());
    let (is_list, count) = (arguments[1] == "list-append", arguments[2].parse::<u64>().map_err(io::Error::other)?);
    // As in the workloads `register` and `append-txn`.
    let (keys, calls_per_key) =
        if arguments[1] == "one-register" { (1, u64::MAX) } else { (5, if is_list { 150 } else { 400 }) };
    let objects = (0..keys).map(|_| Object::default()).collect();
    let mut store = Store { rng: Rng::from_seed(1), objects, calls_per_key, last_number: 0, is_stale: false };
    let mut clients = VecDeque::from_iter((0..CLIENTS as u64).map(|process| (process, [Vec::new(), Vec::new()])));
    let (mut text, mut time) = (Vec::new(), 0);
    let mut event = |text: &mut Vec<u8>, process: u64, kind: &str, fields: &[u8]| {
        time += 1000;
        text.extend(br#"{"time":"#);
        number(text, time);
        text.extend(br#","process":"#);
        number(text, process);
        [br#","type":""#, kind.as_bytes(), br#"","f":"#, fields, b"}\n"]
            .iter()
            .for_each(|part| text.extend_from_slice(part));
    };
    for index in 0..count {
        let (mut process, mut fields) = clients.remove(store.rng.below(CLIENTS / 2)).expect("a client");
        if index % 100_000 == 50_000 {
            event(&mut text, process, "info", &fields[0]);
            process += CLIENTS as u64;
        } else if !fields[0].is_empty() {
            event(&mut text, process, "ok", &fields[1]);
        }
        store.is_stale |= index + 10_000 == count;
        fields.iter_mut().for_each(Vec::clear);
        let add = |fields: &mut [Vec<u8>; 2], text: &str| {
            fields.iter_mut().filter(|_| is_list).for_each(|field| field.extend(text.bytes()))
        };
        for step in 0..if is_list { store.rng.between(1, 4) } else { 1 } {
            add(&mut fields, if step == 0 { r#""txn","value":["# } else { "]," });
            store.step(is_list, &mut fields);
        }
        add(&mut fields, "]]");
        event(&mut text, process, "invoke", &fields[0]);
        clients.push_back((process, fields));
        if text.len() > 1 << 18 {
            io::stdout().write_all(&text)?;
            text.clear();
        }
    }
    io::stdout().write_all(&text)
}
