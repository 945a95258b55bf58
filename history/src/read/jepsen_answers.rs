//! Interprets the results in the completions of Jepsen's operations.

use crate::brief::brief;
use crate::intern::Names;
use crate::read::form::Form;
use crate::read::jepsen_words::{micro_ops, named, scalar, scalars};
use crate::read::kafka::{offset, records};
use crate::read::op::Op;
use crate::{Call, Returned, Value};

/// The result in the completion of a call; `value` is the operation's value without key and version.
pub(crate) fn returned(call: &Call, value: &Form<'_>, op: &Op<'_>, names: &mut Names) -> Result<Returned, String> {
    let flag = |name| op.other(name).and_then(Form::flag);
    let number = |name| op.other(name).and_then(Form::int).and_then(|number| u64::try_from(number).ok());
    let current = || op.other("current").map(|form| scalar(form, call.f())).transpose();
    Ok(match call {
        Call::Read { .. } => seen(value, names)?,
        Call::Dequeue { .. } | Call::Pop { .. } | Call::Generate { .. } => Returned::Value(scalar(value, call.f())?),
        Call::Drain { .. } => match value.untagged() {
            Form::List(forms) | Form::Set(forms) => Returned::List(scalars(forms, "drain")?),
            _ => Returned::List(Vec::new()),
        },
        Call::Cas { .. } if flag("swapped").or(value.flag()) == Some(false) => {
            Returned::NotSwapped { current: current()? }
        }
        Call::Cas { .. } => Returned::Swapped,
        Call::Contains { .. } => match flag("found").or(value.flag()) {
            Some(flag) => Returned::Flag(flag),
            None => return Err(format!("the answer to contains is {}; write true or false", brief(value))),
        },
        Call::Add { .. } | Call::Remove { .. } => match (flag("changed"), number("token")) {
            (Some(changed), _) => Returned::Flag(changed),
            (None, Some(token)) => Returned::Token(token),
            (None, None) => Returned::Done,
        },
        Call::Increment { .. } => match value.map() {
            // The counter and its new value.
            Some([(_, sum)]) => Returned::Value(scalar(sum, "increment")?),
            _ => current()?.map_or(Returned::Done, Returned::Value),
        },
        Call::Acquire { .. } => {
            let fence = value.get("fence").and_then(Form::int).and_then(|token| u64::try_from(token).ok());
            number("token").or(fence).map_or(Returned::Done, Returned::Token)
        }
        Call::Send { .. } => offset(call, value, op)?.map_or(Returned::Done, Returned::Offset),
        Call::Txn { .. } => Returned::Txn(micro_ops(value, true, names)?),
        Call::Poll { .. } => Returned::Records(records(value, names)?),
        Call::Write { .. }
        | Call::Append { .. }
        | Call::Delete { .. }
        | Call::Enqueue { .. }
        | Call::Push { .. }
        | Call::OpenSession { .. }
        | Call::KeepAlive { .. }
        | Call::Release { .. }
        | Call::Transfer { .. }
        | Call::Assign { .. } => Returned::Done,
    })
}

fn seen(value: &Form<'_>, names: &mut Names) -> Result<Returned, String> {
    Ok(match value.untagged() {
        Form::List(forms) => Returned::List(scalars(forms, "read")?),
        Form::Set(forms) => {
            let mut values: Vec<Value> = scalars(forms, "read")?;
            values.sort_unstable();
            Returned::List(values)
        }
        Form::Map(entries) => {
            let entry = |(key, value): &(Form<'_>, Form<'_>)| Ok((named(key, names), scalar(value, "read")?));
            let mut entries = entries.iter().map(entry).collect::<Result<Vec<_>, String>>()?;
            entries.sort_unstable();
            Returned::Map(entries)
        }
        _ => Returned::Value(scalar(value, "read")?),
    })
}
