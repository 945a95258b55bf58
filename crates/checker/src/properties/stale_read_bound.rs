//! Checks that a read sees every write that was acknowledged more than a given time before the read was invoked.
//!
//! A read of a list or a set must return every such element. A read of a register must return the written value or a
//! newer one. Of two values, one is known to be newer if its write was invoked after the write of the other one had
//! completed. For this purpose, a write completes when it is acknowledged or when a read that returned its value
//! completes, whichever comes first. So a read of v is stale from the completion of the first write that was invoked
//! after the write of v had completed. A value that was never written counts as the initial one.
//!
//! If a value was written more than once, the last completion of these writes counts. The same is true for nil, which
//! may be the initial value. So no read is reported by mistake, but some stale reads may be missed.

use std::time::Duration;

use rashomon_history::{Call, Key, Operation, Outcome, Returned, Value, duration};

use super::run::{Halt, Inconclusive, Numbers, Run};
use super::set_element::{Element, NONE, SetElements};
use crate::recorded::access::{completed, plain};
use crate::report::{AnomalyKind, UnknownReason};

/// One value of one register.
#[derive(Clone, Copy)]
struct Written {
    /// The number of writes that did not fail, and the one of them that completed last.
    times: u32,
    write: u32,
    /// Of the reads that returned it, the one that completed first.
    first_observed: u32,
    is_nil: bool,
}

/// A write that may have replaced the previous value.
#[derive(Clone, Copy)]
struct Write {
    position: u32,
    value: u32,
    /// The index of the write that completed first, among this one and those that were invoked later.
    first_completion: u32,
}

struct Read {
    position: u32,
    register: u32,
    value: u32,
}

#[derive(Default, Clone)]
struct Register {
    /// By invocation.
    writes: Vec<Write>,
}

struct Bound<'a> {
    delta_ns: u64,
    keys: Numbers<&'a Key>,
    /// For each object, whether it is a list or a set.
    grows: Vec<bool>,
    registers: Vec<Register>,
    values: Numbers<(usize, &'a Value)>,
    written: Vec<Written>,
    reads: Vec<Read>,
    lists: SetElements<'a>,
    staleness_ns: Vec<u64>,
    /// The number of reads that were invoked late enough after a write to be stale.
    decided: u64,
}

pub(super) fn check(run: &mut Run<'_>, delta: Duration) -> Result<Inconclusive, Halt> {
    for name in ["write", "acknowledged", "read", "decided", AnomalyKind::Stale.name()] {
        run.count(name, 0);
    }
    let mut all = Bound {
        delta_ns: u64::try_from(delta.as_nanos()).unwrap_or(u64::MAX),
        keys: Numbers::new(),
        grows: Vec::new(),
        registers: Vec::new(),
        values: Numbers::new(),
        written: Vec::new(),
        reads: Vec::new(),
        lists: SetElements::new(),
        staleness_ns: Vec::new(),
        decided: 0,
    };
    run.order_by_object()?;
    all.find_objects(run)?;
    for index in 0..run.order.len() {
        run.step()?;
        all.read(run, run.order[index])?;
    }
    run.objects(all.keys.len());
    all.check_registers(run)?;
    all.check_lists(run)?;
    run.latencies("stale", std::mem::take(&mut all.staleness_ns));
    run.count("decided", all.decided);
    let within = duration(all.delta_ns);
    Ok((all.decided == 0)
        .then(|| UnknownReason::nothing(format!("no read began more than {within} after a write was over"))))
}

impl<'a> Bound<'a> {
    /// Determines which objects are lists or sets.
    fn find_objects(&mut self, run: &mut Run<'a>) -> Result<(), Halt> {
        for index in 0..run.order.len() {
            run.step()?;
            let operation = run.operation(run.order[index]);
            let Some(key) = operation.call.key() else { return Err(Halt::UnsupportedOperation(run.order[index])) };
            let number = self.keys.number(run, key)?;
            if number == self.grows.len() {
                run.push(&mut self.grows, false)?;
                run.push(&mut self.registers, Register::default())?;
            }
            self.grows[number] |= matches!(operation.call, Call::Append { .. } | Call::Add { .. })
                || matches!(&operation.outcome, Outcome::Ok(returned) if matches!(plain(returned), Returned::List(_)));
        }
        Ok(())
    }

    fn read(&mut self, run: &mut Run<'a>, position: u32) -> Result<(), Halt> {
        let operation = run.operation(position);
        let Some(key) = operation.call.key() else { return Ok(()) };
        let Some(object) = self.keys.get(key) else { return Ok(()) };
        let returned = match &operation.outcome {
            Outcome::Ok(returned) => Some(plain(returned)),
            Outcome::Info(_) => None,
            Outcome::Fail(_) => return Ok(()),
        };
        match (&operation.call, returned) {
            (Call::Read { .. }, None) => Ok(()),
            (Call::Append { value, .. } | Call::Add { value, .. }, returned) => {
                run.count("write", 1);
                run.count("acknowledged", u64::from(returned.is_some()));
                self.lists.put(run, key, value, position)
            }
            (Call::Read { .. }, Some(Returned::List(values))) => {
                run.count("read", 1);
                self.lists.add_read(run, key, values, position)
            }
            (Call::Read { .. }, Some(Returned::Value(Value::Nil))) if self.grows[object] => {
                run.count("read", 1);
                self.lists.add_read(run, key, &[], position)
            }
            _ if self.grows[object] => Err(Halt::UnsupportedOperation(position)),
            (Call::Read { .. }, Some(Returned::Value(value))) => self.see(run, object, value, position),
            (Call::Write { value, .. }, _) => self.write(run, object, value, position),
            (Call::Delete { .. }, _) => self.write(run, object, &Value::Nil, position),
            (Call::Cas { to, .. }, None) => self.write(run, object, to, position),
            (Call::Cas { from, to, .. }, Some(Returned::Swapped)) => {
                self.see(run, object, from, position)?;
                self.write(run, object, to, position)
            }
            (Call::Cas { .. }, Some(Returned::NotSwapped { current })) => match current {
                Some(current) => self.see(run, object, current, position),
                None => Ok(()),
            },
            _ => Err(Halt::UnsupportedOperation(position)),
        }
    }

    fn value(&mut self, run: &mut Run<'a>, register: usize, value: &'a Value) -> Result<usize, Halt> {
        let number = self.values.number(run, (register, value))?;
        if number == self.written.len() {
            run.push(
                &mut self.written,
                Written { times: 0, write: NONE, first_observed: NONE, is_nil: *value == Value::Nil },
            )?;
        }
        Ok(number)
    }

    fn write(&mut self, run: &mut Run<'a>, register: usize, value: &'a Value, position: u32) -> Result<(), Halt> {
        run.count("write", 1);
        run.count("acknowledged", u64::from(matches!(run.operation(position).outcome, Outcome::Ok(_))));
        let number = self.value(run, register, value)?;
        let written = &mut self.written[number];
        written.times += 1;
        if written.write == NONE || completed(run.operation(written.write)) < completed(run.operation(position)) {
            written.write = position;
        }
        let first_completion = self.registers[register].writes.len() as u32;
        let write = Write { position, value: number as u32, first_completion };
        run.push(&mut self.registers[register].writes, write)
    }

    fn see(&mut self, run: &mut Run<'a>, register: usize, value: &'a Value, position: u32) -> Result<(), Halt> {
        run.count("read", 1);
        let number = self.value(run, register, value)?;
        let first_observed = &mut self.written[number].first_observed;
        if *first_observed == NONE || completed(run.operation(position)) < completed(run.operation(*first_observed)) {
            *first_observed = position;
        }
        run.push(&mut self.reads, Read { position, register: register as u32, value: number as u32 })
    }

    /// The operation that first showed the completion of a write of the value: the write itself, or a read.
    fn completion_evidence(&self, run: &Run<'a>, value: u32, write: u32) -> u32 {
        let Written { times, first_observed, is_nil, .. } = self.written[value as usize];
        if times > 1 || is_nil || first_observed == NONE {
            return write;
        }
        let wrote = run.operation(write);
        let read_value = run.operation(first_observed);
        // A read that completed before the write was invoked returned the initial value.
        let is_observed_first = wrote.invoke_index <= completed(read_value) && completed(read_value) < completed(wrote);
        if is_observed_first { first_observed } else { write }
    }

    fn check_registers(&mut self, run: &mut Run<'a>) -> Result<(), Halt> {
        for register in 0..self.registers.len() {
            let completion_of = |index: usize| {
                let Write { position, value, .. } = self.registers[register].writes[index];
                completed(run.operation(self.completion_evidence(run, value, position)))
            };
            let mut first_completion = self.registers[register].writes.len().saturating_sub(1);
            let mut firsts = Vec::with_capacity(self.registers[register].writes.len());
            for index in (0..self.registers[register].writes.len()).rev() {
                if completion_of(index) <= completion_of(first_completion) {
                    first_completion = index;
                }
                firsts.push(first_completion as u32);
            }
            for (write, first) in self.registers[register].writes.iter_mut().rev().zip(firsts) {
                write.first_completion = first;
            }
        }
        for read in std::mem::take(&mut self.reads) {
            run.step()?;
            self.check_read(run, &read)?;
        }
        Ok(())
    }

    /// Of the writes of a register from an index on, the one that completed first, and the operation that showed it.
    fn first_completion(&self, run: &Run<'a>, register: u32, index: usize) -> Option<(u32, u32)> {
        let writes = &self.registers[register as usize].writes;
        let Write { position, value, .. } = writes[writes.get(index)?.first_completion as usize];
        Some((position, self.completion_evidence(run, value, position)))
    }

    fn check_read(&mut self, run: &mut Run<'a>, read: &Read) -> Result<(), Halt> {
        let Some((_, first_completion)) = self.first_completion(run, read.register, 0) else { return Ok(()) };
        if self.lateness_ns(run, first_completion, read.position).is_none() {
            return Ok(());
        }
        self.decided += 1;
        let writes = &self.registers[read.register as usize].writes;
        let Written { times, write, .. } = self.written[read.value as usize];
        // The first write that was invoked after the write of the returned value had completed. For the initial value,
        // the first write of all.
        let newer = if times == 0 {
            0
        } else {
            let completed_at = completed(run.operation(self.completion_evidence(run, read.value, write)));
            writes.partition_point(|write| run.operation(write.position).invoke_index <= completed_at)
        };
        let Some((newer, completion_evidence)) = self.first_completion(run, read.register, newer) else {
            return Ok(());
        };
        let Some(late_ns) = self.lateness_ns(run, completion_evidence, read.position) else { return Ok(()) };
        run.push(&mut self.staleness_ns, late_ns)?;
        let key = run.operation(read.position).call.key();
        let mut positions = vec![read.position, completion_evidence, newer];
        positions.extend((times > 0).then_some(write));
        run.violation(AnomalyKind::Stale, key, &positions, |describer| {
            let older = match times {
                0 => "The returned value was the initial one, or was never written.".to_owned(),
                1.. => format!("What it saw was older: {}.", describer.whole(write)),
            };
            let shown = if newer == completion_evidence {
                String::new()
            } else {
                format!(", as {} shows", describer.whole(completion_evidence))
            };
            let read = describer.whole(read.position);
            let newer = describer.whole(newer);
            format!("{read}, {} after this was over: {newer}{shown}. {older}", duration(late_ns))
        });
        Ok(())
    }

    /// The time from the completion of `over` to the invocation of the other operation, if it exceeds the bound.
    fn lateness_ns(&self, run: &Run<'a>, finished: u32, started: u32) -> Option<u64> {
        let finished = run.operation(finished);
        let started = run.operation(started);
        lateness_ns(finished, started).filter(|late_ns| *late_ns > self.delta_ns || self.delta_ns == 0)
    }

    fn check_lists(&mut self, run: &mut Run<'a>) -> Result<(), Halt> {
        self.lists.find_misses(run)?;
        for number in 0..self.lists.elements.len() {
            run.step()?;
            let element = &self.lists.elements[number];
            let Element { value, known, missed, .. } = *element;
            let last_read = self.lists.last_read(element);
            if known == NONE || last_read == NONE || self.lateness_ns(run, known, last_read).is_none() {
                continue;
            }
            self.decided += 1;
            let late_ns = (missed != NONE).then(|| self.lateness_ns(run, known, missed)).flatten();
            let Some(late_ns) = late_ns else { continue };
            run.push(&mut self.staleness_ns, late_ns)?;
            let key = run.operation(known).call.key();
            run.violation(AnomalyKind::Stale, key, &[known, missed], |describer| {
                let late = duration(late_ns);
                let missed = describer.whole(missed);
                format!("{missed}, without {value}, {late} after it was known to be there: {}.", describer.whole(known))
            });
        }
        Ok(())
    }
}

/// The time from the completion of one operation to the invocation of the other, if it was invoked later.
fn lateness_ns(finished: &Operation, started: &Operation) -> Option<u64> {
    let is_later = completed(finished) < started.invoke_index;
    is_later.then(|| started.invoked.0.saturating_sub(finished.completed.unwrap_or(finished.invoked).0))
}
