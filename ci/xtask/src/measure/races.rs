//! Measures what the virtual lab does about races between two instructions.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use clap::{Args, ValueEnum};
use serde_json::Value;

use crate::launcher::{Ended, Launch, PASS, VIOLATION};
use crate::toolbox;

const HUNT: [&str; 4] = ["hunt", "--lab", "virtual", "--no-shrink"];
const FIRST_SEEDS: [&str; 3] = ["0", "1000", "2000"];
const REPLAYS: usize = 20;
/// The time in which a hunt has to find a race. The pace is measured in a hunt of this length too.
const HUNT_TIME: &str = "2m";
const HUNT_SECONDS: f64 = 120.0;
/// The least share of its runs that a hunt keeps when it has breakpoints.
const PACE_MIN: f64 = 0.8;

/// A server of `examples/races` with a race.
struct Store {
    /// The first cell of the store's rows.
    name: &'static str,
    folder: &'static str,
    scenario: &'static str,
    source: &'static str,
    /// A text of the source, and what it becomes in a change that leaves the race alone.
    unrelated_change: [&'static str; 2],
}

const C_CHANGE: [&str; 2] = [
    "    struct entry *entry = entries;",
    "    if (*key == 0) fputs(\"no key\\n\", stderr);\n    struct entry *entry = entries;",
];

const STORES: [Store; 4] = [
    Store {
        name: "Go, lock released",
        folder: "go-lock",
        scenario: "scenario.toml",
        source: "node.go",
        unrelated_change: [
            "\tvalue, found := values[key]",
            "\tif key == \"\" {\n\t\tlog.Printf(\"%q\", os.Environ())\n\t}\n\tvalue, found := values[key]",
        ],
    },
    Store {
        name: "C, lock released",
        folder: "c-lock",
        scenario: "scenario.toml",
        source: "node.c",
        unrelated_change: C_CHANGE,
    },
    Store {
        name: "tokio, lock released",
        folder: "tokio-lock",
        scenario: "scenario.toml",
        source: "src/main.rs",
        unrelated_change: [
            "        let operation = words.next()?;",
            "        let operation = words.next()?;\n        assert!(operation.len() < 99, \"{request:?}\");",
        ],
    },
    Store {
        name: "C, `count += n`",
        folder: "c-lock",
        scenario: "count.toml",
        source: "node.c",
        unrelated_change: C_CHANGE,
    },
];

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum RaceClaim {
    /// Each race is found, replayed, shrunk, and not called fixed after a rebuild
    Found,
    /// No correct system is accused
    Correct,
    /// The breakpoints cost few runs
    Pace,
}

/// The arguments of `cargo xtask races`.
#[derive(Args)]
pub(crate) struct Races {
    /// Only these parts.
    #[arg(long, value_delimiter = ',', default_values = ["found", "correct", "pace"])]
    part: Vec<RaceClaim>,
    /// Only the systems that have this text in their name.
    #[arg(default_value = "")]
    name: String,
}

/// A system in a folder of its own, and the claims about it that have failed.
struct RaceTrial<'a> {
    program: &'a Path,
    name: &'a str,
    folder: PathBuf,
    scenario: &'a str,
    failures: usize,
}

impl Races {
    /// Tests the claims about finding races, and returns whether all of them hold.
    pub(crate) fn run(&self) -> Result<bool> {
        let program = std::path::absolute(toolbox::testimony_binary()?)?;

        let mut failures = 0;
        for (name, racy_store) in self.chosen_systems()? {
            let mut trial = RaceTrial::prepare(&program, name, racy_store)?;
            if self.part.contains(&RaceClaim::Correct) {
                trial.hunt_correct_system()?;
            }
            if self.part.contains(&RaceClaim::Pace) {
                trial.compare_paces()?;
            }
            if let Some(store) = racy_store
                && self.part.contains(&RaceClaim::Found)
            {
                let failing_run = trial.hunt_race()?;
                trial.replay(&failing_run)?;
                let shrunk_run = trial.shrink(&failing_run)?;
                trial.rebuild(store, &shrunk_run)?;
            }
            failures += trial.failures;
        }
        Ok(failures == 0)
    }

    /// The names of the systems to test, each with its example store if it has a planted race.
    fn chosen_systems(&self) -> Result<Vec<(&'static str, Option<&'static Store>)>> {
        let systems: Vec<_> = STORES
            .iter()
            .map(|store| (store.name, Some(store)))
            .chain([("raft", None), ("etcd", None)])
            .filter(|(name, _)| name.contains(&self.name))
            .collect();
        ensure!(
            !systems.is_empty(),
            "no system has {:?} in its name",
            self.name
        );
        Ok(systems)
    }
}

impl<'a> RaceTrial<'a> {
    /// Builds a copy of the store, or else writes a scenario for the target `name`.
    fn prepare(program: &'a Path, name: &'a str, store: Option<&'a Store>) -> Result<Self> {
        let folder_name = name.replace(|letter: char| !letter.is_alphanumeric(), "");
        // Inside the repository, the virtual lab would take all of that for the project.
        let folder = std::env::temp_dir()
            .join("testimony-races")
            .join(folder_name);
        let _ = fs::remove_dir_all(&folder);
        fs::create_dir_all(&folder)?;
        let trial = RaceTrial {
            program,
            name,
            folder,
            scenario: store.map_or("scenario.toml", |store| store.scenario),
            failures: 0,
        };
        match store {
            Some(store) => {
                let example = format!("examples/races/{}/.", store.folder);
                toolbox::stdout_of("cp", &["-R", &example, &trial.path("")])?;
                trial.make()?;
            }
            None => fs::write(trial.path(trial.scenario), format!("target = '{name}'\n"))?,
        }
        Ok(trial)
    }

    fn path(&self, name: &str) -> String {
        self.folder.join(name).display().to_string()
    }

    fn make(&self) -> Result<()> {
        toolbox::stdout_of("make", &["--silent", "-C", &self.path("")]).map(drop)
    }

    /// Runs a command of Testimony in the system's folder.
    fn testimony(&self, words: &[&str]) -> Result<Ended> {
        toolbox::say(&format!("{}: testimony {}", self.name, words.join(" ")));
        let mut launch = Launch::new(self.program)?;
        launch
            .command
            .current_dir(&self.folder)
            .args(words)
            .arg("--json");
        launch.run()
    }

    fn record_result(&mut self, column: &str, cell: &str, holds: bool) {
        let remark = if holds { "" } else { " (WRONG)" };
        toolbox::print(&format!("{}, {column}: {cell}{remark}", self.name));
        self.failures += usize::from(!holds);
    }

    /// Records how long it takes to find the system's planted race from each of the `FIRST_SEEDS`.
    /// Returns the folder of a run that shows the race.
    fn hunt_race(&mut self) -> Result<String> {
        let mut times = Vec::new();
        let mut failing_runs = Vec::new();
        for seed in FIRST_SEEDS {
            let out = format!("hunt-{seed}");
            let hunt = self.hunt_with_race_enabled(seed, &out)?;
            if hunt.code == Some(VIOLATION) && hunt.seconds <= HUNT_SECONDS {
                times.push(format!("{:.0} s", hunt.seconds));
                failing_runs.push(format!("{out}/latest"));
            } else {
                times.push("missed".to_owned());
            }
        }

        let is_always_found = failing_runs.len() == FIRST_SEEDS.len();
        self.record_result("found after", &times.join(", "), is_always_found);
        let first_failing_run = failing_runs.into_iter().next();
        first_failing_run.context("no hunt has found the race")
    }

    /// Runs one hunt from `seed`, with the planted race switched on and the results in `out`.
    fn hunt_with_race_enabled(&self, seed: &str, out: &str) -> Result<Ended> {
        let mut arguments = HUNT.to_vec();
        arguments.extend([self.scenario, "--set", "MISTAKE=1"]);
        arguments.extend(["--for", HUNT_TIME, "--seed", seed, "--out", out]);
        self.testimony(&arguments)
    }

    /// Replays a red run, in turn from its folder and from its pack.
    fn replay(&mut self, red: &str) -> Result<()> {
        self.testimony(&["pack", red, "--output", "red.tar.gz"])?;
        let recorded = self.bytes_of(red)?;
        let mut equal = 0;
        for source in [red, "red.tar.gz"].into_iter().cycle().take(REPLAYS) {
            let replay = self.testimony(&["replay", source, "--out", "replays"])?;
            equal += usize::from(
                replay.code == Some(VIOLATION) && self.bytes_of("replays/latest")? == recorded,
            );
        }
        self.record_result(
            "equal replays",
            &format!("{equal} of {REPLAYS}"),
            equal == REPLAYS,
        );
        Ok(())
    }

    /// A run's history, its holds, and its plan with the digest of all its system calls.
    fn bytes_of(&self, run: &str) -> Result<Vec<Vec<u8>>> {
        let read = |name| {
            let path = self.path(&format!("{run}/{name}"));
            fs::read(&path).context(path)
        };
        ["history.jsonl", "holds.jsonl", "plan.toml"]
            .into_iter()
            .map(read)
            .collect()
    }

    fn breakpoints_of(&self, run: &str) -> Result<usize> {
        let plan: Value =
            toml::from_str(&fs::read_to_string(self.path(&format!("{run}/plan.toml")))?)?;
        Ok(plan["virtual"]["breakpoints"]
            .as_array()
            .map_or(0, Vec::len))
    }

    /// Shrinks a red run, and returns the folder of the result.
    fn shrink(&mut self, red: &str) -> Result<String> {
        self.testimony(&["shrink", red, "--within", "2m", "--out", "shrunk"])?;
        let shrunk = "shrunk/latest";
        let before = self.breakpoints_of(red)?;
        let after = self.breakpoints_of(shrunk)?;
        self.record_result("breakpoints", &format!("{before} to {after}"), after == 1);
        let holds = fs::read_to_string(self.path(&format!("{shrunk}/holds.jsonl")))?;
        let holds = holds.lines().flat_map(serde_json::from_str::<Value>);
        let frame = holds
            .filter_map(|hold| Some(hold["frames"][0].as_str()?.to_owned()))
            .next();
        self.record_result(
            "held in",
            &format!("`{}`", frame.as_deref().unwrap_or("?")),
            frame.is_some(),
        );
        Ok(shrunk.to_owned())
    }

    /// Measures the race's rate, and tests a rebuilt program with and without the mistake.
    fn rebuild(&mut self, store: &Store, red: &str) -> Result<()> {
        let confirmed = self.testimony(&["confirm", red])?;
        let rate = confirmed.field("rate");
        let cell = format!("{} of {}", rate["hits"], rate["runs"]);
        self.record_result("rate", &cell, confirmed.code == Some(VIOLATION));
        let source = fs::read_to_string(self.path(store.source))?;
        let [old, new] = store.unrelated_change;
        ensure!(source.contains(old), "{} has no line {old:?}", store.source);
        fs::write(self.path(store.source), source.replacen(old, new, 1))?;
        self.make()?;
        for (column, mistake, expected) in [
            ("rebuilt", "MISTAKE=1", "not-fixed"),
            ("mended", "MISTAKE=0", "fixed"),
        ] {
            let tested = self.testimony(&["confirm", red, "--fixed", "--set", mistake])?;
            let json: Value = tested.json().unwrap_or_default();
            let result = json["result"].as_str().unwrap_or("no result");
            let cell = format!("{result} after {} runs", json["made"]);
            self.record_result(column, &cell, result == expected);
        }
        Ok(())
    }

    fn hunt_correct_system(&mut self) -> Result<()> {
        let options = [
            self.scenario,
            "--for",
            "10m",
            "--seed",
            "0",
            "--out",
            "correct",
        ];
        let hunt = self.testimony(&[&HUNT[..], &options].concat())?;
        let json: Value = hunt.json().unwrap_or_default();
        let outcome = json["outcome"].as_str().unwrap_or("no result");
        let cell = format!("{outcome}, {} runs", json["runs"]);
        self.record_result("ten minutes", &cell, hunt.code == Some(PASS));
        Ok(())
    }

    /// Compares how many seeds a hunt runs with breakpoints and without. Both hunts go on at the
    /// same time, so that whatever else the machine does slows both alike.
    fn compare_paces(&mut self) -> Result<()> {
        let scenario = fs::read_to_string(self.path(self.scenario))?;
        fs::write(
            self.path("without.toml"),
            format!("virtual.breakpoints = []\n{scenario}"),
        )?;
        let scenarios = [self.scenario, "without.toml"];
        let [with, without] =
            toolbox::side_by_side(scenarios, |scenario| self.count_seeds(scenario))?;
        let pace = with / without;
        let cell = format!("{with} to {without}: {pace:.2}");
        self.record_result("pace", &cell, pace >= PACE_MIN);
        Ok(())
    }

    /// How many seeds a hunt with one job runs in its time.
    fn count_seeds(&self, scenario: &str) -> Result<f64> {
        let out = format!("runs-of-{scenario}");
        let options = [
            scenario, "--for", HUNT_TIME, "--jobs", "1", "--seed", "0", "--out", &out,
        ];
        let hunt = self.testimony(&[&HUNT[..], &options].concat())?;
        // Only the pace matters here, and so short a hunt may stay below its floor.
        ensure!(
            hunt.code == Some(PASS) || hunt.field("outcome") == "undecided",
            "the hunt of {scenario} has not passed"
        );
        let seeds = hunt.field("seeds").as_f64();
        seeds.with_context(|| format!("the hunt of {scenario} has not counted its seeds"))
    }
}
