//! Decides whether one queue delivered every element at least once, and nothing else.

use std::fmt;

use rustc_hash::FxHashMap;
use testimony_history::{Function, Model, Outcome, Promise, RecordedHistory, Value};

use super::attempt::{Attempt, Failure, Suspects, by_key};
use crate::explain::scene::times;
use crate::explain::words::values::short;
use crate::sorting::sorted_once;
use crate::spec::operations::{Recorded, answer, precedes, returned_value};
use crate::spec::partition::narrow;
use crate::spec::values::{argument, canonical, starting_elements};
use crate::spec::verdict::Reason;

/// The elements that queues acknowledged and never delivered. It displays as a clause for a report.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Undelivered {
    /// The elements whose enqueue completed, and the initial ones.
    pub acknowledged: u64,
    /// How many of them no dequeue returned.
    pub missing: u64,
    /// The dequeues of unknown outcome on the queues that miss elements.
    pub unknown_dequeues: u64,
    /// How many missing elements those dequeues may have taken: one each, from its own queue.
    pub excused: u64,
}

/// Counts what the queues of a history never delivered; `None` if that is nothing, or if the model
/// is no queue. Under [`Promise::AtLeastOnceAcked`] no dequeue excuses an element. O(n).
pub fn undelivered(
    model: Model,
    initial: Option<&Value>,
    history: &RecordedHistory,
    promise: Promise,
) -> Option<Undelivered> {
    Promise::AtLeastOnce.fitting(model).ok()?;
    let (all, mut sum) = (history.operations(), Undelivered::default());
    for key in by_key(all) {
        let key = key.into_iter().map(|op| op as usize);
        let queue = QueueOperations::of(initial, promise, all, key).ok()?;
        let is_acknowledged = |op: usize| answer(&all[op]).is_some();
        let missing = queue.missing(&is_acknowledged) as u64;
        let unknown = queue.unknown.len() as u64;
        let owed = queue.fates.values().map(|it| it.owed(&is_acknowledged));
        sum.acknowledged += owed.sum::<usize>() as u64;
        sum.missing += missing;
        sum.unknown_dequeues += if missing > 0 { unknown } else { 0 };
        sum.excused += missing.min(unknown);
    }
    (sum.missing > 0).then_some(sum)
}

impl fmt::Display for Undelivered {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (missing, unknown) = (self.missing, self.unknown_dequeues);
        let (were, them) = match missing {
            1 => ("was", "it"),
            _ => ("were", "them"),
        };
        let (counted, taken) = match self.excused == missing {
            true => (missing, them.to_owned()),
            false => {
                write!(f, "{missing} of ")?;
                (self.acknowledged, format!("{} of them", self.excused))
            }
        };
        let plural = |count| if count == 1 { "" } else { "s" };
        let (elements, dequeues) = (plural(counted), plural(unknown));
        write!(
            f,
            "{counted} acknowledged element{elements} {were} never delivered"
        )?;
        match unknown {
            0 => Ok(()),
            _ => write!(
                f,
                "; {unknown} unknown dequeue{dequeues} may have taken {taken}"
            ),
        }
    }
}

/// What happened to one value.
#[derive(Default)]
struct ValueFate {
    initially: usize,
    enqueues: Vec<usize>,
    dequeues: Vec<usize>,
}

impl ValueFate {
    /// How many copies the queue had, of those whose enqueue counts.
    fn owed(&self, counts: &dyn Fn(usize) -> bool) -> usize {
        self.initially + self.enqueues.iter().filter(|&&op| counts(op)).count()
    }

    /// How many of those were never delivered.
    fn missing(&self, counts: &dyn Fn(usize) -> bool) -> usize {
        self.owed(counts).saturating_sub(self.dequeues.len())
    }
}

/// The operations on one queue, sorted by what they did.
#[derive(Default)]
struct QueueOperations {
    fates: FxHashMap<Value, ValueFate>,
    /// The dequeues of unknown outcome, if they may have taken an element.
    unknown: Vec<usize>,
    /// The dequeues that found nothing, and after which no dequeue found anything.
    empty: Vec<usize>,
}

impl QueueOperations {
    fn of(
        initial: Option<&Value>,
        promise: Promise,
        all: &[Recorded],
        numbers: impl Iterator<Item = usize>,
    ) -> Result<Self, String> {
        let mut queue = QueueOperations::default();
        for value in starting_elements(initial)? {
            queue.fates.entry(value).or_default().initially += 1;
        }
        for number in numbers.filter(|&it| all[it].outcome != Outcome::Failed) {
            let op = &all[number];
            match returned_value(op) {
                _ if op.input.f == Function::Enqueue => {
                    let fate = queue.fates.entry(argument(&op.input)?).or_default();
                    fate.enqueues.push(number);
                }
                None if promise == Promise::AtLeastOnceAcked => {}
                None => queue.unknown.push(number),
                Some(Value::Null) => queue.empty.push(number),
                Some(value) => {
                    // A queue that hides elements until it redelivers them only seemed empty.
                    queue.empty.retain(|&it| !precedes(all, it, number));
                    let fate = queue.fates.entry(canonical(value)).or_default();
                    fate.dequeues.push(number);
                }
            }
        }
        Ok(queue)
    }

    fn missing(&self, counts: &dyn Fn(usize) -> bool) -> usize {
        self.fates.values().map(|it| it.missing(counts)).sum()
    }
}

/// The suspects of a broken promise are a sound counterexample as they stand.
pub(super) fn decide(
    attempt: &Attempt<'_>,
    promise: Promise,
    all: &[Recorded],
) -> Result<(), Failure> {
    let queue = QueueOperations::of(attempt.initial, promise, all, 0..all.len())?;
    let fates: Vec<_> = sorted_once(queue.fates.keys().cloned())
        .into_iter()
        .map(|it| (&queue.fates[&it], it))
        .collect();
    for (fate, value) in fates.iter().filter(|it| it.0.initially == 0) {
        let is_early = |&&op: &&usize| {
            fate.enqueues
                .iter()
                .all(|&it| op < it && precedes(all, op, it))
        };
        if let Some(&op) = fate.dequeues.iter().find(is_early) {
            let (process, value) = (all[op].process, short(value));
            let how =
                format!("p{process} dequeued {value}, but no enqueue can have added it by then");
            return Err(broken(vec![op], how));
        }
    }
    let left = queue.missing(&|op| answer(&all[op]).is_some());
    if left <= queue.unknown.len() {
        return Ok(());
    }
    // With equal times, the last call need not be the one that most enqueues precede.
    for &end in queue.empty.iter().rev().take(ENDS_MAX) {
        loss(all, &fates, &queue.unknown, end)?;
    }
    Err(Failure::Undecided(Reason::Untested(format!(
        "no dequeue returned {left} of the elements, which may be lost or still queued. End the \
         test with dequeues until one finds the queue empty; a `drain` does not say that it was"
    ))))
}

/// So many of the last empty dequeues are tried as the proof of a loss.
const ENDS_MAX: usize = 16;

/// Fails if more elements are missing at a final empty dequeue than unknown dequeues can take.
fn loss(
    all: &[Recorded],
    fates: &[(&ValueFate, Value)],
    unknown: &[usize],
    end: usize,
) -> Result<(), Failure> {
    let (mut shown, mut first) = ([unknown, &[end]].concat(), None);
    let (mut count, is_owed) = (0, |op| precedes(all, op, end));
    for (fate, value) in fates {
        let missing = fate.missing(&is_owed);
        let is_needed = missing > 0 && count <= unknown.len();
        if is_needed || fate.initially > 0 {
            shown.extend(fate.enqueues.iter().chain(&fate.dequeues));
        }
        if is_needed {
            first.get_or_insert((fate, short(value)));
            count += missing;
        }
    }
    let Some((fate, value)) = first.filter(|_| count > unknown.len()) else {
        return Ok(());
    };
    let what = match (unknown.len(), fate.dequeues.len()) {
        (0, 0) => format!("{value} was enqueued and never delivered"),
        (0, delivered) => format!(
            "{value} was enqueued {} and delivered only {}",
            times(fate.owed(&is_owed)),
            times(delivered)
        ),
        (few, _) => format!(
            "{count} elements such as {value} were never delivered, and dequeues of unknown \
             outcome can have taken only {few}"
        ),
    };
    let process = all[end].process;
    let headline = format!("{what}, yet p{process} found the queue empty in the end");
    Err(broken(shown, headline))
}

fn broken(shown: Vec<usize>, headline: String) -> Failure {
    let operations = sorted_once(shown.into_iter().map(narrow));
    Failure::Broken(Suspects {
        operations,
        missed: None,
        headline: Some(headline),
    })
}
