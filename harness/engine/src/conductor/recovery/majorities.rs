//! Shows that each node counts towards a majority after the faults. The run takes other nodes away
//! until a bare majority is left, and makes an update.
//!
//! The control comes before the faults: the cluster has to serve without any of its followers while
//! it is healthy. The leader stays, since a system need not be able to replace it. Clients make few
//! calls meanwhile, so that a node which is away misses almost nothing.

use std::collections::BTreeSet;
use std::time::Duration;

use testimony_core::Ending;

use crate::cluster::node::NodeName;
use crate::conductor::Conductor;
use crate::conductor::injections::absences::AbsenceState;
use crate::conductor::processes::{OpenCall, Purpose};
use crate::conductor::signal::{Command, Phase};
use crate::finding::{ATTEMPTS_MIN, Finding, FindingKind, Symptom, Wait, Waiting, listed};
use crate::proof::{Excuse, MajorityRecord};
use crate::units::nanos::Nanos;
use crate::units::span;

/// The time between two calls, unless the first is answered sooner.
const CALL_GAP: Duration = Duration::from_millis(250);
/// A bare majority gets at least this long, and two call timeouts, for its update.
const TRY_MIN: Duration = Duration::from_secs(3);
/// After each failed try, all nodes are together for the patience divided by the next of these. A
/// node may have to catch up, or to be made a voter, which may need the node that was away.
const REST_DIVISORS: [u32; 3] = [16, 4, 1];
/// The last try lasts for the patience divided by this.
const LAST_TRY_DIVISOR: u32 = 4;
/// A node that shows no position gets this many times the run's length to catch up, if that is
/// longer than the patience.
const CATCH_UP_FACTOR: u32 = 5;

type Nodes = BTreeSet<NodeName>;

/// The state of the control, or of the check after the faults.
#[derive(Clone, Debug)]
pub(in crate::conductor) struct Majorities {
    step: MajorityStep,
    began_at: Nanos,
    next_call_at: Nanos,
    /// Whether an update has completed that was called in the present step.
    has_served: bool,
    /// How many calls of the present step have failed.
    failed_calls: u64,
    /// The nodes that have been part of a bare majority which served.
    counted: Nodes,
    /// The tries that have failed since the last one that served.
    failed_tries: Vec<Nodes>,
    /// Why the last rest was too short to blame a node.
    excuse: Option<Excuse>,
    /// Whether no further node is taken away.
    is_ending: bool,
    /// Whether that is because nothing is left to try.
    is_complete: bool,
}

#[derive(Clone, Debug)]
enum MajorityStep {
    /// No node is away, and the cluster has to serve.
    Whole(Wait),
    /// The lab is taking these nodes away.
    Leaving(Nodes),
    /// The other nodes have to serve.
    Away(Nodes, Wait),
    /// The lab is bringing the nodes back.
    Returning,
    /// No node is away, so that all can catch up.
    Resting(Wait),
}

impl Majorities {
    fn new(wait: Wait, now: Nanos) -> Self {
        Majorities {
            step: MajorityStep::Whole(wait),
            began_at: now,
            next_call_at: now,
            has_served: false,
            failed_calls: 0,
            counted: Nodes::new(),
            failed_tries: Vec::new(),
            excuse: None,
            is_ending: false,
            is_complete: false,
        }
    }

    fn turn_to(&mut self, step: MajorityStep, now: Nanos) {
        self.step = step;
        self.next_call_at = now;
        self.has_served = false;
        self.failed_calls = 0;
    }

    fn is_last_try(&self) -> bool {
        self.failed_tries.len() == REST_DIVISORS.len()
    }

    pub(in crate::conductor) fn note_call(
        &mut self,
        call: &OpenCall,
        ending: &Ending,
        has_served: bool,
    ) {
        let (MajorityStep::Whole(wait) | MajorityStep::Away(_, wait)) = &self.step else {
            return;
        };
        if call.invoked_at < wait.since {
            return;
        }
        self.has_served |= has_served;
        match ending {
            // The workload may have to read a key before it updates one.
            Ending::Ok(_) => self.next_call_at = call.invoked_at + CALL_GAP / 10,
            Ending::Fail(_) | Ending::Info(_) => self.failed_calls += 1,
        }
    }
}

impl Conductor {
    /// Begins the control at the end of the warm-up, if the plan asks for the check and has not had
    /// it. Returns whether it has begun.
    pub(in crate::conductor) fn begin_control(&mut self) -> bool {
        if self.take_away.is_none() || self.monitor.observations().majorities.is_some() {
            return false;
        }
        self.monitor.observations().majorities = Some(MajorityRecord::Incomplete);
        let wait = self.monitor.begin_wait(self.now);
        self.majorities = Some(Majorities::new(wait, self.now));
        true
    }

    /// Begins the check, if the control has passed and every node can take part. Returns whether it
    /// has begun.
    pub(in crate::conductor) fn begin_majorities(&mut self) -> bool {
        let is_over = self.summary.interrupted || self.monitor.is_decided();
        if self.served_without.is_empty() || self.first_recovery.is_some() || is_over {
            return false;
        }
        let is_impaired = |node| self.monitor.is_damaged_or_lost(node);
        if self.nodes.iter().any(is_impaired) || self.monitor.is_under_fault() {
            return false;
        }
        self.first_recovery = self.recovered_after;
        let wait = self.monitor.begin_wait(self.now);
        self.majorities = Some(Majorities::new(wait, self.now));
        true
    }

    /// Takes the next step of the control or of the check, if that is due.
    pub(in crate::conductor) fn advance_majorities(&mut self) -> Vec<Command> {
        let Some(mut state) = self.majorities.take() else {
            return Vec::new();
        };
        if self.summary.interrupted || self.monitor.is_decided() {
            self.give_up_majorities(&mut state);
        }

        let mut commands = Vec::new();
        match (state.step.clone(), self.injections.absence()) {
            (MajorityStep::Whole(_) | MajorityStep::Resting(_), _) if state.is_ending => {}
            (MajorityStep::Whole(wait), _) => {
                commands.extend(self.await_whole_cluster(&mut state, wait));
            }
            (MajorityStep::Resting(wait), _) => self.rest(&mut state, wait),
            (MajorityStep::Leaving(_), AbsenceState::Requested)
            | (MajorityStep::Returning, AbsenceState::Healing) => {}
            (MajorityStep::Leaving(away), AbsenceState::InEffect) => {
                let wait = self.monitor.begin_wait(self.now);
                state.turn_to(MajorityStep::Away(away, wait), self.now);
            }
            (MajorityStep::Away(away, wait), AbsenceState::InEffect) => {
                if state.is_ending || self.judge_try(&mut state, away, wait) {
                    commands.extend(self.injections.end_absence(self.now));
                    state.turn_to(MajorityStep::Returning, self.now);
                }
            }
            (MajorityStep::Returning, AbsenceState::Over) => {
                let wait = self.monitor.begin_wait(self.now);
                state.turn_to(MajorityStep::Resting(wait), self.now);
            }
            // The fault or its heal has failed, or the fault has ended with a node's process.
            (_, absence) => {
                self.give_up_majorities(&mut state);
                let step = match absence {
                    AbsenceState::Healing => MajorityStep::Returning,
                    _ => MajorityStep::Resting(self.monitor.begin_wait(self.now)),
                };
                state.turn_to(step, self.now);
            }
        }

        if state.is_ending
            && matches!(
                state.step,
                MajorityStep::Whole(_) | MajorityStep::Resting(_)
            )
        {
            self.end_majorities(&state);
            return commands;
        }
        commands.extend(self.call_majority(&mut state));
        self.deadline = self.now + CALL_GAP / 10;
        self.majorities = Some(state);
        commands
    }

    /// Takes the next nodes away once the whole cluster has served and its leader is known.
    fn await_whole_cluster(&mut self, state: &mut Majorities, wait: Wait) -> Option<Command> {
        let lacks_leader = self.leader.is_some() && self.leader().is_none();
        if !state.has_served || lacks_leader {
            let limit = match self.phase {
                Phase::WarmUp => self.plan.recovery,
                _ => self.monitor.limit(),
            };
            if let Waiting::Over(_) = self.monitor.judge_wait(wait, &self.nodes, limit, self.now) {
                self.give_up_majorities(state);
            }
            return None;
        }

        // The control tries every set of followers. The check prefers the sets that have had it.
        let mut sets = minorities(&self.nodes, self.leader());
        if self.phase == Phase::WarmUp {
            sets.retain(|away| !self.served_without.contains(away));
        } else {
            let is_new = |away: &Nodes| !self.remaining_without(away).is_subset(&state.counted);
            sets.retain(is_new);
            sets.sort_by_key(|away| !self.served_without.contains(away));
        }
        let Some(away) = sets.into_iter().next() else {
            state.is_ending = true;
            state.is_complete = true;
            return None;
        };

        let command = self.injections.take_away(self.take_away?, &away, self.now);
        if let Some(Command::Inject { injection, .. }) = command {
            self.monitor.observations().absences.insert(injection);
        }
        state.turn_to(MajorityStep::Leaving(away), self.now);
        command
    }

    /// Leaves all nodes together for a while, if a try has failed.
    fn rest(&mut self, state: &mut Majorities, wait: Wait) {
        if let Some(index) = state.failed_tries.len().checked_sub(1) {
            let limit = self.time_to_catch_up() / REST_DIVISORS[index];
            match self.monitor.judge_wait(wait, &self.nodes, limit, self.now) {
                Waiting::Over(excuse) => state.excuse = excuse,
                Waiting::Within(_) | Waiting::Prolonged(_) => return,
            }
        }
        state.turn_to(
            MajorityStep::Whole(self.monitor.begin_wait(self.now)),
            self.now,
        );
    }

    /// Returns whether the try without the nodes that are `away` is over, and notes its result.
    fn judge_try(&mut self, state: &mut Majorities, away: Nodes, wait: Wait) -> bool {
        let majority = self.remaining_without(&away);
        if state.has_served {
            state.counted.extend(majority);
            state.failed_tries.clear();
            if self.phase == Phase::WarmUp {
                self.served_without.insert(away);
            }
            return true;
        }

        let mut limit = TRY_MIN.max(self.plan.call_timeout * 2);
        if state.is_last_try() {
            limit = (limit * 2).max(self.monitor.limit() / LAST_TRY_DIVISOR);
        }
        let majority = Vec::from_iter(majority);
        let Waiting::Over(excuse) = self.monitor.judge_wait(wait, &majority, limit, self.now)
        else {
            return false;
        };

        if self.phase == Phase::WarmUp {
            let record = MajorityRecord::Needs(Vec::from_iter(away));
            self.monitor.observations().majorities = Some(record);
            state.is_ending = true;
        } else if !state.is_last_try() {
            state.failed_tries.push(away);
        } else if state.failed_calls < ATTEMPTS_MIN {
            self.give_up_majorities(state);
        } else {
            self.report_needed_nodes(state, &away, excuse.or(state.excuse));
            state.is_ending = true;
        }
        true
    }

    /// Reports that the last try without the nodes that are `away` has failed too.
    fn report_needed_nodes(&mut self, state: &Majorities, away: &Nodes, excuse: Option<Excuse>) {
        let majority = self.remaining_without(away);
        let mut suspects = Vec::from_iter(majority.difference(&state.counted).cloned());
        // The leader has just served, with all nodes together.
        let leader = self.leader.as_ref().map(|(leader, _)| leader);
        if suspects.len() > 1 {
            suspects.retain(|node| Some(node) != leader);
        }
        let who = match &suspects[..] {
            [node] => node.to_string(),
            _ => format!("One of {}", listed(&suspects)),
        };
        let absent = listed(&Vec::from_iter(away.iter().cloned()));
        let took = Duration::from_secs(self.now.since(state.began_at).as_secs());
        let mut text = format!(
            "{who} did not count towards a majority after the faults. The cluster served with all \
             nodes, but not without {absent}, in {} tries within {}.",
            state.failed_tries.len() + 1,
            span::format(took)
        );

        let mut excuse = excuse;
        if self.served_without.contains(away) {
            text += &format!(" Before the faults, it had served without {absent}.");
        } else {
            excuse = Some(Excuse::NoControl);
        }
        let finding = Finding::new(FindingKind::Stall, self.now, suspects, text);
        let finding = finding.showing(Symptom::OutsideMajority).with_any(excuse);
        self.monitor.report_needed_nodes(finding);
    }

    /// Takes no further node away. A try that has failed leaves the run open.
    fn give_up_majorities(&mut self, state: &mut Majorities) {
        if std::mem::replace(&mut state.is_ending, true) || self.monitor.is_decided() {
            return;
        }
        let Some(away) = state.failed_tries.last() else {
            return;
        };
        let absent = listed(&Vec::from_iter(away.iter().cloned()));
        let text = format!(
            "After the faults, the cluster did not serve without {absent}. The run could not go on \
             trying, so a node may only have been catching up."
        );
        self.monitor
            .report(Finding::untested(FindingKind::Stall, self.now, text));
    }

    /// Goes on to the faults after the control. After the check, every node has to serve again.
    fn end_majorities(&mut self, state: &Majorities) {
        if self.phase == Phase::WarmUp {
            if !state.is_complete {
                self.served_without.clear();
            }
            // The clients have hardly worked in this time.
            self.started_at = self.started_at + self.now.since(state.began_at);
            self.deadline = self.now;
            return;
        }

        if state.is_complete {
            self.monitor.observations().majorities = Some(MajorityRecord::Served);
        }
        self.recover_again();
    }

    /// Makes the next call, if it is due. It goes to a node that is not away, the leader if any.
    fn call_majority(&mut self, state: &mut Majorities) -> Option<Command> {
        let mut nodes = match &state.step {
            MajorityStep::Whole(_) | MajorityStep::Resting(_) => self.nodes.clone(),
            MajorityStep::Away(away, _) => Vec::from_iter(self.remaining_without(away)),
            MajorityStep::Leaving(_) | MajorityStep::Returning => return None,
        };
        if self.now < state.next_call_at {
            return None;
        }
        if let Some(leader) = self.leader().filter(|leader| nodes.contains(leader)) {
            nodes = vec![leader.clone()];
        }

        let turn = usize::try_from(self.summary.invoked()).unwrap_or(0);
        let caller = self.processes.pick_for(&nodes[turn % nodes.len()])?;
        let call = self.workload.cheapest_update(caller.process, self.now);
        state.next_call_at = self.now + CALL_GAP;
        Some(self.invoke(&caller, call, Purpose::Work))
    }

    fn remaining_without(&self, away: &Nodes) -> Nodes {
        let others = self.nodes.iter().filter(|node| !away.contains(node));
        others.cloned().collect()
    }

    fn time_to_catch_up(&self) -> Duration {
        if self.monitor.sees_positions() {
            return self.monitor.limit();
        }
        let unseen = self.summary.worked.saturating_mul(CATCH_UP_FACTOR);
        self.monitor.limit().max(unseen)
    }
}

/// Every largest minority of the `nodes` that the `leader` is not in.
fn minorities(nodes: &[NodeName], leader: Option<&NodeName>) -> Vec<Nodes> {
    let size = (nodes.len() - 1) / 2;
    let mut sets = vec![Nodes::new()];
    for node in nodes.iter().filter(|node| Some(*node) != leader) {
        for mut set in sets.clone() {
            if set.len() < size {
                set.insert(node.clone());
                sets.push(set);
            }
        }
    }
    sets.retain(|set| set.len() == size);
    sets
}
