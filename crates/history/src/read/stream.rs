//! Reads a history in one pass, and keeps only its open operations.

use std::cell::RefCell;
use std::io::{self, Cursor, Read};
use std::ops::ControlFlow;
use std::path::Path;

use crate::read::budget::Meter;
use crate::read::evidence::Evidence;
use crate::read::input::{Ending, Input};
use crate::read::jepsen::Importer;
use crate::read::pairing::Pairing;
use crate::read::source::Source;
use crate::read::{Format, ReadBudget, ReadError, ReadOptions, SAMPLE_BYTES, jsonl, not_found, ops};
use crate::{History, HistoryError, NemesisEvent, Operation, Time};

/// The next part of a history.
#[derive(Clone, Debug, Default)]
pub struct Batch {
    /// The operations that completed in this part. Those of one process are in order.
    pub completed: Vec<Operation>,
    /// All operations that are open at its end, as `info` without a completion. They come again in the next batch.
    pub open: Vec<Operation>,
    /// The events of faults in this part, in order.
    pub nemesis: Vec<NemesisEvent>,
    /// The time of the last event so far.
    pub time: Time,
    /// See [`History::has_times`].
    pub has_times: bool,
}

/// Passes on what was parsed before each read, which may wait for a slow writer.
struct Flushing<'a> {
    source: &'a mut dyn Read,
    flush: &'a mut dyn FnMut() -> io::Result<()>,
}

impl Read for Flushing<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        (self.flush)()?;
        self.source.read(buffer)
    }
}

impl ReadOptions {
    /// Reads `head` and then `rest`, and passes batches to `take` until it breaks. The format and the meaning of values are detected
    /// from `head`. Returns a history without events, which says how the file was read. The time budget does not apply.
    ///
    /// # Errors
    /// As [`read_history`](crate::read_history), and if later lines change the order or the meaning of earlier ones.
    pub fn stream(
        &self,
        path: &Path,
        head: &[u8],
        rest: &mut dyn Read,
        take: &mut dyn FnMut(Batch) -> ControlFlow<()>,
    ) -> Result<History, HistoryError> {
        let history = History::default();
        let mut is_stopped = false;
        let mut take = |batch: Result<Batch, String>| {
            let mut batch =
                batch.map_err(|reason| io::Error::other(format!("it can't be read as a stream: {reason}")))?;
            not_found::apply(&mut batch.completed, &self.not_found);
            is_stopped = is_stopped || take(batch).is_break();
            if is_stopped { Err(io::Error::other("stopped")) } else { Ok(()) }
        };
        match self.batches(head, rest, &mut take) {
            _ if is_stopped => Ok(history),
            Ok((ending, notes)) => Ok(History { torn: ending.torn, notes, ..history }),
            Err(error) => Err(error.at(path)),
        }
    }

    fn batches(
        &self,
        head: &[u8],
        rest: &mut dyn Read,
        take: &mut dyn FnMut(Result<Batch, String>) -> io::Result<()>,
    ) -> Result<(Ending, Vec<String>), ReadError> {
        let mut sample = Cursor::new(head);
        let mut sample = Source::new(&mut sample, self.budget);
        let format = self.format_of(&mut sample)?;
        let mut pass = |flush: &mut dyn FnMut() -> io::Result<()>,
                        read: &dyn Fn(&mut Input<'_>) -> Result<Ending, ReadError>| {
            let source = &mut head.chain(&mut *rest);
            let meter = Meter::new(ReadBudget { time: None, ..self.budget });
            let mut input = Input::new(Flushing { source, flush }, meter)?;
            input.fill_to(head.len().min(SAMPLE_BYTES))?;
            let ending = read(&mut input.into_text());
            flush()?;
            ending
        };
        if format == Format::Operations {
            take(Err("its format does not show which operations are open".into()))?;
        } else if format == Format::Jsonl {
            let pairing = RefCell::new(Pairing::default());
            pairing.borrow_mut().starts_midway = self.starts_midway;
            let ending =
                pass(&mut || take(pairing.borrow_mut().take_batch()), &|input| jsonl::read_into(input, &pairing))?;
            return Ok((ending, Vec::new()));
        }
        let evidence = RefCell::new(Evidence::default());
        // The next pass reports errors.
        let _ = ops::each(&mut sample.text()?, format, self, &mut |_, op| {
            evidence.borrow_mut().add(op);
            Ok(())
        });
        let interpretation = || evidence.borrow().interpretation(format, self.keys);
        let guess = interpretation();
        let importer = RefCell::new(Importer::new(guess));
        let mut flush = || match interpretation() == guess {
            true => take(importer.borrow_mut().take_batch()),
            false => take(Err("later values have another shape than the first ones".into())),
        };
        let ending = pass(&mut flush, &|input| {
            ops::each(input, format, self, &mut |line, op| {
                evidence.borrow_mut().add(op);
                importer.borrow_mut().op(line, op)
            })
        })?;
        let mut notes = importer.into_inner().finish().map_err(|reason| ReadError::File { reason })?.notes;
        notes.extend(evidence.into_inner().ignored_fields());
        Ok((ending, notes))
    }
}
