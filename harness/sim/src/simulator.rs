//! Chooses the protocol that the simulated nodes run.

use testimony_consensus::Replica;
use testimony_consensus::audit::Guarantees;
use testimony_consensus::bug::Bug;
use testimony_consensus::machine::store::Store;
use testimony_consensus::protocols::{self, Task};
use testimony_consensus::replica::Servable;
use testimony_engine::Plan;

use crate::cores::typed::TypedCores;
use crate::cores::watch::{Observer, RunWatcher};
use crate::cores::{Cores, ambient};
use crate::finding::standstill::{Breakpoint, Standstill};
use crate::finding::{SimError, SimOptions, SimRun};
use crate::translation::own::OwnOperations;
use crate::translation::vocabulary::Vocabulary;
use crate::world::{OWN_TARGET, World, first_setup};

/// The simulator with a protocol. It hides the protocol's types, so that a hunt and a shrinker are
/// compiled once for all protocols.
#[derive(Clone, Copy, Debug)]
pub struct Simulator {
    run: fn(Simulation<'_>) -> Result<SimRun, SimError>,
    guarantees: fn(&Plan) -> Guarantees,
    watcher: Option<&'static dyn RunWatcher>,
    is_interrupted: fn() -> bool,
}

impl Simulator {
    /// Runs the bundled protocol that each plan names.
    pub const BUNDLED: Simulator = Simulator {
        run: run_bundled,
        guarantees: |plan| {
            protocols::guarantees(&plan.target, &first_setup(plan)).unwrap_or_default()
        },
        watcher: None,
        is_interrupted: || false,
    };

    /// The target of a plan whose protocol exists only in a user's test.
    pub const OWN_TARGET: &str = OWN_TARGET;

    /// Runs this protocol, whichever target a plan names.
    pub fn of<R: Replica<Machine = Store>>() -> Self {
        Simulator {
            run: |simulation| run_replica::<R>(simulation, Vocabulary::OF_STORE),
            guarantees: |plan| Guarantees::declared_by::<R>(&first_setup(plan)),
            watcher: None,
            is_interrupted: || false,
        }
    }

    /// Runs this protocol with operations of the user's own, whichever workload a plan names.
    pub fn with_operations<R: Replica, O: OwnOperations<Machine = R::Machine>>() -> Self {
        Simulator {
            run: |simulation| run_replica::<R>(simulation, Vocabulary::of_own::<O>()),
            guarantees: |plan| Guarantees::declared_by::<R>(&first_setup(plan)),
            watcher: None,
            is_interrupted: || false,
        }
    }

    /// What the protocol promises under the mode and the settings of a plan.
    pub fn guarantees(self, plan: &Plan) -> Guarantees {
        (self.guarantees)(plan)
    }

    /// Runs a plan only to show it to the observer, and discards the result.
    pub fn observe(self, plan: &Plan, observer: Observer) {
        // Ignore an error, since the observer has already seen all that led to it.
        let _ = (self.run)(Simulation {
            plan,
            options: SimOptions::default(),
            observer: Some(observer),
            is_interrupted: self.is_interrupted,
        });
    }

    /// The same simulator, which shows each of its runs to the watcher.
    #[must_use]
    pub fn watched_by(self, watcher: &'static dyn RunWatcher) -> Self {
        Simulator {
            watcher: Some(watcher),
            ..self
        }
    }

    /// The same simulator, whose runs heal their faults and end once `is_interrupted` says so.
    #[must_use]
    pub fn interrupted_by(self, is_interrupted: fn() -> bool) -> Self {
        Simulator {
            is_interrupted,
            ..self
        }
    }

    /// Carries a plan out in virtual time.
    ///
    /// # Errors
    /// If there is no such protocol or bug, a node refuses its settings, or none ever leads.
    pub fn run(self, plan: &Plan, options: SimOptions) -> Result<SimRun, SimError> {
        let run = |observer| {
            (self.run)(Simulation {
                plan,
                options,
                observer,
                is_interrupted: self.is_interrupted,
            })
        };
        match self.watcher {
            Some(watcher) => watcher.watch(plan, &|observer| run(Some(observer))),
            None => run(None),
        }
    }
}

/// Runs the bundled protocol that a plan names up to a breakpoint. `None` if the run ends first.
///
/// # Errors
/// As [`Simulator::run`].
pub fn run_to(breakpoint: Breakpoint, plan: &Plan) -> Result<Option<Standstill>, SimError> {
    let cores = protocols::with(&plan.target, Inspected(plan));
    let cores = cores.ok_or_else(|| SimError::UnknownTarget(plan.target.clone()))?;
    let bug = plan.bug.as_deref().map(bug).transpose()?;
    World::new(plan, &*cores, bug, SimOptions::default())?.run_to(breakpoint)
}

/// Builds a bundled protocol's nodes so that their disks can be printed at a breakpoint.
struct Inspected<'a>(&'a Plan);

impl Task for Inspected<'_> {
    type Outcome = Box<dyn Cores>;

    fn carry_out<R: Servable>(self) -> Self::Outcome {
        let mut cores = TypedCores::<R>::new(self.0, Vocabulary::OF_STORE);
        cores.show_disk = |disk| serde_json::to_string(disk).ok();
        Box::new(cores)
    }
}

fn run_bundled(simulation: Simulation<'_>) -> Result<SimRun, SimError> {
    let target = &simulation.plan.target;
    let simulated = protocols::with(target, simulation);
    simulated.unwrap_or_else(|| Err(SimError::UnknownTarget(target.clone())))
}

/// The inputs of a simulated run, independent of the protocol's type.
struct Simulation<'a> {
    plan: &'a Plan,
    options: SimOptions,
    observer: Option<Observer>,
    is_interrupted: fn() -> bool,
}

impl Task for Simulation<'_> {
    type Outcome = Result<SimRun, SimError>;

    fn carry_out<R: Servable>(self) -> Self::Outcome {
        run_replica::<R>(self, Vocabulary::OF_STORE)
    }
}

fn run_replica<R: Replica>(
    simulation: Simulation<'_>,
    vocabulary: Vocabulary<R::Machine>,
) -> Result<SimRun, SimError> {
    let plan = simulation.plan;
    let mut cores = TypedCores::<R>::new(plan, vocabulary);
    cores.observer = simulation.observer;
    let run = perform(plan, &cores, simulation.options, simulation.is_interrupted);
    drop(cores);
    ambient::leave_node();
    run
}

fn perform(
    plan: &Plan,
    cores: &dyn Cores,
    options: SimOptions,
    is_interrupted: fn() -> bool,
) -> Result<SimRun, SimError> {
    let bug = plan.bug.as_deref().map(bug).transpose()?;
    let mut world = World::new(plan, cores, bug, options)?;
    world.is_interrupted = is_interrupted;
    world.perform()
}

/// The bug of this name. An unknown name is an error, since the run would pass with no bug planted.
fn bug(name: &str) -> Result<Bug, SimError> {
    Bug::from_name(name).ok_or_else(|| SimError::UnknownBug(name.to_owned()))
}
