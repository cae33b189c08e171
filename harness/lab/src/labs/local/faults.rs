//! Chooses the injection for each action on local processes.

mod admin;
mod clocks;
mod damage;
mod disks;
mod power;
mod processes;
mod starvation;

use std::collections::BTreeSet;
use std::sync::Arc;

use testimony_engine::{Action, NodeName};

use super::cluster::LocalCluster;
use crate::lab::injection::{Prepared, UNSUPPORTED};
use crate::link::LinkFault;
use crate::namespaces::clocks::Skew;
use admin::Removal;
use clocks::ClockSkew;
use damage::DamagedData;
use disks::{BrokenDisk, DiskError, SlowDisk};
pub(super) use power::Power;
use power::PowerLoss;
use processes::{GracefulStop, Kill, NodeGroup, Pause, Upgrade};
use starvation::Starvation;

/// Builds the fault that carries out `action` on local processes, or refuses an action that this
/// lab does not support.
///
/// The match is exhaustive, so a new action does not compile until it is handled or refused here.
pub(super) fn prepare(
    local: &Arc<LocalCluster>,
    power: &Arc<Power>,
    id: u64,
    action: &Action,
) -> Result<Prepared, String> {
    let network = Arc::clone(&local.network);
    let links = LinkFault::of(action);
    let local = Arc::clone(local);
    let group = |nodes: BTreeSet<NodeName>| NodeGroup::new(Arc::clone(&local), nodes);
    let broken = |nodes, error| Prepared::lasting(BrokenDisk::new(group(nodes), error));

    Ok(match action.clone() {
        Action::Cut { .. } => network.cut(links),
        Action::Slow { .. }
        | Action::Throttle { .. }
        | Action::Lossy { .. }
        | Action::Corrupt { .. } => network.shape(links),
        Action::Reset { .. } => network.reset(links),

        Action::Kill { nodes } => Prepared::lasting(Kill(group(nodes))),
        Action::Upgrade { nodes } => Prepared::lasting(Upgrade(group(nodes))),
        Action::Stop { nodes } => Prepared::lasting(GracefulStop(group(nodes))),
        Action::Pause { nodes } => Prepared::lasting(Pause(group(nodes))),
        Action::Starve { nodes, percent } => {
            Prepared::lasting(Starvation::new(group(nodes), percent))
        }

        Action::Remove { node } => Prepared::lasting(Removal { local, node }),
        Action::Transfer { to } => Prepared::instant(admin::transfer(local, to)),
        Action::Snapshot { node } => Prepared::instant(admin::snapshot(local, node)),

        Action::Skew {
            nodes,
            jump_ms,
            drift_ppm,
        } => Prepared::lasting(ClockSkew {
            group: group(nodes),
            skew: Skew::from_now(jump_ms, drift_ppm),
        }),

        Action::SlowDisk { nodes, delay } => Prepared::lasting(SlowDisk {
            group: group(nodes),
            delay,
        }),
        Action::FailDisk { nodes } => broken(nodes, DiskError::Failing),
        Action::FailCall { nodes } => broken(nodes, DiskError::FailingOnce),
        Action::FillDisk { nodes } => broken(nodes, DiskError::Full),
        Action::LockDisk { nodes } => broken(nodes, DiskError::ReadOnly),
        Action::PowerLoss {
            nodes,
            written_back,
        } => Prepared::lasting(PowerLoss {
            power: Arc::clone(power),
            id,
            nodes,
            written_back,
        }),
        Action::Damage { node, how } => Prepared::lasting(DamagedData::new(local, id, node, how)),

        Action::Wipe { .. }
        | Action::Replace { .. }
        | Action::Lie { .. }
        | Action::Ambush { .. }
        | Action::Command { .. }
        | Action::Once { .. } => return Err(UNSUPPORTED.to_owned()),
    })
}

#[cfg(test)]
mod tests;
