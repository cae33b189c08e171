//! Pairs the events that name their call by an id. The pairs are then whole operations, and get
//! their processes as those of a table do.

use testimony_core::{Event, Kind, ReadError};

use super::Interpreter;
use crate::account::ledger::Why;
use crate::interpret::outcomes::SuggestedOutcome;
use crate::interpret::packed::{LocatedEvent, Pair, PairEnd};
use crate::reading::outcomes::Meaning;

/// A call with an id that waits for its completion.
pub(super) struct LinkedCall {
    /// The number of the call's pair.
    number: u32,
    pub(super) placed: LocatedEvent,
}

impl Interpreter<'_> {
    /// Takes the next event. Only a call and its completion have the same `link`.
    pub(crate) fn linked_event(
        &mut self,
        link: u64,
        mut placed: LocatedEvent,
        suggested: SuggestedOutcome,
    ) -> Result<(), ReadError> {
        if !self.admit(&mut placed)? {
            return Ok(());
        }
        self.has_ids = true;

        if placed.event.kind == Kind::Invoke {
            let code = self.packed.code(&placed.event.process);
            let number = self.packed.reserve(code);
            self.packed.steps.push(PairEnd::call(number));
            self.open_calls_by_id
                .insert(link, LinkedCall { number, placed });
            return Ok(());
        }

        // Building the history reports a completion without a call.
        let Some(call) = self.open_calls_by_id.remove(&link) else {
            return self.pair_event(&mut Some(placed), suggested);
        };
        self.packed.steps.push(PairEnd::completion(call.number));
        self.store_linked(call, placed, suggested)
    }

    /// Gives an unknown outcome to each call that never returned, so that its client can go on.
    pub(super) fn end_linked_calls(&mut self) -> Result<(), ReadError> {
        for call in std::mem::take(&mut self.open_calls_by_id).into_values() {
            let Event { process, f, .. } = &call.placed.event;
            let end = LocatedEvent {
                event: Event::new(process.clone(), Kind::Info, f.clone()),
                ..call.placed
            };
            self.store_linked(call, end, Some((Meaning::Unknown, Why::NoEnd)))?;
        }
        Ok(())
    }

    fn store_linked(
        &mut self,
        call: LinkedCall,
        mut end: LocatedEvent,
        suggested: SuggestedOutcome,
    ) -> Result<(), ReadError> {
        end.event.process.clone_from(&call.placed.event.process);
        let mut pair = Pair {
            call: Some(call.placed),
            end: Some(end),
        };
        self.store(call.number, &mut pair, suggested)
    }
}
