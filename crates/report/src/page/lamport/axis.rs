//! Positions of times on a timeline.
//!
//! Operations take milliseconds, but may be seconds apart, and no linear scale shows both. So the axis is linear only between
//! two neighboring events, and [`Spacing`] limits the width of each gap. The order of events and all overlaps are exact; long
//! gaps are marked as shortened.

use rashomon_core::Time;

/// The limits of the gaps on an axis.
#[derive(Clone, Copy, Debug)]
pub(super) struct Spacing {
    /// The width of the shortest gap between two times.
    pub(super) min_gap_px: f64,
    /// The width of the longest gap.
    pub(super) max_gap_px: f64,
    /// The space before the first time.
    pub(super) before_px: f64,
    /// The space after the last time.
    pub(super) after_px: f64,
}

/// Maps times to positions.
pub(super) struct Axis {
    times: Vec<Time>,
    positions: Vec<f64>,
    broken: Vec<bool>,
    spacing: Spacing,
}

/// A gap that is much shorter than its duration.
pub(super) struct Break {
    pub(super) from: Time,
    pub(super) to: Time,
}

impl Axis {
    /// An axis for these times, with a length of about `length_px`.
    pub(super) fn new(mut times: Vec<Time>, length_px: f64, spacing: Spacing) -> Self {
        times.sort_unstable();
        times.dedup();
        let gaps: Vec<f64> = times.windows(2).map(|pair| seconds(pair[0], pair[1])).collect();
        let scale = scale(&gaps, length_px - spacing.before_px - spacing.after_px, spacing);
        let mut positions = Vec::with_capacity(times.len());
        let mut position = spacing.before_px;
        positions.push(position);
        for gap in &gaps {
            position += gap_px(*gap, scale, spacing);
            positions.push(position);
        }
        positions.truncate(times.len());
        let broken = gaps.iter().map(|gap| gap * scale > 1.5 * spacing.max_gap_px).collect();
        Self { times, positions, broken, spacing }
    }

    /// The position of a time. Times outside of the axis are at its edges.
    pub(super) fn position(&self, time: Time) -> f64 {
        match self.times.binary_search(&time) {
            Ok(position) => self.positions[position],
            Err(0) => 0.0,
            Err(position) if position == self.times.len() => self.length(),
            Err(position) => {
                let part =
                    seconds(self.times[position - 1], time) / seconds(self.times[position - 1], self.times[position]);
                self.positions[position - 1] + part * (self.positions[position] - self.positions[position - 1])
            }
        }
    }

    /// The length of the axis.
    pub(super) fn length(&self) -> f64 {
        self.positions.last().map_or(0.0, |last| last + self.spacing.after_px)
    }

    pub(super) fn breaks(&self) -> impl Iterator<Item = Break> {
        let pairs = self.times.windows(2).zip(&self.broken);
        pairs.filter(|(_, broken)| **broken).map(|(pair, _)| Break { from: pair[0], to: pair[1] })
    }

    /// The times to label, at least `distance_px` apart.
    pub(super) fn ticks(&self, distance_px: f64) -> Vec<Time> {
        let mut ticks = Vec::new();
        let mut free_from = 0.0;
        for (time, position) in self.times.iter().zip(&self.positions) {
            if *position >= free_from {
                ticks.push(*time);
                free_from = position + distance_px;
            }
        }
        ticks
    }
}

fn seconds(from: Time, to: Time) -> f64 {
    Time(to.0.saturating_sub(from.0)).as_secs_f64()
}

fn gap_px(gap_seconds: f64, scale: f64, spacing: Spacing) -> f64 {
    (gap_seconds * scale).clamp(spacing.min_gap_px, spacing.max_gap_px)
}

/// The pixels per second for which all gaps together have this length, if their limits allow it.
fn scale(gaps_seconds: &[f64], length_px: f64, spacing: Spacing) -> f64 {
    let mut low = 1.0_f64;
    let mut high = 1e12_f64;
    for _ in 0..80 {
        let middle = (low * high).sqrt();
        let length: f64 = gaps_seconds.iter().map(|gap| gap_px(*gap, middle, spacing)).sum();
        if length > length_px { high = middle } else { low = middle }
    }
    low
}

#[cfg(test)]
mod tests {
    use super::*;

    const SPACING: Spacing = Spacing { min_gap_px: 5.0, max_gap_px: 130.0, before_px: 14.0, after_px: 44.0 };

    fn axis(times: &[u64]) -> Axis {
        Axis::new(times.iter().copied().map(Time).collect(), 1000.0, SPACING)
    }

    #[test]
    fn the_order_is_visible_even_with_very_different_gaps() {
        let axis = axis(&[0, 1, 2, 1_000_000, 30_000_000_000, 30_000_000_001]);
        assert!(
            axis.positions.windows(2).all(|pair| pair[1] - pair[0] >= SPACING.min_gap_px - 1e-9),
            "{:?}",
            axis.positions
        );
        assert!(axis.length() <= 1001.0);
    }

    #[test]
    fn only_long_gaps_are_shortened() {
        let mut times: Vec<u64> = (0..20).map(|step| step * 1_000_000).collect();
        times.push(20_000_000_000);
        let axis = axis(&times);
        let breaks: Vec<Break> = axis.breaks().collect();
        assert_eq!(breaks.len(), 1);
        assert_eq!((breaks[0].from.0, breaks[0].to.0), (19_000_000, 20_000_000_000));
    }

    #[test]
    fn every_time_has_a_position() {
        let axis = axis(&[10, 20]);
        let middle = (axis.position(Time(10)) + axis.position(Time(20))) / 2.0;
        assert!((axis.position(Time(15)) - middle).abs() < 1e-9);
        assert_eq!(axis.position(Time(0)), 0.0);
        assert_eq!(axis.position(Time(99)), axis.length());
    }

    #[test]
    fn an_axis_may_have_one_time_or_none() {
        assert!(axis(&[5]).length() > 0.0);
        assert_eq!(axis(&[]).length(), 0.0);
    }
}
