//! The scene of a counterexample of transactions, which are shown as shrunk and named T1, T2, ...

use std::collections::{HashMap, HashSet};

use testimony_checker::Counterexample;
use testimony_core::{Event, Recording};

use super::band::Band;
use super::{OPERATIONS_MAX, Route, Scene, Shown, faults_around};
use crate::words::phrase;

/// The most characters of an error in a note.
const ERROR_MAX: usize = 60;

impl Scene {
    /// Prepares a counterexample of transactions for display: its explanation, a row for each
    /// transaction (T1, T2, ...), and the `faults` that were active around them.
    pub(crate) fn from_transactions(
        found: &Counterexample,
        recording: &Recording,
        faults: &[Band],
    ) -> Self {
        let transactions = found.operations.operations();

        // The nodes and errors of the transactions stand only in their recorded events.
        let indices: HashSet<u64> = transactions
            .iter()
            .flat_map(|operation| operation.end.into_iter().chain([operation.call]))
            .map(|origin| origin.index)
            .collect();
        let events: HashMap<u64, &Event> = recording
            .events
            .iter()
            .filter(|event| indices.contains(&event.index))
            .map(|event| (event.index, event))
            .collect();

        let mut operations = Vec::new();
        for (number, operation) in (1..=OPERATIONS_MAX).zip(transactions) {
            let error = operation
                .end
                .and_then(|end| events.get(&end.index)?.error.as_ref());
            operations.push(Shown {
                number,
                marked: true,
                route: Route::of(operation, |index| events.get(&index).copied()),
                note: error.map(|error| phrase::shorten(&phrase::plainly(error), ERROR_MAX)),
                ..Shown::of(operation)
            });
        }

        Scene {
            headline: phrase::sentence(&found.explanation.headline),
            sentences: found.explanation.sentences.clone(),
            letter: "T",
            omitted_for_space: transactions.len() - operations.len(),
            faults: faults_around(&operations, faults),
            operations,
            ..Scene::default()
        }
    }
}
