//! Finds the key and the version in the `:value` of an operation.

use super::Importer;
use crate::error::brief;
use crate::read::evidence::{Interpretation, is_tuple, versioned};
use crate::read::form::Form;
use crate::read::jepsen_calls::{is_steps, named, word};
use crate::read::op::Op;
use crate::read::{IndependentKeys, several_keys};
use crate::{Call, Key};

/// Calls without an argument. If others have `[key value]`, these may have the key alone.
const NAMED_BY_VALUE: [&str; 8] = ["read", "delete", "dequeue", "pop", "drain", "generate", "acquire", "release"];

/// The value of an operation, split into its parts.
#[derive(Clone)]
pub(super) struct ValueParts<'o, 'a> {
    pub(super) key: Option<Key>,
    pub(super) version: Option<u64>,
    pub(super) value: &'o Form<'a>,
}

impl Importer {
    /// The key and the version in the value of an operation, if present, and the rest of the value. `invocation` is the
    /// call of the invocation, if this is a completion.
    pub(super) fn split<'o, 'a>(
        &mut self,
        op: &'o Op<'a>,
        invocation: Option<&Call>,
    ) -> Result<ValueParts<'o, 'a>, String> {
        let (key, value) = self.split_key(op, invocation)?;
        let (version, value) = match (versioned(value), value.list()) {
            (Some((version, value)), _) => (Some(version), value),
            (None, Some([version, value])) if self.interpretation.has_versions => (Some(version), value),
            _ => (op.other("version"), value),
        };
        let version = match version.map(|version| (version.int().map(u64::try_from), version)) {
            Some((Some(Ok(version)), _)) => Some(version),
            Some((_, other)) if !other.is_nil() => {
                return Err(format!("a version is {}; write a whole number", brief(other)));
            }
            _ => None,
        };
        Ok(ValueParts { key, version, value })
    }

    /// The key and the value of a custom call. Its value may be anything, so a key is never guessed.
    pub(super) fn split_custom<'o, 'a>(&mut self, op: &'o Op<'a>) -> (Option<Key>, &'o Form<'a>) {
        let has_key = is_tuple(&op.value) || self.interpretation.keys == IndependentKeys::Always;
        let (key, value) = match (&op.key, op.value.list()) {
            (None, Some([key, value])) if has_key => (Some(key), value),
            (key, _) => (key.as_ref(), &op.value),
        };
        (key.map(|key| named(key, self.pairing.names())), value)
    }

    fn split_key<'o, 'a>(
        &mut self,
        op: &'o Op<'a>,
        invocation: Option<&Call>,
    ) -> Result<(Option<Key>, &'o Form<'a>), String> {
        if let Some(key) = &op.key {
            return Ok((Some(named(key, self.pairing.names())), &op.value));
        }
        let f = word(&op.f).unwrap_or_default();
        let is_result = op.kind.name() == Some("ok");
        let Interpretation { has_keys, reads_omit_keys, reads_several, increments_name_keys, .. } = self.interpretation;
        let (key, value) = match (op.value.list(), op.value.get("key"), op.value.get("value")) {
            (Some([key, value]), ..) if is_tuple(&op.value) => (key, value),
            (_, Some(key), Some(value))
                if (has_keys || is_tuple(&op.value)) && op.value.map().is_some_and(|map| map.len() == 2) =>
            {
                (key, value)
            }
            _ if f == "increment" && increments_name_keys && op.value.is_scalar() && invocation.is_none() => {
                (&op.value, &Form::Nil)
            }
            _ if f == "increment"
                && increments_name_keys
                && self.interpretation.only_completions
                && invocation.is_none() =>
            {
                (op.value.map().and_then(<[_]>::first).map_or(&op.value, |(key, _)| key), &Form::Nil)
            }
            // The completion may repeat the key alone.
            _ if op.value.is_scalar()
                && match invocation {
                    Some(Call::Delete { key }) => *key == named(&op.value, self.pairing.names()),
                    Some(Call::Increment { key, .. }) if increments_name_keys || op.value.name().is_some() => {
                        *key == named(&op.value, self.pairing.names())
                    }
                    _ => false,
                } =>
            {
                (&op.value, &Form::Nil)
            }
            _ if op.value.is_nil() || !has_keys || is_steps(&op.value) => return Ok((None, &op.value)),
            _ if f == "read" && is_result && reads_omit_keys => return Ok((None, &op.value)),
            // The result of a read of several keys, or of all.
            _ if f == "read"
                && invocation.is_some_and(|invocation| invocation.key().is_none_or(|key| key.as_str().is_empty()))
                && !is_keyed_steps(&op.value) =>
            {
                return Ok((None, &op.value));
            }
            _ if f == "read" && !is_result && reads_several && several_keys::keys(&op.value).is_some() => {
                return Ok((None, &op.value));
            }
            (Some([key, value]), ..) => (key, value),
            // A result need not repeat the key.
            _ if is_result && !self.interpretation.only_completions => return Ok((None, &op.value)),
            _ if op.value.is_scalar()
                && (NAMED_BY_VALUE.contains(&f) || f == "increment" && op.value.int().is_none()) =>
            {
                (&op.value, &Form::Nil)
            }
            _ => {
                return Err(format!(
                    "the value is {}; write [key value] as elsewhere, or say --independent-keys no",
                    brief(&op.value)
                ));
            }
        };
        Ok((Some(named(key, self.pairing.names())), value))
    }
}

/// `[key [[:r 1 nil] ...]]`.
fn is_keyed_steps(value: &Form<'_>) -> bool {
    matches!(value.list(), Some([key, steps]) if key.is_scalar() && is_steps(steps))
}
