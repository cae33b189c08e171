//! A linearizability checker whose every verdict carries evidence.
//!
//! Concurrent processes called an object, and every call and answer was written down: a
//! [`History`](testimony_core::History). It is linearizable if one order of the operations
//! explains all answers, in which an operation that ended before another began comes before it
//! (Herlihy and Wing 1990). [`check`] finds such an order and hands it over as a [`Witness`],
//! which a small verifier has replayed in linear time; or it finds that there is none, and hands
//! over a small [`Counterexample`] with the contradiction in words; or it runs out of its
//! [`Budget`] and says so. There is no bool, and undecided is never green.
//!
//! # In a test of one's own
//!
//! Say what the object means by implementing [`Model`], record what your clients did, and check.
//! The crate has no clock, no I/O and no runtime, so it goes with threads, with loom, with turmoil
//! or madsim, or with a recording from elsewhere.
//!
//! ```
//! use testimony_checker::{Budget, Model, Verdict, check};
//! use testimony_history::History;
//!
//! /// A lottery that gives every ticket once, in order.
//! struct Tickets;
//!
//! impl Model for Tickets {
//!     type Input = ();
//!     type Output = u32;
//!     type State = u32;
//!
//!     fn init(&self) -> u32 {
//!         1
//!     }
//!
//!     fn step(&self, next: &u32, _draw: &(), seen: Option<&u32>) -> Option<u32> {
//!         seen.is_none_or(|seen| seen == next).then(|| next + 1)
//!     }
//! }
//!
//! // Two clients draw at the same time, and the second gets the first ticket: fine.
//! let mut history = History::builder();
//! let one = history.invoke(1, ());
//! let other = history.invoke(2, ());
//! history.complete(one, 2);
//! history.complete(other, 1);
//! let judgement = check(&Tickets, &history.finish(), &Budget::for_tests());
//! let Verdict::Linearizable(witness) = judgement.verdict else { panic!() };
//! assert_eq!(witness.partitions[0].order, [1, 0]);
//!
//! // One after the other, it is not.
//! let mut history = History::builder();
//! let one = history.invoke(1, ());
//! history.complete(one, 2);
//! let other = history.invoke(2, ());
//! history.complete(other, 1);
//! let judgement = check(&Tickets, &history.finish(), &Budget::for_tests());
//! let Verdict::Illegal(found) = judgement.verdict else { panic!() };
//! println!("{}", found.explanation.headline);
//! ```
//!
//! An operation whose outcome is unknown (its client timed out) stays open to the end: it may have
//! taken effect at any time after its call, or never. One that failed for certain counts as if it
//! had not been called.
//!
//! # What is promised
//!
//! The names that the manual and the examples use are promised: [`Model`], [`check`], [`Budget`],
//! [`Verdict`] with its evidence, and the bundled [`models`]. `testimony::checker` has them too.
//! All else is internal, and may change in any release:
//!
//! - [`check_recorded`]: the bundled models, for recorded histories.
//! - The general search, good for any model: windowed, depth-first, with an exact memory of dead
//!   configurations. What it prunes, and why nothing is lost, is said where it is done.
//! - What is known of the bundled models beyond their steps, to make searches short or superfluous.
//! - [`examination`]: how stale the answers of an illegal history were, and which weaker promises
//!   still hold: sequential consistency, session guarantees, Δ-atomicity.
//! - [`promises`]: verdicts for systems that promise less, such as causal consistency or leases.
//! - [`beginning`]: the same verdicts where it was not recorded what objects started as.
//! - [`Stream`]: the same verdicts while the history is still being written.
//! - [`transactions`]: isolation levels, from read uncommitted to strict serializable.
//! - [`own`]: models that are only known at run time, such as a program in another language.
//! - [`oracle`]: brute force for a dozen operations, which shares nothing with the search.

mod consistency;
mod decide;
mod entry;
pub mod examination;
mod explain;
mod objects;
mod online;
mod parallel;
pub mod promises;
mod search;
mod shrink;
#[cfg(test)]
#[path = "../tests/claims/simulated/mod.rs"]
#[expect(
    dead_code,
    reason = "the tests of the search need a part of the simulation"
)]
mod simulated;
mod sorting;
mod spec;
pub mod transactions;

// Only the benchmark calls this crate, but Cargo has no optional dev-dependencies.
#[cfg(feature = "porcupine")]
use porcupine_rs as _;

pub use entry::columns::decide_compact;
pub use entry::{Decision, check, check_recorded, decide, decide_recorded, verify_recorded};
pub use entry::{beginning, oracle, own, trace};
pub use online::{Stream, StreamLimits, StreamSize, StreamVerdict, Ticket, Tickets, Violation};
pub use shrink::Preface;
pub use shrink::reductions::{ELIDED, GIVEN, JOINED, LATEST, OVERWRITES, SUMMED_UP};
pub use spec::budget::Budget;
pub use spec::explanation::{Accusation, CycleEdge, Explanation, NAMED, Why};
pub use spec::model::Model;
pub use spec::verdict::{
    Algorithm, ConfirmedBy, Counterexample, Difficulty, Exhausted, Judgement, Note,
    PartitionWitness, Reason, Standing, Verdict, Witness,
};
pub use spec::witness::WitnessError;

/// The bundled models. Each is one object; [`Keyed`](models::keyed::Keyed) makes a map of objects
/// of it.
pub mod models {
    pub use crate::objects::counter::model as counter;
    pub use crate::objects::log::model as log;
    pub use crate::objects::mutex::model as mutex;
    pub use crate::objects::queue::model as queue;
    pub use crate::objects::register::model as cell;
    pub use crate::objects::set::model as set;
    pub use crate::spec::keyed;
}
