//! Places for holds in machine code, and how another run or build finds them again.

use std::ops::Range;

use rashomon_binary::{CodeMap, Site};
use rashomon_control::RunHash;
use rashomon_core::{HoldPlace, HoldSites};

pub(super) fn sites_of(map: &CodeMap, kind: HoldSites) -> &[Site] {
    match kind {
        HoldSites::Function => &map.functions,
        HoldSites::Lock => &map.locks,
        HoldSites::Block => &map.blocks,
        HoldSites::Call | HoldSites::File | HoldSites::Clock => &[],
    }
}

/// The name of the function and the index of the site in it; `None` in a stripped file.
pub(super) fn locate(map: &CodeMap, kind: HoldSites, site: Site) -> Option<(&str, u32)> {
    let started = &map.functions[..map.functions.partition_point(|entry| entry.offset <= site.offset)];
    let earlier = sites_in(sites_of(map, kind), &(started.last()?.offset..site.offset));
    Some((map.function_name(site)?, earlier.len() as u32))
}

/// The sites that a place stands for. Several functions may have the same name.
pub(super) fn sites_at(map: &CodeMap, kind: HoldSites, place: &HoldPlace) -> Vec<Site> {
    let all = sites_of(map, kind);
    match place {
        HoldPlace::Function { name, index } => {
            let hash = name.strip_prefix('#').and_then(|digits| digits.parse().ok());
            let has_name = |other: &str| hash.map_or(other == name, |hash: u32| name_hash(other) == hash);
            let mut found = Vec::new();
            for (_, offsets) in map.function_ranges().filter(|(other, _)| has_name(other)) {
                let sites = sites_in(all, &offsets);
                match index {
                    // If an edit has shortened a function, its last site is the nearest one.
                    Some(index) => found.extend(sites.get(*index as usize).or(sites.last())),
                    None => found.extend(sites),
                }
            }
            found
        }
        HoldPlace::Offset(offset) => {
            let offset = u64::from(*offset);
            sites_in(all, &(offset..offset + 1)).to_vec()
        }
        HoldPlace::Call(_) => Vec::new(),
    }
}

/// Regression tests store it, so it must not change.
pub(super) fn name_hash(name: &str) -> u32 {
    RunHash(0).with(name.as_bytes()).0 as u32
}

fn sites_in<'a>(sites: &'a [Site], offsets: &Range<u64>) -> &'a [Site] {
    let index = |offset| sites.partition_point(|site| site.offset < offset);
    sites.get(index(offsets.start)..index(offsets.end)).unwrap_or_default()
}
