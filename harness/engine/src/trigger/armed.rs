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
use super::rarity::Rarity;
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
pub(crate) struct Decision {
    pub(crate) kind: FaultKind,
    pub(crate) fault: Fault,
    pub(crate) after: Duration,
    pub(crate) duration: Duration,
    /// Whether this fault ends the earlier triggered faults that cut, delay or pause.
    pub(crate) moves: bool,
    /// Whether a hunt has added this fault's trigger to the scenario's own; see [`Trigger::chain`].
    pub(crate) chain: bool,
    pub(crate) max_down: Option<u32>,
    pub(crate) max_removed: u32,
    /// Whether the faults stay at this one's end; see [`Trigger::holds`].
    pub(crate) holds: bool,
    pub(crate) spacing: Spacing,
    /// The node whose connections are reset once the cut is in effect.
    pub(crate) resets: Option<usize>,
    /// If set, the fault ends once its node has missed this many updates.
    pub(crate) until: Option<BacklogGoal>,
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
    decision: Decision,
    /// A sample of the kind of event that the deferred fault waits for; `None` for any event.
    awaited: Option<NodeEvent>,
    events_to_skip: u64,
    until: Nanos,
}

impl ArmedTriggers {
    /// Sets up a run's triggers. Those with the same `chain` form a group, in which a trigger on
    /// `calm` begins each episode of faults.
    pub(crate) fn new(triggers: &[Trigger], nodes: Vec<NodeName>, seed: u64) -> Self {
        let mut armed = Vec::with_capacity(triggers.len());
        for trigger in triggers {
            // In a group with episodes, a limited trigger may not fire until the first has begun.
            let awaits_episode = !opens_episodes(trigger)
                && triggers
                    .iter()
                    .any(|other| opens_episodes(other) && other.chain == trigger.chain);
            let left = match trigger.times {
                Some(_) if awaits_episode => Some(0),
                times => times.map(u64::from),
            };
            armed.push(Armed {
                left,
                has_fired: false,
                has_yielded: false,
                calls: vec![0; nodes.len()],
                episode_end: None,
                lagging: None,
                trigger: trigger.clone(),
            });
        }

        let has_episodes = triggers.iter().any(opens_episodes);
        // Events are counted by their rarity only if a trigger waits for rare ones.
        let failover = triggers.iter().find_map(|trigger| match trigger.on {
            EventPattern::Rare(failover) => Some(failover),
            _ => None,
        });

        ArmedTriggers {
            triggers: armed,
            chance: Chance::new(seed, "triggers"),
            rarity: failover.map(|failover| Rarity::new(failover, nodes.len())),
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
    ) -> Vec<Decision> {
        if node >= self.nodes.len() {
            return Vec::new();
        }

        // A disk call that has not begun concerns only triggers on `before`. A sync is reported
        // again when it goes on, and the other triggers see it then.
        if let NodeEvent::Before { call, files, .. } = event {
            let Some(index) = self.count_call(now, node, *call, files) else {
                return Vec::new();
            };
            return self.fire(index, now, node, event).into_iter().collect();
        }
        if let NodeEvent::MemberChange { .. } = event {
            return self.decide_at_member_change(now, node, event);
        }

        self.note_send(node, event);
        // A fault that was deferred earlier may be waiting for this event.
        let mut decisions: Vec<Decision> =
            self.take_deferred(now, node, event).into_iter().collect();
        let rare = self
            .rarity
            .as_mut()
            .and_then(|rarity| rarity.count(now, node, event, self.episodes));

        let mut has_fired = false;
        for index in 0..self.triggers.len() {
            if self.triggers[index].yields_to(&self.earlier, now) {
                continue;
            }
            let armed = &self.triggers[index];
            let trigger = &armed.trigger;
            if armed.left == Some(0) {
                continue;
            }

            // A trigger on `calm` begins an episode, preferably at the leader. The others fire only
            // until that episode ends.
            let is_in_episode = armed.episode_end.is_none_or(|end| now <= end);
            let weight_percent = match &trigger.on {
                EventPattern::Calm(needed) if calm < *needed || !self.calm.has(trigger.awaits) => 0,
                EventPattern::Calm(_) if self.leader == Some(node) => 100,
                EventPattern::Calm(_) => FOLLOWER_WEIGHT,
                EventPattern::Rare(_) if is_in_episode => {
                    rare.as_ref().map_or(0, |rare| rare.weight)
                }
                pattern if is_in_episode && is_met(pattern, event) => 100,
                _ => 0,
            };

            // Both factors are percentages, so their product is in ten-thousandths.
            if weight_percent > 0
                && self.chance.below(10_000) < u64::from(weight_percent * trigger.percent)
            {
                has_fired = true;
                decisions.extend(self.fire(index, now, node, event));
            }
        }

        if let Some(rarity) = &mut self.rarity
            && let Some(rare) = rare
        {
            rarity.note(rare.signature, has_fired);
        }
        decisions
    }

    /// Only the triggers that wait for an operator's request see one. To all others it is no event,
    /// so that it changes none of their draws.
    fn decide_at_member_change(
        &mut self,
        now: Nanos,
        node: usize,
        event: &NodeEvent,
    ) -> Vec<Decision> {
        let mut decisions = Vec::new();
        for index in 0..self.triggers.len() {
            let armed = &mut self.triggers[index];
            let may_fire = armed.trigger.on == EventPattern::MemberChange
                && armed.left != Some(0)
                && armed.episode_end.is_none_or(|end| now <= end)
                && !armed.yields_to(&self.earlier, now);
            if may_fire && self.chance.percent(armed.trigger.percent) {
                decisions.extend(self.fire(index, now, node, event));
            }
        }
        decisions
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
    fn note_send(&mut self, node: usize, event: &NodeEvent) {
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
    fn take_deferred(&mut self, now: Nanos, node: usize, event: &NodeEvent) -> Option<Decision> {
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
        slot.take().map(|deferred| deferred.decision)
    }

    /// Fires a trigger and draws its fault. Returns `None` if the fault is deferred to a later
    /// event.
    fn fire(
        &mut self,
        index: usize,
        now: Nanos,
        node: usize,
        event: &NodeEvent,
    ) -> Option<Decision> {
        let armed = &mut self.triggers[index];
        armed.has_fired = true;
        armed.left = armed.left.map(|left| left - 1);
        let chain = armed.trigger.chain;
        if matches!(armed.trigger.on, EventPattern::Calm(_)) {
            let end = armed.trigger.episode.map(|length| now + length);
            self.open_episode(chain, end);
        }

        let receiver = event
            .peer()
            .filter(|peer| *peer < self.nodes.len() && *peer != node);
        let decision = self.draw(index, node, receiver);
        // From now on only the disk calls of the lagging node fire the group's triggers, which the
        // busy nodes would otherwise use up.
        if let Some(goal) = decision.until {
            for armed in group(&mut self.triggers, chain) {
                armed.lagging = Some(goal.node);
            }
        }

        let trigger = &self.triggers[index].trigger;
        if !self.chance.percent(trigger.defer) {
            return Some(decision);
        }

        let until = now + trigger.duration.min;
        self.defer(decision, node, receiver, until);
        None
    }

    /// Makes a fault wait for a later event of a randomly chosen kind. The fault expires at
    /// `until`.
    fn defer(&mut self, decision: Decision, node: usize, receiver: Option<usize>, until: Nanos) {
        // After a send, the fault may also wait for the receiver's next event, which shows that the
        // message has arrived. An index past the end of `awaitable` stands for that choice.
        let choices = self.awaitable.len() + usize::from(receiver.is_some());
        let awaited = self.awaitable.get(self.chance.index(choices)).cloned();
        let watched = match receiver {
            Some(receiver) if awaited.is_none() => receiver,
            _ => node,
        };
        self.deferred[watched] = Some(Deferred {
            decision,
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

    /// Draws the strike of a trigger for an event of `node`, which has a `receiver` if it is a
    /// send. Seeded runs depend on every draw here and on their order, also on those that stay
    /// unused.
    fn draw(&mut self, index: usize, node: usize, receiver: Option<usize>) -> Decision {
        let trigger = &self.triggers[index].trigger;
        let chance = &mut self.chance;
        let strike = trigger.strike[chance.index(trigger.strike.len())];

        let hits_receiver = chance.percent(trigger.peer);
        let mut victim = match receiver {
            Some(receiver) if hits_receiver => receiver,
            _ => node,
        };
        let node_count = self.nodes.len();
        // A fault that lasts until its node has missed updates spares the leader: it needs updates,
        // and some systems never replace their leader.
        let spares_leader = trigger.until.is_some() && self.leader == Some(victim);
        if spares_leader {
            victim = (victim + 1) % node_count;
        }

        // A strike at a single link needs the node at its other end.
        let any_other = (victim + 1 + chance.index(node_count - 1)) % node_count;
        let peer = match receiver {
            Some(receiver) if !spares_leader && !hits_receiver && chance.percent(50) => receiver,
            _ => any_other,
        };

        // The group is the node and the receivers of its latest message.
        let group = [&[node], &self.latest_sends[node].receivers[..]].concat();
        // Make no random draw if the trigger lacks `group`, so that stored plans still replay
        // exactly.
        let hits_group = trigger.group > 0
            && chance.percent(trigger.group)
            && strike.can_hit(group.len(), node_count);
        let victims = if hits_group { group } else { vec![victim] };

        let duration = span(chance, trigger.duration);
        let fault = match strike.fault(&self.nodes, &victims, peer, duration, chance) {
            Some(fault) => fault,
            None => self.draw_dependent_fault(index, strike, victim, any_other),
        };

        let trigger = &self.triggers[index].trigger;
        let chance = &mut self.chance;

        let duration = if fault.is_instant() {
            Duration::ZERO
        } else {
            duration
        };
        let is_cut = matches!(fault, Fault::Partition { .. } | Fault::OneWay { .. });
        let resets = is_cut && trigger.resets > 0 && chance.percent(trigger.resets);
        Decision {
            kind: strike.kind(),
            fault,
            resets: resets.then_some(victim),
            until: trigger.until.map(|backlog| BacklogGoal {
                backlog,
                node: victim,
            }),
            after: span(chance, trigger.after),
            duration,
            moves: chance.percent(trigger.moves),
            chain: trigger.chain,
            max_down: trigger.max_down,
            max_removed: trigger.max_removed,
            holds: trigger.holds > 0 && chance.percent(trigger.holds),
            spacing: trigger.spacing(),
        }
    }

    /// Draws the fault for a strike that depends on the leader or on the scenario: a transfer of
    /// leadership, a cut from a service, or a command of the user. A fault for a follower hits
    /// `any_other` if `victim` leads.
    fn draw_dependent_fault(
        &mut self,
        index: usize,
        strike: Strike,
        victim: usize,
        any_other: usize,
    ) -> Fault {
        let chance = &mut self.chance;
        let node_for = |aim| match (aim, self.leader) {
            (Aim::Any, _) => Selector::Node(self.nodes[victim].clone()),
            // Without a known leader this selector resolves to no node, and the fault is dropped.
            (_, None) => Selector::Leader,
            (Aim::Leader, Some(leader)) => Selector::Node(self.nodes[leader].clone()),
            (Aim::Follower, Some(leader)) => {
                let follower = if leader == victim { any_other } else { victim };
                Selector::Node(self.nodes[follower].clone())
            }
        };

        match strike {
            Strike::Transfer => Fault::Transfer {
                to: node_for(Aim::Follower),
            },
            Strike::CutService => {
                let service = Selector::any_service(self.declared.services(), chance);
                let groups = vec![vec![node_for(Aim::Any)], vec![service]];
                Fault::Partition { groups }
            }
            _ => {
                let commands = self.declared.commands(&self.triggers[index].trigger.faults);
                let (name, aim) = commands
                    .get(chance.index(commands.len()))
                    .cloned()
                    .unwrap_or_default();
                self.declared.planned(name, node_for(aim))
            }
        }
    }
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
fn span(chance: &mut Chance, range: SpanRange) -> Duration {
    let micros = |span: Duration| u64::try_from(span.as_micros()).unwrap_or(u64::MAX);
    let drawn = chance.log_uniform(micros(range.min.max(SPAN_MIN)), micros(range.max));
    Duration::from_micros(drawn).clamp(range.min, range.max)
}

#[cfg(test)]
mod tests;
