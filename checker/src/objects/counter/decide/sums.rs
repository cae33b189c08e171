//! Finds an order for a counter with any amounts, in one sweep over the calls and returns.
//!
//! Adds commute, so an add has to happen only when it returns, or when a *reading* needs it. A
//! reading is a read, or an add that returned its sum. The sweep keeps a [beam] of states, each
//! with the open operations that have happened. When the beam dies out, the sweep goes back, and
//! tries again with more *effort*: a wider beam, and more of the [spares], the adds of unknown
//! outcome.
//!
//! The search leaves out unlikely states, so it never refutes a history.

mod beam;
mod ranking;
mod spares;
mod subsets;
mod window;

use super::CounterOp;
use crate::decide::timeline::{Event, Timeline};
use crate::search::{Found, Limits, SearchAnswer, Work};
use crate::spec::verdict::Reason;
use beam::{Beam, BeamSearch, SumEffort};
use window::SumOp;

/// The sweep can go back to the start of each leg, which has so many events.
const LEG: usize = 16;

/// Looks for an order of well-formed operations. `None` if their sums could overflow 64 bits, or if
/// too many of them are open at once.
pub(super) fn search(initial: i128, ops: &[CounterOp], limits: Limits<'_>) -> Option<Found> {
    let timeline = Timeline::new(ops);
    let ops = SumOp::place_all(initial, ops, &timeline)?;
    let mut sweep = SumSweep {
        search: BeamSearch::new(&ops, &timeline.events, limits),
        efforts: vec![SumEffort::default(); timeline.events.len().div_ceil(LEG)],
        furthest: 0,
    };

    let answer = match sweep.run(timeline.events.len(), limits.steps / 2) {
        Ok(beam) => SearchAnswer::Order(sweep.search.order(&beam)),
        Err(reason) => SearchAnswer::GaveUp(reason),
    };
    let furthest = timeline.events[sweep.furthest..]
        .iter()
        .find_map(|event| match *event {
            Event::Return(op) => Some(op),
            Event::Call(_) => None,
        });
    Some(Found {
        answer,
        work: Work {
            steps: sweep.search.steps().min(limits.steps),
            stored: sweep.search.states() as u64,
        },
        furthest,
        states: sweep.search.states(),
    })
}

struct SumSweep<'a> {
    search: BeamSearch<'a>,
    /// The effort for each leg.
    efforts: Vec<SumEffort>,
    /// The first event that no beam has passed.
    furthest: usize,
}

impl SumSweep<'_> {
    /// Returns the beam after all `events`. Gives up early after `patience` steps without progress,
    /// since the history may have no order.
    fn run(&mut self, events: usize, patience: u64) -> Result<Beam, Reason> {
        let mut beam = Beam::start();
        let mut saved: Vec<Beam> = Vec::new();
        let mut last_progress = 0;
        while beam.place < events {
            if self.search.steps() - last_progress > patience {
                return Err(Reason::Steps);
            }

            let leg = beam.place / LEG;
            if leg == saved.len() {
                self.search.saved_bytes += beam.bytes();
                saved.push(beam.clone());
            }

            if !self.search.advance(&mut beam, self.efforts[leg])? {
                let first = self.raise_efforts(leg, beam.window.ops.len())?;
                for later in saved.drain(first + 1..) {
                    self.search.saved_bytes -= later.bytes();
                }
                beam.clone_from(&saved[first]);
            } else if beam.place > self.furthest {
                self.furthest = beam.place;
                last_progress = self.search.steps();
            }
        }
        Ok(beam)
    }

    /// Raises the efforts around the leg in which the beam has died with so many `open` operations.
    /// Returns the leg to go back to.
    fn raise_efforts(&mut self, failed: usize, open: usize) -> Result<usize, Reason> {
        if self.efforts[failed] == SumEffort::MOST {
            return Err(Reason::Steps);
        }
        let peak = self.efforts[failed].0 + 1;

        // The right state was most likely lost while the open operations ran. A wrong spare can go
        // unnoticed for much longer, so the distance soon doubles with each failure.
        let duration = 2 * open / LEG + 1;
        let first = failed.saturating_sub(duration * peak.max((1 << peak) / 8));

        // The effort also stays raised behind the failure, since a wrong repair soon fails again.
        let end = self.efforts.len().min(failed + duration * peak + 1);
        for (leg, effort) in self.efforts[..end].iter_mut().enumerate().skip(first) {
            let decline = if leg > failed {
                (leg - failed - 1) / duration
            } else {
                ((failed - leg) / duration / 2 + 1).ilog2() as usize
            };
            *effort = SumEffort(peak.saturating_sub(decline)).max(*effort);
        }
        Ok(first)
    }
}
