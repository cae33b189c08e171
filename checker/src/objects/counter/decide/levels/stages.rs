//! The numbers that an operation saw, in ascending order, and what is added in between.

use std::collections::BTreeMap;

use crate::decide::monotone::Height;
use crate::decide::timeline::{NEVER, Point, Timeline};
use crate::objects::counter::decide::CounterOp;
use crate::objects::counter::model::{CounterInput, CounterOutput};
use crate::spec::partition::narrow;

/// An add that did not return the resulting value.
#[derive(Clone, Copy, Debug)]
pub(super) struct BlindAdd {
    pub(super) op: u32,
    /// The amount, which is positive.
    pub(super) amount: Height,
    /// The places of the add's call and return on the timeline.
    pub(super) call: u32,
    pub(super) end: u32,
}

/// A value of the counter that some operation observed.
#[derive(Clone, Debug, Default)]
pub(super) struct Stage {
    /// The difference from the next lower observed value.
    pub(super) rise: Height,
    /// The add that returned this value, and so accounts for the whole rise.
    pub(super) made_by: Option<u32>,
    /// The operations that saw the number, in the order of the calls.
    pub(super) readers: Vec<u32>,
    /// The latest call among the operations that observed this value.
    pub(super) last_call: u32,
    /// The first return among the operations that observed this value or a higher one.
    pub(super) deadline: u32,
    pub(super) first_to_return: Option<u32>,
}

/// All operations of a counter.
#[derive(Debug)]
pub(super) struct Stages {
    pub(super) all: Vec<Stage>,
    /// The completed adds that returned no value, in the order of their calls.
    pub(super) adds: Vec<BlindAdd>,
    /// The adds of unknown outcome, in the order of their calls.
    pub(super) spares: Vec<BlindAdd>,
    /// For each amount, the indices in `spares` of the unknown adds with that amount.
    pub(super) spares_by_amount: BTreeMap<Height, Vec<u32>>,
    /// The operations that can take effect at any time.
    pub(super) indifferent: Vec<Point>,
}

impl Stages {
    /// Groups the operations by the value that they observed. `None` if that already shows a
    /// contradiction.
    pub(super) fn new(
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

            if let Some(CounterOutput::Value(value)) = op.seen {
                // An add that returned its sum also shows the value before it.
                let to = sign * value;
                seen.entry(to - amount).or_default();
                let stage = seen.entry(to).or_default();
                if amount == 0 {
                    stage.readers.push(number);
                } else if stage.made_by.replace(number).is_some() {
                    // The counter moves one way, so two adds cannot return the same sum.
                    return None;
                }
                // An operation that made a number may return before the last operation that
                // sees it is called.
                stage.last_call = call.max(stage.last_call);
            } else if amount > 0 {
                stages.add(BlindAdd {
                    op: number,
                    amount,
                    call,
                    end: timeline.returns[number as usize],
                });
            } else if op.returned.is_some() {
                stages.indifferent.push(Point {
                    place: call,
                    op: number,
                });
            }
        }

        for (at, spare) in (0..).zip(&stages.spares) {
            stages
                .spares_by_amount
                .entry(spare.amount)
                .or_default()
                .push(at);
        }

        if !stages.build_stages(seen, sign * initial, ops, timeline) {
            return None;
        }
        Some(stages)
    }

    fn add(&mut self, add: BlindAdd) {
        let lane = if add.end == NEVER {
            &mut self.spares
        } else {
            &mut self.adds
        };
        lane.push(add);
    }

    /// How many adds were called in time for a stage; all of them after the last one.
    pub(super) fn called(&self, stage: usize) -> u32 {
        let deadline = self.all.get(stage).map_or(NEVER, |stage| stage.deadline);
        narrow(self.adds.partition_point(|add| add.call <= deadline))
    }

    /// Stores the observed values in ascending order, with their rises and deadlines. Returns false
    /// if they contradict each other.
    fn build_stages(
        &mut self,
        seen: BTreeMap<Height, Stage>,
        initial: Height,
        ops: &[CounterOp],
        timeline: &Timeline,
    ) -> bool {
        // No other value can be observed between the two ends of a single add.
        let mut below = initial;
        for (number, mut stage) in seen {
            stage.rise = number - below;
            let add_fits_rise =
                stage
                    .made_by
                    .is_none_or(|made_by| match ops[made_by as usize].input {
                        CounterInput::Add(amount) => amount.abs() == stage.rise,
                        CounterInput::Read => false,
                    });
            if stage.rise < 0 || !add_fits_rise {
                return false;
            }
            below = number;
            self.all.push(stage);
        }

        // A deadline depends on all higher values, so the deadlines are set from the top down.
        let mut first = (NEVER, None);
        for stage in self.all.iter_mut().rev() {
            // No operation may observe a higher value and return before this one is asked for.
            let (first_return_above, _) = first;
            if stage.last_call > first_return_above {
                return false;
            }

            for &op in stage.made_by.iter().chain(&stage.readers) {
                first = first.min((timeline.returns[op as usize], Some(op)));
            }
            (stage.deadline, stage.first_to_return) = first;
            if let Some(made_by) = stage.made_by
                && timeline.calls[made_by as usize] > stage.deadline
            {
                return false;
            }
        }
        true
    }
}
