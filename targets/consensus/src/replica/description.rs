//! The kind and the size of a message.

use std::fmt::Debug;
use std::io::{Cursor, Write};
use std::sync::{Mutex, PoisonError};

/// How much of a message's `Debug` text is measured. Triggers only tell small messages from large
/// ones, and formatting a whole snapshot would be slow.
const BYTES_MAX: usize = 512;
/// The limit on distinct message kinds. Their names are leaked, and a `Debug` text that begins with
/// data could otherwise add names without end.
const KINDS_MAX: usize = 256;
const NAMELESS: &str = "message";

/// Describes a message, for counting and drawing it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Description {
    /// The kind of message, in a word or two: `append`, `vote granted`.
    pub kind: &'static str,
    /// About how many bytes it takes on a wire.
    pub bytes: usize,
}

impl Description {
    /// Takes the kind from the first word that `Debug` writes, such as the name of a variant, and
    /// the size from the length of that text, up to 512.
    pub fn of(message: &dyn Debug) -> Self {
        let mut text = [0_u8; BYTES_MAX];
        let bytes = write_start(message, &mut text);
        let letters = text.iter().take_while(|byte| byte.is_ascii_alphabetic());
        let word = str::from_utf8(&text[..letters.count()]).unwrap_or_default();
        Description {
            kind: interned(word),
            bytes,
        }
    }

    /// The size that [`of`](Self::of) gives.
    pub fn size_of(message: &dyn Debug) -> usize {
        write_start(message, &mut [0; BYTES_MAX])
    }
}

/// Writes as much of the message as fits, and returns the number of bytes.
fn write_start(message: &dyn Debug, room: &mut [u8]) -> usize {
    let mut cursor = Cursor::new(room);
    // Ignore the error, which means only that the message's text is longer than the buffer.
    let _ = write!(cursor, "{message:?}");
    usize::try_from(cursor.position()).unwrap_or(BYTES_MAX)
}

fn interned(word: &str) -> &'static str {
    static KINDS: Mutex<Vec<&str>> = Mutex::new(Vec::new());
    let mut kinds = KINDS.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(known) = kinds.iter().find(|known| **known == word) {
        return known;
    }
    if word.is_empty() || kinds.len() >= KINDS_MAX {
        return NAMELESS;
    }
    let kind = word.to_owned().leak();
    kinds.push(kind);
    kind
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_variant_names_the_kind_and_a_long_text_is_cut() {
        let short = Description::of(&Some(7));
        assert_eq!((short.kind, short.bytes), ("Some", 7));
        let long = Description::of(&"ü".repeat(1_000));
        assert_eq!((long.kind, long.bytes), (NAMELESS, BYTES_MAX));
    }
}
