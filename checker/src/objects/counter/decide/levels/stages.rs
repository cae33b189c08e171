//! The numbers that an operation saw, in ascending order, and what is added in between.

use std::collections::BTreeMap;

use crate::decide::monotone::Height;
use crate::decide::timeline::{NEVER, Point, Timeline};
use crate::objects::counter::decide::{CounterOp, added};
use crate::objects::counter::model::CounterOutput;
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
    pub(super) returned_by_add: Option<u32>,
    /// The operations that saw the number, in the order of the calls.
    pub(super) readers: Vec<u32>,
    /// The latest call among the operations that observed this value.
    pub(super) last_call: u32,
    /// The first return among the operations that observed this value or a higher one.
    pub(super) deadline: u32,
    pub(super) first_to_return: Option<u32>,
}

/// All operations of a counter.
#[derive(Debug, Default)]
pub(super) struct Stages {
    pub(super) all: Vec<Stage>,
    /// The completed adds that returned no value, in the order of their calls.
    pub(super) adds: Vec<BlindAdd>,
    /// The adds of unknown outcome, in the order of their calls.
    pub(super) spares: Vec<BlindAdd>,
    /// For each amount, the indices in `spares` of the unknown adds with that amount.
    pub(super) spares_by_amount: BTreeMap<Height, Vec<u32>>,
    /// The operations that can take effect at any time.
    pub(super) unconstrained: Vec<Point>,
}

impl Stages {
    /// Groups a counter's operations into stages: one for each observed value, in ascending order.
    /// Returns `None` if the observations contradict each other.
    ///
    /// The counter must move one way. `sign` is -1 if it shrinks, so that all values rise.
    pub(super) fn new(
        sign: Height,
        initial: Height,
        ops: &[CounterOp],
        timeline: &Timeline,
    ) -> Option<Self> {
        let mut stages = Stages::default();
        let mut by_value = BTreeMap::new();
        for (index, op) in (0..).zip(ops) {
            let call = timeline.calls[index as usize];
            let amount = sign * added(op.input);
            if let Some(CounterOutput::Value(value)) = op.seen {
                record_observation(&mut by_value, sign * value, index, amount, call)?;
            } else if amount > 0 {
                stages.record_add_without_result(index, amount, timeline);
            } else if op.returned.is_some() {
                stages.record_no_op(index, call);
            }
        }

        stages.index_spares_by_amount();
        stages.store_with_rises(by_value, sign * initial, ops)?;
        stages.set_deadlines(timeline)?;
        Some(stages)
    }

    /// Records an operation that neither changes nor observes the counter, and so fits anywhere.
    fn record_no_op(&mut self, op: u32, call: u32) {
        self.unconstrained.push(Point { place: call, op });
    }

    fn index_spares_by_amount(&mut self) {
        for (index, spare) in (0..).zip(&self.spares) {
            self.spares_by_amount
                .entry(spare.amount)
                .or_default()
                .push(index);
        }
    }

    /// Records an add that returned no value, as either completed or of unknown outcome.
    fn record_add_without_result(&mut self, op: u32, amount: Height, timeline: &Timeline) {
        let add = BlindAdd {
            op,
            amount,
            call: timeline.calls[op as usize],
            end: timeline.returns[op as usize],
        };
        if add.end == NEVER {
            self.spares.push(add);
        } else {
            self.adds.push(add);
        }
    }

    /// How many adds were called in time for a stage; all of them after the last one.
    pub(super) fn called(&self, stage: usize) -> u32 {
        let deadline = self.all.get(stage).map_or(NEVER, |stage| stage.deadline);
        narrow(self.adds.partition_point(|add| add.call <= deadline))
    }

    /// Stores the stages in ascending order, each with its rise from the previous value. `None` if
    /// a value is below the initial one, or lies between the two ends of a single add.
    fn store_with_rises(
        &mut self,
        stages_by_value: BTreeMap<Height, Stage>,
        initial: Height,
        ops: &[CounterOp],
    ) -> Option<()> {
        let mut previous_value = initial;
        for (value, mut stage) in stages_by_value {
            stage.rise = value - previous_value;
            if stage.rise < 0 {
                return None;
            }
            if let Some(add) = stage.returned_by_add
                && added(ops[add as usize].input).abs() != stage.rise
            {
                return None;
            }
            previous_value = value;
            self.all.push(stage);
        }
        Some(())
    }

    /// Gives each stage its deadline: the first return of an operation that observed its value or a
    /// higher one. `None` if an operation was called too late for its value.
    fn set_deadlines(&mut self, timeline: &Timeline) -> Option<()> {
        let mut deadline = NEVER;
        let mut first_to_return = None;
        for stage in self.all.iter_mut().rev() {
            // No operation may observe a higher value and return before this one is asked for.
            if stage.last_call > deadline {
                return None;
            }

            for &op in stage.returned_by_add.iter().chain(&stage.readers) {
                let returned = timeline.returns[op as usize];
                if returned < deadline {
                    deadline = returned;
                    first_to_return = Some(op);
                }
            }
            stage.deadline = deadline;
            stage.first_to_return = first_to_return;

            if let Some(add) = stage.returned_by_add
                && timeline.calls[add as usize] > deadline
            {
                return None;
            }
        }
        Some(())
    }
}

/// Records that `op`, which was called at `call` and added `amount`, returned `value`. Returns
/// `None` if that contradicts another operation.
fn record_observation(
    stages: &mut BTreeMap<Height, Stage>,
    value: Height,
    op: u32,
    amount: Height,
    call: u32,
) -> Option<()> {
    // An add that returned its sum also shows the value before it.
    stages.entry(value - amount).or_default();

    let stage = stages.entry(value).or_default();
    if amount == 0 {
        stage.readers.push(op);
    } else if stage.returned_by_add.is_none() {
        stage.returned_by_add = Some(op);
    } else {
        // The counter moves one way, so two adds cannot return the same sum.
        return None;
    }
    stage.last_call = call.max(stage.last_call);
    Some(())
}
