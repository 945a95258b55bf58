//! Variants of a fault, and how users name them: `disk:full`, `packet:delay=200ms`.

use std::collections::BTreeSet;
use std::fmt;
use std::ops::RangeInclusive;
use std::str::FromStr;

use rashomon_core::{Deck, Rng};
use serde::{Deserialize, Serialize};

use crate::faults::call::CallSelector;
use crate::{Fault, FaultGenerator, FaultKind, NodeGroup, NodeSelector, ScheduleOptions, SelectionError};

/// One way to inject a kind of fault into real servers.
#[derive(Clone, Copy, Debug)]
pub struct VariantInfo {
    /// The name after the colon.
    pub name: &'static str,
    /// One line for `rashomon list faults`.
    pub description: &'static str,
    /// What may follow after `=`.
    pub parameter: Parameter,
    /// The variant is only chosen by default in clusters with at least this many nodes.
    pub default_from_nodes: u16,
    /// Builds the fault for these nodes. What the user has not given is chosen at random.
    pub build: fn(NodeSelector, &Variant, &mut Rng) -> Fault,
}

impl VariantInfo {
    /// A variant without a value that is always chosen by default.
    pub(crate) const fn plain(
        name: &'static str,
        description: &'static str,
        build: fn(NodeSelector, &Variant, &mut Rng) -> Fault,
    ) -> Self {
        Self { name, description, parameter: Parameter::None, default_from_nodes: 1, build }
    }
}

/// The units of a short duration.
pub(crate) const MICROSECONDS: &[(&str, f64)] = &[("us", 1.0), ("ms", 1e3), ("s", 1e6)];

/// The value that a variant takes.
#[derive(Clone, Copy, Debug)]
pub enum Parameter {
    /// No value.
    None,
    /// A pattern of file names.
    Pattern,
    /// A number with a unit.
    Amount(&'static Amount),
    /// A [`CallSelector`].
    Calls,
}

/// The numbers that a variant accepts.
#[derive(Debug)]
pub struct Amount {
    /// The name in lists, such as `DURATION`.
    pub(crate) name: &'static str,
    /// Each unit with its factor.
    pub(crate) units: &'static [(&'static str, f64)],
    /// After the factor. 0 is never accepted.
    pub(crate) range: RangeInclusive<i32>,
    /// The range for people.
    pub(crate) expected: &'static str,
}

/// A variant that the user has named.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct Variant {
    /// Its kind.
    pub kind: FaultKind,
    /// The [`VariantInfo::name`], or the name of a custom fault.
    pub name: String,
    value: Option<String>,
}

/// The faults in `--nemesis`.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Selection {
    /// Each kind once, in the order of [`FaultKind::ALL`].
    pub kinds: Vec<FaultKind>,
    /// A kind that has some here is limited to them.
    pub variants: Vec<Variant>,
}

impl Selection {
    /// Parses kinds and variants, separated by commas, or `none`. The names in `custom` are faults of the user.
    ///
    /// # Errors
    /// A name or a value is wrong.
    pub fn parse(text: &str, custom: &[String]) -> Result<Self, SelectionError> {
        let mut whole = BTreeSet::new();
        let mut variants = BTreeSet::<Variant>::new();
        for name in text.split(',').map(str::trim).filter(|_| text.trim() != "none") {
            if custom.iter().any(|known| known == name) {
                variants.insert(Variant::named(FaultKind::Custom, name));
            } else if name.contains(':') {
                variants.insert(name.parse()?);
            } else {
                whole.insert(name.parse::<FaultKind>()?);
            }
        }
        let kinds = &whole | &variants.iter().map(|variant| variant.kind).collect();
        if let Some(variant) = variants.iter().find(|variant| whole.contains(&variant.kind)) {
            return Err(variant.error(format!("{} already includes it; name only one of them", variant.kind)));
        }
        Ok(Self { kinds: kinds.into_iter().collect(), variants: variants.into_iter().collect() })
    }
}

impl fmt::Display for Selection {
    /// As on the command line.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names = |kind: &FaultKind| {
            let named = self.variants.iter().filter(|variant| variant.kind == *kind);
            let named: Vec<String> = named.map(ToString::to_string).collect();
            if named.is_empty() { kind.to_string() } else { named.join(",") }
        };
        f.write_str(if self.kinds.is_empty() { "none" } else { "" })?;
        f.write_str(&Vec::from_iter(self.kinds.iter().map(names)).join(","))
    }
}

impl Variant {
    fn named(kind: FaultKind, name: &str) -> Self {
        Self { kind, name: name.into(), value: None }
    }

    /// Whether it leaves its value open, and `other` is the same variant with any value.
    #[must_use]
    pub fn includes(&self, other: &Self) -> bool {
        self.value.is_none() && self.kind == other.kind && self.name == other.name
    }

    /// The calls that a variant of the fault `call` names.
    #[must_use]
    pub fn calls(&self) -> Option<CallSelector> {
        CallSelector::parse(self.text().filter(|_| self.kind.fails_calls())?)
    }

    /// If it names the numbers of its calls, it keeps only this many. That must be at least 1.
    pub fn limit_calls(&mut self, max: u16) {
        let Some(CallSelector { site, numbers: Some(numbers) }) = self.calls() else { return };
        let (first, last) = numbers.into_inner();
        let numbers = Some(first..=last.min(first.saturating_add(max - 1)));
        self.value = Some(CallSelector { site, numbers }.to_string());
    }

    /// The text after `=`.
    pub(crate) fn text(&self) -> Option<&str> {
        self.value.as_deref()
    }

    /// The number after `=`, in the base unit of the variant's [`Amount`].
    pub(crate) fn amount(&self) -> Option<i32> {
        let Parameter::Amount(amount) = self.info()?.parameter else { return None };
        let text = self.text()?;
        let scaled = |(unit, factor): &(&str, f64)| Some(text.strip_suffix(unit)?.parse::<f64>().ok()? * factor);
        let number = amount.units.iter().find_map(scaled)?.round() as i32;
        (number != 0 && amount.range.contains(&number)).then_some(number)
    }

    fn info(&self) -> Option<&'static VariantInfo> {
        self.kind.info().variants.iter().find(|info| info.name == self.name)
    }

    fn error(&self, problem: String) -> SelectionError {
        SelectionError::Variant { variant: self.to_string(), problem }
    }
}

impl FromStr for Variant {
    type Err = SelectionError;

    fn from_str(text: &str) -> Result<Self, SelectionError> {
        let Some((kind, rest)) = text.split_once(':') else {
            let kind: FaultKind = text.parse()?;
            let problem = "this is a kind of fault; name a variant, such as disk:full, or leave it out".into();
            return Err(SelectionError::Variant { variant: kind.to_string(), problem });
        };
        let (name, value) = rest.split_once('=').map_or((rest, None), |(name, value)| (name, Some(value.into())));
        let variant = Self { value, ..Self::named(kind.parse()?, name) };
        let known = Vec::from_iter(variant.kind.info().variants.iter().map(ToString::to_string)).join(", ");
        let problem = match (variant.info().map(|info| info.parameter), variant.text()) {
            (None, None) if variant.kind == FaultKind::Custom => return Ok(variant),
            (None, _) if known.is_empty() => format!("{kind} has no variants"),
            (None, _) => format!("{kind} has no such variant; use {known}"),
            (Some(Parameter::None), Some(_)) => "it takes no value".into(),
            (Some(Parameter::Pattern), Some("")) => "the pattern is empty; write one such as *.log".into(),
            (Some(Parameter::Calls), Some(text)) if text.is_empty() || CallSelector::parse(text).is_none() => {
                "write a site such as `POST /charges`, or with the numbers of its calls `1-3@POST /charges`".into()
            }
            (Some(Parameter::Amount(amount)), Some(_)) if variant.amount().is_none() => {
                format!("use {}", amount.expected)
            }
            (Some(_), _) => return Ok(variant),
        };
        Err(variant.error(problem))
    }
}

impl TryFrom<String> for Variant {
    type Error = SelectionError;

    fn try_from(text: String) -> Result<Self, SelectionError> {
        text.parse()
    }
}

impl From<Variant> for String {
    fn from(variant: Variant) -> Self {
        variant.to_string()
    }
}

impl fmt::Display for Variant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.kind, self.name)?;
        self.value.iter().try_for_each(|value| write!(f, "={value}"))
    }
}

impl fmt::Display for VariantInfo {
    /// `delay[=DURATION]`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.parameter {
            Parameter::None => f.write_str(self.name),
            Parameter::Pattern => write!(f, "{}[=PATTERN]", self.name),
            Parameter::Calls => write!(f, "{}[=SITE]", self.name),
            Parameter::Amount(amount) => write!(f, "{}[={}]", self.name, amount.name),
        }
    }
}

/// A generator for real servers that uses each variant before it repeats one; `None` if the kind has none to use.
pub(crate) fn generator(kind: FaultKind, options: &ScheduleOptions) -> Option<Box<dyn FaultGenerator>> {
    let mut variants: Vec<Variant> = options.variants.iter().filter(|variant| variant.kind == kind).cloned().collect();
    if variants.is_empty() {
        let defaults = kind.info().variants.iter().filter(|info| info.default_from_nodes <= options.nodes);
        variants.extend(defaults.map(|info| Variant::named(kind, info.name)));
    }
    let builds: Vec<_> = variants.iter().map(|variant| Some(variant.info()?.build)).collect::<Option<_>>()?;
    if variants.is_empty() || !options.is_real {
        return None;
    }
    let mut deck = Deck::new(Vec::from_iter(0..variants.len()));
    let mut groups = NodeGroup::deck(options.nodes);
    let count = options.nodes;
    Some(Box::new(move |targets_leader: bool, rng: &mut Rng| {
        let index = deck.deal(rng);
        let group = if targets_leader { NodeGroup::Leader } else { groups.deal(rng) };
        builds[index](NodeSelector::random(group, count, rng), &variants[index], rng)
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Result<String, String> {
        let selection = Selection::parse(text, &["backup".into()]);
        selection.map(|selection| selection.to_string()).map_err(|error| error.to_string())
    }

    #[test]
    fn a_selection_has_kinds_variants_and_custom_faults() {
        assert_eq!(parse("pause, partition,pause").unwrap(), "partition,pause");
        assert_eq!(parse("none").unwrap(), "none");
        let all = parse("backup,disk:full,kill,disk:bit-flip=*.blk,clock:jump=-1.5s").unwrap();
        assert_eq!(all, "kill,disk:bit-flip=*.blk,disk:full,clock:jump=-1.5s,custom:backup");
        assert_eq!(parse(&all).unwrap(), all);
        let amount = |text: &str| text.parse::<Variant>().unwrap().amount();
        let amounts =
            ["clock:jump=-1.5s", "packet:delay=20ms", "packet:loss=2.5%", "packet:bandwidth=2Mbit"].map(amount);
        assert_eq!(amounts, [-1500, 20_000, 25, 2000].map(Some));
    }

    #[test]
    fn errors_say_what_is_possible() {
        for (text, expected) in [
            ("partition,meteor", "unknown fault \"meteor\"; known are partition, kill, pause, power, "),
            ("", "unknown fault \"\""),
            ("packet:slow", "packet:slow: packet has no such variant; use delay[=DURATION], "),
            ("kill:all", "kill:all: kill has no variants"),
            ("packet:loss=200%", "packet:loss=200%: use 0.1% to 100%"),
            ("packet:delay=20", "packet:delay=20: use 1us to 10s"),
            ("packet:delay=NaNs", "packet:delay=NaNs: use 1us to 10s"),
            ("disk:sync-error=1", "disk:sync-error=1: it takes no value"),
            ("disk,disk:full", "disk:full: disk already includes it"),
        ] {
            assert!(parse(text).unwrap_err().starts_with(expected), "{:?}", parse(text));
        }
    }

    #[test]
    fn a_kind_in_place_of_a_variant_is_not_called_unknown() {
        let error = |text: &str| text.parse::<Variant>().unwrap_err().to_string();
        assert!(error("kill").starts_with("kill: this is a kind of fault; name a variant"), "{}", error("kill"));
        assert!(error("meteor").starts_with("unknown fault \"meteor\""), "{}", error("meteor"));
    }
}
