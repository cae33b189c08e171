//! The micro-operations of a transaction, as one would say them.

use testimony_core::{Answer, Call, Function, Micro, Outcome, Predicate, Value, Verb};

/// A phrase for each micro-operation; `None` if the call is no transaction. `key` and `value`
/// format its keys and values.
pub(crate) fn phrases(
    call: &Call,
    outcome: &Outcome<Answer>,
    key: &dyn Fn(&Value) -> String,
    value: &dyn Fn(&Value) -> String,
) -> Option<Vec<String>> {
    if call.f != Function::Txn {
        return None;
    }

    // Only an answer has the values that were read. Without one, a read shows `?`.
    let (encoded, ending) = match outcome {
        Outcome::Completed(answer) => (&answer.value, None),
        Outcome::Failed => (&call.value, Some("failed")),
        Outcome::Unknown => (&call.value, Some("outcome unknown")),
    };
    let micros = Micro::decode(encoded.as_ref()?)?;

    let mut phrases = Vec::new();
    for micro in &micros {
        let name = key(&micro.key);
        let what = value(&micro.value);
        let answer = if ending.is_some() { "?" } else { &what };
        phrases.push(match (micro.verb, Predicate::of(&micro.key)) {
            (Verb::Delete, _) => format!("delete {name}"),
            (Verb::Select, Some(Predicate::Unstated)) => format!("select → {answer}"),
            (Verb::Read, _) => format!("read {name} → {answer}"),
            (Verb::Select, Some(Predicate::Equals(wanted))) => {
                format!("select = {} → {answer}", value(&wanted))
            }
            (Verb::Select, _) => format!("select {name} → {answer}"),
            (Verb::Append, _) => format!("append {what} to {name}"),
            (Verb::Write, _) => format!("write {name}={what}"),
            (Verb::Insert, _) => format!("insert {name}={what}"),
        });
    }

    if let Some(ending) = ending {
        phrases.push(ending.to_owned());
    }
    Some(phrases)
}
