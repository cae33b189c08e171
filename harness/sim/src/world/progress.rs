//! Shows the watcher of liveness the state of the cluster, and passes its answers on.

use std::collections::BTreeSet;
use std::time::Duration;

use testimony_engine::Action;

use super::World;
use super::admin::AdminRequest;
use crate::liveness::Demands;
use crate::liveness::majority::{Situation, VoterSets};

/// A message that is still under way for longer than this was held up by a
/// fault.
const USUAL_DELAY_MAX: Duration = Duration::from_millis(500);

impl World<'_> {
    /// A node or a link has gone down or has come back.
    pub(super) fn disturb(&mut self) {
        if let Some(liveness) = &mut self.liveness {
            liveness.disturb(self.now);
            self.conductor.await_majority(true);
        }
    }

    /// Judges whether the cluster gives what its protocol guarantees under the present faults.
    pub(super) fn watch_progress(&mut self) {
        if self.liveness.is_none() {
            return;
        }
        if self.breach.is_some() {
            return self.stop_watching_progress();
        }

        let situation = self.situation();
        let demands = self.demands(&situation);
        let Some(liveness) = &mut self.liveness else {
            return;
        };
        let stall = liveness.judge(self.now, &situation, &demands);
        let may_judge = self.conductor.monitor().judges_stalls(self.now);
        self.conductor
            .await_majority(may_judge && liveness.is_awaited());

        if let Some(stall) = stall {
            self.conductor.monitor().report(stall);
            self.stop_watching_progress();
        }
    }

    /// The run has its finding, and a later stall would only follow from it.
    fn stop_watching_progress(&mut self) {
        self.liveness = None;
        self.conductor.await_majority(false);
    }

    fn situation(&self) -> Situation {
        let places = 0..self.nodes.len();
        let mut views = Vec::new();
        let mut voters = Vec::new();
        let mut cuts = BTreeSet::new();
        for place in places.clone() {
            let view = if self.nodes[place].paused {
                None
            } else {
                self.cores.view(place)
            };
            views.push(view);
            voters.push(view.and_then(|_| self.voters_of(place)));

            let unreached = places.clone().filter(|to| self.network.is_cut(place, *to));
            cuts.extend(unreached.map(|to| (place, to)));
        }
        Situation {
            views,
            cuts,
            voters,
        }
    }

    /// The voters as a node counts them. `None` if they may have changed, and it does not show
    /// them.
    fn voters_of(&self, place: usize) -> Option<VoterSets> {
        if !self.faults.has_changed_members {
            return Some(vec![(0..self.nodes.len()).map(Some).collect()]);
        }
        let mut sets = Vec::new();
        for set in self.cores.quorum_sets(place) {
            sets.push(set.into_iter().map(|id| self.place_of(id)).collect());
        }
        (!sets.is_empty()).then_some(sets)
    }

    fn demands(&mut self, situation: &Situation) -> Demands {
        let mut is_exact = self.last_arrival <= self.now + USUAL_DELAY_MAX;
        let mut removals = 0;
        for action in self.faults.active.values() {
            match action {
                Action::Cut { .. } | Action::Kill { .. } | Action::Pause { .. } => {}
                Action::Remove { .. } | Action::Replace { .. } => removals += 1,
                _ => is_exact = false,
            }
        }

        let leader = situation.leader();
        let mut adding = None;
        let mut removing = None;
        for task in self.faults.admin_tasks.values() {
            let is_at_leader = Some(task.at) == leader;
            match task.request {
                // A leader may refuse all updates while it hands its place over.
                AdminRequest::Transfer(_) => is_exact = false,
                AdminRequest::Add(id) if is_at_leader => adding = self.place_of(id),
                // A protocol may refuse to remove its leader, or to get very small.
                AdminRequest::Remove(id) if is_at_leader && removals == 1 => {
                    removing = self.place_of(id).filter(|place| Some(*place) != leader);
                }
                _ => {}
            }
        }

        let monitor = self.conductor.monitor();
        Demands {
            is_exact: is_exact && monitor.judges_stalls(self.now),
            is_under_test: monitor.healed_at().is_none(),
            compares_replicas: monitor.rules().divergence,
            adding,
            removing,
        }
    }
}
