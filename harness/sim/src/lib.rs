//! The simulated lab: one thread, one seed, virtual time.
//!
//! It runs the protocol cores of `testimony-consensus`, the same code that the real servers run,
//! with a simulated network, simulated disks and clocks and clients, driven by the same conductor
//! as a run of processes. Time runs to the next event. Nothing in here knows the hour, sleeps, or
//! depends on the order of a hash map: the same plan gives the same bytes on every machine.

mod agenda;
mod client;
mod cores;
mod delay;
mod finding;
mod interrupted;
mod network;
mod node;
mod recording;
mod translation;
mod world;

use testimony_consensus::Replica;
use testimony_consensus::bug::Bug;
use testimony_consensus::machine::store::Store;
use testimony_consensus::protocols::{self, Task};
use testimony_consensus::replica::Servable;
use testimony_engine::{Plan, RunSpec};

use cores::{Cores, TypedCores};
pub use finding::{
    Costs, Finding, Latency, MessageTraffic, MessageTraffic as Traffic, SimError, SimOptions,
    SimRun, Simulated,
};
// The Maelstrom lab carries its messages through the same network.
#[doc(hidden)]
pub use network::{Passage, SimNetwork};
use world::World;

/// Carries a plan out in virtual time. Never sleeps.
///
/// # Errors
/// If nothing of that name can be simulated, or a node cannot start with the plan's settings.
pub fn simulate(plan: &Plan, options: SimOptions) -> Result<Simulated, SimError> {
    run(plan, options).map(|run| run.simulated)
}

/// As [`simulate`], with all that later releases know about a run.
///
/// # Errors
/// As [`simulate`].
pub fn run(plan: &Plan, options: SimOptions) -> Result<SimRun, SimError> {
    let simulated = protocols::with(&plan.target, Simulation { plan, options });
    simulated.unwrap_or_else(|| Err(SimError::UnknownTarget(plan.target.clone())))
}

/// A run of whichever protocol it is.
struct Simulation<'a> {
    plan: &'a Plan,
    options: SimOptions,
}

impl Task for Simulation<'_> {
    type Outcome = Result<SimRun, SimError>;

    fn carry_out<R: Servable>(self) -> Self::Outcome {
        run_replica::<R>(self.plan, self.options)
    }
}

/// As [`simulate`], with nodes of a protocol of one's own; `examples/own-protocol` is one. The
/// plan's target is only a name here. The nodes replicate a [`Store`], for its operations are what
/// workloads are made of.
///
/// # Errors
/// If the plan plants a bug that is none of [`Bug`]'s, a node cannot start with the plan's
/// settings, or none leads within 30 s of virtual time. A mistake of one's own is planted by a mode
/// or a setting.
pub fn simulate_replica<R: Replica<Machine = Store>>(
    plan: &Plan,
    options: SimOptions,
) -> Result<Simulated, SimError> {
    run_replica::<R>(plan, options).map(|run| run.simulated)
}

fn run_replica<R: Replica<Machine = Store>>(
    plan: &Plan,
    options: SimOptions,
) -> Result<SimRun, SimError> {
    let audits = RunSpec::of(plan).keys().sim.audit;
    perform(plan, &TypedCores::<R>::new(plan.nodes, audits), options)
}

fn perform(plan: &Plan, cores: &dyn Cores, options: SimOptions) -> Result<SimRun, SimError> {
    let bug = plan.bug.as_deref().map(bug).transpose()?;
    World::new(plan, cores, bug, options)?.perform()
}

/// An unknown bug would be planted nowhere, and the run would pass.
fn bug(name: &str) -> Result<Bug, SimError> {
    Bug::from_name(name).ok_or_else(|| SimError::UnknownBug(name.to_owned()))
}
