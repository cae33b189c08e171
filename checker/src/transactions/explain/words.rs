//! How sentences name transactions, keys and steps.

use testimony_history::compact::Fate;
use testimony_history::compact::transactions::{Key, NONE, Step};
use testimony_history::{Transactions, Value, Verb};

use crate::transactions::assessment::Dependency;

/// Characters of a value in a sentence.
const VALUE_MAX: usize = 60;

/// So many first values are told; the file of the counterexample has all.
const FIRST_VALUES_MAX: usize = 8;

/// A contradiction in words.
pub(super) struct Account {
    pub(super) name: &'static str,
    pub(super) anomalies: Vec<String>,
    /// The text after the name in the headline.
    pub(super) gist: String,
    pub(super) sentences: Vec<String>,
    pub(super) dependencies: Vec<Dependency>,
}

pub(super) fn t(transaction: u32) -> String {
    format!("T{}", transaction + 1)
}

fn short(text: &str) -> String {
    match text.char_indices().nth(VALUE_MAX) {
        Some((end, _)) => format!("{}...", &text[..end]),
        None => text.to_owned(),
    }
}

pub(super) fn value(value: &Value) -> String {
    short(&value.to_string())
}

pub(super) fn key(history: &Transactions, key: usize) -> String {
    match history.name(key) {
        Value::Str(name) => format!("key {}", short(&name)),
        name => format!("key {}", value(&name)),
    }
}

/// `T1 appended 3 to key x`.
pub(super) fn wrote(history: &Transactions, write: Step) -> String {
    let (writer, key) = (t(history.writer(write.version)), key(history, write.key()));
    let what = value(&history.value(write.version));
    match write.verb() {
        Verb::Append => format!("{writer} appended {what} to {key}"),
        Verb::Insert => format!("{writer} inserted {what} at {key}"),
        _ if history.value(write.version) == Value::Null => format!("{writer} deleted {key}"),
        _ => format!("{writer} wrote {what} to {key}"),
    }
}

/// The same for a version that has a writer.
pub(super) fn wrote_version(history: &Transactions, key: usize, version: u32) -> String {
    let mut steps = history.steps(history.writer(version)).iter();
    let write = steps.find(|it| !it.reads() && (it.key(), it.version) == (key, version));
    write.map_or_else(String::new, |it| wrote(history, *it))
}

/// `T1 found key x absent`.
pub(super) fn found_nothing(history: &Transactions, reader: u32, read: Step) -> String {
    let (reader, key) = (t(reader), key(history, read.key()));
    match read.is_left_out() {
        true => format!("{reader}'s query left out {key}"),
        false => format!("{reader} found {key} absent"),
    }
}

/// The first values of an erased history, and why its unknown outcomes count.
pub(super) fn circumstances(history: &Transactions) -> Vec<String> {
    let keys = (0..).zip(history.keys());
    let filled = keys.filter(|it| history.value(it.1.initial) != Value::Null);
    let held = |(at, it): (usize, &Key)| {
        format!(
            "{} held {}",
            key(history, at),
            value(&history.value(it.initial))
        )
    };
    let held: Vec<String> = filled.take(FIRST_VALUES_MAX).map(held).collect();
    let first = (!held.is_empty()).then(|| format!("At first {}.", held.join(", and ")));
    let unknown = history
        .numbers()
        .filter(|&it| history.fate(it) == Fate::Unknown);
    let why = |number: u32| {
        let (name, call) = (t(number), history.transaction(number).call);
        let mut causes = history
            .absences()
            .iter()
            .filter(|it| it.step.version == NONE);
        if call.line == 0 {
            format!("{name} is not in the file; it stands for the write that a read shows.")
        } else if causes.any(|it| history.causes(it).any(|it| history.writer(it) == number)) {
            format!("The outcome of {name} is unknown, and either outcome was tried.")
        } else {
            format!("The outcome of {name} is unknown, but a read shows its write.")
        }
    };
    first.into_iter().chain(unknown.map(why)).collect()
}

/// `T1 read [3] from key x`, or what it wrote.
pub(super) fn did(history: &Transactions, transaction: u32, step: Step) -> String {
    if !step.reads() {
        return wrote(history, step);
    }
    if step.is_left_out() {
        return found_nothing(history, transaction, step);
    }
    let answer = value(&history.micro(step).value);
    format!(
        "{} read {answer} from {}",
        t(transaction),
        key(history, step.key())
    )
}
