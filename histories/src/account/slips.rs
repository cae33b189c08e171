//! Finds words that may be misspellings of each other.

use testimony_core::words::letters;

/// Whether the user's word `told` may be meant as the word `found` of a record.
pub(super) fn may_mean(told: &str, found: &str) -> bool {
    let told = letters(told);
    let found = letters(found);
    let is_long = told.len() > 6;
    if is_long && found.contains(&told) {
        return true;
    }

    // The codes 503 and 504 are close, and mean different things.
    let digits = |word: &str| String::from_iter(word.chars().filter(char::is_ascii_digit));
    told.len() > 3
        && digits(&told) == digits(&found)
        && is_within_edits(told.as_bytes(), found.as_bytes(), 1 + usize::from(is_long))
}

/// Whether two words differ by at most `most` edits: a letter missing, added, replaced, or swapped
/// with the next.
#[doc(hidden)]
pub fn is_within_edits(left: &[u8], right: &[u8], most: usize) -> bool {
    let same = left.iter().zip(right).take_while(|(a, b)| a == b).count();
    match (&left[same..], &right[same..]) {
        ([], rest) | (rest, []) => rest.len() <= most,
        _ if most == 0 => false,
        ([a, b, left @ ..], [c, d, right @ ..])
            if (a, b) == (d, c) && is_within_edits(left, right, most - 1) =>
        {
            true
        }
        (left, right) => [(1, 0), (0, 1), (1, 1)]
            .iter()
            .any(|&(a, b)| is_within_edits(&left[a..], &right[b..], most - 1)),
    }
}
