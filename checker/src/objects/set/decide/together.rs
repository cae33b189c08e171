//! Sets of which some operations read all elements, and from which elements are removed: searched
//! for the moments of these reads alone.
//!
//! Between two reads of all elements, what is done to one takes no notice of the others. So once it
//! is known when each read happened, every element is an object of its own, which is easy; and a
//! search that moves all of them at once has to try what is done to one with all that is done to
//! the others.
//!
//! The search goes through the events. For each element it knows every way in which it can have got
//! to where it is (its [`outlook`]); each read of all elements leaves only those that end with what
//! was read. It is dead when one element has no way left, or can never again be what some open read
//! saw.
//!
//! # When reads happen, and why nothing is lost
//!
//! A read need only happen just before something returns, since until then it can be moved later,
//! past calls. Of the ways to go on choose one in which reads happen as late as possible, and of
//! those at one moment the first in the order of calls goes first. Then:
//!
//! - A read that leaves every element all of its ways happens now. All that could follow still can.
//! - A read does not happen just before a return if it could as well happen after it: if the
//!   elements then have the same ways left.
//! - Nor just before another read that was called earlier, if the two can change places.
//!
//! When the search stalls, elements are looked at one by one: if there is no order of what was done
//! to one and seen of it, there is none of the whole.

mod alone;
mod outlook;
mod shelf;

use rustc_hash::FxHashMap;
use testimony_history::Value;

use super::SetOp;
use super::elements::{Elements, SetEffect, deed};
use crate::decide::agenda::Agenda;
use crate::decide::timeline::{Event, Timeline};
use crate::objects::set::model::{Set, SetInput, SetOutput};
use crate::search::table::Settled;
use crate::search::{Found, Limits, SearchAnswer, Work};
use crate::spec::partition::narrow;
use crate::spec::verdict::Reason;
use alone::Alone;
use outlook::Outlooks;
use shelf::{Node, Shelf};

/// No number.
const NONE: u32 = u32::MAX;
/// How many ways may be looked at at the price of a step.
const LOOKS_PER_STEP: u64 = 8;
/// How many times an open read may be asked about an element at that price.
const HOPES_PER_STEP: u64 = 128;
/// The approximate heap size of a frame.
const USUAL_BYTES: usize = 128;
/// The outlook of no element, where a row is longer than needed.
const PADDING: u32 = u32::MAX - 1;

/// Looks for an order of the operations of a set. Positions must say all about order. `None` if it
/// is not for this search.
pub(super) fn search(model: &Set, ops: &[SetOp], limits: Limits<'_>) -> Option<Found> {
    let elements = Elements::of(model, ops);
    let covered = elements.together && ops.iter().all(|op| deed(op) != SetEffect::Nonsense);
    let timeline = covered.then(|| Timeline::of(ops))?;
    let outlooks = Outlooks::of(ops, &elements, &timeline)?;
    let Some(reads) = Reads::of(ops, &elements) else {
        return Some(Found::impossible());
    };
    let mut search = SetSearch::new(&elements, &timeline, &reads, outlooks);
    let mut found = search.run(limits);
    let alone = Alone::new(ops, &elements, &timeline, &reads, limits);
    match found.answer {
        SearchAnswer::Order(_) => found.answer = alone.order(&search.all_sights()),
        SearchAnswer::GaveUp(Reason::Steps) => alone.refute(&mut found),
        SearchAnswer::NoOrder | SearchAnswer::GaveUp(_) => {}
    }
    Some(found)
}

/// The results of the full reads.
struct Reads {
    /// For each operation, the number of what it saw; [`NONE`] if it did not read all.
    of: Vec<u32>,
    /// For each thing that was seen, whether each element was there.
    seen: Vec<Vec<bool>>,
}

impl Reads {
    /// `None` if a read saw something impossible: an element twice, or one that was never added.
    fn of(ops: &[SetOp], elements: &Elements<'_>) -> Option<Self> {
        let mut numbers: FxHashMap<&[Value], u32> = FxHashMap::default();
        let mut reads = Reads {
            of: Vec::with_capacity(ops.len()),
            seen: Vec::new(),
        };
        for op in ops {
            let (SetInput::Read, Some(SetOutput::Elements(read))) = (&op.input, &op.seen) else {
                reads.of.push(NONE);
                continue;
            };
            let new = narrow(reads.seen.len());
            let number = *numbers.entry(read).or_insert(new);
            if number == new {
                let mut there = vec![false; elements.count()];
                for element in read.iter() {
                    let place = &mut there[elements.number(element)? as usize];
                    if std::mem::replace(place, true) {
                        return None;
                    }
                }
                reads.seen.push(there);
            }
            reads.of.push(number);
        }
        Some(reads)
    }

    /// The presence of each element according to a full read.
    fn seen(&self, op: u32) -> Option<&[bool]> {
        let number = Some(self.of[op as usize]).filter(|&number| number != NONE)?;
        Some(&self.seen[number as usize])
    }
}

/// A read of all elements happened, just before the event at a place.
#[derive(Clone, Copy, Debug)]
struct WholeRead {
    read: u32,
    place: u32,
}

struct SetSearch<'a> {
    elements: &'a Elements<'a>,
    timeline: &'a Timeline,
    reads: &'a Reads,
    outlooks: Outlooks,
    /// Outlooks of all elements, and what was seen of them.
    shelf: Shelf,
    /// The row of each thing that was seen.
    rows: Vec<Node>,
    /// The branch that results from a height, a branch and an observation; [`NONE`] if they
    /// conflict.
    after: FxHashMap<(u32, Node, Node), Node>,
    agenda: Agenda,
    frames: Vec<SetFrame>,
    /// When reads happened since the last frame.
    sights: Vec<WholeRead>,
    met: Settled,
    /// The frame before the end, once that was reached.
    last_frame: Option<u32>,
    steps: u64,
    /// How many times an open read was asked about an element.
    hoped: u64,
    /// The last return that was not got past.
    furthest: u32,
}

/// The search state: the updates and reads that may have taken effect so far.
#[derive(Clone, Debug)]
struct SetProgress {
    /// The outlooks of all elements.
    row: Node,
    /// The open reads that have not happened, in the order of their calls.
    waiting: Vec<u32>,
}

/// A state just before a return.
struct SetFrame {
    place: u32,
    state: SetProgress,
    /// The read that has just happened at this place, and the outlooks before.
    last: Option<(u32, Node)>,
    /// How many unknown operations have happened at least.
    used: u32,
    /// The frame before, and when reads happened since.
    from: Option<u32>,
    sights: Vec<WholeRead>,
    /// Whether it was tried to let the operation return.
    returned: bool,
}

impl<'a> SetSearch<'a> {
    fn new(
        elements: &'a Elements<'a>,
        timeline: &'a Timeline,
        reads: &'a Reads,
        outlooks: Outlooks,
    ) -> Self {
        let mut shelf = Shelf::new(elements.count());
        let row = |there: &Vec<bool>| {
            let numbers: Vec<u32> = there.iter().map(|&there| u32::from(there)).collect();
            shelf.row(&numbers, 0)
        };
        let rows = reads.seen.iter().map(row).collect();
        SetSearch {
            elements,
            timeline,
            reads,
            outlooks,
            shelf,
            rows,
            after: FxHashMap::default(),
            agenda: Agenda::default(),
            frames: Vec::new(),
            sights: Vec::new(),
            met: Settled::new(0),
            last_frame: None,
            steps: 0,
            hoped: 0,
            furthest: 0,
        }
    }

    /// When reads can have happened; no order of them if they cannot.
    fn run(&mut self, limits: Limits<'_>) -> Found {
        let from_start = (0..).zip(&self.elements.from_start);
        let firsts = from_start.map(|(element, &there)| self.outlooks.first(element, there));
        let firsts: Vec<u32> = firsts.collect();
        let start = SetProgress {
            row: self.shelf.row(&firsts, PADDING),
            waiting: Vec::new(),
        };
        let mut over = self.go_to(0, start, None);
        let mut turns = 0;
        while !over && let Some(number) = self.agenda.next() {
            turns += 1;
            if let Some(reason) = limits.exhausted(self.steps(), turns, || self.bytes()) {
                return self.found(SearchAnswer::GaveUp(reason));
            }
            over = self.go_on(number);
        }
        let answer = match over {
            true => SearchAnswer::Order(Vec::new()),
            false if self.outlooks.too_many => SearchAnswer::GaveUp(Reason::Steps),
            false => SearchAnswer::NoOrder,
        };
        self.found(answer)
    }

    fn bytes(&self) -> u64 {
        let frames = self.frames.capacity() * (size_of::<SetFrame>() + USUAL_BYTES);
        self.met.bytes() + (frames + self.agenda.bytes() + self.shelf.bytes()) as u64
    }

    /// Steps taken. What is looked at counts as well.
    fn steps(&self) -> u64 {
        self.steps + self.outlooks.looked / LOOKS_PER_STEP + self.hoped / HOPES_PER_STEP
    }

    fn found(&self, answer: SearchAnswer) -> Found {
        let furthest = self.timeline.events.get(self.furthest as usize);
        Found {
            answer,
            work: Work {
                steps: self.steps(),
                stored: self.met.sets(),
            },
            furthest: furthest.map(|&(Event::Return(op) | Event::Call(op))| op),
            states: self.outlooks.met(),
        }
    }

    /// Goes through calls, to the next return. Whether there is none.
    fn go_to(&mut self, place: u32, mut state: SetProgress, from: Option<u32>) -> bool {
        for place in place.. {
            self.settle(place, &mut state);
            match self.timeline.events.get(place as usize) {
                Some(&Event::Call(op)) if self.reads.seen(op).is_some() => state.waiting.push(op),
                Some(&Event::Call(op)) => {
                    state.row = self.after_event(state.row, op).unwrap_or(state.row);
                }
                Some(Event::Return(_)) => {
                    self.meet(place, state, None, from);
                    return false;
                }
                None => {
                    self.last_frame = from;
                    return true;
                }
            }
            self.steps += 1;
        }
        false
    }

    /// Goes on from a frame: first as if no read happened now, and some time later with each of
    /// those that can. Whether that led to the end.
    fn go_on(&mut self, number: u32) -> bool {
        self.steps += 1;
        self.sights.clear();
        let frame = &mut self.frames[number as usize];
        let (place, used) = (frame.place, frame.used);
        if !std::mem::replace(&mut frame.returned, true) {
            self.agenda.again(number, place, used + 1);
            let state = self.let_return(number);
            return state.is_some_and(|state| self.go_to(place + 1, state, Some(number)));
        }
        for read in self.list(number) {
            self.steps += 1;
            self.sights.clear();
            if let Some(state) = self.look(number, read) {
                let before = self.frames[number as usize].state.row;
                self.meet(place, state, Some((read, before)), Some(number));
            }
        }
        false
    }

    /// Keeps a state just before a return, if it is new.
    fn meet(
        &mut self,
        place: u32,
        state: SetProgress,
        last: Option<(u32, Node)>,
        from: Option<u32>,
    ) {
        let mut used = 0;
        if let Some(from) = from {
            let before = &self.frames[from as usize];
            used = before.used;
            for element in self.shelf.differences(before.state.row, state.row) {
                let least = |row| self.outlooks.used(self.shelf.get(row, element));
                used = used + least(state.row) - least(before.state.row);
            }
        }
        let frame = SetFrame {
            place,
            state,
            last,
            used,
            from,
            sights: std::mem::take(&mut self.sights),
            returned: false,
        };
        if !self.met.contains(frame.key(), &[]) {
            self.met.insert(frame.key(), &[]);
            self.agenda.add(place, used);
            self.frames.push(frame);
        }
    }

    /// When reads happened on the way to the end.
    fn all_sights(&self) -> Vec<WholeRead> {
        let before = |&frame: &u32| self.frames[frame as usize].from;
        let frames: Vec<u32> = std::iter::successors(self.last_frame, before).collect();
        let sights = frames
            .iter()
            .rev()
            .flat_map(|&frame| &self.frames[frame as usize].sights);
        sights.chain(&self.sights).copied().collect()
    }

    /// The state after the next return; `None` if the operation cannot return, or need not yet.
    fn let_return(&mut self, frame: u32) -> Option<SetProgress> {
        let SetFrame { place, last, .. } = self.frames[frame as usize];
        let SetProgress { row, waiting } = self.frames[frame as usize].state.clone();
        let Event::Return(op) = self.timeline.events[place as usize] else {
            return None;
        };
        self.furthest = self.furthest.max(place);
        if self.reads.seen(op).is_some() {
            return (!waiting.contains(&op)).then_some(SetProgress { row, waiting });
        }
        let after = self.after_event(row, op)?;
        if let Some((read, before)) = last
            && let Some(without) = self.after_event(before, op)
            && self.after_sight(without, read) == Some(after)
        {
            return None;
        }
        let state = SetProgress {
            row: after,
            waiting,
        };
        self.is_hopeful(row, &state, place).then_some(state)
    }

    /// The state after `read` takes effect next; `None` if it cannot.
    fn look(&mut self, frame: u32, read: u32) -> Option<SetProgress> {
        let place = self.frames[frame as usize].place;
        let before = self.frames[frame as usize].state.clone();
        let row = self.after_sight(before.row, read)?;
        let others = before.waiting.into_iter();
        let mut state = SetProgress {
            row,
            waiting: others.filter(|&other| other != read).collect(),
        };
        self.is_hopeful(before.row, &state, place).then(|| {
            self.sights.push(WholeRead { read, place });
            self.settle(place, &mut state);
            state
        })
    }

    /// The reads that may happen next, the one that returns first last.
    fn list(&mut self, frame: u32) -> Vec<u32> {
        let SetFrame { state, last, .. } = &self.frames[frame as usize];
        let (mut next, last) = (state.waiting.clone(), *last);
        if let Some((last, before)) = last {
            next.retain(|&read| read > last || !self.change_places(before, last, read));
        }
        next.sort_unstable_by_key(|&read| std::cmp::Reverse(self.timeline.returns[read as usize]));
        next
    }

    /// Whether it makes no difference which of two reads happens first.
    fn change_places(&mut self, row: Node, one: u32, other: u32) -> bool {
        let mut both = |first, then| {
            let row = self.after_sight(row, first)?;
            self.after_sight(row, then)
        };
        both(one, other) == both(other, one)
    }

    /// Lets those reads happen that make no difference.
    fn settle(&mut self, place: u32, state: &mut SetProgress) {
        let mut waiting = std::mem::take(&mut state.waiting);
        waiting.retain(|&read| {
            let waits = self.after_sight(state.row, read) != Some(state.row);
            if !waits {
                self.sights.push(WholeRead { read, place });
            }
            waits
        });
        state.waiting = waiting;
    }

    /// Whether each element that has changed can still be what each open read saw of it.
    fn is_hopeful(&mut self, before: Node, state: &SetProgress, now: u32) -> bool {
        let changed = self.shelf.differences(before, state.row);
        self.hoped += (changed.len() * state.waiting.len()) as u64;
        changed.iter().all(|&element| {
            let outlook = self.shelf.get(state.row, element);
            state.waiting.iter().all(|&read| {
                let by = self.timeline.returns[read as usize];
                let there = self
                    .reads
                    .seen(read)
                    .is_some_and(|seen| seen[element as usize]);
                self.outlooks.can_be(outlook, there, now, by)
            })
        })
    }

    /// The outlooks after the call or the return of an operation on one element.
    fn after_event(&mut self, row: Node, op: u32) -> Option<Node> {
        let Some(element) = self.elements.about(op) else {
            return Some(row);
        };
        let outlook = self.outlooks.after(self.shelf.get(row, element))?;
        Some(self.shelf.set(row, element, outlook))
    }

    /// The outlooks after a read of all elements.
    fn after_sight(&mut self, row: Node, read: u32) -> Option<Node> {
        let seen = self.rows[self.reads.of[read as usize] as usize];
        let after = self.see(row, seen, self.shelf.height());
        Some(after).filter(|&after| after != NONE)
    }

    /// The branch after an observation; [`NONE`] if the observation is impossible.
    fn see(&mut self, branch: Node, seen: Node, height: u32) -> Node {
        let Some(below) = height.checked_sub(1) else {
            return match branch {
                PADDING => PADDING,
                outlook => self.outlooks.seen(outlook, seen == 1).unwrap_or(NONE),
            };
        };
        if let Some(&after) = self.after.get(&(height, branch, seen)) {
            return after;
        }
        let (halves, parts) = (self.shelf.halves(branch), self.shelf.halves(seen));
        let left = self.see(halves.0, parts.0, below);
        let right = if left == NONE {
            NONE
        } else {
            self.see(halves.1, parts.1, below)
        };
        let after = if right == NONE {
            NONE
        } else {
            self.shelf.join(left, right)
        };
        self.after.insert((height, branch, seen), after);
        after
    }
}

impl SetFrame {
    fn key(&self) -> Box<[u32]> {
        let (last, before) = self.last.unwrap_or((NONE, NONE));
        let head = [self.place, self.state.row, last, before];
        head.into_iter()
            .chain(self.state.waiting.iter().copied())
            .collect()
    }
}
