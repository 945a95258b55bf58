//! The verdict of every kind of check.

use serde::ser::SerializeMap;
use serde::{Serialize, Serializer};

use super::{Linearization, Proven, UnknownReason, Witness};

/// Whether a history satisfies what was checked.
///
/// The parameters are the details, which depend on the kind of check: what was proven without a verdict (`P`), the order that
/// proves `Valid` (`O`), and the witness that proves `Invalid` (`W`). The defaults are those of linearizability. Checks of
/// properties and transactions have their evidence in their reports, so they use [`Verdict::VALID`] and [`Verdict::INVALID`].
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
#[serde(tag = "verdict", content = "detail", rename_all = "kebab-case")]
pub enum Verdict<P = Proven, O = Vec<Linearization>, W = Witness> {
    /// The history satisfies it.
    Valid {
        /// A legal order of the operations on each object.
        #[serde(skip)]
        order: O,
    },
    /// The history violates it.
    Invalid(W),
    /// There is no verdict, for example because a budget ran out.
    Unknown {
        /// Why there is no verdict.
        #[serde(rename = "why")]
        reason: UnknownReason,
        /// What was proven so far.
        proven: P,
        /// What would help, most likely first: an option to raise, or a change of the model or the history. If it is empty, see
        /// [`UnknownReason::with_advice`].
        help: Vec<String>,
    },
}

impl<P, O, W> Verdict<P, O, W> {
    /// An unknown verdict without a list of what would help.
    #[must_use]
    pub fn unknown(reason: UnknownReason, proven: P) -> Self {
        Self::Unknown { reason, proven, help: Vec::new() }
    }

    /// `valid`, `invalid` or `unknown`.
    #[must_use]
    pub fn name(&self) -> &'static str {
        match self {
            Self::Valid { .. } => "valid",
            Self::Invalid(_) => "invalid",
            Self::Unknown { .. } => "unknown",
        }
    }

    /// Whether the history was found to satisfy what was checked.
    #[must_use]
    pub fn is_valid(&self) -> bool {
        matches!(self, Self::Valid { .. })
    }

    /// Whether a violation was found.
    #[must_use]
    pub fn is_invalid(&self) -> bool {
        matches!(self, Self::Invalid(_))
    }

    /// The witness, if a violation was found.
    #[must_use]
    pub fn witness(&self) -> Option<&W> {
        match self {
            Self::Invalid(witness) => Some(witness),
            Self::Valid { .. } | Self::Unknown { .. } => None,
        }
    }
}

impl<P> Verdict<P, (), ()> {
    /// `Valid` without details.
    pub const VALID: Self = Self::Valid { order: () };
    /// `Invalid` without details.
    pub const INVALID: Self = Self::Invalid(());

    /// Leaves out the details that this kind of check does not have.
    pub(crate) fn serialize_briefly<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error>
    where
        P: Serialize,
    {
        let mut fields = serializer.serialize_map(None)?;
        fields.serialize_entry("verdict", self.name())?;
        if let Self::Unknown { reason, proven, .. } = self {
            fields.serialize_entry("detail", &UnknownDetail { reason, proven })?;
        }
        fields.end()
    }
}

#[derive(Serialize)]
struct UnknownDetail<'a, P> {
    #[serde(rename = "why")]
    reason: &'a UnknownReason,
    #[serde(skip_serializing_if = "is_unit")]
    proven: &'a P,
}

fn is_unit<P>(_: &&P) -> bool {
    size_of::<P>() == 0
}
