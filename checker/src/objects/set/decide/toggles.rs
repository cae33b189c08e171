//! Judges elements that are added and removed, if every completed update reported its effect.
//!
//! Operations that change an element alternate: one adds it, the next one removes it. So the only
//! choice is which of several adds is next, and when. The greedy changes an element only where a
//! return forces it to, and uses the operation that returns first, unknown ones last. An order that
//! does otherwise can be turned into the greedy's: a change may wait until something returns that
//! needs it, and two adds, or two removes, may change places, the one that returns first going
//! first; of an unknown one and one that must happen anyway, the unknown one is better kept.
//! O(n log n).

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use super::SetOp;
use super::elements::{Elements, SetEffect, effect};
use crate::decide::timeline::{Event, Point, Timeline};
use crate::spec::partition::narrow;

/// An open add or remove, ordered by the place of its return.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct OpenChange {
    returns: u32,
    op: u32,
}

/// One element while the greedy goes through its events.
#[derive(Default)]
struct Toggle {
    there: bool,
    /// The available removes and adds of the element, each by the place of its return.
    changes: [BinaryHeap<Reverse<OpenChange>>; 2],
    /// The operations that wait to find the element missing, and those that wait to find it
    /// present.
    waiting: [Vec<u32>; 2],
}

/// Gives every operation on the chosen elements a point; `false` if there is no order.
pub(super) fn toggle(
    ops: &[SetOp],
    elements: &Elements<'_>,
    chosen: &[bool],
    timeline: &Timeline,
    points: &mut Vec<Point>,
) -> bool {
    let by_element = events_by_element(elements, chosen, timeline);
    let mut greedy = ToggleGreedy {
        ops,
        timeline,
        done: vec![false; ops.len()],
        here: Toggle::default(),
        place: 0,
        points,
    };
    (0..elements.count()).all(|element| {
        let events = &by_element.places[by_element.range(element)];
        greedy.here.begin(elements.from_start[element]);
        events.iter().all(|&place| greedy.pass(place).is_some())
    })
}

/// The places of the events of each element, one element after the other.
struct EventsByElement {
    starts: Vec<u32>,
    places: Vec<u32>,
}

fn events_by_element(
    elements: &Elements<'_>,
    chosen: &[bool],
    timeline: &Timeline,
) -> EventsByElement {
    let element = |event: &Event| {
        let (Event::Call(op) | Event::Return(op)) = *event;
        elements
            .element_of(op)
            .filter(|&element| chosen[element as usize])
    };
    let mut starts = vec![0_u32; elements.count() + 1];
    for element in timeline.events.iter().filter_map(element) {
        starts[element as usize + 1] += 1;
    }
    for element in 1..starts.len() {
        starts[element] += starts[element - 1];
    }
    let mut next = starts.clone();
    let mut places = vec![0; starts[elements.count()] as usize];
    for (place, event) in timeline.events.iter().enumerate() {
        if let Some(element) = element(event) {
            let at = &mut next[element as usize];
            places[*at as usize] = narrow(place);
            *at += 1;
        }
    }
    EventsByElement { starts, places }
}

impl EventsByElement {
    fn range(&self, element: usize) -> std::ops::Range<usize> {
        self.starts[element] as usize..self.starts[element + 1] as usize
    }
}

impl Toggle {
    /// Resets the state for the next element, which is initially present if `there`.
    fn begin(&mut self, there: bool) {
        self.there = there;
        self.changes.iter_mut().for_each(BinaryHeap::clear);
        self.waiting.iter_mut().for_each(Vec::clear);
    }
}

struct ToggleGreedy<'a> {
    ops: &'a [SetOp],
    timeline: &'a Timeline,
    done: Vec<bool>,
    here: Toggle,
    place: u32,
    points: &'a mut Vec<Point>,
}

impl ToggleGreedy<'_> {
    fn pass(&mut self, place: u32) -> Option<()> {
        self.place = place;
        match self.timeline.events[place as usize] {
            Event::Call(op) => self.call(op),
            Event::Return(op) if self.done[op as usize] => Some(()),
            Event::Return(op) => self.finish(op),
        }
    }

    fn call(&mut self, op: u32) -> Option<()> {
        match effect(&self.ops[op as usize]) {
            SetEffect::Saw(there) if there == self.here.there => self.happens(op),
            SetEffect::Saw(there) => self.here.waiting[usize::from(there)].push(op),
            SetEffect::Changed(there) | SetEffect::MayHaveMade(there) => {
                let by_return = OpenChange {
                    returns: self.timeline.returns[op as usize],
                    op,
                };
                self.here.changes[usize::from(there)].push(Reverse(by_return));
            }
            SetEffect::Nothing if self.ops[op as usize].returned.is_some() => self.happens(op),
            SetEffect::Nothing => {}
            SetEffect::Made(_) | SetEffect::Nonsense => return None,
        }
        Some(())
    }

    fn finish(&mut self, op: u32) -> Option<()> {
        let effect = effect(&self.ops[op as usize]);
        // An update that leads to the present state needs the opposite update before it.
        if matches!(effect, SetEffect::Changed(there) if there == self.here.there) {
            self.change()?;
        }
        self.change()?;
        self.done[op as usize].then_some(())
    }

    /// Flips the element with the open update that returns first; `None` if there is no such
    /// update.
    fn change(&mut self) -> Option<()> {
        let there = !self.here.there;
        let Reverse(OpenChange { op, .. }) = self.here.changes[usize::from(there)].pop()?;
        self.here.there = there;
        self.happens(op);
        while let Some(op) = self.here.waiting[usize::from(there)].pop() {
            self.happens(op);
        }
        Some(())
    }

    fn happens(&mut self, op: u32) {
        self.done[op as usize] = true;
        let place = self.place;
        self.points.push(Point { place, op });
    }
}
