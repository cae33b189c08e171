//! Feeds the calls and outcomes that a history reader has paired to a [`Stream`].

use rustc_hash::FxHashMap;
use testimony_core::{Outcome, Paired};

use super::{Stream, Ticket};

/// The tickets of the operations that are open, by their numbers.
#[derive(Debug, Default)]
pub struct Tickets(FxHashMap<u64, Ticket>);

impl Tickets {
    /// Feeds a batch of events to the online checker `stream`, and leaves `events` empty. Returns
    /// how many operations completed successfully.
    pub fn tell(&mut self, stream: &mut Stream, events: &mut Vec<Paired>) -> u64 {
        let Tickets(tickets) = self;
        let mut completed_count = 0;
        let mut ended_operations = Vec::new();

        for event in events.drain(..) {
            match event {
                // An operation starts. Keep its ticket, the handle by which the checker knows it.
                Paired::Call {
                    operation,
                    process,
                    call,
                    after: predecessors,
                    ..
                } => {
                    // Timestamps cannot order it after operations that ended at the same instant,
                    // so those are passed explicitly.
                    let ticket = stream.call(process, &call, &look_up_all(tickets, &predecessors));
                    tickets.insert(operation, ticket);
                }
                // An operation ends. Report its outcome under the same ticket.
                Paired::End {
                    operation,
                    call,
                    outcome,
                    origin,
                } => {
                    if matches!(outcome, Outcome::Completed(_)) {
                        completed_count += 1;
                    }
                    // Ignore an end whose call was never fed to the checker.
                    if let Some(&ticket) = tickets.get(&operation) {
                        stream.end(ticket, &call, &outcome, origin);
                        ended_operations.push(operation);
                    }
                }
            }
        }

        // Free the used tickets. No later call needs one as a predecessor, because the calls of an
        // instant are sorted before its ends.
        for operation in ended_operations {
            tickets.remove(&operation);
        }
        completed_count
    }
}

/// Returns the tickets of those `operations` that still have one.
fn look_up_all(tickets: &FxHashMap<u64, Ticket>, operations: &[u64]) -> Vec<Ticket> {
    operations
        .iter()
        .filter_map(|operation| tickets.get(operation).copied())
        .collect()
}
