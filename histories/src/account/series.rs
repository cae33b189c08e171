//! How the values of an unread field follow each other: in blocks, as the numbers of runs do, or
//! rising with the events of each client, as times do.

use rustc_hash::{FxHashMap, FxHashSet};
use testimony_core::{Event, Process, Value, billionths};

use crate::decode::date;

/// A field with more blocks of equal values than this does not number test runs.
const BLOCKS_MAX: usize = 10_000;

/// Consecutive calls that have the same value in a field.
struct ValueBlock {
    value: Value,
    first_time: Option<u64>,
    last_time: Option<u64>,
}

/// The evidence on whether an unread field numbers test runs or holds times.
#[derive(Default)]
pub(super) struct Series {
    /// The current run of consecutive calls with the same value in the field.
    block: Option<ValueBlock>,
    /// The values of the blocks that have ended.
    ended: FxHashSet<Value>,
    calls: u64,
    is_scattered: bool,
    restarts: bool,
    /// The latest number of each client, and the greatest of all.
    clients: FxHashMap<Process, i128>,
    greatest: Option<i128>,
    is_no_time: bool,
    /// Whether the field, read as a time, ever falls from one line to a later one.
    disagrees: bool,
    /// Whether a client has a number twice or begins with 0 or 1, as counts of its calls do.
    may_count: bool,
    has_completions: bool,
}

impl Series {
    #[inline]
    pub(super) fn note(&mut self, value: &Value, event: &Event, is_call: bool) {
        if is_call && !self.is_scattered {
            self.note_block(value, event.time);
        }
        self.is_no_time |= event.time.is_some();
        if !self.is_no_time {
            self.has_completions |= !is_call;
            self.is_no_time = self.note_time(value, &event.process).is_none();
        }
    }

    /// Extends the current block of calls with equal values, or starts a new block. Notes whether
    /// time restarts there, and whether an earlier value comes back.
    fn note_block(&mut self, value: &Value, time: Option<u64>) {
        self.calls += 1;
        match &mut self.block {
            Some(block) if block.value == *value => block.last_time = time.or(block.last_time),
            block => {
                let next = ValueBlock {
                    value: value.clone(),
                    first_time: time,
                    last_time: time,
                };
                let Some(before) = block.replace(next) else {
                    return;
                };
                // Calls that overlap the end of a block do not go back as far as its middle.
                if let Some(first) = before.first_time
                    && let Some(last) = before.last_time
                    && let Some(time) = time
                {
                    self.restarts |=
                        time.cast_signed() <= first.cast_signed().midpoint(last.cast_signed());
                }
                self.ended.insert(before.value);
                self.is_scattered = self.ended.contains(value) || self.ended.len() > BLOCKS_MAX;
            }
        }
    }

    /// Notes a value as a time. Returns `None` if it is not a time, or falls within its client.
    fn note_time(&mut self, value: &Value, client: &Process) -> Option<()> {
        let time = match value {
            Value::Int(number) => i128::from(*number) * 1_000_000_000,
            Value::Number(digits) => billionths(digits)?,
            Value::Str(text) => billionths(text).or_else(|| date::nanoseconds(text))?,
            _ => return None,
        };
        self.disagrees |= Some(time) < self.greatest;
        self.greatest = self.greatest.max(Some(time));
        let before = self.clients.insert(client.clone(), time);
        self.may_count |=
            before.map_or(matches!(value, Value::Int(0 | 1)), |before| before == time);
        (before <= Some(time)).then_some(())
    }

    /// Whether each value stands on consecutive calls, and on two of them on average.
    pub(super) fn has_blocks(&self) -> bool {
        let blocks = self.ended.len() as u64 + 1;
        !self.is_scattered && blocks > 1 && self.calls >= 2 * blocks
    }

    /// Whether the times begin anew with a block.
    pub(super) fn restarts(&self) -> bool {
        self.restarts
    }

    /// Whether the field may hold timestamps that order the events differently from their lines.
    /// `names_time` says that the field's name suggests a time.
    pub(super) fn orders_otherwise(&self, names_time: bool) -> bool {
        !self.is_no_time
            && self.has_completions
            && self.disagrees
            && (names_time || !self.may_count)
    }
}
