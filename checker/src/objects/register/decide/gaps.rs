//! A greedy algorithm for registers whose values are each written once, and may be removed.
//!
//! A block (see [`blocks`](super::blocks)) some operation of which returned before another was
//! called is *certain*: there is a value from the first return to the last call, so certain blocks
//! must not overlap, and nothing else fits inside one. All other blocks can shrink to one moment.
//! Any operation that saw nothing, and whatever leaves nothing, has to fit between certain blocks.
//!
//! The greedy goes through the events and removes only where something forces it to: a return, or a
//! certain block that begins and lasts too long for what is open. It uses the removal that returns
//! first, unknown ones last. Uncertain blocks happen just before a removal, or while there is some
//! value anyway, which costs nothing. No order is missed: having nothing rather than some value
//! hinders no operation, for a certain block brings its own value; so a removal may wait until it
//! is needed, and one that is kept can do all that it could have done, later. Two removals may
//! change places, the one that returns first going first. O(n log n).
//!
//! Operations that saw only that some value was present are ignored at first. If there is no order
//! without them, there is none with them. If there is one, they may fit into it.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use testimony_core::Value;

use super::CellOp;
use super::blocks::{Block, BlockRole, Blocks, Built, build};
use crate::decide::hints::PartitionResult;
use crate::decide::timeline::{Event, NEVER, Point, Timeline};
use crate::spec::partition::narrow;

/// How an event changes the status of a block, which is a value's write together with its readers.
#[derive(Clone, Copy)]
enum Turn {
    Nothing,
    /// From here until `Ends`, the block's value is certainly present.
    Begins(u32),
    Ends,
    /// From here until `IsDue`, all operations of the block can happen at one moment.
    BecomesPossible(u32),
    IsDue(u32),
}

/// Why the greedy stopped without an order.
enum Stuck {
    Contradiction,
    NotCovered,
}

/// Judges a cell that starts with a value.
pub(super) fn judge(initial: &Value, ops: &[CellOp]) -> PartitionResult {
    let (blocks, timeline) = match build(initial, ops) {
        Built::Blocks(blocks, timeline) => (blocks, timeline),
        Built::Contradiction => return PartitionResult::Contradiction,
        Built::NotCovered => return PartitionResult::NotCovered,
    };
    let mut greedy = GapFiller {
        blocks: &blocks,
        timeline: &timeline,
        place: 0,
        present: *initial != Value::Null,
        certain: None,
        guessed: false,
        done: vec![false; ops.len()],
        happened: vec![false; blocks.all.len()],
        uncertain: Vec::new(),
        removals: BinaryHeap::new(),
        saw_nothing: BinaryHeap::new(),
        saw_something: Vec::new(),
        points: Vec::with_capacity(ops.len()),
    };
    match greedy.run() {
        Ok(()) => PartitionResult::Order(timeline.in_order(&greedy.points)),
        Err(Stuck::Contradiction) if !greedy.guessed => PartitionResult::Contradiction,
        Err(Stuck::Contradiction | Stuck::NotCovered) => PartitionResult::NotCovered,
    }
}

/// An open operation, ordered by the place of its return.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct OpenByReturn {
    returns: u32,
    op: u32,
}

struct GapFiller<'a> {
    blocks: &'a Blocks,
    timeline: &'a Timeline,
    place: u32,
    /// Whether the register currently holds a value.
    present: bool,
    /// If a block's value is certainly present now, the place until which it is.
    certain: Option<u32>,
    /// Whether the greedy made an unforced choice, so that its failure proves nothing.
    guessed: bool,
    done: Vec<bool>,
    /// Which blocks have happened.
    happened: Vec<bool>,
    /// The waiting blocks (a write with its readers) whose operations are all open, and so can take
    /// effect at one moment.
    uncertain: Vec<u32>,
    /// Open removals, and the operations that saw nothing, by the place of their return.
    removals: BinaryHeap<Reverse<OpenByReturn>>,
    saw_nothing: BinaryHeap<Reverse<OpenByReturn>>,
    saw_something: Vec<u32>,
    points: Vec<Point>,
}

impl GapFiller<'_> {
    fn run(&mut self) -> Result<(), Stuck> {
        let turns = self.turns()?;
        for place in 0..narrow(self.timeline.events.len()) {
            self.place = place;
            match turns[place as usize] {
                Turn::Nothing => {}
                Turn::Begins(block) => self.begin(block)?,
                Turn::Ends => self.end(),
                Turn::BecomesPossible(block) => self.admit_block(block),
                Turn::IsDue(block) => self.meet_deadline(block)?,
            }
            match self.timeline.events[place as usize] {
                Event::Call(op) => self.call(op),
                Event::Return(op) => self.finish(op)?,
            }
        }
        Ok(())
    }

    /// The blocks' transitions at each place. The initial block is certain until its last call.
    fn turns(&mut self) -> Result<Vec<Turn>, Stuck> {
        let mut turns = vec![Turn::Nothing; self.timeline.events.len()];
        for (number, block) in self.blocks.all.iter().enumerate() {
            let number = narrow(number);
            if block.from_start {
                if block.start < block.end {
                    self.certain = Some(block.last_call);
                    turns[block.last_call as usize] = Turn::Ends;
                    self.emit(block, 0);
                }
            } else if block.first_return < block.last_call {
                turns[block.first_return as usize] = Turn::Begins(number);
                turns[block.last_call as usize] = Turn::Ends;
            } else {
                turns[block.last_call as usize] = Turn::BecomesPossible(number);
                if block.first_return == NEVER {
                    // Only what was seen is in a block, and the operations that saw it returned.
                    return Err(Stuck::NotCovered);
                }
                turns[block.first_return as usize] = Turn::IsDue(number);
            }
        }
        Ok(turns)
    }

    /// Starts the period in which the value of `block` must be in the register, after applying the
    /// removals that cannot wait until its end. Two such periods must not overlap.
    fn begin(&mut self, block: u32) -> Result<(), Stuck> {
        if self.certain.is_some() {
            return Err(Stuck::Contradiction);
        }
        let end = self.blocks.all[block as usize].last_call;
        // Operations that need an empty cell and return before the block ends must happen now.
        let too_late = |open: &BinaryHeap<Reverse<OpenByReturn>>| {
            open.peek()
                .is_some_and(|Reverse(first)| first.returns < end)
        };
        while too_late(&self.removals) || too_late(&self.saw_nothing) {
            self.remove()?;
        }
        self.apply_uncertain_blocks();
        self.certain = Some(end);
        self.present = true;
        self.emit(&self.blocks.all[block as usize], self.place);
        self.see_something();
        Ok(())
    }

    /// Ends the period in which one value had to stay in the register, and applies the writes that
    /// waited for that.
    fn end(&mut self) {
        self.certain = None;
        self.apply_uncertain_blocks();
    }

    /// Queues a block (a write with its readers) whose operations have all been called. It is
    /// applied at once if the register has a value that may be overwritten.
    fn admit_block(&mut self, block: u32) {
        self.uncertain.push(block);
        if self.present && self.certain.is_none() {
            self.apply_uncertain_blocks();
        }
    }

    /// Applies `block` when its first operation returns, unless it has happened. Fails if another
    /// value must stay in the register now.
    fn meet_deadline(&mut self, block: u32) -> Result<(), Stuck> {
        if self.happened[block as usize] {
            return Ok(());
        }
        if self.certain.is_some() {
            return Err(Stuck::Contradiction);
        }
        self.apply_uncertain_blocks();
        Ok(())
    }

    fn call(&mut self, op: u32) {
        let by_return = Reverse(OpenByReturn {
            returns: self.timeline.returns[op as usize],
            op,
        });
        match self.blocks.roles[op as usize] {
            BlockRole::OfBlock | BlockRole::Dropped => {}
            BlockRole::Blind => self.happens(op),
            BlockRole::Removes { .. } => self.removals.push(by_return),
            BlockRole::SawNothing if self.present => self.saw_nothing.push(by_return),
            BlockRole::SawSomething if !self.present => self.saw_something.push(op),
            BlockRole::SawNothing | BlockRole::SawSomething => self.happens(op),
        }
    }

    /// Handles the return of `op`: if it still waits, applies the removal or the writes that its
    /// answer needs.
    fn finish(&mut self, op: u32) -> Result<(), Stuck> {
        if self.done[op as usize] {
            return Ok(());
        }
        match self.blocks.roles[op as usize] {
            BlockRole::OfBlock | BlockRole::Blind | BlockRole::Dropped => Ok(()),
            BlockRole::Removes { .. } | BlockRole::SawNothing if self.certain.is_some() => {
                Err(Stuck::Contradiction)
            }
            BlockRole::Removes { .. } | BlockRole::SawNothing => self.remove(),
            BlockRole::SawSomething if self.uncertain.is_empty() => Err(Stuck::NotCovered),
            BlockRole::SawSomething => {
                self.guessed = true;
                self.apply_uncertain_blocks();
                Ok(())
            }
        }
    }

    /// Lets the next removal happen, and all operations that wait for it.
    fn remove(&mut self) -> Result<(), Stuck> {
        let Some(Reverse(OpenByReturn { op, .. })) = self.removals.pop() else {
            return Err(Stuck::Contradiction);
        };
        self.apply_uncertain_blocks();
        if self.blocks.roles[op as usize] == (BlockRole::Removes { found: true }) && !self.present {
            return Err(Stuck::NotCovered);
        }
        self.happens(op);
        self.present = false;
        while let Some(Reverse(OpenByReturn { op, .. })) = self.saw_nothing.pop() {
            self.happens(op);
        }
        Ok(())
    }

    /// Applies every open block whose operations can all happen at this moment.
    fn apply_uncertain_blocks(&mut self) {
        while let Some(block) = self.uncertain.pop() {
            self.happened[block as usize] = true;
            self.emit(&self.blocks.all[block as usize], self.place);
            self.present = true;
            self.see_something();
        }
    }

    /// Linearizes the waiting operations that saw that some value was present.
    fn see_something(&mut self) {
        while let Some(op) = self.saw_something.pop() {
            self.happens(op);
        }
    }

    /// Gives each operation of a block its earliest linearization point from `place` on.
    fn emit(&mut self, block: &Block, place: u32) {
        let mut place = place;
        for &op in &self.blocks.members[block.start as usize..block.end as usize] {
            place = place.max(self.timeline.calls[op as usize]);
            self.done[op as usize] = true;
            self.points.push(Point { place, op });
        }
    }

    fn happens(&mut self, op: u32) {
        self.done[op as usize] = true;
        let place = self.place;
        self.points.push(Point { place, op });
    }
}
