//! Takes a cut that has held nothing back out of the faults that took effect.

use super::{Injections, State};
use crate::fault::links::IdleCut;
use crate::recording::summary::{InjectionTrouble, Trouble};

const UNUSED: &str = "the nodes sent nothing over the cut links";
const ALL_UNUSED: &str = "the nodes sent nothing over any link meanwhile";

impl Injections {
    /// Notes that a cut which is being healed was idle. Returns whether it had been counted.
    pub(in crate::conductor) fn was_idle(&mut self, id: u64, idle: IdleCut) -> bool {
        let undone = |state: &State| matches!(state, State::Healing(_) | State::Unhealed);
        let Some(index) = self.find(id, undone) else {
            return false;
        };
        let is_node_down = !self.down().is_empty();
        let cut = &mut self.list[index];
        if !cut.verified || cut.is_absence {
            return false;
        }
        cut.verified = false;

        // The others may have nothing to say while a node is down, as backups without a primary.
        let is_silence_explained = is_node_down || cut.began_with_node_down;
        let (trouble, reason) = match idle {
            IdleCut::Silent if !is_silence_explained => (Trouble::Silent, ALL_UNUSED),
            IdleCut::Silent | IdleCut::Missed => (Trouble::Idle, UNUSED),
        };
        self.troubles.push(InjectionTrouble {
            injection: id,
            kind: cut.planned.kind,
            trouble,
            reason: reason.to_owned(),
        });
        self.counts_of(index).verified -= 1;
        true
    }
}
