//! One element after the other, with what reads of all elements saw of it.

use testimony_history::Value;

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
            if let Some(element) = elements.about(number) {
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

    /// An order in which reads of all elements happen when it was found that they can. Of several
    /// that see the same of an element, and between which nothing is done to it that was not open
    /// before, the first and the last are enough: what happens in between happens at once.
    pub(super) fn order(&self, sights: &[WholeRead]) -> SearchAnswer {
        let (events, looks) = moments(self.timeline, sights);
        let at = |place: u32| events.get(place as usize).copied().unwrap_or(NEVER);
        let mut points: Vec<(u32, u32)> = sights
            .iter()
            .zip(&looks)
            .map(|(s, &l)| (l, s.read))
            .collect();
        for (number, element) in (0..).zip(&self.elements) {
            let spans = element.members.iter().map(|&op| PlaceSpan {
                op,
                from: at(self.timeline.calls[op as usize]),
                until: at(self.timeline.returns[op as usize]),
            });
            let spans: Vec<PlaceSpan> = spans.collect();
            let looks = self.looks(number, &spans, sights, &looks);
            let (spans, found) = self.search(number, spans, looks);
            let SearchAnswer::Order(order) = found.answer else {
                return found.answer;
            };
            let mut now = 0;
            for span in order.into_iter().map(|op| spans[op as usize]) {
                now = span.from.max(now);
                if self.reads.seen(span.op).is_none() {
                    points.push((now, span.op));
                }
            }
        }
        // Reads are first, and what happens at the moment of one comes after it.
        points.order_by(|&(at, _)| at);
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
            let reads = self.telling(number, &spans, reads.map(span));
            let (spans, alone) = self.search(number, spans, reads);
            found.work += alone.work;
            if alone.answer == SearchAnswer::NoOrder {
                found.answer = SearchAnswer::NoOrder;
                found.furthest = alone.furthest.map(|op| spans[op as usize].op);
                return;
            }
        }
    }

    /// Of reads of all elements those that say something of one that others do not: of two that saw
    /// the same between the same two events of the element, one does.
    fn telling(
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
        let mut told = [NONE; 2];
        let tells = |read: &PlaceSpan| {
            let after = events.partition_point(|&event| event < read.from);
            if after != events.partition_point(|&event| event < read.until) {
                return true;
            }
            let there = self.saw(read.op, element);
            std::mem::replace(&mut told[usize::from(there)], narrow(after)) != narrow(after)
        };
        reads.filter(tells).collect()
    }

    /// The moments at which an element has to be looked at.
    fn looks(
        &self,
        element: u32,
        spans: &[PlaceSpan],
        sights: &[WholeRead],
        looks: &[u32],
    ) -> Vec<PlaceSpan> {
        let mut events: Vec<u32> = spans
            .iter()
            .flat_map(|span| [span.from, span.until])
            .collect();
        events.sort_unstable();
        let what = |(sight, &at): (&WholeRead, &u32)| {
            let after = events.partition_point(|&event| event < at);
            (after, self.saw(sight.read, element))
        };
        let all: Vec<(usize, bool)> = sights.iter().zip(looks).map(what).collect();
        let alike = |one: usize, other: usize| all.get(one) == all.get(other);
        let inner = |at: usize| at > 0 && alike(at - 1, at) && alike(at, at + 1);
        let outer = (0..sights.len()).filter(|&at| !inner(at));
        let span = |at: usize| PlaceSpan {
            op: sights[at].read,
            from: looks[at],
            until: looks[at],
        };
        outer.map(span).collect()
    }

    fn saw(&self, read: u32, element: u32) -> bool {
        self.reads
            .seen(read)
            .is_some_and(|seen| seen[element as usize])
    }

    /// Searches one element; returns what was searched as well.
    fn search(
        &self,
        number: u32,
        mut spans: Vec<PlaceSpan>,
        reads: Vec<PlaceSpan>,
    ) -> (Vec<PlaceSpan>, Found) {
        let element = &self.elements[number as usize];
        let Some(value) = element.value else {
            // Nothing is done to it.
            return (Vec::new(), Found::nothing_to_do());
        };
        spans.extend(reads);
        spans.order_by(|span| span.from);
        let op = |span: &PlaceSpan| {
            let op = &self.ops[span.op as usize];
            let read = self.reads.seen(span.op).is_some();
            let was = SetOutput::Was(self.saw(span.op, number));
            Op {
                source: span.op,
                input: if read {
                    SetInput::Contains(value.clone())
                } else {
                    op.input.clone()
                },
                seen: if read { Some(was) } else { op.seen.clone() },
                called: span.from,
                returned: Some(span.until).filter(|&until| until != NEVER),
                after: None,
            }
        };
        let ops: Vec<SetOp> = spans.iter().map(op).collect();
        let start = element.from_start.then(|| value.clone());
        let found = search(&Set::new(start), &ops, Prunings::ALL, self.limits);
        (spans, found)
    }
}

/// A time at which each event happens, and each read of all elements.
fn moments(timeline: &Timeline, sights: &[WholeRead]) -> (Vec<u32>, Vec<u32>) {
    let (mut events, mut looks) = (Vec::new(), Vec::new());
    for place in 0..=narrow(timeline.events.len()) {
        while let Some(sight) = sights.get(looks.len())
            && sight.place == place
        {
            looks.push(narrow(events.len() + looks.len()));
        }
        events.push(narrow(events.len() + looks.len()));
    }
    (events, looks)
}
