//! Tells a cluster's rare events from those of its normal operation.
//!
//! Events are counted by a coarse signature. Finer ones, such as pairs of events, mostly tell
//! accidents of interleaving apart, and then everything is rare.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use super::event::{NodeEvent, role_name};
use super::form::{Form, words};
use super::log::RareCounts;
use crate::cluster::status::Role;
use crate::units::nanos::Nanos;

/// A kind of event counts as rare while it has occurred at most this often per episode of faults.
const PER_EPISODE: u64 = 8;
/// An event that occurs once in this many failover times fires a trigger at its usual chance. Rarer
/// events get a higher chance, and more frequent ones a lower.
const USUAL_FAILOVERS: u128 = 2;
const WEIGHT_MAX: u32 = 200;
/// A burst of log lines, of which only the first counts as rare, lasts for the failover time
/// divided by this.
const BURSTS_IN_A_FAILOVER: u32 = 4;
/// The most kinds of events that are counted. A log with random words has arbitrarily many.
const SIGNATURES_MAX: usize = 1_000;
/// With more forms of text than this, messages are told apart by size. No protocol has that many
/// kinds of messages, so their words must be random.
const TEXTS_MAX: usize = 100;

/// The features by which events are compared.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Signature {
    Output {
        output: Output,
        /// Whether the node has had no such output for half a failover.
        follows_silence: bool,
        /// Whether this send follows silence, and goes to the peer of the node's last message.
        is_reply: bool,
        /// Whether the node's previous output was the same.
        repeats: bool,
    },
    /// The words of the line, without those that hold a digit.
    Log(String),
    Role(Role),
    Vote,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Output {
    /// A simulated message.
    Send(SizeClass),
    /// A real server's message, classified by its first words or its size.
    Message(Form),
    Sync(SizeClass),
    Answer,
}

/// A size, compared with the smallest of its kind: mostly a heartbeat, or a record without data.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum SizeClass {
    Small,
    Medium,
    Large,
}

/// An event that is rare at present.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct RareEvent {
    pub(super) signature: Signature,
    /// Scales the probability of a strike at this event, in percent.
    pub(super) weight: u32,
}

/// Counts the events of one run by kind, to tell which are rare.
#[derive(Clone, Debug)]
pub(super) struct Rarity {
    failover: Duration,
    /// After a rare log line, the node's next lines are not rare for this long.
    burst: Duration,
    /// When the first event came.
    since: Option<Nanos>,
    nodes: Vec<RecentOutput>,
    smallest_send: usize,
    smallest_sync: usize,
    texts: BTreeSet<Form>,
    counts: BTreeMap<Signature, u64>,
    rare: BTreeMap<Signature, RareCounts>,
}

/// The recent activity of one node.
#[derive(Clone, Debug, Default)]
struct RecentOutput {
    /// The node's last output, and whether that followed silence. `None` once the node has been
    /// sent a message since.
    last: Option<LastOutput>,
    /// The other node of this node's latest sent or received message.
    peer: Option<usize>,
    /// When the node last sent each kind of message to each peer. Kinds are kept apart because real
    /// servers send keep-alives on every link.
    sent_at: BTreeMap<(usize, Option<Form>), Nanos>,
    other_output_at: BTreeMap<Output, Nanos>,
    burst_end: Nanos,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct LastOutput {
    output: Output,
    follows_silence: bool,
}

impl Rarity {
    pub(super) fn new(failover: Duration, nodes: usize) -> Self {
        Rarity {
            failover,
            burst: Duration::ZERO,
            since: None,
            nodes: vec![RecentOutput::default(); nodes],
            smallest_send: usize::MAX,
            smallest_sync: usize::MAX,
            texts: BTreeSet::new(),
            counts: BTreeMap::new(),
            rare: BTreeMap::new(),
        }
    }

    /// Makes only the first of a burst of log lines count as rare. A real server logs dozens of
    /// different lines when it starts, and would otherwise be killed again at every start.
    pub(super) fn expect_bursts(&mut self) {
        self.burst = self.failover / BURSTS_IN_A_FAILOVER;
    }

    /// Counts an event together with similar ones, and returns how rare it is. Returns `None` if it
    /// is common, measured against the number of `episodes` of faults so far, if those are counted.
    pub(super) fn count(
        &mut self,
        now: Nanos,
        node: usize,
        event: &NodeEvent,
        episodes: Option<u64>,
    ) -> Option<RareEvent> {
        let first_event_at = *self.since.get_or_insert(now);
        let elapsed = now.since(first_event_at);

        let signature = self.signature(now, node, event);
        let count = self.increment_count(&signature)?;
        if episodes.is_some_and(|episodes| count > PER_EPISODE * (episodes + 1)) {
            return None;
        }

        // Of a burst of log lines, only the first is rare.
        if matches!(signature, Signature::Log(_)) {
            let burst_end = &mut self.nodes[node].burst_end;
            if now < *burst_end {
                return None;
            }
            *burst_end = now + self.burst;
        }

        let weight = self.weight_percent(count, elapsed);
        Some(RareEvent { signature, weight })
    }

    /// Counts one more event with this signature, and returns the new count. Returns `None` if the
    /// table is full, since a log with random words has arbitrarily many signatures.
    fn increment_count(&mut self, signature: &Signature) -> Option<u64> {
        if !self.counts.contains_key(signature) && self.counts.len() < SIGNATURES_MAX {
            self.counts.insert(signature.clone(), 0);
        }
        let count = self.counts.get_mut(signature)?;
        *count += 1;
        Some(*count)
    }

    /// Returns the percentage that scales a trigger's chance to fire at an event seen `count`
    /// times. It falls as the count rises, so each kind of event gets about equally many faults.
    fn weight_percent(&self, count: u64, elapsed: Duration) -> u32 {
        // The weight is 100 for an event that comes once in `USUAL_FAILOVERS` failovers.
        let expected = self.failover.as_nanos() * USUAL_FAILOVERS * u128::from(count);
        let weight = u32::try_from(100 * elapsed.as_nanos() / expected.max(1));
        weight.unwrap_or(u32::MAX).min(WEIGHT_MAX)
    }

    /// Counts a rare event that could fire a trigger, and whether it did.
    pub(super) fn note(&mut self, signature: Signature, is_struck: bool) {
        let counts = self.rare.entry(signature).or_default();
        counts.seen += 1;
        counts.struck += u64::from(is_struck);
    }

    pub(super) fn coverage(&self) -> BTreeMap<String, RareCounts> {
        let rare = self.rare.iter();
        rare.map(|(signature, counts)| (signature.to_string(), *counts))
            .collect()
    }

    /// Classifies an event so that similar ones are counted together, for example as "large sync
    /// after silence". Updates the node's recent activity.
    fn signature(&mut self, now: Nanos, node: usize, event: &NodeEvent) -> Signature {
        match event {
            NodeEvent::Log(line) => Signature::Log(words(line)),
            NodeEvent::Role(role) => Signature::Role(*role),
            NodeEvent::Vote => Signature::Vote,
            NodeEvent::Answer => self.classify_other_output(now, node, Output::Answer),
            NodeEvent::Sync { bytes } => {
                let size = size_class(*bytes, &mut self.smallest_sync);
                self.classify_other_output(now, node, Output::Sync(size))
            }
            NodeEvent::Send { to, bytes, .. } => {
                let form = self.form(event);
                self.record_receipt(node, *to);
                self.classify_send(now, node, *to, *bytes, form)
            }
            NodeEvent::Before { .. } | NodeEvent::MemberChange { .. } => {
                unreachable!("only their own triggers see held calls and requests")
            }
        }
    }

    /// Records that a node was sent a message, so its next output is no repetition and may reply.
    fn record_receipt(&mut self, sender: usize, receiver: usize) {
        if let Some(recent) = self.nodes.get_mut(receiver) {
            recent.last = None;
            recent.peer = Some(sender);
        }
    }

    /// Classifies a message between nodes, and records it. A simulated message has no `form`.
    fn classify_send(
        &mut self,
        now: Nanos,
        sender: usize,
        receiver: usize,
        bytes: usize,
        form: Option<Form>,
    ) -> Signature {
        let output = match form {
            Some(form) => Output::Message(form),
            None => Output::Send(size_class(bytes, &mut self.smallest_send)),
        };
        let previous_at = self.nodes[sender].sent_at.insert((receiver, form), now);
        let follows_silence = self.is_long_ago(previous_at, now);

        // Guess from the peer whether a simulated message is a reply. A real reply is told apart by
        // its bytes.
        let previous_peer = self.nodes[sender].peer.replace(receiver);
        let is_reply = follows_silence && form.is_none() && previous_peer == Some(receiver);

        Signature::Output {
            output,
            follows_silence,
            is_reply,
            repeats: self.nodes[sender].record_output(output, follows_silence),
        }
    }

    /// Classifies a disk sync or an answer to a client, and records it.
    fn classify_other_output(&mut self, now: Nanos, node: usize, output: Output) -> Signature {
        let previous_at = self.nodes[node].other_output_at.insert(output, now);
        let follows_silence = self.is_long_ago(previous_at, now);
        Signature::Output {
            output,
            follows_silence,
            is_reply: false,
            repeats: self.nodes[node].record_output(output, follows_silence),
        }
    }

    /// Whether something last happened more than half a failover ago, or never.
    fn is_long_ago(&self, last_at: Option<Nanos>, now: Nanos) -> bool {
        last_at.is_none_or(|last_at| now.since(last_at) > self.failover / 2)
    }

    /// The form by which a real server's message is counted.
    fn form(&mut self, event: &NodeEvent) -> Option<Form> {
        let NodeEvent::Send { bytes, form, .. } = *event else {
            return None;
        };
        if self.texts.len() > TEXTS_MAX {
            return Some(Form::of_size(bytes));
        }
        self.texts
            .extend(form.filter(|form| matches!(form, Form::Words(_))));
        form
    }
}

impl RecentOutput {
    /// Records the node's latest output, and returns whether it repeats the previous one.
    fn record_output(&mut self, output: Output, follows_silence: bool) -> bool {
        let latest = LastOutput {
            output,
            follows_silence,
        };
        self.last.replace(latest) == Some(latest)
    }
}

fn size_class(bytes: usize, smallest: &mut usize) -> SizeClass {
    *smallest = bytes.min(*smallest);
    if bytes <= smallest.saturating_mul(2) {
        SizeClass::Small
    } else if bytes <= smallest.saturating_mul(8) {
        SizeClass::Medium
    } else {
        SizeClass::Large
    }
}

impl fmt::Display for Signature {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Signature::Log(words) => write!(f, "log line \"{words}\""),
            Signature::Role(role) => write!(f, "change to {}", role_name(*role)),
            Signature::Vote => f.write_str("new term at a follower"),
            Signature::Output {
                output,
                follows_silence,
                is_reply,
                repeats,
            } => {
                let size = |size| ["small", "medium", "large"][size as usize];
                let send = if *is_reply { "reply" } else { "send" };
                f.write_str(if *repeats { "repeated " } else { "" })?;
                match output {
                    Output::Send(class) => write!(f, "{} {send}", size(*class))?,
                    Output::Message(form) => write!(f, "send of {form}")?,
                    Output::Sync(class) => write!(f, "{} sync", size(*class))?,
                    Output::Answer => f.write_str("answer")?,
                }
                f.write_str(if *follows_silence {
                    " after silence"
                } else {
                    ""
                })
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn send(to: usize) -> NodeEvent {
        NodeEvent::Send {
            to,
            bytes: 40,
            form: None,
        }
    }

    fn text(text: &str) -> NodeEvent {
        NodeEvent::Send {
            to: 1,
            bytes: text.len(),
            form: Some(Form::of(text.as_bytes())),
        }
    }

    #[test]
    fn keep_alives_do_not_hide_a_rare_message_of_the_same_size() {
        let mut rarity = Rarity::new(Duration::from_millis(250), 3);
        let mut is_rare = |millis, message| {
            let now = Nanos::from_millis(millis);
            rarity.count(now, 0, &text(message), Some(0)).is_some()
        };
        let rare = (0..200).filter(|beat| is_rare(10 * beat, "say ping 1"));
        assert!(rare.last() < Some(20));
        assert!(is_rare(2_000, "say vote 1"));
    }

    #[test]
    fn messages_of_random_words_are_told_apart_by_their_size() {
        let mut rarity = Rarity::new(Duration::from_millis(250), 3);
        let letters = || 'a'..='z';
        let texts = letters().flat_map(|a| letters().map(move |b| format!("say word{a}{b}")));
        let counted = texts.map(|message| rarity.count(Nanos::ZERO, 0, &text(&message), Some(0)));
        assert!(counted.flatten().count() < TEXTS_MAX + 20);
    }

    /// Node 0 has sent to node 1, and heard its answer, every 10 ms for two seconds.
    fn after_heartbeats() -> Rarity {
        let mut rarity = Rarity::new(Duration::from_millis(250), 3);
        for beat in 0..200 {
            rarity.count(Nanos::from_millis(10 * beat), 0, &send(1), Some(0));
            rarity.count(Nanos::from_millis(10 * beat + 1), 1, &send(0), Some(0));
        }
        rarity
    }

    #[test]
    fn a_heartbeat_is_not_rare_and_a_reply_on_a_silent_link_is() {
        let mut rarity = after_heartbeats();
        let now = Nanos::from_secs(2);
        assert_eq!(rarity.count(now, 0, &send(1), Some(0)), None);
        rarity.count(now, 2, &send(1), Some(0));
        let RareEvent { signature, weight } = rarity.count(now, 1, &send(2), Some(0)).unwrap();
        assert_eq!(signature.to_string(), "small reply after silence");
        assert_eq!(weight, WEIGHT_MAX);
    }

    #[test]
    fn log_lines_that_differ_in_numbers_only_are_one_kind_of_event() {
        let mut rarity = after_heartbeats();
        let now = Nanos::from_secs(2);
        let line = |n| NodeEvent::Log(format!("12:00:0{n} n{n} became leader, term={n}"));
        let mut rare = (0..20).filter_map(|n| rarity.count(now, 0, &line(n), Some(0)));
        let first = rare.next().unwrap().signature;
        assert_eq!(first.to_string(), "log line \"became leader term\"");
        assert_eq!(rare.count() as u64, PER_EPISODE - 1);
    }

    #[test]
    fn of_a_burst_of_lines_only_the_first_is_rare() {
        let mut rarity = after_heartbeats();
        rarity.expect_bursts();
        let mut is_rare = |millis, node, line: &str| {
            let now = Nanos::from_millis(millis);
            let line = NodeEvent::Log(line.to_owned());
            rarity.count(now, node, &line, Some(0)).is_some()
        };
        assert!(is_rare(2_000, 0, "starting") && !is_rare(2_010, 0, "listening"));
        assert!(is_rare(2_010, 1, "starting") && is_rare(2_100, 0, "elected"));
    }

    #[test]
    fn a_log_of_random_words_does_not_grow_the_counts_without_end() {
        let mut rarity = after_heartbeats();
        for length in 1..2 * SIGNATURES_MAX {
            rarity.count(
                Nanos::from_secs(2),
                0,
                &NodeEvent::Log("a".repeat(length)),
                None,
            );
        }
        assert_eq!(rarity.counts.len(), SIGNATURES_MAX);
    }
}
