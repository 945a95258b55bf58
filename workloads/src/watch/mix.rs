//! How often a run does what. Each seed leaves some features out, because one may hide the bugs of another: frequent
//! compactions end the watches that lag, for example.

use rashomon_core::Rng;

/// What a client does next.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Action {
    Read,
    ReadOld,
    Watch,
    Receive,
    Put,
    Delete,
    Txn,
    Lease,
    Compact,
}

/// The weights among which a run chooses for each action.
type Weights = [(Action, &'static [usize])];

const READS: &Weights =
    &[(Action::Read, &[2, 8]), (Action::ReadOld, &[0, 2, 6]), (Action::Watch, &[1, 3, 6]), (Action::Receive, &[12])];
const WRITES: &Weights = &[
    (Action::Put, &[8, 20]),
    (Action::Delete, &[0, 4, 12]),
    (Action::Txn, &[0, 4, 12]),
    (Action::Lease, &[0, 4, 10]),
    (Action::Compact, &[0, 1, 2, 4]),
];

pub(super) struct Mix {
    /// Each action occurs as often as its weight says.
    pub(super) reads: Vec<Action>,
    pub(super) writes: Vec<Action>,
    pub(super) keys: usize,
    /// The share of the streams that their client does not read for a long time.
    pub(super) slow_percent: u32,
    /// The share of the streams with hundreds of watches, as a proxy has them.
    pub(super) crowded_percent: u32,
    /// The share of the watches with periodic progress notices, and of the streams that request one.
    pub(super) progress_percent: u32,
}

impl Mix {
    pub(super) fn random(rng: &mut Rng) -> Self {
        Self {
            reads: weighted(READS, rng),
            writes: weighted(WRITES, rng),
            keys: rng.pick(&[3, 6, 12]),
            slow_percent: rng.pick(&[0, 10, 40]),
            crowded_percent: rng.pick(&[0, 0, 20]),
            progress_percent: rng.pick(&[0, 30, 80]),
        }
    }
}

fn weighted(weights: &Weights, rng: &mut Rng) -> Vec<Action> {
    weights.iter().flat_map(|(action, weights)| std::iter::repeat_n(*action, rng.pick(weights))).collect()
}
