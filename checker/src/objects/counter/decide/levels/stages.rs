//! The numbers that an operation saw, in ascending order, and what is added in between.

use std::collections::BTreeMap;

use crate::decide::monotone::Height;
use crate::decide::timeline::{NEVER, Point, Timeline};
use crate::objects::counter::decide::CounterOp;
use crate::objects::counter::model::{CounterInput, CounterOutput};
use crate::spec::partition::narrow;

/// An add that told nothing.
#[derive(Clone, Copy, Debug)]
pub(super) struct BlindAdd {
    pub(super) op: u32,
    /// How much it adds; more than nothing.
    pub(super) amount: Height,
    /// The places of its call and its return.
    pub(super) call: u32,
    pub(super) end: u32,
}

/// A number that an operation saw.
#[derive(Clone, Debug, Default)]
pub(super) struct Stage {
    /// How much it is more than the one before.
    pub(super) rise: Height,
    /// The add that told that it made all of that.
    pub(super) told: Option<u32>,
    /// The operations that saw the number, in the order of the calls.
    pub(super) seers: Vec<u32>,
    /// The last call of all these.
    pub(super) last_call: u32,
    /// The first return of what stands at this number or a higher one, and whose it is.
    pub(super) deadline: u32,
    pub(super) first_to_return: Option<u32>,
}

/// All operations of a counter.
#[derive(Debug)]
pub(super) struct Stages {
    pub(super) all: Vec<Stage>,
    /// The adds that must happen and told nothing, in the order of their calls.
    pub(super) adds: Vec<BlindAdd>,
    /// Those with unknown outcomes, in the order of their calls.
    pub(super) spares: Vec<BlindAdd>,
    /// The places in `spares` of each amount.
    pub(super) spares_by_amount: BTreeMap<Height, Vec<u32>>,
    /// The operations that can take effect at any time.
    pub(super) indifferent: Vec<Point>,
}

impl Stages {
    /// `None` if some numbers cannot have been seen in any order.
    pub(super) fn of(
        sign: Height,
        initial: Height,
        ops: &[CounterOp],
        timeline: &Timeline,
    ) -> Option<Self> {
        let mut stages = Stages {
            all: Vec::new(),
            adds: Vec::new(),
            spares: Vec::new(),
            spares_by_amount: BTreeMap::new(),
            indifferent: Vec::new(),
        };
        let mut seen: BTreeMap<Height, Stage> = BTreeMap::new();
        for (number, op) in (0..).zip(ops) {
            let call = timeline.calls[number as usize];
            let amount = match op.input {
                CounterInput::Read => 0,
                CounterInput::Add(amount) => sign * amount,
            };
            match op.seen {
                Some(CounterOutput::Value(value)) => {
                    let to = sign * value;
                    seen.entry(to - amount).or_default();
                    let stage = seen.entry(to).or_default();
                    if amount == 0 {
                        stage.seers.push(number);
                    } else if stage.told.replace(number).is_some() {
                        return None;
                    }
                    // An operation that made a number may return before the last operation that
                    // sees it is called.
                    stage.last_call = call.max(stage.last_call);
                }
                _ if amount > 0 => stages.add(BlindAdd {
                    op: number,
                    amount,
                    call,
                    end: timeline.returns[number as usize],
                }),
                _ if op.returned.is_some() => stages.indifferent.push(Point {
                    place: call,
                    op: number,
                }),
                _ => {}
            }
        }
        for (at, spare) in (0..).zip(&stages.spares) {
            stages
                .spares_by_amount
                .entry(spare.amount)
                .or_default()
                .push(at);
        }
        stages
            .stack(seen, sign * initial, ops, timeline)
            .then_some(stages)
    }

    fn add(&mut self, deed: BlindAdd) {
        let lane = if deed.end == NEVER {
            &mut self.spares
        } else {
            &mut self.adds
        };
        lane.push(deed);
    }

    /// How many adds were called in time for a stage; all of them after the last one.
    pub(super) fn called(&self, stage: usize) -> u32 {
        let deadline = self.all.get(stage).map_or(NEVER, |stage| stage.deadline);
        narrow(self.adds.partition_point(|add| add.call <= deadline))
    }

    /// Puts what was seen one above the other. Whether that is possible.
    fn stack(
        &mut self,
        seen: BTreeMap<Height, Stage>,
        initial: Height,
        ops: &[CounterOp],
        timeline: &Timeline,
    ) -> bool {
        let mut below = initial;
        for (number, mut stage) in seen {
            stage.rise = number - below;
            let all_of_it = stage
                .told
                .is_none_or(|told| match ops[told as usize].input {
                    CounterInput::Add(amount) => amount.abs() == stage.rise,
                    CounterInput::Read => false,
                });
            if stage.rise < 0 || !all_of_it {
                return false;
            }
            below = number;
            self.all.push(stage);
        }
        let mut first = (NEVER, None);
        for stage in self.all.iter_mut().rev() {
            // All above comes later.
            if stage.last_call > first.0 {
                return false;
            }
            let standing = stage.told.iter().chain(&stage.seers);
            for &op in standing {
                first = first.min((timeline.returns[op as usize], Some(op)));
            }
            (stage.deadline, stage.first_to_return) = first;
            let late = |&told: &u32| timeline.calls[told as usize] > stage.deadline;
            if stage.told.as_ref().is_some_and(late) {
                return false;
            }
        }
        true
    }
}
