//! The options and the results of a simulated run.

pub(crate) mod standstill;

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use testimony_consensus::replica::StartError;
use testimony_engine::hunt::Served;
use testimony_engine::proof::{BreakOff, EndRecord};
use testimony_engine::trigger::StrikeLog;
use testimony_engine::{Nanos, RunSummary, Site, finding};
use thiserror::Error;

/// The options for a simulated run's additional output.
#[derive(Clone, Copy, Debug, Default)]
pub struct SimOptions {
    /// Whether all that went on inside is written down: every message, every turn.
    pub story: bool,
    /// Whether it is over as soon as an invariant does not hold: what comes after is then unknown.
    pub until_breach: bool,
}

/// A simulated run, with what [`Simulated`] has no field for.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct SimRun {
    /// Its summary and its files.
    pub simulated: Simulated,
    /// The run's findings about its nodes.
    pub findings: Vec<finding::Finding>,
    /// The log of its triggers, if the plan has any.
    pub strikes: Option<StrikeLog>,
    /// For how much of it the cluster served.
    pub served: Served,
    /// The different lines that real servers of its nodes would have logged.
    pub log: BTreeSet<String>,
    /// What the simulator saw at its end.
    pub ending: EndRecord,
    /// Why the simulator ended it early, if it did.
    pub broke_off: Option<BreakOff>,
}

/// A simulated run that came to its end.
#[derive(Clone, Debug)]
pub struct Simulated {
    /// The summary of the run.
    pub summary: RunSummary,
    /// The bytes of `history.jsonl`.
    pub history: Vec<u8>,
    /// The bytes of `injections.jsonl`.
    pub injections: Vec<u8>,
    /// The bytes of `status.jsonl`.
    pub status: Vec<u8>,
    /// The bytes of `story.jsonl`; empty if no story was asked for.
    pub story: Vec<u8>,
    /// The first thing that must hold across all nodes and did not, or the first panic.
    pub breach: Option<Finding>,
    /// Nodes that could not start again. A run with any of them is broken.
    pub deaths: Vec<String>,
    /// Its cost in messages and time.
    pub costs: Costs,
}

/// An invariant that did not hold.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    /// When it was seen.
    pub time: Nanos,
    /// The invariant that must hold: `Election Safety`.
    pub invariant: String,
    /// The observation that breaks it.
    pub seen: String,
}

/// The cost of a run, in messages and time.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Costs {
    /// How long it was, in virtual time.
    pub length: Nanos,
    /// How many events were simulated.
    pub events: u64,
    /// Messages between nodes, by kind.
    pub messages: Vec<MessageTraffic>,
    /// How often a node wrote to its disk and waited for it.
    pub syncs: u64,
    /// How often a node began to lead.
    pub leaders: u64,
    /// How often a node started an election.
    pub elections: u64,
    /// How long no node led.
    pub leaderless: Nanos,
    /// The most entries that a node kept in its log.
    pub log_max: u64,
    /// How long a completed operation took, by its client's reckoning: half of them at most.
    #[serde(default)]
    pub latency_median: Nanos,
    /// How long 99 of 100 completed operations took at most.
    #[serde(default)]
    pub latency_p99: Nanos,
    /// How long each node led.
    #[serde(default)]
    pub led: BTreeMap<String, Nanos>,
    /// The same as above for the clients of each site.
    #[serde(default)]
    pub sites: BTreeMap<Site, Latency>,
}

/// How long completed operations took.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Latency {
    /// How many there were.
    pub operations: u64,
    /// Half of them took so long at most.
    pub median: Nanos,
    /// 99 of 100 took so long at most.
    pub p99: Nanos,
}

/// Messages of one kind.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MessageTraffic {
    /// The kind: `append`.
    pub kind: String,
    /// How many were sent.
    pub messages: u64,
    /// About how many bytes they were together.
    pub bytes: u64,
}

/// Why nothing could be simulated.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum SimError {
    /// There is no such core.
    #[error("{0} cannot be simulated: its nodes are third-party programs; use `--lab process`")]
    UnknownTarget(String),
    /// There is no such mistake to plant.
    #[error("there is no bug `{0}` to plant")]
    UnknownBug(String),
    /// A node refuses its settings.
    #[error(transparent)]
    Start(#[from] StartError),
    /// The cluster never served.
    #[error("the cluster elected no leader within {0} of virtual time, before any fault")]
    NotServing(Nanos),
    /// The recording broke.
    #[error("the recording cannot be written: {0}")]
    Recording(String),
    /// It never ends.
    #[error("the simulation has not ended after {0} events: check the protocol for a message loop")]
    Endless(u64),
}

impl Costs {
    /// Notes how long completed operations took, by the site of their clients. O(n log n).
    pub(super) fn time_calls(&mut self, mut by_site: BTreeMap<Site, Vec<Nanos>>) {
        let latency = |(site, spans): (&Site, &mut Vec<Nanos>)| (*site, Latency::of(spans));
        self.sites = by_site.iter_mut().map(latency).collect();
        let mut all: Vec<Nanos> = by_site.into_values().flatten().collect();
        let Latency { median, p99, .. } = Latency::of(&mut all);
        (self.latency_median, self.latency_p99) = (median, p99);
    }

    /// All messages between nodes.
    pub fn all_messages(&self) -> u64 {
        self.messages.iter().map(|traffic| traffic.messages).sum()
    }

    /// All bytes between nodes.
    pub fn all_bytes(&self) -> u64 {
        self.messages.iter().map(|traffic| traffic.bytes).sum()
    }
}

impl Latency {
    fn of(spans: &mut [Nanos]) -> Self {
        spans.sort_unstable();
        let share = |percent: usize| {
            let place = (spans.len() * percent).div_ceil(100).max(1) - 1;
            spans.get(place).copied().unwrap_or(Nanos::ZERO)
        };
        Latency {
            operations: spans.len() as u64,
            median: share(50),
            p99: share(99),
        }
    }
}
