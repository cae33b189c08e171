//! Guesses when each operation took effect. The search for views starts from that order.

use std::time::Duration;

use rustc_hash::FxHashMap;
use testimony_core::{Contents, Position, Promise, RecordedHistory};

use super::attempt::excerpt;
use super::{Inquiry, joint, timed};
use crate::sorting::Sorting;
use crate::spec::operations::Recorded;
use crate::spec::partition::narrow;
use crate::spec::verdict::Witness;

/// When an operation probably took effect.
#[derive(Clone, Copy)]
pub(super) struct LikelyMoment {
    /// A position in the whole history.
    position: Position,
    /// Breaks ties between operations that probably took effect at the same position.
    rank: u32,
}

/// The likely moment of each operation, by the index of its invocation.
pub(super) type Moments = FxHashMap<u64, LikelyMoment>;

impl Inquiry<'_> {
    /// The numbers of some of the history's operations, in the order of their likely moments.
    pub(super) fn likely_order(&self, all: &[Recorded]) -> Vec<u32> {
        let moments = self
            .likely_effect_times
            .get_or_init(|| self.estimate_moments());
        let keys = Vec::from_iter(all.iter().map(|op| {
            let LikelyMoment { position, rank } = moments[&op.call.index];
            u64::from(position) << 32 | u64::from(rank)
        }));
        let mut order = Vec::from_iter(0..narrow(all.len()));
        order.order_by(|&op| keys[op as usize]);
        order
    }

    /// An operation that has a place in an order of its key takes effect as early as its call and
    /// its predecessors allow. Any other takes effect at its return.
    fn estimate_moments(&self) -> Moments {
        let all = self.whole_history.operations();
        let mut moments = Moments::from_iter(all.iter().map(|op| {
            let position = op.returned.unwrap_or(Position::MAX);
            (op.call.index, LikelyMoment { position, rank: 0 })
        }));

        let mut partitions = self.witness.partitions.clone();
        let shows_sums = matches!(
            self.context.model.contents(),
            Contents::Number | Contents::Sequence
        );
        if shows_sums && Promise::Sequential.fitting(self.context.model).is_ok() {
            for key in self.keys.iter().filter(|key| !key.is_linearizable) {
                let witness = self.order_of_updates(&self.part(Some(key)));
                partitions.extend(witness.unwrap_or_default().partitions);
            }
        }
        if partitions.is_empty() {
            return moments;
        }

        let numbers = joint::numbers(all);
        for partition in &partitions {
            let mut position = 0;
            for (rank, index) in (0..).zip(&partition.order) {
                position = all[numbers[index] as usize].called.max(position);
                moments.insert(*index, LikelyMoment { position, rank });
            }
        }
        moments
    }

    /// A linearization of the updates alone of a counter or a log. Most weak systems still
    /// linearize their updates, and a search over sums hardly finds that order.
    fn order_of_updates(&self, key: &RecordedHistory) -> Option<Witness> {
        let context = &self.context;
        let all = key
            .operations()
            .iter()
            .zip(context.update_flags(key.operations()));
        let updates = Vec::from_iter(all.filter(|&(_, is_update)| is_update).map(|(op, _)| op));

        let linearize =
            |history: &RecordedHistory| context.briefly(history).witness(history, context).ok();
        let mut witness = timed::backdated(context, key, Duration::MAX)
            .ok()
            .and_then(|lagging| linearize(&lagging))
            .or_else(|| linearize(&excerpt(updates.iter().copied().cloned().collect())))?;

        let mut indices = Vec::from_iter(updates.iter().map(|op| op.call.index));
        indices.sort_unstable();
        let order = &mut witness.partitions.first_mut()?.order;
        order.retain(|index| indices.binary_search(index).is_ok());
        Some(witness)
    }
}
