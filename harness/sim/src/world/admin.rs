//! Sends an operator's requests to the cluster (transfer the lead, add or remove a member, take a
//! snapshot), and repeats each until the cluster confirms it.

use std::time::Duration;

use testimony_consensus::NodeId;
use testimony_consensus::audit::MemberChange;
use testimony_consensus::replica::Role;
use testimony_engine::journal::Seen;
use testimony_engine::trigger::NodeEvent;
use testimony_engine::{Action, Happening, Nanos};

use super::{Asker, Event, World};
use crate::client::Heard;
use crate::cores::{Cores, Input};
use crate::translation::{Reply, Request};

/// How long an operator waits before trying again.
const ADMIN_PAUSE: Duration = Duration::from_millis(50);
/// How long an operator waits for an answer.
const ADMIN_PATIENCE: Duration = Duration::from_millis(500);
/// For how long an operator follows redirects, and asks for a swap in place of two changes, in a
/// run that demands such changes.
const FIRST_TRIES: Duration = Duration::from_secs(1);
/// The first id of the admin tasks that confirm each node's membership at the end of a run. No
/// injection has an id this high.
const CONFIRMATIONS: u64 = 1 << 63;
/// The first id of the admin tasks that make a removed node a learner until its fault is healed.
const LEARNERS: u64 = 1 << 62;
/// The percentages of nodes that are learners before they are added, before they are removed, and
/// while they are removed, if the protocol takes learners.
const LEARNS_FIRST_PERCENT: u32 = 60;
const DEMOTED_FIRST_PERCENT: u32 = 25;
const STAYS_AS_LEARNER_PERCENT: u32 = 50;

/// An admin request that is repeated until the cluster confirms it, or its deadline passes.
#[derive(Clone, Debug)]
pub(crate) struct AdminTask {
    /// The action that the task belongs to.
    action: Action,
    pub(super) request: AdminRequest,
    /// Whether the request's node is still to be made a learner first.
    learns_first: bool,
    /// The task that adds the node for which this one has last asked to swap its own.
    swaps_with: Option<u64>,
    /// Whether the task undoes the injection.
    heals: bool,
    began: Nanos,
    /// The node that is asked next.
    pub(super) at: usize,
    /// The leader that was last asked to change the members, and the change.
    last_asked: Option<(usize, Option<MemberChange>)>,
    last_error: String,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum AdminRequest {
    Add(NodeId),
    Remove(NodeId),
    MakeLearner(NodeId),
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

    /// The node whose place among the members the request changes.
    fn member(self) -> Option<NodeId> {
        match self {
            AdminRequest::Add(id) | AdminRequest::Remove(id) | AdminRequest::MakeLearner(id) => {
                Some(id)
            }
            AdminRequest::Transfer(_) | AdminRequest::Snapshot { .. } => None,
        }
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
            _ => self.leader_place().unwrap_or(0),
        };
        let learns_first = match request {
            AdminRequest::Add(id) => {
                injection < CONFIRMATIONS && self.draws_learner(id, LEARNS_FIRST_PERCENT)
            }
            AdminRequest::Remove(id) => self.draws_learner(id, DEMOTED_FIRST_PERCENT),
            _ => false,
        };
        self.faults.has_changed_members |= request.member().is_some();

        let task = AdminTask {
            action: action.clone(),
            request,
            learns_first,
            swaps_with: None,
            heals,
            began: self.now,
            at,
            last_asked: None,
            last_error: "nobody was asked".to_owned(),
        };
        self.faults.admin_tasks.insert(injection, task);
        self.agenda.put(self.now, Event::Admin { injection });
    }

    fn draws_learner(&self, id: NodeId, percent: u32) -> bool {
        self.guarantees.has_learners() && self.faults.operator.at(id.0, self.now).percent(percent)
    }

    pub(super) fn cancel_admin_tasks(&mut self, injection: u64) {
        self.faults.admin_tasks.remove(&injection);
        self.faults.admin_tasks.remove(&(LEARNERS | injection));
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
        if self.now >= task.began + self.faults.verify_timeout {
            return self.admin_task_ended(injection, Err(task.last_error));
        }

        // One request serves both tasks of a swap, and the one that removes makes it.
        let swap = self.pending_swap();
        let mut swaps_with = None;
        let change = match (swap, task.request) {
            (Some(swap), _) if swap.adding == injection => {
                let again = self.now + ADMIN_PAUSE;
                return self.agenda.put(again, Event::Admin { injection });
            }
            (Some(swap), _) if swap.removing == injection => {
                swaps_with = Some(swap.adding);
                Some(swap.change)
            }
            (_, AdminRequest::MakeLearner(id)) => Some(MemberChange::MakeLearner(id)),
            (_, request) if task.learns_first => request.member().map(MemberChange::MakeLearner),
            _ => None,
        };
        if let Some(task) = self.faults.admin_tasks.get_mut(&injection) {
            task.swaps_with = swaps_with;
        }

        let ticket = self.ticket(Asker::Injection(injection));
        let node = &mut self.nodes[task.at];
        if !node.is_up() {
            return self.send_result(task.at, ticket, Heard::Refused);
        }
        node.owed.insert(ticket);
        self.report_member_change(injection, change);
        self.push_input(task.at, input(ticket, task.request, change));
        let heard = Heard::Silence;
        self.agenda
            .put(self.now + ADMIN_PATIENCE, Event::Heard { ticket, heard });
    }

    /// An addition and a fresh removal that are both under way, if the protocol takes swaps.
    fn pending_swap(&self) -> Option<Swap> {
        if !self.guarantees.has_swaps() {
            return None;
        }
        let tasks = &self.faults.admin_tasks;
        let (adding, add) = tasks
            .iter()
            .find_map(|(injection, task)| match task.request {
                AdminRequest::Add(id) => Some((*injection, id)),
                _ => None,
            })?;
        tasks
            .iter()
            .find_map(|(injection, task)| match task.request {
                AdminRequest::Remove(remove)
                    if remove != add && self.now < task.began + FIRST_TRIES =>
                {
                    Some(Swap {
                        adding,
                        removing: *injection,
                        change: MemberChange::Swap { add, remove },
                    })
                }
                _ => None,
            })
    }

    /// Tells the triggers and the story when a request for other members first reaches a leader.
    fn report_member_change(&mut self, injection: u64, change: Option<MemberChange>) {
        let Some(task) = self.faults.admin_tasks.get_mut(&injection) else {
            return;
        };
        let at = task.at;
        let Some(member) = task.request.member() else {
            return;
        };
        let leads = self
            .cores
            .view(at)
            .is_some_and(|view| view.role == Role::Leader);
        if !leads || task.last_asked.replace((at, change)) == Some((at, change)) {
            return;
        }

        if let Some(of) = self.place_of(member) {
            self.report(at, || NodeEvent::MemberChange { of });
        }
        let says = match change {
            Some(MemberChange::MakeLearner(id)) => format!("is asked to make {id} a learner"),
            Some(MemberChange::Swap { add, remove }) => {
                format!("is asked to add {add} and to remove {remove} in one change")
            }
            _ => return,
        };
        let node = self.names[at].to_string();
        self.recording
            .add_to_story(self.now, || Happening::Says { node, says });
    }

    /// Handles the result of an admin request: ends its task, or schedules a retry.
    pub(crate) fn admin_heard(&mut self, injection: u64, heard: Heard) {
        let count = self.nodes.len();
        let leader = self.leader_place();
        let Some(task) = self.faults.admin_tasks.get_mut(&injection) else {
            return;
        };
        if matches!(heard, Heard::Reply(Reply::Done)) {
            if task.swaps_with.is_some() {
                self.faults.has_swapped = true;
            } else if task.learns_first || matches!(task.request, AdminRequest::MakeLearner(_)) {
                self.faults.has_made_learner = true;
            }
        }

        match heard {
            // The step as a learner may be left out, so a refusal ends it too.
            Heard::Reply(Reply::Done | Reply::Refused(_))
                if task.learns_first && task.swaps_with.is_none() =>
            {
                task.learns_first = false;
            }
            Heard::Reply(Reply::Done) => {
                if let Some(adding) = task.swaps_with {
                    self.admin_task_ended(adding, Ok(None));
                }
                return self.admin_task_ended(injection, Ok(None));
            }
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

        // After a while, ask the real leader directly. Removed nodes keep naming a former leader,
        // and can redirect in a circle.
        let follows_redirects_for = match self.keys.patience {
            Some(_) => FIRST_TRIES,
            None => self.faults.verify_timeout - self.faults.verify_timeout / 2,
        };
        if let Some(leader) = leader
            && self.now > task.began + follows_redirects_for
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
        match (task.request, &mut self.liveness, &seen) {
            (AdminRequest::MakeLearner(_), ..) => return,
            (AdminRequest::Add(_), Some(liveness), Ok(_)) => liveness.added(),
            (AdminRequest::Remove(_), Some(liveness), Ok(_)) => liveness.removed(),
            _ => {}
        }
        if let (CONFIRMATIONS.., Action::Remove { node }) = (injection, &task.action) {
            let monitor = self.conductor.monitor();
            return monitor.member_answered(self.now, node, seen.is_ok());
        }
        if task.heals {
            if seen.is_ok() {
                self.faults.active.remove(&injection);
            }
            return self.healed(injection, Some(&task.action), seen);
        }

        match (&task.action, task.request, &seen) {
            (Action::Replace { node }, _, Ok(_)) => self.replace(self.place(node)),
            (action, AdminRequest::Remove(id), Ok(_))
                if self.draws_learner(id, STAYS_AS_LEARNER_PERCENT) =>
            {
                let request = AdminRequest::MakeLearner(id);
                self.start_admin_task(LEARNERS | injection, action, request, false);
            }
            _ => {}
        }
        self.injected(injection, &task.action, seen);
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

/// Two admin tasks that one request carries out.
#[derive(Clone, Copy)]
struct Swap {
    adding: u64,
    removing: u64,
    change: MemberChange,
}

/// The input that asks for the `change`, or else for the task's own request.
fn input<'a>(ticket: u64, request: AdminRequest, change: Option<MemberChange>) -> Input<'a> {
    let request = match (change, request) {
        (Some(change), _) => return Input::ChangeMembers { ticket, change },
        (None, AdminRequest::Add(id)) => Request::AddNode(id),
        (None, AdminRequest::Remove(id)) => Request::RemoveNode(id),
        (None, AdminRequest::MakeLearner(id)) => {
            let change = MemberChange::MakeLearner(id);
            return Input::ChangeMembers { ticket, change };
        }
        (None, AdminRequest::Transfer(id)) => Request::Transfer(id),
        (None, AdminRequest::Snapshot { .. }) => Request::Snapshot,
    };
    Input::Request { ticket, request }
}

/// Whether an input would remove or demote the only voter that the node at `place` knows. A
/// protocol need not guard against that, so such a request is lost.
pub(super) fn takes_the_last_voter(cores: &dyn Cores, place: usize, input: &Input<'_>) -> bool {
    let (Input::Request {
        request: Request::RemoveNode(taken),
        ..
    }
    | Input::ChangeMembers {
        change: MemberChange::MakeLearner(taken),
        ..
    }) = input
    else {
        return false;
    };
    let sets = cores.quorum_sets(place);
    sets.iter().any(|set| set.len() == 1 && set.contains(taken))
}
