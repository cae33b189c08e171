//! Counters that only grow, or only shrink, by whatever amounts: searched from one number that an
//! operation saw to the next.
//!
//! A search that applies adds one by one visits every intermediate value, by every combination of
//! adds. But only the observed values matter, and they occur in ascending order. The reads of a
//! value, and the add that returned it, *stand at* that value. The only choice is which adds make
//! up the difference between two observed values.
//!
//! # When there is an order
//!
//! Let every operation have a point between its call and its return. What stands at a number comes
//! after all adds below it and before all above. These demands only say "not before", so each
//! operation takes the earliest point that they leave it, and there is an order exactly if none
//! returns before its own. What is added after the last number that was seen follows, each add at
//! its call or at the last point, whichever is later.
//!
//! So an add that returned before the last read of a value was called must precede the next value,
//! which places most adds. Choosing the others is NP-hard (Gibbons and Korach 1997), but their sum
//! is small if reads are frequent.
//!
//! # What is not tried, and why nothing is lost
//!
//! Of the adds of one amount that were called in time the one that returns first goes first, and
//! those with unknown outcome last, in the order of their calls. In any other order two of them
//! could change places.

mod choices;
mod stages;
mod state;

use super::CounterOp;
use crate::decide::monotone::Height;
use crate::decide::timeline::{Point, Timeline};
use crate::search::table::Settled;
use crate::search::{Found, Limits, SearchAnswer, Work};
use crate::sorting::Sorting;
use choices::{Choice, Choices};
use stages::{BlindAdd, Stages};
use state::{LevelState, UsedSpares};

/// Looks for an order of the operations of a counter that starts at `initial`. Those that change it
/// all have this sign. `None` if it grows by too much at once.
pub(super) fn search(
    sign: Height,
    initial: Height,
    ops: &[CounterOp],
    limits: Limits<'_>,
) -> Option<Found> {
    let timeline = Timeline::new(ops);
    let Some(stages) = Stages::new(sign, initial, ops, &timeline) else {
        return Some(Found::impossible());
    };
    let covered = stages.all.iter().all(|stage| Choices::cover(stage.rise));
    let search = LevelSearch {
        dead: Settled::new(stages.spares.len()),
        used: UsedSpares::none(&stages),
        stages: &stages,
        frames: Vec::new(),
        work: Work::default(),
        furthest: 0,
    };
    covered.then(|| search.run(&timeline, limits))
}

struct LevelSearch<'a> {
    stages: &'a Stages,
    dead: Settled,
    /// The unknown adds that the choices on the stack have used.
    used: UsedSpares,
    /// The search stack, with a frame for each observed value reached so far.
    frames: Vec<LevelFrame>,
    work: Work,
    furthest: usize,
}

/// A state before a stage, the adds chosen from it, and the choices that are left.
struct LevelFrame {
    state: LevelState,
    taken: Choice,
    choices: Choices,
}

impl LevelSearch<'_> {
    fn run(mut self, timeline: &Timeline, limits: Limits<'_>) -> Found {
        let mut state = LevelState::start(self.stages);
        let mut turns = 0;
        while self.frames.len() < self.stages.all.len() {
            self.enter(state);
            state = loop {
                turns += 1;
                let bytes = || self.dead.bytes();
                if let Some(reason) = limits.exhausted(self.work.steps, turns, bytes) {
                    return self.found(SearchAnswer::GaveUp(reason));
                }
                match self.next() {
                    Next::State(state) => break state,
                    Next::Nothing if self.frames.is_empty() => {
                        return self.found(SearchAnswer::NoOrder);
                    }
                    Next::Nothing => {}
                }
            };
        }
        let order = self.order(&state, timeline);
        self.found(SearchAnswer::Order(order))
    }

    fn enter(&mut self, state: LevelState) {
        let stage = self.frames.len();
        self.furthest = self.furthest.max(stage);
        self.frames.push(LevelFrame {
            choices: Choices::new(&state, &self.used, &self.stages.all[stage], self.stages),
            taken: Choice::default(),
            state,
        });
    }

    /// Tries the next choice from the last state, and returns the resulting state if it is new.
    fn next(&mut self) -> Next {
        let stage = self.frames.len() - 1;
        let Some(frame) = self.frames.last_mut() else {
            return Next::Nothing;
        };
        self.used.toggle(&frame.taken);
        let Some(choice) = frame.choices.next() else {
            self.record_dead_end();
            return Next::Nothing;
        };
        self.work.steps += 1;
        self.used.toggle(&choice);
        frame.taken = choice;
        let Some(state) = frame.state.after(&frame.taken, stage, self.stages) else {
            return Next::Nothing;
        };
        if self.dead.contains(state.key(stage + 1), &self.used.bits) {
            return Next::Nothing;
        }
        Next::State(state)
    }

    /// Pops the top frame, whose choices are exhausted, and records its state as dead.
    fn record_dead_end(&mut self) {
        if let Some(LevelFrame { state, .. }) = self.frames.pop() {
            self.dead
                .insert(state.key(self.frames.len()), &self.used.bits);
        }
    }

    fn found(&self, answer: SearchAnswer) -> Found {
        let furthest = self.stages.all.get(self.furthest);
        Found {
            answer,
            work: Work {
                stored: self.dead.sets(),
                ..self.work
            },
            furthest: furthest.and_then(|stage| stage.first_to_return),
            states: self.dead.asked(),
        }
    }

    /// Builds the order from the chosen adds, with each operation at its earliest point.
    fn order(&self, last: &LevelState, timeline: &Timeline) -> Vec<u32> {
        let mut points = self.stages.unconstrained.clone();
        for (stage, frame) in self.stages.all.iter().zip(&self.frames) {
            let chosen = frame
                .taken
                .adds
                .iter()
                .map(|&at| self.stages.adds[at as usize]);
            let spares = frame
                .taken
                .spares
                .iter()
                .map(|&at| self.stages.spares[at as usize]);
            let mut adds: Vec<BlindAdd> = chosen.chain(spares).collect();
            adds.order_by(|add| add.call);
            let mut from = frame.state.from;
            let standing = stage.returned_by_add.iter().chain(&stage.readers).copied();
            let standing = standing.map(|op| (timeline.calls[op as usize], op));
            for (call, op) in adds.iter().map(|add| (add.call, add.op)).chain(standing) {
                from = from.max(call);
                points.push(Point { place: from, op });
            }
        }
        points.extend(last.left(self.stages));
        timeline.in_order(&points)
    }
}

/// The result of trying a choice.
enum Next {
    State(LevelState),
    /// No choice was left, or the choice led to an impossible or dead state.
    Nothing,
}
