//! `testimony maelstrom test`: Maelstrom's command line as a run in the Maelstrom lab.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use anyhow::Context;
use clap::{Args, FromArgMatches};
use testimony_engine::plan::FIRST_NODE;
use testimony_engine::{
    FaultKind, Mix, NemesisDraft, Scenario, SpanRange, WorkloadDraft, WorkloadKind,
};
use testimony_lab::maelstrom;
use testimony_report::RunOutcome;

use crate::commands::args::{MaelstromTest, RunArguments, SharedArguments};
use crate::commands::clusters::output::Output;
use crate::commands::clusters::run;
use crate::shell::failure::Failure;
use crate::shell::{chance, console};

/// How long Maelstrom waits before its final reads (`src/maelstrom/core.clj`).
const QUIET_TIME: &str = "10s";

pub(crate) fn test(arguments: &MaelstromTest) -> Result<RunOutcome, Failure> {
    remarks(arguments).for_each(|remark| console::tell(&format!("note: {remark}")));
    let draft = draft(arguments)?;
    let run = run_arguments(arguments)?;
    // No hunt follows a pass, since `hunt` does not take Maelstrom's options.
    run::sweep(
        &run,
        &draft,
        None,
        &mut Output::new("run", &run)?,
        |_, _| None,
    )
}

/// The equivalent arguments of `testimony run`. Maelstrom's `--time-limit` is the length of the
/// run, so the checker keeps its default limits.
fn run_arguments(arguments: &MaelstromTest) -> Result<RunArguments, Failure> {
    let usual = RunArguments::augment_args(clap::Command::new("run")).get_matches_from(["run"]);
    let first = arguments.seed.unwrap_or_else(chance::seed);
    let end = first.checked_add(arguments.test_count);
    let end = end.context("--seed is too large for this --test-count: give a smaller one");
    let mut run = RunArguments::from_arg_matches(&usual).map_err(Failure::usage)?;
    run.shared = SharedArguments {
        seeds: Some(first..end.map_err(Failure::usage)?),
        storage: arguments.storage.clone(),
        json: arguments.json,
        junit: arguments.junit.clone(),
        ..run.shared
    };
    Ok(run)
}

/// Notes for the user on the options that behave differently here than in Maelstrom.
fn remarks(arguments: &MaelstromTest) -> impl Iterator<Item = String> {
    let numbers = node_numbers(arguments);
    let rate = rate(arguments);
    let names = numbers.clone().map(|number| format!("n{number}"));
    let is_listed = arguments.node_count.is_none() && !arguments.nodes.is_empty();
    let remarks = [
        (is_listed && !names.eq(arguments.nodes.iter().cloned()))
            .then(|| format!("the nodes are n{} to n{}", numbers.start, numbers.end - 1)),
        (f64::from(rate) > arguments.rate).then(|| format!("--rate is rounded up to {rate}")),
        (arguments.log_stderr)
            .then(|| "each node's log is in the run's folder, as nodes/NAME/stderr".to_owned()),
        (arguments.log_net_send > 0).then(|| "messages are counted, but not logged".to_owned()),
    ];
    remarks.into_iter().flatten()
}

/// Maelstrom counts from 0 with `--node-count`, and else has Jepsen's `n1` to `n5`.
fn node_numbers(arguments: &MaelstromTest) -> Range<u32> {
    let listed = u32::try_from(arguments.nodes.len()).unwrap_or(u32::MAX);
    match (arguments.node_count, arguments.nodes.first()) {
        (Some(count), _) => 0..count,
        (None, Some(first)) if first == "n0" => 0..listed,
        (None, Some(_)) => 1..listed.saturating_add(1),
        (None, None) => 1..6,
    }
}

/// The rate, rounded up to at least 1, since a run without requests would test nothing.
#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "the cast saturates, and a plan refuses so high a rate"
)]
fn rate(arguments: &MaelstromTest) -> u32 {
    (arguments.rate.ceil() as u32).max(1)
}

/// Translates Maelstrom's command-line options into a test configuration.
fn draft(arguments: &MaelstromTest) -> Result<Scenario, Failure> {
    let numbers = node_numbers(arguments);
    let nodes = numbers.end - numbers.start;
    let mut scenario = Scenario {
        program: Some(node_command(arguments)?),
        lab: maelstrom::info().labs.pop(),
        nodes: Some(nodes),
        clients: Some(client_count(arguments, nodes)),
        rate: Some(rate(arguments)),
        // Maelstrom has no warm-up. The shortest one waits for a first completed call, and ends the
        // run early if none comes.
        warm_up: Some(Duration::from_millis(1)),
        time: Some(arguments.time_limit),
        call_timeout: Some(call_timeout(arguments)),
        promise: promise(arguments),
        settings: settings(arguments),
        workload: Some(workload(arguments)),
        nemesis: Some(nemesis(arguments, nodes)),
        ..Scenario::default()
    };

    let has_transactions = arguments.workload.is_transactional();
    scenario.keys.require_availability = arguments.availability;
    scenario.keys.max_txn_length = has_transactions.then_some(arguments.max_txn_length);
    if has_transactions {
        scenario.level = arguments.consistency_models.map(|level| level.to_string());
    }
    Ok(scenario)
}

/// The command that starts a node: the absolute path of `--bin`, and its arguments.
fn node_command(arguments: &MaelstromTest) -> Result<Vec<String>, Failure> {
    // A link stays as it is, since a program may choose its role by the name that it is called by.
    let program = std::fs::metadata(&arguments.bin)
        .and_then(|_| std::path::absolute(&arguments.bin))
        .with_context(|| format!("--bin {}", arguments.bin.display()))
        .map_err(Failure::usage)?;
    let mut command = vec![program.display().to_string()];
    command.extend_from_slice(&arguments.arguments);
    Ok(command)
}

/// The total number of clients, which `--concurrency` may give per node.
fn client_count(arguments: &MaelstromTest, nodes: u32) -> u32 {
    let clients = arguments.concurrency.clients;
    if arguments.concurrency.is_per_node {
        clients.saturating_mul(nodes)
    } else {
        clients
    }
}

/// The timeout of a call, as in Maelstrom's `client.clj` and `workload/lin_kv.clj`.
fn call_timeout(arguments: &MaelstromTest) -> Duration {
    let latency = Duration::from_millis(arguments.latency.into());
    match arguments.workload {
        WorkloadKind::CasRegister => (latency * 10).max(Duration::from_secs(1)),
        _ => Duration::from_secs(5),
    }
}

fn workload(arguments: &MaelstromTest) -> WorkloadDraft {
    let kind = arguments.workload;
    let retires_keys = kind.is_transactional() || kind == WorkloadKind::Stream;
    WorkloadDraft {
        name: Some(kind),
        keys: arguments.key_count,
        operations_per_key: retires_keys.then_some(arguments.max_writes_per_key),
        // In Maelstrom a client stays with its node.
        roam: Some(0),
        // Maelstrom's transactions write registers without reading them first.
        mix: (kind == WorkloadKind::RwRegister).then(|| Mix {
            read: 50,
            write: 50,
            ..Mix::default()
        }),
        ..WorkloadDraft::default()
    }
}

fn promise(arguments: &MaelstromTest) -> Option<String> {
    use WorkloadKind::{Broadcast, GCounter, GSet, PnCounter, Stream};
    match arguments.workload {
        Broadcast | GSet | GCounter | PnCounter => Some(format!("eventual {QUIET_TIME}")),
        Stream => Some(format!("stream {QUIET_TIME}")),
        _ => None,
    }
}

fn settings(arguments: &MaelstromTest) -> BTreeMap<String, String> {
    let first_node = format!("n{}", node_numbers(arguments).start);
    BTreeMap::from([
        ("latency".to_owned(), format!("{}ms", arguments.latency)),
        ("latency-dist".to_owned(), arguments.latency_dist.clone()),
        ("topology".to_owned(), arguments.topology.clone()),
        (FIRST_NODE.to_owned(), first_node),
    ])
}

/// The partitions of Jepsen's nemesis package that fit the cluster. A short run gets shorter ones,
/// so that it has at least one.
fn nemesis(arguments: &MaelstromTest, nodes: u32) -> NemesisDraft {
    let kinds = [FaultKind::Halves, FaultKind::MajoritiesRing];
    let fits = |kind: &FaultKind| !arguments.nemesis.is_empty() && kind.nodes_min() <= nodes;
    let mean = arguments.nemesis_interval.min(arguments.time_limit / 4);
    let millis = u64::try_from(mean.as_millis()).unwrap_or(u64::MAX).max(2);
    let range = SpanRange {
        min: Duration::from_millis(millis / 2),
        max: Duration::from_millis(millis + millis / 2),
    };
    NemesisDraft {
        duration: Some(range),
        gap: Some(range),
        overlap: Some(0),
        ..NemesisDraft::only(kinds.into_iter().filter(fits))
    }
}
