//! Numbers, characters and dates. All spellings of one value become the one that Clojure prints,
//! since EDN that is written by hand may use others.

use std::sync::Arc;

use testimony_core::Value;

use super::{Form, FormKind};
use crate::decode::date;

/// A number: `12`, `-1.5E-3`, `12N`, `1.5M`, `1/3`, `0xff`.
pub(super) fn number(token: &str) -> Option<FormKind<'static>> {
    let token = token.strip_prefix('+').unwrap_or(token);
    if let Some((numerator, denominator)) = token.split_once('/') {
        return ratio(numerator, denominator);
    }
    if let Some(digits) = token
        .strip_prefix("0x")
        .or_else(|| token.strip_prefix("0X"))
    {
        return u64::from_str_radix(digits, 16)
            .ok()
            .map(|number| FormKind::Number(number.into()));
    }
    let json = match token.strip_suffix('M') {
        Some(decimal) if decimal.contains(['.', 'e', 'E']) => decimal.to_owned(),
        Some(whole) => format!("{whole}.0"),
        None if token.ends_with('.') => format!("{token}0"),
        None => token.strip_suffix('N').unwrap_or(token).to_owned(),
    };
    match Value::parse(&json) {
        Ok(number @ (Value::Int(_) | Value::Number(_))) => Some(FormKind::Number(number)),
        _ => None,
    }
}

/// Reduces a ratio to lowest terms. It becomes a number if the denominator is then 1.
fn ratio(numerator: &str, denominator: &str) -> Option<FormKind<'static>> {
    let whole = |part: &str| matches!(Value::parse(part), Ok(Value::Int(_) | Value::Number(_)));
    if !whole(numerator) || !whole(denominator) {
        return None;
    }
    let (Ok(numerator), Ok(denominator)) = (numerator.parse::<i64>(), denominator.parse::<i64>())
    else {
        // A ratio beyond 64 bits was not written by hand, so it is kept as it was printed.
        return Some(FormKind::Str(format!("{numerator}/{denominator}").into()));
    };
    let numerator = i128::from(numerator);
    let denominator = i128::from(denominator);
    let divisor = common_divisor(numerator.abs(), denominator.abs()) * denominator.signum();
    if divisor == 0 {
        return None;
    }
    match (numerator / divisor, denominator / divisor) {
        (whole, 1) => number(&whole.to_string()),
        (numerator, denominator) => {
            Some(FormKind::Str(format!("{numerator}/{denominator}").into()))
        }
    }
}

fn common_divisor(mut one: i128, mut other: i128) -> i128 {
    while other > 0 {
        (one, other) = (other, one % other);
    }
    one
}

/// The characters that have names.
const NAMED: [(char, &str); 6] = [
    ('\n', "newline"),
    (' ', "space"),
    ('\t', "tab"),
    ('\r', "return"),
    ('\u{8}', "backspace"),
    ('\u{c}', "formfeed"),
];

/// A character with its backslash: `\a`, `\newline`, `\(`, and `\a` for `\u0061` and `\o141`.
pub(super) fn character(token: &str) -> Arc<str> {
    let coded = match token.as_bytes() {
        [b'\\', b'u', digits @ ..] if digits.len() == 4 => u32::from_str_radix(&token[2..], 16),
        [b'\\', b'o', _, ..] => u32::from_str_radix(&token[2..], 8),
        _ => return Arc::from(token),
    };
    // Half of a pair of surrogates is no character, and stays as it is written.
    let Some(character) = coded.ok().and_then(char::from_u32) else {
        return Arc::from(token);
    };
    match NAMED.iter().find(|(named, _)| *named == character) {
        Some((_, name)) => format!("\\{name}").into(),
        None => format!("\\{character}").into(),
    }
}

/// Parses the date after `#inst`, in which Clojure lets everything after the year be left out.
pub(super) fn instant(form: Form<'_>) -> Form<'_> {
    const WHOLE: &str = "0000-01-01T00:00:00";
    let FormKind::Str(text) = &form.what else {
        return form;
    };
    let (local, zone) = match text.get(11..).and_then(|time| time.find(['+', '-', 'Z'])) {
        Some(at) => text.split_at(at + 11),
        None => (&**text, ""),
    };
    let rest = WHOLE.get(local.len()..).unwrap_or("");
    let nanoseconds = date::nanoseconds(&format!("{local}{rest}{zone}"));
    match nanoseconds.and_then(date::as_clojure_prints) {
        Some(text) => Form {
            at: form.at,
            what: FormKind::Str(text.into()),
        },
        None => form,
    }
}
