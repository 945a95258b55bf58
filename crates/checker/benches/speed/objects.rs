//! The fast paths of counters, sets, queues, stacks and versions on a million operations of fifty clients.

use std::collections::{BTreeSet, VecDeque};

use rashomon_checker::models::{Bag, Counter, Queue, Set, VersionedRegister};
use rashomon_checker::{Checker, Operation};
use rashomon_history::{Call, Key, Returned, Value};

use super::generate::{self, Recipe, Source};
use super::{VALID, run};

const RECIPE: Recipe = Recipe { operations: 1_000_000, clients: 50, ..VALID };
const SHORT: Recipe = Recipe { operations: 100_000, ..RECIPE };

pub(crate) fn run_all(is_wanted: impl Fn(&str) -> bool) {
    if is_wanted("queue 1M C=50") {
        run("queue 1M C=50", Checker::new(Queue::Fifo), &history(&RECIPE, queue(VecDeque::pop_front)));
    }
    if is_wanted("bag 1M C=50") {
        run("bag 1M C=50", Checker::new(Bag), &history(&RECIPE, queue(VecDeque::pop_back)));
    }
    for (name, recipe) in [("100k C=50", &SHORT), ("1M C=50", &RECIPE)] {
        if is_wanted(&format!("stack {name}")) {
            run(&format!("stack {name}"), Checker::new(Queue::Stack), &history(recipe, stack()));
        }
        if is_wanted(&format!("priority {name}")) {
            let checker = Checker::new(Queue::SmallestFirst);
            run(&format!("priority {name}"), checker, &history(recipe, priority_queue()));
        }
    }
    if is_wanted("set 1M C=50") {
        run("set 1M C=50", Checker::new(Set::of(&[])), &history(&RECIPE, set()));
    }
    if is_wanted("counter 1M C=50") {
        run("counter 1M C=50", Checker::new(Counter::default()), &history(&RECIPE, counter()));
    }
    if is_wanted("versions 1M C=50") {
        run("versions 1M C=50", Checker::new(VersionedRegister::default()), &history(&RECIPE, versions()));
    }
}

/// Like [`generate::history`], but the numbers start at 1.
fn history(
    recipe: &Recipe,
    mut next: impl FnMut(&mut Source, i64) -> (Call, Returned),
) -> Vec<Operation<Call, Returned>> {
    generate::history(recipe, |source, number| next(source, number + 1))
}

fn queue(take: fn(&mut VecDeque<i64>) -> Option<i64>) -> impl FnMut(&mut Source, i64) -> (Call, Returned) {
    let key = Key::from("q");
    let mut values = VecDeque::new();
    move |source, number| {
        let key = key.clone();
        if source.below(2) == 0 {
            values.push_back(number);
            return (Call::Enqueue { key, value: number.into() }, Returned::Done);
        }
        (Call::Dequeue { key }, Returned::Value(take(&mut values).map_or(Value::Nil, Value::Int)))
    }
}

fn stack() -> impl FnMut(&mut Source, i64) -> (Call, Returned) {
    let key = Key::from("s");
    let mut values = Vec::new();
    move |source, number| {
        let key = key.clone();
        if source.below(2) == 0 {
            values.push(number);
            return (Call::Push { key, value: number.into() }, Returned::Done);
        }
        (Call::Pop { key }, Returned::Value(values.pop().map_or(Value::Nil, Value::Int)))
    }
}

/// Values in no order, each once.
fn priority_queue() -> impl FnMut(&mut Source, i64) -> (Call, Returned) {
    let key = Key::from("q");
    let mut values = BTreeSet::new();
    move |source, number| {
        let key = key.clone();
        if source.below(2) == 0 {
            let value = (source.below(1 << 30) as i64) << 30 | number;
            values.insert(value);
            return (Call::Enqueue { key, value: value.into() }, Returned::Done);
        }
        (Call::Dequeue { key }, Returned::Value(values.pop_first().map_or(Value::Nil, Value::Int)))
    }
}

/// Half adds and removes, half contains. Each element is used about twenty times.
fn set() -> impl FnMut(&mut Source, i64) -> (Call, Returned) {
    let key = Key::from("s");
    let mut there = BTreeSet::new();
    move |source, _| {
        let element = source.below(RECIPE.operations as u64 / 20) as i64;
        let key = key.clone();
        let value = Value::Int(element);
        match source.below(4) {
            0 => (Call::Add { key, value }, Returned::Flag(there.insert(element))),
            1 => (Call::Remove { key, value }, Returned::Flag(there.remove(&element))),
            _ => (Call::Contains { key, value }, Returned::Flag(there.contains(&element))),
        }
    }
}

fn counter() -> impl FnMut(&mut Source, i64) -> (Call, Returned) {
    let key = Key::from("c");
    let mut sum = 0;
    move |source, _| {
        let key = key.clone();
        if source.below(2) == 0 {
            return (Call::Read { key }, Returned::Value(sum.into()));
        }
        sum += 1;
        (Call::Increment { key, by: 1 }, Returned::Done)
    }
}

/// Only a hundred different values, so that only the versions show the order.
fn versions() -> impl FnMut(&mut Source, i64) -> (Call, Returned) {
    let key = Key::from("x");
    let mut version = 0;
    let mut value = Value::Nil;
    move |source, _| {
        let key = key.clone();
        let (call, returned) = if source.below(2) == 0 {
            (Call::Read { key }, Returned::Value(value.clone()))
        } else {
            version += 1;
            value = Value::Int(source.below(100) as i64);
            (Call::Write { key, value: value.clone() }, Returned::Done)
        };
        (call, returned.with_version(version))
    }
}
