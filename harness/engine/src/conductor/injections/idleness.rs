//! Takes a fault that has hit nothing out of the faults that took effect.

use super::{Injections, State};
use crate::fault::idleness::Idleness;
use crate::recording::summary::{InjectionTrouble, Trouble};

const UNUSED: &str = "the nodes sent nothing over the cut links";
const ALL_UNUSED: &str = "the nodes sent nothing over any link meanwhile";
const UNWRITTEN: &str = "the nodes had changed nothing in `{data}` while they served";

impl Injections {
    /// Notes that a fault which is being healed was idle. Returns whether it had been counted.
    pub(in crate::conductor) fn was_idle(&mut self, id: u64, idle: Idleness) -> bool {
        let undone = |state: &State| matches!(state, State::Healing(_) | State::Unhealed);
        let Some(index) = self.find(id, undone) else {
            return false;
        };
        let is_node_down = !self.down().is_empty();
        let fault = &mut self.list[index];
        if !fault.verified || fault.is_absence() {
            return false;
        }
        fault.verified = false;

        // The others may have nothing to say while a node is down, as backups without a primary.
        let is_silence_explained = is_node_down || fault.began_with_node_down;
        let (trouble, reason) = match idle {
            Idleness::Silent if !is_silence_explained => (Trouble::Silent, ALL_UNUSED),
            Idleness::Silent | Idleness::Missed => (Trouble::Idle, UNUSED),
            Idleness::Unwritten => (Trouble::Idle, UNWRITTEN),
        };
        self.troubles.push(InjectionTrouble {
            injection: id,
            kind: fault.planned.kind,
            trouble,
            reason: reason.to_owned(),
        });
        self.counts_of(index).verified -= 1;
        true
    }
}
