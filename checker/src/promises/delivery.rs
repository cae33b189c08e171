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
        let unknown = queue.unknown.len() as u64;
        sum.acknowledged += queue
            .fates
            .iter()
            .map(|fate| u64::from(fate.owed))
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
struct ValueFate {
    value: Value,
    initially: u32,
    /// How many copies of the value must be delivered: the initial ones, and those whose enqueue
    /// completed.
    owed: u32,
    delivered: u32,
    first_enqueue: Option<u32>,
}

impl ValueFate {
    fn missing(&self) -> usize {
        self.owed.saturating_sub(self.delivered) as usize
    }
}

/// An enqueue or a dequeue of an element.
#[derive(Clone, Copy)]
struct ElementMove {
    op: u32,
    /// The index of the element's [`ValueFate`].
    place: u32,
}

/// The operations on one queue, sorted by what they did.
struct QueueOperations<'a> {
    history: &'a CompactHistory,
    fates: Vec<ValueFate>,
    /// The enqueues that did not fail and the dequeues of an element, in the order of their calls.
    moves: Vec<ElementMove>,
    /// The dequeues of unknown outcome, if they may have taken an element.
    unknown: Vec<u32>,
    /// The dequeues that found nothing, and after which no dequeue found anything.
    empty: Vec<u32>,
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
        let mut fates = Vec::<ValueFate>::new();
        let mut place_of_value: FxHashMap<ValueId, usize> = FxHashMap::default();

        // The initial elements are owed, that is, must be delivered, like those of completed
        // enqueues.
        let mut elements = starting_elements(initial)?;
        elements.sort_unstable();
        for copies in elements.chunk_by(|a, b| a == b) {
            if let Some(id) = history.values().find(&copies[0]) {
                place_of_value.insert(id, fates.len());
            }
            fates.push(ValueFate {
                value: copies[0].clone(),
                initially: narrow(copies.len()),
                owed: narrow(copies.len()),
                ..ValueFate::default()
            });
        }

        let mut moves = Vec::new();
        let mut unknown = Vec::new();
        let mut empty = Vec::new();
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
                (_, ValueId::ABSENT) => unknown.push(op),
                (_, ValueId::NULL) if !is_enqueue => empty.push(op),
                (fate, id) => {
                    let place = *place_of_value.entry(id).or_insert(fates.len());
                    if place == fates.len() {
                        fates.push(ValueFate {
                            value: history.values().get(id),
                            ..ValueFate::default()
                        });
                    }
                    moves.push(ElementMove {
                        op,
                        place: narrow(place),
                    });

                    if is_enqueue {
                        fates[place].owed += u32::from(fate.happened());
                        fates[place].first_enqueue.get_or_insert(op);
                    } else {
                        fates[place].delivered += 1;
                        // A queue that hides elements until it redelivers them only seemed empty.
                        empty.retain(|&dequeue| !history.precedes(dequeue, op));
                    }
                }
            }
        }

        Ok(QueueOperations {
            history,
            fates,
            moves,
            unknown,
            empty,
        })
    }

    fn missing(&self) -> usize {
        self.fates.iter().map(ValueFate::missing).sum()
    }

    fn is_enqueue(&self, op: u32) -> bool {
        self.history.rows()[op as usize].action == Action::Enqueue
    }

    /// Decides whether the queue invented an element or lost one. If more are missing than dequeues
    /// of unknown outcome explain, but no empty dequeue proves them gone, it stays undecided.
    fn decide(&self) -> Result<(), Failure> {
        let history = self.history;

        // A dequeued value must be an initial one, or have an enqueue that can have come before.
        for (at, &ElementMove { op, place }) in self.moves.iter().enumerate() {
            let fate = &self.fates[place as usize];
            if fate.initially > 0 || fate.first_enqueue.is_some_and(|first| first <= op) {
                continue;
            }

            // This is a dequeue, called before any enqueue of its value. One may still overlap it.
            let returned = history.rows()[op as usize].returned;
            let is_added_meanwhile = self.moves[at..]
                .iter()
                .take_while(|other| history.rows()[other.op as usize].called <= returned)
                .any(|other| {
                    other.place == place
                        && self.is_enqueue(other.op)
                        && !history.precedes(op, other.op)
                });
            if !is_added_meanwhile {
                let process = history.client(op);
                let value = short(&fate.value);
                let how = format!(
                    "p{process} dequeued {value}, but no enqueue can have added it by then"
                );
                return Err(broken(vec![op], how));
            }
        }

        // Each dequeue of unknown outcome may have taken one of the missing elements.
        let missing = self.missing();
        if missing <= self.unknown.len() {
            return Ok(());
        }

        // With equal times, the last call need not be the one that most enqueues precede.
        for &empty_dequeue in self.empty.iter().rev().take(ENDS_MAX) {
            self.loss(empty_dequeue)?;
        }
        Err(Failure::Undecided(Reason::Untested(format!(
            "no dequeue returned {missing} of the elements, which may be lost or still queued. End \
             the test with dequeues until one finds the queue empty; a `drain` does not say that \
             it was"
        ))))
    }

    /// Fails if `empty_dequeue`, which found the queue empty in the end, proves a loss: more of the
    /// elements enqueued before it were never delivered than the dequeues of unknown outcome can
    /// have taken, at one each.
    fn loss(&self, empty_dequeue: u32) -> Result<(), Failure> {
        let history = self.history;
        let unknown_dequeues = self.unknown.len();

        // Only the copies that were in the queue before the empty dequeue can be lost by then.
        let mut owed: Vec<u32> = self.fates.iter().map(|fate| fate.initially).collect();
        for &ElementMove { op, place } in &self.moves {
            owed[place as usize] +=
                u32::from(self.is_enqueue(op) && history.precedes(op, empty_dequeue));
        }

        let lost_copies =
            |place: usize| owed[place].saturating_sub(self.fates[place].delivered) as usize;
        let lost_places = (0..owed.len()).filter(|&place| lost_copies(place) > 0);
        let is_proven = lost_places.clone().map(lost_copies).sum::<usize>() > unknown_dequeues;
        if !is_proven {
            return Ok(());
        }
        let Some(first_lost) = lost_places.min_by_key(|&place| &self.fates[place].value) else {
            return Ok(());
        };

        // Show the first lost element and the initial ones. If there are dequeues of unknown
        // outcome, the headline counts all missing elements, so show them all.
        let mut shown = Vec::new();
        for moved in &self.moves {
            let place = moved.place as usize;
            let fate = &self.fates[place];
            if place == first_lost
                || fate.initially > 0
                || (unknown_dequeues > 0 && fate.missing() > 0)
            {
                shown.push(moved.op);
            }
        }
        shown.push(empty_dequeue);
        shown.extend(&self.unknown);

        let value = short(&self.fates[first_lost].value);
        let what = match (unknown_dequeues, self.fates[first_lost].delivered) {
            (0, 0) => format!("{value} was enqueued and never delivered"),
            (0, delivered) => format!(
                "{value} was enqueued {} and delivered only {}",
                times(owed[first_lost] as usize),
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
        Err(broken(shown, headline))
    }
}

/// How many of the last empty dequeues are tried as the proof of a loss.
const ENDS_MAX: usize = 16;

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
