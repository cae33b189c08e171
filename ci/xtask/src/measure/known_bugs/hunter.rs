//! Installs a version of a system, runs `testimony hunt` on it repeatedly, and matches each failed
//! run to the table's bugs.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::{env, io};

use anyhow::{Context, Result, bail, ensure};
use serde::Deserialize;

use super::plans;
use super::results::{Finding, Leg, Results};
use super::score::{LIMIT, Score};
use super::table::{Bug, System};
use crate::launcher::{self, Launch};
use crate::toolbox;

/// The first seed of `--check`, which is a test and so must be repeatable. Each further start
/// begins at the next multiple.
const CHECKED_SEED: u64 = 1_000_000;
/// A call of `testimony hunt` with at least this many seconds has time to finish a run of any
/// system.
const ENOUGH_SECONDS: f64 = 200.0;
/// How often a hunt is launched if no call is answered. It gives up if its first cluster does not
/// start, which now and then happens with NATS.
const ATTEMPTS: u32 = 3;
/// How long the shrinking of a finding without a row may take. It does not count as hunting.
const SHRINKING: &str = "10m";

/// One attempt ("start") at hunting in one version of a system, with the conditions for ending it.
pub(super) struct SearchJob<'a> {
    pub(super) system: &'a System,
    pub(super) version: &'a str,
    pub(super) start: u64,
    /// The bugs to look for. The hunt goes on until each is found or decided by other attempts, or
    /// until time is up.
    pub(super) sought: Vec<&'a Bug>,
    /// The least duration of the hunt, in seconds.
    pub(super) least: f64,
}

impl<'a> SearchJob<'a> {
    /// Returns the goal for this version and attempt number, and adds it if it is missing.
    pub(super) fn find_or_add<'b>(
        goals: &'b mut Vec<SearchJob<'a>>,
        system: &'a System,
        version: &'a str,
        start: u64,
    ) -> &'b mut SearchJob<'a> {
        let is_same_start = |goal: &SearchJob<'_>| goal.version == version && goal.start == start;
        let index = goals.iter().position(is_same_start).unwrap_or_else(|| {
            goals.push(SearchJob {
                system,
                version,
                start,
                sought: Vec::new(),
                least: 0.0,
            });
            goals.len() - 1
        });
        &mut goals[index]
    }

    /// The first seed and the seconds for the next call of `testimony hunt` (a leg). `None` once
    /// the goal is reached. A leg gets all the remaining time, because its end cuts off the longest
    /// runs, which include those in which the system hangs.
    fn next_leg(&self, results: &Results) -> Option<(Option<u64>, f64)> {
        let hunt = results.hunt(self.version, self.start);
        let is_missing = |bug: &&Bug| {
            hunt.until(&bug.name).is_none() && Score::new(bug, results).is_found_enough().is_none()
        };
        let due = if self.sought.iter().any(is_missing) {
            self.least.max(LIMIT)
        } else {
            self.least
        };
        let left = due - hunt.seconds();
        let seed = hunt.next_seed();
        (left > 0.0).then_some((seed, left.ceil()))
    }

    /// The folder for the runs and the log of this job.
    fn output_folder(&self, install_dir: &Path) -> PathBuf {
        install_dir.join(format!("start-{}", self.start))
    }

    /// Whether the table of systems gives no reason to run this one in real time.
    fn supports_virtual_time(&self) -> bool {
        self.system.real_time.is_none()
    }

    fn title(&self) -> String {
        let system = &self.system.name;
        let version = self.version;
        format!("{system} {version}, start {}", self.start)
    }
}

/// What `testimony hunt --json` prints.
#[derive(Default, Deserialize)]
struct HuntTally {
    first_seed: u64,
    lab: String,
    seconds: f64,
    runs: u64,
    undecided: u64,
    broken: u64,
    interrupted: bool,
    operations: u64,
    faults: BTreeMap<String, u64>,
    findings: Vec<Cause>,
    troubles: Vec<Cause>,
    #[serde(skip)]
    cpu_seconds: f64,
}

impl HuntTally {
    /// Whether a call of `testimony hunt` that was `given` this many seconds is recorded instead of
    /// retried. The last call may be too short for any run to end, and then adds only its time.
    fn got_answers_or_had_no_time(&self, given: f64) -> bool {
        let was_too_short = given < ENOUGH_SECONDS && self.runs == 0 && self.troubles.is_empty();
        self.operations > 0 || !self.findings.is_empty() || was_too_short
    }
}

#[derive(Deserialize)]
struct Cause {
    kind: String,
    what: String,
    seeds: Vec<u64>,
    folder: Option<PathBuf>,
}

/// Runs hunts with a `testimony` binary, and keeps the installed versions and failed runs in a
/// cache folder.
pub(super) struct Hunter {
    pub(super) program: PathBuf,
    pub(super) cache: PathBuf,
}

impl Hunter {
    pub(super) fn new(cache: PathBuf) -> Result<Self> {
        // Make the path absolute, since a hunt runs in its scenario's folder.
        let program = launcher::absolute(&toolbox::testimony_binary()?)?;
        Ok(Hunter { program, cache })
    }

    /// Calls `testimony hunt` until the goal is reached, and saves the result of each call.
    pub(super) fn pursue(&self, goal: &SearchJob<'_>) -> Result<()> {
        while let Some((seed, seconds)) = goal.next_leg(&Results::read(goal.system)?) {
            let leg = self.leg(goal, seed, seconds);
            let leg = leg.with_context(|| goal.title())?;
            for finding in &leg.findings {
                // A finding that cannot be shrunk must not cost the result of the hunt.
                if plans::is_due(finding, goal.system, goal.version)
                    && let Err(error) = self.keep_plan(goal, finding)
                {
                    toolbox::say(&format!("{}: {error:#}", goal.title()));
                }
            }
            Results::change(goal.system, |results| results.legs.push(leg))?;
        }
        Ok(())
    }

    /// Shrinks the run of a finding, and keeps the plan of that.
    fn keep_plan(&self, goal: &SearchJob<'_>, finding: &Finding) -> Result<()> {
        toolbox::say(&format!("{}: shrinking {}", goal.title(), finding.run));
        let home = home(&self.cache, goal.system, goal.version);
        let mut launch = self.testimony(goal.system, &home)?;
        launch
            .command
            .args(["shrink", "--plan", "--json", "--within", SHRINKING])
            .arg(home.join("red").join(&finding.run))
            .arg("--out")
            .arg(home.join("shrunk").join(&finding.run));
        let ended = launch.run()?;

        let answer: serde_json::Value = ended.json().unwrap_or_default();
        let Some(shrunk) = answer["path"].as_str() else {
            let log = ended.log;
            bail!("{} was not shrunk: {}\n{log}", finding.run, answer["what"]);
        };
        plans::keep(goal.system, goal.version, &finding.kind, shrunk.as_ref())
    }

    /// The command `testimony`, in the scenario's folder and with the version in `home`.
    fn testimony(&self, system: &System, home: &Path) -> Result<Launch> {
        let mut launch = Launch::new(&self.program)?;
        launch
            .command
            .current_dir(system.scenario().parent().unwrap_or(home))
            .env("PATH", path_with(home.join("bin"))?)
            .env("PYTHONPATH", toolbox::root().join("clients/python"));
        Ok(launch)
    }

    /// Hunts for the goal's bugs from its first seed, and records nothing.
    pub(super) fn try_out(&self, goal: &SearchJob<'_>) -> Result<Results> {
        let goal = SearchJob {
            least: 0.0,
            sought: goal.sought.clone(),
            ..*goal
        };
        let mut results = Results::default();
        while let Some((seed, seconds)) = goal.next_leg(&results) {
            let leg = self.leg(&goal, seed.or(Some(CHECKED_SEED * goal.start)), seconds);
            results.legs.push(leg.with_context(|| goal.title())?);
        }
        Ok(results)
    }

    /// Installs a version of a system, searches it for bugs for `seconds`, and returns the results.
    fn leg(&self, goal: &SearchJob<'_>, seed: Option<u64>, seconds: f64) -> Result<Leg> {
        let home = home(&self.cache, goal.system, goal.version);
        self.install(goal, &home)?;

        toolbox::say(&format!("{}: hunting for {seconds} s", goal.title()));
        let tally = self.hunt_with_retries(goal, &home, seed, seconds)?;
        let findings = keep_findings(goal, &home, tally.findings)?;

        Ok(Leg {
            version: goal.version.to_owned(),
            start: goal.start,
            seed: Some(tally.first_seed),
            release: self.release()?,
            lab: tally.lab,
            seconds: tally.seconds.ceil(),
            cpu_seconds: tally.cpu_seconds,
            runs: tally.runs,
            unjudged: tally.broken + tally.undecided,
            operations: tally.operations,
            faults: tally.faults.values().sum(),
            findings,
        })
    }

    /// The release of the program that hunts, such as `0.1.6`.
    fn release(&self) -> Result<String> {
        let line = toolbox::stdout_of(&self.program, &["--version"])?;
        let release = line.split_whitespace().nth(1);
        Ok(release.context("`--version` names no release")?.to_owned())
    }

    /// Searches a system for bugs for `seconds`, by running the command `testimony hunt`. Retries
    /// if the system answers no request, which usually means that it did not start.
    fn hunt_with_retries(
        &self,
        job: &SearchJob<'_>,
        install_dir: &Path,
        seed: Option<u64>,
        seconds: f64,
    ) -> Result<HuntTally> {
        let output_folder = job.output_folder(install_dir);
        let mut attempt = 1;
        loop {
            // Clean up before the command, not after it, so that broken runs can be inspected.
            create_or_clear_dir(&output_folder)?;
            let mut launch = self.hunt_command(job.system, install_dir, seed, seconds)?;

            // Virtual time may fail for this test or machine, so the last try does not force it.
            let can_retry = attempt < ATTEMPTS;
            let forces_virtual_time = can_retry && job.supports_virtual_time();
            if forces_virtual_time {
                launch.command.arg("--lab=virtual");
            }

            let why = match run_and_parse_summary(launch, &output_folder) {
                Ok(summary) if summary.interrupted => bail!("the hunt was interrupted"),
                Ok(summary) if summary.got_answers_or_had_no_time(seconds) => return Ok(summary),
                Ok(summary) => first_error_message(&summary),
                // If the command itself fails, retry only when virtual time may be the cause.
                Err(error) if forces_virtual_time => format!("{error:#}"),
                Err(error) => return Err(error),
            };
            ensure!(can_retry, "no call was answered: {why}");
            toolbox::say(&format!("{}: no call was answered: {why}", job.title()));
            attempt += 1;
        }
    }

    /// Builds the command `testimony hunt` for the version of `system` that is installed in `home`.
    fn hunt_command(
        &self,
        system: &System,
        home: &Path,
        seed: Option<u64>,
        seconds: f64,
    ) -> Result<Launch> {
        let mut launch = self.testimony(system, home)?;
        launch
            .command
            .arg("hunt")
            .args(system.scenario().file_name())
            .args(seed.map(|seed| format!("--seed={seed}")))
            .arg(format!("--for={seconds}s"))
            .args(system.jobs.map(|jobs| format!("--jobs={jobs}")));
        Ok(launch)
    }

    /// Runs the system's `install` script for this version in an empty folder, unless that has
    /// succeeded before.
    fn install(&self, goal: &SearchJob<'_>, home: &Path) -> Result<()> {
        let versions = self.cache.join(&goal.system.name);
        fs::create_dir_all(&versions).with_context(|| versions.display().to_string())?;
        let lock = File::open(&versions)?;
        lock.lock()?;
        let mark = home.join("installed");
        if mark.exists() {
            return Ok(());
        }
        let script = goal.system.folder().join("install");
        toolbox::say(&format!("{} {}", script.display(), goal.version));
        create_or_clear_dir(home)?;
        let status = toolbox::command(&script)
            .arg(goal.version)
            .current_dir(home)
            .env("CARGO_TARGET_DIR", self.cache.join("cargo"))
            .stdin(Stdio::null())
            .stdout(io::stderr())
            .status()
            .with_context(|| format!("{} could not be started", script.display()))?;
        ensure!(status.success(), "{} failed: {status}", script.display());
        // Without `bin`, the hunt would silently test whichever version this machine has.
        let has_programs = home.join("bin").is_dir();
        ensure!(has_programs, "{} left no folder `bin`", script.display());
        Ok(fs::write(mark, "")?)
    }
}

/// The first trouble that a hunt reports, or an empty text.
fn first_error_message(tally: &HuntTally) -> String {
    let first = tally.troubles.first();
    first
        .map(|trouble| trouble.what.clone())
        .unwrap_or_default()
}

/// Keeps the failed run of each cause, and prints which known bugs it shows.
fn keep_findings(goal: &SearchJob<'_>, home: &Path, causes: Vec<Cause>) -> Result<Vec<Finding>> {
    let mut findings = Vec::new();
    for cause in causes {
        let finding = keep(goal.system, home, cause)?;
        let Finding { kind, bugs, .. } = &finding;
        toolbox::say(&format!("{}: {kind} {bugs:?}", goal.title()));
        findings.push(finding);
    }
    Ok(findings)
}

/// Runs a command of `testimony hunt`, with its runs and its log in `out`.
fn run_and_parse_summary(mut launch: Launch, out: &Path) -> Result<HuntTally> {
    let log = out.join("log");
    launch
        .command
        .args(["--json", "--no-shrink", "--out"])
        .arg(out)
        .stderr(File::create(&log)?);
    let ended = launch.run_with_log(&log)?;
    Ok(HuntTally {
        cpu_seconds: ended.cpu_seconds,
        ..ended.json()?
    })
}

/// Matches the cached failed runs against the current table of bugs again, and updates the results.
pub(super) fn match_again(cache: &Path, system: &System) -> Result<()> {
    if !system.folder().exists() {
        return Ok(());
    }
    Results::change(system, |results| {
        for leg in &mut results.legs {
            let red = home(cache, system, &leg.version).join("red");
            for finding in &mut leg.findings {
                let folder = red.join(&finding.run);
                if folder.is_dir() {
                    finding.bugs = bugs_shown(system, &finding.kind, &folder);
                }
            }
        }
    })
}

fn home(cache: &Path, system: &System, version: &str) -> PathBuf {
    cache.join(&system.name).join(version)
}

/// Moves a failed run to a folder that later hunts do not clear, and matches it to the table's
/// bugs.
fn keep(system: &System, home: &Path, cause: Cause) -> Result<Finding> {
    let recorded = cause.folder.context("a finding has no recording")?;
    let run = recorded.file_name().unwrap_or_default();
    let folder = home.join("red").join(run);
    create_or_clear_dir(&folder)?;
    fs::rename(&recorded, &folder).with_context(|| recorded.display().to_string())?;
    let what = cause.what.lines().next().unwrap_or_default();
    Ok(Finding {
        bugs: bugs_shown(system, &cause.kind, &folder),
        kind: cause.kind,
        what: without_local_paths(what, home),
        seed: cause.seeds.first().copied().unwrap_or_default(),
        run: run.to_string_lossy().into_owned(),
    })
}

/// Removes this machine's paths from a message, because the results are committed. A panic names a
/// crate's source by the folder into which Cargo unpacked it.
fn without_local_paths(text: &str, home: &Path) -> String {
    let text = text.replace(&*home.to_string_lossy(), ".");
    let words = text.split(' ').map(|word| {
        let source = word.split_once("/registry/src/");
        let source = source.and_then(|(_, rest)| rest.split_once('/'));
        source.map_or(word, |(_, in_crate)| in_crate)
    });
    Vec::from_iter(words).join(" ")
}

fn bugs_shown(system: &System, kind: &str, run: &Path) -> Vec<String> {
    let has_evidence = |bug: &&Bug| {
        let mut shell = toolbox::command("sh");
        shell.args(["-ec", &bug.evidence]).current_dir(run);
        shell.env("SYSTEM", system.folder());
        let status = shell.stdin(Stdio::null()).stdout(Stdio::null()).status();
        status.is_ok_and(|status| status.success())
    };
    let bugs = system.bugs.iter();
    let bugs = bugs.filter(|bug| bug.kinds.iter().any(|listed| listed == kind));
    Vec::from_iter(bugs.filter(has_evidence).map(|bug| bug.name.clone()))
}

fn create_or_clear_dir(folder: &Path) -> Result<()> {
    let removed = if folder.exists() {
        fs::remove_dir_all(folder)
    } else {
        Ok(())
    };
    let made = removed.and_then(|()| fs::create_dir_all(folder));
    made.with_context(|| folder.display().to_string())
}

fn path_with(first: PathBuf) -> Result<OsString> {
    let rest = env::var_os("PATH").unwrap_or_default();
    let folders = [first].into_iter().chain(env::split_paths(&rest));
    Ok(env::join_paths(folders)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn bug(name: &str, kind: &str, evidence: &str) -> Bug {
        Bug {
            name: name.to_owned(),
            kinds: vec![kind.to_owned()],
            evidence: evidence.to_owned(),
            ..Bug::default()
        }
    }

    #[test]
    fn a_red_run_shows_a_bug_only_with_its_kind_and_every_line_of_its_evidence() {
        let run = tempfile::tempdir().unwrap();
        fs::write(run.path().join("log"), "out of range").unwrap();
        let mut system = System::default();
        system.bugs = vec![
            bug("this", "crash", "grep -q range log"),
            bug("other kind", "stall", "grep -q range log"),
            bug("other log", "crash", "grep -q snapshot log\ntrue"),
        ];
        assert_eq!(bugs_shown(&system, "crash", run.path()), ["this"]);
    }

    #[test]
    fn a_leg_without_answers_counts_only_if_it_was_too_short_for_a_run() {
        let mut tally = HuntTally::default();
        assert!(tally.got_answers_or_had_no_time(7.0));
        assert!(!tally.got_answers_or_had_no_time(ENOUGH_SECONDS));
        tally.runs = 1;
        tally.broken = 1;
        assert!(!tally.got_answers_or_had_no_time(7.0));
    }

    #[test]
    fn a_result_names_no_folder_of_the_machine() {
        let said = "at /home/a/.cargo/registry/src/index-1/raft-0.7.0/src/lib.rs:3 in /cache/v/bin";
        let kept = without_local_paths(said, Path::new("/cache/v"));
        assert_eq!(kept, "at raft-0.7.0/src/lib.rs:3 in ./bin");
    }

    #[test]
    fn a_hunt_resumes_at_its_next_seed_and_ends_once_its_bugs_are_found() {
        let system = System::default();
        let bug = bug("this", "crash", "");
        let mut goals = Vec::new();
        let goal = SearchJob::find_or_add(&mut goals, &system, "1.0", 2);
        goal.sought.push(&bug);
        let mut results = Results::default();
        assert_eq!(goal.next_leg(&results), Some((None, LIMIT)));
        results.legs.push(Leg {
            version: "1.0".to_owned(),
            start: 2,
            seed: Some(80),
            seconds: 570.0,
            runs: 7,
            ..Leg::default()
        });
        assert_eq!(goal.next_leg(&results), Some((Some(87), 30.0)));
        results.legs[0].findings.push(Finding {
            bugs: vec!["this".to_owned()],
            seed: 88,
            ..Finding::default()
        });
        assert_eq!(goal.next_leg(&results), None);
        goal.least = LIMIT;
        assert_eq!(goal.next_leg(&results), Some((Some(89), 30.0)));
    }
}
