//! The calls of all lock workloads. Each client follows the state of its session and its locks.

#[cfg(test)]
mod tests;

use rashomon_core::Rng;
use rashomon_history::{Call, ErrorCode, Key, Outcome, Value};

use super::LockWorkload;
use crate::keys::KeyRotation;
use crate::{Generator, Role};

/// The number of acquires before a lock is replaced. Each may add several elements to the set, which is read and written as a
/// whole.
const ACQUIRES_PER_LOCK: u32 = 60;
/// The maximum number of locks in use. The number is random, and fewer locks mean more contention.
const MAX_LOCKS: u64 = 3;

pub(super) struct LockGenerator {
    shared: Shared,
    clients: Vec<LockClient>,
}

/// What the calls of all clients are made from.
struct Shared {
    rng: Rng,
    workload: LockWorkload,
    locks: KeyRotation,
    last_element: i64,
    has_keep_alive: bool,
}

impl LockGenerator {
    pub(super) fn new(seed: u64, workload: LockWorkload) -> Self {
        let mut rng = Rng::stream(seed, "calls");
        let open_locks = usize::try_from(rng.between(1, MAX_LOCKS)).unwrap_or(1);
        let locks = KeyRotation::new(workload.key_prefix, open_locks, ACQUIRES_PER_LOCK);
        Self { shared: Shared { rng, workload, locks, last_element: 0, has_keep_alive: true }, clients: Vec::new() }
    }

    fn add_clients_up_to(&mut self, number: usize) {
        let known = self.clients.len();
        self.clients.extend((known..=number).map(|number| LockClient { number, sessions: 0, state: State::NoSession }));
    }
}

/// The set that a lock protects.
fn protected_by(lock: &Key) -> Key {
    let number = lock.as_str().trim_start_matches(|letter: char| !letter.is_ascii_digit());
    Key::from(format!("s{number}"))
}

impl Generator for LockGenerator {
    fn next_call(&mut self, client: usize, role: Role) -> Call {
        self.add_clients_up_to(client);
        // Only recorded renewals show that a session has expired early, and a client that waits for a lock sends none.
        if let (Role::Reader, State::Free { owner }) = (role, &self.clients[client].state)
            && self.shared.has_keep_alive
        {
            return Call::KeepAlive { owner: owner.clone() };
        }
        self.clients[client].next_call(&mut self.shared)
    }

    fn exclude(&mut self, type_name: &str) {
        self.shared.has_keep_alive &= type_name != "keep-alive";
    }

    fn observe(&mut self, client: usize, call: &Call, outcome: &Outcome) {
        self.add_clients_up_to(client);
        self.clients[client].observe(call, outcome, &self.shared.workload, &mut self.shared.rng);
    }

    fn final_reads(&self) -> Vec<Call> {
        let mut sets: Vec<Key> = self.shared.locks.all().map(|lock| protected_by(&lock)).collect();
        if self.shared.workload.max_work == 0 {
            sets.truncate(1);
        }
        sets.into_iter().map(|key| Call::Read { key }).collect()
    }

    fn limit_keys(&mut self, max: usize) {
        self.shared.locks.limit(max);
    }
}

/// Percentage of the calls.
const KEEP_ALIVE_PERCENT: u32 = 10;
/// The chance that a client abandons its session and its locks.
const ABANDON_PERCENT: u32 = 3;
const REENTER_PERCENT: u32 = 25;
/// Percentage of the acquires of a client that already holds a lock.
const ANOTHER_PERCENT: u32 = 50;
/// After an acquire with an unknown outcome, some clients release the lock, and the others wait until the lease expires.
const RELEASES_UNKNOWN_PERCENT: u32 = 50;

/// A client and what it knows about its session and lock.
struct LockClient {
    number: usize,
    sessions: u64,
    state: State,
}

enum State {
    /// The client has no valid session.
    NoSession,
    /// The client has a session, but no lock.
    Free {
        owner: Value,
    },
    Holds(Hold),
}

struct Hold {
    owner: Value,
    lock: Key,
    /// The permits of each acquire.
    permits: u32,
    /// The number of acquires that were not released.
    depth: u32,
    /// Another lock that the client also holds, without using it.
    second_lock: Option<Key>,
    work_left: u64,
    /// Whether the acquire was acknowledged.
    is_certain: bool,
}

/// The meaning of an error for the session and the lock.
enum Rejection {
    SessionOver,
    NotHeld,
    /// Neither is affected: the call may be repeated.
    Other,
}

impl Rejection {
    fn of(outcome: &Outcome) -> Self {
        match outcome.error_code() {
            Some(ErrorCode::SessionExpired | ErrorCode::UnknownSession) => Self::SessionOver,
            Some(ErrorCode::NotHeld | ErrorCode::StaleToken | ErrorCode::LeaseOver) => Self::NotHeld,
            _ => Self::Other,
        }
    }
}

impl LockClient {
    fn next_call(&mut self, shared: &mut Shared) -> Call {
        let Shared { rng, workload, locks, has_keep_alive, .. } = shared;
        if rng.chance(ABANDON_PERCENT) {
            self.state = State::NoSession;
        }
        match &mut self.state {
            State::NoSession => {
                self.sessions += 1;
                Call::OpenSession { owner: format!("c{}-{}", self.number, self.sessions).as_str().into() }
            }
            State::Free { owner } if *has_keep_alive && rng.chance(KEEP_ALIVE_PERCENT) => {
                Call::KeepAlive { owner: owner.clone() }
            }
            State::Free { owner } => {
                let permits = u32::try_from(rng.between(1, workload.max_permits.into())).unwrap_or(1);
                Call::Acquire { key: locks.choose(rng), owner: owner.clone(), permits }
            }
            State::Holds(hold) => hold.next_call(shared),
        }
    }

    fn observe(&mut self, call: &Call, outcome: &Outcome, workload: &LockWorkload, rng: &mut Rng) {
        let state = std::mem::replace(&mut self.state, State::NoSession);
        self.state = match (call, outcome) {
            (Call::OpenSession { owner }, Outcome::Ok(_)) => State::Free { owner: owner.clone() },
            (Call::KeepAlive { .. }, Outcome::Ok(_)) => state,
            (Call::OpenSession { .. } | Call::KeepAlive { .. }, Outcome::Info(_)) => State::NoSession,
            (Call::Acquire { key, owner, permits }, outcome) => {
                state.acquired((key, owner, *permits), outcome, workload, rng)
            }
            (Call::Release { key, .. }, Outcome::Ok(_)) => state.released(key),
            (Call::Release { .. }, Outcome::Info(_)) => State::NoSession,
            (_, Outcome::Fail(_)) => state.failed(call, &Rejection::of(outcome)),
            // The write may still take effect after a later one, so the client writes nothing more under this lock.
            (Call::Add { .. }, Outcome::Info(_)) => state.without_work(),
            (_, Outcome::Ok(_) | Outcome::Info(_)) => state,
        };
    }
}

impl Hold {
    fn next_call(&mut self, Shared { rng, workload, locks, last_element, has_keep_alive }: &mut Shared) -> Call {
        let owner = self.owner.clone();
        let lock = self.lock.clone();
        if *has_keep_alive && rng.chance(KEEP_ALIVE_PERCENT) {
            return Call::KeepAlive { owner };
        }
        if self.is_certain && self.depth < workload.max_holds && rng.chance(REENTER_PERCENT) {
            let another = workload.holds_another && self.second_lock.is_none() && rng.chance(ANOTHER_PERCENT);
            // A random lock may be the one that is already held.
            return Call::Acquire { key: if another { locks.choose(rng) } else { lock }, owner, permits: 1 };
        }
        if self.work_left == 0 {
            let key = self.second_lock.clone().unwrap_or(lock);
            return Call::Release { key, owner, permits: self.permits };
        }
        self.work_left -= 1;
        if rng.chance(workload.reads_percent) {
            return Call::Read { key: protected_by(&lock) };
        }
        *last_element += 1;
        Call::Add { key: protected_by(&lock), value: Value::Int(*last_element) }
    }
}

impl State {
    /// The state after an acquire.
    fn acquired(
        self,
        (key, owner, permits): (&Key, &Value, u32),
        outcome: &Outcome,
        workload: &LockWorkload,
        rng: &mut Rng,
    ) -> Self {
        let is_certain = match outcome {
            Outcome::Ok(_) => true,
            Outcome::Fail(_) if matches!(Rejection::of(outcome), Rejection::SessionOver) => return Self::NoSession,
            Outcome::Fail(_) => return self,
            Outcome::Info(_) if rng.chance(RELEASES_UNKNOWN_PERCENT) => false,
            Outcome::Info(_) => return Self::NoSession,
        };
        match self {
            Self::Holds(hold) => {
                let is_another = *key != hold.lock;
                Self::Holds(Hold {
                    depth: hold.depth + u32::from(!is_another),
                    second_lock: if is_another { Some(key.clone()) } else { hold.second_lock },
                    work_left: if is_certain { hold.work_left } else { 0 },
                    is_certain: hold.is_certain && is_certain,
                    ..hold
                })
            }
            Self::NoSession | Self::Free { .. } => Self::Holds(Hold {
                owner: owner.clone(),
                lock: key.clone(),
                permits,
                depth: 1,
                second_lock: None,
                work_left: if is_certain {
                    rng.between(u64::from(workload.max_work > 0), workload.max_work)
                } else {
                    0
                },
                is_certain,
            }),
        }
    }

    fn released(self, key: &Key) -> Self {
        match self {
            Self::Holds(hold) if hold.second_lock.as_ref() == Some(key) => {
                Self::Holds(Hold { second_lock: None, work_left: 0, ..hold })
            }
            Self::Holds(hold) if hold.depth > 1 => Self::Holds(Hold { depth: hold.depth - 1, work_left: 0, ..hold }),
            Self::Holds(hold) => Self::Free { owner: hold.owner },
            Self::NoSession | Self::Free { .. } => self,
        }
    }

    fn failed(self, call: &Call, rejection: &Rejection) -> Self {
        match (rejection, self) {
            (Rejection::SessionOver, _) => Self::NoSession,
            // The acquire with an unknown outcome may still take effect, and this session would never release the lock.
            (Rejection::NotHeld, Self::Holds(hold)) if matches!(call, Call::Release { .. }) && hold.is_certain => {
                Self::Free { owner: hold.owner }
            }
            (Rejection::NotHeld, Self::Holds(_)) if matches!(call, Call::Release { .. }) => Self::NoSession,
            // A client that lost its lock without noticing releases it, and the service must reject that.
            (Rejection::NotHeld, state) => state.without_work(),
            (Rejection::Other, state) => state,
        }
    }

    fn without_work(self) -> Self {
        match self {
            Self::Holds(hold) => Self::Holds(Hold { work_left: 0, ..hold }),
            Self::NoSession | Self::Free { .. } => self,
        }
    }
}
