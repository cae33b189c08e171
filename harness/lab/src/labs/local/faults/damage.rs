//! Damaged data: a node is killed, its folder is damaged, and it is restarted on what is left.
//!
//! A node that notices the damage may refuse to run. The lab then takes back the damage, so that
//! the run can go on. It never restores an older copy of the folder: the node may have made
//! promises since, and a correct system could be accused of breaking them.

mod files;
pub(super) mod wipe;

use std::io;
use std::sync::Arc;

use testimony_engine::finding::Occasion;
use testimony_engine::{BoxFuture, Chance, Damage, NodeName};
use tokio::task::spawn_blocking;

use crate::lab::injection::Injection;
use crate::lab::verification::{Seen, prefix_error};
use crate::labs::local::cluster::LocalCluster;
use crate::labs::local::nodes::Handling;
use files::Change;

pub(super) struct DamagedData {
    local: Arc<LocalCluster>,
    node: NodeName,
    how: Damage,
    chance: Chance,
    /// The change to the damaged file, kept for an undo until the heal has restarted the node.
    change: Option<Change>,
}

impl Injection for DamagedData {
    /// Verified when the node is gone and its folder reads back as damaged.
    fn inject(&mut self) -> BoxFuture<'_, Seen> {
        Box::pin(async {
            let local = Arc::clone(&self.local);
            let node = self.node.clone();
            local.kill(&node).await?;
            local.nodes.mark_damaged(&node);
            // The blocking task goes on if the injection times out, so it holds the node's lock,
            // which the heal waits for.
            let node_lock = local.lock_node(&node).await;
            let how = self.how;
            let mut chance = self.chance.clone();
            let work = spawn_blocking(move || {
                let _node_lock = node_lock;
                damage(&local, &node, how, &mut chance)
            });
            let done = work.await.map_err(prefix_error(&self.node))?;
            let (note, change) = done.map_err(prefix_error(&self.node))?;
            self.change = change;
            Ok(Some(note))
        })
    }

    /// Restarts the node on its damaged data. If it exits, tries to undo the damage and restarts it
    /// again. Returns a note on what happened.
    fn heal(&mut self) -> BoxFuture<'_, Seen> {
        Box::pin(async {
            let cluster = &*self.local;
            let node = &self.node;

            // Wait for the lock, since an injection that timed out may still be doing its damage.
            drop(cluster.lock_node(node).await);

            let mut exit_note = None;
            if let Some(damage) = &self.change {
                exit_note = start_or_undo_damage(cluster, node, damage).await?;
                self.change = None;
            }

            // This starts the node only if it is not running yet.
            cluster.restart(node).await?;
            Ok(Some(match cluster.nodes.exit(node) {
                Some(exit) => format!("{node} refuses to run ({exit}) and stays down"),
                None => exit_note.unwrap_or_else(|| format!("{node} started on the damaged data")),
            }))
        })
    }
}

/// Starts a node on damaged data. If it exits, tries to undo the damage and returns a note on that.
async fn start_or_undo_damage(cluster: &LocalCluster, node: &NodeName, damage: &Change) -> Seen {
    let LocalCluster {
        nodes, equipment, ..
    } = cluster;

    // A node may refuse damaged data, so an exit at this start belongs to the fault.
    nodes.set_handling(node, Handling::Fault(Occasion::DamagedData));
    cluster.restart(node).await?;

    let mut exit_note = None;
    if let Some(exit) = nodes.exit(node) {
        nodes.kill_now(node);
        let is_repaired = damage.undo().map_err(prefix_error(node))?;
        exit_note = Some(if is_repaired {
            format!("{node} refused the damaged data ({exit}); it was repaired")
        } else {
            format!("{node} changed the damaged data and ended ({exit})")
        });
        equipment
            .mark_all_synced(node)
            .map_err(prefix_error(node))?;
    }
    nodes.set_handling(node, Handling::None);
    Ok(exit_note)
}

impl DamagedData {
    pub(super) fn new(local: Arc<LocalCluster>, id: u64, node: NodeName, how: Damage) -> Self {
        DamagedData {
            chance: Chance::new(local.seed, &format!("damage {id}")),
            local,
            node,
            how,
            change: None,
        }
    }
}

/// Damages the folder of a node that is down, and says what it did. Blocks.
fn damage(
    local: &LocalCluster,
    node: &NodeName,
    how: Damage,
    chance: &mut Chance,
) -> io::Result<(String, Option<Change>)> {
    let (folder, configuration) = local.nodes.data(node)?;
    let stored = files::stored(folder, &configuration)?;
    let (what, change) = match how {
        Damage::DeleteData => {
            files::empty(folder)?;
            local.nodes.prepare_again(node);
            (format!("deleted {} files with data", stored.len()), None)
        }
        Damage::TruncateFile | Damage::FlipBit => {
            let file = &stored[chance.index(stored.len())];
            let (what, change) = match how {
                Damage::FlipBit => files::flip(file, chance)?,
                _ => files::truncate(file, chance)?,
            };
            let name = file.path.strip_prefix(folder).unwrap_or(&file.path);
            (format!("{what} of {}", name.display()), Some(change))
        }
    };
    // Count the damage as synced, so that a later power loss does not undo it.
    local.equipment.mark_all_synced(node)?;
    Ok((what, change))
}
