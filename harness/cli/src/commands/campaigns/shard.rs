//! `testimony __shard`: one task of a campaign's job. It runs the shard's command in a temporary
//! folder, and copies the results and the red runs from there into its own log as they appear.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::time::Duration;

use anyhow::anyhow;
use rustix::process::{Pid, Signal, WaitOptions, kill_process, wait};
use testimony_report::RunOutcome;

use crate::campaign::cluster::bundle::{self, Extent};
use crate::campaign::cluster::job::{REGRESSIONS_TEXT, SCENARIO_TEXT};
use crate::campaign::cluster::log::{self, Frame, ShardEnd};
use crate::campaign::regressions;
use crate::campaign::results::Results;
use crate::campaign::workers::bound_to_this_thread;
use crate::commands::args::ShardArguments;
use crate::commands::terminal;
use crate::files::disk::scratch::ScratchFolder;
use crate::shell::failure::Failure;
use crate::shell::failure::stored::{self, StoredFailure};
use crate::shell::interrupts::{self, OnSecondInterrupt};
use crate::shell::stopwatch::Stopwatch;

/// The log sizes, in bytes, beyond which each kind of recording is no longer sent. A kubelet
/// rotates a log at 10 MiB by default, and `kubectl logs` has only the newest part. The final
/// results may use the remaining room.
const OTHER_RUNS_UP_TO: usize = 3_000_000;
const SMALLEST_RUNS_UP_TO: usize = 7_000_000;
const PLANS_UP_TO: usize = 8_000_000;
/// The most bytes of the log for one run, and for all plain text together.
const RUN_BYTES_MAX: usize = 2_000_000;
const TEXT_BYTES_MAX: usize = 300_000;
/// About how many bytes of an error the shard's last frame quotes.
const ERROR_BYTES_MAX: usize = 2_000;
/// The most violations that the results in the log list one by one. The causes have the seeds of
/// all.
const LISTED: usize = 200;
/// For how many seconds a terminated pod with a finding stays alive. Its log is deleted with it,
/// and an attached campaign needs time to read it.
const LINGER: f64 = 15.0;
const POLL: Duration = Duration::from_millis(200);

/// Writes the log of one attempt.
struct Relay<'a> {
    arguments: &'a ShardArguments,
    scratch: PathBuf,
    output: BufReader<File>,
    /// The start of the command's output, which is quoted after a usage error.
    opening: String,
    /// The failure that has ended the command.
    failure: Option<String>,
    /// The bytes of the shard's results file when it was last read, and their parsed form.
    file: Vec<u8>,
    results: Option<Results>,
    runs_sent: BTreeSet<String>,
    bytes: usize,
    text_bytes: usize,
    clock: Stopwatch,
    /// When the results are next due although they have no new finding, in seconds.
    due: f64,
}

/// Runs one attempt at a shard, and returns its exit code. The code 4 asks the engine for a retry.
pub(crate) fn run(arguments: &ShardArguments) -> Result<u8, Failure> {
    interrupts::listen(OnSecondInterrupt::Count);
    let scratch = ScratchFolder::new()?;
    let output = scratch.path().join("output");
    let sink = File::create(&output)?;

    // Copy everything to our log, because that is where the campaign reads it.
    let mut relay = Relay::new(arguments, scratch.path(), File::open(output)?);
    let child_exit_code = if let Err(failure) = require_variables(&arguments.needs) {
        StoredFailure::of(&failure).write(&scratch.path().join(stored::FILE))?;
        Some(Failure::USAGE_CODE.into())
    } else {
        relay.follow(&start(arguments, scratch.path(), sink)?)?
    };
    relay.relay_failure()?;
    let end = relay.end(child_exit_code);
    relay.send(&Frame::End(end.clone()).to_line())?;

    // A terminated pod is deleted with its log, so give the campaign time to read the finding.
    if is_in_terminated_pod() && end.code == RunOutcome::Violation.exit_code() {
        let clock = Stopwatch::start();
        while clock.seconds() < LINGER {
            std::thread::sleep(POLL);
        }
    }
    Ok(end.code)
}

/// Fails if a variable is not set that the submitter had set. The scenario's default would make
/// this shard test something else.
fn require_variables(names: &[String]) -> Result<(), Failure> {
    let mut missing = names.to_vec();
    missing.retain(|name| std::env::var_os(name).is_none_or(|value| value.is_empty()));
    if missing.is_empty() {
        return Ok(());
    }
    let missing = missing.join(", ");
    let why = anyhow!("the shard lacks {missing}, which the campaign took from its environment");
    let hint = "name a Secret with --secret, or give a value that is no secret with --set";
    Err(Failure::usage_with_hint(why, Some(hint)))
}

/// Whether this process runs on Kubernetes, and has been told to end.
fn is_in_terminated_pod() -> bool {
    std::env::var_os("KUBERNETES_SERVICE_HOST").is_some() && interrupts::count() > 0
}

/// Starts the shard's command as a child process, which writes its files to `scratch` and both of
/// its streams to `output`.
fn start(arguments: &ShardArguments, scratch: &Path, output: File) -> Result<Child, Failure> {
    let words = unpack_scenario(arguments, scratch)?;
    let subcommand = words[0].as_str();

    let mut command = bound_to_this_thread()?;
    command
        .arg("--failure-file")
        .arg(scratch.join(stored::FILE));
    command.args([subcommand, "--shard", &arguments.shard.to_string()]);
    command.arg("--out").arg(scratch.join("runs"));
    unpack_regressions(&mut command, scratch)?;

    command.args(&words[1..]).env_remove(SCENARIO_TEXT);
    // A job that is submitted from GitHub inherits this, and has no step to annotate.
    command.env_remove("GITHUB_ACTIONS");
    Ok(command.stderr(output.try_clone()?).stdout(output).spawn()?)
}

/// Writes the job's scenario, if any, from its environment variable to a file. Returns the shard's
/// command line, with that file in place of the original.
fn unpack_scenario(arguments: &ShardArguments, scratch: &Path) -> Result<Vec<String>, Failure> {
    let mut words = arguments.words.clone();
    let Some(name) = &arguments.scenario else {
        return Ok(words);
    };
    let Ok(text) = std::env::var(SCENARIO_TEXT) else {
        return Err(Failure::usage(anyhow!("{SCENARIO_TEXT} is not set")));
    };
    fs::write(scenario_in(scratch), text)?;
    if let Some(word) = words.iter_mut().skip(1).find(|word| *word == name) {
        *word = scenario_in(scratch);
    }
    Ok(words)
}

/// Writes the job's regression plans, if any, from their environment variable to files, and tells
/// `command` where those are.
fn unpack_regressions(command: &mut Command, scratch: &Path) -> Result<(), Failure> {
    let Ok(json) = std::env::var(REGRESSIONS_TEXT) else {
        return Ok(());
    };
    let files: BTreeMap<PathBuf, String> =
        serde_json::from_str(&json).map_err(std::io::Error::from)?;
    let folder = scratch.join(regressions::FOLDER);
    fs::create_dir(&folder)?;
    for (path, text) in files {
        fs::write(folder.join(path.file_name().unwrap_or_default()), text)?;
    }
    command.env(regressions::CARRIED, folder);
    command.env_remove(REGRESSIONS_TEXT);
    Ok(())
}

fn scenario_in(scratch: &Path) -> String {
    scratch.join("scenario.toml").display().to_string()
}

impl<'a> Relay<'a> {
    fn new(arguments: &'a ShardArguments, scratch: &Path, output: File) -> Self {
        Relay {
            arguments,
            scratch: scratch.to_owned(),
            output: BufReader::new(output),
            opening: String::new(),
            failure: None,
            file: Vec::new(),
            results: None,
            runs_sent: BTreeSet::new(),
            bytes: 0,
            text_bytes: 0,
            clock: Stopwatch::start(),
            due: 0.0,
        }
    }

    /// Relays until the command has ended. Returns its exit code, unless it was killed.
    fn follow(&mut self, child: &Child) -> Result<Option<i32>, Failure> {
        let pid = Pid::from_child(child);
        let mut passed_on = 0;
        loop {
            // In a pod this is process 1, which inherits every orphan.
            while let Ok(Some((ended, status))) = wait(WaitOptions::NOHANG) {
                if ended == pid {
                    self.relay_final_state()?;
                    return Ok(status.exit_status());
                }
            }
            if passed_on < interrupts::count() {
                passed_on += 1;
                let _ = kill_process(pid, Signal::TERM);
            }
            self.relay_progress()?;
            std::thread::sleep(POLL);
        }
    }

    fn send(&mut self, line: &str) -> Result<(), Failure> {
        self.bytes += line.len();
        terminal::verbatim(|out| out.write_all(line.as_bytes()))
    }

    /// Copies the running command's new output to the log. Also sends the results and the failed
    /// runs if there is a new finding or an update is due.
    fn relay_progress(&mut self) -> Result<(), Failure> {
        const INTERVAL_MIN_SECONDS: f64 = 2.0;
        const AGE_PER_INTERVAL: f64 = 20.0;

        self.relay_text()?;
        let has_news = self.reload_results();

        let now = self.clock.seconds();
        let is_due = has_news || now >= self.due;
        let has_room = self.bytes < PLANS_UP_TO;
        if is_due
            && has_room
            && let Some(mut results) = self.results.clone()
        {
            // Leave out the counts of settings, faults and log lines, which would fill the log.
            for account in &mut results.accounts {
                account.forget_circumstances();
            }
            // Updates become rarer as the shard gets older, since the log's size is limited.
            self.due = now + (now / AGE_PER_INTERVAL).max(INTERVAL_MIN_SECONDS);
            self.send_results(&results)?;
        }
        Ok(())
    }

    /// Copies the ended command's remaining output and its full results to the log.
    fn relay_final_state(&mut self) -> Result<(), Failure> {
        self.relay_text()?;
        self.reload_results();
        if let Some(results) = self.results.clone() {
            self.send_results(&results)?;
        }
        Ok(())
    }

    /// Reads the results file again. Returns whether these are the first results, or the number of
    /// causes or findings has changed.
    fn reload_results(&mut self) -> bool {
        let runs = self.scratch.join("runs");
        let file = fs::read(runs.join(self.arguments.shard.file_name())).unwrap_or_default();
        if file == self.file {
            return false;
        }
        let Ok(results) = self.read(&file) else {
            return false;
        };

        let has_news = self.results.as_ref().is_none_or(|previous| {
            previous.causes().len() != results.causes().len()
                || previous.findings.len() != results.findings.len()
        });
        self.file = file;
        self.results = Some(results);
        has_news
    }

    /// The results, with the scenario under the name that the user gave it.
    fn read(&self, file: &[u8]) -> anyhow::Result<Results> {
        let mut results = Results::from_json(file)?;
        while results.findings.len() > LISTED {
            results.findings.pop_last();
        }
        if let Some(name) = &self.arguments.scenario {
            let copy = testimony_engine::quoted(&scenario_in(&self.scratch));
            let with = results
                .subject
                .with
                .replace(&copy, &testimony_engine::quoted(name));
            results.rename(with);
        }
        Ok(results)
    }

    fn relay_text(&mut self) -> Result<(), Failure> {
        let mut bytes = Vec::new();
        while self.output.read_until(b'\n', &mut bytes)? > 0 {
            let line = self.with_scenario_name(String::from_utf8_lossy(&bytes).trim_end());
            if self.opening.len() < ERROR_BYTES_MAX {
                self.opening += &format!("{line}\n");
            }
            self.text_bytes += line.len();
            if self.text_bytes < TEXT_BYTES_MAX {
                self.send(&format!("{}{line}\n", log::TEXT))?;
            }
            bytes.clear();
        }
        Ok(())
    }

    /// Copies the error from the command's failure file to the log, if that file exists.
    fn relay_failure(&mut self) -> Result<(), Failure> {
        let Some(stored) = StoredFailure::take(&self.scratch.join(stored::FILE)) else {
            return Ok(());
        };
        let mut error = self.with_scenario_name(&stored.to_string());
        error.truncate(error.floor_char_boundary(ERROR_BYTES_MAX));
        self.failure = Some(error);
        for line in self
            .with_scenario_name(&Failure::from(stored).to_string())
            .lines()
        {
            self.send(&format!("{}{line}\n", log::TEXT))?;
        }
        Ok(())
    }

    /// The text with the user's name for the scenario in place of the path of its copy.
    fn with_scenario_name(&self, text: &str) -> String {
        match &self.arguments.scenario {
            Some(name) => text.replace(&scenario_in(&self.scratch), name),
            None => text.to_owned(),
        }
    }

    /// Writes the results to the log, followed by the recordings of failed runs.
    fn send_results(&mut self, results: &Results) -> Result<(), Failure> {
        self.send(&Frame::Results(results.to_json().into_bytes()).to_line())?;

        // Space is limited, so begin with the smallest run of each cause, and favour violations.
        for cause in results.causes() {
            let log_limit = match cause.outcome {
                RunOutcome::Violation => SMALLEST_RUNS_UP_TO,
                _ => OTHER_RUNS_UP_TO,
            };
            if let Some(shrunk) = &cause.smallest.shrunk {
                self.send_recording_once(shrunk, log_limit)?;
            }
            self.send_recording_once(&cause.smallest.folder, log_limit)?;
        }

        for run in results.findings.values() {
            self.send_recording_once(&run.folder, OTHER_RUNS_UP_TO)?;
        }
        Ok(())
    }

    /// Sends as much of a recording as there is room for, unless it has had its turn already.
    fn send_recording_once(&mut self, folder: &str, log_limit: usize) -> Result<(), Failure> {
        let Some(name) = Path::new(folder).file_name() else {
            return Ok(());
        };
        let is_new = self.runs_sent.insert(folder.to_owned());
        if is_new
            && let Some(line) = self.fitting_frame(&self.scratch.join("runs").join(name), log_limit)
        {
            self.send(&line)?;
        }
        Ok(())
    }

    /// The log line with as much of a run as keeps the log within `room` bytes. A plan alone has a
    /// limit of its own.
    fn fitting_frame(&self, run: &Path, room: usize) -> Option<String> {
        let extents = [
            (Extent::All, room),
            (Extent::Evidence, room),
            (Extent::Plan, PLANS_UP_TO),
        ];
        extents.into_iter().find_map(|(extent, room)| {
            let left = room.checked_sub(self.bytes)?.min(RUN_BYTES_MAX);
            let line = Frame::Run(bundle::pack(run, extent)?).to_line();
            (line.len() <= left).then_some(line)
        })
    }

    /// The exit code and the error of this attempt. A shard with a finding never asks for a retry,
    /// since the log with the finding might be deleted before it is read. The campaign submits the
    /// rest of its seeds once it has the finding.
    fn end(&self, code: Option<i32>) -> ShardEnd {
        let results = self.results.as_ref();
        let outcome = results.map_or(RunOutcome::Broken, Results::outcome);
        let is_finished = results.is_some_and(|results| results.why_incomplete().is_none());
        let trouble = results.and_then(|results| results.causes().into_iter().next());
        let trouble = trouble
            .map(|cause| format!("seed {}: {}", cause.smallest.seed, cause.smallest.brief()));
        let error = match code {
            _ if is_finished && outcome != RunOutcome::Broken => None,
            None => Some("it was killed".to_owned()),
            _ if interrupts::count() > 0 => Some("it was told to end".to_owned()),
            _ if self.failure.is_some() => self.failure.clone(),
            // A command line that cannot be parsed is refused before the command begins.
            Some(2) => Some(self.opening.trim().to_owned()),
            _ => Some(format!(
                "it was broken: {}",
                trouble.as_deref().unwrap_or("nothing ran")
            )),
        };
        let code = match code {
            _ if outcome == RunOutcome::Violation || is_finished => outcome.exit_code(),
            Some(2) => 2,
            _ => RunOutcome::Broken.exit_code(),
        };
        ShardEnd { code, error }
    }
}
