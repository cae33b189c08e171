//! Finds the reads that show an update, so that a report blames no fault which the update survived.

use testimony_core::{Call, Event, Function, Kind, Value};

/// The answers of the reads that have the value of this update.
pub(crate) fn reads_of<'a>(call: &Call, events: &'a [Event]) -> impl Iterator<Item = &'a Event> {
    events.iter().filter(move |event| {
        let is_read = event.kind == Kind::Ok && event.f == Function::Read && event.key == call.key;
        let values = event.value.as_ref().zip(call.value.as_ref());
        is_read && values.is_some_and(|(read, value)| shows(read, &call.f, value))
    })
}

fn shows(read: &Value, update: &Function, value: &Value) -> bool {
    match (update, read, value) {
        (Function::Write, ..) => read == value,
        (Function::Append | Function::Add, Value::List(all), _) => all.contains(value),
        // The piece "7," is not in "17,".
        (Function::Append, Value::Str(text), Value::Str(piece)) => text
            .match_indices(&**piece)
            .any(|(at, _)| !text[..at].ends_with(char::is_alphanumeric)),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_shows_an_append_only_as_a_whole_piece() {
        let has_seven = |text: &str| {
            shows(
                &Value::Str(text.into()),
                &Function::Append,
                &Value::Str("7,".into()),
            )
        };
        assert!(has_seven("7,") && has_seven("17,7,8,"));
        assert!(!has_seven("") && !has_seven("1,17,"));
    }
}
