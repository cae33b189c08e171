//! Values of a history as JSON of a request, and back.

use std::sync::Arc;

use serde::de::DeserializeOwned;
use serde_json::{Value as Json, json};
use testimony_core::Value;

/// `serde_json` has no place for a number that neither 64 bits nor a float hold, such as an id of
/// 128 bits. An object with this one key stands for it, and has its digits as text.
const DIGITS: &str = "\u{0}digits";
/// `serde_json` reads a number exactly if it has at most so many digits, and no exponent.
const EXACT_DIGITS: usize = 15;

/// Reads what a system says, and rounds no number. [`to_value`] and [`text`] give every digit back.
///
/// # Errors
/// Those of [`serde_json::from_str`].
pub fn parse<T: DeserializeOwned>(text: &str) -> serde_json::Result<T> {
    let rounded = serde_json::from_str(text)?;
    if may_be_rounded(text)
        && let Ok(value) = Value::parse(text)
    {
        return serde_json::from_value(convert(&value, exact_number));
    }
    Ok(rounded)
}

fn may_be_rounded(text: &str) -> bool {
    let mut digits = 0;
    text.bytes().any(|byte| {
        let has_exponent = digits > 0 && byte.eq_ignore_ascii_case(&b'e');
        digits = match byte {
            b'0'..=b'9' => digits + 1,
            b'.' => digits,
            _ => 0,
        };
        has_exponent || digits > EXACT_DIGITS
    })
}

/// A JSON number if one holds these digits exactly, and else the object with the key [`DIGITS`].
fn exact_number(digits: &str) -> Json {
    let whole = digits.parse::<u64>().map(Json::from);
    let is_whole = digits
        .bytes()
        .all(|byte| byte == b'-' || byte.is_ascii_digit());
    let float = if is_whole {
        None
    } else {
        digits.parse::<f64>().ok()
    };
    let canonical = |digits: &str| Value::Number(digits.into()).canonical();
    let is_same =
        |json: &Json| json.is_number() && canonical(&json.to_string()) == canonical(digits);
    let fitting = whole.ok().or(float.map(Json::from).filter(is_same));
    fitting.unwrap_or_else(|| json!({ DIGITS: digits }))
}

/// Writes JSON that may have come from [`parse`].
///
/// # Panics
/// If it has a map whose keys are no strings.
pub fn text(json: &impl serde::Serialize) -> String {
    let text = serde_json::to_string(json).expect("it is words, numbers and maps of them");
    if text.contains(r#"{"\u0000digits":"#) {
        to_value(&json!(json)).to_string()
    } else {
        text
    }
}

/// The value as a request carries it. Numbers that fit no machine type go as their text.
pub fn from_value(value: &Value) -> Json {
    convert(value, |digits| {
        serde_json::from_str(digits).unwrap_or_else(|_| Json::from(digits))
    })
}

fn convert(value: &Value, number: fn(&str) -> Json) -> Json {
    match value {
        Value::Null => Json::Null,
        Value::Bool(truth) => Json::Bool(*truth),
        Value::Int(number) => Json::from(*number),
        Value::Number(digits) => number(digits),
        Value::Str(text) => Json::from(text.as_ref()),
        Value::List(items) => items
            .iter()
            .map(|element| convert(element, number))
            .collect(),
        Value::Map(entries) => {
            let pairs = entries
                .iter()
                .map(|(key, value)| (key.to_string(), convert(value, number)));
            Json::Object(pairs.collect())
        }
    }
}

/// The value that an answer carries.
pub fn to_value(json: &Json) -> Value {
    match json {
        Json::Null => Value::Null,
        Json::Bool(truth) => Value::Bool(*truth),
        Json::Number(number) => number
            .as_i64()
            .map_or_else(|| Value::Number(Arc::from(number.to_string())), Value::Int),
        Json::String(text) => Value::str(text),
        Json::Array(items) => Value::list(items.iter().map(to_value)),
        Json::Object(entries)
            if let (1, Some(Json::String(digits))) = (entries.len(), entries.get(DIGITS))
                && let Ok(number @ Value::Number(_)) = Value::parse(digits) =>
        {
            number
        }
        Json::Object(entries) => {
            let pairs = entries.iter();
            Value::Map(
                pairs
                    .map(|(key, value)| (Arc::from(key.as_str()), to_value(value)))
                    .collect(),
            )
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn every_number_is_read_and_written_with_its_worth(
            digits in r"-?[1-9][0-9]{0,40}(\.[0-9]{1,25})?([eE]-?[0-9]{1,2})?"
        ) {
            let said = format!(r#"{{"id":[{digits}],"text":"{digits}"}}"#);
            let canonical = |text: &str| Value::parse(text).unwrap().canonical();
            let read: Json = parse(&said).unwrap();
            prop_assert_eq!(to_value(&read).canonical(), canonical(&said));
            prop_assert_eq!(canonical(&text(&read)), canonical(&said));
        }

        #[test]
        fn a_float_stays_that_float(float in proptest::num::f64::NORMAL) {
            let read: Json = parse(&Json::from(float).to_string()).unwrap();
            prop_assert_eq!(read.as_f64(), Some(float));
        }
    }

    #[test]
    fn a_value_survives_the_way_there_and_back() {
        let map = Value::Map([(Arc::from("k"), Value::list([Value::Int(-3), Value::Null]))].into());
        for value in [Value::Null, true.into(), 7.into(), "text".into(), map] {
            assert_eq!(to_value(&from_value(&value)), value);
        }
        assert_eq!(
            to_value(&serde_json::json!(1.5)),
            Value::Number("1.5".into())
        );
    }
}
