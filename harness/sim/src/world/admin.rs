//! Sends an operator's requests to the cluster (transfer the lead, add or remove a member, take a
//! snapshot), and repeats each until the cluster confirms it.

use std::time::Duration;

use testimony_consensus::NodeId;
use testimony_consensus::replica::Role;
use testimony_engine::journal::Seen;
use testimony_engine::{Action, Nanos};

use super::{Asker, Event, World};
use crate::client::Heard;
use crate::cores::Input;
use crate::translation::{Reply, Request};

/// How long an operator waits before trying again.
const ADMIN_PAUSE: Duration = Duration::from_millis(50);
/// How long an operator waits for an answer.
const ADMIN_PATIENCE: Duration = Duration::from_millis(500);
/// The number of the task that confirms the first node as a member. No injection has one so high.
const CONFIRMATIONS: u64 = 1 << 63;

/// Something that an operator wants.
#[derive(Clone, Debug)]
pub(crate) struct AdminTask {
    /// The action that the task belongs to.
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
pub(crate) enum What {
    Add(NodeId),
    Remove(NodeId),
    Transfer(NodeId),
    /// Of the node at this place.
    Snapshot {
        at: usize,
    },
}

impl What {
    fn needs_the_leader(self) -> bool {
        !matches!(self, What::Snapshot { .. })
    }
}

impl World<'_> {
    /// Begins to ask the cluster for something.
    pub(crate) fn send_for(&mut self, injection: u64, action: &Action, what: What, heals: bool) {
        let at = match what {
            What::Snapshot { at } => at,
            What::Add(_) | What::Remove(_) | What::Transfer(_) => self.leader_place().unwrap_or(0),
        };
        let task = AdminTask {
            action: action.clone(),
            what,
            heals,
            deadline: self.now + self.faults.verify_timeout,
            at,
            last: "nobody was asked".to_owned(),
        };
        self.faults.admin_tasks.insert(injection, task);
        self.agenda.put(self.now, Event::Admin { injection });
    }

    /// Asks the cluster to add the nodes that the monitor wants confirmed at the end of the run.
    pub(super) fn confirm_members(&mut self) {
        for node in self.conductor.monitor().take_member_requests(self.now) {
            let place = self.place(&node);
            let what = What::Add(self.nodes[place].setup.id);
            let task = CONFIRMATIONS + place as u64;
            self.send_for(task, &Action::Remove { node }, what, true);
        }
    }

    pub(super) fn is_of_an_operator(&self, ticket: u64) -> bool {
        let asker = usize::try_from(ticket)
            .ok()
            .and_then(|ticket| self.askers.get(ticket));
        matches!(asker, Some(Asker::Injection(_)))
    }

    /// Asks, unless it took too long already.
    pub(crate) fn try_admin(&mut self, injection: u64) {
        let Some(task) = self.faults.admin_tasks.get(&injection).cloned() else {
            return;
        };
        if self.now >= task.deadline {
            return self.admin_task_ended(injection, Err(task.last));
        }
        let request = match task.what {
            What::Add(id) => Request::AddNode(id),
            What::Remove(id) => Request::RemoveNode(id),
            What::Transfer(id) => Request::Transfer(id),
            What::Snapshot { .. } => Request::Snapshot,
        };
        let ticket = self.ticket(Asker::Injection(injection));
        let node = &mut self.nodes[task.at];
        if !node.is_up() {
            return self.let_hear(task.at, ticket, Heard::Refused);
        }
        node.owed.insert(ticket);
        self.give(task.at, Input::Request { ticket, request });
        let heard = Heard::Silence;
        self.agenda
            .put(self.now + ADMIN_PATIENCE, Event::Heard { ticket, heard });
    }

    /// Something came of what an operator asked for.
    pub(crate) fn admin_heard(&mut self, injection: u64, heard: Heard) {
        let (count, leader) = (self.nodes.len(), self.leader_place());
        let Some(task) = self.faults.admin_tasks.get_mut(&injection) else {
            return;
        };
        match heard {
            Heard::Reply(Reply::Done) => return self.admin_task_ended(injection, Ok(None)),
            Heard::Elsewhere(place) => {
                task.at = place;
                "it does not lead".clone_into(&mut task.last);
            }
            Heard::Reply(Reply::Refused(why)) => task.last = why,
            other => {
                task.last = format!("{other:?}");
                if task.what.needs_the_leader() {
                    task.at = (task.at + 1) % count;
                }
            }
        }
        // Removed nodes name a former leader for ever, and can send the operator round in a circle.
        let is_late = task.deadline < self.now + self.faults.verify_timeout / 2;
        if let Some(leader) = leader.filter(|_| is_late && task.what.needs_the_leader()) {
            task.at = leader;
        }
        self.agenda
            .put(self.now + ADMIN_PAUSE, Event::Admin { injection });
    }

    fn admin_task_ended(&mut self, injection: u64, seen: Seen) {
        let Some(task) = self.faults.admin_tasks.remove(&injection) else {
            return;
        };
        if let (CONFIRMATIONS.., Action::Remove { node }) = (injection, &task.action) {
            let monitor = self.conductor.monitor();
            return monitor.member_answered(self.now, node, seen.is_ok());
        }
        if !task.heals {
            if let (Action::Replace { node }, Ok(_)) = (&task.action, &seen) {
                self.replace(self.place(node));
            }
            return self.injected(injection, &task.action, seen);
        }
        if seen.is_ok() {
            self.faults.active.remove(&injection);
        }
        self.healed(injection, Some(&task.action), seen);
    }

    /// A node that takes itself for the leader.
    fn leader_place(&self) -> Option<usize> {
        let views = self.views();
        let leaders = views.enumerate().filter_map(|(place, view)| {
            let view = view.filter(|view| view.role == Role::Leader)?;
            Some((view.term, place))
        });
        leaders.max().map(|(_, place)| place)
    }
}
