//! What replicas and distances cost: simulated runs of several sizes, in one site and in three, as
//! tables in the documentation.

use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use crate::launcher::{self, PASS};
use crate::region;
use crate::toolbox;

const FILE: &str = "targets/consensus/docs/costs.md";
const NODES: [u64; 2] = [3, 9];
/// Each measured protocol, with the fault that kills its leader, or any node if it has no leader.
const PROTOCOLS: [(&str, &str); 4] = [
    ("raft", "kill-leader"),
    ("multi-paxos", "kill-leader"),
    ("paxos", "kill-one"),
    ("quorum", "kill-one"),
];
const SITES: [&str; 3] = ["a", "b", "c"];
/// The most seeds that are tried to get a run in which the chosen node stays the leader.
const SEEDS: u64 = 100;

/// Every client asks the node beside it, and writes as often as it reads.
const WORKLOAD: &str = "[workload]\nname = \"register\"\nroam = 0\n";
/// The scenario's line for a run without faults.
const NO_FAULTS: &str = "nemesis = \"none\"\n";
/// Two sites in one region, and one far away.
const SITE_DELAYS: &str = "site_delays = { a-b = \"2ms\", a-c = \"40ms\", b-c = \"40ms\" }\n";

/// The settings of `cargo xtask costs`.
pub(crate) struct Costs {
    /// The path of `testimony`.
    pub(crate) program: PathBuf,
    /// How long each run is, in virtual time.
    pub(crate) time: String,
}

/// The protocol and the size of a simulated cluster.
#[derive(Clone, Copy)]
struct Cluster {
    protocol: &'static str,
    nodes: u64,
}

/// One run, as its `summary.json` tells it.
struct Measured {
    nodes: u64,
    summary: Value,
}

impl Costs {
    /// Makes all runs, and replaces the tables.
    pub(crate) fn update_docs(&self) -> Result<()> {
        let folder = toolbox::root().join("target").join("costs");
        fs::create_dir_all(&folder).with_context(|| folder.display().to_string())?;
        let text = format!(
            "{}\n{}",
            self.one_site(&folder)?,
            self.three_sites(&folder)?
        );
        region::replace(FILE, "costs", &text)
    }

    fn one_site(&self, folder: &Path) -> Result<String> {
        let mut table = format!(
            "### One site, {} each\n\n\
             | protocol | nodes | messages | bytes | rounds | median | p99 | \
             with deaths: median | p99 | elections | without a leader |\n\
             |---|--:|--:|--:|--:|--:|--:|--:|--:|--:|--:|\n",
            self.time
        );
        for (protocol, kill) in PROTOCOLS {
            let deaths = format!("nemesis = \"{kill}\"\n");
            for nodes in NODES {
                let cluster = Cluster { protocol, nodes };
                let calm = self.run(folder, cluster, NO_FAULTS, "", 1)?;
                let deadly = self.run(folder, cluster, &deaths, "", 1)?;
                let line = format!(
                    "| `{protocol}` | {nodes} | {} | {} | {} | {} |\n",
                    calm.traffic(),
                    calm.latency(&["latency_median", "latency_p99"]),
                    deadly.latency(&["latency_median", "latency_p99"]),
                    deadly.elections(),
                );
                toolbox::say(line.trim_end());
                table.push_str(&line);
            }
        }
        Ok(table)
    }

    /// Simulates each protocol and cluster size across three sites without faults, and returns a
    /// Markdown table of the clients' latencies.
    fn three_sites(&self, folder: &Path) -> Result<String> {
        let mut table = format!(
            "### Three sites, {} each\n\n\
             | protocol | nodes | leader in | median for clients in a | in b | in c | \
             p99 in a | in b | in c |\n\
             |---|--:|---|--:|--:|--:|--:|--:|--:|\n",
            self.time
        );

        for (protocol, kill_fault) in PROTOCOLS {
            let has_leader = kill_fault == "kill-leader";
            for nodes in NODES {
                let cluster = Cluster { protocol, nodes };
                if has_leader {
                    // Latency depends on where the leader is, so give each site a row.
                    for (site, run) in self.run_with_leader_in_each_site(folder, cluster) {
                        add_latency_row(&mut table, cluster, site, &run);
                    }
                } else {
                    let seed = 1;
                    let run = self.run(folder, cluster, NO_FAULTS, SITE_DELAYS, seed)?;
                    add_latency_row(&mut table, cluster, "no leader", &run);
                }
            }
        }
        Ok(table)
    }

    /// For each site, a run in which the site's first node takes over as the leader and stays it. A
    /// site is left out if no seed gives such a run, as may happen far from a majority.
    fn run_with_leader_in_each_site(
        &self,
        folder: &Path,
        cluster: Cluster,
    ) -> Vec<(&'static str, Measured)> {
        let led_from = |(node, site): (usize, &'static str)| {
            let transfer = format!(
                "warm_up = \"0s\"\ninjections = [{{ at = \"0s\", kind = \"transfer-leader\", \
                 fault = {{ do = \"transfer\", to = \"n{node}\" }} }}]\n"
            );
            let mut runs =
                (1..=SEEDS).map(|seed| self.run(folder, cluster, &transfer, SITE_DELAYS, seed));
            let led = runs.find_map(|run| run.ok().filter(|run| run.has_led(node)));
            Some((site, led?))
        };
        (1..).zip(SITES).filter_map(led_from).collect()
    }

    fn run(
        &self,
        folder: &Path,
        cluster: Cluster,
        faults: &str,
        sites: &str,
        seed: u64,
    ) -> Result<Measured> {
        let Cluster { protocol, nodes } = cluster;
        let scenario = folder.join("scenario.toml");
        let mut text = format!("target = \"{protocol}\"\nlab = \"sim\"\nnodes = {nodes}\n");
        let _ = writeln!(text, "time = \"{}\"", self.time);
        fs::write(&scenario, text + faults + sites + WORKLOAD)?;
        let scenario = scenario.display().to_string();
        let out = folder.display().to_string();
        let seed = seed.to_string();
        let words = ["run", &scenario, "--seed", &seed, "--out", &out, "--json"];
        let answer = launcher::run(&self.program, &words, &[])?;
        ensure!(
            answer.code == Some(PASS),
            "`testimony {}` did not pass",
            words.join(" ")
        );
        let summary = fs::read_to_string(folder.join("latest").join("summary.json"))?;
        let summary = serde_json::from_str(&summary).context("the run's summary is not JSON")?;
        Ok(Measured { nodes, summary })
    }
}

/// Appends a run's latencies to a Markdown table, and prints the row as progress.
fn add_latency_row(table: &mut String, cluster: Cluster, leader_site: &str, run: &Measured) {
    let Cluster { protocol, nodes } = cluster;
    let median = run.latency_by_site("median");
    let p99 = run.latency_by_site("p99");
    let row = format!("| `{protocol}` | {nodes} | {leader_site} | {median} | {p99} |\n");
    toolbox::say(row.trim_end());
    table.push_str(&row);
}

impl Measured {
    fn costs(&self, name: &str) -> u64 {
        self.summary["costs"][name].as_u64().unwrap_or(0)
    }

    /// Messages, bytes and rounds per completed operation.
    fn traffic(&self) -> String {
        let counts = self.summary["summary"]["operations"].as_object();
        let counts = counts.into_iter().flat_map(|counts| counts.values());
        let completed: f64 = counts.filter_map(|count| count["completed"].as_f64()).sum();
        let traffic = &self.summary["costs"]["messages"];
        let messages = sum(traffic, "messages") / completed;
        let bytes = sum(traffic, "bytes") / completed;
        let round = (2 * (self.nodes - 1)) as f64;
        format!("{messages:.1} | {bytes:.0} | {:.1}", messages / round)
    }

    fn latency(&self, names: &[&str]) -> String {
        let spans = names.iter().map(|name| millis(self.costs(name)));
        spans.collect::<Vec<_>>().join(" | ")
    }

    fn latency_by_site(&self, name: &str) -> String {
        let sites = &self.summary["costs"]["sites"];
        let spans = SITES.map(|site| millis(sites[site][name].as_u64().unwrap_or(0)));
        spans.join(" | ")
    }

    /// The elections, and how long no node led; nothing if the protocol has no leader.
    fn elections(&self) -> String {
        let seconds = self.costs("leaderless") as f64 / 1e9;
        match self.costs("leaders") {
            0 => "– | –".to_owned(),
            _ => format!("{} | {seconds:.1} s", self.costs("elections")),
        }
    }

    /// Whether a node has led nearly all the time.
    fn has_led(&self, node: usize) -> bool {
        let led = &self.summary["costs"]["led"];
        let all: f64 = led
            .as_object()
            .into_iter()
            .flatten()
            .filter_map(|(_, time)| time.as_f64())
            .sum();
        led[format!("n{node}")].as_f64().unwrap_or(0.0) > 0.95 * all
    }
}

fn sum(list: &Value, name: &str) -> f64 {
    let entries = list.as_array().into_iter().flatten();
    entries.filter_map(|entry| entry[name].as_f64()).sum()
}

fn millis(nanos: u64) -> String {
    format!("{:.1} ms", nanos as f64 / 1e6)
}
