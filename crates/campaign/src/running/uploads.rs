//! Copies finished runs to the store, while the next runs go on.

use std::path::Path;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::{self, JoinHandle};

use anyhow::Result;
use rashomon_run::process::ChildRuns;

use crate::CampaignRun;
use crate::store::Store;

/// How many runs are copied at the same time. If the machine dies, the store lacks at most this many.
const THREADS: usize = 8;

pub(super) struct Uploads {
    queue: SyncSender<CampaignRun>,
    threads: Vec<JoinHandle<Result<()>>>,
}

impl Uploads {
    /// `folder` is that of the campaign. An error stops its `children`.
    pub(super) fn start(store: &Store, folder: &Path, children: &ChildRuns) -> Self {
        let (queue, runs) = sync_channel(0);
        let runs = Arc::new(Mutex::new(runs));
        let mut threads = Vec::new();
        for _ in 0..THREADS {
            let runs = Arc::clone(&runs);
            let store = store.clone();
            let folder = folder.to_owned();
            let children = children.clone();
            threads.push(thread::spawn(move || {
                let next = || runs.lock().unwrap_or_else(PoisonError::into_inner).recv();
                while let Ok(run) = next() {
                    store.add(&folder, &run).inspect_err(|_| children.stop())?;
                }
                Ok(())
            }));
        }
        Self { queue, threads }
    }

    /// Waits until a thread is free.
    pub(super) fn add(&self, run: CampaignRun) {
        // If all threads have failed, `finish` reports that.
        let _ = self.queue.send(run);
    }

    /// Waits for all threads, and returns the first error.
    pub(super) fn finish(self) -> Result<()> {
        drop(self.queue);
        let mut result = Ok(());
        for thread in self.threads {
            result = result.and(thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)));
        }
        result
    }
}
