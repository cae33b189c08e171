//! The last look at every key, from several nodes.
//!
//! Most keys are read. A queue is emptied, and a log whose elements are read one by one is gone
//! through: such a look takes as many calls as there are values, and one more that finds the end.

use std::time::Duration;

use testimony_history::{Call, Ending, Value};

use crate::chance::Chance;
use crate::cluster::node::NodeName;
use crate::recording::summary::FinalReadCounts;
use crate::units::nanos::Nanos;
use crate::workload::Workload;

/// How long a read that was not completed waits before it is tried again, at first and at most.
const RETRY_FIRST: Duration = Duration::from_millis(50);
const RETRY_MAX: Duration = Duration::from_millis(800);

/// One key to be read, asking one node first. A retry goes to the next node, unless every node
/// has to answer.
#[derive(Clone, Debug)]
struct FinalRead {
    key: Value,
    /// How many values it has shown, or the offset that it has come to.
    shown: u64,
    node: usize,
    state: ReadState,
    pause: Duration,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ReadState {
    Waiting(Nanos),
    Open,
    Completed,
}

/// The reads that are still to be made.
#[derive(Clone, Debug, Default)]
pub(super) struct FinalReads {
    /// How many calls were completed.
    calls: u64,
    nodes: Vec<NodeName>,
    reads: Vec<FinalRead>,
    takes_turns: bool,
    /// Whether a key counts as read only if every node has answered.
    is_everywhere: bool,
}

impl FinalReads {
    /// Every key from `times` nodes, or else from all. Each node gets its share.
    pub(super) fn new(
        keys: &[Value],
        nodes: &[NodeName],
        times: Option<u32>,
        chance: &mut Chance,
        now: Nanos,
    ) -> Self {
        let is_everywhere = times.is_none();
        let times = times.map_or(nodes.len(), |times| nodes.len().min(times as usize));
        let mut reads = Vec::new();
        for key in keys {
            let first = chance.index(nodes.len());
            reads.extend((0..times).map(|step| FinalRead {
                key: key.clone(),
                shown: 0,
                node: (first + step) % nodes.len(),
                state: ReadState::Waiting(now),
                pause: RETRY_FIRST,
            }));
        }
        FinalReads {
            calls: 0,
            nodes: nodes.to_vec(),
            reads,
            takes_turns: false,
            is_everywhere,
        }
    }

    /// Whether the read that has waited longest comes next. Otherwise a few keys whose reads time
    /// out can occupy every client, and the keys after them are never tried.
    pub(super) fn taking_turns(self, takes_turns: bool) -> Self {
        FinalReads {
            takes_turns,
            ..self
        }
    }

    /// A read that may start at `now`: its number, what it calls, the node it asks.
    pub(super) fn next(&self, now: Nanos, workload: &Workload) -> Option<(usize, Call, &NodeName)> {
        let ready = |(index, read): (usize, &FinalRead)| match read.state {
            ReadState::Waiting(from) if from <= now => Some((from, index)),
            _ => None,
        };
        let mut ready = self.reads.iter().enumerate().filter_map(ready);
        let (_, index) = match self.takes_turns {
            true => ready.min()?,
            false => ready.next()?,
        };
        let read = &self.reads[index];
        let call = workload.final_read(&read.key, read.shown);
        Some((index, call, &self.nodes[read.node]))
    }

    pub(super) fn begin(&mut self, index: usize) {
        self.reads[index].state = ReadState::Open;
    }

    pub(super) fn end(&mut self, index: usize, ending: &Ending, now: Nanos, workload: &Workload) {
        let nodes = self.nodes.len();
        let Some(read) = self.reads.get_mut(index) else {
            return;
        };
        let Ending::Ok(answer) = ending else {
            read.state = ReadState::Waiting(now + read.pause);
            read.pause = (read.pause * 2).min(RETRY_MAX);
            read.node = (read.node + usize::from(!self.is_everywhere)) % nodes;
            return;
        };
        self.calls += 1;
        match workload.reads_on(read.shown, answer) {
            Some(next) => (read.shown, read.state) = (next, ReadState::Waiting(now)),
            None => read.state = ReadState::Completed,
        }
    }

    pub(super) fn all_completed(&self) -> bool {
        self.reads
            .iter()
            .all(|read| read.state == ReadState::Completed)
    }

    /// When the next read may start.
    pub(super) fn wake(&self) -> Option<Nanos> {
        let waiting = |read: &FinalRead| match read.state {
            ReadState::Waiting(from) => Some(from),
            ReadState::Open | ReadState::Completed => None,
        };
        self.reads.iter().filter_map(waiting).min()
    }

    /// Counts the final reads of `keys`, whether they were tried or not. An unread key is missing
    /// only if it `matters`.
    pub(super) fn counts(
        &self,
        keys: &[Value],
        matters: impl Fn(&Value) -> bool,
    ) -> FinalReadCounts {
        let completed = |read: &FinalRead| read.state == ReadState::Completed;
        let was_read = |key: &Value| {
            let mut reads = self.reads.iter().filter(|read| read.key == *key);
            reads.clone().any(completed) && (!self.is_everywhere || reads.all(completed))
        };
        let unread: Vec<&Value> = keys.iter().filter(|key| !was_read(key)).collect();
        let missing = unread.iter().copied().filter(|key| matters(key));
        FinalReadCounts {
            keys: count(keys.len()),
            keys_read: count(keys.len() - unread.len()),
            completed: self.calls,
            missing: missing.map(plain).collect(),
        }
    }
}

fn plain(key: &Value) -> String {
    match key {
        Value::Str(name) => name.to_string(),
        other => other.to_string(),
    }
}

fn count(len: usize) -> u64 {
    u64::try_from(len).unwrap_or(u64::MAX)
}
