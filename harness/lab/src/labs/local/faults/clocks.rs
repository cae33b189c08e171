//! Faults of clocks: they jump and drift in every process of a node, also after its restart.

use std::time::Duration;

use testimony_box::inside;
use testimony_engine::{BoxFuture, NodeName};
use tokio::time::{Instant, sleep};

use super::processes::NodeGroup;
use crate::lab::injection::Injection;
use crate::lab::verification::{Seen, all, prefix_error};
use crate::labs::local::cluster::LocalCluster;
use crate::namespaces::clocks::{self, Skew};
use crate::os::process::has_become_its_program;

/// How long to retry a clock skew, which fails while the node's program is still starting.
const STARTUP_TIMEOUT: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(5);

pub(super) struct ClockSkew {
    pub(super) group: NodeGroup,
    pub(super) skew: Skew,
}

impl Injection for ClockSkew {
    /// Verified when the clock functions of every process read back as changed.
    fn inject(&mut self) -> BoxFuture<'_, Seen> {
        let NodeGroup { local, nodes } = &self.group;
        let skew = &self.skew;
        Box::pin(async move {
            let skewed = nodes.iter().map(|node| (node.clone(), *skew));
            local.skews().extend(skewed);
            all(nodes, |node| async move {
                while !local.nodes.is_running(node) {
                    sleep(POLL_INTERVAL).await;
                }
                local.apply_skew(node).await
            })
            .await?;
            let processes = nodes.iter().flat_map(|node| local.nodes.processes(node));
            let whose = match processes.count() {
                1 => "one process and its children".to_owned(),
                count => format!("{count} processes and their children"),
            };
            Ok(Some(format!("the clocks of {whose} were changed")))
        })
    }

    /// Verified when the clock functions are as before. A node that is down starts with true time.
    fn heal(&mut self) -> BoxFuture<'_, Seen> {
        let NodeGroup { local, nodes } = &self.group;
        local.skews().retain(|node, _| !nodes.contains(node));
        Box::pin(all(nodes, move |node| async move {
            let _node_lock = local.lock_node(node).await;
            for process in local.nodes.processes(node) {
                if let Err(error) = change(process, None).await
                    && local.nodes.processes(node).contains(&process)
                {
                    return Err(prefix_error(node)(error));
                }
            }
            Ok(())
        }))
    }
}

impl LocalCluster {
    /// Gives the node's processes the skew that an injection wants for it, if any.
    pub(super) async fn apply_skew(&self, node: &NodeName) -> Result<(), String> {
        let Some(skew) = self.skews().get(node).copied() else {
            return Ok(());
        };
        let deadline = Instant::now() + STARTUP_TIMEOUT;
        for process in self.nodes.processes(node) {
            while let Err(error) = self.skew_one(node, process, skew).await {
                if Instant::now() > deadline {
                    return Err(prefix_error(node)(error));
                }
                sleep(POLL_INTERVAL).await;
            }
        }
        Ok(())
    }

    async fn skew_one(&self, node: &NodeName, process: u32, skew: Skew) -> Result<(), String> {
        let _node_lock = self.lock_node(node).await;
        if !has_become_its_program(process).map_err(|error| error.to_string())? {
            return Err("the node's program has not started".to_owned());
        }
        change(process, Some(skew)).await
    }
}

/// Skews or resets the clocks of a process and its descendants. In the virtual lab the supervisor
/// keeps them.
async fn change(process: u32, skew: Option<Skew>) -> Result<(), String> {
    if inside::is_inside() {
        let (jump_ms, drift_ppm) = skew.map_or((0, 0), |skew| (skew.jump_ms, skew.drift_ppm));
        let changed = inside::skew_clock(process, jump_ms, drift_ppm);
        return changed.map(drop).map_err(|error| error.to_string());
    }
    let changed = match skew {
        Some(skew) => clocks::skew(process, skew).await,
        None => clocks::restore(process).await,
    };
    changed.map(drop).map_err(|error| error.to_string())
}
