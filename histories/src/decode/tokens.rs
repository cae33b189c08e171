//! The tokens that the fast paths for JSON lines, transactions and EDN have in common.
//!
//! Each fast path keeps a cursor of its own, because they differ in what they skip and accept:
//!
//! - That for transactions skips spaces before every token, and takes strings of ASCII only.
//! - That for EDN events skips nothing between a key and its value, whose column it records. Its
//!   text is known to be UTF-8, so its strings may have any characters.
//! - That for JSON lines does not check where a token ends, since it then expects a delimiter.
//!
//! A function that is given the `rest` of a text moves it past the token. After `None`, the caller
//! leaves the event to the general parser.

use testimony_core::Kind;

/// Consumes `length` bytes, and returns them if a token ends there.
#[inline(always)]
pub(crate) fn take<'a>(rest: &mut &'a [u8], length: usize) -> Option<&'a [u8]> {
    let (token, after) = rest.split_at_checked(length)?;
    *rest = after;
    matches!(after.first()?, b' ' | b',' | b']' | b'}').then_some(token)
}

/// A keyword of small letters, digits and hyphens, with its colon.
#[inline(always)]
pub(crate) fn keyword<'a>(rest: &mut &'a [u8]) -> Option<&'a [u8]> {
    let [b':', b'a'..=b'z', tail @ ..] = *rest else {
        return None;
    };
    let length = tail
        .iter()
        .position(|byte| !matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-'))?;
    take(rest, 2 + length)
}

/// A number of at most 19 digits, without a leading zero.
#[inline(always)]
pub(crate) fn natural(rest: &mut &[u8]) -> Option<u64> {
    let first = *rest.first()?;
    let mut number = 0_u64;
    let mut digits = 0;
    while let Some(digit @ b'0'..=b'9') = rest.get(digits) {
        number = number
            .wrapping_mul(10)
            .wrapping_add(u64::from(digit - b'0'));
        digits += 1;
    }
    take(rest, digits)?;
    (digits == 1 || (first != b'0' && (2..20).contains(&digits))).then_some(number)
}

/// The type of event that a word names.
#[inline]
pub(crate) fn kind(word: &[u8]) -> Option<Kind> {
    match word {
        b"invoke" => Some(Kind::Invoke),
        b"ok" => Some(Kind::Ok),
        b"fail" => Some(Kind::Fail),
        b"info" => Some(Kind::Info),
        _ => None,
    }
}
