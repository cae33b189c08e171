//! Searches each element of a set alone, with every whole read as a `contains` of that element.

use testimony_core::Value;

use super::{NONE, Reads, WholeRead};
use crate::decide::timeline::{NEVER, Point, Timeline};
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

    /// Builds a legal order of all of a set's operations, given when each read of the whole set
    /// takes effect.
    pub(super) fn order(&self, whole_reads: &[WholeRead]) -> SearchAnswer {
        let (event_times, read_times) = moments(self.timeline, whole_reads);
        let mut points = Vec::with_capacity(whole_reads.len());
        for (whole_read, &time) in whole_reads.iter().zip(&read_times) {
            points.push(Point {
                place: time,
                op: whole_read.read,
            });
        }

        // With those reads fixed in time, the elements are independent, so search each alone.
        for element in 0..narrow(self.elements.len()) {
            let spans = self.spans_on(element, &event_times);
            let reads = self.boundary_reads(element, &spans, whole_reads, &read_times);
            let (sorted_spans, result) = self.search(element, spans, reads);
            match result.answer {
                SearchAnswer::Order(order) => self.add_points(&order, &sorted_spans, &mut points),
                failure => return failure,
            }
        }

        // Merge by time. The sort is stable, so the reads, which were pushed first, win ties.
        points.order_by(|point| point.place);
        SearchAnswer::Order(points.into_iter().map(|point| point.op).collect())
    }

    /// The interval from call to return of each operation on `element`, in `event_times`.
    fn spans_on(&self, element: u32, event_times: &[u32]) -> Vec<PlaceSpan> {
        let time_of = |event: u32| event_times.get(event as usize).copied().unwrap_or(NEVER);
        self.elements[element as usize]
            .members
            .iter()
            .map(|&op| PlaceSpan {
                op,
                from: time_of(self.timeline.calls[op as usize]),
                until: time_of(self.timeline.returns[op as usize]),
            })
            .collect()
    }

    /// Lets each operation on a single element take effect as early as `order` allows.
    fn add_points(&self, order: &[u32], spans: &[PlaceSpan], points: &mut Vec<Point>) {
        let mut place = 0;
        for &index in order {
            let span = spans[index as usize];
            place = span.from.max(place);
            if !self.is_whole_read(span.op) {
                points.push(Point { place, op: span.op });
            }
        }
    }

    /// Whether `op` returned the whole set.
    fn is_whole_read(&self, op: u32) -> bool {
        self.reads.seen(op).is_some()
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
        let events = sorted_endpoints(spans);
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

    /// Selects the reads of the whole set that matter to one element. Of consecutive reads that
    /// agree on it, with no call or return of `spans` between them, the first and the last suffice.
    fn boundary_reads(
        &self,
        element: u32,
        spans: &[PlaceSpan],
        whole_reads: &[WholeRead],
        read_times: &[u32],
    ) -> Vec<PlaceSpan> {
        let events = sorted_endpoints(spans);
        let mut keys = Vec::with_capacity(whole_reads.len());
        for (whole_read, &time) in whole_reads.iter().zip(read_times) {
            let events_before = events.partition_point(|&event| event < time);
            keys.push((events_before, self.saw(whole_read.read, element)));
        }

        (0..keys.len())
            .filter(|&index| !equals_both_neighbours(&keys, index))
            .map(|index| PlaceSpan {
                op: whole_reads[index].read,
                from: read_times[index],
                until: read_times[index],
            })
            .collect()
    }

    fn saw(&self, read: u32, element: u32) -> bool {
        self.reads
            .seen(read)
            .is_some_and(|seen| seen[element as usize])
    }

    /// Searches for a legal order of the operations on one element (`spans`) and the `reads` of the
    /// whole set. Also returns the merged list, to which the result's indices refer.
    fn search(
        &self,
        element_id: u32,
        mut spans: Vec<PlaceSpan>,
        reads: Vec<PlaceSpan>,
    ) -> (Vec<PlaceSpan>, Found) {
        let element = &self.elements[element_id as usize];
        let Some(value) = element.value else {
            // No operation names this element.
            return (Vec::new(), Found::nothing_to_do());
        };

        spans.extend(reads);
        spans.order_by(|span| span.from);
        let ops: Vec<SetOp> = spans
            .iter()
            .map(|&span| self.restrict_to_element(span, element_id, value))
            .collect();

        let initial_element = element.from_start.then(|| value.clone());
        let result = search(&Set::new(initial_element), &ops, Prunings::ALL, self.limits);
        (spans, result)
    }

    /// Restates an operation for one element: a read of the whole set becomes `contains(value)`.
    fn restrict_to_element(&self, span: PlaceSpan, element_id: u32, value: &Value) -> SetOp {
        let (input, seen) = if self.is_whole_read(span.op) {
            let was_present = SetOutput::Was(self.saw(span.op, element_id));
            (SetInput::Contains(value.clone()), Some(was_present))
        } else {
            let op = &self.ops[span.op as usize];
            (op.input.clone(), op.seen.clone())
        };
        Op {
            source: span.op,
            input,
            seen,
            called: span.from,
            returned: (span.until != NEVER).then_some(span.until),
            after: None,
        }
    }
}

/// The starts and the ends of all `spans`, sorted.
fn sorted_endpoints(spans: &[PlaceSpan]) -> Vec<u32> {
    let mut times: Vec<u32> = spans
        .iter()
        .flat_map(|span| [span.from, span.until])
        .collect();
    times.sort_unstable();
    times
}

/// Whether the item at `index` lies between two that are equal to it.
fn equals_both_neighbours<T: PartialEq>(items: &[T], index: usize) -> bool {
    let item = &items[index];
    index > 0 && items[index - 1] == *item && items.get(index + 1) == Some(item)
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
