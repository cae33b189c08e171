//! Finds the shortest illegal prefix of a recorded history by feeding it to the online checker.
//!
//! A judge of whole histories often knows only that no order explains one. To cut it to its
//! shortest illegal prefix by bisection takes a judgement of millions of operations for each of
//! twenty cuts; a stream gets there in one pass.

use testimony_core::{Answer, Call, Operation, Origin, Outcome, Position};

use super::{Stream, StreamLimits, Ticket, Watched};
use crate::spec::budget::Budget;
use crate::spec::partition::narrow;

/// How many events are fed to the stream between two checks of the stop flag.
const AT_ONCE: usize = 4096;

/// Small limits suffice, because bisection takes over if the stream gives up.
const LIMITS: StreamLimits = StreamLimits {
    configurations: 1 << 10,
    bytes: 4 << 20,
    steps: 1 << 13,
    window: 1 << 16,
    past: 0,
};

/// The call or the end of operation `number`. Events sort by position, and then calls first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct ReplayEvent {
    position: Position,
    is_end: bool,
    number: u32,
}

/// Finds the position at which a recorded history first became illegal, by replaying it through
/// the online checker. Returns `None` if that finds no violation before it ends or gives up.
///
/// Takes O(n log n) time, plus that of the search for each event.
pub(crate) fn first_illegal(
    make_checker: &dyn Fn(StreamLimits) -> Box<dyn Watched>,
    operations: &[Operation<Call, Answer>],
    budget: &Budget,
) -> Option<Position> {
    let mut checker = Stream::of(make_checker(LIMITS));
    let mut tickets: Vec<Ticket> = Vec::with_capacity(operations.len());

    for batch in events(operations).chunks(AT_ONCE) {
        for &event in batch {
            replay_event(&mut checker, event, operations, &mut tickets);
        }
        if checker.violation().is_some() || budget.stopped() {
            break;
        }
    }

    // The checker buffers events, so let it finish them before asking for its result.
    checker.catch_up();
    let violation = checker.violation()?;
    Position::try_from(violation.event.index).ok()
}

/// Feeds one event to the checker. `tickets` collects the checker's handle for each operation.
fn replay_event(
    checker: &mut Stream,
    event: ReplayEvent,
    operations: &[Operation<Call, Answer>],
    tickets: &mut Vec<Ticket>,
) {
    let number = event.number as usize;
    let op = &operations[number];
    if event.is_end {
        let origin = Origin {
            index: u64::from(event.position),
            ..Origin::default()
        };
        checker.end(tickets[number], &op.input, &op.outcome, origin);
    } else {
        let predecessor = op
            .after
            .filter(|&before| is_completed(&operations[before as usize]))
            .map(|before| tickets[before as usize]);
        tickets.push(checker.call(op.process, &op.input, predecessor.as_slice()));
    }
}

fn is_completed(op: &Operation<Call, Answer>) -> bool {
    matches!(op.outcome, Outcome::Completed(_))
}

/// The events of operations that are in the order of their calls.
fn events(operations: &[Operation<Call, Answer>]) -> Vec<ReplayEvent> {
    let mut events: Vec<ReplayEvent> = Vec::with_capacity(2 * operations.len());
    for (number, op) in operations.iter().enumerate() {
        events.push(ReplayEvent {
            position: op.called,
            is_end: false,
            number: narrow(number),
        });
        events.extend(op.returned.map(|returned| ReplayEvent {
            position: returned,
            is_end: true,
            number: narrow(number),
        }));
    }
    events.sort_unstable();
    events
}
