//! Feeds the calls and outcomes that a history reader has paired to a [`Stream`].

use rustc_hash::FxHashMap;
use testimony_core::{Outcome, Paired};

use super::{Stream, Ticket};

/// The tickets of the operations that are open, by their numbers.
#[derive(Debug, Default)]
pub struct Tickets(FxHashMap<u64, Ticket>);

impl Tickets {
    /// Drains the calls and outcomes in `paired` into the stream, and returns how many operations
    /// completed.
    pub fn tell(&mut self, stream: &mut Stream, paired: &mut Vec<Paired>) -> u64 {
        let mut completed = 0;
        let mut ended = Vec::new();
        for event in paired.drain(..) {
            match event {
                Paired::Call {
                    operation,
                    process,
                    call,
                    after,
                    ..
                } => {
                    let after: Vec<Ticket> = after
                        .iter()
                        .filter_map(|earlier| self.0.get(earlier).copied())
                        .collect();
                    let ticket = stream.call(process, &call, &after);
                    self.0.insert(operation, ticket);
                }
                Paired::End {
                    operation,
                    call,
                    outcome,
                    origin,
                } => {
                    completed += u64::from(matches!(outcome, Outcome::Completed(_)));
                    if let Some(&ticket) = self.0.get(&operation) {
                        stream.end(ticket, &call, &outcome, origin);
                        ended.push(operation);
                    }
                }
            }
        }

        // Drop the tickets of ended operations. Calls rank before ends of the same time, so no
        // later call links to them.
        for operation in ended {
            self.0.remove(&operation);
        }

        completed
    }
}
