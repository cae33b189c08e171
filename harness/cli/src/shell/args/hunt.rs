//! The options of `testimony hunt`.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;

use super::running::PropertyArgs;
use super::shard::{Shard, parse_shard};
use super::{Limits, OutputArgs, Overrides, heading};

#[derive(Debug, Args)]
pub(crate) struct HuntArguments {
    /// A scenario; options override the file. The hunt draws what both leave open.
    /// [default: scenario.toml, if it exists and no target or bug is given]
    pub(crate) scenario: Option<PathBuf>,
    /// Hunt and shrink for this long. Runs in progress then get 90 s at most to end.
    /// [default: 10m, or no limit with --runs]
    #[arg(long = "for", value_name = "DURATION", value_parser = humantime::parse_duration)]
    pub(crate) duration: Option<Duration>,
    /// Stop after this many seeds, over all shards.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    #[arg(help_heading = heading::SEARCH)]
    pub(crate) runs: Option<u64>,
    /// The first seed; the others follow it. [default: drawn, and printed; 0 with --shard]
    #[arg(long, help_heading = heading::SEARCH)]
    pub(crate) seed: Option<u64>,
    /// Go on after a finding, and group the findings by their cause.
    #[arg(long)]
    pub(crate) keep_going: bool,
    /// Keep a finding as it was found. Otherwise it is shrunk, in the sim and the virtual lab.
    #[arg(long, help_heading = heading::SEARCH)]
    pub(crate) no_shrink: bool,
    /// Do not begin with the plans that `testimony keep` wrote into testimony-regressions/.
    #[arg(long, help_heading = heading::SEARCH)]
    pub(crate) no_regressions: bool,
    /// In the sim lab: do not look inside the nodes, and find only what a real run could show.
    #[arg(long, help_heading = heading::SEARCH)]
    pub(crate) no_audit: bool,
    /// How many runs at a time. [default: one per core in the sim and the virtual lab, or else 1]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..))]
    #[arg(help_heading = heading::SEARCH)]
    pub(crate) jobs: Option<u16>,
    /// Run every N-th seed, starting with the K-th (from 1), to spread seeds over machines; `auto`
    /// asks the scheduler. See `testimony manual campaigns`.
    #[arg(long, value_name = "K/N", value_parser = parse_shard, help_heading = heading::SEARCH)]
    pub(crate) shard: Option<Shard>,
    /// The system to test, `name` or `name:mode`; see `testimony targets`. [default: raft]
    #[arg(long)]
    pub(crate) target: Option<String>,
    /// Plant this bug. It selects nothing: the hunt is the same as without it.
    #[arg(long)]
    pub(crate) bug: Option<String>,
    /// Where to run it. [default: the first of sim, virtual, netns and process that it runs in]
    #[arg(long)]
    pub(crate) lab: Option<String>,
    /// How many nodes. [default: drawn]
    #[arg(long, help_heading = heading::TARGET)]
    pub(crate) nodes: Option<u32>,
    /// Which operations the clients call. [default: drawn]
    #[arg(long, help_heading = heading::TARGET)]
    pub(crate) workload: Option<String>,
    #[command(flatten)]
    pub(crate) overrides: Overrides,
    /// Use only these kinds of faults, and the strikes that are like them. [default: all that the
    /// system claims to survive]
    #[arg(long, value_delimiter = ',', help_heading = heading::SEARCH)]
    pub(crate) nemesis: Option<Vec<String>>,
    /// Time under faults of each run. [default: 30s, and longer if a failover is slow]
    #[arg(long, value_parser = humantime::parse_duration, help_heading = heading::SEARCH)]
    pub(crate) time: Option<Duration>,
    #[command(flatten)]
    pub(crate) property_args: PropertyArgs,
    #[command(flatten)]
    pub(crate) output_args: OutputArgs,
    /// One JSON object on stdout instead of text.
    #[arg(long, help_heading = heading::OUTPUT)]
    pub(crate) json: bool,
    #[command(flatten)]
    pub(crate) limits: Limits,
}
