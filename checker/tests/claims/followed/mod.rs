//! Feeds a list of events to a [`Stream`].

use std::collections::HashMap;

use testimony_checker::{Stream, StreamLimits, StreamVerdict, Ticket};
use testimony_history::{Columns, Event, Model, OnlinePairing, Paired, PlacedEvent};

/// The verdict of a stream that is told the events as they come.
pub(crate) fn followed(model: Model, events: &[Event], limits: StreamLimits) -> StreamVerdict {
    let mut pairing = OnlinePairing::new(model);
    let mut paired = Vec::new();
    for (line, event) in (2..).zip(events) {
        let event = PlacedEvent {
            event: event.clone(),
            line,
            columns: Columns::default(),
        };
        pairing.push(event, &mut paired).expect("it is a history");
    }
    pairing.flush(&mut paired).expect("it is a history");
    let mut stream = Stream::new(model, None, limits).expect("it starts empty");
    let mut tickets: HashMap<u64, Ticket> = HashMap::new();
    for event in paired {
        match event {
            Paired::Call {
                operation,
                process,
                call,
                ..
            } => {
                tickets.insert(operation, stream.call(process, &call, &[]));
            }
            Paired::End {
                operation,
                call,
                outcome,
                origin,
            } => stream.end(tickets[&operation], &call, &outcome, origin),
        }
    }
    stream.finish()
}
