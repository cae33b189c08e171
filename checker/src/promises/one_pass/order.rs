//! The highest or lowest number among the operations before or after a given one.
//!
//! "Before" is [`CompactHistory::precedes`], so a client's completed calls keep their order where
//! positions do not show it. Each table is built from operations in the order of their calls.

use rustc_hash::FxHashMap;
use testimony_core::{CompactHistory, Position};

use super::inspection::row;

/// A number, such as an offset or a revision, and the operation that has it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct NumberedOp {
    pub(super) number: i64,
    pub(super) op: u32,
}

impl NumberedOp {
    pub(super) fn new(number: i64, op: u32) -> Self {
        NumberedOp { number, op }
    }
}

/// The position of an operation's return, with the operation's offset or revision.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct NumberedReturn {
    position: Position,
    number: i64,
    op: u32,
}

/// Finds the highest offset or revision among the completed operations that precede a given one.
pub(super) struct HighestBefore {
    /// The returns whose offset or revision is higher than that of all earlier returns.
    returns: Vec<NumberedReturn>,
    /// By client: its operations that had a higher number than all its earlier ones. Empty if
    /// positions show the order of all calls.
    own: FxHashMap<u64, Vec<NumberedOp>>,
}

impl HighestBefore {
    pub(super) fn build(
        history: &CompactHistory,
        all: &mut dyn Iterator<Item = NumberedOp>,
    ) -> Self {
        let mut returns = Vec::new();
        let mut own = FxHashMap::<_, Vec<NumberedOp>>::default();
        for numbered in all {
            returns.push(NumberedReturn {
                position: row(history, numbered.op).returned,
                number: numbered.number,
                op: numbered.op,
            });
            if !history.links().is_empty() {
                let own = own.entry(history.client(numbered.op)).or_default();
                if own.last().is_none_or(|last| last.number < numbered.number) {
                    own.push(numbered);
                }
            }
        }
        returns.sort_unstable();
        returns.dedup_by(|later, kept| later.number <= kept.number);
        returns.shrink_to_fit();
        HighestBefore { returns, own }
    }

    pub(super) fn before(&self, history: &CompactHistory, op: u32) -> Option<NumberedOp> {
        let called = row(history, op).called;
        let past = &self.returns[..self.returns.partition_point(|end| end.position < called)];
        let own = of_client(&self.own, history, op);
        let own = own[..own.partition_point(|numbered| numbered.op < op)].last();
        past.last()
            .map(|end| NumberedOp::new(end.number, end.op))
            .max(own.copied())
    }
}

/// Finds the lowest offset or revision among the operations that a given one precedes.
#[derive(Default)]
pub(super) struct LowestAfter {
    /// The operations whose offset or revision is lower than that of all later ones.
    calls: Vec<NumberedOp>,
    /// By client: its operations that have a lower number than all its later ones. Empty if
    /// positions show the order of all calls.
    own: FxHashMap<u64, Vec<NumberedOp>>,
}

impl LowestAfter {
    pub(super) fn build(
        history: &CompactHistory,
        all: &mut dyn Iterator<Item = NumberedOp>,
    ) -> Self {
        let push = |lowest: &mut Vec<NumberedOp>, numbered: NumberedOp| {
            lowest.truncate(lowest.partition_point(|earlier| earlier.number < numbered.number));
            lowest.push(numbered);
        };
        let mut table = LowestAfter::default();
        for numbered in all {
            push(&mut table.calls, numbered);
            if !history.links().is_empty() {
                push(
                    table.own.entry(history.client(numbered.op)).or_default(),
                    numbered,
                );
            }
        }
        table
    }

    /// The lowest number among the operations that `op` precedes. `op` must have completed.
    pub(super) fn after(&self, history: &CompactHistory, op: u32) -> Option<NumberedOp> {
        let returned = row(history, op).returned;
        let is_earlier = |numbered: &NumberedOp| row(history, numbered.op).called <= returned;
        let later = self.calls.get(self.calls.partition_point(is_earlier));
        let own = of_client(&self.own, history, op);
        let own = own.get(own.partition_point(|numbered| numbered.op <= op));
        later.into_iter().chain(own).copied().min()
    }
}

fn of_client<'a>(
    own: &'a FxHashMap<u64, Vec<NumberedOp>>,
    history: &CompactHistory,
    op: u32,
) -> &'a [NumberedOp] {
    if own.is_empty() {
        return &[];
    }
    own.get(&history.client(op)).map_or(&[], Vec::as_slice)
}

/// Finds the highest offset or revision among the operations that may have taken effect before a
/// given one returned.
#[derive(Clone, Default)]
pub(super) struct HighestInvoked {
    records: Vec<HighestRecord>,
}

/// The highest offset or revision among the operations up to `from`. It holds until the next
/// record.
#[derive(Clone, Copy)]
struct HighestRecord {
    from: u32,
    highest: NumberedOp,
    /// The highest offset or revision from any client other than that of `highest`.
    other: Option<NumberedOp>,
}

impl HighestInvoked {
    pub(super) fn push(&mut self, history: &CompactHistory, numbered: NumberedOp) {
        let Some(&HighestRecord { highest, other, .. }) = self.records.last() else {
            return self.records.push(HighestRecord {
                from: numbered.op,
                highest: numbered,
                other: None,
            });
        };
        let is_same = history.client(highest.op) == history.client(numbered.op);
        if numbered.number > highest.number {
            let other = if is_same { other } else { Some(highest) };
            self.records.push(HighestRecord {
                from: numbered.op,
                highest: numbered,
                other,
            });
        } else if !is_same && other.is_none_or(|other| other.number < numbered.number) {
            self.records.push(HighestRecord {
                from: numbered.op,
                highest,
                other: Some(numbered),
            });
        }
    }

    pub(super) fn highest_before_return_of(
        &self,
        history: &CompactHistory,
        op: u32,
    ) -> Option<NumberedOp> {
        let records = &self.records;
        let returned = row(history, op).returned;
        let invoked =
            records.partition_point(|record| row(history, record.from).called <= returned);
        let &HighestRecord { highest, other, .. } = records[..invoked].last()?;
        if !history.precedes(op, highest.op) {
            return Some(highest);
        }
        // The highest number belongs to a later call of the same client, which does not count.
        let earlier = records[..records.partition_point(|record| record.from <= op)].last();
        earlier.map(|record| record.highest).max(other)
    }
}

/// The `operations` that `op` does not precede, and that can therefore have caused its answer. They
/// must be in the order of their calls.
pub(super) fn in_time_for<'a>(
    history: &'a CompactHistory,
    op: u32,
    operations: &'a [u32],
) -> impl Iterator<Item = u32> + 'a {
    let returned = row(history, op).returned;
    let invoked = operations.iter().copied();
    let invoked = invoked.take_while(move |&other| row(history, other).called <= returned);
    invoked.filter(move |&other| !history.precedes(op, other))
}
