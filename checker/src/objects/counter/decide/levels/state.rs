//! The search state between two observed values of the counter.

use super::choices::Choice;
use super::stages::Stages;
use crate::decide::timeline::{NEVER, Point};
use crate::spec::partition::narrow;

/// The adds that have taken effect, and the earliest point for the rest.
#[derive(Clone, Debug)]
pub(super) struct LevelState {
    /// The linearization point of the last operation; no later one can be earlier.
    pub(super) from: u32,
    /// The adds that were called in time for the next stage, must happen, and have not.
    pub(super) waiting: Vec<u32>,
}

/// The unknown adds that have happened, as bits. A copy in every state would take quadratic memory.
pub(super) struct UsedSpares {
    pub(super) bits: Vec<u64>,
}

impl UsedSpares {
    pub(super) fn none(stages: &Stages) -> Self {
        UsedSpares {
            bits: vec![0; stages.spares.len().div_ceil(64)],
        }
    }

    pub(super) fn contains(&self, spare: u32) -> bool {
        self.bits[spare as usize / 64] >> (spare % 64) & 1 == 1
    }

    /// Adds the unknown adds of a choice, or takes them back.
    pub(super) fn toggle(&mut self, choice: &Choice) {
        for &spare in &choice.spares {
            self.bits[spare as usize / 64] ^= 1 << (spare % 64);
        }
    }
}

impl LevelState {
    pub(super) fn start(stages: &Stages) -> Self {
        LevelState {
            from: 0,
            waiting: (0..stages.called(0)).collect(),
        }
    }

    /// The key of this state in the table of dead ends. The unknown adds used are not part of it.
    pub(super) fn key(&self, stage: usize) -> Box<[u32]> {
        let head = [narrow(stage), self.from];
        head.into_iter()
            .chain(self.waiting.iter().copied())
            .collect()
    }

    /// The state after a choice for a stage; `None` if it makes another operation too late.
    pub(super) fn after(&self, choice: &Choice, stage: usize, stages: &Stages) -> Option<Self> {
        let mut next = self.clone();
        next.from = next.from.max(stages.all[stage].last_call);
        for &at in &choice.adds {
            next.from = next.from.max(stages.adds[at as usize].call);
        }
        for &spare in &choice.spares {
            next.from = next.from.max(stages.spares[spare as usize].call);
        }
        next.waiting.retain(|at| !choice.adds.contains(at));
        next.waiting
            .extend(stages.called(stage)..stages.called(stage + 1));
        let ends = next.waiting.iter().map(|&at| stages.adds[at as usize].end);
        (ends.min().unwrap_or(NEVER) >= next.from).then_some(next)
    }

    /// The adds that take effect after the last observed value.
    pub(super) fn left(&self, stages: &Stages) -> impl Iterator<Item = Point> {
        self.waiting.iter().map(|&at| {
            let add = stages.adds[at as usize];
            Point {
                place: self.from.max(add.call),
                op: add.op,
            }
        })
    }
}
