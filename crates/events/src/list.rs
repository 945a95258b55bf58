//! All events of a run, and their file.

use std::io::{self, Read, Write};

use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use serde::{Deserialize, Serialize};

use crate::{Event, Roles};

/// The file has no names of fields, so the number must increase with each change of the types.
const HEADER: &[u8] = b"rashomon events 1\n";
/// Files may come from others.
const MAX_FILE_BYTES: u64 = 1 << 29;
const MAX_FILE_EVENTS: usize = 1 << 22;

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

    /// The compressed form for a file.
    ///
    /// # Errors
    /// None in practice: it only writes to memory.
    pub fn to_bytes(&self) -> io::Result<Vec<u8>> {
        let mut packed = GzEncoder::new(Vec::new(), Compression::fast());
        packed.write_all(HEADER)?;
        packed.write_all(&postcard::to_stdvec(self).map_err(io::Error::other)?)?;
        packed.finish()
    }

    /// Reads the result of [`Self::to_bytes`].
    ///
    /// # Errors
    /// The file is damaged, too large, or of another version.
    pub fn read(file: impl Read) -> io::Result<Self> {
        let mut bytes = Vec::new();
        GzDecoder::new(file).take(MAX_FILE_BYTES).read_to_end(&mut bytes)?;
        let body = bytes.strip_prefix(HEADER).ok_or_else(|| io::Error::other("it is of another version"))?;
        // The body begins with the length of the list. An event is far larger in memory than in the file.
        let is_small = postcard::from_bytes(body).is_ok_and(|events: usize| events <= MAX_FILE_EVENTS);
        let events = is_small.then(|| postcard::from_bytes(body).ok()).flatten();
        events.ok_or_else(|| io::Error::other("it is damaged, or too large"))
    }
}

#[cfg(test)]
mod tests {
    use rashomon_core::{NodeId, Time};

    use super::*;
    use crate::{Action, Content, Loss};

    #[test]
    fn a_file_has_the_same_events_unless_it_is_damaged() {
        let lost = Loss::Bytes { offset: 7, content: Content::whole(b"\0\xffa") };
        let action = Action::Loss { path: "log".into(), lost };
        let events = Events { list: vec![Event { time: Time(5), node: Some(NodeId(1)), action }], ..Events::default() };
        let bytes = events.to_bytes().unwrap();
        assert_eq!(Events::read(bytes.as_slice()).unwrap(), events);
        for len in 0..bytes.len() {
            assert!(Events::read(&bytes[..len]).is_err(), "{len}");
        }
    }
}
