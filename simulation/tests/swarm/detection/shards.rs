//! Tests of the bugs of the sharded store.

use rashomon_systems::shards::{Bug, Shards};

use super::fits_promises as fits;

found_within! { Shards;
    sh01: SH01 in 20 from 3;
    sh02: SH02 in 20 from 1;
    sh03: SH03 in 20 from 2;
    sh04: SH04 in 20 from 1;
    sh05: SH05 in 200 from 54;
    sh06: SH06 in 200 from 1;
    sh07: SH07 in 20 from 2;
    sh08: SH08 in 20 from 4;
    sh09: SH09 in 50 from 13;
    sh10: SH10 in 20 from 1;
    sh12: SH12 in 50 from 1;
    sh13: SH13 in 50 from 1;
    sh14: SH14 in 20 from 3;
}

#[test]
fn every_planted_bug_has_its_test() {
    for bug in Bug::ALL {
        assert!(TESTED.contains(&bug), "{bug}");
    }
}
