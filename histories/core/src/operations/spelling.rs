//! Numbers and texts that are written alike: `523` was written, and `"523"` is what a store such as
//! Redis gives back.

use std::collections::HashSet;

use crate::events::event::{Answer, Call};
use crate::models::function::Function;
use crate::operations::history::{Outcome, RecordedHistory};
use crate::value::Value;

/// Makes `5` and `"5"` the same value, for a store that returns numbers as strings. Every number
/// becomes a string, unless the history adds to numbers: then numeric strings become numbers.
/// Returns `None` if no number also occurs as a string.
///
/// ```
/// # use testimony_core as testimony_history;
/// use testimony_history::{Answer, Call, Function, History, spelled_alike};
///
/// let call = |f, value| Call { f, key: None, value };
/// let mut history = History::builder();
/// let write = history.invoke(0, call(Function::Write, Some(5.into())));
/// history.complete(write, Answer::default());
/// let read = history.invoke(0, call(Function::Read, None));
/// history.complete(read, Answer { value: Some("5".into()), ..Answer::default() });
/// let history = history.finish();
///
/// let alike = spelled_alike(&history).expect("5 and \"5\" are written alike");
/// assert_eq!(alike.operations()[0].input.value, Some("5".into()));
/// ```
pub fn spelled_alike(history: &RecordedHistory) -> Option<RecordedHistory> {
    let spellings = Spellings::collect(history);

    // Offsets into a log must stay numbers, so leave a history with offsets alone.
    if has_reads_at_offsets(history) || spellings.numbers.is_disjoint(&spellings.texts) {
        return None;
    }

    // `add` is arithmetic unless reads return lists, which shows that the object is a set.
    let is_arithmetic = has_adds(history) && !spellings.has_read_lists;
    let convert = if is_arithmetic { number_of } else { text_of };
    Some(convert_values(history, convert))
}

/// Whether any read has an argument, which is an offset into a log.
fn has_reads_at_offsets(history: &RecordedHistory) -> bool {
    history
        .operations()
        .iter()
        .any(|op| op.input.f == Function::Read && op.input.value.is_some())
}

/// Whether any operation calls `add`.
fn has_adds(history: &RecordedHistory) -> bool {
    history
        .operations()
        .iter()
        .any(|op| op.input.f == Function::Add)
}

/// Copies the history, and applies `convert` to each argument and each value that was read.
fn convert_values(history: &RecordedHistory, convert: fn(&Value) -> Value) -> RecordedHistory {
    history.clone().map(
        |call| Call {
            value: call.value.as_ref().map(convert),
            ..call
        },
        |answer| Answer {
            value: answer.value.as_ref().map(convert),
            actual: answer.actual.as_ref().map(convert),
            ..answer
        },
    )
}

#[derive(Default)]
struct Spellings {
    numbers: HashSet<String>,
    texts: HashSet<String>,
    has_read_lists: bool,
}

impl Spellings {
    /// Collects the numbers and the strings in all arguments and answers.
    fn collect(history: &RecordedHistory) -> Self {
        let mut spellings = Spellings::default();
        for operation in history.operations() {
            if let Some(argument) = &operation.input.value {
                spellings.note(argument);
            }
            if let Outcome::Completed(answer) = &operation.outcome {
                spellings.has_read_lists |= matches!(answer.value, Some(Value::List(_)));
                for value in [&answer.value, &answer.actual, &answer.result]
                    .into_iter()
                    .flatten()
                {
                    spellings.note(value);
                }
            }
        }
        spellings
    }

    fn note(&mut self, value: &Value) {
        match value {
            Value::Int(_) | Value::Number(_) => {
                self.numbers.insert(value.canonical().to_string());
            }
            Value::Str(text) => {
                self.texts.insert(text.to_string());
            }
            Value::List(parts) => parts.iter().for_each(|part| self.note(part)),
            _ => {}
        }
    }
}

fn text_of(value: &Value) -> Value {
    match value {
        Value::Int(_) | Value::Number(_) => Value::str(&value.canonical().to_string()),
        Value::List(parts) => Value::list(parts.iter().map(text_of)),
        other => other.clone(),
    }
}

fn number_of(value: &Value) -> Value {
    match value {
        Value::Str(text) => match text.parse::<i64>() {
            Ok(number) if number.to_string() == **text => Value::Int(number),
            _ => value.clone(),
        },
        Value::List(parts) => Value::list(parts.iter().map(number_of)),
        other => other.clone(),
    }
}
