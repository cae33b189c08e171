//! An operation that has never found a key.
//!
//! A misspelt path gets a 404, which most scenarios take for an absent key. The history of a
//! correct system then shows every write as lost.

use testimony_checker::Counterexample;
use testimony_core::{Answer, Call, CompactHistory, Function, Operation, Outcome, Value};

/// Fewer answers may all have come before the first write of their key.
const ANSWERS_MIN: usize = 5;

/// Asks about the request if the counterexample rests on a function whose every answer in `history`
/// says that the key is absent. O(n) for n operations.
pub fn blame(found: &mut Counterexample, history: &CompactHistory) {
    for f in [Function::Read, Function::Cas] {
        let is_suspect = |shown: &Operation<Call, Answer>| {
            shown.input.f == f
                && matches!(&shown.outcome, Outcome::Completed(answer) if is_absent(answer))
        };
        if !found.operations.operations().iter().any(is_suspect) {
            continue;
        }

        let mut answers = 0;
        let mut has_found_a_key = false;
        for number in 0..history.len() {
            if history.call(number).f == f
                && let Outcome::Completed(answer) = history.outcome(number)
            {
                answers += 1;
                has_found_a_key = !is_absent(&answer);
            }
            if has_found_a_key {
                break;
            }
        }

        if !has_found_a_key && answers >= ANSWERS_MIN {
            found.explanation.sentences.push(format!(
                "All {answers} answers to `{}` said that the key is absent. Check that request \
                 first: a misspelt path gets a 404 too.",
                f.name()
            ));
        }
    }
}

fn is_absent(answer: &Answer) -> bool {
    match answer.swapped {
        Some(swapped) => !swapped && answer.actual == Some(Value::Null),
        None => answer.value == Some(Value::Null),
    }
}
