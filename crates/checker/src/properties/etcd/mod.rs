//! Reports of etcd's robustness tests, and histories of the workload `watch`.
//!
//! Each response has a revision, and each change of the store creates the next one. So the order of the requests is
//! known. The check compares this order with real time, replays it, and compares each response and each watch with the
//! store at its revision. Only revisions that were created by failed requests need a search.

mod compaction;
mod known_changes;
mod leases;
mod recorded;
mod replay;
mod store;
mod watches;

use std::collections::BTreeMap;

use rashomon_history::etcd::{Exchange, Request, Revision};
use rashomon_history::{Operation, Outcome};

use super::report::PropertyReport;
use super::run::{Halt, Inconclusive, Run};
use crate::operation::CheckError;
use crate::options::Options;
use crate::recorded::access::completed;
use crate::report::{AnomalyKind, UnknownReason};
pub(crate) use recorded::exchanges_of;
use store::{Completed, Mismatch};
use watches::Stream;

/// What has recorded the exchanges.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum EtcdSource {
    /// etcd's tests. Their leases may expire.
    Report,
    /// The workload `watch`. Only its own requests end leases and remove events.
    Workload,
}

/// Checks a report or a history. `exchanges` has the details of each operation.
pub(crate) fn check_etcd<'a>(
    operations: &'a [Operation],
    exchanges: &'a [Exchange],
    source: EtcdSource,
    options: &Options,
) -> Result<PropertyReport, CheckError> {
    let exchanges = &exchanges[..exchanges.len().min(operations.len())];
    let expiries = if source == EtcdSource::Report { leases::expiries(exchanges) } else { Vec::new() };
    let mut run = Run::new(operations, options)?;
    let inconclusive = match check(&mut run, exchanges, source, &expiries) {
        Ok(inconclusive) => inconclusive,
        Err(Halt::Budget(stopped)) => Some(stopped.into()),
        Err(_) => Some(UnknownReason::TimeBudget),
    };
    Ok(run.finish("etcd", inconclusive))
}

fn check<'a>(
    run: &mut Run<'a>,
    exchanges: &'a [Exchange],
    source: EtcdSource,
    expiries: &'a [(u32, Request)],
) -> Result<Inconclusive, Halt> {
    let mut requests = Vec::new();
    let mut watches = Vec::new();
    for (position, exchange) in (0..).zip(exchanges) {
        match exchange {
            // The revisions of these two requests are not linearizable.
            Exchange::Request(request, _) if matches!(request.r#type.as_str(), "compact" | "defragment") => {}
            Exchange::Request(request, Some(response)) if response.revision > 0 => {
                run.push(&mut requests, Completed { position, request, response })?;
            }
            Exchange::Request(..) => {}
            Exchange::Watches(opened) => {
                for watch in opened {
                    run.step()?;
                    let stream = Stream::new(run, position, watch);
                    run.push(&mut watches, stream)?;
                }
            }
        }
    }
    run.count("response", requests.len() as u64);
    run.count("watch-event", watches.iter().map(|stream| stream.events().count() as u64).sum());
    check_real_time(run, &requests)?;
    check_unique_revisions(run, &requests)?;
    let compactions = compaction::all(run, exchanges)?;
    compaction::check(run, exchanges, &compactions, &requests)?;
    leases::check(run, exchanges, &requests)?;
    if source == EtcdSource::Workload {
        compaction::check_watches(run, &compactions, &watches)?;
        leases::check_rejections(run, exchanges)?;
    }
    // If members disagree about the revisions, all further violations would follow from that.
    if [AnomalyKind::OldRevision, AnomalyKind::ReusedRevision].iter().any(|kind| run.counted(kind.name()) > 0) {
        return Ok(None);
    }
    known_changes::check(run, &requests, &mut watches)?;
    if run.counted(AnomalyKind::WatchWrongEvent.name()) > 0 {
        return Ok(None);
    }
    let inconclusive = replay::check(run, exchanges, &requests, &watches, expiries)?;
    Ok(inconclusive.or_else(|| requests.is_empty().then(|| UnknownReason::nothing("no request succeeded"))))
}

/// All requests with their positions, whatever their outcome.
fn requests(exchanges: &[Exchange]) -> impl Iterator<Item = (u32, &Request)> {
    (0..).zip(exchanges).filter_map(|(position, exchange)| match exchange {
        Exchange::Request(request, _) => Some((position, request)),
        Exchange::Watches(_) => None,
    })
}

/// Whether a request had succeeded or was rejected before another one began.
fn precedes(run: &Run<'_>, earlier: u32, later: u32) -> bool {
    let earlier = run.operation(earlier);
    let has_ended = earlier.complete_index.is_some_and(|end| end < run.operation(later).invoke_index);
    has_ended && !matches!(earlier.outcome, Outcome::Info(_))
}

fn check_unique_revisions(run: &mut Run<'_>, requests: &[Completed<'_>]) -> Result<(), Halt> {
    let mut writers = BTreeMap::new();
    for write in requests.iter().filter(|request| request.is_write()) {
        run.step()?;
        let revision = write.response.revision;
        let writer = writers.insert(revision, write.position);
        // The comparison with real time reports writes that are not concurrent.
        if writer.is_some_and(|other| !precedes(run, other, write.position)) {
            let description = format!("Two writes both created revision {revision}");
            Mismatch { writer, ..Mismatch::new(AnomalyKind::ReusedRevision, write.position, description) }.report(run);
        }
    }
    Ok(())
}

/// A request has at least the revision of each response before it, and a write has a larger one.
fn check_real_time(run: &mut Run<'_>, requests: &[Completed<'_>]) -> Result<(), Halt> {
    let mut ends: Vec<(u64, Revision, u32)> = requests
        .iter()
        .map(|one| (completed(run.operation(one.position)), one.response.revision, one.position))
        .collect();
    ends.sort_unstable();
    let mut ends = ends.into_iter().peekable();
    let mut newest = (0, 0);
    for request in requests {
        run.step()?;
        let invoked = run.operation(request.position).invoke_index;
        while let Some((_, revision, position)) = ends.next_if(|(end, ..)| *end < invoked) {
            newest = newest.max((revision, position));
        }
        let (before, earlier) = newest;
        let revision = request.response.revision;
        if revision < before || revision == before && request.is_write() {
            let (kind, verb) = if request.is_write() {
                (AnomalyKind::ReusedRevision, "created")
            } else {
                (AnomalyKind::OldRevision, "returned")
            };
            let description = format!(
                "A request {verb} revision {revision}, but another one had returned revision {before} before it began"
            );
            Mismatch { writer: Some(earlier), ..Mismatch::new(kind, request.position, description) }.report(run);
        }
    }
    Ok(())
}
