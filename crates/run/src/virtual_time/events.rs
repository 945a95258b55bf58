//! Prepares the events of the supervisor for users.

use rashomon_command::{Secrets, masked};
use rashomon_events::{Action, Event, Events, FileChange};
use rashomon_supervisor::HeldThread;

use super::{RUN_FOLDER, holds};

/// Masks secrets, shortens paths, and adds the holds.
pub(super) fn prepared(mut events: Events, held: &[HeldThread]) -> Events {
    for event in &mut events.list {
        if let Some(content) = event.content_mut() {
            Secrets::of_process().mask_part(&mut content.start);
        }
        shorten_paths(event);
    }
    events.add(held.iter().map(holds::event));
    events
}

/// Paths in the folder of the node become relative to its data folder.
fn shorten_paths(event: &mut Event) {
    let Some(node) = event.node else { return };
    let shorten = |path: &mut String| {
        let short = match path.strip_prefix(&format!("{RUN_FOLDER}/nodes/{node}/")) {
            Some("data") => ".".into(),
            Some(own) => own.strip_prefix("data/").map_or_else(|| format!("../{own}"), Into::into),
            None => path.clone(),
        };
        *path = masked(&short).into();
    };
    match &mut event.action {
        Action::File(call) => {
            shorten(&mut call.path);
            if let FileChange::Rename { to } = &mut call.change {
                shorten(to);
            }
        }
        Action::Loss { path, .. } => shorten(path),
        Action::Start { text } | Action::Exit { text, .. } => *text = masked(text).into(),
        _ => {}
    }
}
