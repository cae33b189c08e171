//! Matches the events of one run against its triggers, and chooses the faults that they inject,
//! called strikes.
//!
//! A trigger on `calm` opens an *episode*, mostly with a strike at the leader. The cluster then
//! does what it rarely does, and the triggers on rare events strike at exactly that, which makes a
//! chain. An episode governs only the triggers of its own group, so a hunt's chain leaves the
//! triggers of the scenario as they were written.

use std::collections::BTreeMap;
use std::mem::discriminant;
use std::time::Duration;

use super::event::NodeEvent;
use super::log::RareCounts;
use super::rarity::{RareEvent, Rarity};
use super::spacing::{EarlierStrikes, Spacing};
use super::{Backlog, Calm, DiskCall, EventPattern, Strike, Trigger};
use crate::chance::Chance;
use crate::cluster::node::NodeName;
use crate::cluster::status::{ClusterStatus, NodeStatus};
use crate::fault::{DeclaredFaults, Fault, FaultKind, Selector};
use crate::scenario::Aim;
use crate::units::nanos::Nanos;
use crate::units::span::SpanRange;

/// Scales the chance, in percent, that a trigger on `calm` fires at an event of a node that does
/// not lead.
const FOLLOWER_WEIGHT: u32 = 8;
/// A fault that is deferred to a later event skips up to this many matching events before it
/// begins.
const PASSED_MAX: u64 = 2;
/// The least span that is drawn from a range, since a logarithmic scale cannot begin at zero.
const SPAN_MIN: Duration = Duration::from_micros(10);

/// A fault that a trigger has chosen to inject, with its nodes and times.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ChosenStrike {
    pub(crate) kind: FaultKind,
    pub(crate) fault: Fault,
    pub(crate) start_delay: Duration,
    pub(crate) duration: Duration,
    /// Whether this fault ends the earlier triggered faults that cut, delay or pause.
    pub(crate) ends_earlier_faults: bool,
    /// Whether a hunt has added this fault's trigger to the scenario's own; see [`Trigger::chain`].
    pub(crate) is_of_added_trigger: bool,
    pub(crate) max_down: Option<u32>,
    pub(crate) max_removed: u32,
    /// Whether the faults stay at this one's end; see [`Trigger::holds`].
    pub(crate) stays_until_majority_recovers: bool,
    pub(crate) spacing: Spacing,
    /// The node whose connections are reset once the cut is in effect.
    pub(crate) node_to_reset: Option<usize>,
    /// If set, the fault ends once its node has missed this many updates.
    pub(crate) backlog_goal: Option<BacklogGoal>,
}

/// The updates that a node has to miss before its triggered fault ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct BacklogGoal {
    pub(crate) backlog: Backlog,
    pub(crate) node: usize,
}

/// A message that a node has sent to one or more others.
#[derive(Clone, Debug, Default)]
struct Multicast {
    size: usize,
    receivers: Vec<usize>,
}

/// The triggers of a plan, and what they have seen.
#[derive(Clone, Debug)]
pub(crate) struct ArmedTriggers {
    triggers: Vec<Armed>,
    nodes: Vec<NodeName>,
    chance: Chance,
    rarity: Option<Rarity>,
    /// How many episodes of faults the triggers on `calm` have begun; `None` if there is no such
    /// trigger.
    episodes: Option<u64>,
    /// For each node, the triggered fault that waits for one of the node's next events, if any.
    deferred: Vec<Option<Deferred>>,
    /// One sample of each kind of event (send, sync, answer) that the lab has reported. A deferred
    /// fault waits for one of these kinds.
    awaitable: Vec<NodeEvent>,
    /// The last status in which each node told a role.
    last_statuses: Vec<NodeStatus>,
    leader: Option<usize>,
    /// The size of each node's latest message, and the nodes that it went to.
    latest_sends: Vec<Multicast>,
    pub(crate) calm: Calm,
    pub(crate) earlier: EarlierStrikes,
    declared: DeclaredFaults,
}

#[derive(Clone, Debug)]
struct Armed {
    trigger: Trigger,
    /// How often the trigger may still fire; `None` if there is no limit.
    left: Option<u64>,
    has_fired: bool,
    /// Whether the trigger has skipped an event to keep its `gap` or `overlap` with earlier faults.
    has_yielded: bool,
    /// How many calls of each node a trigger on `before` has counted.
    calls: Vec<u64>,
    /// When the trigger stops firing in the current episode of faults, if that has a time limit.
    episode_end: Option<Nanos>,
    /// The node that the current episode has made fall behind. Only its disk calls can fire the
    /// trigger, because the busy nodes would use the trigger up before it has received anything.
    lagging: Option<usize>,
}

#[derive(Clone, Debug)]
struct Deferred {
    chosen_strike: ChosenStrike,
    /// A sample of the kind of event that the deferred fault waits for; `None` for any event.
    awaited: Option<NodeEvent>,
    events_to_skip: u64,
    until: Nanos,
}

/// The circumstances of an event on which a trigger's chance to fire depends.
struct EventContext {
    now: Nanos,
    node: usize,
    time_without_faults: Duration,
    /// Scales the chance of a trigger on rare events, in percent.
    rarity_weight: u32,
}

/// The indexes of the nodes that a triggered fault involves.
struct StrikeTargets {
    victim: usize,
    /// The other end, if the fault cuts a single link.
    link_end: usize,
    /// The node that a fault for a follower hits if the victim leads.
    fallback_victim: usize,
}

impl ArmedTriggers {
    /// Sets up the state of a run's triggers, which inject faults in response to events of nodes.
    pub(crate) fn new(triggers: &[Trigger], nodes: Vec<NodeName>, seed: u64) -> Self {
        let armed = triggers
            .iter()
            .map(|trigger| arm(trigger, triggers, nodes.len()))
            .collect();
        let has_episodes = triggers.iter().any(opens_episodes);

        ArmedTriggers {
            triggers: armed,
            chance: Chance::new(seed, "triggers"),
            rarity: rarity_if_needed(triggers, nodes.len()),
            episodes: has_episodes.then_some(0),
            deferred: vec![None; nodes.len()],
            awaitable: Vec::new(),
            last_statuses: vec![NodeStatus::default(); nodes.len()],
            leader: None,
            latest_sends: vec![Multicast::default(); nodes.len()],
            calm: Calm::default(),
            earlier: EarlierStrikes::default(),
            declared: DeclaredFaults::default(),
            nodes,
        }
    }

    pub(crate) fn with_faults(self, declared: DeclaredFaults) -> Self {
        ArmedTriggers { declared, ..self }
    }

    /// The events will be those of real servers, which log many lines at a time.
    pub(crate) fn expect_bursts(&mut self) {
        self.rarity.iter_mut().for_each(Rarity::expect_bursts);
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.triggers.is_empty()
    }

    /// Takes a status in, and returns the changes of role and term that it shows.
    pub(crate) fn changes_in(&mut self, status: &ClusterStatus) -> Vec<(usize, NodeEvent)> {
        self.calm.note_status(status);
        let leader = status.leader();
        self.leader = self.nodes.iter().position(|name| Some(name) == leader);
        let mut changes = Vec::new();
        for (place, (name, last)) in self.nodes.iter().zip(&mut self.last_statuses).enumerate() {
            if let Some(now) = status
                .nodes
                .get(name)
                .filter(|answer| answer.role.is_some())
            {
                changes.extend(NodeEvent::between(last, now).map(|event| (place, event)));
                last.clone_from(now);
            }
        }
        changes
    }

    /// Counts an event towards the statistics of rare events without firing a trigger, as during
    /// the warm-up.
    pub(crate) fn learn(&mut self, now: Nanos, node: usize, event: &NodeEvent) {
        let counts = node < self.nodes.len() && event.is_own_act();
        if counts && let Some(rarity) = &mut self.rarity {
            rarity.count(now, node, event, self.episodes);
        }
    }

    /// Matches a node's event against all triggers, and returns the faults to inject. `calm` is the
    /// time since a triggered fault was last waiting or in effect.
    pub(crate) fn decide(
        &mut self,
        now: Nanos,
        node: usize,
        event: &NodeEvent,
        calm: Duration,
    ) -> Vec<ChosenStrike> {
        if node >= self.nodes.len() {
            return Vec::new();
        }

        match event {
            // A disk call that has not begun concerns only triggers on `before`. A sync is reported
            // again when it goes on, and the other triggers see it then.
            NodeEvent::Before { call, files, .. } => {
                let Some(index) = self.count_call(now, node, *call, files) else {
                    return Vec::new();
                };
                self.fire(index, now, node, event).into_iter().collect()
            }
            NodeEvent::MemberChange { .. } => self.decide_at_member_change(now, node, event),
            _ => self.offer_to_all_triggers(now, node, event, calm),
        }
    }

    /// Returns the faults to inject in response to an event, such as a node sending a message.
    /// A trigger is a rule such as "sometimes kill a node right after it sends".
    fn offer_to_all_triggers(
        &mut self,
        now: Nanos,
        node: usize,
        event: &NodeEvent,
        time_without_faults: Duration,
    ) -> Vec<ChosenStrike> {
        // A fault may hit a sender together with its receivers, so keep track of them.
        self.remember_receivers_if_send(node, event);

        // A fault that was deferred earlier may be waiting for this event.
        let mut faults = Vec::from_iter(self.take_deferred(now, node, event));

        // Some triggers prefer rare events, so find out how rare this one is.
        let rare_event = self.count_for_rarity(now, node, event);
        let context = EventContext {
            now,
            node,
            time_without_faults,
            rarity_weight: rare_event.as_ref().map_or(0, |rare| rare.weight),
        };

        // Give every trigger its chance to fire.
        let mut any_fired = false;
        for trigger_index in 0..self.triggers.len() {
            if self.should_fire(trigger_index, event, &context) {
                any_fired = true;
                faults.extend(self.fire(trigger_index, now, node, event));
            }
        }

        self.record_rare_event_outcome(rare_event, any_fired);
        faults
    }

    /// Counts an event, and returns how rare it is if it is rare and a trigger waits for such ones.
    fn count_for_rarity(
        &mut self,
        now: Nanos,
        node: usize,
        event: &NodeEvent,
    ) -> Option<RareEvent> {
        self.rarity.as_mut()?.count(now, node, event, self.episodes)
    }

    /// Records whether a rare event fired a trigger, for [`Self::coverage`].
    fn record_rare_event_outcome(&mut self, rare_event: Option<RareEvent>, any_fired: bool) {
        if let Some(rarity) = &mut self.rarity
            && let Some(rare_event) = rare_event
        {
            rarity.note(rare_event.signature, any_fired);
        }
    }

    /// Decides at random whether the trigger with this index fires at an event.
    fn should_fire(&mut self, index: usize, event: &NodeEvent, context: &EventContext) -> bool {
        let is_too_soon = self.triggers[index].yields_to(&self.earlier, context.now);
        let armed = &self.triggers[index];
        if is_too_soon || armed.left == Some(0) {
            return false;
        }

        // Both factors are percentages, so their product is in ten-thousandths.
        let weight = self.weight_percent(armed, event, context);
        weight > 0 && self.chance.below(10_000) < u64::from(weight * armed.trigger.percent)
    }

    /// Returns the percentage by which an event scales a trigger's chance to fire.
    fn weight_percent(&self, armed: &Armed, event: &NodeEvent, context: &EventContext) -> u32 {
        // A trigger on `calm` begins an episode, preferably at the leader. The others fire only
        // until that episode ends.
        let is_in_episode = armed.episode_end.is_none_or(|end| context.now <= end);
        match &armed.trigger.on {
            EventPattern::Calm(needed) if context.time_without_faults < *needed => 0,
            EventPattern::Calm(_) if !self.calm.has(armed.trigger.awaits) => 0,
            EventPattern::Calm(_) if self.leader == Some(context.node) => 100,
            EventPattern::Calm(_) => FOLLOWER_WEIGHT,
            EventPattern::Rare(_) if is_in_episode => context.rarity_weight,
            pattern if is_in_episode && is_met(pattern, event) => 100,
            _ => 0,
        }
    }

    /// Only the triggers that wait for an operator's request see one. To all others it is no event,
    /// so that it changes none of their draws.
    fn decide_at_member_change(
        &mut self,
        now: Nanos,
        node: usize,
        event: &NodeEvent,
    ) -> Vec<ChosenStrike> {
        let mut chosen_strikes = Vec::new();
        for index in 0..self.triggers.len() {
            let armed = &mut self.triggers[index];
            let may_fire = armed.trigger.on == EventPattern::MemberChange
                && armed.left != Some(0)
                && armed.episode_end.is_none_or(|end| now <= end)
                && !armed.yields_to(&self.earlier, now);
            if may_fire && self.chance.percent(armed.trigger.percent) {
                chosen_strikes.extend(self.fire(index, now, node, event));
            }
        }
        chosen_strikes
    }

    /// The triggers that have never fired, with their numbers from 1. A trigger that skipped an
    /// event for its `gap` or `overlap` is left out, because the run had another fault in its
    /// place.
    pub(crate) fn unfired(&self) -> impl Iterator<Item = (usize, &Trigger)> {
        let numbered = (1..).zip(&self.triggers);
        numbered
            .filter(|(_, armed)| !armed.has_fired && !armed.has_yielded)
            .map(|(number, armed)| (number, &armed.trigger))
    }

    /// For each kind of rare event, how often it occurred and how often it fired a trigger.
    pub(crate) fn coverage(&self) -> BTreeMap<String, RareCounts> {
        self.rarity.iter().flat_map(Rarity::coverage).collect()
    }

    /// Counts a disk call that the lab holds back, for each trigger that waits for such calls.
    /// Returns the index of the first trigger that fires.
    fn count_call(
        &mut self,
        now: Nanos,
        node: usize,
        call: DiskCall,
        files: &[String],
    ) -> Option<usize> {
        let mut first = None;
        for (index, armed) in self.triggers.iter_mut().enumerate() {
            let is_open = armed.episode_end.is_none_or(|end| now <= end)
                && armed.lagging.is_none_or(|lagging| lagging == node);
            if !armed.yields_to(&self.earlier, now)
                && let EventPattern::Before(pattern) = &armed.trigger.on
                && pattern.counts(call, files)
                && is_open
                && armed.left != Some(0)
            {
                armed.calls[node] += 1;
                let is_nth = armed.calls[node].is_multiple_of(pattern.nth.unwrap_or(1).into());
                if is_nth && self.chance.percent(armed.trigger.percent) {
                    first.get_or_insert(index);
                }
            }
        }
        first
    }

    /// Sends of one size in a row, each to another node, are taken for one message.
    fn remember_receivers_if_send(&mut self, node: usize, event: &NodeEvent) {
        if let NodeEvent::Send { to, bytes, .. } = *event
            && to < self.nodes.len()
            && to != node
        {
            let Multicast { size, receivers } = &mut self.latest_sends[node];
            if std::mem::replace(size, bytes) != bytes || receivers.contains(&to) {
                receivers.clear();
            }
            receivers.push(to);
        }
    }

    /// Takes the deferred fault that waits for this event of `node`, unless it has expired or has
    /// more events to skip.
    fn take_deferred(
        &mut self,
        now: Nanos,
        node: usize,
        event: &NodeEvent,
    ) -> Option<ChosenStrike> {
        let is_alike = |other: &NodeEvent| discriminant(other) == discriminant(event);
        let is_output = matches!(
            event,
            NodeEvent::Send { .. } | NodeEvent::Sync { .. } | NodeEvent::Answer
        );
        if is_output && !self.awaitable.iter().any(is_alike) {
            self.awaitable.push(event.clone());
        }
        let slot = &mut self.deferred[node];
        slot.take_if(|deferred| deferred.until < now);
        let deferred = slot.as_mut();
        let deferred =
            deferred.filter(|deferred| deferred.awaited.as_ref().is_none_or(is_alike))?;
        if deferred.events_to_skip > 0 {
            deferred.events_to_skip -= 1;
            return None;
        }
        slot.take().map(|deferred| deferred.chosen_strike)
    }

    /// Fires the trigger with this index, and returns the fault to inject now. Returns `None` if
    /// the fault is deferred to a later event.
    fn fire(
        &mut self,
        index: usize,
        now: Nanos,
        node: usize,
        event: &NodeEvent,
    ) -> Option<ChosenStrike> {
        self.record_firing(index, now);

        let receiver = event
            .peer()
            .filter(|peer| *peer < self.nodes.len() && *peer != node);
        let chosen_strike = self.draw(index, node, receiver);
        self.focus_on_lagging_node(&chosen_strike);

        let trigger = &self.triggers[index].trigger;
        if self.chance.percent(trigger.defer) {
            let expires_at = now + trigger.duration.min;
            self.defer(chosen_strike, node, receiver, expires_at);
            return None;
        }
        Some(chosen_strike)
    }

    /// Counts a firing against the trigger's limit, and begins an episode if it is one on `calm`.
    fn record_firing(&mut self, index: usize, now: Nanos) {
        let armed = &mut self.triggers[index];
        armed.has_fired = true;
        armed.left = armed.left.map(|left| left - 1);
        if opens_episodes(&armed.trigger) {
            let chain = armed.trigger.chain;
            let end = armed.trigger.episode.map(|length| now + length);
            self.open_episode(chain, end);
        }
    }

    /// If the fault makes a node fall behind, lets only that node's disk calls fire the group's
    /// triggers, which the busy nodes would otherwise use up.
    fn focus_on_lagging_node(&mut self, chosen_strike: &ChosenStrike) {
        if let Some(goal) = chosen_strike.backlog_goal {
            for armed in group(&mut self.triggers, chosen_strike.is_of_added_trigger) {
                armed.lagging = Some(goal.node);
            }
        }
    }

    /// Makes a fault wait for a later event of a randomly chosen kind. The fault expires at
    /// `until`.
    fn defer(
        &mut self,
        chosen_strike: ChosenStrike,
        node: usize,
        receiver: Option<usize>,
        until: Nanos,
    ) {
        // After a send, the fault may also wait for the receiver's next event, which shows that the
        // message has arrived. An index past the end of `awaitable` stands for that choice.
        let choices = self.awaitable.len() + usize::from(receiver.is_some());
        let awaited = self.awaitable.get(self.chance.index(choices)).cloned();
        let watched = match receiver {
            Some(receiver) if awaited.is_none() => receiver,
            _ => node,
        };
        self.deferred[watched] = Some(Deferred {
            chosen_strike,
            awaited,
            events_to_skip: self.chance.log_uniform(1, PASSED_MAX + 1) - 1,
            until,
        });
    }

    /// Begins an episode of faults for one group of triggers: resets their counters, and draws how
    /// often each may fire until `end`.
    fn open_episode(&mut self, chain: bool, end: Option<Nanos>) {
        self.episodes = self.episodes.map(|episodes| episodes + 1);
        for armed in group(&mut self.triggers, chain) {
            armed.episode_end = end;
            armed.lagging = None;
            armed.calls.fill(0);
            if !matches!(armed.trigger.on, EventPattern::Calm(_)) {
                let times = armed.trigger.times;
                armed.left = times.map(|times| self.chance.between(1, times.into()));
            }
        }
    }

    /// Chooses a random fault for the trigger with this index, at an event of `node`. If the event
    /// is a send, `receiver` gets the message.
    ///
    /// Seeded runs depend on every random draw here and on their order, also on the unused ones.
    fn draw(&mut self, index: usize, node: usize, receiver: Option<usize>) -> ChosenStrike {
        let allowed = &self.triggers[index].trigger.strike;
        let strike = allowed[self.chance.index(allowed.len())];

        let targets = self.draw_targets(index, node, receiver);
        let victims = self
            .draw_victim_group(index, strike, node)
            .unwrap_or_else(|| vec![targets.victim]);

        let chance = &mut self.chance;
        let duration = draw_duration(chance, self.triggers[index].trigger.duration);
        let fault = strike
            .fault(&self.nodes, &victims, targets.link_end, duration, chance)
            .unwrap_or_else(|| self.draw_dependent_fault(index, strike, &targets));

        let duration = if fault.is_instant() {
            Duration::ZERO
        } else {
            duration
        };
        self.draw_options(index, strike.kind(), fault, targets.victim, duration)
    }

    /// Randomly chooses the nodes to hit, after an event of `event_node` has fired a trigger. If
    /// that node has sent a message, `receiver` is its destination.
    fn draw_targets(
        &mut self,
        trigger_index: usize,
        event_node: usize,
        receiver: Option<usize>,
    ) -> StrikeTargets {
        let trigger = &self.triggers[trigger_index].trigger;
        let chance = &mut self.chance;
        let node_count = self.nodes.len();

        // `trigger.peer` is the percentage of faults that hit the receiver in place of the sender.
        let prefers_receiver = chance.percent(trigger.peer);
        let first_choice = match receiver {
            Some(receiver) if prefers_receiver => receiver,
            _ => event_node,
        };

        // Some faults last until the victim has missed enough updates. Those need a working leader,
        // and some systems never replace theirs, so hit the next node instead.
        let needs_working_leader = trigger.until.is_some();
        let spares_leader = needs_working_leader && self.leader == Some(first_choice);
        let victim = if spares_leader {
            (first_choice + 1) % node_count
        } else {
            first_choice
        };

        // A fault of a single link needs the link's other end. If the victim has just sent a
        // message, take its receiver half of the time.
        let random_other_node = draw_node_except(victim, node_count, chance);
        let victim_is_sender = !spares_leader && !prefers_receiver;
        let link_end = match receiver {
            Some(receiver) if victim_is_sender && chance.percent(50) => receiver,
            _ => random_other_node,
        };

        StrikeTargets {
            victim,
            link_end,
            // A fault that is meant for a follower hits this node if the victim leads.
            fallback_victim: random_other_node,
        }
    }

    /// Decides at random whether a fault hits `node` together with the receivers of its latest
    /// message. If so, returns all those nodes.
    fn draw_victim_group(
        &mut self,
        index: usize,
        strike: Strike,
        node: usize,
    ) -> Option<Vec<usize>> {
        if !draw_if_enabled(&mut self.chance, self.triggers[index].trigger.group) {
            return None;
        }
        // Replicas hold the same data, so their disks fill up together.
        if strike == Strike::FailWrites {
            return Some(Vec::from_iter(0..self.nodes.len()));
        }
        let group = [&[node], &self.latest_sends[node].receivers[..]].concat();
        strike
            .can_hit(group.len(), self.nodes.len())
            .then_some(group)
    }

    /// Decides when a fault starts and ends and how it interacts with other faults, by drawing from
    /// the ranges and percentages that its trigger configures.
    fn draw_options(
        &mut self,
        trigger_index: usize,
        kind: FaultKind,
        fault: Fault,
        victim: usize,
        duration: Duration,
    ) -> ChosenStrike {
        let trigger = &self.triggers[trigger_index].trigger;
        let chance = &mut self.chance;

        // Stored runs replay only with the same sequence of random numbers. So keep this order,
        // and keep `draw_if_enabled`, which unlike `percent` uses up no number at 0%.
        let cuts_links = matches!(fault, Fault::Partition { .. } | Fault::OneWay { .. });
        let resets_connections = cuts_links && draw_if_enabled(chance, trigger.resets);
        let start_delay = draw_duration(chance, trigger.after);
        let ends_earlier_faults = chance.percent(trigger.moves);
        let stays_until_majority_recovers = draw_if_enabled(chance, trigger.holds);

        // Some faults end once the victim has missed a given number of updates.
        let backlog_goal = trigger.until.map(|backlog| BacklogGoal {
            backlog,
            node: victim,
        });

        ChosenStrike {
            kind,
            fault,
            node_to_reset: resets_connections.then_some(victim),

            // When it starts and ends.
            start_delay,
            duration,
            backlog_goal,
            stays_until_majority_recovers,

            // How it interacts with other faults. Those of the triggers that a hunt has added and
            // those of the scenario's own triggers never end each other.
            ends_earlier_faults,
            is_of_added_trigger: trigger.chain,
            max_down: trigger.max_down,
            max_removed: trigger.max_removed,
            spacing: trigger.spacing(),
        }
    }

    /// Builds a fault that depends on the leader or on the scenario: a transfer of leadership, a
    /// cut from a random service, or a random command of the user.
    fn draw_dependent_fault(
        &mut self,
        index: usize,
        strike: Strike,
        targets: &StrikeTargets,
    ) -> Fault {
        match strike {
            Strike::Transfer => Fault::Transfer {
                to: self.select_node(Aim::Follower, targets),
            },
            Strike::CutService => {
                let service = Selector::any_service(self.declared.services(), &mut self.chance);
                let groups = vec![vec![self.select_node(Aim::Any, targets)], vec![service]];
                Fault::Partition { groups }
            }
            _ => {
                let commands = self.declared.commands(&self.triggers[index].trigger.faults);
                let chosen = self.chance.index(commands.len());
                let (name, aim) = commands.get(chosen).cloned().unwrap_or_default();
                self.declared.planned(name, self.select_node(aim, targets))
            }
        }
    }

    /// Selects a node with the role that `aim` asks for, preferably the victim.
    fn select_node(&self, aim: Aim, targets: &StrikeTargets) -> Selector {
        let node = match self.leader {
            _ if aim == Aim::Any => targets.victim,
            // Without a known leader this selector resolves to no node, and the fault is dropped.
            None => return Selector::Leader,
            Some(leader) if aim == Aim::Leader => leader,
            Some(leader) if leader == targets.victim => targets.fallback_victim,
            Some(_) => targets.victim,
        };
        Selector::Node(self.nodes[node].clone())
    }
}

/// Returns the index of a random node other than `excluded`, if the cluster has another.
fn draw_node_except(excluded: usize, node_count: usize, chance: &mut Chance) -> usize {
    (excluded + 1 + chance.index(node_count - 1)) % node_count
}

/// Creates the initial state of one trigger. Triggers with the same `chain` form a group.
fn arm(trigger: &Trigger, all_triggers: &[Trigger], node_count: usize) -> Armed {
    // In a group with episodes, a limited trigger may not fire until the first has begun.
    let awaits_episode = !opens_episodes(trigger)
        && all_triggers
            .iter()
            .any(|other| opens_episodes(other) && other.chain == trigger.chain);
    let left = match trigger.times {
        Some(_) if awaits_episode => Some(0),
        times => times.map(u64::from),
    };
    Armed {
        left,
        has_fired: false,
        has_yielded: false,
        calls: vec![0; node_count],
        episode_end: None,
        lagging: None,
        trigger: trigger.clone(),
    }
}

/// Creates the statistics of events if a trigger waits for rare ones.
fn rarity_if_needed(triggers: &[Trigger], node_count: usize) -> Option<Rarity> {
    triggers.iter().find_map(|trigger| match trigger.on {
        EventPattern::Rare(failover) => Some(Rarity::new(failover, node_count)),
        _ => None,
    })
}

/// Decides at random whether to use an option. It draws no number if the option is off, so that
/// stored plans without the option still replay exactly.
fn draw_if_enabled(chance: &mut Chance, percent: u32) -> bool {
    percent > 0 && chance.percent(percent)
}

fn opens_episodes(trigger: &Trigger) -> bool {
    matches!(trigger.on, EventPattern::Calm(_))
}

impl Armed {
    /// Whether the trigger must skip an event to keep its distance from earlier strikes. If so, it
    /// is marked as having yielded.
    fn yields_to(&mut self, earlier: &EarlierStrikes, now: Nanos) -> bool {
        let yields = !earlier.admit(self.trigger.spacing(), now);
        self.has_yielded |= yields;
        yields
    }
}

/// The triggers that a hunt has added to the scenario's own if `chain` is set, and else the others.
/// Each group has its own episodes.
fn group(triggers: &mut [Armed], chain: bool) -> impl Iterator<Item = &mut Armed> {
    let all = triggers.iter_mut();
    all.filter(move |armed| armed.trigger.chain == chain)
}

fn is_met(condition: &EventPattern, event: &NodeEvent) -> bool {
    match (condition, event) {
        (EventPattern::Log(text), NodeEvent::Log(line)) => line.contains(text),
        (EventPattern::Role(wanted), NodeEvent::Role(role)) => wanted == role,
        (EventPattern::Sync, NodeEvent::Sync { .. })
        | (EventPattern::Send, NodeEvent::Send { .. })
        | (EventPattern::Answer, NodeEvent::Answer)
        | (EventPattern::Vote, NodeEvent::Vote) => true,
        _ => false,
    }
}

/// Draws a span from the range, uniformly on a logarithmic scale.
fn draw_duration(chance: &mut Chance, range: SpanRange) -> Duration {
    let micros = |span: Duration| u64::try_from(span.as_micros()).unwrap_or(u64::MAX);
    let drawn = chance.log_uniform(micros(range.min.max(SPAN_MIN)), micros(range.max));
    Duration::from_micros(drawn).clamp(range.min, range.max)
}

#[cfg(test)]
mod tests;
