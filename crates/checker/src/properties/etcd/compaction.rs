//! Which revisions can be read. A compaction at revision 5 removes those below 5, and creates no revision, so only real
//! time orders it.

use rashomon_history::Outcome;
use rashomon_history::etcd::{Exchange, Request, Revision};

use super::store::{Completed, Mismatch};
use super::watches::{Stream, describe_event};
use crate::properties::run::{Halt, Run};
use crate::report::AnomalyKind;

/// Parts of etcd's errors.
const COMPACTED: &str = "has been compacted";
const FUTURE: &str = "is a future revision";

/// A compaction that has taken effect, or may have.
pub(super) struct Compaction {
    position: u32,
    revision: Revision,
}

pub(super) fn all(run: &mut Run<'_>, exchanges: &[Exchange]) -> Result<Vec<Compaction>, Halt> {
    let mut compactions = Vec::new();
    for (position, request) in super::requests(exchanges) {
        if let Some(compact) = &request.compact
            && !matches!(run.operation(position).outcome, Outcome::Fail(_))
        {
            run.push(&mut compactions, Compaction { position, revision: compact.revision })?;
        }
    }
    Ok(compactions)
}

/// Reports watches that were canceled, or lack a previous value, although no compaction explains that.
pub(super) fn check_watches(run: &mut Run<'_>, compactions: &[Compaction], watches: &[Stream<'_>]) -> Result<(), Halt> {
    for watch in watches {
        run.step()?;
        if let Some(mismatch) = mismatch_of_watch(run, watch, compactions) {
            mismatch.report(run);
        }
    }
    Ok(())
}

fn mismatch_of_watch<'a>(run: &Run<'_>, stream: &Stream<'a>, compactions: &[Compaction]) -> Option<Mismatch<'a>> {
    let request = &stream.watch.request;
    let mut next_revision = request.revision;
    for message in &stream.watch.responses {
        let receiver = message.received_by?;
        let may_be_gone = |revision: Revision| {
            compactions.iter().any(|it| it.revision > revision && !super::precedes(run, receiver, it.position))
        };
        for event in &message.events {
            next_revision = event.revision.saturating_add(1);
            let lacks_previous = request.with_previous && !event.is_create && event.prev_value.is_none();
            if lacks_previous && !may_be_gone(event.revision.saturating_sub(1)) {
                let what =
                    format!("reported {} without the previous value, which was not compacted", describe_event(event));
                return Some(stream.wrong_message(AnomalyKind::WatchMissingPrevious, message, &what));
            }
        }
        if message.compact_revision > 0 && !may_be_gone(next_revision) {
            let what = format!("was canceled as compacted, but all revisions from {next_revision} on still existed");
            return Some(stream.wrong_message(AnomalyKind::WatchWronglyCanceled, message, &what));
        }
    }
    None
}

/// Reports reads and compactions that were rejected although their revision existed, or succeeded although it was gone.
pub(super) fn check(
    run: &mut Run<'_>,
    exchanges: &[Exchange],
    compactions: &[Compaction],
    responses: &[Completed<'_>],
) -> Result<(), Halt> {
    for (position, request) in super::requests(exchanges) {
        run.step()?;
        if let Some(mismatch) = mismatch(run, position, request, compactions, responses) {
            mismatch.report(run);
        }
    }
    Ok(())
}

fn mismatch(
    run: &Run<'_>,
    position: u32,
    request: &Request,
    compactions: &[Compaction],
    responses: &[Completed<'_>],
) -> Option<Mismatch<'static>> {
    // A revision can still be read after its compaction, but not be compacted again.
    let (name, revision, rejected_from) = match (&request.range, &request.compact) {
        (Some(range), _) => ("read", range.revision, range.revision.saturating_add(1)),
        (_, Some(compact)) => ("compaction", compact.revision, compact.revision),
        (None, None) => return None,
    };
    let mut obstacles = compactions.iter().filter(|compaction| compaction.revision >= rejected_from);
    let precedes = |earlier, later| super::precedes(run, earlier, later);
    let (writer, problem) = match &run.operation(position).outcome {
        Outcome::Ok(_) if revision > 0 => {
            let earlier = obstacles.find(|compaction| precedes(compaction.position, position))?;
            let problem = format!("succeeded, but a compaction at revision {} had completed", earlier.revision);
            (Some(earlier.position), problem)
        }
        Outcome::Fail(error) if error.contains(COMPACTED) => {
            if obstacles.any(|compaction| !precedes(position, compaction.position)) {
                return None;
            }
            (None, "was rejected as compacted, but no compaction that had begun by then explains that".to_owned())
        }
        Outcome::Fail(error) if error.contains(FUTURE) => {
            let mut newer = responses.iter().filter(|one| one.response.revision >= revision);
            let earlier = newer.find(|one| precedes(one.position, position))?;
            let reached = earlier.response.revision;
            (Some(earlier.position), format!("was rejected as too new, but the store had reached revision {reached}"))
        }
        _ => return None,
    };
    let description = format!("A {name} at revision {revision} {problem}");
    Some(Mismatch { writer, ..Mismatch::new(AnomalyKind::WrongResponse, position, description) })
}
