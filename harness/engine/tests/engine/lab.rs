//! A minimal lab with virtual time, one store, one leader at a time, and faults that can fail. It
//! asserts the rules between conductor and lab as it goes.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha8Rng;
use testimony_engine::finding::Finding;
use testimony_engine::proof::MajorityRecord;
use testimony_engine::trigger::NodeEvent;
use testimony_engine::{
    Action, ClusterStatus, Command, Conductor, Link, Nanos, NodeName, NodeStatus, Phase, Plan,
    ProcessId, Role, RunSummary, Signal, Stretch,
};
use testimony_history::{Answer, Call, Ending, Function, Model, Value};

/// The bug planted in the store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Flaw {
    None,
    /// Every nth update is acknowledged, but not applied.
    LosesEvery(u64),
    /// A killed leader takes its last updates with it.
    LosesOnKill,
    /// A leader that is cut off answers reads from its old state.
    StaleReads,
}

/// How the lab behaves.
#[derive(Clone, Debug)]
pub(crate) struct Options {
    pub(crate) seed: u64,
    pub(crate) flaw: Flaw,
    /// How often, in percent, a fault fails, its heal fails, or neither is ever answered.
    pub(crate) trouble: u64,
    /// Whether the cluster stops answering for good after so many operations.
    pub(crate) dies_after: Option<u64>,
    /// Whether it still answers reads then.
    pub(crate) reads_on: bool,
    /// Whether a heal takes most of a second.
    pub(crate) slow_heals: bool,
    /// When the user interrupts.
    pub(crate) interrupts: Vec<Duration>,
    /// Whether the lab keeps every `WakeAt`, instead of the last one only.
    pub(crate) keeps_wakes: bool,
    /// Present if the lab imitates one of real processes.
    pub(crate) real: Option<Real>,
}

/// The delays and failures by which the lab imitates real processes.
#[derive(Clone, Debug, Default)]
pub(crate) struct Real {
    pub(crate) first_start: Duration,
    /// How much longer than usual an election takes.
    pub(crate) election: Duration,
    /// How much longer than usual a heal takes.
    pub(crate) heal: Duration,
    /// How much longer than usual every tenth call takes.
    pub(crate) slow_call: Duration,
    /// How much longer than usual a read takes once the faults are over.
    pub(crate) last_read: Duration,
    /// A key whose calls all time out from this phase on.
    pub(crate) stuck: Option<(Value, Phase)>,
    /// A node whose reads all fail from this phase on.
    pub(crate) unreadable: Option<(NodeName, Phase)>,
    /// A node that counts towards no majority for so long after the heal of its first kill.
    pub(crate) behind: Option<(NodeName, Duration)>,
    /// A node without which no call completes.
    pub(crate) needed: Option<NodeName>,
    /// Whether no status names a leader.
    pub(crate) hides_leader: bool,
}

/// One operation as the lab saw it.
#[derive(Clone, Debug)]
pub(crate) struct Seen {
    pub(crate) process: ProcessId,
    pub(crate) call: Call,
    pub(crate) invoked: Nanos,
    pub(crate) ended: Option<(Nanos, Ending)>,
}

/// A run that is over.
pub(crate) struct Outcome {
    pub(crate) commands: Vec<(Nanos, Command)>,
    pub(crate) seen: Vec<Seen>,
    pub(crate) summary: RunSummary,
    pub(crate) stretch: Option<Stretch>,
    pub(crate) findings: Vec<Finding>,
    pub(crate) majorities: Option<MajorityRecord>,
    /// The injections that only served to leave a bare majority.
    pub(crate) absences: BTreeSet<u64>,
    pub(crate) has_unlisted_probes: bool,
    /// When each injection of the plan or a trigger was verified, and when each heal was.
    pub(crate) began: BTreeMap<u64, Nanos>,
    pub(crate) ended: BTreeMap<u64, Nanos>,
    pub(crate) steps: u64,
    pub(crate) ended_at: Nanos,
    /// Injections asked for, and those healed or instant.
    pub(crate) injected: BTreeSet<u64>,
    pub(crate) healed: BTreeSet<u64>,
    pub(crate) still_broken: BTreeMap<u64, Action>,
    /// The most nodes that were killed or stopped at a time.
    pub(crate) down_max: usize,
}

enum Happening {
    Wake,
    Apply(usize, NodeName),
    Reply(usize, Ending),
    Injected(u64),
    Healed(u64),
    Poll,
    Elect,
    Interrupt,
}

/// An update's time and key, and the value that it replaced.
struct Undo {
    at: Nanos,
    key: Value,
    before: Option<Value>,
}

/// A place in the lab's queue. Happenings of the same time keep the order of their numbers.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct QueueKey {
    at: Nanos,
    number: u64,
}

struct Lab<'a> {
    plan: &'a Plan,
    options: &'a Options,
    conductor: Conductor,
    now: Nanos,
    queue: BTreeMap<QueueKey, Happening>,
    queued: u64,
    wake: Option<QueueKey>,
    rng: ChaCha8Rng,
    nodes: Vec<NodeName>,
    leader: Option<NodeName>,
    term: u64,
    store: BTreeMap<Value, Value>,
    /// The data that each deposed leader still holds.
    stale: BTreeMap<NodeName, BTreeMap<Value, Value>>,
    /// The last updates, to be undone if the leader takes them with it.
    undo: Vec<Undo>,
    updates: u64,
    /// When the node that falls behind has caught up.
    caught_up_at: Option<Nanos>,
    active: BTreeMap<u64, Action>,
    calling: BTreeSet<ProcessId>,
    retired: BTreeSet<ProcessId>,
    finished: bool,
    out: Outcome,
}

pub(crate) fn options(seed: u64) -> Options {
    Options {
        seed,
        flaw: Flaw::None,
        trouble: 0,
        dies_after: None,
        reads_on: false,
        slow_heals: false,
        interrupts: Vec::new(),
        keeps_wakes: false,
        real: None,
    }
}

pub(crate) fn run(plan: &Plan, options: &Options) -> Outcome {
    let mut lab = Lab::new(plan, options);
    lab.tell(Signal::Started);
    let stretch = lab.conductor.stretch();
    let longer = stretch.map_or(Duration::ZERO, |limits| {
        (limits.limit + limits.final_reads) * 10
    });
    let limit = lab.now + plan.time_max() + longer + Duration::from_secs(1);
    while !lab.finished {
        let (key, happening) = lab
            .queue
            .pop_first()
            .expect("the run hangs: nothing is due");
        assert!(key.at <= limit, "the run takes longer than {limit}");
        if lab.wake == Some(key) {
            lab.wake = None;
        }
        lab.now = key.at;
        lab.happen(happening);
    }
    assert!(
        lab.conductor.step(lab.now, Signal::Woke).is_empty(),
        "a command after the end"
    );
    lab.out.summary = lab.conductor.summary();
    lab.out.stretch = lab.conductor.stretch();
    let monitor = lab.conductor.monitor();
    lab.out.findings = monitor.findings();
    let seen = monitor.end_record(lab.now).observations;
    lab.out.majorities = seen.majorities;
    lab.out.began.retain(|id, _| !seen.absences.contains(id));
    lab.out.absences = seen.absences;
    lab.out.has_unlisted_probes = seen.has_unlisted_probes;
    lab.out.ended_at = lab.now;
    lab.out.still_broken = lab.active;
    lab.out
}

impl<'a> Lab<'a> {
    fn new(plan: &'a Plan, options: &'a Options) -> Self {
        let nodes = plan.node_names();
        let mut lab = Lab {
            plan,
            options,
            conductor: match &options.real {
                Some(real) => Conductor::new(plan).in_real_time(real.first_start),
                None => Conductor::new(plan),
            },
            now: Nanos::from_millis(1_700),
            queue: BTreeMap::new(),
            queued: 0,
            wake: None,
            rng: ChaCha8Rng::seed_from_u64(options.seed),
            leader: nodes.first().cloned(),
            nodes,
            term: 1,
            store: BTreeMap::new(),
            stale: BTreeMap::new(),
            undo: Vec::new(),
            updates: 0,
            caught_up_at: None,
            active: BTreeMap::new(),
            calling: BTreeSet::new(),
            retired: BTreeSet::new(),
            finished: false,
            out: Outcome {
                commands: Vec::new(),
                seen: Vec::new(),
                summary: RunSummary::default(),
                stretch: None,
                findings: Vec::new(),
                majorities: None,
                absences: BTreeSet::new(),
                has_unlisted_probes: false,
                began: BTreeMap::new(),
                ended: BTreeMap::new(),
                steps: 0,
                ended_at: Nanos::ZERO,
                injected: BTreeSet::new(),
                healed: BTreeSet::new(),
                still_broken: BTreeMap::new(),
                down_max: 0,
            },
        };
        lab.later(Duration::ZERO, Happening::Poll);
        for at in &options.interrupts {
            lab.later(*at, Happening::Interrupt);
        }
        lab
    }

    fn below(&mut self, bound: u64) -> u64 {
        self.rng.next_u64() % bound
    }

    fn later(&mut self, after: Duration, happening: Happening) -> QueueKey {
        self.queued += 1;
        let key = QueueKey {
            at: self.now + after,
            number: self.queued,
        };
        self.queue.insert(key, happening);
        key
    }

    fn tell(&mut self, signal: Signal) {
        self.out.steps += 1;
        for command in self.conductor.step(self.now, signal) {
            assert!(!self.finished, "a command after the end: {command:?}");
            self.out.commands.push((self.now, command.clone()));
            self.carry_out(command);
        }
    }

    fn carry_out(&mut self, command: Command) {
        match command {
            Command::Invoke {
                process,
                node,
                call,
            } => self.invoke(process, &node, call),
            Command::Inject {
                injection, action, ..
            } => self.inject(injection, &action),
            Command::Heal { injection } => self.heal(injection),
            Command::WakeAt(at) => {
                assert!(at > self.now, "a wake in the past");
                if !self.options.keeps_wakes
                    && let Some(old) = self.wake
                {
                    self.queue.remove(&old);
                }
                let after = at.since(self.now);
                self.wake = Some(self.later(after, Happening::Wake));
            }
            Command::Retire { process } => assert!(self.retired.insert(process), "retired twice"),
            Command::Finish => self.finished = true,
        }
    }

    fn invoke(&mut self, process: ProcessId, node: &NodeName, call: Call) {
        assert!(!self.retired.contains(&process), "{process} was retired");
        assert!(
            self.calling.insert(process),
            "{process} calls twice at a time"
        );
        let invoked = self.now;
        self.out.seen.push(Seen {
            process,
            call,
            invoked,
            ended: None,
        });
        let index = self.out.seen.len() - 1;
        let mut latency = Duration::from_micros(500 + self.below(3_000));
        if let Some(real) = &self.options.real
            && index.is_multiple_of(10)
        {
            latency += real.slow_call;
        }
        self.later(latency, Happening::Apply(index, node.clone()));
    }

    fn inject(&mut self, injection: u64, action: &Action) {
        for other in self.active.values() {
            assert!(!action.fights(other), "{action} fights {other}");
        }
        self.out.injected.insert(injection);
        if action.is_instant() {
            self.out.healed.insert(injection);
        } else {
            self.active.insert(injection, action.clone());
        }
        let down = self.nodes.iter().filter(|name| self.is_down(name)).count();
        self.out.down_max = self.out.down_max.max(down);
        if let Action::Transfer { to } = action {
            self.lead(to.clone());
        }
        self.depose();
        let delay = Duration::from_millis(5 + self.below(60));
        self.later(delay, Happening::Injected(injection));
    }

    fn heal(&mut self, injection: u64) {
        let usual = if self.options.slow_heals { 700 } else { 5 };
        let delay = Duration::from_millis(usual + self.below(200));
        let slower = self.options.real.as_ref().map(|real| real.heal);
        self.later(
            delay + slower.unwrap_or_default(),
            Happening::Healed(injection),
        );
    }

    fn happen(&mut self, happening: Happening) {
        match happening {
            Happening::Wake => self.tell(Signal::Woke),
            Happening::Interrupt => self.tell(Signal::Interrupted),
            Happening::Apply(index, node) => self.apply(index, &node),
            Happening::Reply(index, ending) => {
                let seen = &mut self.out.seen[index];
                seen.ended = Some((self.now, ending.clone()));
                let process = seen.process;
                let call = seen.call.clone();
                self.calling.remove(&process);
                if matches!(ending, Ending::Ok(_)) {
                    self.show_answer(index);
                }
                self.tell(Signal::Replied {
                    process,
                    call,
                    ending,
                    is_misread: false,
                });
            }
            Happening::Injected(injection) => self.injected(injection),
            Happening::Healed(injection) => self.healed(injection),
            Happening::Poll => {
                let status = self.status();
                self.later(Duration::from_millis(100), Happening::Poll);
                self.tell(Signal::Status(status));
            }
            Happening::Elect => self.elect(),
        }
    }

    /// Shows the triggers that a node has answered. The nodes take turns in that.
    fn show_answer(&mut self, call: usize) {
        if self.conductor.wants_events() {
            let node = call % self.nodes.len();
            let event = NodeEvent::Answer;
            self.tell(Signal::Observed { node, event });
        }
    }

    fn injected(&mut self, injection: u64) {
        match self.trouble() {
            Some(0) => {}
            Some(_) => {
                let reason = "nothing changed".to_owned();
                self.tell(Signal::InjectFailed { injection, reason });
            }
            None => {
                self.out.began.insert(injection, self.now);
                self.tell(Signal::Injected { injection });
            }
        }
    }

    fn healed(&mut self, injection: u64) {
        match self.trouble() {
            Some(0) => {}
            Some(_) => {
                let reason = "nothing changed".to_owned();
                self.tell(Signal::HealFailed { injection, reason });
            }
            None => {
                let behind = self
                    .options
                    .real
                    .iter()
                    .find_map(|real| real.behind.clone());
                if let Some((node, time)) = behind
                    && self.is_killed(&node)
                {
                    self.caught_up_at.get_or_insert(self.now + time);
                }
                self.active.remove(&injection);
                self.out.ended.entry(injection).or_insert(self.now);
                self.out.healed.insert(injection);
                self.depose();
                self.tell(Signal::Healed { injection });
            }
        }
    }

    /// Draws whether a fault or a heal goes wrong: with 0 the lab never answers, and with 1 it
    /// reports a failure.
    fn trouble(&mut self) -> Option<u64> {
        (self.below(100) < self.options.trouble).then(|| self.below(2))
    }

    fn status(&self) -> ClusterStatus {
        let is_hidden = self.options.real.iter().any(|real| real.hides_leader);
        let node = |name: &NodeName| NodeStatus {
            alive: !self.is_down(name),
            role: Some(if self.leader.as_ref() == Some(name) && !is_hidden {
                Role::Leader
            } else {
                Role::Follower
            }),
            term: Some(self.term),
            ..NodeStatus::default()
        };
        ClusterStatus {
            nodes: self
                .nodes
                .iter()
                .map(|name| (name.clone(), node(name)))
                .collect(),
        }
    }

    fn is_down(&self, name: &NodeName) -> bool {
        self.active.values().any(|action| match action {
            Action::Kill { nodes } | Action::Pause { nodes } => nodes.contains(name),
            _ => false,
        })
    }

    fn is_killed(&self, name: &NodeName) -> bool {
        let kills =
            |action: &Action| matches!(action, Action::Kill { nodes } if nodes.contains(name));
        self.active.values().any(kills)
    }

    fn reaches(&self, from: &NodeName, to: &NodeName) -> bool {
        let there = Link::new(from, to);
        let back = Link::new(to, from);
        from == to
            || !self.active.values().any(|action| match action {
                Action::Cut { links } => links.contains(&there) || links.contains(&back),
                _ => false,
            })
    }

    fn can_lead(&self, name: &NodeName) -> bool {
        let reached = self
            .nodes
            .iter()
            .filter(|to| !self.is_down(to) && self.reaches(name, to));
        !self.is_down(name) && reached.count() > self.nodes.len() / 2
    }

    /// A leader that lost its majority is deposed; another is elected a little later.
    fn depose(&mut self) {
        if let Some(leader) = self.leader.clone()
            && !self.can_lead(&leader)
        {
            self.leader = None;
            if self.is_killed(&leader) && self.options.flaw == Flaw::LosesOnKill {
                self.lose_the_last_updates();
            }
            self.stale.insert(leader, self.store.clone());
        }
        if self.leader.is_none() {
            let slower = self.options.real.as_ref().map(|real| real.election);
            let after = Duration::from_millis(150 + self.below(150)) + slower.unwrap_or_default();
            self.later(after, Happening::Elect);
        }
    }

    fn elect(&mut self) {
        if self.leader.is_none() {
            let able = self.nodes.iter().find(|name| self.can_lead(name)).cloned();
            if let Some(leader) = able {
                self.lead(leader);
            }
        }
    }

    fn lead(&mut self, leader: NodeName) {
        self.term += 1;
        self.stale.remove(&leader);
        self.leader = Some(leader);
    }

    fn lose_the_last_updates(&mut self) {
        let since = self.now - Duration::from_millis(20);
        while let Some(Undo { at, key, before }) = self.undo.pop() {
            if at < since {
                break;
            }
            match before {
                Some(value) => self.store.insert(key, value),
                None => self.store.remove(&key),
            };
        }
    }

    fn apply(&mut self, index: usize, node: &NodeName) {
        let call = self.out.seen[index].call.clone();
        let millis = Duration::from_millis;
        let done = u64::try_from(self.out.seen.len()).unwrap();
        let lives_on = self.options.reads_on && call.f == Function::Read;
        let dead = self.options.dies_after.is_some_and(|limit| done > limit) && !lives_on;
        let (after, ending) = if dead || self.is_killed(node) {
            (millis(1), Ending::Fail("connection refused".into()))
        } else if call.f == Function::Read && self.is_unreadable(node) {
            (millis(1), Ending::Fail("status-500".into()))
        } else if self.is_down(node) || self.is_stuck(&call) || self.lacks_nodes() {
            (self.plan.call_timeout, Ending::Info("timeout".into()))
        } else {
            self.ask(&call, node)
        };
        let is_last = self.conductor.phase() == Phase::FinalReads;
        let slower = match &self.options.real {
            Some(real) if is_last => real.last_read,
            _ => Duration::ZERO,
        };
        self.later(after + slower, Happening::Reply(index, ending));
    }

    /// Whether the leader lacks a node that it needs, or a majority of nodes that have caught up.
    fn lacks_nodes(&self) -> bool {
        let (Some(real), Some(leader)) = (&self.options.real, &self.leader) else {
            return false;
        };
        let mut usable = self.nodes.clone();
        usable.retain(|node| !self.is_down(node) && self.reaches(leader, node));
        if let (Some((behind, _)), Some(caught_up_at)) = (&real.behind, self.caught_up_at)
            && self.now < caught_up_at
        {
            usable.retain(|node| node != behind);
        }
        usable.len() <= self.nodes.len() / 2
            || real.needed.iter().any(|node| !usable.contains(node))
    }

    fn is_unreadable(&self, node: &NodeName) -> bool {
        let real = self.options.real.as_ref();
        let unreadable = real.and_then(|real| real.unreadable.as_ref());
        unreadable.is_some_and(|(name, from)| name == node && self.conductor.phase() >= *from)
    }

    fn is_stuck(&self, call: &Call) -> bool {
        let stuck = self
            .options
            .real
            .as_ref()
            .and_then(|real| real.stuck.as_ref());
        stuck.is_some_and(|(key, from)| {
            call.key.as_ref() == Some(key) && self.conductor.phase() >= *from
        })
    }

    fn ask(&mut self, call: &Call, node: &NodeName) -> (Duration, Ending) {
        if let Some(stale) = self.stale.get(node)
            && self.leader.as_ref() != Some(node)
        {
            if self.options.flaw == Flaw::StaleReads && call.f == Function::Read {
                let value = stale.get(call.key.as_ref().unwrap()).cloned();
                let answer = Answer {
                    value: Some(value.unwrap_or_default()),
                    ..Answer::default()
                };
                return (Duration::from_millis(1), Ending::Ok(answer));
            }
            if !self
                .leader
                .as_ref()
                .is_some_and(|leader| self.reaches(node, leader))
            {
                return (self.plan.call_timeout, Ending::Info("timeout".into()));
            }
        }
        let led = self
            .leader
            .clone()
            .is_some_and(|leader| self.reaches(node, &leader));
        if !led {
            return (Duration::from_millis(2), Ending::Fail("no leader".into()));
        }
        let latency = Duration::from_micros(500 + self.below(3_000));
        (latency, Ending::Ok(self.execute(call)))
    }

    fn execute(&mut self, call: &Call) -> Answer {
        let key = call.key.clone().expect("every call has a key");
        let before = self.store.get(&key).cloned();
        let list = matches!(
            self.plan.workload.name.model(),
            Model::Set | Model::Queue | Model::Log
        );
        let (answer, after) = if list {
            effect_on_a_list(call, before.as_ref())
        } else {
            effect(call, before.as_ref())
        };
        if after != before {
            self.updates += 1;
            let lost =
                matches!(self.options.flaw, Flaw::LosesEvery(n) if self.updates.is_multiple_of(n));
            if !lost {
                self.undo.push(Undo {
                    at: self.now,
                    key: key.clone(),
                    before,
                });
                match after {
                    Some(value) => self.store.insert(key, value),
                    None => self.store.remove(&key),
                };
            }
        }
        answer
    }
}

/// A call's answer, and the value that it leaves.
fn effect(call: &Call, before: Option<&Value>) -> (Answer, Option<Value>) {
    let null = Value::Null;
    let told = |value| Answer {
        result: Some(value),
        ..Answer::default()
    };
    match (&call.f, &call.value) {
        (Function::Read, None) => {
            let value = Some(before.cloned().unwrap_or_default());
            (
                Answer {
                    value,
                    ..Answer::default()
                },
                before.cloned(),
            )
        }
        (Function::Contains, None) => (told(Value::Bool(before.is_some())), before.cloned()),
        (Function::Remove, None) => (told(Value::Bool(before.is_some())), None),
        (Function::Write, Some(value)) => (Answer::default(), Some(value.clone())),
        (Function::Append, Some(Value::Str(token))) => {
            let text = match before {
                Some(Value::Str(text)) => text.to_string(),
                None => String::new(),
                Some(other) => panic!("append to {other}"),
            };
            (Answer::default(), Some(Value::str(&(text + token))))
        }
        (Function::Add, Some(Value::Int(amount))) => {
            let sum = match before {
                Some(Value::Int(sum)) => sum + amount,
                None => *amount,
                Some(other) => panic!("add to {other}"),
            };
            (told(Value::Int(sum)), Some(Value::Int(sum)))
        }
        (Function::Cas, Some(Value::List(pair))) if pair[0] == *before.unwrap_or(&null) => (
            Answer {
                swapped: Some(true),
                ..Answer::default()
            },
            Some(pair[1].clone()),
        ),
        (Function::Cas, Some(Value::List(_))) => {
            let actual = Some(before.cloned().unwrap_or_default());
            let answer = Answer {
                swapped: Some(false),
                actual,
                ..Answer::default()
            };
            (answer, before.cloned())
        }
        (Function::Acquire, None) => (
            told(Value::Bool(before.is_none())),
            Some(call.f.name().into()),
        ),
        (Function::Release, None) => {
            assert!(before.is_some(), "whoever releases a lock holds it");
            (Answer::default(), None)
        }
        other => panic!("no such call: {other:?}"),
    }
}

/// Like [`effect`], for sets, queues and logs.
fn effect_on_a_list(call: &Call, before: Option<&Value>) -> (Answer, Option<Value>) {
    let mut items = match before {
        Some(Value::List(items)) => items.to_vec(),
        _ => Vec::new(),
    };
    let value = |value| Answer {
        value: Some(value),
        ..Answer::default()
    };
    let result = |result| Answer {
        result: Some(result),
        ..Answer::default()
    };
    let found = call
        .value
        .as_ref()
        .and_then(|element| items.iter().position(|item| item == element));
    let answer = match (&call.f, &call.value) {
        (Function::Read, None) => value(Value::list(items.clone())),
        (Function::Read, Some(Value::Int(offset))) => {
            let item = items.get(usize::try_from(*offset).unwrap());
            result(item.cloned().unwrap_or_default())
        }
        (Function::Add | Function::Enqueue, Some(item)) => {
            items.push(item.clone());
            Answer::default()
        }
        (Function::Append, Some(item)) => {
            items.push(item.clone());
            result(Value::Int(i64::try_from(items.len()).unwrap() - 1))
        }
        (Function::Contains, Some(_)) => result(found.is_some().into()),
        (Function::Remove, Some(_)) => {
            found.map(|place| items.remove(place));
            result(found.is_some().into())
        }
        (Function::Dequeue, None) if items.is_empty() => value(Value::Null),
        (Function::Dequeue, None) => value(items.remove(0)),
        other => panic!("no such call: {other:?}"),
    };
    (answer, (!items.is_empty()).then(|| Value::list(items)))
}
