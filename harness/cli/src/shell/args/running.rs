//! What a person may type to have clusters run.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use clap::{ArgGroup, Args};
use testimony_engine::ClientPlace;
use testimony_engine::plan::isolation::{ISOLATION, LEVEL};
use testimony_engine::plan::promise::PROMISE;

use super::Limits;
use super::values::{parse_bytes, parse_seeds, parse_shard};

#[derive(Debug, Args)]
#[command(group(ArgGroup::new("several").args(["seeds", "interleavings"]).multiple(true)))]
pub(crate) struct RunArguments {
    /// A scenario, or the plan.toml of an earlier run; options override the file.
    /// [default: scenario.toml, if it exists and no target or bug is given]
    pub(crate) scenario: Option<PathBuf>,
    /// The system to test, `name` or `name:mode`; see `testimony targets`. [default: raft]
    #[arg(long)]
    pub(crate) target: Option<String>,
    /// Where to run it: process, virtual, netns, sim, external, maelstrom. [default: the first of
    /// the target's; netns for power losses]
    #[arg(long)]
    pub(crate) lab: Option<String>,
    /// How many nodes. [default: 5]
    #[arg(long)]
    pub(crate) nodes: Option<usize>,
    /// Time under faults, such as 30s. [default: 30s]
    #[arg(long, value_parser = humantime::parse_duration)]
    pub(crate) time: Option<Duration>,
    /// The seed that the whole plan is drawn from. [default: drawn, and printed]
    #[arg(long)]
    pub(crate) seed: Option<u64>,
    /// Several runs, with the seeds A up to but not including B, or from 0 if only B is given;
    /// stops at the first finding.
    #[arg(long, value_name = "A..B", conflicts_with = "seed", value_parser = parse_seeds)]
    pub(crate) seeds: Option<std::ops::Range<u64>>,
    /// Run each plan in the virtual lab with the interleavings A up to but not including B, or from
    /// 0 if only B is given: the same faults and calls, in other orders of threads.
    #[arg(long, value_name = "A..B", value_parser = parse_seeds)]
    pub(crate) interleavings: Option<std::ops::Range<u64>>,
    /// With --seeds or --interleavings: go on after a finding.
    #[arg(long, requires = "several")]
    pub(crate) keep_going: bool,
    /// Fault kinds: `all`, `none`, or a list such as `kill-leader,halves`. `all` leaves out
    /// `power-loss`. A scenario's `nemesis.duration` sets how long each lasts; to cause a failover,
    /// that must be longer than an election. [default: all]
    #[arg(long, value_delimiter = ',')]
    pub(crate) nemesis: Option<Vec<String>>,
    /// Which operations the clients call: `txn`, `lock`, `queue` and others; an unknown name
    /// lists them. [default: kv]
    #[arg(long)]
    pub(crate) workload: Option<String>,
    #[command(flatten)]
    pub(crate) property_args: PropertyArgs,
    /// How many client processes. [default: 10]
    #[arg(long)]
    pub(crate) clients: Option<usize>,
    /// In the netns lab: `outside`, where no cut touches them, or each `beside` a node, cut off
    /// with it. [default: outside]
    #[arg(long, value_name = "PLACE")]
    pub(crate) clients_at: Option<ClientPlace>,
    /// Operations a second, over all processes.
    #[arg(long)]
    pub(crate) rate: Option<u32>,
    /// Turn one planted bug on; it selects the nemesis and workload that show it.
    #[arg(long)]
    pub(crate) bug: Option<String>,
    #[command(flatten)]
    pub(crate) overrides: Overrides,
    #[command(flatten)]
    pub(crate) output_args: OutputArgs,
    /// Write a JUnit file as well.
    #[arg(long, value_name = "FILE")]
    pub(crate) junit: Option<PathBuf>,
    /// Show what the run would start, ask and break, and do none of it.
    #[arg(long, conflicts_with_all = ["json", "junit", "seeds", "interleavings", "open"])]
    pub(crate) dry_run: bool,
    /// Go on after the first violation; without this a run ends within a second of it.
    #[arg(long)]
    pub(crate) to_the_end: bool,
    /// Report a violation unless the cluster recovers within this time after the last heal.
    #[arg(long, value_name = "DURATION", value_parser = humantime::parse_duration)]
    pub(crate) require_recovery: Option<Duration>,
    /// One JSON object on stdout instead of text.
    #[arg(long)]
    pub(crate) json: bool,
    #[command(flatten)]
    pub(crate) limits: Limits,
    /// With --lab maelstrom: the program that each node runs, and its arguments.
    #[arg(last = true, value_name = "PROGRAM")]
    pub(crate) program: Vec<String>,
}

#[derive(Debug, Args)]
pub(crate) struct SimulateArguments {
    /// A scenario; options override the file.
    pub(crate) scenario: Option<PathBuf>,
    /// The system to test, `name` or `name:mode`; see `testimony targets`. [default: raft]
    #[arg(long)]
    pub(crate) target: Option<String>,
    /// The seeds A up to but not including B, or from 0 if only B is given.
    #[arg(long, value_name = "A..B", default_value = "0..100", value_parser = parse_seeds)]
    pub(crate) seeds: std::ops::Range<u64>,
    /// Run every N-th seed, starting at the K-th (from 1), to spread seeds over machines.
    #[arg(long, value_name = "K/N", value_parser = parse_shard)]
    pub(crate) shard: Option<Shard>,
    /// Virtual time under faults, such as 60s. [default: 60s]
    #[arg(long, value_parser = humantime::parse_duration)]
    pub(crate) time: Option<Duration>,
    /// How many nodes. [default: 5]
    #[arg(long)]
    pub(crate) nodes: Option<u32>,
    /// Fault kinds: `all`, `none`, or a list such as `kill-leader,halves`. [default: all]
    #[arg(long, value_delimiter = ',')]
    pub(crate) nemesis: Option<Vec<String>>,
    /// Which operations the clients call: `txn`, `lock`, `queue` and others; an unknown name
    /// lists them. [default: kv]
    #[arg(long)]
    pub(crate) workload: Option<String>,
    #[command(flatten)]
    pub(crate) property_args: PropertyArgs,
    /// How many client processes. [default: 10]
    #[arg(long)]
    pub(crate) clients: Option<u32>,
    /// Operations a second of virtual time, over all processes. [default: 200]
    #[arg(long)]
    pub(crate) rate: Option<u32>,
    /// Turn one planted bug on; it selects the nemesis and workload that show it.
    #[arg(long)]
    pub(crate) bug: Option<String>,
    /// Go on after a finding.
    #[arg(long)]
    pub(crate) keep_going: bool,
    /// How many runs at a time. [default: one per core]
    #[arg(long)]
    pub(crate) jobs: Option<usize>,
    /// Keep the recordings of this many findings; print a command that repeats each other one.
    #[arg(long, value_name = "N", default_value_t = 10)]
    pub(crate) keep: usize,
    /// Keep the recording of every run here. [default: of the first findings only, in runs]
    #[arg(long, value_name = "DIR")]
    pub(crate) out: Option<PathBuf>,
    /// One JSON object on stdout instead of text.
    #[arg(long)]
    pub(crate) json: bool,
    #[command(flatten)]
    pub(crate) limits: Limits,
}

#[derive(Debug, Args)]
pub(crate) struct ClientArguments {
    /// Lose and delay the program's messages, and compare its answers with what happened.
    #[arg(long, required = true)]
    check: bool,
    /// The scenario whose cluster the program calls. [default: scenario.toml if it exists, or else
    /// a built-in store that speaks lines]
    pub(crate) scenario: Option<PathBuf>,
    /// Where the folder with the program's lines is made.
    #[arg(long, default_value = "runs/client-checks")]
    pub(crate) out: PathBuf,
    /// The program and its arguments. [default: the scenario's]
    #[arg(last = true, value_name = "PROGRAM")]
    pub(crate) program: Vec<String>,
}

#[derive(Debug, Args)]
pub(crate) struct MergeArguments {
    /// The output of `testimony simulate --shard K/N --json`, one file for each shard.
    #[arg(required = true)]
    pub(crate) files: Vec<PathBuf>,
    /// One JSON object on stdout instead of text.
    #[arg(long)]
    pub(crate) json: bool,
}

// The options that say what a run is judged by.
#[derive(Debug, Args)]
pub(crate) struct PropertyArgs {
    /// What the database is asked for: read-committed, repeatable-read or serializable. Selects the
    /// workload `txn` unless another is named. [default: serializable]
    #[arg(long)]
    pub(crate) isolation: Option<String>,
    /// The level that the transactions must keep, such as snapshot-isolation. [default: what the
    /// target documents for the isolation; see `testimony manual systems`]
    #[arg(long)]
    pub(crate) level: Option<String>,
    /// What the system promises: sequential, causal, read-your-writes, monotonic-reads,
    /// monotonic-writes, writes-follow-reads or "stale 5s"; at-least-once for queues; "lease 10s"
    /// for locks. [default: the scenario's, or linearizable]
    #[arg(long)]
    pub(crate) promise: Option<String>,
}

impl PropertyArgs {
    /// The options as a plan's settings.
    pub(crate) fn settings(&self) -> BTreeMap<String, String> {
        let options = [
            (ISOLATION, &self.isolation),
            (LEVEL, &self.level),
            (PROMISE, &self.promise),
        ];
        options
            .into_iter()
            .filter_map(|(name, value)| Some((name.to_owned(), value.clone()?)))
            .collect()
    }
}

/// One part of a campaign.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Shard {
    /// Which part, counted from 0.
    pub(crate) part: u64,
    /// Of how many.
    pub(crate) parts: u64,
}

impl Shard {
    /// Whether a seed is of this part, by its place among all.
    pub(crate) fn holds(self, place: u64) -> bool {
        place % self.parts == self.part
    }
}

#[derive(Debug, Args)]
pub(crate) struct ReplayArguments {
    /// A run's folder.
    pub(crate) run: PathBuf,
    /// Repeat until a violation is found, at most this many times.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..))]
    pub(crate) until_violation: u32,
    /// Look for a violation in the virtual lab, with the interleavings A up to but not including B.
    #[arg(long, value_name = "A..B", value_parser = parse_seeds, conflicts_with = "until_violation")]
    pub(crate) interleavings: Option<std::ops::Range<u64>>,
    /// Report a violation unless the cluster recovers within this time after the last heal.
    #[arg(long, value_name = "DURATION", value_parser = humantime::parse_duration)]
    pub(crate) require_recovery: Option<Duration>,
    #[command(flatten)]
    pub(crate) overrides: Overrides,
    #[command(flatten)]
    pub(crate) output_args: OutputArgs,
    #[command(flatten)]
    pub(crate) limits: Limits,
}

// What a run and a replay may change about the system under test.
#[derive(Debug, Args)]
pub(crate) struct Overrides {
    /// Give one of the scenario's [variables] or secrets a value. Repeat for each.
    #[arg(long = "set", value_name = "NAME=VALUE")]
    pub(crate) variables: Vec<String>,
    /// The server of a third-party target, or its folder. [default: from PATH, or else the
    /// distribution's]
    #[arg(long = "program", value_name = "PATH")]
    pub(crate) server: Option<PathBuf>,
}

// What becomes of the folders of runs.
#[derive(Debug, Args)]
pub(crate) struct OutputArgs {
    /// Where run folders are made.
    #[arg(long, default_value = "runs")]
    pub(crate) out: PathBuf,
    /// Beyond this size in all, old run folders there are removed, passes first. [default: 5GB]
    #[arg(long, value_name = "SIZE", value_parser = parse_bytes)]
    pub(crate) out_limit: Option<u64>,
    /// Keep the nodes' data also after a pass, and beyond 1GB.
    #[arg(long)]
    pub(crate) keep_data: bool,
    /// Open the last run's report.html in a browser.
    #[arg(long)]
    pub(crate) open: bool,
}
