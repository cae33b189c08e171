//! The search for sets with both whole reads and removes. It chooses only the moments of the reads.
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
use testimony_core::Value;

use super::SetOp;
use super::elements::{Elements, SetEffect, effect};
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

/// Marks a missing index or an impossible state.
const NONE: u32 = u32::MAX;
/// How many computed states of elements count as one step of the budget.
const LOOKS_PER_STEP: u64 = 8;
/// How many checks of an open read against an element count as one step of the budget.
const CHECKS_PER_STEP: u64 = 128;
/// The approximate heap size of a frame.
const USUAL_BYTES: usize = 128;
/// Pads the array of the elements' states to a power of two.
const PADDING: u32 = u32::MAX - 1;

/// Looks for an order of a set's operations, which must have no `after` links. `None` if this
/// search does not cover them.
pub(super) fn search(model: &Set, ops: &[SetOp], limits: Limits<'_>) -> Option<Found> {
    let elements = Elements::new(model, ops);
    let covered = elements.together && ops.iter().all(|op| effect(op) != SetEffect::Nonsense);
    let timeline = covered.then(|| Timeline::new(ops))?;
    let outlooks = Outlooks::new(ops, &elements, &timeline)?;
    let Some(reads) = Reads::new(ops, &elements) else {
        return Some(Found::impossible());
    };
    let mut search = SetSearch::new(&elements, &timeline, &reads, outlooks);
    let mut found = search.run(limits);
    let alone = Alone::new(ops, &elements, &timeline, &reads, limits);
    match found.answer {
        SearchAnswer::Order(_) => found.answer = alone.order(&search.all_placed_reads()),
        SearchAnswer::GaveUp(Reason::Steps) => alone.refute(&mut found),
        SearchAnswer::NoOrder | SearchAnswer::GaveUp(_) => {}
    }
    Some(found)
}

/// The results of the full reads.
struct Reads {
    /// For each operation, the index of its result in `seen`; [`NONE`] unless it is a whole read.
    of: Vec<u32>,
    /// For each distinct result, whether each element is in it.
    seen: Vec<Vec<bool>>,
}

impl Reads {
    /// `None` if a read saw something impossible: an element twice, or one that was never added.
    fn new(ops: &[SetOp], elements: &Elements<'_>) -> Option<Self> {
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
    /// Stores arrays with an entry for each element: its possible states, or whether a read saw it.
    shelf: Shelf,
    /// The tree of each distinct result of a whole read.
    read_trees: Vec<Node>,
    /// Caches how a whole read narrows a subtree of the elements' states, by height, subtree and
    /// the read's subtree. [`NONE`] means that they conflict.
    after: FxHashMap<(u32, Node, Node), Node>,
    agenda: Agenda,
    frames: Vec<SetFrame>,
    /// The whole reads that were placed since the last frame.
    placed_reads: Vec<WholeRead>,
    met: Settled,
    /// The last search frame on the path that reached the end of the history, once one has.
    last_frame: Option<u32>,
    steps: u64,
    /// How often an open read was checked against an element.
    feasibility_checks: u64,
    /// The place of the furthest return that the search has tried to pass.
    furthest: u32,
}

/// The search state: the updates and reads that may have taken effect so far.
#[derive(Clone, Debug)]
struct SetProgress {
    /// The possible states of every element, as the root of a shared tree.
    row: Node,
    /// The open reads that have not happened, in the order of their calls.
    waiting: Vec<u32>,
}

/// A whole read that has just taken effect, and the possible states of all elements before it.
#[derive(Clone, Copy)]
struct LastRead {
    read: u32,
    before: Node,
}

/// A state just before a return.
struct SetFrame {
    place: u32,
    state: SetProgress,
    /// The whole read that led to this frame, if one did.
    last: Option<LastRead>,
    /// How many unknown operations have happened at least.
    used: u32,
    /// The parent frame in the search. `placed_reads` has the whole reads that were linearized
    /// since.
    from: Option<u32>,
    placed_reads: Vec<WholeRead>,
    /// Whether the search has tried to pass the return without a further read.
    returned: bool,
}

impl<'a> SetSearch<'a> {
    /// Prepares the search for a legal order of a history in which some reads return the whole set.
    fn new(
        elements: &'a Elements<'a>,
        timeline: &'a Timeline,
        reads: &'a Reads,
        element_states: Outlooks,
    ) -> Self {
        let mut tree_store = Shelf::new(elements.count());
        let read_trees = store_read_results(reads, &mut tree_store);

        SetSearch {
            elements,
            timeline,
            reads,
            outlooks: element_states,
            shelf: tree_store,
            read_trees,
            after: FxHashMap::default(),
            agenda: Agenda::default(),
            frames: Vec::new(),
            placed_reads: Vec::new(),
            met: Settled::new(0),
            last_frame: None,
            steps: 0,
            feasibility_checks: 0,
            furthest: 0,
        }
    }

    /// Searches for moments of the whole reads. On success the order is empty, and the caller
    /// builds it from those moments.
    fn run(&mut self, limits: Limits<'_>) -> Found {
        let from_start = (0..).zip(&self.elements.from_start);
        let firsts = from_start.map(|(element, &there)| self.outlooks.first(element, there));
        let firsts: Vec<u32> = firsts.collect();
        let start = SetProgress {
            row: self.shelf.row(&firsts, PADDING),
            waiting: Vec::new(),
        };
        let mut reached_end = self.advance_to_return(0, start, None);
        let mut turns = 0;
        while !reached_end && let Some(number) = self.agenda.next() {
            turns += 1;
            if let Some(reason) = limits.exhausted(self.steps(), turns, || self.bytes()) {
                return self.found(SearchAnswer::GaveUp(reason));
            }
            reached_end = self.expand(number);
        }
        let answer = if reached_end {
            SearchAnswer::Order(Vec::new())
        } else if self.outlooks.too_many {
            SearchAnswer::GaveUp(Reason::Steps)
        } else {
            SearchAnswer::NoOrder
        };
        self.found(answer)
    }

    fn bytes(&self) -> u64 {
        let frames = self.frames.capacity() * (size_of::<SetFrame>() + USUAL_BYTES);
        self.met.bytes() + (frames + self.agenda.bytes() + self.shelf.bytes()) as u64
    }

    /// The steps taken, including the work on the states of elements.
    fn steps(&self) -> u64 {
        self.steps
            + self.outlooks.looked / LOOKS_PER_STEP
            + self.feasibility_checks / CHECKS_PER_STEP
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

    /// Processes the calls up to the next return, and queues that state. Returns true at the
    /// history's end.
    fn advance_to_return(&mut self, place: u32, mut state: SetProgress, from: Option<u32>) -> bool {
        for place in place.. {
            self.apply_free_reads(place, &mut state);
            match self.timeline.events.get(place as usize) {
                Some(&Event::Call(op)) if self.reads.seen(op).is_some() => state.waiting.push(op),
                Some(&Event::Call(op)) => {
                    state.row = self.after_event(state.row, op).unwrap_or(state.row);
                }
                Some(Event::Return(_)) => {
                    self.visit(place, state, None, from);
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

    /// Expands a frame. The first visit passes the return without a read; a second one tries each
    /// open read before it. Returns whether the end of the history was reached.
    fn expand(&mut self, number: u32) -> bool {
        self.steps += 1;
        self.placed_reads.clear();
        let frame = &mut self.frames[number as usize];
        let place = frame.place;
        let used = frame.used;
        if !std::mem::replace(&mut frame.returned, true) {
            self.agenda.again(number, place, used + 1);
            let state = self.let_return(number);
            return state
                .is_some_and(|state| self.advance_to_return(place + 1, state, Some(number)));
        }
        for read in self.list(number) {
            self.steps += 1;
            self.placed_reads.clear();
            if let Some(state) = self.apply_read(number, read) {
                let before = self.frames[number as usize].state.row;
                self.visit(place, state, Some(LastRead { read, before }), Some(number));
            }
        }
        false
    }

    /// Keeps a state just before a return, if it is new.
    fn visit(&mut self, place: u32, state: SetProgress, last: Option<LastRead>, from: Option<u32>) {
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
            placed_reads: std::mem::take(&mut self.placed_reads),
            returned: false,
        };
        if !self.met.contains(frame.key(), &[]) {
            self.met.insert(frame.key(), &[]);
            self.agenda.add(place, used);
            self.frames.push(frame);
        }
    }

    /// The moments of all whole reads on the path that reached the end.
    fn all_placed_reads(&self) -> Vec<WholeRead> {
        let before = |&frame: &u32| self.frames[frame as usize].from;
        let frames: Vec<u32> = std::iter::successors(self.last_frame, before).collect();
        let placed_reads = frames
            .iter()
            .rev()
            .flat_map(|&frame| &self.frames[frame as usize].placed_reads);
        placed_reads.chain(&self.placed_reads).copied().collect()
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
        // If the last read could as well follow this return, another branch covers that.
        if let Some(LastRead { read, before }) = last
            && let Some(without) = self.after_event(before, op)
            && self.after_read(without, read) == Some(after)
        {
            return None;
        }
        let state = SetProgress {
            row: after,
            waiting,
        };
        self.open_reads_are_feasible(row, &state, place)
            .then_some(state)
    }

    /// The state after `read` takes effect next; `None` if it cannot.
    fn apply_read(&mut self, frame: u32, read: u32) -> Option<SetProgress> {
        let place = self.frames[frame as usize].place;
        let before = self.frames[frame as usize].state.clone();
        let row = self.after_read(before.row, read)?;
        let others = before.waiting.into_iter();
        let mut state = SetProgress {
            row,
            waiting: others.filter(|&other| other != read).collect(),
        };
        self.open_reads_are_feasible(before.row, &state, place)
            .then(|| {
                self.placed_reads.push(WholeRead { read, place });
                self.apply_free_reads(place, &mut state);
                state
            })
    }

    /// The reads that may happen next, in descending order of their returns.
    fn list(&mut self, frame: u32) -> Vec<u32> {
        let SetFrame { state, last, .. } = &self.frames[frame as usize];
        let mut next = state.waiting.clone();
        let last = *last;
        if let Some(LastRead { read: last, before }) = last {
            next.retain(|&read| read > last || !self.commute(before, last, read));
        }
        next.sort_unstable_by_key(|&read| std::cmp::Reverse(self.timeline.returns[read as usize]));
        next
    }

    /// Whether it makes no difference which of two reads happens first.
    fn commute(&mut self, row: Node, read: u32, other: u32) -> bool {
        let mut both = |first, then| {
            let row = self.after_read(row, first)?;
            self.after_read(row, then)
        };
        both(read, other) == both(other, read)
    }

    /// Applies the open reads that rule out no state of any element.
    fn apply_free_reads(&mut self, place: u32, state: &mut SetProgress) {
        let mut waiting = std::mem::take(&mut state.waiting);
        waiting.retain(|&read| {
            let waits = self.after_read(state.row, read) != Some(state.row);
            if !waits {
                self.placed_reads.push(WholeRead { read, place });
            }
            waits
        });
        state.waiting = waiting;
    }

    /// Whether each element that has changed can still be what each open read saw of it.
    fn open_reads_are_feasible(&mut self, before: Node, state: &SetProgress, now: u32) -> bool {
        let changed = self.shelf.differences(before, state.row);
        self.feasibility_checks += (changed.len() * state.waiting.len()) as u64;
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

    /// The possible states of all elements after the call or return of `op`; `None` if its element
    /// has no state left.
    fn after_event(&mut self, row: Node, op: u32) -> Option<Node> {
        let Some(element) = self.elements.element_of(op) else {
            return Some(row);
        };
        let outlook = self.outlooks.after(self.shelf.get(row, element))?;
        Some(self.shelf.set(row, element, outlook))
    }

    /// The possible states of all elements that agree with a whole read; `None` if some element has
    /// none.
    fn after_read(&mut self, row: Node, read: u32) -> Option<Node> {
        let seen = self.read_trees[self.reads.of[read as usize] as usize];
        let after = self.see(row, seen, self.shelf.height());
        Some(after).filter(|&after| after != NONE)
    }

    /// Narrows a subtree of the elements' possible states to those that agree with a whole read's
    /// subtree `seen`; [`NONE`] if some element has none left.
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
        let (left_branch, right_branch) = self.shelf.halves(branch);
        let (left_seen, right_seen) = self.shelf.halves(seen);
        let left = self.see(left_branch, left_seen, below);
        let right = if left == NONE {
            NONE
        } else {
            self.see(right_branch, right_seen, below)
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

/// Stores each distinct result of a read as a tree with a bit for each element, so that it has the
/// same shape as the tree of the elements' states.
fn store_read_results(reads: &Reads, tree_store: &mut Shelf) -> Vec<Node> {
    const PADDING: u32 = 0;

    let mut trees = Vec::with_capacity(reads.seen.len());
    for seen in &reads.seen {
        let presence_bits: Vec<u32> = seen.iter().copied().map(u32::from).collect();
        trees.push(tree_store.row(&presence_bits, PADDING));
    }
    trees
}

impl SetFrame {
    fn key(&self) -> Box<[u32]> {
        let last = self.last.map_or(NONE, |last| last.read);
        let before = self.last.map_or(NONE, |last| last.before);
        let head = [self.place, self.state.row, last, before];
        head.into_iter()
            .chain(self.state.waiting.iter().copied())
            .collect()
    }
}
