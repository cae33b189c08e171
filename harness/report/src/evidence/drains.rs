//! Joins the dequeues that came from one drain into a drain again. Only a drain tells the reader of
//! a file that they happened in order, and all between one call and its return.

use testimony_core::{Answer, Outcome, Value};

use crate::words::phrase::Recorded;

/// The operations, with the dequeues of each recorded drain joined into one operation.
pub(super) fn joined(operations: &[Recorded]) -> Vec<Recorded> {
    let mut joined: Vec<Recorded> = Vec::with_capacity(operations.len());
    let mut places: Vec<u32> = Vec::with_capacity(operations.len());
    for operation in operations {
        let before = operation.after.map(|before| places[before as usize]);
        let drain = before.filter(|&before| is_same_call(&joined[before as usize], operation));
        let known = drain.filter(|&before| taken(&joined[before as usize]).is_some());
        if let (Some(place), Some(element)) = (known, taken(operation)) {
            add(&mut joined[place as usize], element);
            places.push(place);
            continue;
        }
        places.push(u32::try_from(joined.len()).unwrap_or(u32::MAX));
        joined.push(Recorded {
            // A dequeue of the drain that was not joined, as one of unknown outcome, is not ordered
            // after that drain.
            after: if drain.is_none() { before } else { None },
            ..operation.clone()
        });
    }
    joined
}

/// Whether two operations were called on one line of the file.
fn is_same_call(first: &Recorded, second: &Recorded) -> bool {
    first.call.line == second.call.line && first.call.line != 0
}

fn taken(operation: &Recorded) -> Option<&Value> {
    match &operation.outcome {
        Outcome::Completed(answer) => answer.value.as_ref(),
        Outcome::Failed | Outcome::Unknown => None,
    }
}

fn add(drain: &mut Recorded, element: &Value) {
    let mut elements = match taken(drain) {
        Some(Value::List(elements)) if drain.input.f.is_drain() => elements.to_vec(),
        first => first.cloned().into_iter().collect(),
    };
    elements.push(element.clone());
    drain.input.f = "drain".into();
    drain.outcome = Outcome::Completed(Answer {
        value: Some(Value::list(elements)),
        ..Answer::default()
    });
}

#[cfg(test)]
mod tests {
    use testimony_core::Model;
    use testimony_history::{ReadOptions, read};

    use super::*;

    #[test]
    fn a_drain_is_written_as_it_was_recorded() {
        let text = r#"{"testimony":1,"model":"queue"}
{"process":0,"type":"invoke","f":"drain"}
{"process":1,"type":"invoke","f":"dequeue"}
{"process":1,"type":"ok","f":"dequeue","value":2}
{"process":0,"type":"ok","f":"drain","value":[1,3,4]}
"#;
        let recording = read(text.as_bytes(), &ReadOptions::default()).expect("it is right");
        let (history, _) = recording.history(Model::Queue).expect("it is a history");
        assert_eq!(history.operations().len(), 4);
        let joined = joined(history.operations());
        let told: Vec<_> = joined
            .iter()
            .map(|op| (op.input.f.name(), taken(op)))
            .collect();
        let elements = Value::list([1, 3, 4].map(Value::Int));
        assert_eq!(
            told,
            [
                ("drain", Some(&elements)),
                ("dequeue", Some(&Value::Int(2)))
            ]
        );
    }
}
