//! Words for the anomalies that need no cycle.

use testimony_core::{Transactions, Value};

use super::words::{ViolationText, describe_step, key, transaction_name, value};
use crate::spec::explanation::Why;
use crate::transactions::assessment::Dependency;
use crate::transactions::decide::flaw::{Flaw, Kind};
use crate::transactions::decide::spines::reads;

/// Explains an anomaly that shows on a single key and needs no cycle, such as a read of an aborted
/// write. The history must be shrunk, since every transaction on that key gets a sentence.
pub(super) fn describe_violation(history: &Transactions, flaw: &Flaw) -> ViolationText {
    let mut sentences: Vec<String> = history
        .numbers()
        .filter_map(|transaction| describe_use_of_key(history, transaction, flaw.key))
        .collect();
    sentences.extend(closing_sentence(history, flaw).map(str::to_owned));

    let anomalies = flaw.kind.anomalies().iter();
    ViolationText {
        name: anomaly_name(history, flaw),
        anomalies: anomalies.map(|&name| name.to_owned()).collect(),
        summary: summarize_anomaly(history, flaw),
        sentences,
        dependencies: dependencies_of(history, flaw),
    }
}

/// Says what `transaction` did with `key`, or returns `None` if it did nothing with it.
fn describe_use_of_key(history: &Transactions, transaction: u32, key: usize) -> Option<String> {
    let clauses: Vec<String> = history
        .steps(transaction)
        .iter()
        .filter(|step| step.key() == key)
        .map(|step| describe_step(history, transaction, *step))
        .collect();
    if clauses.is_empty() {
        return None;
    }
    Some(clauses.join(", then ") + ".")
}

/// The conclusion that some flaws need, or advice in case the recording is at fault.
fn closing_sentence(history: &Transactions, flaw: &Flaw) -> Option<&'static str> {
    match flaw.kind {
        Kind::LostUpdate => Some("Whichever wrote second did not see the other's write."),
        Kind::Aborted => Some(
            "If that failure was not certain, such as a time-out at COMMIT, record it as \"info\".",
        ),
        Kind::Garbage if lacks_initial_value(history, flaw) => None,
        Kind::Garbage => Some(
            "If the value is older than the history, record its write, or give --initial or \
             --excerpt.",
        ),
        _ => None,
    }
}

/// Lists the dependencies between different transactions that illustrate `flaw`, each once.
fn dependencies_of(history: &Transactions, flaw: &Flaw) -> Vec<Dependency> {
    let candidates = match flaw.suspects[..] {
        [one, other] if flaw.kind == Kind::LostUpdate => vec![
            dependency(history, flaw.key, one, other, Why::Missed),
            dependency(history, flaw.key, other, one, Why::Missed),
        ],
        _ => read_dependencies(history, flaw.key),
    };

    let mut distinct = Vec::new();
    for candidate in candidates {
        let has_source = history.numbers().contains(&candidate.from);
        if has_source && candidate.from != candidate.to && !distinct.contains(&candidate) {
            distinct.push(candidate);
        }
    }
    distinct
}

/// Links the writer of each value that was read from `key` to its reader.
fn read_dependencies(history: &Transactions, key: usize) -> Vec<Dependency> {
    let mut dependencies = Vec::new();
    for (reader, read) in reads(history).filter(|(_, read)| read.key() == key) {
        for element in history.elements(read) {
            let writer = history.writer(element);
            dependencies.push(dependency(history, key, writer, reader, Why::ReadsFrom));
        }
    }
    dependencies
}

/// The dependency that puts the transaction `from` before `to` because of `key`.
fn dependency(history: &Transactions, key: usize, from: u32, to: u32, why: Why) -> Dependency {
    Dependency {
        from,
        to,
        why,
        key: Some(history.name(key)),
    }
}

/// Whether a garbage read lacks the key's initial value, rather than showing an unwritten one.
fn lacks_initial_value(history: &Transactions, flaw: &Flaw) -> bool {
    let is_list = history.keys()[flaw.key].is_list;
    history.lacks_first_elements(flaw.key, flaw.version)
        || (!is_list && history.value(flaw.version) == Value::Null)
}

/// The name of a flaw's anomaly, with which the headline begins.
fn anomaly_name(history: &Transactions, flaw: &Flaw) -> &'static str {
    match flaw.kind {
        Kind::Garbage if lacks_initial_value(history, flaw) => "lost first value",
        Kind::Garbage => "garbage read",
        Kind::Duplicate => "duplicate element",
        Kind::Aborted | Kind::DirtyUpdate => "aborted read",
        Kind::Intermediate => "intermediate read",
        Kind::Incompatible => "incompatible orders",
        Kind::Future => "future read",
        Kind::Torn => "torn appends",
        Kind::LostUpdate | Kind::Overtaken => "lost update",
        Kind::OwnUnseen => "own write not seen",
        Kind::Unrepeatable => "non-repeatable read",
    }
}

/// Describes a database anomaly in one line for the user, for example: "T1 saw 5 in key x, which no
/// transaction wrote".
fn summarize_anomaly(history: &Transactions, flaw: &Flaw) -> String {
    let reader = transaction_name(flaw.suspects[0]);
    // Only some anomalies involve a second transaction, so look it up on demand.
    let writer = || transaction_name(flaw.suspects[1]);
    let key = key(history, flaw.key);
    let value = value(&history.value(flaw.version));
    let is_delete = history.value(flaw.version) == Value::Null;

    // Many of the messages begin with what the reader saw.
    let observation = if is_delete {
        format!("{reader} saw {key} deleted")
    } else {
        format!("{reader} saw {value} in {key}")
    };

    match flaw.kind {
        Kind::Garbage if lacks_initial_value(history, flaw) => {
            format!("{reader} missed what {key} held at first, and no transaction had removed that")
        }
        Kind::Garbage => format!("{observation}, which no transaction wrote"),
        Kind::Duplicate => format!("{observation} twice, but it was appended once"),
        Kind::Aborted | Kind::DirtyUpdate => {
            format!("{observation}, but {}, which wrote it, failed", writer())
        }
        Kind::Intermediate => format!(
            "{observation} without {}'s later write to that key",
            writer()
        ),
        Kind::Future => format!("{observation} before it wrote that itself"),
        Kind::Incompatible => format!(
            "neither of two reads of {key} begins the other, so an append was lost or moved"
        ),
        Kind::Torn => format!("{key} lacks or reorders appends of one transaction"),
        Kind::LostUpdate => format!(
            "{reader} and {} read the same version of {key}, and both wrote it",
            writer()
        ),
        Kind::Overtaken => format!("{key} changed between a transaction's read and its append"),
        Kind::OwnUnseen if is_delete => format!("{reader} deleted {key}, and then still found it"),
        Kind::OwnUnseen => {
            format!("{reader} wrote {value} to {key}, and then did not read it back")
        }
        Kind::Unrepeatable => format!("{key} changed between two reads of {reader}"),
    }
}
