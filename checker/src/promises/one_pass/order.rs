//! The highest or lowest number among the operations before or after a given one.
//!
//! "Before" is [`CompactHistory::precedes`], so a client's completed calls keep their order where
//! positions do not show it. Each table is built from operations in the order of their calls.

use rustc_hash::FxHashMap;
use testimony_history::{CompactHistory, Position};

use super::inspection::row;

/// A number, such as an offset or a revision, and the operation that has it.
pub(super) type Numbered = (i64, u32);

/// The highest number of the completed operations that precede an operation.
pub(super) struct HighestBefore {
    /// The returns that had a higher number than all before them.
    returns: Vec<(Position, i64, u32)>,
    /// The same of each client, unless positions show the order of all calls.
    own: FxHashMap<u64, Vec<Numbered>>,
}

impl HighestBefore {
    pub(super) fn of(history: &CompactHistory, all: &mut dyn Iterator<Item = Numbered>) -> Self {
        let (mut returns, mut own) = (Vec::new(), FxHashMap::<_, Vec<Numbered>>::default());
        for it in all {
            returns.push((row(history, it.1).returned, it.0, it.1));
            if !history.links().is_empty() {
                let own = own.entry(history.client(it.1)).or_default();
                own.extend(own.last().is_none_or(|last| last.0 < it.0).then_some(it));
            }
        }
        returns.sort_unstable();
        returns.dedup_by(|later, kept| later.1 <= kept.1);
        returns.shrink_to_fit();
        HighestBefore { returns, own }
    }

    pub(super) fn before(&self, history: &CompactHistory, op: u32) -> Option<Numbered> {
        let called = row(history, op).called;
        let past = &self.returns[..self.returns.partition_point(|it| it.0 < called)];
        let own = of_client(&self.own, history, op);
        let own = own[..own.partition_point(|it| it.1 < op)].last();
        past.last().map(|it| (it.1, it.2)).max(own.copied())
    }
}

/// The lowest number of the operations that an operation precedes.
#[derive(Default)]
pub(super) struct LowestAfter {
    /// The operations that have a lower number than all later ones.
    calls: Vec<Numbered>,
    /// The same of each client, unless positions show the order of all calls.
    own: FxHashMap<u64, Vec<Numbered>>,
}

impl LowestAfter {
    pub(super) fn of(history: &CompactHistory, all: &mut dyn Iterator<Item = Numbered>) -> Self {
        let push = |lowest: &mut Vec<Numbered>, it: Numbered| {
            lowest.truncate(lowest.partition_point(|earlier| earlier.0 < it.0));
            lowest.push(it);
        };
        let mut table = LowestAfter::default();
        for it in all {
            push(&mut table.calls, it);
            if !history.links().is_empty() {
                push(table.own.entry(history.client(it.1)).or_default(), it);
            }
        }
        table
    }

    /// `op` has completed.
    pub(super) fn after(&self, history: &CompactHistory, op: u32) -> Option<Numbered> {
        let returned = row(history, op).returned;
        let is_earlier = |it: &Numbered| row(history, it.1).called <= returned;
        let later = self.calls.get(self.calls.partition_point(is_earlier));
        let own = of_client(&self.own, history, op);
        let own = own.get(own.partition_point(|it| it.1 <= op));
        later.into_iter().chain(own).copied().min()
    }
}

fn of_client<'a>(
    own: &'a FxHashMap<u64, Vec<Numbered>>,
    history: &CompactHistory,
    op: u32,
) -> &'a [Numbered] {
    let own = (!own.is_empty()).then(|| own.get(&history.client(op)));
    own.flatten().map_or(&[], Vec::as_slice)
}

/// The highest number of the operations that may have taken effect before an operation returned.
#[derive(Clone, Default)]
pub(super) struct HighestInvoked {
    /// From an operation on: the highest number, and the highest one of any other client.
    records: Vec<(u32, Numbered, Option<Numbered>)>,
}

impl HighestInvoked {
    pub(super) fn push(&mut self, history: &CompactHistory, it: Numbered) {
        let Some(&(_, highest, other)) = self.records.last() else {
            return self.records.push((it.1, it, None));
        };
        let is_same = history.client(highest.1) == history.client(it.1);
        if it.0 > highest.0 {
            let other = if is_same { other } else { Some(highest) };
            self.records.push((it.1, it, other));
        } else if !is_same && other.is_none_or(|other| other.0 < it.0) {
            self.records.push((it.1, highest, Some(it)));
        }
    }

    pub(super) fn by_the_end_of(&self, history: &CompactHistory, op: u32) -> Option<Numbered> {
        let (records, returned) = (&self.records, row(history, op).returned);
        let invoked = records.partition_point(|it| row(history, it.0).called <= returned);
        let &(_, highest, other) = records[..invoked].last()?;
        if !history.precedes(op, highest.1) {
            return Some(highest);
        }
        let earlier = records[..records.partition_point(|it| it.0 <= op)].last();
        earlier.map(|it| it.1).max(other)
    }
}

/// Those of some operations, which are in the order of their calls, that `op` does not precede.
/// Only they can have caused its answer.
pub(super) fn in_time_for<'a>(
    history: &'a CompactHistory,
    op: u32,
    operations: &'a [u32],
) -> impl Iterator<Item = u32> + 'a {
    let returned = row(history, op).returned;
    let invoked = operations.iter().copied();
    let invoked = invoked.take_while(move |&it| row(history, it).called <= returned);
    invoked.filter(move |&it| !history.precedes(op, it))
}
