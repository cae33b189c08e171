//! Computes an operation's new value from the old one, for systems that can only compare and set.

use testimony_core::Value;

use super::errors::CallError;

/// Appends `more` to the old text, which is empty if absent.
///
/// # Errors
/// If either value is not a string; nothing was changed then.
pub(crate) fn joined(old: Option<&Value>, more: &Value) -> Result<Value, CallError> {
    match (old, more) {
        (None, Value::Str(more)) => Ok(Value::str(more)),
        (Some(Value::Str(old)), Value::Str(more)) => Ok(Value::str(&format!("{old}{more}"))),
        _ => Err(wrong("an append needs two strings")),
    }
}

/// Adds `by` to the old number, which is 0 if absent.
///
/// # Errors
/// If either value is not a whole number, or the sum does not fit 64 bits; nothing was changed
/// then.
pub(crate) fn sum(old: Option<&Value>, by: &Value) -> Result<Value, CallError> {
    let sum = match (old.unwrap_or(&Value::Int(0)), by) {
        (Value::Int(old), Value::Int(by)) => old.checked_add(*by),
        _ => None,
    };
    let wrong = || wrong("an add needs whole numbers of at most 64 bits");
    sum.map(Value::Int).ok_or_else(wrong)
}

fn wrong(reason: &str) -> CallError {
    CallError::NotApplied(reason.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_absent_counts_as_empty() {
        assert_eq!(joined(None, &"a".into()), Ok("a".into()));
        assert_eq!(sum(None, &Value::Int(-2)), Ok(Value::Int(-2)));
        assert_eq!(joined(Some(&"a".into()), &"b".into()), Ok("ab".into()));
        assert_eq!(sum(Some(&Value::Int(3)), &Value::Int(4)), Ok(Value::Int(7)));
    }

    #[test]
    fn what_does_not_fit_changes_nothing() {
        assert!(joined(Some(&Value::Int(1)), &"a".into()).is_err());
        assert!(sum(Some(&"a".into()), &Value::Int(1)).is_err());
        assert!(sum(Some(&Value::Int(i64::MAX)), &Value::Int(1)).is_err());
    }
}
