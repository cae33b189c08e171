//! A history cut into parts that do not influence one another, ready to be judged.
//!
//! Linearizability is local (Herlihy and Wing 1990, section 3.3): a history is linearizable if and
//! only if each object's part is. The cut keeps what the whole history says about order.

use rustc_hash::FxHashMap;
use testimony_core::{History, Operation, Outcome, Position, Value};

use super::model::Model;
use crate::sorting::Sorting;

/// One operation that may have happened, as a judge sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Op<I, O> {
    /// The operation's number in the whole history.
    pub(crate) source: u32,
    pub(crate) input: I,
    /// The answer, if one was recorded.
    pub(crate) seen: Option<O>,
    /// When the operation was called.
    pub(crate) called: Position,
    /// The position by which the operation must have taken effect; `None` if it need not have
    /// happened at all.
    pub(crate) returned: Option<Position>,
    /// The operation of this partition that must precede this one, although their positions do not
    /// show it.
    pub(crate) after: Option<u32>,
}

/// The operations on one key, in the order of their calls; failed ones are left out, since they say
/// only that they did not happen.
#[derive(Clone, Debug)]
pub(crate) struct Partition<I, O> {
    pub(crate) key: Option<Value>,
    pub(crate) ops: Vec<Op<I, O>>,
    pub(crate) stall: Option<Stall>,
}

/// Where the search with lazy writes gave up on the rows of a partition, and after how many steps.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Stall {
    pub(crate) op: u32,
    pub(crate) steps: u64,
}

/// A call to the object at one key, and its answer.
pub(crate) struct Asked<J, P> {
    pub(crate) input: J,
    pub(crate) seen: Option<P>,
}

/// Splits a history into one partition for each key, sorted by key, so that each can be checked on
/// its own. `decode` converts an operation to the model's types; its first error is returned.
pub(crate) fn split<I, O, J, P, E>(
    history: &History<I, O>,
    key_of: impl Fn(&I) -> Option<Value>,
    decode: impl Fn(&Operation<I, O>) -> Result<Asked<J, P>, E>,
) -> Result<Vec<Partition<J, P>>, E> {
    let operations = history.operations();
    let (mut partitions, assignment) = empty_partitions(operations, key_of);
    let mut new_indices = IndicesInPartition::new(operations);

    for (index, operation) in operations.iter().enumerate() {
        let decoded = decode(operation)?;
        // A failed operation had no effect, so there is nothing to check.
        if matches!(operation.outcome, Outcome::Failed) {
            continue;
        }

        // Indices change in a partition, so translate the link to the operation's predecessor.
        let partition = &mut partitions[assignment.part_of(index)];
        let after = predecessor(operations, &assignment, index).map(|old| new_indices.get(old));
        new_indices.set(index, partition.ops.len());
        partition.ops.push(to_op(operation, index, decoded, after));
    }

    partitions.retain(|partition| !partition.ops.is_empty());
    Ok(partitions)
}

/// Combines the times of the history's operation number `index` with its decoded call and answer.
fn to_op<I, O, J, P>(
    operation: &Operation<I, O>,
    index: usize,
    decoded: Asked<J, P>,
    after: Option<u32>,
) -> Op<J, P> {
    let completed = matches!(operation.outcome, Outcome::Completed(_));
    Op {
        source: narrow(index),
        input: decoded.input,
        seen: decoded.seen,
        called: operation.called,
        returned: if completed { operation.returned } else { None },
        after,
    }
}

/// Maps an operation's index in the history to that in its partition. Only `after` links need
/// this, so it stores nothing for a history without them.
struct IndicesInPartition(Vec<u32>);

impl IndicesInPartition {
    fn new<I, O>(operations: &[Operation<I, O>]) -> Self {
        let has_links = operations.iter().any(|op| op.after.is_some());
        let length = if has_links { operations.len() } else { 0 };
        IndicesInPartition(vec![0; length])
    }

    #[inline]
    fn get(&self, in_history: usize) -> u32 {
        self.0[in_history]
    }

    #[inline]
    fn set(&mut self, in_history: usize, in_partition: usize) {
        if let Some(entry) = self.0.get_mut(in_history) {
            *entry = narrow(in_partition);
        }
    }
}

/// Creates an empty partition for each key, smallest key first, and assigns each operation to one.
fn empty_partitions<I, O, J, P>(
    operations: &[Operation<I, O>],
    key_of: impl Fn(&I) -> Option<Value>,
) -> (Vec<Partition<J, P>>, Places) {
    let (keys, key_number_by_op) = count_keys(operations, key_of);
    let mut sorted_key_numbers: Vec<usize> = (0..keys.len()).collect();
    sorted_key_numbers.order_by_key(|&number| &keys[number].key);

    let mut partitions = Vec::with_capacity(keys.len());
    let mut partition_by_key_number = vec![0; keys.len()];
    for number in sorted_key_numbers {
        partition_by_key_number[number] = partitions.len();
        partitions.push(Partition {
            key: keys[number].key.clone(),
            ops: Vec::with_capacity(keys[number].operations),
            stall: None,
        });
    }

    let assignment = Places {
        partition_by_key_number,
        key_number_by_op,
    };
    (partitions, assignment)
}

/// Lists the distinct keys as they appear, with their counts. Also returns, for each operation,
/// the index of its key in that list.
fn count_keys<I, O>(
    operations: &[Operation<I, O>],
    key_of: impl Fn(&I) -> Option<Value>,
) -> (Vec<KeyCount>, Vec<u32>) {
    let mut key_numbers: FxHashMap<Option<Value>, u32> = FxHashMap::default();
    let mut keys: Vec<KeyCount> = Vec::new();
    let mut key_number_by_op: Vec<u32> = Vec::with_capacity(operations.len());
    for operation in operations {
        let key = key_of(&operation.input);
        // An operation with the key of the previous one needs no lookup in the map.
        let key_number = match key_number_by_op.last() {
            Some(&previous) if keys[previous as usize].key == key => previous,
            _ => *key_numbers.entry(key).or_insert_with_key(|key| {
                keys.push(KeyCount {
                    key: key.clone(),
                    operations: 0,
                });
                narrow(keys.len() - 1)
            }),
        };
        keys[key_number as usize].operations += 1;
        key_number_by_op.push(key_number);
    }
    (keys, key_number_by_op)
}

/// A key, and the number of operations on it.
struct KeyCount {
    key: Option<Value>,
    operations: usize,
}

/// Which partition each operation belongs to.
struct Places {
    /// The index of each key's partition. Keys are numbered in the order of their first appearance.
    partition_by_key_number: Vec<usize>,
    /// The number of each operation's key.
    key_number_by_op: Vec<u32>,
}

impl Places {
    fn part_of(&self, number: usize) -> usize {
        self.partition_by_key_number[self.key_number_by_op[number] as usize]
    }
}

/// The nearest completed operation of the same key that `after` links lead to. The links lead
/// through operations of other keys and failed ones, since order is transitive; they end at an
/// unknown one, which may take effect late.
fn predecessor<I, O>(
    operations: &[Operation<I, O>],
    places: &Places,
    number: usize,
) -> Option<usize> {
    let mut at = number;
    loop {
        let before = operations[at].after? as usize;
        match operations[before].outcome {
            // Positions already order this operation and those before it. With a clock error, the
            // links would lead all the way back to the first call.
            Outcome::Completed(_)
                if operations[before].returned < Some(operations[number].called) =>
            {
                return None;
            }
            Outcome::Completed(_) if places.part_of(before) == places.part_of(number) => {
                return Some(before);
            }
            Outcome::Completed(_) | Outcome::Failed => at = before,
            Outcome::Unknown => return None,
        }
    }
}

/// Why a history cannot be judged, if it is malformed.
pub(crate) fn malformed<I, O>(history: &History<I, O>) -> Option<String> {
    let operations = history.operations();
    let problems = operations.iter().enumerate();
    let mut problems = problems.filter_map(|(number, operation)| {
        let index = operation.call.index;
        let completed = matches!(operation.outcome, Outcome::Completed(_));
        if completed && operation.returned.is_none() {
            return Some(format!("operation {index} completed but never returned"));
        }
        if completed
            && operation
                .returned
                .is_some_and(|returned| returned < operation.called)
        {
            return Some(format!("operation {index} returned before it was called"));
        }
        if operation
            .after
            .is_some_and(|before| before as usize >= number)
        {
            return Some(format!("operation {index} comes after a later one"));
        }
        None
    });
    too_many(operations.len()).or_else(|| problems.next())
}

/// An error message if the number of operations is over the limit.
pub(crate) fn too_many(operations: usize) -> Option<String> {
    let many = operations >= MOST_OPERATIONS;
    many.then(|| format!("more than {MOST_OPERATIONS} operations"))
}

/// Numbers of operations, and of the events they make, must fit 32 bits.
const MOST_OPERATIONS: usize = 1 << 30;

/// Converts an index or count of operations to `u32`. [`malformed`] has checked that it fits.
pub(crate) fn narrow(number: usize) -> u32 {
    u32::try_from(number).expect("the number of operations was checked to fit 32 bits")
}

/// The operations that `keep` marks, with `after` links renumbered. A link to a dropped operation
/// is replaced by that operation's own link.
pub(crate) fn select<I: Clone, O: Clone>(ops: &[Op<I, O>], keep: &[bool]) -> Vec<Op<I, O>> {
    let mut number = vec![None; ops.len()];
    let mut selected: Vec<Op<I, O>> = Vec::new();
    for (old, op) in ops.iter().enumerate().filter(|(old, _)| keep[*old]) {
        let mut after = op.after;
        while let Some(before) = after
            && !keep[before as usize]
        {
            after = ops[before as usize].after;
        }
        number[old] = Some(narrow(selected.len()));
        let after = after.and_then(|before| number[before as usize]);
        selected.push(Op {
            after,
            ..op.clone()
        });
    }
    selected
}

/// Like [`select`], but consumes the operations, and copies them only if links must be renumbered.
pub(crate) fn retain<I: Clone, O: Clone>(mut ops: Vec<Op<I, O>>, keep: &[bool]) -> Vec<Op<I, O>> {
    if !keep.contains(&false) {
        return ops;
    }
    if ops.iter().any(|op| op.after.is_some()) {
        return select(&ops, keep);
    }
    let mut keep = keep.iter();
    ops.retain(|_| keep.next() == Some(&true));
    ops
}

/// A part of a history in the terms of a model.
pub(crate) type Part<M> = Partition<<M as Model>::Input, <M as Model>::Output>;
