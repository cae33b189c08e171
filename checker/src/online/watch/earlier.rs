//! Starts the search of a key from the short history that its fast path hands over.

use testimony_core::Origin;

use super::{HeldEvent, MIN_EVENTS_PER_CHECK, Tracked, Watch};
use crate::online::EventId;
use crate::online::follow::{Earlier, Fate, Follow};
use crate::sorting::Sorting;

impl<M: Follow> Watch<M> {
    /// Starts the search of a key from the `earlier` operations that its fast path hands over, in
    /// the order of their calls. They are numbered from 0, and are known to make a legal history up
    /// to the event `legal_until`.
    pub(crate) fn resume(earlier: Vec<Earlier<M>>, legal_until: EventId) -> Self {
        let mut watch = Watch::new();
        watch.legal_until = legal_until;

        let mut events = Vec::new();
        for (op, earlier) in (0..).zip(earlier) {
            events.push((earlier.called, HeldEvent::Call(op)));
            if let Some(returned) = earlier.returned {
                let end = HeldEvent::End {
                    op,
                    at: legal_until,
                    origin: Origin::default(),
                    completed: matches!(earlier.fate, Fate::Completed(_)),
                };
                events.push((returned, end));
            }
            watch.ops.push_back(Tracked {
                input: earlier.input,
                fate: earlier.fate,
                since: 0,
                ended: legal_until,
                after: None,
                before_another: false,
            });
        }

        // A write and its return may have the same time, and then the call goes first.
        events.order_by_key(|(time, event)| (*time, matches!(event, HeldEvent::End { .. })));
        watch
            .events
            .extend(events.into_iter().map(|(_, event)| event));

        watch.next_check_at = MIN_EVENTS_PER_CHECK.max(watch.events.len() * 2);
        watch
    }
}
