//! How clients behave: their roles, their timeouts, and the time between their calls.

use std::time::Duration;

use rashomon_core::Rng;

/// The role of a client. A client that writes to an isolated node waits for a whole deadline, and rarely observes the node's reads.
/// So some clients only read.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Role {
    /// Half reads, half writes.
    Mixed,
    /// Mostly writes.
    Writer,
    /// Only reads, if the workload allows it. With locks, it only keeps its session alive.
    Reader,
}

impl Role {
    /// The role of a client. Client `number` uses node `number mod nodes`. If a node has two clients, one of them only reads.
    #[must_use]
    pub fn of(number: usize, clients: usize, nodes: usize) -> Self {
        if (number / nodes) % 2 == 1 {
            Self::Reader
        } else if number + nodes < clients {
            Self::Writer
        } else {
            Self::Mixed
        }
    }

    /// How long a client waits for a response, if `max` is the maximum.
    ///
    /// Writers give up early. Otherwise all of them would wait for a leader that was just isolated, and nothing new would be written
    /// that its readers could miss. Readers wait longer, to observe late responses.
    #[must_use]
    pub fn timeout(self, max: Duration) -> Duration {
        match self {
            Self::Writer => max / 5,
            Self::Mixed | Self::Reader => max,
        }
    }

    /// The percentage of calls that read.
    #[must_use]
    pub fn reads_percent(self) -> u32 {
        match self {
            Self::Mixed => 50,
            Self::Writer => 15,
            Self::Reader => 100,
        }
    }
}

/// Random pauses between the calls of one client, uniformly distributed between zero and twice the mean. So clients don't send
/// their requests at the same time.
pub struct Pace {
    rng: Rng,
    mean_gap_us: u64,
}

impl Pace {
    /// The pace of one client if `clients` clients together send `rate` requests per second. A rate of 0 means no pauses.
    #[must_use]
    pub fn new(seed: u64, client: u64, clients: u64, rate: u64) -> Self {
        let mean_gap_us = (clients * 1_000_000).checked_div(rate).unwrap_or(0);
        Self { rng: Rng::stream(seed, &format!("pace of client {client}")), mean_gap_us }
    }

    /// The time from one call to the next in microseconds.
    pub fn next_gap_us(&mut self) -> u64 {
        self.rng.between(0, 2 * self.mean_gap_us)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nodes_with_two_clients_have_a_reader() {
        let roles = |clients, nodes| (0..clients).map(|number| Role::of(number, clients, nodes)).collect::<Vec<_>>();
        assert_eq!(roles(4, 2), [Role::Writer, Role::Writer, Role::Reader, Role::Reader]);
        assert_eq!(roles(3, 2), [Role::Writer, Role::Mixed, Role::Reader]);
        assert_eq!(roles(2, 5), [Role::Mixed, Role::Mixed]);
    }

    #[test]
    fn all_clients_together_have_the_requested_rate() {
        let total_us: u64 = (0..10)
            .map(|client| {
                let mut pace = Pace::new(1, client, 10, 500);
                (0..100).map(|_| pace.next_gap_us()).sum::<u64>()
            })
            .sum();
        let mean_us = total_us / 1000;
        assert!(
            (19_000..21_000).contains(&mean_us),
            "10 clients with 500 calls per second need pauses of 20 ms, not {mean_us} us"
        );
    }

    #[test]
    fn an_unlimited_rate_has_no_pauses() {
        assert_eq!(Pace::new(1, 0, 10, 0).next_gap_us(), 0);
    }
}
