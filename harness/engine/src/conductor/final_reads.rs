//! Reads every key from several nodes at the end of a run.
//!
//! Most keys take one read. A queue is emptied, and some logs are read element by element. That
//! takes one call for each value, and one more that finds the end.
//!
//! The thousands of keys that a backlog has written are *swept*: a few reads go through them, and
//! read each once. A run does not depend on them, so a slow system just has fewer writes checked.

pub(super) mod limits;
pub(super) mod readers;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use testimony_core::{Call, Ending, Value};

use crate::chance::Chance;
use crate::cluster::node::NodeName;
use crate::recording::summary::FinalReadCounts;
use crate::units::nanos::Nanos;
use crate::workload::Workload;

/// How long a read that was not completed waits before it is tried again, at first and at most.
const RETRY_FIRST: Duration = Duration::from_millis(50);
const RETRY_MAX: Duration = Duration::from_millis(800);
/// How often a real server may answer with nothing before a read ends short of an acknowledged
/// update. A watch from far in the past can take longer than one call to deliver its first events.
const EMPTY_ANSWERS_MAX: u32 = 4;

/// One key to be read, asking one node first.
#[derive(Clone, Debug)]
struct FinalRead {
    key: Value,
    /// How many values this read has returned so far, or the offset that it has reached.
    shown: u64,
    node: usize,
    /// Whether this very node has to answer. Otherwise a retry goes to the next node.
    is_pinned: bool,
    /// Whether the read goes on with the next key of the sweep.
    sweeps: bool,
    state: ReadState,
    pause: Duration,
    /// How many answers in a row have brought the read no further.
    empty_answers: u32,
}

impl FinalRead {
    fn new(key: Value, node: usize, now: Nanos) -> Self {
        FinalRead {
            key,
            shown: 0,
            node,
            is_pinned: false,
            sweeps: false,
            state: ReadState::Waiting(now),
            pause: RETRY_FIRST,
            empty_answers: 0,
        }
    }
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
    is_real: bool,
    /// The nodes that must retry each key that they have failed to read, even if another node has
    /// read it.
    readers: BTreeSet<NodeName>,
    /// The keys that the sweep has not come to yet.
    unswept: Vec<Value>,
}

impl FinalReads {
    /// Plans a read of every key from `times` nodes, or from all if that is `None`. The first node
    /// of each key is drawn at random, which spreads the load.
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
                is_pinned: is_everywhere,
                ..FinalRead::new(key.clone(), (first + step) % nodes.len(), now)
            }));
        }
        FinalReads {
            calls: 0,
            nodes: nodes.to_vec(),
            reads,
            is_real: false,
            readers: BTreeSet::new(),
            unswept: Vec::new(),
        }
    }

    /// Adds a sweep of `keys`, with so many reads at a time.
    pub(super) fn sweeping(mut self, keys: &[Value], at_a_time: u32, now: Nanos) -> Self {
        self.unswept = keys.to_vec();
        for node in (0..self.nodes.len()).cycle().take(at_a_time as usize) {
            let Some(key) = self.unswept.pop() else { break };
            self.reads.push(FinalRead {
                sweeps: true,
                ..FinalRead::new(key, node, now)
            });
        }
        self
    }

    /// On real servers the read that has waited longest comes next. Otherwise a few keys whose
    /// reads time out can occupy every client, and the keys after them are never tried.
    pub(super) fn on_real_servers(self, is_real: bool) -> Self {
        FinalReads { is_real, ..self }
    }

    /// Adds a read of each key at every node of `readers` at which it has `failed`. That node
    /// itself must answer, and so must a reader at which a final read fails later.
    fn insisting_on(
        mut self,
        readers: BTreeSet<NodeName>,
        failed: &BTreeMap<Value, BTreeSet<NodeName>>,
    ) -> Self {
        self.readers = readers;
        let mut firsts = self.reads.clone();
        firsts.dedup_by(|next, first| next.key == first.key);
        for first in firsts {
            for name in failed.get(&first.key).into_iter().flatten() {
                if let Some(node) = self.nodes.iter().position(|node| node == name) {
                    self.ask_again(FinalRead {
                        node,
                        ..first.clone()
                    });
                }
            }
        }
        self
    }

    /// A read that may start at `now`: its number, what it calls, the node it asks.
    pub(super) fn next(&self, now: Nanos, workload: &Workload) -> Option<(usize, Call, &NodeName)> {
        let ready = |(index, read): (usize, &FinalRead)| match read.state {
            ReadState::Waiting(from) if from <= now => Some((from, index)),
            _ => None,
        };
        let mut ready = self.reads.iter().enumerate().filter_map(ready);
        let (_, index) = if self.is_real {
            ready.min()?
        } else {
            ready.next()?
        };
        let read = &self.reads[index];
        let call = workload.final_read(&read.key, read.shown);
        Some((index, call, &self.nodes[read.node]))
    }

    pub(super) fn begin(&mut self, index: usize) {
        self.reads[index].state = ReadState::Open;
    }

    /// Records the outcome of a final read's call. A failed read is retried with backoff, at the
    /// next node unless it is pinned. A read of several calls goes on to its next one.
    pub(super) fn end(&mut self, index: usize, ending: &Ending, now: Nanos, workload: &Workload) {
        let nodes = self.nodes.len();
        let Some(read) = self.reads.get_mut(index) else {
            return;
        };
        let Ending::Ok(answer) = ending else {
            read.state = ReadState::Waiting(now + read.pause);
            read.pause = (read.pause * 2).min(RETRY_MAX);
            if !read.is_pinned {
                let failed = read.clone();
                read.node = (read.node + 1) % nodes;
                self.ask_again(failed);
            }
            return;
        };
        self.calls += 1;

        if read.sweeps
            && let Some(key) = self.unswept.pop()
        {
            *read = FinalRead {
                sweeps: true,
                ..FinalRead::new(key, read.node, now)
            };
            return;
        }

        match workload.reads_on(read.shown, answer) {
            Some(next) => {
                read.shown = next;
                read.empty_answers = 0;
                read.state = ReadState::Waiting(now);
            }
            None if self.is_real
                && read.empty_answers < EMPTY_ANSWERS_MAX
                && workload.has_more(&read.key, read.shown) =>
            {
                read.empty_answers += 1;
                read.state = ReadState::Waiting(now);
            }
            None => read.state = ReadState::Completed,
        }
    }

    /// Adds a read that the failed node itself must answer, if that node is one of the `readers`.
    fn ask_again(&mut self, failed: FinalRead) {
        let is_asked =
            |read: &FinalRead| read.is_pinned && read.node == failed.node && read.key == failed.key;
        let must_answer = !failed.sweeps && self.readers.contains(&self.nodes[failed.node]);
        if must_answer && !self.reads.iter().any(is_asked) {
            self.reads.push(FinalRead {
                is_pinned: true,
                ..failed
            });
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
        let mut keys_read = 0;
        let mut missing = Vec::new();
        for key in keys {
            match self.unread(key) {
                None => keys_read += 1,
                Some(name) if matters(key) => missing.push(name),
                Some(_) => {}
            }
        }
        FinalReadCounts {
            keys: count(keys.len()),
            keys_read,
            completed: self.calls,
            missing,
        }
    }

    /// Returns the key's name if no node has read it, or `KEY at NODE` if a node that had to read
    /// it has not. Otherwise `None`.
    fn unread(&self, key: &Value) -> Option<String> {
        let is_completed = |read: &FinalRead| read.state == ReadState::Completed;
        let mut reads = self.reads.iter().filter(|read| read.key == *key);
        if !reads.clone().any(is_completed) {
            return Some(key_name(key));
        }
        let failed = reads.find(|read| read.is_pinned && !is_completed(read))?;
        Some(format!("{} at {}", key_name(key), self.nodes[failed.node]))
    }
}

fn key_name(key: &Value) -> String {
    match key {
        Value::Str(name) => name.to_string(),
        other => other.to_string(),
    }
}

fn count(len: usize) -> u64 {
    u64::try_from(len).unwrap_or(u64::MAX)
}
