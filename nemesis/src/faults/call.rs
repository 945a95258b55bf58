//! Single calls from one role to another fail, while all other traffic passes.

use std::fmt;
use std::num::NonZeroU16;
use std::ops::RangeInclusive;

use rashomon_core::{CallFailure, CallFault, NodeId, Rng, list_nodes};
use serde::{Deserialize, Serialize};

use crate::{
    ActiveFaults, Confirmation, Fault, FaultCommand, FaultInfo, FaultType, Impact, Labels, NodeGroup, NodeSelector,
    Parameter, Selector, Targets, Variant, VariantInfo,
};

pub(super) const INFO: FaultInfo = FaultInfo {
    name: "call",
    description: "fail single calls from one role to another; only with --simulate (not part of `all`)",
    impacts: &[Impact::FailsCalls],
    min_nodes: 2,
    needs_description: true,
    needs_virtual_time: true,
    is_opt_in: true,
    confirmation: Confirmation::Counter { counted: "calls failed", missing: "no such call was made" },
    explain: |parts| format!("a call failed ({})", parts.detail),
    labels: Labels {
        numbered: Some("call fault"),
        step: Some("call"),
        cause: Some("a failed call"),
        ..Labels::DEFAULT
    },
    colors: ["#b3541e", "#f09a63"],
    generator: |options, _| {
        NodeSelector::generator(options.nodes, |nodes, rng| random(nodes, CallFailure::LostReply, "", rng))
    },
    variants: &[
        variant(CallFailure::LostRequest, "the connection is reset, and the callee gets nothing"),
        variant(CallFailure::LostReply, "the callee handles the call, and the connection is reset"),
        variant(CallFailure::CutReply, "the connection is reset in the middle of the reply"),
        variant(CallFailure::Timeout, "the callee handles the call, and the caller hears nothing"),
        variant(CallFailure::Late, "the connection is reset, and the callee gets the request at the end of the fault"),
        variant(CallFailure::ErrorBefore, "an external role gets nothing, and returns a status such as 429 or 503"),
        variant(CallFailure::ErrorAfter, "an external role handles the call, and returns a status such as 500 or 504"),
    ],
    ..FaultInfo::DEFAULT
};

/// How many calls fail in a row. One is the easiest to read, but a retry loop only gives up after several.
const REPETITIONS: [u16; 6] = [1, 1, 1, 2, 3, 8];

/// Fails calls from and to these nodes.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Call {
    /// One end of a call must be among them.
    #[serde(flatten)]
    pub nodes: NodeSelector,
    /// Which calls, and how.
    #[serde(flatten)]
    pub fault: CallFault,
}

/// Some of the next calls at a site, written as `SITE`, `2@SITE` or `1-3@SITE`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CallSelector {
    /// See [`CallFault::site`].
    pub site: String,
    /// 1 is the next call.
    pub numbers: Option<RangeInclusive<NonZeroU16>>,
}

impl CallSelector {
    /// `None` if the numbers are wrong.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let Some((numbers, site)) = text.split_once('@') else {
            return Some(Self { site: text.into(), numbers: None });
        };
        let (first, last) = numbers.split_once('-').unwrap_or((numbers, numbers));
        let numbers = first.parse().ok()?..=last.parse().ok()?;
        (!numbers.is_empty()).then(|| Self { site: site.into(), numbers: Some(numbers) })
    }

    /// A random number of calls in a row, from the one with this number on.
    pub fn random_from(site: &str, first: NonZeroU16, rng: &mut Rng) -> Self {
        Self { site: site.into(), numbers: Some(first..=first.saturating_add(rng.pick(&REPETITIONS) - 1)) }
    }
}

impl fmt::Display for CallSelector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.numbers {
            None => f.write_str(&self.site),
            Some(numbers) if numbers.start() == numbers.end() => write!(f, "{}@{}", numbers.start(), self.site),
            Some(numbers) => write!(f, "{}-{}@{}", numbers.start(), numbers.end(), self.site),
        }
    }
}

const fn variant(failure: CallFailure, description: &'static str) -> VariantInfo {
    VariantInfo { parameter: Parameter::Calls, ..VariantInfo::plain(failure.name(), description, build) }
}

fn build(nodes: NodeSelector, variant: &Variant, rng: &mut Rng) -> Fault {
    let failure = CallFailure::named(&variant.name).unwrap_or(CallFailure::LostReply);
    random(nodes, failure, variant.text().unwrap_or_default(), rng)
}

/// `calls` is a [`CallSelector`]. What it leaves open is chosen at random.
fn random(nodes: NodeSelector, failure: CallFailure, calls: &str, rng: &mut Rng) -> Fault {
    let (site, numbers) = CallSelector::parse(calls).map(|calls| (calls.site, calls.numbers)).unwrap_or_default();
    let (first, last) = numbers.map_or_else(|| (1, rng.pick(&REPETITIONS)), |it| (it.start().get(), it.end().get()));
    Fault::Call(Call { nodes, fault: CallFault { failure, site, first, last, seed: rng.next_u64() as u32 } })
}

impl FaultType for Call {
    fn selector(&self) -> &dyn Selector {
        &self.nodes
    }

    fn start(&self, targets: &Targets, others: &ActiveFaults) -> Result<Vec<FaultCommand>, String> {
        Ok(vec![command(others, Some((self, targets)))])
    }

    fn end(&self, _targets: &Targets, others: &ActiveFaults) -> Vec<FaultCommand> {
        vec![command(others, None)]
    }

    fn without(&self, gone: NodeId) -> Option<Fault> {
        self.for_nodes(self.nodes.without(gone)?, 0)
    }

    fn for_nodes(&self, nodes: NodeSelector, _count: u16) -> Option<Fault> {
        Some(Fault::Call(Self { nodes, fault: self.fault.clone() }))
    }

    fn describe(&self, targets: &Targets) -> String {
        match self.nodes.group {
            NodeGroup::All => format!("call: {}", self.fault),
            _ => format!("call: {}, from or to {}", self.fault, list_nodes(&targets.nodes)),
        }
    }

    fn breaks_timing(&self) -> bool {
        true
    }
}

fn command(others: &ActiveFaults, new: Option<(&Call, &Targets)>) -> FaultCommand {
    let others = others.iter().filter_map(|(fault, targets)| match fault {
        Fault::Call(call) => Some((call, targets)),
        _ => None,
    });
    let all = others.chain(new);
    FaultCommand::FailCalls(all.map(|(call, targets)| (call.fault.clone(), targets.nodes.clone())).collect())
}

impl fmt::Display for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.nodes.group {
            NodeGroup::All => self.fault.fmt(f),
            _ => write!(f, "{}, {}", self.fault, self.nodes),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_variant_names_the_site_and_the_numbers_of_its_calls() {
        let fault = |text: &str| {
            let nodes = NodeSelector::these([NodeId(1), NodeId(2)].into(), 2);
            text.parse().map(|variant| build(nodes, &variant, &mut Rng::from_seed(1)).to_string())
        };
        assert_eq!(fault("call:late=2@api>db COMMIT").unwrap(), "call: late at call 2 of api>db COMMIT");
        assert_eq!(fault("call:error-after=1-3@>s3").unwrap(), "call: error-after at the next 3 calls of >s3");
        assert_eq!(fault("call:timeout=1@").unwrap(), "call: timeout at the next call");
        for wrong in ["call:late=0@a", "call:late=3-2@a", "call:late=x@a", "call:late="] {
            assert!(fault(wrong).unwrap_err().to_string().contains("such as"), "{wrong}");
        }
    }
}
