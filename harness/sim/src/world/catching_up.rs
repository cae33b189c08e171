//! Requires the replicas to reach one position after the run, where the protocol promises that.

use std::collections::BTreeMap;

use testimony_engine::finding::{Convergence, ReplicaState};

use super::{Event, World};

/// The most events while the replicas catch up. In a loop of messages, virtual time might never
/// reach the time limit.
const EVENTS_MAX: u32 = 2_000_000;

impl World<'_> {
    /// After the run, lets the nodes go on without calls or faults, to check that the replicas
    /// converge. Only a finding is kept, so the run's files are the same with and without this
    /// check.
    pub(super) fn catch_up(&mut self) {
        let is_due = self.conductor.has_recovered() && self.breach.is_none();
        if !is_due || !self.conductor.monitor().rules().divergence || self.is_settled() {
            return;
        }
        let ended_at = self.now;
        let costs = self.costs.clone();
        let traffic = self.traffic.clone();
        let story = self.recording.story.take();
        if !self.run_until_settled() {
            self.conductor.monitor().leave_unsettled(self.now);
        }
        self.compare_states();
        self.now = ended_at;
        self.costs = costs;
        self.traffic = traffic;
        self.recording.story = story;
    }

    /// Simulates the nodes until the monitor has decided whether the replicas converge. Returns
    /// false if that takes more than [`EVENTS_MAX`] events.
    fn run_until_settled(&mut self) -> bool {
        for _ in 0..EVENTS_MAX {
            let Some((at, event)) = self.agenda.take() else {
                break;
            };
            self.now = at;
            match event {
                Event::Arrives { .. }
                | Event::Tick { .. }
                | Event::Synced { .. }
                | Event::Admin { .. } => self.handle(event),
                Event::Heard { ticket, .. } if self.is_of_an_operator(ticket) => self.handle(event),
                Event::Poll if self.is_settled() => return true,
                Event::Poll => {
                    self.confirm_members();
                    self.agenda.put(at + super::POLL_EVERY, Event::Poll);
                }
                _ => {}
            }
        }
        false
    }

    /// Gives the monitor each running node's applied position, and returns whether it has decided
    /// if the replicas converge.
    fn is_settled(&mut self) -> bool {
        let positions = self
            .names
            .iter()
            .zip(self.views())
            .filter_map(|(name, view)| {
                let position = ("applied position".to_owned(), view?.applied.to_string());
                Some((name.clone(), ReplicaState::of_values([position])))
            });
        let states = BTreeMap::from_iter(positions);
        let nodes = states
            .keys()
            .map(|name| (name.clone(), Convergence::Eventually))
            .collect();
        self.conductor.monitor().settle(self.now, nodes, states)
    }
}
