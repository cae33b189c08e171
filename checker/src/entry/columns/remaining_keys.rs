//! The keys that no fast algorithm covers, judged each for itself by their operations.
//!
//! A full operation, with all that a report shows, takes about 300 bytes. The algorithms need less
//! than half of that, so full operations are built only for an explanation.

use testimony_core::Value;
use testimony_core::compact::{CompactHistory, Fate, NEVER, Row};

use super::replay;
use crate::decide::keys::Keys;
use crate::decide::solution::{Solution, Solved};
use crate::entry::recorded::RecordedJudge;
use crate::entry::with_file_indices;
use crate::objects::for_object;
use crate::objects::object::Object;
use crate::spec::budget::Budget;
use crate::spec::decode::decode_row;
use crate::spec::partition::{Op, Part, Partition, Stall, malformed, too_many};
use crate::spec::verdict::Reason;

/// The operations on some keys of a history.
pub(super) struct RemainingKeys<'a> {
    history: &'a CompactHistory,
    keys: &'a Keys,
    /// By key number: whether the key is to be judged here.
    chosen: &'a [bool],
    /// Where the search of each key's rows gave up.
    stalls: &'a [Option<Stall>],
    /// The operations that may have happened.
    pub(super) numbers: Vec<u32>,
}

impl<'a> RemainingKeys<'a> {
    pub(super) fn new(
        history: &'a CompactHistory,
        keys: &'a Keys,
        chosen: &'a [bool],
        stalls: &'a [Option<Stall>],
    ) -> Self {
        let mut numbers = Vec::new();
        if chosen.contains(&true) {
            let is_chosen =
                |row: &Row| row.fate != Fate::Failed && chosen[keys.number(row.key) as usize];
            let rows = (0..).zip(history.rows());
            numbers.extend(rows.filter_map(|(number, row)| is_chosen(row).then_some(number)));
        }
        RemainingKeys {
            history,
            keys,
            chosen,
            stalls,
            numbers,
        }
    }

    /// Decides the chosen keys. Orders have been replayed, and number operations as the history
    /// does. An operation that no order gets past is given as an index into `numbers`.
    pub(super) fn solve(
        &self,
        initial: Option<&Value>,
        budget: &Budget,
    ) -> Result<Solution, Reason> {
        for_object!(self.history.model(), B => self.solve_by::<B>(initial, budget))
    }

    fn solve_by<B: Object>(
        &self,
        initial: Option<&Value>,
        budget: &Budget,
    ) -> Result<Solution, Reason> {
        let judge = RecordedJudge::<B>::new(self.history.model(), initial);
        let judge = judge.map_err(Reason::NotCovered)?;
        let mut solution = {
            let parts = self.parts::<B>().map_err(Reason::NotCovered)?;
            judge.solve_parts(&parts, budget)
        };
        match &mut solution.decision {
            Solved::Orders(orders) => {
                for place in orders.iter_mut().flat_map(|(_, order)| order) {
                    *place = self.numbers[*place as usize];
                }
                let replayed = replay::objects(judge.object(), self.history, &self.numbers, orders);
                replayed.map_err(|error| Reason::EvidenceFailed(error.to_string()))?;
            }
            Solved::Undecided(why) => {
                let whole = self.history.select(&self.numbers);
                *why = with_file_indices(why.clone(), &judge, &whole);
            }
            Solved::Illegal(..) => {}
        }
        Ok(solution)
    }

    /// Decodes the operations and groups them by key, so that each key can be checked on its own.
    /// The smallest key comes first. Fails if an operation is malformed.
    fn parts<B: Object>(&self) -> Result<Vec<Part<B>>, String> {
        if let Some(problem) = self.malformed() {
            return Err(problem);
        }

        // Only the chosen keys get a partition, so a table has to map each key to its partition.
        let mut partitions: Vec<Part<B>> = Vec::new();
        let mut partition_of_key = vec![0; self.keys.len() as usize];
        for key in self.chosen_keys() {
            partition_of_key[key as usize] = partitions.len();
            partitions.push(self.empty_partition::<B>(key));
        }

        for (index, &row_number) in (0..).zip(&self.numbers) {
            let operation = self.decode_operation::<B>(index, row_number)?;
            let key = self.key_of_row(row_number);
            partitions[partition_of_key[key]].ops.push(operation);
        }

        self.restore_client_order(&mut partitions);
        Ok(partitions)
    }

    /// The numbers of the keys to judge, in ascending order.
    fn chosen_keys(&self) -> impl Iterator<Item = u32> {
        (0..self.keys.len()).filter(move |&key| self.chosen[key as usize])
    }

    /// The number of the key that a row operates on.
    fn key_of_row(&self, row_number: u32) -> usize {
        let row = &self.history.rows()[row_number as usize];
        self.keys.number(row.key) as usize
    }

    /// Creates a partition with room for all operations on `key`.
    fn empty_partition<B: Object>(&self, key: u32) -> Part<B> {
        Partition {
            stall: self.stalls[key as usize],
            key: self.keys.value(self.history, key),
            ops: Vec::with_capacity(self.keys.operations(key)),
        }
    }

    /// Decodes one row. `index` is its position in `self.numbers`.
    fn decode_operation<B: Object>(
        &self,
        index: u32,
        row_number: u32,
    ) -> Result<Op<B::Input, B::Output>, String> {
        let row = &self.history.rows()[row_number as usize];
        let (input, seen) = decode_row::<B>(self.history, row_number as usize)?;
        Ok(Op {
            source: index,
            input,
            seen,
            called: row.called,
            returned: row.fate.happened().then_some(row.returned),
            after: None,
        })
    }

    /// Copies the history's links between the calls of each client into the partitions.
    fn restore_client_order<I, O>(&self, partitions: &mut [Partition<I, O>]) {
        if self.history.links().is_empty() {
            return;
        }
        for partition in partitions {
            self.link(&mut partition.ops);
        }
    }

    /// Sets the `after` links, which order a client's calls where their positions do not.
    fn link<I, O>(&self, ops: &mut [Op<I, O>]) {
        let numbers = ops.iter().map(|op| self.numbers[op.source as usize]);
        let numbers: Vec<u32> = numbers.collect();
        for (at, &number) in numbers.iter().enumerate() {
            let before = self.history.linked_among(number, &numbers);
            // An operation of unknown outcome may take effect late, so nothing is linked after it.
            ops[at].after = before.filter(|&before| ops[before as usize].returned.is_some());
        }
    }

    /// Why the history cannot be judged, if it is malformed.
    fn malformed(&self) -> Option<String> {
        let rows = self.numbers.iter();
        let mut rows = rows.map(|&number| &self.history.rows()[number as usize]);
        let is_odd =
            |row: &Row| row.fate.happened() && (row.returned == NEVER || row.returned < row.called);
        too_many(self.numbers.len()).or_else(|| {
            if !rows.any(is_odd) {
                return None;
            }
            malformed(&self.history.select(&self.numbers))
        })
    }
}
