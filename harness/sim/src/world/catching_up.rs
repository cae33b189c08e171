//! Requires the replicas to reach one position after the run, where the protocol promises that.

use std::collections::BTreeMap;

use testimony_engine::finding::{Convergence, ReplicaState};

use super::{Event, World};

/// A loop of messages could keep the virtual time from ever reaching the patience.
const EVENTS_MAX: u32 = 2_000_000;

impl World<'_> {
    /// Lets the nodes run without calls and faults until the monitor has decided. Only a finding
    /// remains of that, so the files of a run are the same with and without it.
    pub(super) fn catch_up(&mut self) {
        let is_due = self.conductor.has_recovered() && self.breach.is_none();
        if !is_due || !self.conductor.monitor().rules().divergence || self.is_settled() {
            return;
        }
        let before = (
            self.now,
            self.costs.clone(),
            self.traffic.clone(),
            self.recording.story.take(),
        );
        if !self.run_until_settled() {
            self.conductor.monitor().leave_unsettled(self.now);
        }
        self.compare_states();
        (self.now, self.costs, self.traffic, self.recording.story) = before;
    }

    /// Returns whether the monitor has decided within [`EVENTS_MAX`] events.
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
                | Event::Admin { .. } => self.happen(event),
                Event::Heard { ticket, .. } if self.is_of_an_operator(ticket) => self.happen(event),
                Event::Look if self.is_settled() => return true,
                Event::Look => {
                    self.confirm_members();
                    self.agenda.put(at + super::LOOK_EVERY, Event::Look);
                }
                _ => {}
            }
        }
        false
    }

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
