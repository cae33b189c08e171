//! Judges a mutex without a search.
//!
//! Only the holder releases, so a grant and the same process's next release are one *hold*. It
//! lasts at least from the return of the grant to the call of the release, and two holds never last
//! at once; so these stretches lie one after the other, and that is the order of the holds. A
//! refused acquisition needs a moment at which the mutex is held. Each hold can be stretched to the
//! call of its grant and the return of its release; where two neighbours then meet, the one takes
//! over from the other at one moment, and any operation that was refused then may come just before.
//! So all holds can be stretched at once, and refused ones are judged one by one. O(n log n).
//!
//! Fencing tokens rise from hold to hold, which says more than the holds where some are missing.

mod holds;

use rustc_hash::FxHashSet;

use super::anomaly::MutexAnomaly;
use super::model::{Mutex, MutexInput, MutexOutput, MutexState};
use crate::decide::hints::{Decided, Hints, PartitionResult, Simplified};
use crate::decide::stretch::{MOST_STATES, Stretch};
use crate::sorting::{Sorting, sorted_once};
use crate::spec::budget::Budget;
use crate::spec::decode::decode_key;
use crate::spec::operations::Recorded;
use crate::spec::partition::{Op, select};
use crate::spec::verdict::Algorithm;
use holds::Holds;

type MutexOp = Op<MutexInput, MutexOutput>;

/// The algorithms and simplifications for mutexes.
pub(crate) struct MutexHints;

impl Hints<Mutex> for MutexHints {
    /// Drops the acquires of unknown outcome by processes that never release, unless some acquire
    /// was refused. Such an acquire would hold the mutex forever, so it can only explain refusals.
    fn simplify(&self, _model: &Mutex, ops: &[MutexOp], _budget: &Budget) -> Simplified<Mutex> {
        if ops.iter().any(|op| op.seen == Some(MutexOutput::Refused)) {
            return Simplified::to(ops.to_vec());
        }
        let releases = |op: &MutexOp| match op.input {
            MutexInput::Release { process } => Some(process),
            MutexInput::Acquire { .. } => None,
        };
        let releasing: FxHashSet<u64> = ops.iter().filter_map(releases).collect();
        let matters = |op: &MutexOp| match op.input {
            MutexInput::Acquire { process } => {
                op.returned.is_some() || releasing.contains(&process)
            }
            MutexInput::Release { .. } => true,
        };
        let keep: Vec<bool> = ops.iter().map(matters).collect();
        Simplified::to(select(ops, &keep))
    }

    fn saturates(&self, _model: &Mutex, _ops: &[MutexOp]) -> bool {
        true
    }

    fn decide(&self, _model: &Mutex, ops: &[MutexOp]) -> Option<Decided> {
        let holds = Holds::new(ops);
        // Tokens are checked separately, since holds prove nothing where a process's calls overlap.
        let judged = if tokens_rise(ops) && holds.anomalies().is_empty() {
            holds
                .order()
                .map_or(PartitionResult::NotCovered, PartitionResult::Order)
        } else {
            PartitionResult::Contradiction
        };
        judged.decided(Algorithm::MutexHolds, ops)
    }

    /// The mutex is free, held by a process of the stretch, or held by another process, for which
    /// one idle number stands. The states have no token, since that allows the most.
    fn possible_states(
        &self,
        _model: &Mutex,
        stretch: &Stretch<'_, MutexInput, MutexOutput>,
    ) -> Option<Vec<MutexState>> {
        let active = sorted_once(stretch.ops.iter().map(holds::process));
        let idle = (0..=u64::MAX).find(|process| active.binary_search(process).is_err());
        let holders = active.iter().copied().chain(idle).map(Some);
        let state = |holder| MutexState {
            holder,
            token: None,
        };
        (active.len() + 2 <= MOST_STATES).then(|| holders.chain([None]).map(state).collect())
    }
}

/// Whether all fencing tokens differ, and none was returned before a smaller one was requested.
fn tokens_rise(ops: &[MutexOp]) -> bool {
    let mut grants: Vec<(i64, &MutexOp)> = ops
        .iter()
        .filter_map(|op| match op.seen {
            Some(MutexOutput::Granted(token)) => Some((token?, op)),
            Some(MutexOutput::Refused | MutexOutput::Released) | None => None,
        })
        .collect();
    grants.order_by_key(|(token, _)| *token);
    let mut last_call = 0;
    let are_distinct = grants.is_sorted_by(|(lower, _), (higher, _)| lower < higher);
    are_distinct
        && grants.iter().all(|(_, op)| {
            last_call = op.called.max(last_call);
            op.returned.is_none_or(|returned| returned >= last_call)
        })
}

/// The anomalies that decide the recorded operations of one mutex. A holder's second acquire comes
/// first, since it causes others, and then a release without a hold, since it stands alone; the
/// others in the order in which they show.
pub(super) fn anomalies(operations: &[Recorded]) -> Vec<MutexAnomaly> {
    let mut anomalies = Holds::new(&decode_key::<Mutex>(operations)).anomalies();
    anomalies.order_by_key(|anomaly| {
        let shows = anomaly
            .answers()
            .into_iter()
            .map(|op| operations[op].returned)
            .max();
        let is_alone = matches!(anomaly, MutexAnomaly::NotHeld { .. });
        (!anomaly.is_reentrant(operations), !is_alone, shows)
    });
    anomalies
}
