//! Finds a protocol by its name, for code that runs any of them.

use crate::machine::store::Store;
use crate::paxos::{MultiPaxos, Paxos, PaxosRegister};
use crate::raft::Raft;
use crate::replica::guarantees::Guarantees;
use crate::replica::node_id::NodeId;
use crate::replica::{Servable, Setup, StartError};
use crate::simple::broadcast::Broadcast;
use crate::simple::primary_backup::PrimaryBackup;
use crate::simple::quorum::Quorum;
use crate::simple::single::Single;
use crate::simple::timestamp::Timestamp;
use crate::simple::two_phase_commit::TwoPhaseCommit;
#[cfg(feature = "tikv-raft")]
use crate::tikv_raft::TikvRaft;

/// A task that is generic over the protocol.
pub trait Task {
    /// The task's result.
    type Outcome;

    /// Carries out the task with the protocol `R`.
    fn carry_out<R: Servable>(self) -> Self::Outcome;
}

/// Carries out `task` with the protocol called `name`, which replicates a map. Returns `None` if
/// there is no such protocol.
pub fn with<T: Task>(name: &str, task: T) -> Option<T::Outcome> {
    Some(match name {
        "raft" => task.carry_out::<Raft<Store>>(),
        "single" => task.carry_out::<Single<Store>>(),
        "broadcast" => task.carry_out::<Broadcast<Store>>(),
        "timestamp" => task.carry_out::<Timestamp>(),
        "primary-backup" => task.carry_out::<PrimaryBackup<Store>>(),
        "quorum" => task.carry_out::<Quorum>(),
        "two-phase-commit" => task.carry_out::<TwoPhaseCommit<Store>>(),
        "paxos-register" => task.carry_out::<PaxosRegister>(),
        "paxos" => task.carry_out::<Paxos<Store>>(),
        "multi-paxos" => task.carry_out::<MultiPaxos<Store>>(),
        #[cfg(feature = "tikv-raft")]
        "tikv-raft" => task.carry_out::<TikvRaft<Store>>(),
        _ => return None,
    })
}

/// Starts a node of the protocol of that name with nothing on its disk, to see whether it takes its
/// settings, and says whether it has sessions. `None` if there is no such protocol.
pub fn try_start(name: &str, setup: &Setup) -> Option<Result<bool, StartError>> {
    with(name, Trial(setup))
}

/// What the protocol of that name promises under a setup. `None` if there is no such protocol.
pub fn guarantees(name: &str, setup: &Setup) -> Option<Guarantees> {
    with(name, Declared(setup))
}

/// Whether the protocol of that name declares that its replicas become equal without any further
/// call.
pub fn catches_up(name: &str) -> bool {
    let declared = guarantees(name, &Setup::new(NodeId(1), [NodeId(1)].into()));
    declared.is_some_and(|declared| declared.catching_up() == Some(true))
}

struct Declared<'a>(&'a Setup);

impl Task for Declared<'_> {
    type Outcome = Guarantees;

    fn carry_out<R: Servable>(self) -> Guarantees {
        Guarantees::declared_by::<R>(self.0)
    }
}

struct Trial<'a>(&'a Setup);

impl Task for Trial<'_> {
    type Outcome = Result<bool, StartError>;

    fn carry_out<R: Servable>(self) -> Self::Outcome {
        R::start(self.0, &R::Disk::default()).map(|_| R::SESSIONS)
    }
}
