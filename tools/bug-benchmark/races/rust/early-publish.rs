//! A commit publishes its sequence number before it inserts the value, so a read in between finds nothing.
//! Modeled on https://github.com/GreptimeTeam/greptimedb/pull/8862.

mod server;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, RwLock};

use server::{REPAIRED, Request, Store, changed_value};

#[derive(Default)]
struct Row {
    writer: Mutex<()>,
    visible_sequence: AtomicU64,
    versions: RwLock<BTreeMap<u64, String>>,
}

impl Row {
    fn visible_value(&self) -> String {
        let versions = self.versions.read().unwrap();
        let sequence = self.visible_sequence.load(Ordering::Acquire);
        versions.get(&sequence).cloned().unwrap_or_default()
    }

    fn commit(&self, request: &Request) {
        let _writer = self.writer.lock().unwrap();
        let value = changed_value(&self.visible_value(), request);
        let old_sequence = self.visible_sequence.load(Ordering::Acquire);
        let sequence = old_sequence + 1;
        if *REPAIRED {
            self.versions.write().unwrap().insert(sequence, value);
            self.visible_sequence.store(sequence, Ordering::Release);
        } else {
            self.visible_sequence.store(sequence, Ordering::Release);
            // The race: another thread reads the row now.
            self.versions.write().unwrap().insert(sequence, value);
        }
        self.versions.write().unwrap().remove(&old_sequence);
    }
}

#[derive(Default)]
struct Table(Mutex<BTreeMap<String, Arc<Row>>>);

impl Table {
    fn row(&self, key: &str) -> Arc<Row> {
        let mut rows = self.0.lock().unwrap();
        rows.entry(key.to_owned()).or_default().clone()
    }
}

impl Store for Table {
    fn read(&self, key: &str) -> String {
        self.row(key).visible_value()
    }

    fn change(&self, request: Request) {
        self.row(&request.path).commit(&request);
    }
}

fn main() -> std::io::Result<()> {
    server::serve(&Table::default())
}
