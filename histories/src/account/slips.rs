//! Finds words that may be misspellings of each other.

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
