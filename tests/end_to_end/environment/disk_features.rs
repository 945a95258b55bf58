//! Punched holes, extended attributes and `O_TMPFILE`.

use super::can_simulate_python;
use crate::faults::scheduled;
use crate::rashomon::has_fuse;
use crate::virtual_time::server_with;

#[test]
fn holes_attributes_and_linked_temporary_files_only_survive_with_a_sync() {
    if !can_simulate_python() || !has_fuse() {
        return;
    }
    let (_folder, server) = server_with(include_str!("disk_features.py"));
    let power_loss = (2.0, 0.2, "power:unsynced", "target = 'all'");
    let run = scheduled(&format!("{server} --simulate --clients 2 --rate 30 --time-limit 3s"), &[power_loss]);
    let log = run.read("nodes/n1/node.log");
    for line in [
        "changed unsynced a__de___ {'user.new': b'2'} linked",
        "found synced a__de___ {'user.new': b'2'} linked",
        "found unsynced abcdef {'user.old': b'1'} False",
    ] {
        assert!(log.contains(line), "{line}: {log}");
    }
}
