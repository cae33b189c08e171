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
/// The first id of the admin tasks that confirm each node's membership at the end of a run. No
/// injection has an id this high.
const CONFIRMATIONS: u64 = 1 << 63;

/// An admin request that is repeated until the cluster confirms it, or its deadline passes.
#[derive(Clone, Debug)]
pub(crate) struct AdminTask {
    /// The action that the task belongs to.
    action: Action,
    request: AdminRequest,
    /// Whether the task undoes the injection.
    heals: bool,
    deadline: Nanos,
    /// The node that is asked next.
    at: usize,
    last_error: String,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum AdminRequest {
    Add(NodeId),
    Remove(NodeId),
    Transfer(NodeId),
    /// Asks the node with this index for a snapshot.
    Snapshot {
        at: usize,
    },
}

impl AdminRequest {
    fn needs_the_leader(self) -> bool {
        !matches!(self, AdminRequest::Snapshot { .. })
    }
}

impl World<'_> {
    /// Starts to send an admin request, which injects a fault or `heals` it.
    pub(crate) fn start_admin_task(
        &mut self,
        injection: u64,
        action: &Action,
        request: AdminRequest,
        heals: bool,
    ) {
        let at = match request {
            AdminRequest::Snapshot { at } => at,
            AdminRequest::Add(_) | AdminRequest::Remove(_) | AdminRequest::Transfer(_) => {
                self.leader_place().unwrap_or(0)
            }
        };
        let task = AdminTask {
            action: action.clone(),
            request,
            heals,
            deadline: self.now + self.faults.verify_timeout,
            at,
            last_error: "nobody was asked".to_owned(),
        };
        self.faults.admin_tasks.insert(injection, task);
        self.agenda.put(self.now, Event::Admin { injection });
    }

    /// Asks the cluster to add the nodes that the monitor wants confirmed at the end of the run.
    pub(super) fn confirm_members(&mut self) {
        for node in self.conductor.monitor().take_member_requests(self.now) {
            let place = self.place(&node);
            let request = AdminRequest::Add(self.nodes[place].setup.id);
            let task = CONFIRMATIONS + place as u64;
            self.start_admin_task(task, &Action::Remove { node }, request, true);
        }
    }

    pub(super) fn is_of_an_operator(&self, ticket: u64) -> bool {
        let asker = usize::try_from(ticket)
            .ok()
            .and_then(|ticket| self.askers.get(ticket));
        matches!(asker, Some(Asker::Injection(_)))
    }

    /// Sends the request of an admin task, or fails the task if its deadline has passed.
    pub(crate) fn try_admin(&mut self, injection: u64) {
        let Some(task) = self.faults.admin_tasks.get(&injection).cloned() else {
            return;
        };
        if self.now >= task.deadline {
            return self.admin_task_ended(injection, Err(task.last_error));
        }
        let request = match task.request {
            AdminRequest::Add(id) => Request::AddNode(id),
            AdminRequest::Remove(id) => Request::RemoveNode(id),
            AdminRequest::Transfer(id) => Request::Transfer(id),
            AdminRequest::Snapshot { .. } => Request::Snapshot,
        };
        let ticket = self.ticket(Asker::Injection(injection));
        let node = &mut self.nodes[task.at];
        if !node.is_up() {
            return self.send_result(task.at, ticket, Heard::Refused);
        }
        node.owed.insert(ticket);
        self.push_input(task.at, Input::Request { ticket, request });
        let heard = Heard::Silence;
        self.agenda
            .put(self.now + ADMIN_PATIENCE, Event::Heard { ticket, heard });
    }

    /// Handles the result of an admin request: ends its task, or schedules a retry.
    pub(crate) fn admin_heard(&mut self, injection: u64, heard: Heard) {
        let count = self.nodes.len();
        let leader = self.leader_place();
        let Some(task) = self.faults.admin_tasks.get_mut(&injection) else {
            return;
        };
        match heard {
            Heard::Reply(Reply::Done) => return self.admin_task_ended(injection, Ok(None)),
            Heard::Elsewhere(place) => {
                task.at = place;
                "it does not lead".clone_into(&mut task.last_error);
            }
            Heard::Reply(Reply::Refused(why)) => task.last_error = why,
            other => {
                task.last_error = format!("{other:?}");
                if task.request.needs_the_leader() {
                    task.at = (task.at + 1) % count;
                }
            }
        }
        // After half of the time, ask the real leader directly. Removed nodes keep naming a former
        // leader, and can redirect in a circle.
        let is_late = task.deadline < self.now + self.faults.verify_timeout / 2;
        if let Some(leader) = leader
            && is_late
            && task.request.needs_the_leader()
        {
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

    /// The index of the node that claims to lead in the highest term.
    fn leader_place(&self) -> Option<usize> {
        let views = self.views();
        let leaders = views.enumerate().filter_map(|(place, view)| {
            let view = view.filter(|view| view.role == Role::Leader)?;
            Some((view.term, place))
        });
        leaders.max().map(|(_, place)| place)
    }
}
