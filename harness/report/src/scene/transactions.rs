//! The scene of a counterexample of transactions, which are shown as shrunk and named T1, T2, ...

use std::collections::{HashMap, HashSet};

use testimony_checker::Counterexample;
use testimony_core::{Event, Recording};

use super::fault_span::FaultSpan;
use super::{OPERATIONS_MAX, Route, Scene, Shown, faults_around};
use crate::words::phrase::{self, Recorded};

/// The most characters of an error in a note.
const ERROR_MAX: usize = 60;

impl Scene {
    /// Prepares a counterexample of transactions for display: its explanation, a row for each
    /// transaction (T1, T2, ...), and the `faults` that were active around them.
    pub(crate) fn from_transactions(
        found: &Counterexample,
        recording: &Recording,
        faults: &[FaultSpan],
    ) -> Self {
        let transactions = found.operations.operations();

        // Look up the recorded events, because only they have the nodes and the error messages.
        let events = events_by_index(transactions, recording);
        let rows: Vec<Shown> = (1..=OPERATIONS_MAX)
            .zip(transactions)
            .map(|(number, transaction)| build_row(number, transaction, &events))
            .collect();

        Scene {
            headline: phrase::sentence(&found.explanation.headline),
            sentences: found.explanation.sentences.clone(),
            letter: "T",
            omitted_for_space: transactions.len() - rows.len(),
            faults: faults_around(&rows, faults),
            operations: rows,
            ..Scene::default()
        }
    }
}

/// Finds the events that begin and end these transactions.
fn events_by_index<'a>(
    transactions: &[Recorded],
    recording: &'a Recording,
) -> HashMap<u64, &'a Event> {
    let indices: HashSet<u64> = transactions
        .iter()
        .flat_map(|transaction| transaction.end.into_iter().chain([transaction.call]))
        .map(|origin| origin.index)
        .collect();
    recording
        .events
        .iter()
        .filter(|event| indices.contains(&event.index))
        .map(|event| (event.index, event))
        .collect()
}

/// Builds a transaction's table row, with its error message as a note.
fn build_row(number: usize, transaction: &Recorded, events: &HashMap<u64, &Event>) -> Shown {
    let error = transaction
        .end
        .and_then(|end| events.get(&end.index)?.error.as_ref());
    Shown {
        number,
        marked: true,
        route: Route::of(transaction, |index| events.get(&index).copied()),
        note: error.map(|error| phrase::shorten(&phrase::plainly(error), ERROR_MAX)),
        ..Shown::of(transaction)
    }
}
