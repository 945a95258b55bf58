//! Threads use a map behind a mutex. Some calls time out, so it is unknown whether they took effect.
//!
//!     cargo run --example key_value            a map that works
//!     cargo run --example key_value broken     a map with a race: panics and shows the lost update

use std::collections::{BTreeMap, HashMap};
use std::sync::Mutex;
use std::thread;
use std::time::Duration;

use rashomon_checker::Recorder;

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum Call {
    Get(char),
    Add(char, u64),
}

struct Store {
    values: Mutex<HashMap<char, u64>>,
    is_broken: bool,
}

impl Store {
    fn get(&self, key: char) -> u64 {
        self.values.lock().expect("no thread panics").get(&key).copied().unwrap_or(0)
    }

    /// Adds to a value and returns the sum.
    fn add(&self, key: char, number: u64) -> u64 {
        if self.is_broken {
            // Another thread can change the value after it was read.
            let sum = self.get(key) + number;
            thread::sleep(Duration::from_micros(10));
            self.values.lock().expect("no thread panics").insert(key, sum);
            return sum;
        }
        let mut values = self.values.lock().expect("no thread panics");
        let value = values.entry(key).or_default();
        *value += number;
        *value
    }
}

fn main() {
    let is_broken = std::env::args().any(|argument| argument == "broken");
    let store = Store { values: Mutex::default(), is_broken };
    let recorder = Recorder::new();
    thread::scope(|threads| {
        for thread in 0..3 {
            let store = &store;
            let recorder = &recorder;
            threads.spawn(move || {
                for round in 0..200 {
                    let key = if round % 2 == 0 { 'x' } else { 'y' };
                    recorder.call(Call::Get(key), || store.get(key));
                    // The first thread gives up on one call in a hundred: the store may have added the number or not.
                    let _ = recorder.try_call(Call::Add(key, thread + 1), || {
                        let sum = store.add(key, thread + 1);
                        if thread == 0 && round % 100 == 50 { Err("timeout") } else { Ok(sum) }
                    });
                }
            });
        }
    });
    recorder.assert_linearizable(BTreeMap::new(), |values, call| match call {
        Call::Get(key) => values.get(key).copied().unwrap_or(0),
        Call::Add(key, number) => {
            *values.entry(*key).or_default() += number;
            values[key]
        }
    });
    println!("{} calls: the map is linearizable", recorder.history().len());
}
