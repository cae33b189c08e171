//! Reads a stretch of a log. Of a long one it keeps the end, and the lines that the run looks for.

use std::collections::BTreeMap;
use std::fs::File;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::sync::Arc;

/// Of a stretch, all lines in so many last bytes are kept.
pub(super) const UNSIFTED_BYTES: u64 = 256 * 1024;
/// How much is read at a time. A longer line is taken for several.
const BLOCK_BYTES: u64 = 4 << 20;
/// How many lines are kept behind a wanted one, for the message and the stack of a panic.
const CONTEXT_LINES: usize = 10;
/// How many lines of a stretch are kept for one reason. More would add nothing to its finding.
const ALIKE_MAX: usize = 500;

/// Says whether a line is wanted, by a number that is the same for all lines with the same reason.
pub(in crate::run) type Sieve = Arc<dyn Fn(&str) -> Option<usize> + Send + Sync>;

/// The lines that were kept of a stretch, and the offset of the first line that was not read.
#[derive(Default)]
pub(super) struct Sifted {
    pub(super) text: String,
    pub(super) end: u64,
}

/// Reads the lines of `stretch`. An incomplete last one is left unread, unless the log `has_ended`.
pub(super) fn sift(file: &File, stretch: Range<u64>, has_ended: bool, sieve: &Sieve) -> Sifted {
    let unsifted_from = stretch.end.saturating_sub(UNSIFTED_BYTES);
    let mut sifted = Sifted {
        text: String::new(),
        end: stretch.start,
    };
    let mut kept_by_reason = BTreeMap::<usize, usize>::new();
    let mut context_left = 0;
    let mut is_last = stretch.is_empty();

    while !is_last {
        let length = BLOCK_BYTES.min(stretch.end - sifted.end);
        is_last = sifted.end + length == stretch.end;
        let mut block = vec![0; usize::try_from(length).unwrap_or(0)];
        if file.read_exact_at(&mut block, sifted.end).is_err() {
            break;
        }
        match block.iter().rposition(|byte| *byte == b'\n') {
            _ if is_last && has_ended => {}
            Some(newline) => block.truncate(newline + 1),
            None if is_last => break,
            None => {}
        }

        let mut offset = sifted.end;
        for line in String::from_utf8_lossy(&block).split_inclusive('\n') {
            offset += line.len() as u64;
            let line = line.strip_suffix('\n').unwrap_or(line);
            if offset <= unsifted_from {
                if let Some(reason) = sieve(line.strip_suffix('\r').unwrap_or(line)) {
                    let kept = kept_by_reason.entry(reason).or_default();
                    *kept += 1;
                    if *kept <= ALIKE_MAX {
                        context_left = 1 + CONTEXT_LINES;
                    }
                }
                if context_left == 0 {
                    continue;
                }
                context_left -= 1;
            }
            sifted.text.push_str(line);
            sifted.text.push('\n');
        }
        sifted.end += block.len() as u64;
    }
    sifted
}
