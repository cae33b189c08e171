//! Groups the operations of a cell into blocks: a value that is written once, with its readers.
//!
//! A value that one operation made and no other can have made is there once, without interruption:
//! any operation that saw it, saw it then. A compare-and-set from it ends that time and begins the
//! next value's. So values that follow one another by compare-and-set are one *block*, during which
//! there always is some value. An unknown operation has happened if its value was seen, and can be
//! left out if not.

use rustc_hash::FxHashMap;
use testimony_core::Value;

use super::CellOp;
use crate::decide::timeline::{NEVER, Timeline};
use crate::objects::register::model::{CellInput, CellOutput};
use crate::spec::partition::narrow;

/// The number that stands for a missing operation or value.
pub(super) const NONE: u32 = u32::MAX;

/// The value that is there at first; always number 0.
const INITIAL: u32 = 0;

/// An operation's role in building blocks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum BlockRole {
    /// The operation writes or sees a value, and belongs to that value's block.
    OfBlock,
    /// The operation removes the value. `found` is true if it reported that one was present.
    Removes { found: bool },
    /// The operation saw that the cell was empty.
    SawNothing,
    /// The operation saw that the cell had a value, but not which.
    SawSomething,
    /// The operation completed, but neither observed nor changed anything.
    Blind,
    /// The operation has an unknown outcome, and no answer depends on it.
    Dropped,
}

/// All operations on one value, or on several that follow one another.
#[derive(Clone, Debug)]
pub(super) struct Block {
    /// The range of the block's operations in `members`.
    pub(super) start: u32,
    pub(super) end: u32,
    /// Whether the block begins with the initial value.
    pub(super) from_start: bool,
    /// The earliest return among the block's operations.
    pub(super) first_return: u32,
    /// The latest call among the block's operations.
    pub(super) last_call: u32,
}

/// A register's operations, grouped into blocks by the value that they write or read, and the role
/// of each operation.
pub(super) struct Blocks {
    /// The role of each operation.
    pub(super) roles: Vec<BlockRole>,
    pub(super) all: Vec<Block>,
    /// The operations of each block in their order, one block after the other.
    pub(super) members: Vec<u32>,
}

/// The result of building the blocks of a cell.
pub(super) enum Built {
    /// The blocks, and the timeline, which is built only once the cell is known to be covered.
    Blocks(Blocks, Timeline),
    Contradiction,
    /// A value that was seen may have been made by several operations, or some operation is not
    /// of a kind that is covered.
    NotCovered,
}

/// The writer, readers and swaps of one value.
#[derive(Clone, Copy)]
struct ValueFacts {
    by: u32,
    /// Whether several operations can have written the value.
    has_several_writers: bool,
    seen: bool,
    /// The value that a compare-and-set replaced by this one, and the value that replaced this one.
    from: u32,
    to: u32,
    /// Where the value's readers start in the list of all readers.
    start: u32,
}

struct Builder<'a> {
    ops: &'a [CellOp],
    numbers: FxHashMap<&'a Value, u32>,
    made: Vec<ValueFacts>,
    /// The value that each operation sees, and the one that it makes.
    sees: Vec<u32>,
    makes: Vec<u32>,
    roles: Vec<BlockRole>,
    blocks: Vec<Block>,
    members: Vec<u32>,
}

/// Why there are no blocks.
enum NoBlocks {
    Contradiction,
    NotCovered,
}

/// The blocks of a cell that starts with a value.
pub(super) fn build(initial: &Value, ops: &[CellOp]) -> Built {
    let mut builder = Builder {
        ops,
        numbers: FxHashMap::default(),
        made: Vec::new(),
        sees: vec![NONE; ops.len()],
        makes: vec![NONE; ops.len()],
        roles: Vec::with_capacity(ops.len()),
        blocks: Vec::new(),
        members: Vec::with_capacity(ops.len()),
    };
    builder.number(initial);
    match builder.build(*initial == Value::Null) {
        Ok(timeline) => {
            let blocks = Blocks {
                roles: builder.roles,
                all: builder.blocks,
                members: builder.members,
            };
            Built::Blocks(blocks, timeline)
        }
        Err(NoBlocks::Contradiction) => Built::Contradiction,
        Err(NoBlocks::NotCovered) => Built::NotCovered,
    }
}

impl<'a> Builder<'a> {
    fn number(&mut self, value: &'a Value) -> u32 {
        let new = narrow(self.made.len());
        let number = *self.numbers.entry(value).or_insert(new);
        if number == new {
            self.made.push(ValueFacts {
                by: NONE,
                has_several_writers: false,
                seen: false,
                from: NONE,
                to: NONE,
                start: 0,
            });
        }
        number
    }

    fn build(&mut self, starts_empty: bool) -> Result<Timeline, NoBlocks> {
        for number in 0..self.ops.len() {
            let role = self.role(number)?;
            self.roles.push(role);
        }
        self.link()?;
        for (number, role) in self.roles.iter_mut().enumerate() {
            let makes = self.makes[number];
            let unseen = makes != NONE && !self.made[makes as usize].seen;
            if unseen && self.ops[number].returned.is_none() {
                *role = BlockRole::Dropped;
            }
        }
        let timeline = Timeline::new(self.ops);
        self.assemble(starts_empty, &timeline)?;
        Ok(timeline)
    }

    /// Classifies an operation, and records the values that it sees and writes. One that writes or
    /// sees a particular value belongs to that value's block: the operations that must stand
    /// together in every order.
    fn role(&mut self, number: usize) -> Result<BlockRole, NoBlocks> {
        let ops = self.ops;
        let role = match (&ops[number].input, &ops[number].seen) {
            (CellInput::Read, Some(CellOutput::Value(value))) => self.sees_value(number, value),
            (CellInput::Contains, Some(CellOutput::Was(true))) => BlockRole::SawSomething,
            (CellInput::Contains | CellInput::Remove, Some(CellOutput::Was(false))) => {
                BlockRole::SawNothing
            }

            // An absent value is null, so a write of null is a removal.
            (CellInput::Remove, Some(CellOutput::Was(true))) => BlockRole::Removes { found: true },
            (CellInput::Remove, Some(CellOutput::Done) | None)
            | (CellInput::Write(Value::Null), Some(CellOutput::Done) | None) => {
                BlockRole::Removes { found: false }
            }
            (CellInput::Write(value), Some(CellOutput::Done) | None) => {
                self.makes[number] = self.number(value);
                BlockRole::OfBlock
            }

            // A compare-and-set that did not match is a read of the value that it reports.
            (CellInput::Cas(old, _), Some(CellOutput::NotSwapped(Some(actual)))) => {
                if actual == old {
                    return Err(NoBlocks::Contradiction);
                }
                self.sees_value(number, actual)
            }
            (CellInput::Cas(old, new), Some(CellOutput::Swapped) | None) => {
                self.swaps(number, old, new)?
            }

            (CellInput::Contains, Some(CellOutput::Done)) => BlockRole::Blind,
            (CellInput::Read | CellInput::Contains, None) => BlockRole::Dropped,
            _ => return Err(NoBlocks::NotCovered),
        };
        Ok(role)
    }

    fn sees_value(&mut self, number: usize, value: &'a Value) -> BlockRole {
        if *value == Value::Null {
            return BlockRole::SawNothing;
        }
        let value = self.number(value);
        self.sees[number] = value;
        self.made[value as usize].seen = true;
        BlockRole::OfBlock
    }

    fn swaps(
        &mut self,
        number: usize,
        old: &'a Value,
        new: &'a Value,
    ) -> Result<BlockRole, NoBlocks> {
        let swapped = self.ops[number].seen.is_some();
        if *old == Value::Null || *new == Value::Null {
            return Err(NoBlocks::NotCovered);
        }
        if old == new {
            return Ok(if swapped {
                self.sees_value(number, old)
            } else {
                BlockRole::Dropped
            });
        }
        let old = self.number(old);
        let new = self.number(new);
        self.makes[number] = new;
        self.made[new as usize].from = old;
        if swapped {
            // A successful swap proves that both values were present.
            self.made[old as usize].seen = true;
            self.made[new as usize].seen = true;
        }
        Ok(BlockRole::OfBlock)
    }

    /// Records the writer of each value (`by`), and for each observed value the one that a
    /// compare-and-set replaced it with (`to`). Fails if an observed value has no writer or
    /// several, or was replaced twice.
    fn link(&mut self) -> Result<(), NoBlocks> {
        for (number, &value) in self.makes.iter().enumerate() {
            if value == NONE {
                continue;
            }
            let facts = &mut self.made[value as usize];
            facts.has_several_writers |= facts.by != NONE || value == INITIAL;
            facts.by = narrow(number);
        }

        // An observed value proves its write. If that is a swap, its old value was present too.
        let mut to_trace: Vec<u32> = (0..narrow(self.made.len()))
            .filter(|&value| self.made[value as usize].seen)
            .collect();
        let mut contradiction = false;
        while let Some(value) = to_trace.pop() {
            let facts = self.made[value as usize];
            if facts.has_several_writers {
                return Err(NoBlocks::NotCovered);
            }
            if facts.by == NONE {
                // Only the initial value needs no writer.
                contradiction |= value != INITIAL;
                continue;
            }
            if facts.from != NONE {
                // A value is there only once, so only one swap can replace it.
                let replaced = &mut self.made[facts.from as usize];
                contradiction |= replaced.to != NONE;
                replaced.to = value;
                if !replaced.seen {
                    replaced.seen = true;
                    to_trace.push(facts.from);
                }
            }
        }

        // A contradiction counts only now that no observed value has several writers.
        if contradiction {
            return Err(NoBlocks::Contradiction);
        }
        Ok(())
    }

    /// Builds a block for each chain of observed values that compare-and-sets link, and for each
    /// completed write that was never observed. Fails if a chain is cyclic or contradicts real
    /// time.
    fn assemble(&mut self, starts_empty: bool, timeline: &Timeline) -> Result<(), NoBlocks> {
        let readers = self.readers_by_value();
        let mut assembled = 0;
        for value in 0..self.made.len() {
            let made = self.made[value];
            if made.seen && made.from == NONE {
                self.begin(value == INITIAL as usize);
                assembled += self.chain(value, &readers, timeline)?;
            }
        }
        if assembled < self.made.iter().filter(|made| made.seen).count() {
            // The remaining values are swapped into each other in a cycle that no write starts.
            return Err(NoBlocks::Contradiction);
        }
        if !starts_empty && !self.made[INITIAL as usize].seen {
            self.begin(true);
        }
        for number in 0..self.ops.len() {
            let makes = self.makes[number];
            let completed = self.ops[number].returned.is_some();
            if makes != NONE && completed && !self.made[makes as usize].seen {
                self.begin(false);
                self.join(narrow(number), timeline);
            }
        }
        Ok(())
    }

    /// Begins a block.
    fn begin(&mut self, from_start: bool) {
        let at = narrow(self.members.len());
        self.blocks.push(Block {
            start: at,
            end: at,
            from_start,
            first_return: NEVER,
            last_call: 0,
        });
    }

    /// Adds an operation to the last block. Returns the place of its return.
    fn join(&mut self, op: u32, timeline: &Timeline) -> u32 {
        let returned = timeline.returns[op as usize];
        self.members.push(op);
        if let Some(block) = self.blocks.last_mut() {
            block.end += 1;
            block.first_return = block.first_return.min(returned);
            block.last_call = block.last_call.max(timeline.calls[op as usize]);
        }
        returned
    }

    /// The operations that see each value and make none, one value after the other, in the order of
    /// their calls.
    fn readers_by_value(&mut self) -> Vec<u32> {
        let mut counts = vec![0_u32; self.made.len() + 1];
        for &value in self.sees.iter().filter(|value| **value != NONE) {
            counts[value as usize + 1] += 1;
        }
        for value in 1..counts.len() {
            counts[value] += counts[value - 1];
        }
        for (made, &start) in self.made.iter_mut().zip(&counts) {
            made.start = start;
        }
        let mut readers = vec![0; counts[self.made.len()] as usize];
        for (number, &value) in self
            .sees
            .iter()
            .enumerate()
            .filter(|(_, value)| **value != NONE)
        {
            let at = &mut counts[value as usize];
            readers[*at as usize] = narrow(number);
            *at += 1;
        }
        readers
    }

    /// Adds the writer and readers of the value `from` to the last block, and then those of each
    /// value that follows it by compare-and-set. Returns the number of values.
    fn chain(
        &mut self,
        from: usize,
        readers: &[u32],
        timeline: &Timeline,
    ) -> Result<usize, NoBlocks> {
        let mut value = narrow(from);
        let mut chain_length = 0;
        while value != NONE {
            // The readers of a value end where those of the next number start.
            let facts = self.made[value as usize];
            let next = self.made.get(value as usize + 1);
            let readers_end = next.map_or(readers.len(), |next| next.start as usize);

            let earlier_call = self.blocks.last().map_or(0, |block| block.last_call);
            let mut writer_call = 0;
            let mut first_return = NEVER;
            if facts.by != NONE {
                writer_call = timeline.calls[facts.by as usize];
                first_return = self.join(facts.by, timeline);
            }
            for &reader in &readers[facts.start as usize..readers_end] {
                first_return = first_return.min(self.join(reader, timeline));
            }

            // No operation on this value may return before the value can have been written.
            if first_return < earlier_call.max(writer_call) {
                return Err(NoBlocks::Contradiction);
            }
            value = facts.to;
            chain_length += 1;
        }
        Ok(chain_length)
    }
}
