//! Judges the elements of a set that are added and never removed, without a search.
//!
//! Then nothing is left to choose. A read of all elements comes before all adds of elements that it
//! lacks and after one of each that it has; so the reads form a chain, each with the elements of
//! those before it, and between two of them are the adds of what the later one has more. Any
//! operation that found a single element comes after its add, any operation that missed it before.
//! Of several adds of an element that tell nothing, the one called first may as well be the one
//! that adds it: the others can follow at once, wherever it is.
//!
//! Whatever must come before an operation gives it an earliest point: its call, or the latest of
//! their points. There is an order exactly if no operation returns before its earliest point.
//! O(n log n), and the length of all reads.

use testimony_core::Value;

use super::SetOp;
use super::elements::{Elements, SetEffect, effect};
use crate::decide::timeline::{NEVER, Point, Timeline};
use crate::objects::set::model::{Set, SetOutput};
use crate::sorting::Sorting;
use crate::spec::partition::narrow;

/// No operation.
const NONE: u32 = u32::MAX;

/// The states of an element in a [`SetEffect`].
const PRESENT: bool = true;
const ABSENT: bool = false;

/// The constraints on the add of one element.
#[derive(Clone, Copy)]
struct Insertion {
    /// The operation that adds the element; [`NONE`] if none can.
    by: u32,
    /// Whether the element's add reported that it changed the set.
    is_reported: bool,
    /// Whether the element must be added.
    needed: bool,
    /// The last call of an operation that found the element absent.
    not_before: u32,
    /// The linearization point of the element's add.
    place: u32,
    /// How many groups of equal whole-set reads precede the element's add.
    stage: u32,
}

/// Whole reads with the same result, and the elements that the next smaller result lacks.
struct EqualReads<'a> {
    reads: Vec<u32>,
    new: Vec<&'a Value>,
}

/// Checks whether the operations on the `chosen` elements, which are never removed, have a legal
/// order. Adds to `points` the earliest time at which each can take effect.
///
/// If any operation reads the whole set, all elements must be chosen.
pub(super) fn grow(
    model: &Set,
    ops: &[SetOp],
    elements: &Elements<'_>,
    chosen: &[bool],
    timeline: &Timeline,
    points: &mut Vec<Point>,
) -> bool {
    let Some(read_groups) = group_equal_reads(model, ops) else {
        // No set that only grows can have given all these results.
        return false;
    };

    // Until a read is found to show an element, assume that it was added after all reads.
    let insertions = vec![Insertion::after_all(&read_groups); elements.count()];
    let mut set = GrowingSet {
        ops,
        elements,
        chosen,
        timeline,
        points,
        insertions,
    };
    set.grow(&read_groups).is_some()
}

impl Insertion {
    /// An insertion that follows all the given reads, and has no other constraint yet.
    fn after_all(read_groups: &[EqualReads<'_>]) -> Self {
        Insertion {
            by: NONE,
            is_reported: false,
            needed: false,
            not_before: 0,
            place: 0,
            stage: narrow(read_groups.len()),
        }
    }

    /// Records an add that reported the element as new. `None` if another did so too, since nothing
    /// removes the element.
    fn record_reported_add(&mut self, op: u32) -> Option<()> {
        if self.is_reported {
            return None;
        }
        self.by = op;
        self.is_reported = true;
        self.needed = true;
        Some(())
    }

    /// Records an add that completed without saying whether the element was new.
    fn record_completed_add(&mut self, op: u32) {
        self.needed = true;
        self.record_possible_add(op);
    }

    /// Records an add that may have inserted the element. The first one called may as well have.
    fn record_possible_add(&mut self, op: u32) {
        if self.by == NONE {
            self.by = op;
        }
    }
}

/// Groups the whole reads by result, smallest first. `None` unless the results form a chain of
/// supersets of the initial set.
fn group_equal_reads<'a>(model: &'a Set, ops: &'a [SetOp]) -> Option<Vec<EqualReads<'a>>> {
    let mut reads: Vec<(&[Value], u32)> = Vec::new();
    for (number, op) in ops.iter().enumerate() {
        if let Some(SetOutput::Elements(read)) = &op.seen {
            reads.push((read, narrow(number)));
        }
    }
    reads.order_by(|(read, _)| read.len());
    let mut groups: Vec<EqualReads<'_>> = Vec::new();
    let mut last = model.initial();
    for (read, op) in reads {
        if let Some(group) = groups.last_mut()
            && read.len() == last.len()
        {
            if read != last {
                return None;
            }
            group.reads.push(op);
        } else {
            let reads = vec![op];
            let new = difference(last, read)?;
            groups.push(EqualReads { reads, new });
            last = read;
        }
    }
    Some(groups)
}

/// The elements of a set that a smaller one lacks; both are sorted. `None` if the smaller one is
/// not part of it, or if it has an element twice and is no set.
fn difference<'a>(small: &[Value], large: &'a [Value]) -> Option<Vec<&'a Value>> {
    let twice = large.windows(2).any(|pair| pair[0] == pair[1]);
    let mut small = small.iter().peekable();
    let new = large
        .iter()
        .filter(|element| small.next_if_eq(element).is_none())
        .collect();
    (!twice && small.next().is_none()).then_some(new)
}

/// Computes the earliest point of each operation. Its methods return `None` on a contradiction.
struct GrowingSet<'a> {
    ops: &'a [SetOp],
    elements: &'a Elements<'a>,
    chosen: &'a [bool],
    timeline: &'a Timeline,
    insertions: Vec<Insertion>,
    points: &'a mut Vec<Point>,
}

impl GrowingSet<'_> {
    fn grow(&mut self, groups: &[EqualReads<'_>]) -> Option<()> {
        for op in 0..narrow(self.ops.len()) {
            self.record_constraints(op)?;
        }
        let mut added = 0;
        let mut read = 0;
        for (stage, group) in groups.iter().enumerate() {
            for element in &group.new {
                let element = self.elements.number(element)?;
                let addition = &mut self.insertions[element as usize];
                addition.needed = true;
                addition.stage = narrow(stage);
                added = added.max(self.add(element, read)?);
            }
            for &op in &group.reads {
                read = read.max(self.linearize_from(op, added)?);
            }
        }
        for element in 0..narrow(self.elements.count()) {
            if self.insertions[element as usize].stage == narrow(groups.len()) {
                self.add(element, read)?;
            }
        }
        (0..narrow(self.ops.len())).try_for_each(|op| self.follow(op))
    }

    /// The element that an operation is about, if it is a chosen one.
    fn element_of(&self, op: u32) -> Option<u32> {
        let element = self.elements.element_of(op)?;
        self.chosen[element as usize].then_some(element)
    }

    /// Records what `op` reveals about when, and by which add, its element entered a set that only
    /// grows. Returns `None` on a contradiction.
    fn record_constraints(&mut self, op: u32) -> Option<()> {
        let Some(element) = self.element_of(op) else {
            return Some(());
        };

        let is_initial = self.elements.from_start[element as usize];
        let insertion = &mut self.insertions[element as usize];
        match effect(&self.ops[op as usize]) {
            // Nothing is removed, so an initial element can be neither missing nor new.
            SetEffect::Saw(ABSENT) | SetEffect::Changed(PRESENT) if is_initial => return None,
            SetEffect::Changed(ABSENT) | SetEffect::Made(ABSENT) => return None,
            SetEffect::Nonsense => return None,

            SetEffect::Changed(PRESENT) => insertion.record_reported_add(op)?,
            SetEffect::Made(PRESENT) => insertion.record_completed_add(op),
            SetEffect::MayHaveMade(PRESENT) => insertion.record_possible_add(op),

            SetEffect::Saw(PRESENT) => insertion.needed = true,
            SetEffect::Saw(ABSENT) => self.place_before_insertion(op, element)?,
            SetEffect::MayHaveMade(ABSENT) | SetEffect::Nothing => {}
        }
        Some(())
    }

    /// Lets `op` take effect at its call, and keeps `element` from being added any earlier.
    fn place_before_insertion(&mut self, op: u32, element: u32) -> Option<()> {
        let place = self.linearize_from(op, 0)?;
        self.insertions[element as usize].not_before = place;
        Some(())
    }

    /// Adds an element, not before a place, if it must be added. Returns when.
    fn add(&mut self, element: u32, not_before: u32) -> Option<u32> {
        let addition = self.insertions[element as usize];
        if self.elements.from_start[element as usize] || !addition.needed {
            return Some(0);
        }
        let by = Some(addition.by).filter(|&by| by != NONE)?;
        let place = self.linearize_from(by, not_before.max(addition.not_before))?;
        self.insertions[element as usize].place = place;
        Some(place)
    }

    /// Handles an operation that must follow the add of its element.
    fn follow(&mut self, op: u32) -> Option<()> {
        let Some(element) = self.element_of(op) else {
            return Some(());
        };
        let addition = self.insertions[element as usize];
        let from_start = self.elements.from_start[element as usize];
        let adds = addition.by == op && !from_start;
        match effect(&self.ops[op as usize]) {
            SetEffect::Saw(true) | SetEffect::Made(true) if !adds => {
                self.linearize_from(op, addition.place)?;
            }
            SetEffect::Nothing if self.timeline.returns[op as usize] != NEVER => {
                self.linearize_from(op, 0)?;
            }
            _ => {}
        }
        Some(())
    }

    /// Places an operation at its earliest point from `not_before` on; `None` if it has returned by
    /// then.
    fn linearize_from(&mut self, op: u32, not_before: u32) -> Option<u32> {
        let place = self.timeline.calls[op as usize].max(not_before);
        self.points.push(Point { place, op });
        (place <= self.timeline.returns[op as usize]).then_some(place)
    }
}
