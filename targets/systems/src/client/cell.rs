//! The lists and numbers of transactions as text. A comma precedes each element of a list, so a
//! server appends by concatenation, and `,7` differs from the number `7`.

use testimony_core::Value;

use super::text;

pub(crate) fn encode(value: &Value) -> String {
    match value {
        Value::List(elements) => elements
            .iter()
            .flat_map(|element| [",".to_owned(), element.to_string()])
            .collect(),
        number => number.to_string(),
    }
}

/// The text that appends one element.
pub(crate) fn suffix(element: i64) -> String {
    format!(",{element}")
}

/// Decodes a list or a number. Damaged text becomes a value that no client wrote, which the checker
/// reports.
pub(crate) fn decode(cell: Option<&str>) -> Value {
    match cell.and_then(|cell| cell.strip_prefix(',')) {
        Some(elements) => Value::list(elements.split(',').map(text::decode)),
        None => cell.map_or(Value::Null, text::decode),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_and_numbers_come_back_and_damage_stays_visible() {
        for json in ["7", "-7", "[7]", "[1,-2,3]"] {
            let value = Value::parse(json).unwrap();
            assert_eq!(decode(Some(&encode(&value))), value);
        }
        assert_eq!(decode(Some(",1,,x")).to_string(), r#"[1,"","x"]"#);
    }
}
