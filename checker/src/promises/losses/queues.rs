//! The lost elements of queues.

use testimony_core::Promise;
use testimony_core::compact::{Action, ValueId};

use super::key::{KeyOperations, LossTally, returned_value};
use crate::promises::delivery;

/// Only a queue that was found empty in the end has lost what it never delivered.
pub(super) fn count(key: &KeyOperations<'_>) -> LossTally {
    let enqueues = || key.completed(Action::Enqueue);
    let mut tally = LossTally::of(enqueues().count());
    let last = key.completed(Action::Dequeue).next_back();
    let is_emptied = last.is_some_and(|(number, last)| {
        key.follows_faults(number)
            && returned_value(last) == ValueId::NULL
            && enqueues().all(|(_, row)| row.returned < last.called)
    });
    if !is_emptied {
        return tally;
    }
    tally.checked = tally.acknowledged;
    let promise = key.setting.promise.unwrap_or(Promise::AtLeastOnce);
    let keys = std::slice::from_ref(&key.numbers);
    if let Some(counts) = delivery::count(key.history, key.setting.initial, promise, keys) {
        // The elements that the queue started with are owed too.
        tally.acknowledged = counts.acknowledged;
        tally.checked = counts.acknowledged;
        tally.lost = counts.missing - counts.excused;
        tally.excused = counts.excused;
        tally.unknown = counts.unknown_dequeues;
    }
    tally
}
