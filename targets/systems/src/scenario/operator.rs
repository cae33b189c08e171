//! Runs the scenario's shell commands: those that set a cluster up, and change its members.

use std::time::Duration;

use testimony_engine::scenario::{Members, Setup};
use testimony_engine::target::host::Host;
use testimony_engine::{ClusterNode, span};
use tokio::time::{sleep, timeout};

use super::layout::Layout;

const RETRY_INTERVAL: Duration = Duration::from_millis(250);

/// A key of `[system.setup]` and its command.
pub(crate) type Step = (&'static str, String);

impl Layout<'_> {
    /// The commands that make a cluster of the started nodes.
    pub(crate) fn bootstrap_and_join_steps(&self, setup: &Setup) -> Vec<Step> {
        let first = &self.cluster.nodes[0];
        let step = |node: &ClusterNode| {
            let (name, text) = if node.name == first.name {
                ("bootstrap", &setup.bootstrap)
            } else {
                ("join", &setup.join)
            };
            Some((name, self.command(text.as_ref()?, node, first)))
        };
        self.cluster.nodes.iter().filter_map(step).collect()
    }

    /// The set-up command that runs once the cluster serves, if there is one.
    pub(crate) fn final_setup_steps(&self, setup: &Setup, leader: &ClusterNode) -> Vec<Step> {
        let step = |text| ("command", self.command(text, leader, leader));
        setup.command.iter().map(step).collect()
    }
}

/// Repeats each step until it succeeds, because a node may not listen yet, or know no leader.
pub(crate) async fn set_up(
    host: &dyn Host,
    steps: Vec<Step>,
    limit: Duration,
) -> Result<(), String> {
    for (name, command) in steps {
        let mut last = format!("`{command}` did not end");
        let attempts = async {
            while let Err(why) = host.run(&command).await {
                last = why;
                sleep(RETRY_INTERVAL).await;
            }
        };
        let ended = timeout(limit, attempts).await;
        let limit = span::format(limit);
        ended.map_err(|_| {
            format!(
                "`{name}` in [system.setup] did not succeed within its timeout of {limit}: {last}"
            )
        })?;
    }
    Ok(())
}

/// The commands of `[system.members]` for one node. The lab bounds their time.
pub(crate) struct Membership {
    pub(crate) leave: String,
    pub(crate) join: String,
    pub(crate) verify: String,
}

impl Membership {
    pub(crate) fn of(
        layout: &Layout<'_>,
        members: &Members,
        node: &ClusterNode,
        via: &ClusterNode,
    ) -> Self {
        Membership {
            leave: layout.command(&members.leave, node, via),
            join: layout.command(&members.join, node, via),
            verify: layout.command(&members.verify, node, via),
        }
    }

    pub(crate) async fn remove(&self, host: &dyn Host) -> Result<(), String> {
        // First check that `verify` succeeds while the node is a member. One that always fails
        // would confirm every removal.
        host.run(&self.verify).await?;
        host.run(&self.leave).await?;
        while host.run(&self.verify).await.is_ok() {
            sleep(RETRY_INTERVAL).await;
        }
        Ok(())
    }

    pub(crate) async fn add(&self, host: &dyn Host) -> Result<(), String> {
        if host.run(&self.verify).await.is_ok() {
            return Ok(());
        }
        host.run(&self.join).await?;
        host.run(&self.verify).await
    }
}
