//! Decides whether one queue delivered every element at least once, and nothing else.
//!
//! A dequeued value needs an enqueue that can have come before it. An element is lost only if a
//! final dequeue found the queue empty after its enqueue, and more elements are missing than the
//! dequeues of unknown outcome can have taken. Without such an empty dequeue, missing elements may
//! still be queued, and the result is undecided.

use std::fmt;

use rustc_hash::FxHashMap;
use testimony_core::compact::{Action, Fate, ValueId};
use testimony_core::{CompactHistory, Model, Promise, RecordedHistory, Value};

use super::attempt::{Attempt, Failure, Suspects, by_key};
use crate::explain::scene::times;
use crate::explain::words::values::short;
use crate::sorting::sorted_once;
use crate::spec::partition::narrow;
use crate::spec::values::starting_elements;
use crate::spec::verdict::Reason;

/// The elements that queues acknowledged and never delivered. It displays as a clause for a report.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Undelivered {
    /// The elements whose enqueue completed, and the initial ones.
    pub acknowledged: u64,
    /// How many acknowledged elements no dequeue returned.
    pub missing: u64,
    /// The dequeues of unknown outcome on the queues that miss elements.
    pub unknown_dequeues: u64,
    /// How many missing elements the dequeues of unknown outcome may have taken: one each, from its
    /// own queue.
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
    let keys = by_key(history.operations());
    count(&CompactHistory::of(model, history), initial, promise, &keys)
}

/// Like [`undelivered`], for a history in columns. `keys` lists the operations of each key.
pub(super) fn count(
    history: &CompactHistory,
    initial: Option<&Value>,
    promise: Promise,
    keys: &[Vec<u32>],
) -> Option<Undelivered> {
    let mut sum = Undelivered::default();
    for key in keys {
        let queue = QueueOperations::gather(history, initial, promise, key).ok()?;
        let missing = queue.missing() as u64;
        let unknown = queue.unknown_dequeues.len() as u64;
        sum.acknowledged += queue
            .tallies
            .iter()
            .map(|tally| u64::from(tally.acknowledged))
            .sum::<u64>();
        sum.missing += missing;
        sum.unknown_dequeues += if missing > 0 { unknown } else { 0 };
        sum.excused += missing.min(unknown);
    }
    (sum.missing > 0).then_some(sum)
}

impl fmt::Display for Undelivered {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let missing = self.missing;
        let unknown = self.unknown_dequeues;
        let (were, them) = match missing {
            1 => ("was", "it"),
            _ => ("were", "them"),
        };
        let (counted, taken) = if self.excused == missing {
            (missing, them.to_owned())
        } else {
            write!(f, "{missing} of ")?;
            (self.acknowledged, format!("{} of them", self.excused))
        };
        let plural = |count| if count == 1 { "" } else { "s" };
        let elements = plural(counted);
        let dequeues = plural(unknown);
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

/// The enqueues and deliveries of one value.
#[derive(Clone, Default)]
struct ValueTally {
    value: Value,
    initial_copies: u32,
    /// How many copies of the value must be delivered: the initial ones, and those whose enqueue
    /// completed.
    acknowledged: u32,
    delivered: u32,
    first_enqueue: Option<u32>,
}

impl ValueTally {
    fn missing(&self) -> usize {
        self.acknowledged.saturating_sub(self.delivered) as usize
    }
}

/// An enqueue or a dequeue of an element.
#[derive(Clone, Copy)]
struct ElementMove {
    op: u32,
    /// The index of the element's [`ValueTally`].
    value_index: u32,
}

/// The operations on one queue, sorted by what they did.
struct QueueOperations<'a> {
    history: &'a CompactHistory,
    tallies: Vec<ValueTally>,
    /// The enqueues that did not fail and the dequeues of an element, in the order of their calls.
    moves: Vec<ElementMove>,
    /// The dequeues of unknown outcome, if they may have taken an element.
    unknown_dequeues: Vec<u32>,
    /// The dequeues that found nothing, and after which no dequeue found anything.
    empty_dequeues: Vec<u32>,
}

impl<'a> QueueOperations<'a> {
    /// Counts how often each value entered and left one queue, whose operations have these
    /// `numbers`. It also lists the dequeues that returned no element: those of unknown outcome may
    /// excuse a loss, and those that found the queue empty may prove one.
    fn gather(
        history: &'a CompactHistory,
        initial: Option<&Value>,
        promise: Promise,
        numbers: &[u32],
    ) -> Result<Self, String> {
        let mut tallies = Vec::<ValueTally>::new();
        let mut index_of_value: FxHashMap<ValueId, usize> = FxHashMap::default();

        // The initial elements must be delivered, like those of acknowledged enqueues.
        let mut elements = starting_elements(initial)?;
        elements.sort_unstable();
        for copies in elements.chunk_by(|a, b| a == b) {
            if let Some(id) = history.values().find(&copies[0]) {
                index_of_value.insert(id, tallies.len());
            }
            tallies.push(ValueTally {
                value: copies[0].clone(),
                initial_copies: narrow(copies.len()),
                acknowledged: narrow(copies.len()),
                ..ValueTally::default()
            });
        }

        let mut moves = Vec::new();
        let mut unknown_dequeues = Vec::new();
        let mut empty_dequeues = Vec::new();
        for &op in numbers {
            let row = &history.rows()[op as usize];
            let is_enqueue = row.action == Action::Enqueue;
            let element = if is_enqueue { row.argument } else { row.answer };
            match (row.fate, element) {
                (Fate::Failed, _) => {}
                (_, ValueId::ABSENT) if is_enqueue => return Err("it has no `value`".to_owned()),
                // A dequeue without an answer may have taken an element, unless the promise says
                // that it takes none.
                (_, ValueId::ABSENT) if promise == Promise::AtLeastOnceAcked => {}
                (_, ValueId::ABSENT) => unknown_dequeues.push(op),
                (_, ValueId::NULL) if !is_enqueue => empty_dequeues.push(op),
                (fate, id) => {
                    let value_index = *index_of_value.entry(id).or_insert(tallies.len());
                    if value_index == tallies.len() {
                        tallies.push(ValueTally {
                            value: history.values().get(id),
                            ..ValueTally::default()
                        });
                    }
                    moves.push(ElementMove {
                        op,
                        value_index: narrow(value_index),
                    });

                    if is_enqueue {
                        if fate.happened() {
                            tallies[value_index].acknowledged += 1;
                        }
                        tallies[value_index].first_enqueue.get_or_insert(op);
                    } else {
                        tallies[value_index].delivered += 1;
                        // A queue that hides elements until it redelivers them only seemed empty.
                        empty_dequeues.retain(|&dequeue| !history.precedes(dequeue, op));
                    }
                }
            }
        }

        Ok(QueueOperations {
            history,
            tallies,
            moves,
            unknown_dequeues,
            empty_dequeues,
        })
    }

    fn missing(&self) -> usize {
        self.tallies.iter().map(ValueTally::missing).sum()
    }

    fn is_enqueue(&self, op: u32) -> bool {
        self.history.rows()[op as usize].action == Action::Enqueue
    }

    /// Decides whether the queue invented an element or lost one. If more are missing than dequeues
    /// of unknown outcome explain, but no empty dequeue proves them gone, it stays undecided.
    fn decide(&self) -> Result<(), Failure> {
        self.check_no_invented_value()?;

        // Each dequeue of unknown outcome may have taken one of the missing elements.
        let missing = self.missing();
        if missing <= self.unknown_dequeues.len() {
            return Ok(());
        }

        // With equal times, the last call need not be the one that most enqueues precede.
        for &empty_dequeue in self.empty_dequeues.iter().rev().take(EMPTY_DEQUEUES_TRIED) {
            self.check_no_loss(empty_dequeue)?;
        }
        Err(Failure::Undecided(Reason::Untested(format!(
            "no dequeue returned {missing} of the elements, which may be lost or still queued. End \
             the test with dequeues until one finds the queue empty; a `drain` does not say that \
             it was"
        ))))
    }

    /// Fails if a dequeue returned a value that cannot have been in the queue by then.
    fn check_no_invented_value(&self) -> Result<(), Failure> {
        let history = self.history;

        // A dequeued value must be an initial one, or have an enqueue that can have come before.
        for (at, &ElementMove { op, value_index }) in self.moves.iter().enumerate() {
            let tally = &self.tallies[value_index as usize];
            if tally.initial_copies > 0 || tally.first_enqueue.is_some_and(|first| first <= op) {
                continue;
            }

            // This is a dequeue, called before any enqueue of its value. One may still overlap it.
            let returned = history.rows()[op as usize].returned;
            let is_added_meanwhile = self.moves[at..]
                .iter()
                .take_while(|other| history.rows()[other.op as usize].called <= returned)
                .any(|other| {
                    other.value_index == value_index
                        && self.is_enqueue(other.op)
                        && !history.precedes(op, other.op)
                });
            if !is_added_meanwhile {
                let process = history.client(op);
                let value = short(&tally.value);
                let how = format!(
                    "p{process} dequeued {value}, but no enqueue can have added it by then"
                );
                return Err(broken(vec![op], how));
            }
        }
        Ok(())
    }

    /// Fails if `empty_dequeue`, which found the queue empty in the end, proves a loss: more of the
    /// elements enqueued before it were never delivered than the dequeues of unknown outcome can
    /// have taken, at one each.
    fn check_no_loss(&self, empty_dequeue: u32) -> Result<(), Failure> {
        let history = self.history;
        let unknown_dequeues = self.unknown_dequeues.len();

        // Only the copies that were in the queue before the empty dequeue can be lost by then.
        let mut enqueued_copies: Vec<u32> = self
            .tallies
            .iter()
            .map(|tally| tally.initial_copies)
            .collect();
        for &ElementMove { op, value_index } in &self.moves {
            if self.is_enqueue(op) && history.precedes(op, empty_dequeue) {
                enqueued_copies[value_index as usize] += 1;
            }
        }

        let lost_copies = |value_index: usize| {
            enqueued_copies[value_index].saturating_sub(self.tallies[value_index].delivered)
                as usize
        };
        let lost_values =
            (0..enqueued_copies.len()).filter(|&value_index| lost_copies(value_index) > 0);
        let is_proven = lost_values.clone().map(lost_copies).sum::<usize>() > unknown_dequeues;
        if !is_proven {
            return Ok(());
        }
        let Some(first_lost) =
            lost_values.min_by_key(|&value_index| &self.tallies[value_index].value)
        else {
            return Ok(());
        };

        let value = short(&self.tallies[first_lost].value);
        let what = match (unknown_dequeues, self.tallies[first_lost].delivered) {
            (0, 0) => format!("{value} was enqueued and never delivered"),
            (0, delivered) => format!(
                "{value} was enqueued {} and delivered only {}",
                times(enqueued_copies[first_lost] as usize),
                times(delivered as usize)
            ),
            _ => format!(
                "{} elements such as {value} were never delivered, and dequeues of unknown \
                 outcome can have taken only {unknown_dequeues}",
                self.missing()
            ),
        };
        let process = history.client(empty_dequeue);
        let headline = format!("{what}, yet p{process} found the queue empty in the end");
        Err(broken(
            self.evidence_of_loss(first_lost, empty_dequeue),
            headline,
        ))
    }

    /// Lists the operations that show the loss of the value with the index `lost_value`.
    fn evidence_of_loss(&self, lost_value: usize, empty_dequeue: u32) -> Vec<u32> {
        // With dequeues of unknown outcome, the headline counts all missing elements.
        let shows_all_missing = !self.unknown_dequeues.is_empty();

        let mut evidence = Vec::new();
        for &ElementMove { op, value_index } in &self.moves {
            let tally = &self.tallies[value_index as usize];
            if value_index as usize == lost_value
                || tally.initial_copies > 0
                || (shows_all_missing && tally.missing() > 0)
            {
                evidence.push(op);
            }
        }
        evidence.push(empty_dequeue);
        evidence.extend(&self.unknown_dequeues);
        evidence
    }
}

/// How many of the last empty dequeues are tried as the proof of a loss.
const EMPTY_DEQUEUES_TRIED: usize = 16;

/// Decides delivery for one queue. If the promise is broken, the suspects are a sound
/// counterexample without further shrinking.
pub(super) fn decide(
    attempt: &Attempt<'_>,
    promise: Promise,
    history: &RecordedHistory,
) -> Result<(), Failure> {
    let history = CompactHistory::of(attempt.model, history);
    let all = Vec::from_iter(0..narrow(history.len()));
    decide_keys(&history, attempt.initial, promise, &[all])
}

/// Decides delivery for each queue of a history in columns. `keys` lists the operations of each.
pub(super) fn decide_keys(
    history: &CompactHistory,
    initial: Option<&Value>,
    promise: Promise,
    keys: &[Vec<u32>],
) -> Result<(), Failure> {
    let mut decided = Ok(());
    for key in keys {
        match QueueOperations::gather(history, initial, promise, key)?.decide() {
            Err(broken @ Failure::Broken(_)) => return Err(broken),
            other => decided = other.and(decided),
        }
    }
    decided
}

fn broken(shown: Vec<u32>, headline: String) -> Failure {
    Failure::Broken(Suspects {
        operations: sorted_once(shown),
        missed: None,
        headline: Some(headline),
    })
}
