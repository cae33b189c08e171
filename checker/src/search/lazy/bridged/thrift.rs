//! Decides when an operation may have a bridge: a chain of unknown updates that makes it legal.
//!
//! A chain of unknown updates can also cover up a wrong guess about completed operations. That is
//! the fastest way on, but those updates may be needed thousands of calls later. So each further
//! attempt searches longer without them.

use crate::search::lazy::arithmetic::Arithmetic;
use crate::search::lazy::position::Walker;

/// After a stall, the search restarts this many returns before the furthest one that it reached.
pub(super) const RESTART_DISTANCE: u32 = 48;
/// The steps without progress that end the first attempt.
const MOST_STALLED_STEPS: u64 = 512;
/// The factor by which the allowed steps grow with each further stall at the same return.
const GROWTH: u64 = 4;

pub(super) struct Thrift {
    /// The steps without progress after which an operation may use updates of unknown outcome.
    patience: u64,
    may_bridge: Vec<bool>,
    /// The furthest return that the search has reached since it last reserved an unknown update and
    /// restarted.
    pub(super) furthest: u32,
    stage: ThriftStage,
    /// The step count when the search last made progress or entered a new stage.
    since: u64,
}

/// Which operations may use updates of unknown outcome to get the search past its furthest return.
#[derive(Clone, Copy)]
enum ThriftStage {
    Nothing,
    Returning,
    AllNear,
}

impl Thrift {
    /// Initially no operation may use updates of unknown outcome, unless `patience` is 0; then all
    /// may.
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

    /// Whether the search may use updates of unknown outcome to make `op` legal.
    pub(super) fn may_bridge(&self, op: u32) -> bool {
        self.may_bridge[op as usize]
    }

    /// Whether all nearby operations may already use unknown updates, so that only reserving one
    /// can help a stuck search. It is false in the first attempt, which uses far more of them than
    /// it needs.
    pub(super) fn is_last_stage(&self) -> bool {
        self.patience > 0 && matches!(self.stage, ThriftStage::AllNear)
    }

    /// Whether the search may backtrack to `position`. While the use of unknown updates is
    /// restricted, it stays near its furthest return, or the next stage would spend its steps on
    /// getting back there.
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

    /// When the search is stuck, lets the operation at the furthest return use updates of unknown
    /// outcome, and the next time all operations near it. Returns the position to restart from, or
    /// `None` if both were tried.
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
