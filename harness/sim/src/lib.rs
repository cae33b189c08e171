//! The simulated lab: one thread, one seed, virtual time.
//!
//! It runs the protocol cores of `testimony-consensus`, the same code that the real servers run,
//! with a simulated network, simulated disks and clocks and clients, driven by the same conductor
//! as a run of processes. Time runs to the next event. Nothing in here reads a clock, sleeps, or
//! depends on the order of a hash map: the same plan gives the same bytes on every machine.
//!
//! This crate is internal, and may change in any release. Users get what they need of it from
//! `testimony::protocol` and `testimony::audit`.

#[cfg(feature = "async")]
mod asynchronous;
mod client;
mod cores;
mod delay;
mod finding;
mod interrupted;
mod liveness;
mod network;
mod node;
mod recording;
mod simulator;
mod translation;
mod world;

use testimony_engine::Plan;

#[cfg(feature = "async")]
pub use asynchronous::{Async, AsyncNode, AuditedAsync, Host, StartResult};
pub use cores::ambient::{Clock, acting_node, follow_run, random_word, read_clock};
pub use cores::panics::{keep_panics_quiet, with_panics_printed};
pub use cores::watch::{Activity, NodeActivity, Observer, RunWatcher, line_start};
pub use finding::standstill::{Breakpoint, Standstill, StoppedReplica};
pub use finding::{Costs, Finding, Latency, MessageTraffic, SimError, SimOptions, SimRun};
pub use translation::own::{Completed, Operation, OwnOperations, decode_call, decode_response};
// The Maelstrom lab carries its messages through the same network.
pub use network::{Passage, SimNetwork};
pub use simulator::{Simulator, run_to};

/// Carries a plan out in virtual time. Never sleeps.
///
/// # Errors
/// If the plan's target cannot be simulated, or a node cannot start with the plan's settings.
pub fn simulate(plan: &Plan, options: SimOptions) -> Result<SimRun, SimError> {
    Simulator::BUNDLED.run(plan, options)
}
