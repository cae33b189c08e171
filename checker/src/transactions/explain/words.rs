//! How sentences name transactions, keys and steps.

use testimony_core::compact::Fate;
use testimony_core::compact::transactions::{NONE, Step};
use testimony_core::words::shortened;
use testimony_core::{Transactions, Value, Verb};

use crate::transactions::assessment::Dependency;

/// The most characters of a value that a sentence shows.
const VALUE_MAX: usize = 60;

/// How many initial values are listed; the file of the counterexample has all.
const FIRST_VALUES_MAX: usize = 8;

/// A contradiction in words.
pub(super) struct ViolationText {
    pub(super) name: &'static str,
    pub(super) anomalies: Vec<String>,
    /// The text after the name in the headline.
    pub(super) summary: String,
    pub(super) sentences: Vec<String>,
    pub(super) dependencies: Vec<Dependency>,
}

/// The name of a transaction in a sentence: T1, T2, and so on.
pub(super) fn transaction_name(transaction: u32) -> String {
    format!("T{}", transaction + 1)
}

fn short(text: &str) -> String {
    shortened(text, VALUE_MAX, "...")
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

/// A write in words, such as `T1 appended 3 to key x`.
pub(super) fn describe_write(history: &Transactions, write: Step) -> String {
    let writer = transaction_name(history.writer(write.version));
    let key = key(history, write.key());
    let what = value(&history.value(write.version));
    match write.verb() {
        Verb::Append => format!("{writer} appended {what} to {key}"),
        Verb::Insert => format!("{writer} inserted {what} at {key}"),
        _ if history.value(write.version) == Value::Null => format!("{writer} deleted {key}"),
        _ => format!("{writer} wrote {what} to {key}"),
    }
}

/// The write that made a version, in words. The version must have a writer.
pub(super) fn describe_write_of(history: &Transactions, key: usize, version: u32) -> String {
    let mut steps = history.steps(history.writer(version)).iter();
    let write = steps.find(|step| !step.reads() && (step.key(), step.version) == (key, version));
    write.map_or_else(String::new, |step| describe_write(history, *step))
}

/// A read that found nothing in words, such as `T1 found key x absent`.
pub(super) fn describe_empty_read(history: &Transactions, reader: u32, read: Step) -> String {
    let reader = transaction_name(reader);
    let key = key(history, read.key());
    if read.is_left_out() {
        format!("{reader}'s query left out {key}")
    } else {
        format!("{reader} found {key} absent")
    }
}

/// The closing sentences of a counterexample: what its keys held at first, and why each of its
/// transactions of unknown outcome is taken into account.
pub(super) fn describe_assumptions(history: &Transactions) -> Vec<String> {
    let mut sentences = Vec::from_iter(describe_initial_values(history));
    for transaction in history.numbers() {
        if history.fate(transaction) == Fate::Unknown {
            sentences.push(describe_unknown_outcome(history, transaction));
        }
    }
    sentences
}

/// Says what the keys held at first, or returns `None` if all were empty.
fn describe_initial_values(history: &Transactions) -> Option<String> {
    let clauses: Vec<String> = history
        .keys()
        .iter()
        .map(|column| history.value(column.initial))
        .enumerate()
        .filter(|(_, initial)| *initial != Value::Null)
        .take(FIRST_VALUES_MAX)
        .map(|(at, initial)| format!("{} held {}", key(history, at), value(&initial)))
        .collect();
    if clauses.is_empty() {
        return None;
    }
    Some(format!("At first {}.", clauses.join(", and ")))
}

/// Says why a transaction matters although its outcome is unknown.
fn describe_unknown_outcome(history: &Transactions, transaction: u32) -> String {
    const NOT_IN_FILE: u32 = 0;

    let name = transaction_name(transaction);
    if history.transaction(transaction).call.line == NOT_IN_FILE {
        format!("{name} is not in the file; it stands for the write that a read shows.")
    } else if may_explain_empty_read(history, transaction) {
        format!("The outcome of {name} is unknown, and either outcome was tried.")
    } else {
        format!("The outcome of {name} is unknown, but a read shows its write.")
    }
}

/// Whether a write of `transaction` may be why a read found nothing, where no answer tells why.
fn may_explain_empty_read(history: &Transactions, transaction: u32) -> bool {
    history
        .absences()
        .iter()
        .filter(|absence| absence.step.version == NONE)
        .flat_map(|absence| history.causes(absence))
        .any(|cause| history.writer(cause) == transaction)
}

/// Any step in words, such as `T1 read [3] from key x`.
pub(super) fn describe_step(history: &Transactions, transaction: u32, step: Step) -> String {
    if !step.reads() {
        return describe_write(history, step);
    }
    if step.is_left_out() {
        return describe_empty_read(history, transaction, step);
    }
    let answer = value(&history.micro(step).value);
    format!(
        "{} read {answer} from {}",
        transaction_name(transaction),
        key(history, step.key())
    )
}
