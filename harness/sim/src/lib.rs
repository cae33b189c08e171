//! The simulated lab: one thread, one seed, virtual time.
//!
//! It runs the protocol cores of `testimony-consensus`, the same code that the real servers run,
//! with a simulated network, simulated disks and clocks and clients, driven by the same conductor
//! as a run of processes. Time runs to the next event. Nothing in here reads a clock, sleeps, or
//! depends on the order of a hash map: the same plan gives the same bytes on every machine.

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

use testimony_consensus::Replica;
use testimony_consensus::machine::store::Store;
use testimony_engine::Plan;

#[cfg(feature = "async")]
pub use asynchronous::{Async, AsyncNode, AuditedAsync, Host, StartResult};
#[doc(hidden)]
pub use cores::ambient::{Clock, acting_node, follow_run, random_word, read_clock};
pub use cores::panics::keep_panics_quiet;
#[doc(hidden)]
pub use cores::panics::with_panics_printed;
#[doc(hidden)]
pub use cores::watch::{Activity, NodeActivity, Observer, RunWatcher, line_start};
pub use finding::standstill::{Breakpoint, Standstill, StoppedReplica};
pub use finding::{
    Costs, Finding, Latency, MessageTraffic, MessageTraffic as Traffic, SimError, SimOptions,
    SimRun, Simulated,
};
pub use translation::own::{Completed, Operation};
#[doc(hidden)]
pub use translation::own::{OwnOperations, decode_call, decode_response};
// The Maelstrom lab carries its messages through the same network.
#[doc(hidden)]
pub use network::{Passage, SimNetwork};
pub use simulator::{Simulator, run_to};

/// Carries a plan out in virtual time. Never sleeps.
///
/// # Errors
/// If the plan's target cannot be simulated, or a node cannot start with the plan's settings.
pub fn simulate(plan: &Plan, options: SimOptions) -> Result<Simulated, SimError> {
    run(plan, options).map(|run| run.simulated)
}

/// Like [`simulate`], but also returns the run's findings, the log of its triggers and further
/// details.
///
/// # Errors
/// As [`simulate`].
pub fn run(plan: &Plan, options: SimOptions) -> Result<SimRun, SimError> {
    Simulator::BUNDLED.run(plan, options)
}

/// As [`simulate`], with nodes of a protocol of one's own; `examples/own-protocol` is one. The
/// plan's target is only a name here. The nodes replicate a [`Store`], for its operations are what
/// workloads are made of.
///
/// # Errors
/// If the plan plants a bug that is none of the bundled ones, a node cannot start with the plan's
/// settings, or none leads within 30 s of virtual time. A mistake of one's own is planted by a mode
/// or a setting.
pub fn simulate_replica<R: Replica<Machine = Store>>(
    plan: &Plan,
    options: SimOptions,
) -> Result<Simulated, SimError> {
    Simulator::of::<R>()
        .run(plan, options)
        .map(|run| run.simulated)
}
