//! The options of `maelstrom test`, with Maelstrom's names and defaults (`src/maelstrom/core.clj`).

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand};
use testimony_engine::WorkloadKind;
use testimony_history::Level;

use super::elle::level_of_model;
use super::{examples, heading};
use crate::files::runs::Storage;

#[derive(Debug, Subcommand)]
pub(crate) enum MaelstromCommand {
    /// Run one workload against a program, and check its history.
    #[command(after_help = examples::MAELSTROM)]
    Test(MaelstromTest),
}

#[derive(Debug, Args)]
pub(crate) struct MaelstromTest {
    /// The program that each node runs.
    #[arg(long, value_name = "FILE")]
    pub(crate) bin: PathBuf,
    /// echo, unique-ids, broadcast, g-set, g-counter, pn-counter, kafka, lin-kv, txn-rw-register or
    /// txn-list-append.
    #[arg(long, short, value_name = "NAME", default_value = "lin-kv")]
    pub(crate) workload: WorkloadKind,
    /// How many nodes, which are then called n0, n1, ... [default: n1 to n5]
    #[arg(long, value_name = "NUM")]
    pub(crate) node_count: Option<u32>,
    /// The nodes by name, such as n1,n2,n3. --node-count wins over it.
    #[arg(
        long,
        short,
        alias = "node",
        value_name = "NODE_LIST",
        value_delimiter = ','
    )]
    #[arg(help_heading = heading::TARGET)]
    pub(crate) nodes: Vec<String>,
    /// How long the clients work.
    #[arg(long, value_name = "SECONDS", default_value = "60", value_parser = parse_seconds)]
    pub(crate) time_limit: Duration,
    /// Requests a second, over all clients.
    #[arg(long, default_value = "5", value_parser = parse_rate)]
    pub(crate) rate: f64,
    /// How many clients; `2n` is two for each node.
    #[arg(long, value_name = "NUMBER", default_value = "1n", value_parser = parse_concurrency)]
    pub(crate) concurrency: Concurrency,
    /// The faults. Maelstrom has only `partition`.
    #[arg(long, value_name = "FAULTS", value_delimiter = ',', value_parser = ["partition"])]
    pub(crate) nemesis: Vec<String>,
    /// The mean time between the start of a partition and its end, and between two partitions.
    #[arg(long, value_name = "SECONDS", default_value = "10", value_parser = parse_seconds)]
    #[arg(help_heading = heading::TARGET)]
    pub(crate) nemesis_interval: Duration,
    /// The mean latency of the messages between servers.
    #[arg(long, value_name = "MILLIS", default_value_t = 0, help_heading = heading::TARGET)]
    pub(crate) latency: u32,
    /// The distribution of that latency: constant, uniform or exponential.
    #[arg(long, value_name = "TYPE", default_value = "constant", help_heading = heading::TARGET)]
    pub(crate) latency_dist: String,
    /// The neighbours that `broadcast` offers: grid, line, total, tree, tree2, tree3 or tree4.
    #[arg(long, value_name = "SPEC", default_value = "grid", help_heading = heading::TARGET)]
    pub(crate) topology: String,
    /// How many keys are in use at a time.
    #[arg(long, value_name = "INT", help_heading = heading::TARGET)]
    pub(crate) key_count: Option<u32>,
    /// How many writes a key of a transaction or a stream gets before a fresh one takes its place.
    #[arg(long, value_name = "INT", default_value_t = 16, help_heading = heading::TARGET)]
    pub(crate) max_writes_per_key: u32,
    /// The most steps of a transaction.
    #[arg(long, value_name = "INT", default_value_t = 4, help_heading = heading::TARGET)]
    pub(crate) max_txn_length: u32,
    /// The share of the requests that has to succeed: `total`, or a number from 0 to 1.
    #[arg(long, value_name = "EXPECTED", value_parser = parse_availability)]
    #[arg(help_heading = heading::PROPERTY)]
    pub(crate) availability: Option<f64>,
    /// The isolation level that transactions must keep. [default: strict-serializable]
    #[arg(long, value_name = "MODEL", value_parser = level_of_model)]
    #[arg(help_heading = heading::PROPERTY)]
    pub(crate) consistency_models: Option<Level>,
    /// Run this many tests, until one fails.
    #[arg(long, value_name = "NUMBER", default_value_t = 1, help_heading = heading::SEARCH)]
    #[arg(value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) test_count: u64,
    /// The seed of the faults and the workload. [default: random]
    #[arg(long, help_heading = heading::SEARCH)]
    pub(crate) seed: Option<u64>,
    /// Also write a JUnit file.
    #[arg(long, value_name = "FILE", help_heading = heading::OUTPUT)]
    pub(crate) junit: Option<PathBuf>,
    /// Print one JSON object instead of text.
    #[arg(long, help_heading = heading::OUTPUT)]
    pub(crate) json: bool,
    /// What a node logs is always kept in the run's folder.
    #[arg(long, hide = true)]
    pub(crate) log_stderr: bool,
    #[arg(long, alias = "log-net-recv", hide = true, action = clap::ArgAction::Count)]
    pub(crate) log_net_send: u8,
    #[command(flatten)]
    pub(crate) storage: Storage,
    /// The arguments of the program.
    pub(crate) arguments: Vec<String>,
}

/// The number of clients that `--concurrency` asks for.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Concurrency {
    pub(crate) clients: u32,
    pub(crate) is_per_node: bool,
}

fn parse_seconds(text: &str) -> Result<Duration, String> {
    let seconds = text.parse().ok();
    let span = seconds.and_then(|seconds| Duration::try_from_secs_f64(seconds).ok());
    let span = span.filter(|span| (1..=604_800_000).contains(&span.as_millis()));
    span.ok_or_else(|| "give a number of seconds above zero, and at most one week".to_owned())
}

fn parse_rate(text: &str) -> Result<f64, String> {
    let rate = text.parse().ok().filter(|rate| *rate >= 0.0);
    rate.ok_or_else(|| "give a number of requests a second".to_owned())
}

/// Parses a number of clients such as `10`, or `2n` for two on each node.
fn parse_concurrency(text: &str) -> Result<Concurrency, String> {
    let number = text.strip_suffix('n').unwrap_or(text).parse();
    let number = number.map_err(|_| "give a number such as 10, or a multiple such as 2n")?;
    Ok(Concurrency {
        clients: number,
        is_per_node: text.ends_with('n'),
    })
}

fn parse_availability(text: &str) -> Result<f64, String> {
    match text.parse() {
        _ if text == "total" => Ok(1.0),
        Ok(share) if (0.0..=1.0).contains(&share) => Ok(share),
        _ => Err("give `total`, or a number from 0 to 1".to_owned()),
    }
}
