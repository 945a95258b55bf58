//! The operations of a history as compressed columns of numbers, which `assets/operations.js` unpacks.

use std::borrow::Cow;
use std::collections::HashMap;
use std::io::{self, Write};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use flate2::Compression;
use flate2::write::ZlibEncoder;
use rashomon_history::Operation;
use rashomon_verdict::OutcomeKind;
use rashomon_verdict::describe::{self, ellipsis};
use serde::Serialize;

/// More operations would make the page slow.
const MAX_OPERATIONS: usize = 1_000_000;
/// More compressed data would make the page larger than 20 MB.
const MAX_BYTES: usize = 14_000_000;
/// The length of the texts of operations. The first one that keeps to [`MAX_BYTES`] is used.
const TEXT_CHARS: [usize; 4] = [400, 60, 20, 0];
/// The length of the names of keys and nodes.
const NAME_CHARS: usize = 60;
/// More keys can't be selected in the page.
const MAX_KEYS: usize = 5000;

/// Operations, and what their numbers mean.
#[derive(Serialize)]
pub(super) struct Packed<'a> {
    operations: usize,
    /// Seconds per unit of time.
    unit: f64,
    /// The first name of each list stands for operations without one.
    keys: Vec<Cow<'a, str>>,
    nodes: Vec<Cow<'a, str>>,
    calls: Vec<Cow<'a, str>>,
    /// The columns, compressed and in Base64.
    #[serde(skip)]
    pub(super) data: String,
    /// The number of operations that the page does not contain.
    #[serde(skip)]
    pub(super) left_out: usize,
}

impl<'a> Packed<'a> {
    /// Packs the operations, or those around the invocation at position `focus` if there are too many.
    pub(super) fn new(operations: &'a [Operation], has_times: bool, focus: u64) -> io::Result<Self> {
        let middle = operations.partition_point(|operation| operation.invoke_index < focus);
        let from = middle.saturating_sub(MAX_OPERATIONS / 2).min(operations.len().saturating_sub(MAX_OPERATIONS));
        let shown = &operations[from..operations.len().min(from + MAX_OPERATIONS)];
        // Microseconds take less space, and are exact enough for all but the shortest histories.
        let last_ns = shown.last().map_or(0, |operation| operation.invoked.0);
        let (unit_ns, unit) = match (has_times, last_ns) {
            (false, _) => (1, 1.0),
            (true, ..1_000_000_000) => (1, 1e-9),
            (true, _) => (1000, 1e-6),
        };
        let mut columns = Columns::default();
        for operation in shown {
            columns.add(operation, unit_ns);
        }
        let numbers = columns.numbers.concat();
        let mut packed = Vec::new();
        for chars in TEXT_CHARS {
            packed = compressed(&numbers, shown, chars)?;
            if packed.len() <= MAX_BYTES {
                break;
            }
        }
        Ok(Self {
            operations: shown.len(),
            unit,
            keys: columns.keys.shown(),
            nodes: columns.nodes.shown(),
            calls: columns.calls.shown(),
            data: STANDARD.encode(packed),
            left_out: operations.len() - shown.len(),
        })
    }

    /// The number of a key, if it can be selected.
    pub(super) fn key(&self, key: &str) -> Option<usize> {
        self.keys.iter().position(|known| *known == ellipsis(key, NAME_CHARS)).filter(|number| *number > 0)
    }
}

/// The columns, and after them the lengths of all texts and the texts.
fn compressed(numbers: &[u8], operations: &[Operation], chars: usize) -> io::Result<Vec<u8>> {
    let mut packed = ZlibEncoder::new(Vec::new(), Compression::fast());
    packed.write_all(numbers)?;
    let mut lengths = Vec::new();
    let mut texts = String::new();
    for operation in operations {
        let text = describe::operation(operation);
        let text = ellipsis(&text, chars);
        write_number(&mut lengths, text.len() as u64);
        texts.push_str(&text);
    }
    packed.write_all(&lengths)?;
    packed.write_all(texts.as_bytes())?;
    packed.finish()
}

#[derive(Default)]
struct Columns<'a> {
    /// Index, start, duration, process, node, key, call, outcome.
    numbers: [Vec<u8>; 8],
    last_index: u64,
    last_start: u64,
    keys: Names<'a>,
    nodes: Names<'a>,
    calls: Names<'a>,
}

impl<'a> Columns<'a> {
    fn add(&mut self, operation: &'a Operation, unit_ns: u64) {
        let start = operation.invoked.0 / unit_ns;
        // 0 if there was no response.
        let duration = operation.completed.map_or(0, |completed| completed.0 / unit_ns - start + 1);
        let outcome = match OutcomeKind::from(&operation.outcome) {
            OutcomeKind::Ok => 0,
            OutcomeKind::Fail => 1,
            OutcomeKind::Info => 2,
        };
        let numbers = [
            operation.invoke_index - self.last_index,
            start - self.last_start,
            duration,
            operation.process.0,
            self.nodes.number(operation.responder().unwrap_or_default()),
            self.keys.number(operation.call.key().map(|key| key.as_str()).unwrap_or_default()),
            self.calls.number(operation.call.f()),
            outcome,
        ];
        for (column, number) in self.numbers.iter_mut().zip(numbers) {
            write_number(column, number);
        }
        (self.last_index, self.last_start) = (operation.invoke_index, start);
    }
}

/// Numbers for names, in the order of their first appearance. The empty name has the number 0.
struct Names<'a> {
    names: Vec<&'a str>,
    numbers: HashMap<&'a str, u64>,
}

impl Default for Names<'_> {
    fn default() -> Self {
        Self { names: vec![""], numbers: HashMap::from([("", 0)]) }
    }
}

impl<'a> Names<'a> {
    fn shown(&self) -> Vec<Cow<'a, str>> {
        self.names.iter().map(|name| ellipsis(name, NAME_CHARS)).collect()
    }

    fn number(&mut self, name: &'a str) -> u64 {
        if let Some(number) = self.numbers.get(name) {
            return *number;
        }
        if self.names.len() > MAX_KEYS {
            return 0;
        }
        self.names.push(name);
        let number = self.names.len() as u64 - 1;
        self.numbers.insert(name, number);
        number
    }
}

/// Seven bits per byte, the lowest first. The highest bit is set if more follow.
fn write_number(column: &mut Vec<u8>, mut number: u64) {
    while number >= 128 {
        column.push(number as u8 | 128);
        number >>= 7;
    }
    column.push(number as u8);
}
