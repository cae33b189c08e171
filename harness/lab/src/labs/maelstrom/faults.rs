//! Breaks things, sees that they are broken, mends them, sees that they are mended.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{MutexGuard, PoisonError};
use std::time::Duration;

use testimony_engine::{Action, Flaws, Link, NodeName};
use tokio::time::sleep;

use super::cluster::Cluster;
use crate::lab::verification::{Seen, all, within};
use crate::labs::sim::{flaws, links, worse};
use crate::link::{Shape, shape};

/// How often a node is asked whether it is back.
const LOOK_INTERVAL: Duration = Duration::from_millis(10);

/// An injection that is in effect, or may be in part.
pub(super) struct Active {
    action: Action,
    /// It is being healed, and makes nothing of any link any more. Of two that are healed at the
    /// same time, each would otherwise put back what the other did.
    has_left_links: bool,
}

impl Cluster {
    /// Does the action and sees that it took effect. Whatever the result, parts of it may have been
    /// done until [`mend`](Self::mend) succeeds.
    pub(super) async fn break_it(&self, injection: u64, action: &Action) -> Seen {
        if !action.is_instant() {
            let active = Active {
                action: action.clone(),
                has_left_links: false,
            };
            self.active().insert(injection, active);
        }
        within(
            self.verify_timeout.get(),
            "to verify the fault",
            self.begin(action),
        )
        .await
    }

    /// Undoes what the injection did, and sees that it is undone.
    pub(super) async fn mend(&self, injection: u64) -> Seen {
        let healed = self.active().get_mut(&injection).map(|active| {
            active.has_left_links = true;
            active.action.clone()
        });
        let Some(action) = healed else {
            return Ok(None);
        };
        let mending = self.end(&action);
        let seen = within(self.verify_timeout.get(), "to verify the heal", mending).await;
        if seen.is_ok() {
            self.active().remove(&injection);
        }
        seen
    }

    async fn begin(&self, action: &Action) -> Seen {
        if let Some(links) = links(action) {
            self.reshape(links);
        }
        match action {
            Action::Cut { links } => self.see_cut(links).await,
            Action::Slow { links, .. } | Action::Throttle { links, .. } => {
                self.see_slow(action, links).await
            }
            Action::Lossy { links, flaws } => self.see_flaws(links, *flaws).await,
            Action::Reset { links } => self.reset(links).await,
            Action::Kill { nodes } => {
                all(nodes, |name| async move {
                    self.node(name)?
                        .kill()
                        .await
                        .map_err(|e| format!("{name}: {e}"))?;
                    Ok(())
                })
                .await
            }
            Action::Pause { nodes } => {
                all(nodes, |name| async move {
                    self.node(name)?
                        .pause()
                        .await
                        .map_err(|e| format!("{name}: {e}"))
                })
                .await
            }
            _ => Err("this lab does not support the fault".to_owned()),
        }
    }

    async fn end(&self, action: &Action) -> Seen {
        if let Some(links) = links(action) {
            self.reshape(links);
            return self.see_passing(links).await;
        }
        match action {
            Action::Kill { nodes } => all(nodes, |name| self.bring_back(name)).await,
            Action::Pause { nodes } => {
                all(nodes, |name| async move {
                    let node = self.node(name)?;
                    node.resume().await.map_err(|e| format!("{name}: {e}"))
                })
                .await
            }
            _ => Ok(None),
        }
    }

    /// Starts a node that was killed. Seen when it has answered `init`.
    async fn bring_back(&self, name: &NodeName) -> Result<(), String> {
        let node = self.node(name)?;
        if !node.is_running() {
            let started = node.start(&self.spawner).await;
            started.map_err(|error| format!("{name}: {error}"))?;
        }
        while !node.serves() {
            if !node.is_running() {
                return Err(format!("{name} ended by itself"));
            }
            sleep(LOOK_INTERVAL).await;
        }
        Ok(())
    }

    /// Gives the links what all active injections make of them.
    fn reshape(&self, links: &BTreeSet<Link>) {
        // Held throughout, so that what is set last is that of the latest injections.
        let active = self.active();
        for link in links {
            let (shape, flaws) = composed(&active, link);
            self.network.shape(link, shape, flaws);
        }
    }

    /// What all active injections make of a link.
    pub(super) fn shape_of(&self, link: &Link) -> Shape {
        composed(&self.active(), link).0
    }

    fn active(&self) -> MutexGuard<'_, BTreeMap<u64, Active>> {
        self.active.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn composed(active: &BTreeMap<u64, Active>, link: &Link) -> (Shape, Flaws) {
    let on_links = active.values().filter(|active| !active.has_left_links);
    let (mut shaped, mut flawed) = (Shape::default(), Flaws::default());
    for Active { action, .. } in on_links {
        shaped = shaped.with(shape(action, link));
        flawed = worse(flawed, flaws(action, link));
    }
    (shaped, flawed)
}
