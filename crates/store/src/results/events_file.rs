//! The file with the events of a run. It leaves out those of the history, which has its own file.

use std::io::ErrorKind;
use std::path::Path;

use anyhow::{Context, Result};
use rashomon_events::Events;

use super::{RunFolder, no_links, write_bytes};

pub(super) const EVENTS_FILE: &str = "events.gz";

impl RunFolder {
    /// The secrets in the events must be masked already.
    pub fn write_events(&self, events: &Events) -> Result<()> {
        write_bytes(&self.path.join(EVENTS_FILE), &events.to_bytes()?)
    }
}

/// The events in the folder of a run, whose path must have no links. A run without real servers has none.
pub fn read_events(run: &Path) -> Result<Events> {
    let path = run.join(EVENTS_FILE);
    match no_links::open_file(&path).and_then(Events::read) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(Events::default()),
        events => {
            events.with_context(|| format!("reading {} (`rashomon replay` records the events again)", path.display()))
        }
    }
}
