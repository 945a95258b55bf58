//! Reads Jepsen's events in any syntax: EDN, JSON or text. Porcupine's files have such events, too.

use crate::read::evidence::Evidence;
use crate::read::form::Form;
use crate::read::input::{Ending, Input};
use crate::read::jepsen::Importer;
use crate::read::op::{Op, Syntax};
use crate::read::pairing::Pairing;
use crate::read::source::Source;
use crate::read::{Format, ReadError, ReadOptions, items, text};

/// The number of events from which the interpretation of values is guessed.
const GUESS_EVENTS: usize = 2000;

/// Reads all events. All of them decide how values are interpreted. To save a pass, the interpretation is guessed from
/// the first events; the file is only read again if the others contradict the guess.
pub(crate) fn read(
    source: &mut Source<'_>,
    format: Format,
    options: &ReadOptions,
) -> Result<(Pairing, Ending), ReadError> {
    let mut evidence = Evidence::default();
    let mut events = 0;
    // The next pass reports errors.
    let _ = each(&mut source.text()?, format, options, &mut |_, op| {
        evidence.add(op);
        events += 1;
        if events < GUESS_EVENTS { Ok(()) } else { Err(String::new()) }
    });
    let guess = evidence.interpretation(format, options.keys);

    let mut evidence = Evidence::default();
    let mut importer = Importer::new(guess);
    let mut error = None;
    let mut ending = each(&mut source.text()?, format, options, &mut |line, op| {
        evidence.add(op);
        if error.is_none() {
            error = importer.op(line, op).err().map(|reason| ReadError::Line { line, reason });
        }
        Ok(())
    });
    let interpretation = evidence.interpretation(format, options.keys);
    if interpretation != guess {
        importer = Importer::new(interpretation);
        ending = each(&mut source.text()?, format, options, &mut |line, op| importer.op(line, op));
    } else if let Some(error) = error {
        return Err(error);
    }
    let ending = ending?;
    let mut pairing = importer.finish().map_err(|reason| ReadError::File { reason })?;
    pairing.notes.extend(evidence.ignored_fields());
    Ok((pairing, ending))
}

/// Takes an event and the number of its line.
pub(crate) type Take<'t> = dyn FnMut(usize, &mut Op<'_>) -> Result<(), String> + 't;

/// Passes all events to `take`, with the names of calls that the user mapped.
pub(crate) fn each(
    input: &mut Input<'_>,
    format: Format,
    options: &ReadOptions,
    take: &mut Take<'_>,
) -> Result<Ending, ReadError> {
    let mut take = |line, op: &mut Op<'_>| {
        if let Some(kind) = options.calls.custom_kind(&op.f) {
            op.others.insert(0, ("custom", Form::Word(kind)));
        } else if !op.is_nemesis() && !options.calls.apply(&mut op.f, &mut op.value) {
            return Ok(());
        }
        op.group_key_of_cas();
        take(line, op)
    };
    let torn_bytes = if matches!(format, Format::JepsenText | Format::PorcupineEtcd) {
        text::each(input, &mut take)?
    } else {
        let syntax = if format == Format::JepsenJson { Syntax::Json } else { Syntax::Edn };
        items::each(input, |edn, line| Ok(take(line, &mut syntax.op(edn)?)))?
    };
    Ok(input.ending(torn_bytes))
}
