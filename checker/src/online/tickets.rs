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
    ///
    /// The stream gives each call a ticket, by which its end and later calls refer to it.
    pub fn tell(&mut self, stream: &mut Stream, paired: &mut Vec<Paired>) -> u64 {
        let Tickets(open_tickets) = self;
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
                        .filter_map(|earlier| open_tickets.get(earlier).copied())
                        .collect();
                    let ticket = stream.call(process, &call, &after);
                    open_tickets.insert(operation, ticket);
                }
                Paired::End {
                    operation,
                    call,
                    outcome,
                    origin,
                } => {
                    if matches!(outcome, Outcome::Completed(_)) {
                        completed += 1;
                    }
                    if let Some(&ticket) = open_tickets.get(&operation) {
                        stream.end(ticket, &call, &outcome, origin);
                        ended.push(operation);
                    }
                }
            }
        }

        // Drop the tickets of ended operations. Calls rank before ends of the same time, so no
        // later call links to them.
        for operation in ended {
            open_tickets.remove(&operation);
        }

        completed
    }
}
