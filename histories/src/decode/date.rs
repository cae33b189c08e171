//! Dates with a time, as RFC 3339 and its relatives write them.

use std::time::{Duration, UNIX_EPOCH};

const SECOND: i128 = 1_000_000_000;

/// Nanoseconds since 1970 at a date such as `2026-01-31T12:00:00.000+01:00`. One without a zone is
/// taken for UTC; none is known before 1970.
pub(crate) fn nanoseconds(text: &str) -> Option<i128> {
    let (local, minutes) = zoned(text)?;
    let local = local.replace(',', ".");
    let time = humantime::parse_rfc3339_weak(local.trim_end()).ok()?;
    let since = time.duration_since(UNIX_EPOCH).ok()?;
    let since = i128::try_from(since.as_nanos()).ok()?;
    Some(since - minutes * 60 * SECOND)
}

/// Formats a date as Clojure prints it, so that equal dates have equal texts.
pub(crate) fn as_clojure_prints(nanoseconds: i128) -> Option<String> {
    let since = Duration::from_nanos(u64::try_from(nanoseconds).ok()?);
    let time = UNIX_EPOCH + since;
    let text = match since.subsec_nanos() % 1_000_000 {
        0 => humantime::format_rfc3339_millis(time).to_string(),
        _ => humantime::format_rfc3339_nanos(time).to_string(),
    };
    Some(text.replace('Z', "-00:00"))
}

/// The date and time of a text, and how many minutes its zone is ahead.
fn zoned(text: &str) -> Option<(&str, i128)> {
    let behind_date = text.get(11..).and_then(|time| time.rfind(['+', '-']));
    let Some(at) = behind_date.map(|at| at + 11) else {
        return Some((text, 0));
    };
    let digits: String = text[at + 1..].chars().filter(|next| *next != ':').collect();
    let number: i128 = digits.parse().ok()?;
    let minutes = match digits.len() {
        2 => number * 60,
        4 => number / 100 * 60 + number % 100,
        _ => return None,
    };
    let ahead = if text[at..].starts_with('-') { -1 } else { 1 };
    Some((&text[..at], minutes * ahead))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_moment_has_many_spellings() {
        let noon = Some(1_769_860_800_000_000_000);
        for text in [
            "2026-01-31T12:00:00Z",
            "2026-01-31T13:00:00.000+01:00",
            "2026-01-31 07:00:00-0500",
            "2026-01-31 12:00:00,000",
            "2026-01-31T12:00:00.000-00:00",
        ] {
            assert_eq!(nanoseconds(text), noon, "{text}");
        }
        let spelt = noon.and_then(as_clojure_prints);
        assert_eq!(spelt.as_deref(), Some("2026-01-31T12:00:00.000-00:00"));
        for text in [
            "",
            "01/02/2026",
            "2026-01-31T12:00:00+é",
            "1969-12-31T23:59:59Z",
        ] {
            assert_eq!(nanoseconds(text), None, "{text}");
        }
    }
}
