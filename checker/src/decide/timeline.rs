//! The calls and returns of a partition in one line, each at a place of its own.
//!
//! Every algorithm that decides a partition without a search thinks of an operation as a stretch of
//! places, from its call to its return, and gives it a point in there. Points that lie in these
//! stretches, taken in ascending order, never contradict real time: if one operation returned
//! before another was called, then so did its point come before. So an order is found by finding
//! points, and operations at one point may come in any order that suits them.

use crate::spec::partition::{Op, narrow};

/// The place of an event that never happens.
pub(crate) const NEVER: u32 = u32::MAX;

/// The events of a partition in order. At equal positions calls come before returns, since equal
/// positions put nothing in order.
#[derive(Debug)]
pub(crate) struct Timeline {
    /// The event at each place.
    pub(crate) events: Vec<Event>,
    /// The place of each operation's call.
    pub(crate) calls: Vec<u32>,
    /// The place of each operation's return; [`NEVER`] if its outcome is unknown.
    pub(crate) returns: Vec<u32>,
}

/// The call or the return of an operation, by number in the partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Event {
    Call(u32),
    Return(u32),
}

/// An operation, and the place on the timeline at which it takes effect.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Point {
    pub(crate) place: u32,
    pub(crate) op: u32,
}

impl Timeline {
    /// The events of operations that are in the order of their calls. O(n log n).
    pub(crate) fn new<I, O>(ops: &[Op<I, O>]) -> Self {
        Timeline::by(ops, |op| op.called, |op| op.returned)
    }

    /// The timeline of operations in any form, given the positions of their calls and returns.
    pub(crate) fn by<T>(
        ops: &[T],
        called: impl Fn(&T) -> u32,
        returned: impl Fn(&T) -> Option<u32>,
    ) -> Self {
        let mut ends: Vec<(u32, u32)> = Vec::with_capacity(ops.len());
        for (number, op) in ops.iter().enumerate() {
            ends.extend(returned(op).map(|returned| (returned, narrow(number))));
        }
        ends.sort_unstable();
        let mut timeline = Timeline {
            events: Vec::with_capacity(ops.len() + ends.len()),
            calls: Vec::with_capacity(ops.len()),
            returns: vec![NEVER; ops.len()],
        };
        let mut ends = ends.into_iter().peekable();
        for (number, op) in ops.iter().enumerate() {
            while let Some((_, ended)) = ends.next_if(|(returned, _)| *returned < called(op)) {
                timeline.end(ended);
            }
            timeline.calls.push(narrow(timeline.events.len()));
            timeline.events.push(Event::Call(narrow(number)));
        }
        ends.for_each(|(_, ended)| timeline.end(ended));
        timeline
    }

    fn end(&mut self, op: u32) {
        self.returns[op as usize] = narrow(self.events.len());
        self.events.push(Event::Return(op));
    }

    /// The operations in the order of their points; those at one point stay in the order given.
    pub(crate) fn in_order(&self, points: &[Point]) -> Vec<u32> {
        Point::in_order(points, self.events.len())
    }
}

impl Point {
    /// Sorts operations by their points, all below `places`, with a stable counting sort. O(n).
    pub(crate) fn in_order(points: &[Point], places: usize) -> Vec<u32> {
        let mut starts = vec![0_u32; places + 1];
        for point in points {
            starts[point.place as usize + 1] += 1;
        }
        for place in 1..starts.len() {
            starts[place] += starts[place - 1];
        }
        let mut order = vec![0; points.len()];
        for point in points {
            let at = &mut starts[point.place as usize];
            order[*at as usize] = point.op;
            *at += 1;
        }
        order
    }
}
