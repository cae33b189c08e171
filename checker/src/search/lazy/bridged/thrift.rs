//! Decides when an operation may have a bridge: a chain of unknown updates that makes it legal.
//!
//! A bridge also covers up a wrong guess about completed operations. That is the fastest way on,
//! but its spares may be missed thousands of calls later. So each further attempt looks longer for
//! a way without them.

use crate::search::lazy::arithmetic::Arithmetic;
use crate::search::lazy::position::Walker;

/// After a stall, the search restarts this many returns before the furthest one that it reached.
pub(super) const RESTART_DISTANCE: u32 = 48;
/// The steps without progress that end the first attempt.
const MOST_STALLED_STEPS: u64 = 512;
/// The factor by which the allowed steps grow with each further stall at the same return.
const GROWTH: u64 = 4;

pub(super) struct Thrift {
    /// The steps without progress after which an operation gets bridges.
    patience: u64,
    may_bridge: Vec<bool>,
    /// The furthest return that the search has reached since its last reservation.
    pub(super) furthest: u32,
    stage: ThriftStage,
    /// The steps that had been taken when the stage began.
    since: u64,
}

/// The operations that were allowed bridges to get past the furthest return.
#[derive(Clone, Copy)]
enum ThriftStage {
    Nothing,
    Returning,
    AllNear,
}

impl Thrift {
    /// Starts with no bridges allowed, or with all of them if `patience` is 0.
    pub(super) fn new(patience: u64, operations: usize) -> Self {
        Thrift {
            patience,
            may_bridge: vec![patience == 0; operations],
            furthest: 0,
            stage: Thrift::first_stage(patience),
            since: 0,
        }
    }

    fn first_stage(patience: u64) -> ThriftStage {
        if patience == 0 {
            ThriftStage::AllNear
        } else {
            ThriftStage::Nothing
        }
    }

    pub(super) fn may_bridge(&self, op: u32) -> bool {
        self.may_bridge[op as usize]
    }

    /// Whether only reserving an unknown update can resolve the next stall. The first attempt
    /// reserves none, because it has spent far more of them than it needed.
    pub(super) fn is_last_stage(&self) -> bool {
        self.patience > 0 && matches!(self.stage, ThriftStage::AllNear)
    }

    /// Whether the search may go back to a position. If it went far back while bridges are still
    /// withheld, the next stage would use up its steps on the way forward.
    pub(super) fn may_go_back_to(&self, position: u32) -> bool {
        matches!(self.stage, ThriftStage::AllNear) || position + RESTART_DISTANCE >= self.furthest
    }

    /// Measures progress from a position on.
    pub(super) fn begin_at(&mut self, position: u32, steps: u64) {
        self.furthest = position;
        self.stage = Thrift::first_stage(self.patience);
        self.since = steps;
    }

    /// Notes where the search is, and returns whether it has stalled.
    pub(super) fn has_stalled(&mut self, position: u32, steps: u64) -> bool {
        if position > self.furthest {
            self.begin_at(position, steps);
        }
        let allowed = match self.stage {
            ThriftStage::Nothing => self.patience,
            ThriftStage::Returning => GROWTH * self.patience,
            ThriftStage::AllNear => MOST_STALLED_STEPS + GROWTH * GROWTH * self.patience,
        };
        steps - self.since > allowed
    }

    /// Allows bridges for the operation at the furthest return, and the next time for all near it.
    /// Returns the position to restart from, or `None` if both were tried.
    pub(super) fn allow_more_bridges(
        &mut self,
        walker: &Walker<'_, Arithmetic>,
        steps: u64,
    ) -> Option<u32> {
        let start = self.furthest.saturating_sub(RESTART_DISTANCE);
        let returns = match self.stage {
            ThriftStage::Nothing => {
                self.stage = ThriftStage::Returning;
                self.furthest..=self.furthest
            }
            ThriftStage::Returning => {
                self.stage = ThriftStage::AllNear;
                start..=self.furthest + RESTART_DISTANCE
            }
            ThriftStage::AllNear => return None,
        };
        for op in returns.filter_map(|position| walker.returning_at(position)) {
            self.may_bridge[op as usize] = true;
        }
        self.since = steps;
        Some(start)
    }
}
