//! The micro-operations of a transaction, as one would say them.

use testimony_history::{Answer, Call, Function, Micro, Outcome, Predicate, Value, Verb};

/// A phrase for each; `None` if the call is no transaction. `key` and `value` spell those.
pub(crate) fn phrases(
    call: &Call,
    outcome: &Outcome<Answer>,
    key: &dyn Fn(&Value) -> String,
    value: &dyn Fn(&Value) -> String,
) -> Option<Vec<String>> {
    let (told, ending) = match outcome {
        Outcome::Completed(answer) => (&answer.value, None),
        Outcome::Failed => (&call.value, Some("failed")),
        Outcome::Unknown => (&call.value, Some("outcome unknown")),
    };
    let micros = Micro::decode(told.as_ref().filter(|_| call.f == Function::Txn)?)?;
    let phrase = |micro: &Micro| {
        let (name, what) = (key(&micro.key), value(&micro.value));
        let answer = if ending.is_some() { "?" } else { &what };
        match (micro.verb, Predicate::of(&micro.key)) {
            (Verb::Delete, _) => format!("delete {name}"),
            (Verb::Select, Some(Predicate::Unstated)) => format!("select → {answer}"),
            (Verb::Read, _) => format!("read {name} → {answer}"),
            (Verb::Select, Some(Predicate::Equals(it))) => {
                format!("select = {} → {answer}", value(&it))
            }
            (Verb::Select, _) => format!("select {name} → {answer}"),
            (Verb::Append, _) => format!("append {what} to {name}"),
            (Verb::Write, _) => format!("write {name}={what}"),
            (Verb::Insert, _) => format!("insert {name}={what}"),
        }
    };
    Some(
        micros
            .iter()
            .map(phrase)
            .chain(ending.map(str::to_owned))
            .collect(),
    )
}
