//! The micro-operations of a transaction, as one would say them.

use testimony_core::{Answer, Call, Function, Micro, Outcome, Predicate, Value, Verb};

/// Describes the steps of a transaction, for example `["read x → ?", "write y=2", "failed"]`.
/// Returns `None` if the call is no transaction.
pub(crate) fn phrases(
    call: &Call,
    outcome: &Outcome<Answer>,
    format_key: &dyn Fn(&Value) -> String,
    format_value: &dyn Fn(&Value) -> String,
) -> Option<Vec<String>> {
    if call.f != Function::Txn {
        return None;
    }

    // Prefer the answer to the call, because only the answer has the values that were read.
    let encoded_steps = match outcome {
        Outcome::Completed(answer) => &answer.value,
        Outcome::Failed | Outcome::Unknown => &call.value,
    };
    let mut phrases = Vec::new();
    for step in &Micro::decode(encoded_steps.as_ref()?)? {
        phrases.push(describe_step(step, outcome, format_key, format_value));
    }

    match outcome {
        Outcome::Completed(_) => {}
        Outcome::Failed => phrases.push("failed".to_owned()),
        Outcome::Unknown => phrases.push("outcome unknown".to_owned()),
    }
    Some(phrases)
}

/// Describes one step of a transaction. A read shows `?` unless the transaction completed.
fn describe_step(
    step: &Micro,
    outcome: &Outcome<Answer>,
    format_key: &dyn Fn(&Value) -> String,
    format_value: &dyn Fn(&Value) -> String,
) -> String {
    let key = format_key(&step.key);
    let value = format_value(&step.value);
    let answer = match outcome {
        Outcome::Completed(_) => value.as_str(),
        Outcome::Failed | Outcome::Unknown => "?",
    };
    match step.verb {
        Verb::Read => format!("read {key} → {answer}"),
        Verb::Write => format!("write {key}={value}"),
        Verb::Insert => format!("insert {key}={value}"),
        Verb::Append => format!("append {value} to {key}"),
        Verb::Delete => format!("delete {key}"),
        Verb::Select => match Predicate::of(&step.key) {
            Some(Predicate::Unstated) => format!("select → {answer}"),
            Some(Predicate::Equals(wanted)) => {
                format!("select = {} → {answer}", format_value(&wanted))
            }
            _ => format!("select {key} → {answer}"),
        },
    }
}
