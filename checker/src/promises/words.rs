//! Puts a promise, and the operations that break it, into sentences.

use testimony_history::{Function, Model, Promise, RecordedHistory};

use super::attempt::by_key;
use super::shrink::Shrunk;
use super::timed::is_refusal;
use crate::explain::words::Words;
use crate::objects::for_object;
use crate::objects::object::Object;
use crate::sorting::sorted_once;
use crate::spec::decode::key_of;
use crate::spec::explanation::Explanation;
use crate::spec::verdict::{ConfirmedBy, Counterexample};

/// A counterexample of so many operations is told whole.
const FEW: usize = 8;
/// The most operations that sentences name.
const TOLD_MAX: usize = 12;

/// What a promise demands, in a sentence.
pub fn meaning(promise: Promise) -> String {
    let demand = match promise {
        Promise::Sequential => {
            "one order over all keys explains every answer and keeps each process's order"
        }
        Promise::Causal => {
            "an operation sees all that its process wrote or saw before, and all that led to it"
        }
        Promise::ReadYourWrites => "an operation sees its process's earlier updates of the key",
        Promise::MonotonicReads => "an operation sees all that its process saw of the key before",
        Promise::MonotonicWrites => {
            "an update is seen only after its process's earlier updates of the key"
        }
        Promise::WritesFollowReads => {
            "an update is seen only after all that its process had seen of the key"
        }
        Promise::Stale(_) => "updates are linearizable, and no read lags by more than that time",
        Promise::AtLeastOnce => {
            "a queue may repeat and reorder elements, but loses and invents none"
        }
        Promise::AtLeastOnceAcked => {
            "a queue may repeat and reorder elements, but loses and invents none, and that a \
             dequeue without an answer takes nothing"
        }
        Promise::Lease(_) => {
            "a lock is a mutex whose holder may lose it that long after invoking the acquire, and \
             no sooner"
        }
        _ => "one order explains every answer and respects real time",
    };
    format!("The promise \"{promise}\" says that {demand}.")
}

/// The counterexample, told as `original` recorded it.
pub(super) fn counterexample(
    model: Model,
    promise: Promise,
    shrunk: Shrunk,
    original: &RecordedHistory,
) -> Counterexample {
    let Shrunk {
        history,
        core,
        suspects,
    } = shrunk;
    let all = history.operations();
    let words = Words::of_original(
        for_object!(model, B => B::wording(model)),
        &history,
        original,
    );
    let missed = suspects
        .missed
        .map(|(op, other)| (op as usize, other as usize));
    let core = sorted_once(core);
    let is_told = |&op: &usize| all.len() <= FEW || core.binary_search(&all[op].call.index).is_ok();
    let told = (0..all.len()).rev().filter(is_told).take(TOLD_MAX);
    let told = sorted_once(told.chain(missed.into_iter().flat_map(<[usize; 2]>::from)));
    let headline = suspects
        .headline
        .unwrap_or_else(|| headline(promise, &words, &told, missed));
    let mut sentences = Vec::new();
    for process in sorted_once(told.iter().map(|&op| all[op].process)) {
        let own = told.iter().filter(|&&op| all[op].process == process);
        let deeds: Vec<String> = own.map(|&op| words.sentence(op)).collect();
        sentences.push(deeds.join(", then ") + ".");
    }
    sentences.push(meaning(promise));
    let marked = told.iter().map(|&op| all[op].call.index).collect();
    let key = all
        .first()
        .filter(|_| by_key(all).len() == 1)
        .and_then(|op| key_of(&op.input));
    let from = original.operations().iter();
    Counterexample {
        original_operations: from
            .filter(|op| key.is_none() || key_of(&op.input) == key)
            .count(),
        key,
        notes: Vec::new(),
        confirmed_by: ConfirmedBy::SecondCheck,
        explanation: Explanation {
            headline,
            sentences,
            marked,
            ..Explanation::default()
        },
        operations: history,
    }
}

fn headline(
    promise: Promise,
    words: &Words<'_>,
    told: &[usize],
    missed: Option<(usize, usize)>,
) -> String {
    let is_acquire = |&op: &usize| words.relaxed(op).input.f == Function::Acquire;
    let acquires: Vec<usize> = told.iter().copied().filter(is_acquire).collect();
    match (missed, &acquires[..]) {
        // An earlier operation may be wrong only in the light of a later one.
        (Some((op, other)), _) if told.last() == Some(&op) => {
            format!(
                "{}, but had to come after {}",
                words.deed(op),
                words.doing(other)
            )
        }
        (_, &[only]) if is_refusal(words.relaxed(only)) => {
            format!(
                "{}, but no process can have held it then",
                words.deed_at(only)
            )
        }
        _ => {
            let deeds: Vec<String> = told.iter().map(|&op| words.deed_at(op)).collect();
            format!("\"{promise}\" cannot explain that {}", deeds.join(", and "))
        }
    }
}
