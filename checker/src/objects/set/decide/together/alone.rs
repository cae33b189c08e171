//! Searches each element of a set alone, with every whole read as a `contains` of that element.

use testimony_core::Value;

use super::{NONE, Reads, WholeRead};
use crate::decide::timeline::{NEVER, Timeline};
use crate::objects::set::decide::SetOp;
use crate::objects::set::decide::elements::Elements;
use crate::objects::set::model::{Set, SetInput, SetOutput};
use crate::search::{Found, Limits, Prunings, SearchAnswer, search};
use crate::sorting::Sorting;
use crate::spec::partition::{Op, narrow};

/// A set whose elements are judged one by one.
pub(super) struct Alone<'a> {
    ops: &'a [SetOp],
    timeline: &'a Timeline,
    reads: &'a Reads,
    limits: Limits<'a>,
    elements: Vec<LoneElement<'a>>,
}

/// An element, whether it is there from the start, and what is done to it alone.
struct LoneElement<'a> {
    value: Option<&'a Value>,
    from_start: bool,
    members: Vec<u32>,
}

/// When an operation happens: from one place to another.
#[derive(Clone, Copy)]
struct PlaceSpan {
    op: u32,
    from: u32,
    until: u32,
}

impl<'a> Alone<'a> {
    pub(super) fn new(
        ops: &'a [SetOp],
        elements: &Elements<'_>,
        timeline: &'a Timeline,
        reads: &'a Reads,
        limits: Limits<'a>,
    ) -> Self {
        let element = |&from_start: &bool| LoneElement {
            value: None,
            from_start,
            members: Vec::new(),
        };
        let mut all: Vec<LoneElement<'a>> = elements.from_start.iter().map(element).collect();
        for (number, op) in (0..).zip(ops) {
            if let Some(element) = elements.element_of(number) {
                let element = &mut all[element as usize];
                element.members.push(number);
                element.value = op.input.element();
            }
        }
        Alone {
            ops,
            timeline,
            reads,
            limits,
            elements: all,
        }
    }

    /// Builds an order of all of a set's operations, given when each read of the whole set takes
    /// effect. Searches each element separately, and merges the results by their linearization
    /// points.
    pub(super) fn order(&self, whole_reads: &[WholeRead]) -> SearchAnswer {
        let (event_times, read_times) = moments(self.timeline, whole_reads);
        let moment_of = |place: u32| event_times.get(place as usize).copied().unwrap_or(NEVER);
        let mut points: Vec<(u32, u32)> = whole_reads
            .iter()
            .zip(&read_times)
            .map(|(whole_read, &moment)| (moment, whole_read.read))
            .collect();

        // With the whole reads fixed in time, the elements are independent of each other.
        for (number, element) in (0..).zip(&self.elements) {
            let spans: Vec<PlaceSpan> = element
                .members
                .iter()
                .map(|&op| PlaceSpan {
                    op,
                    from: moment_of(self.timeline.calls[op as usize]),
                    until: moment_of(self.timeline.returns[op as usize]),
                })
                .collect();
            let reads = self.boundary_reads(number, &spans, whole_reads, &read_times);
            let (spans, found) = self.search(number, spans, reads);
            let SearchAnswer::Order(order) = found.answer else {
                return found.answer;
            };

            // Each operation gets the earliest moment that keeps the element's order.
            let mut now = 0;
            for span in order.into_iter().map(|op| spans[op as usize]) {
                now = span.from.max(now);
                let is_whole_read = self.reads.seen(span.op).is_some();
                if !is_whole_read {
                    points.push((now, span.op));
                }
            }
        }

        // The sort is stable and the reads were pushed first, so they precede others at their
        // moment.
        points.order_by(|&(moment, _)| moment);
        SearchAnswer::Order(points.into_iter().map(|(_, op)| op).collect())
    }

    /// Looks for an element for which there is no order.
    pub(super) fn refute(&self, found: &mut Found) {
        for number in 0..narrow(self.elements.len()) {
            let span = |op: u32| PlaceSpan {
                op,
                from: self.timeline.calls[op as usize],
                until: self.timeline.returns[op as usize],
            };
            let spans: Vec<PlaceSpan> = self.elements[number as usize]
                .members
                .iter()
                .map(|&op| span(op))
                .collect();
            let reads = (0..narrow(self.ops.len())).filter(|&op| self.reads.seen(op).is_some());
            let reads = self.informative_reads(number, &spans, reads.map(span));
            let (spans, alone) = self.search(number, spans, reads);
            found.work += alone.work;
            if alone.answer == SearchAnswer::NoOrder {
                found.answer = SearchAnswer::NoOrder;
                found.furthest = alone.furthest.map(|op| spans[op as usize].op);
                return;
            }
        }
    }

    /// Drops redundant whole reads. Of those that lie between the same two events of an element and
    /// agree on it, one suffices.
    fn informative_reads(
        &self,
        element: u32,
        spans: &[PlaceSpan],
        reads: impl Iterator<Item = PlaceSpan>,
    ) -> Vec<PlaceSpan> {
        let mut events: Vec<u32> = spans
            .iter()
            .flat_map(|span| [span.from, span.until])
            .collect();
        events.sort_unstable();
        let mut last_gap = [NONE; 2];
        let is_informative = |read: &PlaceSpan| {
            let after = events.partition_point(|&event| event < read.from);
            if after != events.partition_point(|&event| event < read.until) {
                return true;
            }
            let there = self.saw(read.op, element);
            std::mem::replace(&mut last_gap[usize::from(there)], narrow(after)) != narrow(after)
        };
        reads.filter(is_informative).collect()
    }

    /// The first and the last of each run of whole reads that agree on an element and have none of
    /// its events between them.
    fn boundary_reads(
        &self,
        element: u32,
        spans: &[PlaceSpan],
        whole_reads: &[WholeRead],
        read_times: &[u32],
    ) -> Vec<PlaceSpan> {
        let mut events: Vec<u32> = spans
            .iter()
            .flat_map(|span| [span.from, span.until])
            .collect();
        events.sort_unstable();

        // The reads of one run lie in the same gap between events, and give the same answer.
        let mut runs = Vec::with_capacity(whole_reads.len());
        for (whole_read, &time) in whole_reads.iter().zip(read_times) {
            let gap = events.partition_point(|&event| event < time);
            runs.push((gap, self.saw(whole_read.read, element)));
        }

        let mut boundaries = Vec::new();
        for (at, run) in runs.iter().enumerate() {
            let is_inner = at > 0 && runs[at - 1] == *run && runs.get(at + 1) == Some(run);
            if !is_inner {
                boundaries.push(PlaceSpan {
                    op: whole_reads[at].read,
                    from: read_times[at],
                    until: read_times[at],
                });
            }
        }
        boundaries
    }

    fn saw(&self, read: u32, element: u32) -> bool {
        self.reads
            .seen(read)
            .is_some_and(|seen| seen[element as usize])
    }

    /// Searches for an order of the operations on one element of a set, together with the `reads`
    /// of the whole set. A span is an operation with the interval in which it must take effect.
    /// Also returns the sorted spans, to which the result's numbers refer.
    fn search(
        &self,
        number: u32,
        mut spans: Vec<PlaceSpan>,
        reads: Vec<PlaceSpan>,
    ) -> (Vec<PlaceSpan>, Found) {
        let element = &self.elements[number as usize];
        let Some(value) = element.value else {
            // No operation names this element.
            return (Vec::new(), Found::nothing_to_do());
        };

        spans.extend(reads);
        spans.order_by(|span| span.from);
        let mut ops: Vec<SetOp> = Vec::with_capacity(spans.len());
        for span in &spans {
            // For one element, a whole read only tells whether that element was there.
            let is_whole_read = self.reads.seen(span.op).is_some();
            let (input, seen) = if is_whole_read {
                let was = SetOutput::Was(self.saw(span.op, number));
                (SetInput::Contains(value.clone()), Some(was))
            } else {
                let op = &self.ops[span.op as usize];
                (op.input.clone(), op.seen.clone())
            };
            ops.push(Op {
                source: span.op,
                input,
                seen,
                called: span.from,
                returned: (span.until != NEVER).then_some(span.until),
                after: None,
            });
        }

        let initial_element = element.from_start.then(|| value.clone());
        let found = search(&Set::new(initial_element), &ops, Prunings::ALL, self.limits);
        (spans, found)
    }
}

/// Numbers the events and the whole reads on one time scale, and returns the times of each.
fn moments(timeline: &Timeline, whole_reads: &[WholeRead]) -> (Vec<u32>, Vec<u32>) {
    let mut events = Vec::new();
    let mut read_times = Vec::new();
    for place in 0..=narrow(timeline.events.len()) {
        while let Some(whole_read) = whole_reads.get(read_times.len())
            && whole_read.place == place
        {
            read_times.push(narrow(events.len() + read_times.len()));
        }
        events.push(narrow(events.len() + read_times.len()));
    }
    (events, read_times)
}
