//! The label with which set-ups for Antithesis exclude a service from faults.

use rashomon_nemesis::FaultKind;

use super::yaml::Entry;

const LABEL: &str = "com.antithesis.exclude_from_faults";

/// The faults that may hit a service; `None` if it does not have the label.
pub(super) fn allowed_faults(service: &Entry<'_>) -> Option<Vec<FaultKind>> {
    let label = find_label(service)?;
    let text = label.string().unwrap_or_default();
    let value = text.strip_prefix(LABEL).unwrap_or(&text).trim_start_matches('=');
    let mut allowed = FaultKind::ALL.to_vec();
    for word in value.split(',').map(str::trim) {
        match kinds_of(word) {
            Some(excluded) => allowed.retain(|kind| !excluded.contains(kind)),
            None => label.notice(format!("{word:?} is ignored: use network, kill, pause or stop")),
        }
    }
    Some(allowed)
}

/// Only marks this label as read, so that the others are still listed as ignored.
fn find_label<'a>(service: &Entry<'a>) -> Option<Entry<'a>> {
    let labels = service.peek("labels").value;
    let Some(list) = labels.as_sequence() else {
        return labels.get(LABEL).map(|_| service.get("labels").get(LABEL));
    };
    let is_label = |text: &str| text.split('=').next() == Some(LABEL);
    let index = list.iter().position(|item| item.as_str().is_some_and(is_label))?;
    service.get("labels").item(index)
}

fn kinds_of(word: &str) -> Option<&'static [FaultKind]> {
    use FaultKind::{Disk, Hold, Kill, Membership, Packet, Partition, Pause, Power, Stop, Upgrade, Wipe};
    Some(match word {
        "network" => &[Partition, Packet],
        // The others also end the server, or may make it exit.
        "kill" => &[Kill, Power, Disk, Wipe, Membership],
        "pause" => &[Pause, Hold],
        "stop" => &[Stop, Upgrade],
        _ => return None,
    })
}
