//! Whether the answer of a completed update acknowledges it or denies it.

use std::sync::Arc;

use crate::value::Value;
use crate::words::{code, has_any, letters, lists, words};

/// Whether an answer says no more than that all went well.
pub fn is_plain_ack(answer: &Value) -> bool {
    match answer {
        Value::Null => true,
        Value::Str(text) => {
            let words = ["", "ok", "success"];
            words
                .iter()
                .any(|word| word.eq_ignore_ascii_case(text.trim()))
        }
        _ => false,
    }
}

/// Whether the answer of an update says that it did not happen, or may not have.
pub fn denies(answer: &Value) -> bool {
    match answer {
        Value::Bool(truth) => !truth,
        Value::Str(text) if !is_plain_ack(answer) => {
            is_error_text(text) || looks_like_failure(text)
        }
        other => indeterminate_member(other).is_some(),
    }
}

/// The member with which a record says that the outcome is unknown.
pub fn indeterminate_member(answer: &Value) -> Option<&Arc<str>> {
    let Value::Map(members) = answer else {
        return None;
    };
    let says_so = |name: &str| {
        lists(
            "indeterminate isindeterminate ambiguous uncertain",
            &letters(name),
        )
    };
    let member = members
        .iter()
        .find(|(name, value)| *value == Value::Bool(true) && says_so(name));
    member.map(|(name, _)| name)
}

/// Whether an answer is an error's text in the place of a value.
pub fn is_error_text(answer: &str) -> bool {
    let parts =
        "timeout timedout deadline error fail refused reset unavailable abort cancel unknown";
    answer.len() >= "fail".len() && has_any(&letters(answer), parts)
}

/// Whether a word has the look of a failure, which may or may not be certain.
pub fn looks_like_failure(word: &str) -> bool {
    let parts = "fail error abort reject denied conflict rollback rolledback invalid refuse";
    let negates = words(word)
        .iter()
        .any(|word| lists("no not false nack", word));
    negates || has_any(&letters(word), parts) || matches!(code(word), Some(400..=599))
}
