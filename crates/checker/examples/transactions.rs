//! Two doctors are on call, and one must stay. Each goes home if the other one is there, in a transaction that reads from a
//! snapshot: both go. Snapshot isolation allows this write skew, serializable does not.
//!
//!     cargo run --example transactions

use std::collections::BTreeMap;
use std::sync::{Barrier, Mutex};
use std::thread;

use rashomon_checker::Recorder;
use rashomon_checker::transactions::{
    Consistency, Transaction, TransactionError, TransactionHistory, TransactionOptions, TransactionOutcome, check,
};
use rashomon_history::Key;

const DOCTORS: [&str; 2] = ["alice", "bob"];

/// What a transaction read, and what it wrote: doctors and whether they are on call.
type Accesses = Vec<(&'static str, i64)>;
type Written = Vec<(&'static str, i64)>;

fn main() -> Result<(), TransactionError> {
    let on_call = Mutex::new(BTreeMap::new());
    let recorder: Recorder<(), (Accesses, Written)> = Recorder::new();
    recorder.call((), || {
        let written = DOCTORS.map(|doctor| (doctor, 1));
        on_call.lock().expect("no thread panics").extend(written);
        (Vec::new(), written.to_vec())
    });
    let both_have_read = Barrier::new(2);
    thread::scope(|threads| {
        for doctor in DOCTORS {
            let on_call = &on_call;
            let recorder = &recorder;
            let both_have_read = &both_have_read;
            threads.spawn(move || {
                recorder.call((), || {
                    let snapshot = on_call.lock().expect("no thread panics").clone();
                    both_have_read.wait();
                    let may_go = snapshot.values().sum::<i64>() == 2;
                    let written = if may_go { vec![(doctor, 0)] } else { Vec::new() };
                    on_call.lock().expect("no thread panics").extend(written.clone());
                    (snapshot.into_iter().collect(), written)
                })
            });
        }
    });

    let mut history = TransactionHistory::new();
    for (position, operation) in recorder.history().into_iter().enumerate() {
        // A transaction of unknown outcome would be `Unknown`, with what it tried to write.
        let Some((observed, written)) = operation.returned else { continue };
        let process = operation.process;
        let invoked = operation.invoked;
        let completed = operation.completed;
        let outcome = TransactionOutcome::Committed;
        history.begin(Transaction { process, outcome, invoked, completed, position })?;
        for (doctor, value) in observed {
            history.read_value(&Key::from(doctor), &value.into())?;
        }
        for (doctor, value) in written {
            history.write(&Key::from(doctor), &value.into())?;
        }
    }
    for consistency in [Consistency::SnapshotIsolation, Consistency::Serializable] {
        let report = check(&history, &TransactionOptions { consistency, ..TransactionOptions::default() });
        println!("{}: {:?}", consistency.name(), report.verdict);
        for anomaly in report.anomalies.iter().filter(|anomaly| anomaly.is_forbidden) {
            println!("  {}", anomaly.explanation);
        }
    }
    Ok(())
}
