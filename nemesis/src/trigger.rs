//! Events that a fault can wait for.

use std::fmt;
use std::num::NonZeroU16;
use std::ops::RangeInclusive;
use std::str::FromStr;

use rashomon_core::{HoldOptions, HoldSites, Rng};
use serde::{Deserialize, Serialize};

use crate::faults::call::CallSelector;
use crate::site::{CALL_PREFIX, CODE_PREFIX};

/// Before a crash in the middle of some code, other threads should have time to save what they see.
const HOLD_DURATIONS_US: [u32; 4] = [30_000, 250_000, 250_000, 500_000];
/// The files alone are often enough.
const FILE_HOLD_DURATIONS_US: [u32; 4] = [0, 0, 0, 250_000];
/// Long enough for the other threads to respond. During a longer hold, a periodic flush often saves what the crash should lose.
const HELD_OPERATION_US: u32 = 50_000;
/// If the user gives no number, a fault waits for one of this many file operations.
const MAX_RANDOM_OPERATION: u64 = 32;

/// Makes a fault wait, from its time in the schedule on. Its duration counts from the event.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Trigger {
    /// What the fault waits for.
    pub event: Event,
    /// Whether the fault hits the node of the event instead of its own targets.
    pub hits_source: bool,
    /// After waiting this long, the fault begins without the event. `None`: it waits until the end of the run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub timeout_ms: Option<u64>,
    /// If set, the fault is *paced*: it first waits up to this long until its targets [serve](Event::Serving), and only then for
    /// its event.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pacing_ms: Option<u64>,
}

impl Trigger {
    /// Waits for the event at the targets of the fault, without a timeout.
    #[must_use]
    pub fn new(event: Event) -> Self {
        Self { event, hits_source: false, timeout_ms: None, pacing_ms: None }
    }

    /// Only waits until the targets serve.
    #[must_use]
    pub fn paced(pacing_ms: u64) -> Self {
        Self { timeout_ms: Some(0), pacing_ms: Some(pacing_ms), ..Self::new(Event::Serving) }
    }

    /// `None` if pacing was all that it did.
    #[must_use]
    pub fn without_pacing(self) -> Option<Self> {
        let only_paces = self.pacing_ms.is_some() && self.event == Event::Serving;
        (!only_paces).then_some(Self { pacing_ms: None, ..self })
    }
}

/// Something that happens at one node.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub enum Event {
    /// The node has written this text to its log.
    Log(String),
    /// One thread of the node is held at the start of the function with this name, and has been for some time.
    Code(String),
    /// The node is about to call another role: `call:POST /charges`, or `call:2@api>db` for its second call.
    Call {
        /// Only the calls count whose site [has](rashomon_core::site_has) this text.
        site: String,
        /// 1 is the next one.
        number: NonZeroU16,
        /// For `after-call:`: the callee has replied, and the node has not read that yet.
        is_after: bool,
    },
    /// An active fault `call` has hit a call of the node.
    FailedCall,
    /// The node becomes the leader after another one.
    LeaderChange,
    /// The node has finished its last start, and a request has succeeded since then. That may already be true when the wait begins.
    Serving,
    /// The node has begun a sync, and waits for it.
    Sync,
    /// The same, and that file has unsynced writes in several pages. A power loss only tears an append at the end of a page.
    LargeSync,
    /// The node has begun its first sync after it has created, renamed, deleted or resized a file. A power loss can then keep the
    /// data without that change, or the other way around.
    MetadataSync,
    /// The node is about to change or sync a file: `file-operation:3`, `held-file-operation:3`, `file-site:3`, or `file-operation:1@rename of *.tmp`.
    FileOperation {
        /// 1 is its next file operation. In a schedule, each fault has its own if the user has given none.
        number: Option<NonZeroU16>,
        /// Whether only one thread waits there at first, so that the others can act on what is not written yet.
        is_held: bool,
        /// The operations that `number` refers to.
        counted: CountedOperations,
    },
    /// A sync of the node has just ended.
    AfterSync,
    /// The node has just sent three messages within a millisecond.
    AfterBurst,
    /// The node has just sent bytes to a client.
    AfterResponse,
    /// One thread of the node is held, and has been for some time: `hold:lock`, or with its seed `hold:lock#7`.
    /// Shrinking appends `@FUNCTION+PLACE`.
    Hold {
        /// The kind of place.
        sites: HoldSites,
        /// It chooses the place and the duration. In a schedule, each fault has its own.
        seed: Option<u32>,
        /// See [`HoldOptions::place`].
        place: Option<u32>,
        /// See [`HoldOptions::function`].
        function: Option<u32>,
    },
}

/// Which file operations an [`Event::FileOperation`] counts.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum CountedOperations {
    /// Each call that changes or syncs a file.
    All,
    /// Only the first call at each site. A hundred writes to the log then count as much as the one rename that follows them.
    NewSites,
    /// Those with this call and this pattern of the file name, such as `rename of *.tmp`, or those at the [site](crate::Site) of this name.
    Kind(String),
}

/// The text is not an [`Event`].
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error(
    "{0:?} is not an event: use log:TEXT, leader-change, serving, sync, large-sync, metadata-sync, file-operation:N, held-file-operation:N, file-site:N, after-sync, after-burst, after-response, code:FUNCTION, call:SITE, after-call:SITE, failed-call, or a variant of the fault hold, such as hold:file"
)]
pub struct UnknownEvent(String);

impl Event {
    /// A hold at any place of this kind.
    #[must_use]
    pub fn any_hold(sites: HoldSites) -> Self {
        Self::Hold { sites, seed: None, place: None, function: None }
    }

    /// The reverse of [`Self::hold_options`]. The duration follows from the seed.
    #[must_use]
    pub fn of_hold(HoldOptions { sites, seed, place, function, .. }: HoldOptions) -> Self {
        Self::Hold { sites, seed: Some(seed), place, function }
    }

    /// Whether only the supervisor of a run in virtual time sees it.
    #[must_use]
    pub fn needs_virtual_time(&self) -> bool {
        matches!(
            self,
            Self::LargeSync
                | Self::MetadataSync
                | Self::FileOperation { .. }
                | Self::AfterSync
                | Self::AfterBurst
                | Self::AfterResponse
                | Self::Hold { .. }
                | Self::Code(_)
                | Self::Call { .. }
                | Self::FailedCall
        )
    }

    /// Whether it stops a node at a [site](crate::Site), by its name or by counting.
    #[must_use]
    pub fn is_at_site(&self) -> bool {
        matches!(self, Self::FileOperation { .. } | Self::Log(_) | Self::Code(_) | Self::Call { .. })
    }

    /// Whether one thread waits there while the others go on. That is a fault in itself.
    #[must_use]
    pub fn holds_thread(&self) -> bool {
        matches!(self, Self::Hold { .. } | Self::Code(_) | Self::FileOperation { is_held: true, .. })
    }

    /// The places at which the supervisor must be able to hold a thread for it.
    #[must_use]
    pub fn hold_sites(&self) -> Option<HoldSites> {
        match self {
            Self::Hold { sites, .. } => Some(*sites),
            Self::Code(_) => Some(HoldSites::Function),
            _ => None,
        }
    }

    /// The event for one fault of a schedule, with all its random choices.
    #[must_use]
    pub fn with_choices(&self, rng: &mut Rng) -> Self {
        match *self {
            Self::Hold { sites, seed: None, place, function } => {
                Self::Hold { sites, seed: Some(rng.next_u64() as u32), place, function }
            }
            Self::FileOperation { number: None, is_held, counted: CountedOperations::All } => {
                let number = NonZeroU16::new(rng.between(1, MAX_RANDOM_OPERATION) as u16);
                Self::FileOperation { number, is_held, counted: CountedOperations::All }
            }
            _ => self.clone(),
        }
    }

    /// The hold of a `held-file-operation`; `None` for all other events.
    #[must_use]
    pub fn hold_at_operation(&self) -> Option<HoldOptions> {
        let Self::FileOperation { number, is_held: true, .. } = *self else { return None };
        let seed = number.map_or(0, |number| number.get().into());
        Some(HoldOptions { sites: HoldSites::File, max_us: HELD_OPERATION_US, seed, place: None, function: None })
    }

    fn parse_file_operation(text: &str) -> Option<Self> {
        let (text, kind) = text.split_once('@').map_or((text, None), |(text, kind)| (text, Some(kind.into())));
        let (name, number) = split_number(text, ':')?;
        let without_hold = name.strip_prefix("held-");
        let counted = match (without_hold.unwrap_or(name), kind) {
            ("file-operation", None) => CountedOperations::All,
            ("file-operation", Some(kind)) => CountedOperations::Kind(kind),
            ("file-site", None) if number.is_some() => CountedOperations::NewSites,
            _ => return None,
        };
        Some(Self::FileOperation { number, is_held: without_hold.is_some(), counted })
    }

    /// `None` if it is no hold.
    #[must_use]
    pub fn hold_options(&self) -> Option<HoldOptions> {
        let Self::Hold { sites, seed, place, function } = *self else { return None };
        let seed = seed.unwrap_or_default();
        let durations = if sites == HoldSites::File { FILE_HOLD_DURATIONS_US } else { HOLD_DURATIONS_US };
        Some(HoldOptions { sites, max_us: Rng::from_seed(seed.into()).pick(&durations), seed, place, function })
    }

    fn parse_code(text: &str) -> Option<Self> {
        let function = text.strip_prefix(CODE_PREFIX)?;
        (!function.is_empty()).then(|| Self::Code(function.into()))
    }

    fn parse_call(text: &str) -> Option<Self> {
        let after = text.strip_prefix("after-");
        let CallSelector { site, numbers } = CallSelector::parse(after.unwrap_or(text).strip_prefix(CALL_PREFIX)?)?;
        let (number, last) = numbers.map_or((NonZeroU16::MIN, NonZeroU16::MIN), RangeInclusive::into_inner);
        (number == last).then(|| Self::Call { site, number, is_after: after.is_some() })
    }

    fn parse_hold(text: &str) -> Option<Self> {
        let (text, place) = split_number(text.strip_prefix("hold:")?, '+')?;
        let (text, function) = split_number(text, '@')?;
        let (text, seed) = split_number(text, '#')?;
        Some(Self::Hold { sites: HoldSites::named(text)?, seed, place, function })
    }

    /// Completes "when n2 ...". For a hold, a file operation or a call, its [place](crate::EventSource::place) must follow.
    #[must_use]
    pub fn describe(&self) -> String {
        match self {
            Self::Log(text) => format!("logged {text:?}"),
            Self::Call { is_after: false, .. } => "was just before the call".into(),
            Self::Call { is_after: true, .. } => "was just after the call".into(),
            Self::FailedCall => "made a call that failed".into(),
            Self::LeaderChange => "became the leader".into(),
            Self::Serving => "was serving".into(),
            Self::Sync => "waited for a sync".into(),
            Self::LargeSync => "waited for a sync, with several unsynced pages".into(),
            Self::MetadataSync => "waited for a sync, after a file was created, renamed, deleted or resized".into(),
            Self::FileOperation { is_held: false, .. } => "was just".into(),
            Self::AfterSync => "had just finished a sync".into(),
            Self::AfterBurst => "had just sent a burst of messages".into(),
            Self::AfterResponse => "had just responded to a client".into(),
            Self::Hold { .. } | Self::Code(_) | Self::FileOperation { is_held: true, .. } => "had a thread held".into(),
        }
    }
}

/// Splits off the number after `mark`, if the text has that mark. `None` if something else follows it.
fn split_number<N: FromStr>(text: &str, mark: char) -> Option<(&str, Option<N>)> {
    match text.split_once(mark) {
        Some((rest, number)) => Some((rest, Some(number.parse().ok()?))),
        None => Some((text, None)),
    }
}

impl FromStr for Event {
    type Err = UnknownEvent;

    fn from_str(text: &str) -> Result<Self, UnknownEvent> {
        match (text, text.strip_prefix("log:")) {
            ("leader-change", _) => Ok(Self::LeaderChange),
            ("failed-call", _) => Ok(Self::FailedCall),
            ("serving", _) => Ok(Self::Serving),
            ("sync", _) => Ok(Self::Sync),
            ("large-sync", _) => Ok(Self::LargeSync),
            ("metadata-sync", _) => Ok(Self::MetadataSync),
            ("after-sync", _) => Ok(Self::AfterSync),
            ("after-burst", _) => Ok(Self::AfterBurst),
            ("after-response", _) => Ok(Self::AfterResponse),
            (_, Some(logged)) if !logged.is_empty() => Ok(Self::Log(logged.into())),
            _ => {
                let event = Self::parse_code(text).or_else(|| Self::parse_hold(text));
                let event = event.or_else(|| Self::parse_file_operation(text)).or_else(|| Self::parse_call(text));
                event.ok_or_else(|| UnknownEvent(text.into()))
            }
        }
    }
}

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Log(text) => write!(f, "log:{text}"),
            Self::Code(function) => write!(f, "{CODE_PREFIX}{function}"),
            Self::Call { site, number, is_after } => {
                write!(f, "{}{CALL_PREFIX}{number}@{site}", if *is_after { "after-" } else { "" })
            }
            Self::FailedCall => f.write_str("failed-call"),
            Self::LeaderChange => f.write_str("leader-change"),
            Self::Serving => f.write_str("serving"),
            Self::Sync => f.write_str("sync"),
            Self::LargeSync => f.write_str("large-sync"),
            Self::MetadataSync => f.write_str("metadata-sync"),
            Self::FileOperation { number, is_held, counted } => {
                f.write_str(if *is_held { "held-" } else { "" })?;
                f.write_str(if *counted == CountedOperations::NewSites { "file-site" } else { "file-operation" })?;
                number.iter().try_for_each(|number| write!(f, ":{number}"))?;
                if let CountedOperations::Kind(kind) = counted { write!(f, "@{kind}") } else { Ok(()) }
            }
            Self::AfterSync => f.write_str("after-sync"),
            Self::AfterBurst => f.write_str("after-burst"),
            Self::AfterResponse => f.write_str("after-response"),
            Self::Hold { sites, seed, place, function } => {
                write!(f, "hold:{}", sites.name())?;
                for (mark, number) in [('#', seed), ('@', function), ('+', place)] {
                    if let Some(number) = number {
                        write!(f, "{mark}{number}")?;
                    }
                }
                Ok(())
            }
        }
    }
}

impl TryFrom<String> for Event {
    type Error = UnknownEvent;

    fn try_from(text: String) -> Result<Self, UnknownEvent> {
        text.parse()
    }
}

impl From<Event> for String {
    fn from(event: Event) -> Self {
        event.to_string()
    }
}
