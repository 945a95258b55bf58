//! The writer thread finds its queue empty, and releases the lock before it waits. It misses a notification in between.
//! Only the first job in the queue sends a notification, so all writes then hang.
//! Modeled on https://github.com/orlyatomics/orly/pull/473.

mod server;

use std::collections::BTreeMap;
use std::sync::{Arc, Condvar, Mutex, RwLock, mpsc};
use std::{io, mem, thread};

use server::{REPAIRED, Request, Store, changed_value};

struct Job {
    request: Request,
    done: mpsc::Sender<()>,
}

#[derive(Default)]
struct Database {
    values: RwLock<BTreeMap<String, String>>,
    queue: Mutex<Vec<Job>>,
    queue_filled: Condvar,
}

impl Database {
    fn submit(&self, job: Job) {
        let mut queue = self.queue.lock().unwrap();
        queue.push(job);
        if queue.len() == 1 {
            self.queue_filled.notify_one();
        }
    }

    fn wait_for_jobs(&self) -> Vec<Job> {
        let mut is_idle = self.queue.lock().unwrap().is_empty();
        // The race: a request submits a job now.
        let mut queue = self.queue.lock().unwrap();
        if *REPAIRED {
            is_idle = queue.is_empty();
        }
        if is_idle {
            queue = self.queue_filled.wait(queue).unwrap();
        }
        mem::take(&mut queue)
    }

    fn write_forever(&self) {
        loop {
            for Job { request, done } in self.wait_for_jobs() {
                let value = changed_value(&self.read(&request.path), &request);
                self.values.write().unwrap().insert(request.path, value);
                done.send(()).unwrap();
            }
        }
    }
}

impl Store for Database {
    fn read(&self, key: &str) -> String {
        let values = self.values.read().unwrap();
        values.get(key).cloned().unwrap_or_default()
    }

    fn change(&self, request: Request) {
        let (done, completion) = mpsc::channel();
        self.submit(Job { request, done });
        completion.recv().unwrap();
    }
}

fn main() -> io::Result<()> {
    let database = Arc::new(Database::default());
    let writer = Arc::clone(&database);
    thread::spawn(move || writer.write_forever());
    server::serve(&*database)
}
