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
        && strsim::osa_distance(&told, &found) <= 1 + usize::from(is_long)
}
