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
        match property_of(word) {
            Some(is_excluded) => allowed.retain(|kind| !is_excluded(*kind)),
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

fn property_of(word: &str) -> Option<fn(FaultKind) -> bool> {
    Some(match word {
        "network" => |kind| kind.affects_network() || kind.fails_calls(),
        // The others may make the server exit.
        "kill" => |kind| kind.kills_nodes() || kind.disturbs_disks() || kind.changes_members(),
        "pause" => |kind| kind.pauses_nodes() || kind.holds_threads(),
        "stop" => FaultKind::shuts_down_nodes,
        _ => return None,
    })
}
