//! What only the cluster itself can do (another leader, a member more or less, a snapshot) is asked
//! of it like an operator would, until it says that it is done.

use std::time::Duration;

use testimony_consensus::NodeId;
use testimony_consensus::replica::Role;
use testimony_engine::{Action, Nanos};

use super::{Asker, Event, World};
use crate::sim::client::Heard;
use crate::sim::cores::Input;
use crate::sim::translation::{Reply, Request};
use crate::venue::verification::Seen;

/// How long an operator waits before trying again.
const ADMIN_PAUSE: Duration = Duration::from_millis(50);
/// How long an operator waits for an answer.
const ADMIN_PATIENCE: Duration = Duration::from_millis(500);

/// Something that an operator wants.
#[derive(Clone, Debug)]
pub(in crate::sim) struct Errand {
    /// What it is a part of.
    action: Action,
    what: What,
    /// Whether it undoes the injection.
    heals: bool,
    deadline: Nanos,
    /// The node that is asked next.
    at: usize,
    last: String,
}

#[derive(Clone, Copy, Debug)]
pub(in crate::sim) enum What {
    Add(NodeId),
    Remove(NodeId),
    Transfer(NodeId),
    /// Of the node at this place.
    Snapshot {
        at: usize,
    },
}

impl World<'_> {
    /// Begins to ask the cluster for something.
    pub(in crate::sim) fn send_for(
        &mut self,
        injection: u64,
        action: &Action,
        what: What,
        heals: bool,
    ) {
        let at = match what {
            What::Snapshot { at } => at,
            What::Add(_) | What::Remove(_) | What::Transfer(_) => self.leader_place(),
        };
        let errand = Errand {
            action: action.clone(),
            what,
            heals,
            deadline: self.now + self.faults.verify_timeout,
            at,
            last: "nobody was asked".to_owned(),
        };
        self.faults.errands.insert(injection, errand);
        self.agenda.put(self.now, Event::Admin { injection });
    }

    /// Asks, unless it took too long already.
    pub(in crate::sim) fn try_admin(&mut self, injection: u64) {
        let Some(errand) = self.faults.errands.get(&injection).cloned() else {
            return;
        };
        if self.now >= errand.deadline {
            return self.errand_ended(injection, Err(errand.last));
        }
        let request = match errand.what {
            What::Add(id) => Request::AddNode(id),
            What::Remove(id) => Request::RemoveNode(id),
            What::Transfer(id) => Request::Transfer(id),
            What::Snapshot { .. } => Request::Snapshot,
        };
        let ticket = self.ticket(Asker::Injection(injection));
        let node = &mut self.nodes[errand.at];
        if !node.is_up() {
            return self.let_hear(errand.at, ticket, Heard::Refused);
        }
        node.owed.insert(ticket);
        self.give(errand.at, Input::Request { ticket, request });
        let heard = Heard::Silence;
        self.agenda
            .put(self.now + ADMIN_PATIENCE, Event::Heard { ticket, heard });
    }

    /// Something came of what an operator asked for.
    pub(in crate::sim) fn admin_heard(&mut self, injection: u64, heard: Heard) {
        let count = self.nodes.len();
        let Some(errand) = self.faults.errands.get_mut(&injection) else {
            return;
        };
        match heard {
            Heard::Reply(Reply::Done) => return self.errand_ended(injection, Ok(None)),
            Heard::Elsewhere(place) => {
                errand.at = place;
                "it does not lead".clone_into(&mut errand.last);
            }
            Heard::Reply(Reply::Refused(why)) => errand.last = why,
            other => {
                errand.last = format!("{other:?}");
                if !matches!(errand.what, What::Snapshot { .. }) {
                    errand.at = (errand.at + 1) % count;
                }
            }
        }
        self.agenda
            .put(self.now + ADMIN_PAUSE, Event::Admin { injection });
    }

    fn errand_ended(&mut self, injection: u64, seen: Seen) {
        let Some(errand) = self.faults.errands.remove(&injection) else {
            return;
        };
        if !errand.heals {
            if let (Action::Replace { node }, Ok(_)) = (&errand.action, &seen) {
                self.replace(self.place(node));
            }
            return self.injected(injection, &errand.action, seen);
        }
        if seen.is_ok() {
            self.faults.active.remove(&injection);
        }
        self.healed(injection, Some(&errand.action), seen);
    }

    /// A node that takes itself for the leader; the first if none does.
    fn leader_place(&self) -> usize {
        let views = self.views();
        let leaders = views.enumerate().filter_map(|(place, view)| {
            let view = view.filter(|view| view.role == Role::Leader)?;
            Some((view.term, place))
        });
        leaders.max().map_or(0, |(_, place)| place)
    }
}
