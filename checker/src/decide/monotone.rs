//! A greedy algorithm for objects that only grow: counters that are never decremented, logs.
//!
//! The object has a height. Some operations are steps that raise it; the others see it and leave it
//! as it is. For each height it is known which operation makes the step from there: one operation
//! that told so, or any of some that are alike, or else any *free* one, all of which are alike as
//! well. The climber is lazy: it takes a step only where a return forces it to, and of operations
//! that are alike it takes the one that returns first, unknown ones last.
//!
//! No order is missed. Take any order, as points in time, and the first step that it takes
//! otherwise than the climber. If it takes it earlier, it may as well wait: until the climber's
//! step nothing returns that needs it, an operation that sees a height has seen it then or sees it
//! later, and what bounds a height from above is only served by waiting. If it takes another of
//! those that are alike, let the two change places: the one that returns first has been called, and
//! the other one returns later than it would have had to come. So step by step it becomes the
//! climber's order.
//!
//! A class may have more operations than known steps. Its spare operations make free steps. Above
//! all known steps the proof holds for these as well, since whatever is left is alike. Below a
//! known step the climber may use up an operation that it needs later. An order that it finds is
//! then still valid, but finding none proves nothing.
//!
//! O(n log n), since the operations that are alike wait in heaps.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use super::timeline::{Event, Timeline};

/// A counter's value or a log's length. The type is wide enough for sums of a history's numbers.
pub(crate) type Height = i128;

/// How an operation relates to the height.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Role {
    /// The operation makes a step that no other operation can make.
    KnownStep,
    /// The operation makes a step that any operation of its class can make.
    Alike {
        /// The number of the class of interchangeable operations.
        class: u32,
    },
    /// The operation raises the height by `stride`, from any height where no known step begins.
    Free,
    /// The operation sees exactly this height.
    Sees(Height),
    /// The operation observes at least this height.
    SeesAtLeast(Height),
    /// The operation observes at most this height.
    SeesAtMost(Height),
    /// The operation sees nothing.
    Blind,
    /// The operation has an unknown outcome, and is left out because it makes no difference.
    Dropped,
}

/// A rise from one height to another, with the operation or class that must cause it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Step {
    pub(crate) from: Height,
    pub(crate) to: Height,
    pub(crate) by: By,
}

/// The operation that makes a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum By {
    Op(u32),
    Class(u32),
}

/// An object that only grows, and what its operations have to do with that.
#[derive(Debug)]
pub(crate) struct MonotoneObject {
    pub(crate) start: Height,
    pub(crate) roles: Vec<Role>,
    /// The steps that are known, in ascending order.
    pub(crate) steps: Vec<Step>,
    /// How much an update without a known place in the order raises the height.
    pub(crate) stride: Height,
    /// For each class of interchangeable operations, how many members no known step needs. They act
    /// like [`Role::Free`], so the greedy algorithm may miss an order if a free step lies below a
    /// known one.
    pub(crate) spare: Vec<u32>,
    /// Whether to prefer [`Role::Free`] operations while known steps remain, which saves the
    /// members of classes for those steps.
    pub(crate) prefers_free_operations: bool,
}

/// Greedily linearizes an object that only grows, applying updates only when a return forces it.
/// `None` if it finds no order.
///
/// The object's height is a counter's value or a log's length, and `object.steps` are the rises
/// that the answers reveal.
pub(crate) fn climb(object: &MonotoneObject, timeline: &Timeline) -> Option<Vec<u32>> {
    // The object only grows, so it leaves each height once, and is never below its start.
    let leaves_each_height_once = object
        .steps
        .windows(2)
        .all(|pair| pair[0].from < pair[1].from);
    let begins_at_or_above_start = object
        .steps
        .first()
        .is_none_or(|step| step.from >= object.start);
    if !leaves_each_height_once || !begins_at_or_above_start {
        return None;
    }

    let mut climber = Climber::new(object, timeline);

    for &event in &timeline.events {
        match event {
            Event::Call(op) => climber.on_call(op)?,
            Event::Return(op) => climber.on_return(op)?,
        }
    }
    Some(climber.order)
}

/// Operations that wait, by the place of their return. Unknown ones return last.
type Waiting = BinaryHeap<Reverse<(u32, u32)>>;

/// The state of the greedy algorithm. Its methods return `None` when the order cannot be continued.
struct Climber<'a> {
    object: &'a MonotoneObject,
    timeline: &'a Timeline,
    height: Height,
    next_step: usize,
    /// How many operations have been called.
    called: u32,
    done: Vec<bool>,
    free: Waiting,
    alike: Vec<Waiting>,
    /// The waiting operations of classes that have spare ones. Some of them may already be done.
    spares: Waiting,
    /// For each class, how many more members may be used outside its known steps.
    spare: Vec<u32>,
    /// The operations that wait for a height, by height.
    waiting: BinaryHeap<Reverse<(Height, u32)>>,
    order: Vec<u32>,
}

impl<'a> Climber<'a> {
    fn new(object: &'a MonotoneObject, timeline: &'a Timeline) -> Self {
        Climber {
            object,
            timeline,
            height: object.start,
            next_step: 0,
            called: 0,
            done: vec![false; object.roles.len()],
            free: BinaryHeap::new(),
            alike: vec![BinaryHeap::new(); object.spare.len()],
            spares: BinaryHeap::new(),
            spare: object.spare.clone(),
            waiting: BinaryHeap::new(),
            order: Vec::with_capacity(object.roles.len()),
        }
    }

    /// Handles the call of `op`: queues an update, and linearizes a read now or lets it wait for
    /// its height. `None` if the object has already grown too far for the read.
    fn on_call(&mut self, op: u32) -> Option<()> {
        self.called = op + 1;
        let by_return = Reverse((self.timeline.returns[op as usize], op));
        match self.object.roles[op as usize] {
            Role::KnownStep | Role::Dropped => {}
            Role::Alike { class } => {
                self.alike[class as usize].push(by_return);
                if self.spare[class as usize] > 0 {
                    self.spares.push(by_return);
                }
            }
            Role::Free => self.free.push(by_return),
            Role::Blind => self.place(op),
            Role::SeesAtMost(most) if self.height <= most => self.place(op),
            Role::SeesAtMost(_) => return None,
            Role::Sees(height) if self.height == height => self.place(op),
            Role::Sees(height) if self.height > height => return None,
            Role::SeesAtLeast(height) if self.height >= height => self.place(op),
            Role::Sees(height) | Role::SeesAtLeast(height) => {
                self.waiting.push(Reverse((height, op)));
            }
        }
        Some(())
    }

    /// Handles the return of `op` by applying updates until `op` is linearized.
    fn on_return(&mut self, op: u32) -> Option<()> {
        while !self.done[op as usize] {
            self.step()?;
        }
        Some(())
    }

    /// Makes the next step, and lets those operations happen that waited for the height it leads
    /// to.
    fn step(&mut self) -> Option<()> {
        let known = self.object.steps.get(self.next_step);
        let (op, to) = match known.filter(|step| step.from == self.height) {
            Some(step) => {
                self.next_step += 1;
                (self.maker(step.by)?, step.to)
            }
            None => (
                self.take_free_operation()?,
                self.height + self.object.stride,
            ),
        };
        self.height = to;
        self.place(op);
        let next = self.object.steps.get(self.next_step);
        if next.is_some_and(|step| step.from < to) {
            return None;
        }
        self.place_waiting_reads()
    }

    /// Chooses the operation for a known step: the named one, or the class member that returns
    /// first. `None` if none is available yet.
    fn maker(&mut self, by: By) -> Option<u32> {
        match by {
            By::Op(op) => (op < self.called).then_some(op),
            By::Class(class) => loop {
                let Reverse((_, op)) = self.alike[class as usize].pop()?;
                if !self.done[op as usize] {
                    return Some(op);
                }
            },
        }
    }

    /// The operation that makes a free step: the first to return.
    fn take_free_operation(&mut self) -> Option<u32> {
        while let Some(&Reverse((_, op))) = self.spares.peek()
            && (self.done[op as usize] || self.spare_of(op).is_none_or(|spare| *spare == 0))
        {
            self.spares.pop();
        }
        let is_below = self.next_step < self.object.steps.len();
        let prefers_free_operations =
            self.object.prefers_free_operations && is_below && !self.free.is_empty();
        // The greater entry returns earlier because of `Reverse`, and an empty heap's `None` is
        // least.
        if prefers_free_operations || self.free.peek() > self.spares.peek() {
            return self.free.pop().map(|Reverse((_, op))| op);
        }
        let Reverse((_, op)) = self.spares.pop()?;
        *self.spare_of(op)? -= 1;
        Some(op)
    }

    fn spare_of(&mut self, op: u32) -> Option<&mut u32> {
        match self.object.roles[op as usize] {
            Role::Alike { class } => self.spare.get_mut(class as usize),
            _ => None,
        }
    }

    fn place_waiting_reads(&mut self) -> Option<()> {
        while let Some(&Reverse((height, op))) = self.waiting.peek()
            && height <= self.height
        {
            let exactly = matches!(self.object.roles[op as usize], Role::Sees(_));
            if exactly && height < self.height {
                return None;
            }
            self.waiting.pop();
            self.place(op);
        }
        Some(())
    }

    fn place(&mut self, op: u32) {
        self.done[op as usize] = true;
        self.order.push(op);
    }
}
