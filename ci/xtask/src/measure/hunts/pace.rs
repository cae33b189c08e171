//! Compares what hunts of real servers achieve for their processor time with an earlier release.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::{Duration, Instant};
use std::{fs, thread};

use anyhow::{Context, Result, bail, ensure};
use clap::Args;
use serde::Deserialize;

use crate::launcher::{self, Ended, Launch};
use crate::measure::known_bugs;
use crate::toolbox::{self, print, side_by_side};

/// The first seed of the hunts. A round of seeds begins there.
const SEED: u64 = 1_000;
const SEEDS: u64 = 20;

/// A system whose faults and elections are counted.
struct PacedSystem {
    name: &'static str,
    /// The folder of the hunt, from the top of the repository.
    folder: &'static str,
    argument: &'static str,
}

const SYSTEMS: [PacedSystem; 4] = [
    PacedSystem {
        name: "etcd",
        folder: ".",
        argument: "--target=etcd",
    },
    PacedSystem {
        name: "nats",
        folder: ".",
        argument: "--target=nats",
    },
    PacedSystem {
        name: "zookeeper",
        folder: ".",
        argument: "--target=zookeeper:quorum-reads",
    },
    PacedSystem {
        name: "go-store",
        folder: "examples/go-store",
        argument: "scenario.toml",
    },
];
const KNOWN_BUGS: [&str; 6] = [
    "etcd-14370",
    "etcd-18089",
    "postgres-fsync",
    "redis-10737",
    "nats-4320",
    "pysyncobj-202",
];
const FIRST_SEED: &str = "first-seed";
const SHRINKING: &str = "shrinking";
const TUTORIAL: &str = "docs/start/tutorial.md";

/// What to compare.
#[derive(Args)]
pub(crate) struct Pace {
    /// The binary of the earlier release.
    earlier: PathBuf,
    /// Only these rows: a system, a known bug, `first-seed` or `shrinking`.
    rows: Vec<String>,
}

/// The fields of `testimony hunt --json` that every release has.
#[derive(Deserialize)]
struct HuntCounts {
    runs: u64,
    faults: BTreeMap<String, u64>,
    failovers: u64,
}

/// What a hunt has done in each second of processor time.
struct PerSecond {
    faults: f64,
    elections: f64,
}

impl Pace {
    /// Runs the chosen benchmarks on this build and an earlier release, and prints a table.
    pub(crate) fn compare(&self) -> Result<()> {
        self.reject_unknown_rows()?;

        let earlier = launcher::absolute(&self.earlier)?;
        let current = launcher::absolute(&toolbox::testimony_binary()?)?;
        let programs = [earlier.as_path(), current.as_path()];
        print("| | now | earlier | ratio |\n|---|--:|--:|--:|");

        for system in SYSTEMS.iter().filter(|system| self.has(system.name)) {
            compare_system(system, programs)?;
        }
        if self.has(FIRST_SEED) {
            let seconds = side_by_side(programs, seconds_before_first_seed)?;
            print_row("etcd, `--for 3m`: seconds before the first seed", seconds);
        }
        if self.has(SHRINKING) {
            let seconds = side_by_side(programs, seconds_of_shrinking)?;
            print_row(
                "processor seconds to shrink the tutorial's finding",
                seconds,
            );
        }
        for bug in KNOWN_BUGS.into_iter().filter(|bug| self.has(bug)) {
            let seconds = known_bugs::median_costs(bug, programs)?;
            print_row(&format!("processor seconds to find {bug}"), seconds);
        }
        Ok(())
    }

    /// Fails if the command line names a row that the table does not have.
    fn reject_unknown_rows(&self) -> Result<()> {
        let systems = SYSTEMS.map(|system| system.name);
        let names = [&systems[..], &KNOWN_BUGS, &[FIRST_SEED, SHRINKING]].concat();
        for row in &self.rows {
            ensure!(
                names.contains(&row.as_str()),
                "there is no row `{row}`; choose from {}",
                names.join(", ")
            );
        }
        Ok(())
    }

    fn has(&self, row: &str) -> bool {
        self.rows.is_empty() || self.rows.iter().any(|chosen| chosen == row)
    }
}

fn print_row(what: &str, [then, now]: [f64; 2]) {
    print(&format!(
        "| {what} | {now:.2} | {then:.2} | {:.2} |",
        now / then
    ));
}

fn compare_system(system: &PacedSystem, programs: [&Path; 2]) -> Result<()> {
    if toolbox::root()
        .join(system.folder)
        .join("Makefile")
        .exists()
    {
        toolbox::stdout_of("make", &["-C", system.folder])?;
    }
    let [then, now] = side_by_side(programs, |program| hunt_seeds(system, program))?;

    let name = system.name;
    print_row(
        &format!("{name}: faults per processor second"),
        [then.faults, now.faults],
    );
    // A system without a leader has no elections.
    if then.elections + now.elections > 0.0 {
        let what = format!("{name}: elections per processor second");
        print_row(&what, [then.elections, now.elections]);
    }
    Ok(())
}

/// Measures how many faults and leader elections `program` causes in `system` per processor second.
fn hunt_seeds(system: &PacedSystem, program: &Path) -> Result<PerSecond> {
    // Use a new folder, so that the hunt cannot reuse the first runs of an earlier one.
    let out = tempfile::tempdir()?;
    let ended = run_fixed_seeds(system, program, out.path())?;

    let counts: HuntCounts = ended.json()?;
    let is_complete = ended.has_verdict() && counts.runs >= SEEDS;
    ensure!(
        is_complete,
        "the hunt of {} has no verdict:\n{}",
        system.name,
        ended.log
    );

    let faults: u64 = counts.faults.values().sum();
    Ok(PerSecond {
        faults: faults as f64 / ended.cpu_seconds,
        elections: counts.failovers as f64 / ended.cpu_seconds,
    })
}

/// Runs `testimony hunt` on the benchmark's seeds, one at a time, with its results in `out`.
fn run_fixed_seeds(system: &PacedSystem, program: &Path, out: &Path) -> Result<Ended> {
    let mut launch = Launch::new(program)?;
    launch
        .command
        .current_dir(toolbox::root().join(system.folder))
        .args(["hunt", system.argument])
        .args(["--jobs=1", "--keep-going", "--no-shrink", "--json"])
        .arg(format!("--seeds={SEED}..{}", SEED + SEEDS))
        .arg("--out")
        .arg(out);
    launch.run()
}

/// Starts a hunt of three minutes, and kills it when the folder of its first seed appears.
fn seconds_before_first_seed(program: &Path) -> Result<f64> {
    let out = tempfile::tempdir()?;
    #[expect(clippy::disallowed_methods, reason = "the time is a result")]
    let begun = Instant::now();
    let mut hunt = toolbox::command(program)
        .args(["hunt", "--target=etcd", "--for=3m", "--jobs=1", "--quiet"])
        .arg(format!("--seed={SEED}"))
        .arg("--out")
        .arg(out.path())
        .stdout(Stdio::null())
        .spawn()?;

    let suffix = format!("-{SEED}");
    while hunt.try_wait()?.is_none() {
        let mut entries = fs::read_dir(out.path())?.flatten();
        if entries.any(|entry| entry.file_name().to_string_lossy().ends_with(&suffix)) {
            hunt.kill()?;
            hunt.wait()?;
            return Ok(begun.elapsed().as_secs_f64());
        }
        thread::sleep(Duration::from_millis(100));
    }
    bail!(
        "the hunt of {} ended before its first seed",
        program.display()
    )
}

/// How much more processor time the tutorial's hunt takes if it shrinks its finding.
fn seconds_of_shrinking(program: &Path) -> Result<f64> {
    let without = hunt_tutorial(program, &["--no-shrink"])?;
    let with = hunt_tutorial(program, &[])?;
    Ok(with.cpu_seconds - without.cpu_seconds)
}

fn hunt_tutorial(program: &Path, options: &[&str]) -> Result<Ended> {
    let folder = tempfile::tempdir()?;
    let page = fs::read_to_string(toolbox::root().join(TUTORIAL))?;
    for file in ["server.py", "store.py", "scenario.toml"] {
        let missing = || format!("{TUTORIAL} has no {file}");
        let (_, rest) = page
            .split_once(&format!(" file={file}\n"))
            .with_context(missing)?;
        let (text, _) = rest.split_once("```").with_context(missing)?;
        fs::write(folder.path().join(file), text)?;
    }

    let mut launch = Launch::new(program)?;
    launch
        .command
        .current_dir(folder.path())
        .args(["hunt", "--lab=process", "--seed=1", "--jobs=1"])
        .args(options);
    let ended = launch.run()?;
    let has_found = ended.code == Some(launcher::VIOLATION);
    ensure!(
        has_found,
        "the tutorial's hunt has no finding:\n{}",
        ended.log
    );
    Ok(ended)
}
