//! A register ends at one value everywhere, and that value was written.
//!
//! In this order, a key is tested for a value that no write can have caused, for a final read of
//! the initial value after an acknowledged write, and for final reads that disagree. A write of
//! unknown outcome excuses a disagreement, since it may have taken effect between the reads.

use rustc_hash::FxHashMap;
use testimony_core::compact::{Action, Fate, ValueId};
use testimony_core::{CompactHistory, Value};

use super::KeyHistory;
use crate::explain::words::values::short;
use crate::promises::one_pass::census::{DIVERGED, EXCUSED, LOST, NEVER_SENT};
use crate::promises::one_pass::excerpt::Excerpt;
use crate::promises::one_pass::inspection::{Inspection, answer, key, row};
use crate::spec::values::canonical;
use crate::spec::verdict::Counterexample;

/// The rules of a register. Of several broken ones, the first in this order is reported.
enum RegisterRule {
    Written,
    Kept,
    Agreement,
}

/// The updates that may have written one value.
#[derive(Default)]
struct ValueWriters {
    first: u32,
    last: u32,
    all: u32,
    unknown: u32,
    /// A read that showed the value before the quiet time.
    early_read: Option<u32>,
}

impl ValueWriters {
    /// Whether an update may have written the value only while the final reads were under way.
    fn may_be_late(&self) -> bool {
        self.unknown > 0 && (self.all > 1 || self.early_read.is_none())
    }
}

fn written_value(history: &CompactHistory, op: u32) -> ValueId {
    match row(history, op) {
        swap if swap.action == Action::Cas => swap.replacement,
        write => write.argument,
    }
}

/// The value that an operation's answer says the register had.
fn observed_value(history: &CompactHistory, op: u32) -> Option<ValueId> {
    let operation = row(history, op);
    let found = match operation.fate {
        Fate::Swapped => operation.argument,
        _ if operation.action == Action::Write => ValueId::ABSENT,
        _ => operation.answer,
    };
    (found != ValueId::ABSENT).then_some(found)
}

/// Checks one register for eventual consistency, and reports the first rule that it breaks.
pub(super) fn inspect(key_history: &KeyHistory<'_>, inspection: &mut Inspection<'_>) {
    let history = key_history.history;
    let initial_value = inspection.circumstances.initial.map(canonical);
    let initial = history.values().find(&initial_value.unwrap_or_default());
    let writers = writers_by_value(key_history, initial);

    // Every value that was read must come from somewhere.
    if let Some(read) = find_unwritten_read(key_history, &writers, initial) {
        report_unwritten_read(key_history, &read, inspection);
        return;
    }

    // After an acknowledged write, no final read may still return the initial value.
    let shows_no_write = |read: &u32| !writers.contains_key(&row(history, *read).answer);
    if let Some(read) = key_history.finals.iter().copied().find(shows_no_write)
        && let Some(write) = key_history.acknowledged().last()
    {
        inspection.census.count(LOST, &|| key(history, read));
        inspection.accuse(RegisterRule::Kept as u8, &|| {
            forgotten(history, write, read)
        });
        return;
    }

    check_final_reads_agree(key_history, &writers, inspection);
}

/// An operation that saw a value which had not been written.
struct UnwrittenRead {
    op: u32,
    value: ValueId,
    /// The first write of the value, which came too late.
    first_write: Option<u32>,
}

/// Finds an operation that saw a value which is neither the initial one nor was written in time.
fn find_unwritten_read(
    key_history: &KeyHistory<'_>,
    writers: &FxHashMap<ValueId, ValueWriters>,
    initial: Option<ValueId>,
) -> Option<UnwrittenRead> {
    let history = key_history.history;
    let read_only = key_history.reads.iter().chain(&key_history.probes);
    for &op in read_only.chain(&key_history.updates) {
        let Some(value) = observed_value(history, op) else {
            continue;
        };
        if Some(value) == initial {
            continue;
        }
        let first_write = writers.get(&value).map(|value_writers| value_writers.first);
        let writes_value = |other| other != op && written_value(history, other) == value;
        if !first_write.is_some_and(|first| key_history.has_cause(op, first, &writes_value)) {
            return Some(UnwrittenRead {
                op,
                value,
                first_write,
            });
        }
    }
    None
}

/// Reports that an operation saw a value which had not been written.
fn report_unwritten_read(
    key_history: &KeyHistory<'_>,
    read: &UnwrittenRead,
    inspection: &mut Inspection<'_>,
) {
    let history = key_history.history;
    let op = read.op;
    inspection.census.count(NEVER_SENT, &|| key(history, op));
    let is_reported = inspection.accuse(RegisterRule::Written as u8, &|| {
        invented(history, op, read.value, read.first_write)
    });
    if is_reported {
        // If even the first read is wrong, the value may be older than the history.
        let is_first = key_history.reads.first().is_none_or(|first| op <= *first);
        inspection.census.may_have_started_filled = is_first;
    }
}

/// Checks that the reads at the end of the test all found the same value in a register.
fn check_final_reads_agree(
    key_history: &KeyHistory<'_>,
    writers: &FxHashMap<ValueId, ValueWriters>,
    inspection: &mut Inspection<'_>,
) {
    let history = key_history.history;
    let final_reads = key_history.finals.iter().copied();

    // A write that timed out may take effect between two reads, so reads of its value may differ.
    let must_agree = final_reads.clone().filter(|&read| {
        let value = row(history, read).answer;
        !writers.get(&value).is_some_and(ValueWriters::may_be_late)
    });

    if let Some([one, other]) = find_disagreeing_reads(history, must_agree) {
        let evidence = reads_with_their_writes(history, [one, other], writers);
        inspection.census.count(DIVERGED, &|| key(history, one));
        inspection.accuse(RegisterRule::Agreement as u8, &|| {
            diverged(history, &evidence, one, other)
        });
    } else if let Some([one, _]) = find_disagreeing_reads(history, final_reads) {
        inspection.census.count(EXCUSED, &|| key(history, one));
    }
}

/// Returns the first of the `reads`, and the first one that returned another value.
fn find_disagreeing_reads(
    history: &CompactHistory,
    mut reads: impl Iterator<Item = u32>,
) -> Option<[u32; 2]> {
    let first = reads.next()?;
    let other = reads.find(|&read| row(history, read).answer != row(history, first).answer)?;
    Some([first, other])
}

/// Lists two reads, and the operations that show where their values came from.
fn reads_with_their_writes(
    history: &CompactHistory,
    reads: [u32; 2],
    writers: &FxHashMap<ValueId, ValueWriters>,
) -> Vec<u32> {
    let mut evidence = reads.to_vec();
    for read in reads {
        if let Some(value_writers) = writers.get(&row(history, read).answer) {
            evidence.push(value_writers.last);
            // The early read proves that the write of unknown outcome was not late.
            if value_writers.unknown > 0 {
                evidence.extend(value_writers.early_read);
            }
        }
    }
    evidence
}

/// For each value, its writes, and a read that showed it before the quiet time. A read of the
/// `initial` value proves no write, and does not count.
fn writers_by_value(
    key_history: &KeyHistory<'_>,
    initial: Option<ValueId>,
) -> FxHashMap<ValueId, ValueWriters> {
    let history = key_history.history;
    let mut writers: FxHashMap<ValueId, ValueWriters> = FxHashMap::default();
    for op in key_history.unknown().chain(key_history.acknowledged()) {
        let value_writers = writers.entry(written_value(history, op)).or_default();
        if value_writers.all == 0 || op < value_writers.first {
            value_writers.first = op;
        }
        value_writers.last = op;
        value_writers.all += 1;
        value_writers.unknown += u32::from(row(history, op).fate == Fate::Unknown);
    }

    for &read in &key_history.reads {
        let seen = row(history, read).answer;
        let is_early =
            row(history, read).returned < key_history.stretch.quiet_start && Some(seen) != initial;
        if is_early && let Some(value_writers) = writers.get_mut(&seen) {
            value_writers.early_read = Some(read);
        }
    }
    writers
}

fn answer_text(history: &CompactHistory, read: u32) -> String {
    short(&answer(history, read))
}

/// The counterexample for an `op` that found a `value` which no write can have caused. `write` is
/// the first write of that value, if there is one; it came too late.
fn invented(
    history: &CompactHistory,
    op: u32,
    value: ValueId,
    write: Option<u32>,
) -> Counterexample {
    let excerpt = Excerpt::of(history, "register", &[op, write.unwrap_or(op)]);
    let process = excerpt.process(op);
    let register = excerpt.object(op);
    let when = excerpt.call_time_text(op);
    let value = short(&history.values().get(value));
    let why = match write.filter(|write| *write != op) {
        Some(write) => format!(
            "the first write of it was invoked at {}",
            excerpt.call_time_text(write)
        ),
        None => "no write that may have taken effect has that value".to_owned(),
    };
    excerpt.into_counterexample(format!(
        "{process} read {value} from {register} at {when}, but {why}"
    ))
}

fn forgotten(history: &CompactHistory, write: u32, read: u32) -> Counterexample {
    let excerpt = Excerpt::of(history, "register", &[write, read]);
    let value: Value = history.values().get(written_value(history, write));
    let headline = format!(
        "{}'s final read of {} returned the initial value {} at {}, but {} had written {} {}",
        excerpt.process(read),
        excerpt.object(read),
        answer_text(history, read),
        excerpt.call_time_text(read),
        excerpt.process(write),
        short(&value),
        excerpt.returned(write)
    );
    excerpt.into_counterexample(headline)
}

fn diverged(history: &CompactHistory, shown: &[u32], one: u32, other: u32) -> Counterexample {
    let excerpt = Excerpt::of(history, "register", shown);
    let read = |op| {
        format!(
            "{} read {} at {}",
            excerpt.process(op),
            answer_text(history, op),
            excerpt.call_time_text(op)
        )
    };
    let register = excerpt.object(one);
    let one = read(one);
    let other = read(other);
    excerpt.into_counterexample(format!(
        "the final reads of {register} disagree: {one}, and {other}"
    ))
}
