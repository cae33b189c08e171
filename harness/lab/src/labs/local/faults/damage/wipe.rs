//! The wipe of a whole cluster: all nodes are killed, their data folders are emptied, and the
//! cluster is set up as at the start of the run. A hunt's control needs it.

use std::fs;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use testimony_engine::{BoxFuture, Role};
use tokio::time::sleep;

use super::files;
use crate::lab::injection::Injection;
use crate::lab::verification::{Seen, all, prefix_error};
use crate::labs::local::cluster::LocalCluster;

/// How often the new cluster is asked whether it serves.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

pub(in crate::labs::local) struct Wipe(pub(in crate::labs::local) Arc<LocalCluster>);

impl Injection for Wipe {
    /// Verified when every node is gone, and its folder is empty.
    fn inject(&mut self) -> BoxFuture<'_, Seen> {
        Box::pin(async {
            let local = &*self.0;
            let names = local.nodes.names().cloned().collect();
            all(&names, |node| local.kill(node)).await?;
            for node in &names {
                let (folder, _) = local.nodes.data(node).map_err(prefix_error(node))?;
                empty_own(folder).map_err(prefix_error(node))?;
                local.nodes.prepare_again(node);
            }
            Ok(None)
        })
    }

    /// Takes the steps of the first start, with its commands. Verified when they have succeeded.
    fn heal(&mut self) -> BoxFuture<'_, Seen> {
        Box::pin(async {
            let local = &*self.0;
            for node in local.cluster.nodes.iter().map(|node| &node.name) {
                if !local.nodes.is_running(node) {
                    local.nodes.start(node).await.map_err(prefix_error(node))?;
                }
            }
            local.target.form(&local.cluster).await?;
            await_service(local).await?;
            local.target.set_up(&local.cluster).await?;
            Ok(None)
        })
    }
}

/// Waits until every node answers, and one leads if the system has a leader.
async fn await_service(local: &LocalCluster) -> Result<(), String> {
    let is_leaderless = local.target.info().leaderless;
    loop {
        for node in local.nodes.names() {
            if !local.nodes.is_running(node) {
                return Err(format!("{node} ended by itself"));
            }
        }

        let answers = join_all(local.nodes.names().map(|node| local.status(node))).await;
        let alive = Vec::from_iter(answers.iter().flatten().filter(|status| status.alive));
        let is_led = alive.iter().any(|status| status.role == Some(Role::Leader));
        if alive.len() == answers.len() && (is_led || is_leaderless) {
            return Ok(());
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Empties a data folder that the run has made. A command of the scenario may have put a link in
/// its place, and what that leads to is the user's.
fn empty_own(folder: &Path) -> io::Result<()> {
    if folder.parent().is_some_and(Path::is_symlink) {
        return Err(io::Error::other("its folder was replaced by a link"));
    }
    if folder.is_symlink() {
        fs::remove_file(folder)?;
        return fs::create_dir(folder);
    }
    files::empty(folder)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    #[test]
    fn what_a_link_leads_to_is_never_emptied() {
        let root = tempfile::tempdir().unwrap();
        let [outside, data, node] = ["outside", "data", "n1"].map(|name| root.path().join(name));
        fs::create_dir_all(outside.join("data")).unwrap();
        fs::write(outside.join("data/file"), "the user's").unwrap();
        symlink(&outside, &data).unwrap();
        symlink(&outside, &node).unwrap();

        empty_own(&data).unwrap();
        assert_eq!(fs::read_dir(&data).unwrap().count(), 0);
        assert!(empty_own(&node.join("data")).is_err());
        assert!(outside.join("data/file").exists());
    }
}
