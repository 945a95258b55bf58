//! Where the programs of two runs first said something else.

use crate::{Action, Event, Events, readable};

/// So many bytes are shown on each side of the first one that differs.
const CONTEXT_BYTES: usize = 40;

impl Events {
    /// Three lines about the first message, write or log line with other bytes than in the original run. Other times don't count.
    #[must_use]
    pub fn first_difference(&self, original: &Self) -> Option<String> {
        let mut pairs = original.outputs().zip(self.outputs());
        let (before, now) = pairs.find(|(before, now)| (before.0.node, before.1) != (now.0.node, now.1))?;
        let same = before.1.iter().zip(now.1).take_while(|(one, other)| one == other).count();
        let shown =
            |bytes: &[u8]| bytes[same.saturating_sub(CONTEXT_BYTES)..bytes.len().min(same + CONTEXT_BYTES)].to_vec();
        let needs_exact_bytes = readable(&shown(before.1)) == readable(&shown(now.1));
        let describe = |(event, bytes): (&Event, &[u8])| {
            let action = if event.content().is_some() { event.headline(&self.roles) } else { "logged".into() };
            let text =
                if needs_exact_bytes { shown(bytes).escape_ascii().to_string() } else { readable(&shown(bytes)) };
            format!("{}, {} {action}: {text}", event.time, event.origin(&self.roles))
        };
        Some(format!(
            "the first output that differs, from byte {same} on:\n  before  {}\n  now     {}",
            describe(before),
            describe(now)
        ))
    }

    fn outputs(&self) -> impl Iterator<Item = (&Event, &[u8])> {
        self.list.iter().filter_map(|event| match &event.action {
            Action::Log { line, .. } => Some((event, line.as_bytes())),
            _ => Some((event, event.content()?.start.as_slice())),
        })
    }
}
