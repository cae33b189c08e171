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
    writer: u32,
    /// Whether several operations can have written the value.
    has_several_writers: bool,
    seen: bool,
    /// The value that a compare-and-set replaced by this one, and the value that replaced this one.
    replaces: u32,
    replaced_by: u32,
    /// Where the value's readers start in the list of all readers.
    start: u32,
}

struct Builder<'a> {
    ops: &'a [CellOp],
    numbers: FxHashMap<&'a Value, u32>,
    facts: Vec<ValueFacts>,
    /// The value that each operation sees, and the one that it makes.
    value_read: Vec<u32>,
    value_written: Vec<u32>,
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
        facts: Vec::new(),
        value_read: vec![NONE; ops.len()],
        value_written: vec![NONE; ops.len()],
        roles: Vec::with_capacity(ops.len()),
        blocks: Vec::new(),
        members: Vec::with_capacity(ops.len()),
    };
    builder.intern(initial);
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
    fn intern(&mut self, value: &'a Value) -> u32 {
        let new = narrow(self.facts.len());
        let number = *self.numbers.entry(value).or_insert(new);
        if number == new {
            self.facts.push(ValueFacts {
                writer: NONE,
                has_several_writers: false,
                seen: false,
                replaces: NONE,
                replaced_by: NONE,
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
            let makes = self.value_written[number];
            let unseen = makes != NONE && !self.facts[makes as usize].seen;
            if unseen && self.ops[number].returned.is_none() {
                *role = BlockRole::Dropped;
            }
        }
        let timeline = Timeline::new(self.ops);
        self.assemble(starts_empty, &timeline)?;
        Ok(timeline)
    }

    /// Classifies the operation `number`, and records the values that it sees and writes.
    fn role(&mut self, number: usize) -> Result<BlockRole, NoBlocks> {
        let ops = self.ops;
        let answer = ops[number].seen.as_ref();
        match &ops[number].input {
            CellInput::Read => match answer {
                Some(CellOutput::Value(value)) => Ok(self.record_read(number, value)),
                None => Ok(BlockRole::Dropped),
                _ => Err(NoBlocks::NotCovered),
            },
            CellInput::Write(value) => match answer {
                Some(CellOutput::Done) | None => Ok(self.record_write(number, value)),
                _ => Err(NoBlocks::NotCovered),
            },
            CellInput::Cas(old, new) => match answer {
                Some(CellOutput::Swapped) | None => self.record_swap(number, old, new),
                Some(CellOutput::NotSwapped(Some(actual))) => {
                    self.record_mismatch(number, old, actual)
                }
                _ => Err(NoBlocks::NotCovered),
            },
            CellInput::Contains => role_of_contains(answer),
            CellInput::Remove => role_of_remove(answer),
            CellInput::Append(_) | CellInput::Add(_) => Err(NoBlocks::NotCovered),
        }
    }

    /// Records a write. An absent value is null, so a write of null is a removal.
    fn record_write(&mut self, number: usize, value: &'a Value) -> BlockRole {
        if *value == Value::Null {
            return BlockRole::Removes { found: false };
        }
        self.value_written[number] = self.intern(value);
        BlockRole::OfBlock
    }

    /// Records a compare-and-set that did not match, as a read of the value that it reports.
    fn record_mismatch(
        &mut self,
        number: usize,
        expected: &Value,
        actual: &'a Value,
    ) -> Result<BlockRole, NoBlocks> {
        if actual == expected {
            return Err(NoBlocks::Contradiction);
        }
        Ok(self.record_read(number, actual))
    }

    fn record_read(&mut self, number: usize, value: &'a Value) -> BlockRole {
        if *value == Value::Null {
            return BlockRole::SawNothing;
        }
        let value = self.intern(value);
        self.value_read[number] = value;
        self.facts[value as usize].seen = true;
        BlockRole::OfBlock
    }

    fn record_swap(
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
                self.record_read(number, old)
            } else {
                BlockRole::Dropped
            });
        }
        let old = self.intern(old);
        let new = self.intern(new);
        self.value_written[number] = new;
        self.facts[new as usize].replaces = old;
        if swapped {
            // A successful swap proves that both values were present.
            self.facts[old as usize].seen = true;
            self.facts[new as usize].seen = true;
        }
        Ok(BlockRole::OfBlock)
    }

    /// Traces each observed value back to its writer, and to the value that it replaced by
    /// compare-and-set. Fails if an observed value has no writer or several, or was replaced twice.
    fn link(&mut self) -> Result<(), NoBlocks> {
        self.record_writers();

        let mut to_trace: Vec<u32> = (0..narrow(self.facts.len()))
            .filter(|&value| self.facts[value as usize].seen)
            .collect();
        let mut result = Ok(());
        while let Some(value) = to_trace.pop() {
            if self.facts[value as usize].has_several_writers {
                return Err(NoBlocks::NotCovered);
            }
            // Go on after a contradiction: it counts only if no observed value has several writers.
            if let Err(contradiction) = self.trace_origin(value, &mut to_trace) {
                result = Err(contradiction);
            }
        }
        result
    }

    /// Records which operation wrote each value, and whether there are several.
    fn record_writers(&mut self) {
        for (number, &value) in self.value_written.iter().enumerate() {
            if value == NONE {
                continue;
            }
            let facts = &mut self.facts[value as usize];
            if facts.writer != NONE || value == INITIAL {
                facts.has_several_writers = true;
            }
            facts.writer = narrow(number);
        }
    }

    /// Checks that an observed value was written, and links it to the value that it replaced.
    fn trace_origin(&mut self, value: u32, to_trace: &mut Vec<u32>) -> Result<(), NoBlocks> {
        let facts = self.facts[value as usize];
        if facts.writer == NONE && value != INITIAL {
            return Err(NoBlocks::Contradiction);
        }
        if facts.replaces == NONE {
            return Ok(());
        }

        // The swap has happened, so its old value was present too, and must be traced in turn.
        let replaced = &mut self.facts[facts.replaces as usize];
        if !replaced.seen {
            replaced.seen = true;
            to_trace.push(facts.replaces);
        }

        // A value is there only once, so only one swap can replace it.
        if replaced.replaced_by != NONE {
            return Err(NoBlocks::Contradiction);
        }
        replaced.replaced_by = value;
        Ok(())
    }

    /// Builds a block for each chain of observed values that compare-and-sets link, and for each
    /// completed write that was never observed. Fails if a chain is cyclic or contradicts real
    /// time.
    fn assemble(&mut self, starts_empty: bool, timeline: &Timeline) -> Result<(), NoBlocks> {
        let readers = self.readers_by_value();
        let mut assembled = 0;
        for value in 0..self.facts.len() {
            let facts = self.facts[value];
            if facts.seen && facts.replaces == NONE {
                self.begin(value == INITIAL as usize);
                assembled += self.chain(value, &readers, timeline)?;
            }
        }
        if assembled < self.facts.iter().filter(|facts| facts.seen).count() {
            // The remaining values are swapped into each other in a cycle that no write starts.
            return Err(NoBlocks::Contradiction);
        }
        if !starts_empty && !self.facts[INITIAL as usize].seen {
            self.begin(true);
        }
        for number in 0..self.ops.len() {
            let makes = self.value_written[number];
            let completed = self.ops[number].returned.is_some();
            if makes != NONE && completed && !self.facts[makes as usize].seen {
                self.begin(false);
                self.add_to_last_block(narrow(number), timeline);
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

    /// Adds an operation to the last block.
    fn add_to_last_block(&mut self, op: u32, timeline: &Timeline) {
        let returned = timeline.returns[op as usize];
        self.members.push(op);
        if let Some(block) = self.blocks.last_mut() {
            block.end += 1;
            block.first_return = block.first_return.min(returned);
            block.last_call = block.last_call.max(timeline.calls[op as usize]);
        }
    }

    /// The operations that see each value and make none, one value after the other, in the order of
    /// their calls.
    fn readers_by_value(&mut self) -> Vec<u32> {
        let mut counts = vec![0_u32; self.facts.len() + 1];
        for &value in self.value_read.iter().filter(|value| **value != NONE) {
            counts[value as usize + 1] += 1;
        }
        for value in 1..counts.len() {
            counts[value] += counts[value - 1];
        }
        for (facts, &start) in self.facts.iter_mut().zip(&counts) {
            facts.start = start;
        }
        let mut readers = vec![0; counts[self.facts.len()] as usize];
        for (number, &value) in self
            .value_read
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

    /// Extends the last block by the operations on `first_value`, and on each value that follows it
    /// by compare-and-set. Returns the number of values, or fails if real time forbids this order.
    fn chain(
        &mut self,
        first_value: usize,
        readers: &[u32],
        timeline: &Timeline,
    ) -> Result<usize, NoBlocks> {
        let mut value = narrow(first_value);
        let mut chain_length = 0;
        while value != NONE {
            self.add_writer_and_readers(value, readers, timeline)?;
            value = self.facts[value as usize].replaced_by;
            chain_length += 1;
        }
        Ok(chain_length)
    }

    /// Adds the operations on `value` to the last block. Fails if one of them returned before the
    /// value can have been written.
    fn add_writer_and_readers(
        &mut self,
        value: u32,
        readers: &[u32],
        timeline: &Timeline,
    ) -> Result<(), NoBlocks> {
        let writer = self.facts[value as usize].writer;
        let mut first_return = NEVER;
        if writer != NONE {
            first_return = timeline.returns[writer as usize];
            self.add_to_last_block(writer, timeline);
        }

        // The write takes effect after its own call, and after all earlier operations of the block.
        let earliest_write = self.blocks.last().map_or(0, |block| block.last_call);

        for &reader in self.readers_of(value, readers) {
            first_return = first_return.min(timeline.returns[reader as usize]);
            self.add_to_last_block(reader, timeline);
        }
        if first_return < earliest_write {
            return Err(NoBlocks::Contradiction);
        }
        Ok(())
    }

    /// The part of `readers`, which is sorted by value, that saw `value`.
    fn readers_of<'r>(&self, value: u32, readers: &'r [u32]) -> &'r [u32] {
        let start = self.facts[value as usize].start as usize;
        match self.facts.get(value as usize + 1) {
            Some(next) => &readers[start..next.start as usize],
            None => &readers[start..],
        }
    }
}

/// Classifies a `contains` by its answer.
fn role_of_contains(answer: Option<&CellOutput>) -> Result<BlockRole, NoBlocks> {
    match answer {
        Some(CellOutput::Was(true)) => Ok(BlockRole::SawSomething),
        Some(CellOutput::Was(false)) => Ok(BlockRole::SawNothing),
        Some(CellOutput::Done) => Ok(BlockRole::Blind),
        None => Ok(BlockRole::Dropped),
        _ => Err(NoBlocks::NotCovered),
    }
}

/// Classifies a `remove` by its answer.
fn role_of_remove(answer: Option<&CellOutput>) -> Result<BlockRole, NoBlocks> {
    match answer {
        Some(CellOutput::Was(true)) => Ok(BlockRole::Removes { found: true }),
        Some(CellOutput::Was(false)) => Ok(BlockRole::SawNothing),
        Some(CellOutput::Done) | None => Ok(BlockRole::Removes { found: false }),
        _ => Err(NoBlocks::NotCovered),
    }
}
