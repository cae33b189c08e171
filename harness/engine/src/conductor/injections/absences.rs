//! The faults that leave a bare majority. They belong to no schedule, last until the conductor ends
//! them, and do not count among the faults that a run has to have.

use std::collections::BTreeSet;
use std::time::Duration;

use super::{Injection, Injections, Origin, State};
use crate::chance::Chance;
use crate::cluster::node::NodeName;
use crate::conductor::signal::Command;
use crate::fault::{FaultKind, PlannedInjection};
use crate::finding::TakeAway;
use crate::units::nanos::Nanos;

/// An absence that nothing has ended is healed after this time.
const ABSENCE_MAX: Duration = Duration::from_secs(7 * 24 * 3_600);

/// How far the latest absence has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::conductor) enum AbsenceState {
    Requested,
    InEffect,
    Healing,
    Unhealed,
    Over,
}

impl Injections {
    /// Asks the lab to take these nodes away from the others.
    pub(in crate::conductor) fn take_away(
        &mut self,
        way: TakeAway,
        away: &BTreeSet<NodeName>,
        now: Nanos,
    ) -> Option<Command> {
        let strike = way.strike()?;
        let mut victims = Vec::from_iter(0..self.nodes.len());
        victims.retain(|index| away.contains(&self.nodes[*index]));
        // These strikes have no peer, and draw nothing.
        let chance = &mut Chance::new(0, "absence");
        let fault = strike.fault(&self.nodes, &victims, 0, ABSENCE_MAX, chance)?;
        let kind = match way {
            TakeAway::Kill if away.len() > 1 => FaultKind::KillMinority,
            _ => strike.kind(),
        };
        let planned = PlannedInjection {
            id: self.strikes.next_id(),
            at: Duration::ZERO,
            duration: ABSENCE_MAX,
            kind,
            fault,
        };
        let action = planned.resolve(&self.nodes, None).ok()?;
        self.list.push(Injection {
            origin: Origin::Absence,
            ..Injection::waiting(planned, now)
        });
        Some(self.request(self.list.len() - 1, action, now))
    }

    pub(in crate::conductor) fn absence(&self) -> AbsenceState {
        let latest = self.list.iter().rfind(|injection| injection.is_absence());
        match latest.map(|injection| &injection.state) {
            Some(State::Requested(_)) => AbsenceState::Requested,
            Some(State::Active(_)) => AbsenceState::InEffect,
            Some(State::Healing(_)) => AbsenceState::Healing,
            Some(State::Unhealed) => AbsenceState::Unhealed,
            Some(State::Waiting | State::Lasting | State::Over) | None => AbsenceState::Over,
        }
    }

    /// Asks the lab to bring back the nodes that are away.
    pub(in crate::conductor) fn end_absence(&mut self, now: Nanos) -> Option<Command> {
        let index = self.list.iter().rposition(|injection| {
            injection.is_absence() && matches!(injection.state, State::Active(_))
        })?;
        Some(self.heal(index, now))
    }
}
