//! Starts the search of a key from the short history that its fast path hands over.

use testimony_core::Origin;

use super::{HeldEvent, Tracked, Watch};
use crate::online::EventId;
use crate::online::follow::{Earlier, Fate, Follow};
use crate::sorting::Sorting;

impl<M: Follow> Watch<M> {
    /// Creates a search that continues where a key's fast path stopped. The `earlier` operations
    /// are in call order, and are known to make a legal history up to the event `legal_until`.
    pub(crate) fn resume(earlier: Vec<Earlier<M>>, legal_until: EventId) -> Self {
        let mut search = Watch::new();
        search.legal_until = legal_until;
        search
            .events
            .extend(events_in_time_order(&earlier, legal_until));
        for operation in earlier {
            search.ops.push_back(Tracked {
                input: operation.input,
                fate: operation.fate,
                since: 0,
                ended: legal_until,
                after: None,
                before_another: false,
            });
        }
        search.schedule_next_check();
        search
    }
}

/// Yields the calls and ends of `operations`, which are numbered from 0. Every end gets `end_id`.
fn events_in_time_order<M: Follow>(
    operations: &[Earlier<M>],
    end_id: EventId,
) -> impl Iterator<Item = HeldEvent> {
    let mut events = Vec::new();
    for (op, operation) in (0..).zip(operations) {
        events.push((operation.called, HeldEvent::Call(op)));
        if let Some(returned) = operation.returned {
            let end = HeldEvent::End {
                op,
                at: end_id,
                origin: Origin::default(),
                completed: matches!(operation.fate, Fate::Completed(_)),
            };
            events.push((returned, end));
        }
    }

    // A write and its return may have the same time, and then the call goes first.
    events.order_by_key(|(time, event)| (*time, matches!(event, HeldEvent::End { .. })));
    events.into_iter().map(|(_, event)| event)
}
