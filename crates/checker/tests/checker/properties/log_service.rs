//! A simulated log with transactions and a consumer group, which writes the history of its clients as Jepsen does.

use std::collections::BTreeMap;

use crate::source::Source;

const LOGS: usize = 3;
const CLIENTS: usize = 4;

#[derive(Clone, Copy, PartialEq, Debug)]
pub(super) enum Bug {
    LoseRecord,
    LoseTail,
    CommitInPart,
    AppendTwice,
    ReportWrongOffset,
    AppendIntoGap,
    InventRecord,
    ReturnAborted,
    ReturnOpen,
    SkipRecord,
    RepeatRecord,
    KeepPositionAfterAbort,
    ForgetPositionOnAssign,
}

#[derive(Clone, Copy, PartialEq)]
enum Status {
    Open,
    Committed,
    Aborted,
}

#[derive(Clone, Copy)]
struct Stored {
    value: u64,
    transaction: usize,
}

/// The next offset to read in each log.
type Positions = BTreeMap<usize, usize>;

struct Transaction {
    number: usize,
    /// The log and the value of each send; `None` for a poll.
    steps: Vec<Option<(usize, u64)>>,
    results: Vec<String>,
    positions_before: Positions,
    consumed: Positions,
    rebalanced: bool,
}

#[derive(Default)]
struct Client {
    process: usize,
    is_subscribed: bool,
    positions: Positions,
    transaction: Option<Transaction>,
}

struct Service<'s> {
    source: &'s mut Source,
    bug: Option<Bug>,
    /// Offsets without a record are gaps, like the markers of Kafka's transactions.
    logs: [Vec<Option<Stored>>; LOGS],
    statuses: Vec<Status>,
    /// Transactions whose clients gave up, and that are still open.
    abandoned: Vec<Transaction>,
    group: [usize; LOGS],
    next_value: u64,
    history: String,
}

/// The history of a random run in EDN. With `final_polls`, a new consumer reads everything at the end.
pub(super) fn simulate(source: &mut Source, bug: Option<Bug>, final_polls: bool) -> String {
    let subscribe_percent = *source.pick(&[0, 0, 50, 100]);
    let max_steps = *source.pick(&[1, 4, 4, 4]);
    let mut service = Service {
        source,
        bug,
        logs: Default::default(),
        statuses: Vec::new(),
        abandoned: Vec::new(),
        group: [0; LOGS],
        next_value: 0,
        history: String::new(),
    };
    let mut clients: Vec<Client> = (0..CLIENTS).map(|process| Client { process, ..Client::default() }).collect();
    for _ in 0..20 + service.source.below(250) {
        let client = &mut clients[service.source.below(CLIENTS as u64) as usize];
        match client.transaction.take() {
            Some(transaction) => service.advance(client, transaction),
            None if client.positions.is_empty() || service.source.percent(10) => {
                let subscribes = service.source.percent(subscribe_percent);
                service.assign(client, subscribes);
            }
            None if service.source.percent(3) => {
                service.event(client, "invoke", "crash", "nil");
                service.event(client, "info", "crash", "nil");
                // Some files keep the number of the process.
                *client = Client { process: client.process, ..Client::default() };
            }
            None => service.begin(client, max_steps),
        }
        if service.source.percent(20) {
            service.decide_abandoned();
        }
    }
    // Their operations never complete.
    service.abandoned.extend(clients.into_iter().filter_map(|client| client.transaction));
    while !service.abandoned.is_empty() {
        service.decide_abandoned();
    }
    if final_polls {
        service.read_everything();
    }
    service.history
}

fn invoked(step: &Option<(usize, u64)>) -> String {
    step.map_or("[:poll]".into(), |(log, value)| format!("[:send {log} {value}]"))
}

impl Service<'_> {
    fn has(&mut self, bug: Bug) -> bool {
        self.bug == Some(bug) && self.source.percent(40)
    }

    fn event(&mut self, client: &Client, kind: &str, f: &str, rest: &str) {
        self.history += &format!("{{:process {} :type :{kind} :f :{f} :value {rest}}}\n", client.process);
    }

    fn some_logs(&mut self) -> Vec<usize> {
        let certain = self.source.below(LOGS as u64) as usize;
        (0..LOGS).filter(|log| *log == certain || self.source.percent(60)).collect()
    }

    fn assign(&mut self, client: &mut Client, subscribes: bool) {
        let logs = self.some_logs();
        let seeks = !subscribes && self.source.percent(20);
        let f = if subscribes { "subscribe" } else { "assign" };
        let value = format!("{logs:?} :seek-to-beginning? {seeks}");
        self.event(client, "invoke", f, &value);
        if self.source.percent(10) {
            return self.event(client, "fail", f, &value);
        }
        self.event(client, "ok", f, &value);
        let keeps = !subscribes && !client.is_subscribed && self.bug != Some(Bug::ForgetPositionOnAssign);
        let start = |log: usize| match client.positions.get(&log) {
            _ if seeks => 0,
            Some(position) if keeps => *position,
            _ => self.group[log],
        };
        client.positions = logs.into_iter().map(|log| (log, start(log))).collect();
        client.is_subscribed = subscribes;
    }

    fn rebalance(&mut self, client: &mut Client) -> bool {
        let rebalances = client.is_subscribed && self.source.percent(15);
        if rebalances {
            client.positions = self.some_logs().into_iter().map(|log| (log, self.group[log])).collect();
        }
        rebalances
    }

    fn begin(&mut self, client: &mut Client, max_steps: u64) {
        self.rebalance(client);
        let mut steps = Vec::new();
        for _ in 0..=self.source.below(max_steps) {
            self.next_value += 1;
            steps.push(self.source.percent(50).then(|| (self.source.below(LOGS as u64) as usize, self.next_value)));
        }
        self.event(client, "invoke", "txn", &format!("[{}]", steps.iter().map(invoked).collect::<String>()));
        client.transaction = Some(Transaction {
            number: self.statuses.len(),
            steps,
            results: Vec::new(),
            positions_before: client.positions.clone(),
            consumed: Positions::new(),
            rebalanced: false,
        });
        self.statuses.push(Status::Open);
    }

    fn advance(&mut self, client: &mut Client, mut transaction: Transaction) {
        let result = match transaction.steps.get(transaction.results.len()) {
            None => return self.complete(client, transaction),
            Some(_) if self.source.percent(4) => return self.complete(client, transaction),
            Some(&Some((log, value))) => self.send(log, Stored { value, transaction: transaction.number }),
            Some(None) => {
                transaction.rebalanced |= self.rebalance(client);
                self.poll(&mut client.positions, &mut transaction.consumed, 4)
            }
        };
        transaction.results.push(result);
        client.transaction = Some(transaction);
    }

    fn send(&mut self, log: usize, stored: Stored) -> String {
        while self.source.percent(25) {
            self.logs[log].push(None);
        }
        let mut offset = self.logs[log].len();
        self.logs[log].push(None);
        if self.has(Bug::AppendIntoGap) {
            offset = self.logs[log].iter().position(Option::is_none).unwrap();
        }
        let value = if self.has(Bug::InventRecord) { stored.value + 10_000 } else { stored.value };
        self.logs[log][offset] = (!self.has(Bug::LoseRecord)).then_some(Stored { value, ..stored });
        if self.has(Bug::AppendTwice) {
            self.logs[log].push(Some(stored));
        }
        offset += usize::from(self.has(Bug::ReportWrongOffset));
        let offset = if self.source.percent(10) { "nil".into() } else { offset.to_string() };
        format!("[:send {log} [{offset} {}]]", stored.value)
    }

    /// Reads fewer than `limit` offsets of each log, or all if it is 0. Stops at the first open transaction.
    fn poll(&mut self, positions: &mut Positions, consumed: &mut Positions, limit: u64) -> String {
        let mut result = String::new();
        for (&log, position) in positions {
            let mut records = String::new();
            for _ in 0..if limit == 0 { u64::MAX } else { self.source.below(limit) } {
                let Some(&stored) = self.logs[log].get(*position) else { break };
                let is_returned = match stored.map(|stored| self.statuses[stored.transaction]) {
                    Some(Status::Open) if self.bug == Some(Bug::ReturnOpen) => true,
                    Some(Status::Open) => break,
                    Some(Status::Committed) => !self.has(Bug::SkipRecord),
                    Some(Status::Aborted) => self.has(Bug::ReturnAborted),
                    None => false,
                };
                if let Some(Stored { value, .. }) = stored.filter(|_| is_returned) {
                    records += &format!("[{position} {value}]");
                    consumed.insert(log, *position + 1);
                }
                *position += usize::from(!self.has(Bug::RepeatRecord));
            }
            if !records.is_empty() || self.source.percent(50) {
                result += &format!("{log} [{records}] ");
            }
        }
        format!("[:poll {{{result}}}]")
    }

    fn complete(&mut self, client: &mut Client, transaction: Transaction) {
        let is_complete = transaction.results.len() == transaction.steps.len();
        let kind = match self.source.below(10) {
            0..7 if is_complete => "ok",
            number if number % 2 == 0 => "fail",
            _ => "info",
        };
        // A client that gives up may not report what it has received.
        let shown = if kind == "ok" || self.source.percent(70) { transaction.results.len() } else { 0 };
        let rest: String = transaction.steps[shown..].iter().map(invoked).collect();
        let rebalanced = if transaction.rebalanced { "{:keys [0 1]} {:keys [2]}" } else { "" };
        let value = format!("[{}{rest}] :rebalance-log [{rebalanced}]", transaction.results[..shown].concat());
        self.event(client, kind, "txn", &value);
        match kind {
            "ok" => self.commit(&transaction),
            "fail" => {
                self.statuses[transaction.number] = Status::Aborted;
                if self.bug != Some(Bug::KeepPositionAfterAbort) {
                    client.positions = transaction.positions_before;
                }
            }
            _ => {
                self.abandoned.push(transaction);
                *client = Client { process: client.process + CLIENTS, ..Client::default() };
            }
        }
    }

    fn commit(&mut self, transaction: &Transaction) {
        self.statuses[transaction.number] = Status::Committed;
        transaction.consumed.iter().for_each(|(log, position)| self.group[*log] = *position);
    }

    fn decide_abandoned(&mut self) {
        let Some(transaction) = self.abandoned.pop() else { return };
        if transaction.results.len() < transaction.steps.len() || self.source.percent(30) {
            self.statuses[transaction.number] = Status::Aborted;
            return;
        }
        self.commit(&transaction);
        if self.bug == Some(Bug::CommitInPart) {
            let is_own = |stored: &&mut Option<Stored>| stored.is_some_and(|one| one.transaction == transaction.number);
            self.logs.iter_mut().flatten().filter(is_own).skip(1).for_each(|stored| *stored = None);
        }
    }

    fn read_everything(&mut self) {
        if self.bug == Some(Bug::LoseTail) {
            self.logs.iter_mut().for_each(|log| log.truncate(log.len() / 2));
        }
        let client = Client { process: 1_000_000, ..Client::default() };
        for kind in ["invoke", "ok"] {
            self.event(&client, kind, "assign", "[0 1 2] :seek-to-beginning? true");
        }
        self.event(&client, "invoke", "poll", "[[:poll]] :final? true");
        let result = self.poll(&mut (0..LOGS).map(|log| (log, 0)).collect(), &mut Positions::new(), 0);
        self.event(&client, "ok", "poll", &format!("[{result}]"));
    }
}
