//! Checks linearizability by brute force.

use std::fmt::Debug;
use std::time::Duration;

use rashomon_checker::verify::{Verification, verify};
use rashomon_checker::{Algorithm, Checker, Kind, Model, ObjectKey, Operation, Report, SubHistory, Used, Verdict};

use crate::source::Source;

/// A model without its types: what uses it is compiled once, and not for each model.
pub(crate) trait AnyModel<C, R> {
    fn object_of<'a>(&self, operation: &'a Operation<C, R>) -> ObjectKey<'a>;
    /// Tries all orders of these operations on one object.
    fn has_order(&self, operations: &[&Operation<C, R>]) -> bool;
    fn text(&self, operation: &Operation<C, R>) -> String;
    /// The operations `kept`, weakened as the model requires; `None` if the model says that they prove nothing.
    fn part(&self, kept: Vec<Operation<C, R>>, dropped: &[Operation<C, R>]) -> Option<Vec<Operation<C, R>>>;
}

impl<M: Model> AnyModel<M::Call, M::Return> for M {
    fn object_of<'a>(&self, operation: &'a Operation<M::Call, M::Return>) -> ObjectKey<'a> {
        self.object(&operation.call)
    }

    fn has_order(&self, operations: &[&Operation<M::Call, M::Return>]) -> bool {
        try_all(self, &self.init(), operations)
    }

    fn text(&self, operation: &Operation<M::Call, M::Return>) -> String {
        self.describe(&operation.call, operation.returned.as_ref())
    }

    fn part(
        &self,
        kept: Vec<Operation<M::Call, M::Return>>,
        dropped: &[Operation<M::Call, M::Return>],
    ) -> Option<Vec<Operation<M::Call, M::Return>>> {
        match self.sub_history(&kept.iter().collect(), &dropped.iter().collect()) {
            SubHistory::Unchanged => Some(kept),
            SubHistory::Weakened(operations) => Some(operations.into_iter().flatten().collect()),
            SubHistory::Unsound => None,
        }
    }
}

/// Tries all orders of all operations, with every choice of those with an unknown outcome.
pub(crate) fn is_linearizable<C: Clone + Debug, R: Clone + Debug>(
    model: &dyn AnyModel<C, R>,
    history: &[Operation<C, R>],
) -> bool {
    let mut objects: Vec<ObjectKey<'_>> = history.iter().map(|operation| model.object_of(operation)).collect();
    objects.sort();
    objects.dedup();
    objects.into_iter().all(|object| {
        let own: Vec<_> = history.iter().filter(|operation| model.object_of(operation) == object).collect();
        model.has_order(&own)
    })
}

fn try_all<M: Model>(model: &M, state: &M::State, left: &[&Operation<M::Call, M::Return>]) -> bool {
    if left.iter().all(|operation| is_optional(operation)) {
        return true;
    }
    (0..left.len()).any(|first| {
        let operation = left[first];
        let too_late = left.iter().any(|other| !is_optional(other) && other.completed < operation.invoked);
        !too_late && {
            let rest: Vec<_> = [&left[..first], &left[first + 1..]].concat();
            model
                .step(state, &operation.call, operation.returned.as_ref())
                .is_some_and(|next| try_all(model, &next, &rest))
        }
    })
}

fn is_optional<C, R>(operation: &Operation<C, R>) -> bool {
    operation.returned.is_none() || operation.completed == u64::MAX
}

#[derive(Default, Debug)]
pub(crate) struct Tally {
    pub(crate) valid: usize,
    pub(crate) invalid: usize,
    pub(crate) fast: usize,
    pub(crate) largest_witness: usize,
    pub(crate) witnesses: usize,
    pub(crate) prefixes: usize,
    pub(crate) confirmed: usize,
}

impl Tally {
    /// Whether nearly all witnesses have a prefix. Some may have none, because the time for explanations is short if
    /// the machine is busy.
    pub(crate) fn has_prefixes(&self) -> bool {
        self.prefixes * 100 > self.witnesses * 95
    }
}

/// Compares random histories with brute force. `random` gets the number of the round.
pub(crate) fn compare_random<M: Model + Clone>(
    model: &M,
    seed: u64,
    rounds: usize,
    mut random: impl FnMut(&mut Source, usize) -> Vec<Operation<M::Call, M::Return>>,
) -> Tally {
    let mut tally = Tally::default();
    let mut source = Source::new(seed);
    for round in 0..rounds {
        compare(model, &random(&mut source, round), &mut tally);
    }
    eprintln!("{tally:?}");
    tally
}

/// Whether the search finds the history valid. The fast path must agree.
pub(crate) fn is_valid_by_both<M: Model + Clone>(model: &M, history: &[Operation<M::Call, M::Return>]) -> bool {
    let [by_search, by_fast_path] = [Algorithm::Search, Algorithm::Auto].map(|algorithm| {
        Checker::new(model.clone()).algorithm(algorithm).check(history).expect("a sound history").verdict.is_valid()
    });
    assert_eq!(by_fast_path, by_search, "{history:#?}");
    by_search
}

/// Checks the history with every algorithm, and compares the reports with brute force.
pub(crate) fn compare<M: Model + Clone>(model: &M, history: &[Operation<M::Call, M::Return>], tally: &mut Tally) {
    let check = |algorithm| {
        let report = Checker::new(model.clone()).algorithm(algorithm).check(history).expect("a sound history");
        let verification = verify(model, history, &report.verdict, Duration::MAX);
        assert_eq!(verification, Some(Verification::Verified), "{report:#?} of {history:#?}");
        report
    };
    compare_reports(model, history, &check, tally);
}

fn compare_reports<C: Clone + Debug, R: Clone + Debug>(
    model: &dyn AnyModel<C, R>,
    history: &[Operation<C, R>],
    check: &dyn Fn(Algorithm) -> Report,
    tally: &mut Tally,
) {
    let expected = is_linearizable(model, history);
    for algorithm in [Algorithm::Search, Algorithm::Auto] {
        let report = check(algorithm);
        match &report.verdict {
            Verdict::Valid { .. } => assert!(expected, "{algorithm:?} says valid: {history:#?}"),
            Verdict::Invalid(_) => assert!(!expected, "{algorithm:?} says invalid: {history:#?}\n{report:#?}"),
            Verdict::Unknown { .. } => panic!("without a limit there must be a verdict: {report:#?}"),
        }
        verify_witness(model, history, &report);
        verify_prefix(model, history, &report);
        if algorithm == Algorithm::Auto && report.algorithm == Used::Fast {
            tally.fast += 1;
        }
        if let Some(witness) = report.verdict.witness() {
            tally.largest_witness = tally.largest_witness.max(witness.operations.len());
            tally.prefixes += usize::from(witness.prefix.is_some());
            tally.confirmed += usize::from(witness.is_confirmed);
            tally.witnesses += 1;
        }
    }
    if expected { tally.valid += 1 } else { tally.invalid += 1 }
}

/// Verifies that a witness is a contradiction by itself, and that it shows the first violation in time. It must contain
/// the operation that completed the violation, and rely only on what was known about the other operations at that
/// completion.
fn verify_witness<C: Clone + Debug, R: Clone + Debug>(
    model: &dyn AnyModel<C, R>,
    history: &[Operation<C, R>],
    report: &Report,
) {
    let Some(witness) = report.verdict.witness() else { return };
    let positions: Vec<usize> = witness.operations.iter().map(|operation| operation.position).collect();
    let is_contradiction_alone = |positions: &[usize]| {
        let alone: Vec<_> = positions.iter().map(|position| history[*position].clone()).collect();
        !is_linearizable(model, &alone)
    };
    assert!(is_contradiction_alone(&positions), "linearizable alone: {witness:#?} of {history:#?}");
    let is_shown_in = |view: View| {
        let is_contradiction = |positions: &[usize]| {
            is_contradiction_alone(positions)
                && part_of(model, history, positions, view).is_some_and(|part| !is_linearizable(model, &part))
        };
        let may_be_larger =
            report.statistics.operations >= 8 || !witness.is_minimal || report.algorithm == Used::Search;
        let is_needed = |index: usize| {
            let rest = [&positions[..index], &positions[index + 1..]].concat();
            view.stuck() == Some(positions[index]) || !is_contradiction(&rest)
        };
        is_contradiction(&positions) && (may_be_larger || (0..positions.len()).all(is_needed))
    };
    let views = match &witness.prefix {
        None => vec![View::Whole],
        Some(prefix) => {
            let stuck = prefix.stuck;
            assert!(positions.contains(&stuck), "{stuck} is missing: {witness:#?} of {history:#?}");
            vec![View::Then { stuck }, View::WithHindsight { stuck }]
        }
    };
    // A wrong sum depends on all additions, but the witness names only a few. The verifier has added them up.
    let is_sum = matches!(witness.kind, Kind::WrongSum | Kind::LostWrite) && !witness.is_minimal;
    assert!(is_sum || views.into_iter().any(is_shown_in), "not the first: {witness:#?} of {history:#?}");
    for operation in &witness.operations {
        let known = &history[operation.position];
        if known.returned.is_some() {
            let text = model.text(known);
            assert!(operation.text.contains(&text), "{witness:#?}");
        }
    }
    assert!(!witness.explanation.contains("  "), "{}", witness.explanation);
}

/// Verifies that the longest legal prefix is legal, and that it is not legal with the operation that completed next.
fn verify_prefix<C: Clone + Debug, R: Clone + Debug>(
    model: &dyn AnyModel<C, R>,
    history: &[Operation<C, R>],
    report: &Report,
) {
    let Some(prefix) = report.verdict.witness().and_then(|witness| witness.prefix.as_ref()) else { return };
    let object = model.object_of(&history[prefix.stuck]);
    let own = |position: &usize| model.object_of(&history[*position]) == object;
    let mut indices: Vec<usize> = (0..history.len()).filter(own).collect();
    indices.sort_by_cached_key(|position| history[*position].invoked);
    let completion = |index: usize| (history[indices[index]].completed, index);
    let came_back = |index: &usize| !is_optional(&history[indices[*index]]);
    let mut by_completion: Vec<usize> = (0..indices.len()).filter(came_back).collect();
    by_completion.sort_by_cached_key(|index| completion(*index));
    let legal_with = |count: usize| {
        let part: Vec<_> = by_completion[..count].iter().map(|index| completion(*index)).collect();
        let now = part.last().map_or(0, |last| last.0);
        let known = indices.iter().enumerate().filter(|(_, position)| history[**position].invoked <= now);
        let known = known.map(|(index, position)| match history[*position].clone() {
            operation if part.contains(&completion(index)) => operation,
            open => Operation::unknown(open.process, open.call, open.invoked),
        });
        is_linearizable(model, &known.collect::<Vec<_>>())
    };
    let next = by_completion.get(prefix.operations).map(|index| indices[*index]);
    assert_eq!(next, Some(prefix.stuck), "{prefix:#?} of {history:#?}");
    let until = prefix.operations.checked_sub(1).map(|last| indices[by_completion[last]]);
    assert_eq!(until, prefix.until, "{prefix:#?} of {history:#?}");
    assert!(legal_with(prefix.operations), "not legal: {prefix:#?} of {history:#?}");
    assert!(!legal_with(prefix.operations + 1), "longer ones are legal: {prefix:#?} of {history:#?}");
}

/// What is known about the operations of a witness, and about all others.
#[derive(Clone, Copy)]
enum View {
    /// Everything that was recorded.
    Whole,
    /// What was known when the operation at `stuck` completed.
    Then { stuck: usize },
    /// For the operations of the witness the same as in `Then`, for all others everything.
    WithHindsight { stuck: usize },
}

impl View {
    fn stuck(self) -> Option<usize> {
        match self {
            Self::Whole => None,
            Self::Then { stuck } | Self::WithHindsight { stuck } => Some(stuck),
        }
    }
}

/// The operations at these positions, weakened as the model requires; `None` if the model says that they prove nothing.
fn part_of<C: Clone + Debug, R: Clone + Debug>(
    model: &dyn AnyModel<C, R>,
    history: &[Operation<C, R>],
    positions: &[usize],
    view: View,
) -> Option<Vec<Operation<C, R>>> {
    let Some(stuck) = view.stuck() else { return sub_history(model, history, positions) };
    let object = model.object_of(&history[stuck]);
    let mut own: Vec<usize> =
        (0..history.len()).filter(|position| model.object_of(&history[*position]) == object).collect();
    own.sort_by_cached_key(|position| history[*position].invoked);
    let completion_of = |index: usize| (history[own[index]].completed, index);
    let last = own.iter().position(|position| *position == stuck).map(completion_of)?;
    let known = |index: usize| match history[own[index]].clone() {
        operation if completion_of(index) <= last => operation,
        open => Operation::unknown(open.process, open.call, open.invoked),
    };
    let is_kept = |index: &usize| positions.contains(&own[*index]);
    let kept: Vec<_> = (0..own.len()).filter(is_kept).map(known).collect();
    let others = (0..own.len()).filter(|index| !is_kept(index));
    let dropped: Vec<_> = if matches!(view, View::WithHindsight { .. }) {
        others.map(|index| history[own[index]].clone()).collect()
    } else {
        others.filter(|index| history[own[*index]].invoked <= last.0).map(known).collect()
    };
    model.part(kept, &dropped)
}

/// The operations at these positions, weakened as the model requires; `None` if the model says that they prove nothing.
pub(crate) fn sub_history<C: Clone + Debug, R: Clone + Debug>(
    model: &dyn AnyModel<C, R>,
    history: &[Operation<C, R>],
    positions: &[usize],
) -> Option<Vec<Operation<C, R>>> {
    let object = model.object_of(&history[*positions.first()?]);
    let own = |position: &usize| model.object_of(&history[*position]) == object;
    let dropped: Vec<usize> = (0..history.len()).filter(own).filter(|position| !positions.contains(position)).collect();
    let kept: Vec<_> = positions.iter().map(|position| history[*position].clone()).collect();
    let dropped: Vec<_> = dropped.into_iter().map(|position| history[position].clone()).collect();
    model.part(kept, &dropped)
}
