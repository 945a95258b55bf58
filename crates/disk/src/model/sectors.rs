//! What is left of one sector that was being written when the power failed.

use rashomon_core::Rng;

/// The chance that the sector has only its old bytes.
const LOST_PERCENT: u32 = 50;
/// If sectors can tear: the chance that one does.
const TORN_PERCENT: u32 = 50;
/// The share of the tears that have one border between old and new bytes. The others mix changed fields.
const SINGLE_CUT_PERCENT: u32 = 40;
/// Changed bytes that are closer than this count as one field. A new number often shares some bytes with the old one.
const MIN_FIELD_GAP: usize = 8;

/// Each byte of the result is the old or the new one. Both sectors have the same length, and differ.
pub(super) fn surviving_sector(old: &[u8], new: &[u8], can_tear: bool, rng: &mut Rng) -> Vec<u8> {
    if !can_tear || !rng.chance(TORN_PERCENT) {
        return if rng.chance(LOST_PERCENT) { old } else { new }.to_vec();
    }
    let changed = Vec::from_iter((0..old.len()).filter(|index| old[*index] != new[*index]));
    let parts = if rng.chance(SINGLE_CUT_PERCENT) {
        let (before, after) = changed.split_at(rng.below(changed.len()));
        vec![if rng.chance(50) { before } else { after }]
    } else {
        let fields = changed.chunk_by(|earlier, later| later - earlier < MIN_FIELD_GAP);
        fields.filter(|_| rng.chance(LOST_PERCENT)).collect()
    };
    let mut sector = new.to_vec();
    for &index in parts.into_iter().flatten() {
        sector[index] = old[index];
    }
    sector
}
