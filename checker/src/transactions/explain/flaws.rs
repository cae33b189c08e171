//! Words for the anomalies that need no cycle.

use testimony_core::{Transactions, Value};

use super::words::{ViolationText, describe_step, key, transaction_name, value};
use crate::spec::explanation::Why;
use crate::transactions::assessment::Dependency;
use crate::transactions::decide::flaw::{Flaw, Kind};

/// Explains an anomaly that shows on a single key and needs no cycle, such as a read of an aborted
/// write. The history must be shrunk, since every transaction on that key gets a sentence.
pub(super) fn describe_violation(history: &Transactions, flaw: &Flaw) -> ViolationText {
    let (name, summary) = headline(history, flaw);
    let mut sentences = Vec::new();
    let mut dependencies = Vec::new();
    let mut add_dependency = |from, to, why| {
        let dependency = Dependency {
            from,
            to,
            why,
            key: Some(history.name(flaw.key)),
        };
        if from != to && history.numbers().contains(&from) && !dependencies.contains(&dependency) {
            dependencies.push(dependency);
        }
    };

    // Tell what each transaction did with the key, and link its reads to their writers.
    for transaction in history.numbers() {
        let steps = history
            .steps(transaction)
            .iter()
            .filter(|step| step.key() == flaw.key);
        let step_texts: Vec<String> = steps
            .clone()
            .map(|step| describe_step(history, transaction, *step))
            .collect();
        if !step_texts.is_empty() {
            sentences.push(step_texts.join(", then ") + ".");
        }

        if flaw.kind == Kind::LostUpdate {
            continue;
        }
        for read in steps.filter(|step| step.reads()) {
            for element in history.elements(*read) {
                add_dependency(history.writer(element), transaction, Why::ReadsFrom);
            }
        }
    }

    // Some flaws need a conclusion, or advice in case the recording is at fault.
    match (flaw.kind, &flaw.suspects[..]) {
        (Kind::LostUpdate, &[one, other]) => {
            add_dependency(one, other, Why::Missed);
            add_dependency(other, one, Why::Missed);
            sentences.push("Whichever wrote second did not see the other's write.".to_owned());
        }
        (Kind::Aborted, _) => sentences.push(
            "If that failure was not certain, such as a time-out at COMMIT, record it as \"info\"."
                .to_owned(),
        ),
        (Kind::Garbage, _) if lacks_initial_value(history, flaw) => {}
        (Kind::Garbage, _) => sentences.push(
            "If the value is older than the history, record its write, or give --initial or \
             --excerpt."
                .to_owned(),
        ),
        _ => {}
    }

    let anomalies = flaw
        .kind
        .anomalies()
        .iter()
        .map(|&name| name.to_owned())
        .collect();
    ViolationText {
        name,
        anomalies,
        summary,
        sentences,
        dependencies,
    }
}

/// Whether a garbage read lacks the key's initial value, rather than showing an unwritten one.
fn lacks_initial_value(history: &Transactions, flaw: &Flaw) -> bool {
    let is_list = history.keys()[flaw.key].is_list;
    history.lacks_first_elements(flaw.key, flaw.version)
        || (!is_list && history.value(flaw.version) == Value::Null)
}

/// The name of a flaw's anomaly, and the clause that follows it in the headline.
fn headline(history: &Transactions, flaw: &Flaw) -> (&'static str, String) {
    let one = transaction_name(flaw.suspects[0]);
    let other = || transaction_name(flaw.suspects[1]);
    let key = key(history, flaw.key);
    let what = value(&history.value(flaw.version));
    let is_delete = history.value(flaw.version) == Value::Null;
    let saw = if is_delete {
        format!("{one} saw {key} deleted")
    } else {
        format!("{one} saw {what} in {key}")
    };

    match flaw.kind {
        Kind::Garbage if lacks_initial_value(history, flaw) => (
            "lost first value",
            format!("{one} missed what {key} held at first, and no transaction had removed that"),
        ),
        Kind::OwnUnseen if is_delete => (
            "own write not seen",
            format!("{one} deleted {key}, and then still found it"),
        ),
        Kind::Garbage => ("garbage read", format!("{saw}, which no transaction wrote")),
        Kind::Duplicate => (
            "duplicate element",
            format!("{saw} twice, but it was appended once"),
        ),
        Kind::Aborted | Kind::DirtyUpdate => (
            "aborted read",
            format!("{saw}, but {}, which wrote it, failed", other()),
        ),
        Kind::Intermediate => (
            "intermediate read",
            format!("{saw} without {}'s later write to that key", other()),
        ),
        Kind::Incompatible => (
            "incompatible orders",
            format!(
                "neither of two reads of {key} begins the other, so an append was lost or moved"
            ),
        ),
        Kind::Future => ("future read", format!("{saw} before it wrote that itself")),
        Kind::Torn => (
            "torn appends",
            format!("{key} lacks or reorders appends of one transaction"),
        ),
        Kind::LostUpdate => (
            "lost update",
            format!(
                "{one} and {} read the same version of {key}, and both wrote it",
                other()
            ),
        ),
        Kind::Overtaken => (
            "lost update",
            format!("{key} changed between a transaction's read and its append"),
        ),
        Kind::OwnUnseen => (
            "own write not seen",
            format!("{one} wrote {what} to {key}, and then did not read it back"),
        ),
        Kind::Unrepeatable => (
            "non-repeatable read",
            format!("{key} changed between two reads of {one}"),
        ),
    }
}
