//! Values in sentences.

use testimony_core::Value;

/// How many characters of a long value are shown, from its beginning and from its end. A text that
/// was appended to differs at its end.
const HEAD: usize = 16;
const TAIL: usize = 40;

/// How many characters are shown on each side of a difference.
const CONTEXT: usize = 12;

/// Stands for elements that are left out.
const GAP: &str = "...";

/// A value in a sentence: one that is long loses its middle.
pub(crate) fn short(value: &Value) -> String {
    let text = value.to_string();
    let length = text.chars().count();
    if length <= HEAD + 1 + TAIL {
        return text;
    }
    let head: String = text.chars().take(HEAD).collect();
    let tail: String = text.chars().skip(length - TAIL).collect();
    format!("{head}…{tail}")
}

/// Quotes two texts around their first difference. `None` if one is the beginning of the other, or
/// if [`short`] shows both whole.
pub(crate) fn first_difference(one: &str, other: &str) -> Option<[String; 2]> {
    let place = one.chars().zip(other.chars()).position(|(a, b)| a != b)?;
    let from = place.saturating_sub(CONTEXT);
    let to = place + 1 + CONTEXT;
    let excerpt = |text: &str| {
        let before = (from > 0).then_some('…');
        let after = text.chars().nth(to).map(|_| '…');
        let part = text.chars().take(to).skip(from);
        let excerpt: String = before.into_iter().chain(part).chain(after).collect();
        Value::from(excerpt.as_str()).to_string()
    };
    let is_cut = |value: Value| short(&value) != value.to_string();
    (is_cut(one.into()) || is_cut(other.into())).then(|| [one, other].map(excerpt))
}

/// A key without the quotes of a string.
pub(crate) fn plain(key: &Value) -> String {
    match key {
        Value::Str(text) => text.to_string(),
        other => other.to_string(),
    }
}

/// Writes the list `whole` with dots in the place of all elements but `kept`; `None` if `kept` is
/// no subsequence of it. If `kept` fits in several ways, the dots stand at both ends.
pub(crate) fn with_gaps(whole: &[Value], kept: &[Value]) -> Option<String> {
    let first = places(whole.iter(), kept.iter())?;
    let mut last = places(whole.iter().rev(), kept.iter().rev())?;
    last.iter_mut()
        .for_each(|place| *place = whole.len() - 1 - *place);
    last.reverse();
    let shown = kept.iter().map(ToString::to_string);
    let mut parts: Vec<String> = Vec::new();
    if first == last {
        let mut next = 0;
        for (place, element) in first.into_iter().zip(shown) {
            if place > next {
                parts.push(GAP.to_owned());
            }
            parts.push(element);
            next = place + 1;
        }
        if next < whole.len() {
            parts.push(GAP.to_owned());
        }
    } else {
        parts.push(GAP.to_owned());
        parts.extend(shown);
        parts.push(GAP.to_owned());
    }
    Some(format!("[{}]", parts.join(", ")))
}

/// The earliest indices at which `kept` occurs in `whole` as a subsequence.
fn places<'a>(
    whole: impl Iterator<Item = &'a Value>,
    kept: impl Iterator<Item = &'a Value>,
) -> Option<Vec<usize>> {
    let mut whole = whole.enumerate();
    let mut place = |element| {
        let (place, _) = whole.find(|(_, other)| *other == element)?;
        Some(place)
    };
    kept.map(&mut place).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn elements_that_are_left_out_leave_gaps_where_they_stood() {
        let list = |numbers: &[i32]| {
            numbers
                .iter()
                .map(|number| Value::from(*number))
                .collect::<Vec<_>>()
        };
        let shown = |kept: &[i32]| with_gaps(&list(&[1, 2, 2, 3, 4]), &list(kept));
        assert_eq!(shown(&[2]).as_deref(), Some("[..., 2, ...]"));
        assert_eq!(shown(&[1, 3]).as_deref(), Some("[1, ..., 3, ...]"));
        assert_eq!(shown(&[2, 2, 3]).as_deref(), Some("[..., 2, 2, 3, ...]"));
        assert_eq!(shown(&[4]).as_deref(), Some("[..., 4]"));
        assert_eq!(shown(&[3, 1]), None);
    }

    #[test]
    fn only_long_texts_are_quoted_around_their_difference() {
        let long = "é".repeat(60);
        assert_eq!(first_difference("ab", "ac"), None);
        assert_eq!(first_difference(&long, "éé"), None);
        assert_eq!(
            first_difference(&long, "\n").unwrap(),
            [r#""ééééééééééééé…""#, r#""\n""#]
        );
        assert_eq!(
            first_difference(&format!("{long}a"), &format!("{long}b")).unwrap(),
            [r#""…ééééééééééééa""#, r#""…ééééééééééééb""#]
        );
    }

    #[test]
    fn a_long_value_loses_its_middle_and_keeps_its_end() {
        assert_eq!(short(&Value::from("as it is")), "\"as it is\"");
        let appended: String = (0..100).map(|word| format!("w{word} ")).collect();
        assert_eq!(
            short(&Value::from(appended.as_str())),
            "\"w0 w1 w2 w3 w4 …90 w91 w92 w93 w94 w95 w96 w97 w98 w99 \""
        );
    }
}
