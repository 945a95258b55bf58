//! Checks a history of transactions and returns a verdict.

use std::time::{Duration, Instant};

use super::certificate::TransactionCertificate;
use super::component::Component;
use super::consistency::Consistency;
use super::describe::Describer;
use super::direct::find_direct;
use super::exact::problem::Known;
use super::exact::{Core, core, decide, memory_bytes, serial, with_sources};
use super::explain::Explainer;
use super::facts::Facts;
use super::findings::{Finding, Findings};
use super::graph::lists::add_lists;
use super::graph::orders::{add_processes, add_realtime};
use super::graph::registers::Registers;
use super::graph::timed::Timed;
use super::graph::{Components, Edges, Graph, components};
use super::history::{ElementId, KeyKind, NONE, TransactionHistory, TransactionOutcome, TxnId};
use super::kind::{AnomalyKind, Order};
use super::repeated::{open_value, settle};
use super::report::{AnomalyCount, TransactionProven, TransactionReport, TransactionStatistics, Unsearched};
use super::search::search;
use super::versions::Versions;
use super::within::find_within;
use crate::budget::{Stopped, Watch};
use crate::operation::OperationFormatter;
use crate::report::{UnknownReason, Verdict};

/// Options for checking transactions.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TransactionOptions {
    /// The consistency level that the history must satisfy.
    pub consistency: Consistency,
    /// The time limit of the check (wall time); `None` for no limit.
    pub time_budget: Option<Duration>,
    /// The memory limit of the check in bytes, without the history itself; `None` for no limit.
    pub memory_budget_bytes: Option<usize>,
    /// Whether the value that a transaction writes to a register comes after the value that it read from the register
    /// before, in the order of the register's values. This holds for read committed and stronger levels.
    pub writes_follow_reads: bool,
}

impl Default for TransactionOptions {
    fn default() -> Self {
        Self {
            consistency: Consistency::default(),
            time_budget: None,
            memory_budget_bytes: None,
            writes_follow_reads: true,
        }
    }
}

/// Checks a history of transactions.
#[must_use]
pub fn check(history: &TransactionHistory, options: &TransactionOptions) -> TransactionReport {
    check_with_formatter(history, options, None)
}

pub(super) fn check_with_formatter(
    history: &TransactionHistory,
    options: &TransactionOptions,
    formatter: Option<&dyn OperationFormatter>,
) -> TransactionReport {
    let report = check_once(history, options, formatter);
    match report.verdict {
        Verdict::Unknown { reason: UnknownReason::ValueNotUnique { .. }, .. } => {
            settle(history, report, options, formatter)
        }
        _ => report,
    }
}

/// Checks a history without resolving repeated values: it does not decide which of several writes of the same value a
/// read returned.
pub(super) fn check_once(
    history: &TransactionHistory,
    options: &TransactionOptions,
    formatter: Option<&dyn OperationFormatter>,
) -> TransactionReport {
    let started = Instant::now();
    let deadline = options.time_budget.and_then(|budget| started.checked_add(budget));
    let check = Check {
        history,
        options,
        watch: Watch::until(deadline),
        findings: Findings::default(),
        statistics: TransactionStatistics {
            transactions: history.len(),
            keys: history.keys.len(),
            ..Default::default()
        },
        stopped: None,
        unsearched: Unsearched { components: 0, transactions: 0, kinds: Vec::new() },
    };
    check.run(started, formatter)
}

struct Check<'a> {
    history: &'a TransactionHistory,
    options: &'a TransactionOptions,
    watch: Watch,
    findings: Findings,
    statistics: TransactionStatistics,
    /// The first budget that ran out, and what was proven by then.
    stopped: Option<(UnknownReason, TransactionProven)>,
    unsearched: Unsearched,
}

impl Check<'_> {
    fn run(mut self, started: Instant, formatter: Option<&dyn OperationFormatter>) -> TransactionReport {
        let history = self.history;
        let facts = Facts::new(history);
        let versions = Versions::new(history, &facts, self.options.consistency);
        find_direct(history, &facts, &versions, &mut self.findings);
        find_within(history, &facts, &versions, &mut self.findings);
        let outcomes = |wanted| history.transactions.iter().filter(move |one| one.outcome == wanted).count();
        self.statistics.committed = outcomes(TransactionOutcome::Committed);
        self.statistics.unknown = outcomes(TransactionOutcome::Unknown);
        self.statistics.unknown_observed =
            history.ids().filter(|id| facts.takes_effect(*id)).count() - self.statistics.committed;
        let consistency = self.options.consistency;
        let known = Known { history, facts: &facts, versions: &versions };
        let mut registers = None;
        let mut certificate = None;
        if self.has_memory() {
            let impossible = self.findings.forbidden(consistency);
            let mut graph = self.dependencies(known, &mut registers).ok();
            certificate = match impossible {
                Some(ids) => Some(TransactionCertificate::Reads(
                    ids.iter().map(|id| history.transaction(*id).position).collect(),
                )),
                None => self.certify(known, registers.as_ref(), &mut graph),
            };
            if let Some(TransactionCertificate::Order(_)) = certificate {
                // Anomalies that the level allows are worth reporting, but not worth a long search.
                self.watch = self.watch.within(Duration::from_millis(300));
            }
            self.name_cycles(graph);
        }
        let core = self.core(known, certificate.as_ref());
        let verdict = self.verdict(certificate.as_ref(), open_value(history, &facts, consistency));
        self.statistics.check_seconds = started.elapsed().as_secs_f64();
        let describer = Describer { history, formatter };
        let facts = &facts;
        let versions = &versions;
        let registers = registers.as_ref();
        let explainer = Explainer { history, facts, versions, registers, describer };
        let unexplained = core.iter().map(|core| explainer.contradiction(core));
        let named = self.findings.listed().map(|finding| explainer.explain(finding, consistency));
        let anomalies = unexplained.chain(named).collect();
        self.statistics.explain_seconds = started.elapsed().as_secs_f64() - self.statistics.check_seconds;
        let broken = core.as_ref().map_or(&[][..], |core| &core.broken);
        let (ruled_out, also_ruled_out) = Consistency::ruled_out(&self.findings.kinds(), broken);
        let unnamed = core.iter().map(|_| AnomalyCount { kind: AnomalyKind::NoOrder, count: 1 });
        TransactionReport {
            certificate: certificate.filter(|_| !matches!(verdict, Verdict::Unknown { .. })),
            verdict,
            consistency,
            anomalies,
            counts: unnamed.chain(self.findings.counts()).collect(),
            ruled_out,
            also_ruled_out,
            unsearched: (self.unsearched.components > 0).then_some(self.unsearched),
            statistics: self.statistics,
        }
    }

    /// Records the first budget that ran out.
    fn stop(&mut self, reason: UnknownReason, proven: TransactionProven) {
        self.stopped.get_or_insert((reason, proven));
    }

    fn has_memory(&mut self) -> bool {
        let history = self.history;
        let consistency = self.options.consistency;
        let known = Facts::memory_bytes(history) + Versions::memory_bytes(history);
        let needed = known + memory_bytes(history, consistency).max(graph_bytes(history, consistency.order()));
        let is_enough = self.options.memory_budget_bytes.is_none_or(|budget| needed <= budget);
        self.statistics.peak_memory_bytes = if is_enough { needed } else { known };
        if !is_enough {
            let reason = UnknownReason::NeedsMemory { needed_bytes: needed };
            self.stop(reason, TransactionProven::EveryReadAlone);
        }
        is_enough
    }

    /// Proves that the history satisfies the level, or that it does not, if the time is sufficient.
    fn certify(
        &mut self,
        known: Known<'_>,
        registers: Option<&Registers>,
        graph: &mut Option<(Graph, Components)>,
    ) -> Option<TransactionCertificate> {
        let history = self.history;
        let consistency = self.options.consistency;
        let position = |id: &TxnId| history.transaction(*id).position;
        let ids: Vec<TxnId> = history.ids().filter(|id| known.facts.takes_effect(*id)).collect();
        if let Some((_, components)) = graph
            && self.findings.is_empty()
            && components.count as usize == components.by_node.len()
            && registers.is_some_and(Registers::is_complete)
        {
            let mut order = vec![NONE; components.by_node.len()];
            ids.iter()
                .for_each(|id| order[components.by_node.len() - 1 - components.by_node[id.index()] as usize] = id.0);
            let order = order.into_iter().filter(|id| *id != NONE).map(|id| position(&TxnId(id)));
            return Some(serial(order, consistency));
        }
        if consistency.implies(Consistency::RepeatableRead) {
            self.name_cycles(graph.take());
            if let Some(ids) = self.findings.forbidden(consistency) {
                let certificate = decide(known, &with_sources(known, ids), consistency, &mut self.watch).ok();
                if let Some(TransactionCertificate::Contradiction(_)) = certificate {
                    return certificate;
                }
            }
        }
        if let Some(order) = self.serial_order(known, &ids) {
            return Some(order);
        }
        match decide(known, &ids, consistency, &mut self.watch) {
            Ok(certificate) => Some(certificate),
            Err(_) => {
                self.stop(UnknownReason::TimeBudget, TransactionProven::EveryReadAlone);
                None
            }
        }
    }

    /// Looks for a serial order of the transactions. Such an order also satisfies every weaker level, and is often
    /// found sooner.
    fn serial_order(&self, known: Known<'_>, ids: &[TxnId]) -> Option<TransactionCertificate> {
        let serializable = match self.options.consistency.order() {
            Order::Data => Consistency::Serializable,
            Order::Process => Consistency::StrongSessionSerializable,
            Order::Realtime => Consistency::StrictSerializable,
        };
        if self.options.consistency.implies(Consistency::RepeatableRead) || !self.findings.is_empty() {
            return None;
        }
        let mut watch = self.watch.share(2).share(2).share(2);
        match decide(known, ids, serializable, &mut watch) {
            Ok(TransactionCertificate::Order(order)) => {
                Some(serial(order.iter().map(|event| event.position), self.options.consistency))
            }
            Ok(_) | Err(_) => None,
        }
    }

    /// Searches for cycles of dependencies that have a name, within a share of the time.
    fn name_cycles(&mut self, graph: Option<(Graph, Components)>) {
        if let Some((graph, components)) = graph {
            self.search_components(&graph, &components, self.options.consistency.order());
        }
    }

    /// The transactions that contradict each other, if no named anomaly explains the violation.
    fn core(&self, known: Known<'_>, certificate: Option<&TransactionCertificate>) -> Option<Core> {
        const EXPLAINING: Duration = Duration::from_secs(1);
        let consistency = self.options.consistency;
        match certificate {
            Some(TransactionCertificate::Contradiction(steps)) if self.findings.forbidden(consistency).is_none() => {
                let mut watch = Watch::until(Instant::now().checked_add(EXPLAINING));
                Some(core(known, consistency, steps, &mut watch))
            }
            _ => None,
        }
    }

    fn verdict(
        &self,
        certificate: Option<&TransactionCertificate>,
        open: Option<ElementId>,
    ) -> Verdict<TransactionProven, (), ()> {
        match (certificate, &self.stopped) {
            (Some(TransactionCertificate::Order(_)), _) => match open {
                None => Verdict::VALID,
                Some(element) => {
                    let key = self.history.name(self.history.elements[element.index()].key).to_string();
                    let value = self.history.value(element).to_string();
                    let reason = UnknownReason::ValueNotUnique { key, value };
                    Verdict::unknown(reason, TransactionProven::CertainDependencies)
                }
            },
            (Some(_), _) => Verdict::INVALID,
            (None, Some((reason, proven))) => Verdict::unknown(reason.clone(), *proven),
            (None, None) => Verdict::unknown(UnknownReason::TimeBudget, TransactionProven::CertainDependencies),
        }
    }

    /// Builds the dependency graph from what the reads show directly.
    fn dependencies(
        &mut self,
        known: Known<'_>,
        registers: &mut Option<Registers>,
    ) -> Result<(Graph, Components), Stopped> {
        let Known { history, facts, versions } = known;
        let order = self.options.consistency.order();
        self.watch.check_limits()?;
        let mut edges = Edges::new(history.len());
        add_lists(history, facts, versions, &mut edges, &mut self.watch)?;
        let registers = registers.insert(Registers::new(history, facts, &mut self.watch)?);
        registers.add(facts, self.options.writes_follow_reads, &mut edges, &mut self.watch)?;
        if self.options.writes_follow_reads {
            for elements in registers.cyclic_versions(history.elements.len()) {
                let key = history.elements[elements[0].index()].key;
                self.findings.add(Finding::CyclicVersions { key, elements });
            }
        }
        match order {
            Order::Data => {}
            Order::Process => add_processes(history, facts, &mut edges),
            Order::Realtime => {
                if self.options.writes_follow_reads {
                    Timed { history, facts, registers }.add(&mut edges, &mut self.watch)?;
                }
                add_realtime(history, facts, &mut edges);
            }
        }
        self.watch.check_limits()?;
        self.statistics.edges = edges.len();
        let graph = edges.pack();
        self.watch.check_limits()?;
        let found = components(&graph, &mut self.watch)?;
        Ok((graph, found))
    }

    fn search_components(&mut self, graph: &Graph, found: &Components, order: Order) {
        let mut cyclic = found.cyclic();
        cyclic.sort_by_key(Vec::len);
        self.statistics.components = cyclic.len();
        let mut local = vec![NONE; if cyclic.is_empty() { 0 } else { graph.nodes() }];
        for (index, nodes) in cyclic.iter().enumerate() {
            let component = Component::new(self.history, graph, nodes, order, &mut local);
            let members = component.members.len();
            self.statistics.largest_component = self.statistics.largest_component.max(members);
            let mut watch = self.watch.share(cyclic.len() + 1 - index);
            let searched = search(&component, &mut watch);
            for cycle in searched.cycles {
                self.findings.add(Finding::Cycle(cycle));
            }
            if !searched.unsearched.is_empty() {
                self.unsearched.components += 1;
                self.unsearched.transactions += members;
                self.unsearched.kinds.extend(searched.unsearched);
                self.unsearched.kinds.sort_unstable();
                self.unsearched.kinds.dedup();
            }
        }
    }
}

/// An upper estimate of the memory that the dependency graph takes, in bytes.
fn graph_bytes(history: &TransactionHistory, order: Order) -> usize {
    let transactions = history.len();
    let steps = history.all_steps();
    let has_registers = history.keys.iter().any(|key| key.kind == KeyKind::Register);
    let ordered = match order {
        Order::Data => 0,
        Order::Process => transactions,
        Order::Realtime => transactions * 3,
    };
    let timed = if order == Order::Realtime && has_registers { steps } else { 0 };
    let points = if order == Order::Realtime { transactions } else { 0 } + timed;
    let registers = if has_registers { history.elements.len() * 8 + steps * 12 } else { 0 };
    let edges = steps * 2 + ordered + timed * 2;
    registers + edges * (Edges::BYTES_EACH + 5) + (transactions + points) * (Components::BYTES_EACH + 8)
}
