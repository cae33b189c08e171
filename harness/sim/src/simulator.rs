//! Chooses the protocol that the simulated nodes run.

use testimony_consensus::Replica;
use testimony_consensus::bug::Bug;
use testimony_consensus::machine::store::Store;
use testimony_consensus::protocols::{self, Task};
use testimony_consensus::replica::Servable;
use testimony_engine::RunSpec;

use crate::cores::watch::RunWatcher;
use crate::cores::{Cores, TypedCores};
use crate::finding::standstill::{Breakpoint, Standstill};
use crate::finding::{SimError, SimOptions, SimRun};
use crate::world::World;

/// The simulator with a protocol. It hides the protocol's types, so that a hunt and a shrinker are
/// compiled once for all protocols.
#[derive(Clone, Copy, Debug)]
pub struct Simulator {
    run: fn(Simulation<'_>) -> Result<SimRun, SimError>,
    watcher: Option<&'static dyn RunWatcher>,
}

impl Simulator {
    /// Runs the bundled protocol that each plan names.
    pub const BUNDLED: Simulator = Simulator {
        run: run_bundled,
        watcher: None,
    };

    /// The target of a plan whose protocol exists only in a user's test.
    pub const OWN_TARGET: &str = "replica";

    /// Runs this protocol, whichever target a plan names.
    pub fn of<R: Replica<Machine = Store>>() -> Self {
        Simulator {
            run: |simulation| run_replica::<R>(simulation, false),
            watcher: None,
        }
    }

    /// The same simulator, which shows each of its runs to the watcher.
    #[must_use]
    pub fn watched_by(self, watcher: &'static dyn RunWatcher) -> Self {
        Simulator {
            watcher: Some(watcher),
            ..self
        }
    }

    /// Carries a plan out in virtual time.
    ///
    /// # Errors
    /// If there is no such protocol or bug, a node refuses its settings, or none ever leads.
    pub fn run(self, plan: &RunSpec, options: SimOptions) -> Result<SimRun, SimError> {
        (self.run)(Simulation {
            plan,
            options,
            watcher: self.watcher,
        })
    }
}

/// Runs the bundled protocol that a plan names up to a breakpoint. `None` if the run ends first.
///
/// # Errors
/// As [`Simulator::run`].
pub fn run_to(breakpoint: Breakpoint, plan: &RunSpec) -> Result<Option<Standstill>, SimError> {
    let cores = protocols::with(&plan.target, Inspected(plan));
    let cores = cores.ok_or_else(|| SimError::UnknownTarget(plan.target.clone()))?;
    let bug = plan.bug.as_deref().map(bug).transpose()?;
    World::new(plan, &*cores, bug, SimOptions::default())?.run_to(breakpoint)
}

/// Makes cores that show their disks.
struct Inspected<'a>(&'a RunSpec);

impl Task for Inspected<'_> {
    type Outcome = Box<dyn Cores>;

    fn carry_out<R: Servable>(self) -> Self::Outcome {
        let cores = TypedCores::<R>::new(self.0.nodes, self.0.keys().sim.audit);
        Box::new(cores.showing_disks(|disk| serde_json::to_string(disk).ok()))
    }
}

fn run_bundled(simulation: Simulation<'_>) -> Result<SimRun, SimError> {
    let target = &simulation.plan.target;
    let simulated = protocols::with(target, simulation);
    simulated.unwrap_or_else(|| Err(SimError::UnknownTarget(target.clone())))
}

/// A run of whichever protocol it is.
#[derive(Clone, Copy)]
struct Simulation<'a> {
    plan: &'a RunSpec,
    options: SimOptions,
    watcher: Option<&'a dyn RunWatcher>,
}

impl Task for Simulation<'_> {
    type Outcome = Result<SimRun, SimError>;

    fn carry_out<R: Servable>(self) -> Self::Outcome {
        run_replica::<R>(self, protocols::catches_up(&self.plan.target))
    }
}

fn run_replica<R: Replica<Machine = Store>>(
    simulation: Simulation<'_>,
    catches_up: bool,
) -> Result<SimRun, SimError> {
    let plan = simulation.plan;
    let before_call = simulation.watcher.map(|watcher| watcher.watch(plan));
    let cores = TypedCores::<R>::new(plan.nodes, plan.keys().sim.audit);
    let cores = cores.announcing_calls(before_call);
    perform(plan, &cores, simulation.options, catches_up)
}

fn perform(
    plan: &RunSpec,
    cores: &dyn Cores,
    options: SimOptions,
    catches_up: bool,
) -> Result<SimRun, SimError> {
    let bug = plan.bug.as_deref().map(bug).transpose()?;
    World::new(plan, cores, bug, options)?.perform(catches_up)
}

/// An unknown bug would be planted nowhere, and the run would pass.
fn bug(name: &str) -> Result<Bug, SimError> {
    Bug::from_name(name).ok_or_else(|| SimError::UnknownBug(name.to_owned()))
}
