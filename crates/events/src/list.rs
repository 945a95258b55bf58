//! All events of a run.

use serde::{Deserialize, Serialize};

use crate::{Event, Roles};

/// The events of a run.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Events {
    /// In order of time. Those of the supervisor are also in order if they have the same time.
    pub list: Vec<Event>,
    /// For the names of nodes.
    pub roles: Roles,
    /// Whether messages and files were recorded, which needs virtual time.
    pub has_details: bool,
    /// One sentence for each limit that has left out events, each with a line break.
    pub omissions: String,
}

impl Events {
    /// Merges events from another source into the list.
    pub fn add(&mut self, events: impl IntoIterator<Item = Event>) {
        self.list.extend(events);
        self.list.sort_by_key(|event| event.time);
    }
}
