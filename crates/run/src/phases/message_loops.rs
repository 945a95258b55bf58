//! Slows down nodes that exchange messages without end.
//!
//! Computing takes no virtual time, so such a livelock would use minutes of CPU time for each second of the run. Slow links don't
//! end the loop. But they also slow down a long catch-up, and very frequent heartbeats look like a loop. So they count as a delay
//! fault, which ends whenever a stall is suspected.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::convert::Infallible;
use std::time::Duration;

use anyhow::Result;
use rashomon_core::NodeId;
use rashomon_sandbox::{Links, VirtualLinks};
use rashomon_supervisor::MessageCounts;
use tokio::time::{Instant, sleep};

use super::Run;

const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// What a healthy cluster may send in each interval for each follower (heartbeats), and for each operation and follower.
const MESSAGES_PER_FOLLOWER: u64 = 25;
const MESSAGES_PER_OPERATION: u64 = 5;
/// Further messages add up. They are a loop beyond this number, plus some for each write that a node may have to catch up on.
const MAX_EXCESS: u64 = 500;
const EXCESS_PER_SUCCESS: u64 = 5;
/// A transfer in thousands of small steps is done after this many intervals at full speed.
const MIN_BUSY_INTERVALS: u32 = 8;
/// A loop that goes on is found again in the next interval.
const THROTTLE_TIME: Duration = Duration::from_secs(10);
/// Each message is delayed by this part of a failover, so that elections still work.
const LATENCIES_PER_FAILOVER: u32 = 20;
const MIN_LATENCY: Duration = Duration::from_millis(20);
const MAX_LATENCY: Duration = Duration::from_millis(100);
/// Each step of a catch-up has a new message. Its other messages, such as acknowledgements, may be the same each time.
const MAX_MESSAGES_PER_STEP: u64 = 20;
/// Heartbeats repeat themselves, too. So a suspected stall gets this many messages at full speed in any case.
const MIN_MESSAGES_AT_FULL_SPEED: u64 = 20_000;
/// The liveness monitor forgets recent errors when the throttle ends. It needs this time to notice the next ones.
const SYMPTOM_TIME: Duration = Duration::from_secs(5);

/// What rounds share with the task that looks for loops.
#[derive(Default)]
pub(super) struct MessageLoops {
    /// How often a loop was found.
    pub(super) count: Cell<u64>,
    pub(super) is_throttled: Cell<bool>,
    needs_full_speed: Cell<bool>,
    /// When requests last failed or hung, although no fault has been active since.
    pub(super) symptoms_at: Cell<Option<Instant>>,
    /// The messages before the stall that is suspected now.
    counts_before_stall: Cell<Option<MessageCounts>>,
    /// The median failover that the run has measured.
    pub(super) failover: Cell<Option<Duration>>,
}

impl MessageLoops {
    pub(super) async fn at_full_speed<T>(&self, work: impl Future<Output = T>) -> T {
        self.needs_full_speed.set(true);
        if self.is_throttled.get() {
            // By then the throttle has ended, and the delayed messages have arrived.
            sleep(POLL_INTERVAL + MAX_LATENCY).await;
        }
        let result = work.await;
        self.needs_full_speed.set(false);
        result
    }
}

/// The number of messages between some nodes. Only virtual time can count them.
pub(super) struct MessageCounter {
    network: VirtualLinks,
    links: Links,
    at_start: MessageCounts,
}

impl MessageCounter {
    /// `None` in real time, and for a single node.
    pub(super) fn start(nodes: &BTreeSet<NodeId>) -> Result<Option<Self>> {
        let Some(network) = VirtualLinks::current().filter(|_| nodes.len() > 1) else { return Ok(None) };
        let pairs = nodes.iter().flat_map(|from| nodes.iter().map(move |to| (*from, *to)));
        let links: Links = pairs.filter(|(from, to)| from != to).collect();
        let at_start = network.delivered_messages(&links)?;
        Ok(Some(Self { network, links, at_start }))
    }

    pub(super) fn read(&self) -> Result<u64> {
        Ok(self.counts()?.total - self.at_start.total)
    }

    fn counts(&self) -> Result<MessageCounts> {
        Ok(self.network.delivered_messages(&self.links)?)
    }
}

impl Run<'_> {
    /// Afterwards the links only stay slow if the verdict is certain.
    pub(super) async fn throttle_message_loops_during<T>(&self, faults: impl Future<Output = Result<T>>) -> Result<T> {
        let plan = self.plan;
        // In other runs, the nodes may be the tiers of an application, with any number of messages for each request.
        let has_quorum = !plan.rounds.is_empty() || (plan.system.info().majority_serves && !plan.runs_test_commands());
        let voters = if has_quorum { BTreeSet::from_iter(plan.voters()) } else { BTreeSet::new() };
        let Some(counter) = MessageCounter::start(&voters)? else { return faults.await };
        let mut faults = std::pin::pin!(faults);
        let result = tokio::select! {
            biased;
            result = &mut faults => result,
            // The faults must still end.
            Err(error) = self.find_loops(&counter, voters.len() as u64 - 1) => faults.await.and(Err(error)),
        };
        self.set_throttled(&counter, self.is_stalled.get())?;
        result
    }

    async fn find_loops(&self, counter: &MessageCounter, followers: u64) -> Result<Infallible> {
        let operations = || self.workload.counts.read().iter().sum::<u64>();
        let mut excess: u64 = 0;
        let mut busy_intervals = 0;
        loop {
            let messages_before = counter.read()?;
            let operations_before = operations();
            sleep(POLL_INTERVAL).await;
            let messages = counter.read()? - messages_before;
            let per_follower = MESSAGES_PER_FOLLOWER + (operations() - operations_before) * MESSAGES_PER_OPERATION;
            let expected = followers * per_follower;
            excess = (excess + messages).saturating_sub(expected);
            busy_intervals = if messages > expected { busy_intervals + 1 } else { 0 };

            let may_throttle = self.may_throttle(counter)?;
            let [successes, ..] = self.workload.counts.read();
            if busy_intervals >= MIN_BUSY_INTERVALS && excess > MAX_EXCESS + successes * EXCESS_PER_SUCCESS {
                self.message_loops.count.update(|count| count + 1);
                if may_throttle {
                    self.throttle(counter).await?;
                }
            }
        }
    }

    /// Slow links could cause a suspected stall, or excuse it. They only return once the nodes clearly go in circles.
    fn may_throttle(&self, counter: &MessageCounter) -> Result<bool> {
        let loops = &self.message_loops;
        if loops.needs_full_speed.get() {
            return Ok(false);
        }
        let has_symptoms = loops.symptoms_at.get().is_some_and(|time| time.elapsed() < SYMPTOM_TIME);
        let suspects_stall = has_symptoms || self.round_log.borrow().is_confirming_stall;
        if !suspects_stall || self.is_stalled.get() {
            loops.counts_before_stall.set(None);
            return Ok(true);
        }
        let now = counter.counts()?;
        let before = loops.counts_before_stall.get().unwrap_or(now);
        loops.counts_before_stall.set(Some(before));
        let messages = now.total - before.total;
        let shows_progress = (now.distinct - before.distinct) * MAX_MESSAGES_PER_STEP >= messages;
        Ok(messages >= MIN_MESSAGES_AT_FULL_SPEED && !shows_progress)
    }

    async fn throttle(&self, counter: &MessageCounter) -> Result<()> {
        let until = Instant::now() + THROTTLE_TIME;
        self.set_throttled(counter, true)?;
        while Instant::now() < until && self.may_throttle(counter)? {
            sleep(POLL_INTERVAL).await;
        }
        self.set_throttled(counter, false)
    }

    fn set_throttled(&self, MessageCounter { network, links, .. }: &MessageCounter, is_on: bool) -> Result<()> {
        let loops = &self.message_loops;
        loops.is_throttled.set(is_on);
        let latency = loops.failover.get().unwrap_or_default() / LATENCIES_PER_FAILOVER;
        let latency = if is_on { latency.clamp(MIN_LATENCY, MAX_LATENCY) } else { Duration::ZERO };
        Ok(network.throttle(links, latency)?)
    }
}
