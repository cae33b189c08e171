//! Shows the runs of `run` and `hunt`: text or JSON on stdout, JUnit, GitHub's annotations.

use std::fs::OpenOptions;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use serde::Serialize;
use testimony_report::RunOutcome;
use testimony_report::github::{self, Annotations, Page};
use testimony_report::junit::{self, Case, SkippedCase};

use crate::answer::{Answer, NextStep};
use crate::campaign::review::Review;
use crate::campaign::views::junit::HuntCases;
use crate::commands::args::SharedArguments;
use crate::commands::terminal;
use crate::files::disk::output::{self, JUNIT};
use crate::running::rendered_run::RenderedRun;
use crate::shell::console::{self, warnings};
use crate::shell::escaping::Destination;
use crate::shell::failure::Failure;

/// Prints each run's result, and collects the JSON and the JUnit cases that are written at the end.
pub(crate) struct Output {
    command: &'static str,
    json: bool,
    junit: Option<PathBuf>,
    /// Whether this is a shard, which prints one JSON summary instead of an object for each run.
    is_shard: bool,
    /// The JSON objects that are printed after the last run.
    objects: Vec<RunObject>,
    cases: Vec<Case>,
    skipped: Vec<SkippedCase>,
    /// The current step, if this process runs in GitHub Actions.
    step: Option<Step>,
}

/// The JSON object of one run.
struct RunObject {
    seed: u64,
    interleaving: Option<u64>,
    answer: Answer,
}

#[derive(Serialize)]
struct LostRunJson<'a> {
    /// The run's seed.
    seed: u64,
    /// The error that aborted the run.
    error: &'a str,
}

impl Output {
    pub(crate) fn new(command: &'static str, arguments: &SharedArguments) -> Result<Self, Failure> {
        if let Some(path) = &arguments.junit {
            output::check(path, JUNIT)?;
        }

        let output = Output {
            command,
            json: arguments.json,
            junit: arguments.junit.clone(),
            is_shard: arguments.shard.is_some(),
            objects: Vec::new(),
            cases: Vec::new(),
            skipped: Vec::new(),
            step: Step::here(),
        };
        let tried = output.write_junit_so_far();
        // Do not warn if the JUnit file's folder is only missing because the first run will create
        // it.
        let folder = output.junit.as_deref().and_then(Path::parent);
        if !folder
            .is_some_and(|folder| !folder.exists() && arguments.storage.out.starts_with(folder))
        {
            console::warn_on_error(tried);
        }
        Ok(output)
    }

    /// Shows one run as soon as it is judged.
    pub(crate) fn show(&mut self, seed: u64, interleaving: Option<u64>, run: RenderedRun) {
        self.annotate(seed, &run);
        if !self.json {
            terminal::verdict(&run.text);
        } else if !self.is_shard {
            self.keep(seed, interleaving, run.answer);
        }
        if self.junit.is_some() {
            self.cases.push(run.case);
        }
        // A JUnit file that cannot be written is reported only at the start and at the end.
        let _ = self.write_junit_so_far();
    }

    fn keep(&mut self, seed: u64, interleaving: Option<u64>, mut answer: Answer) {
        answer.warnings.add_all(&warnings::take_printed());
        self.objects.push(RunObject {
            seed,
            interleaving,
            answer,
        });
    }

    /// Gives every run's object the step that follows once all runs have passed.
    pub(crate) fn lead_to(&mut self, next: &NextStep) {
        for object in &mut self.objects {
            object.answer.next = Some(next.clone());
        }
    }

    /// Shows a run in the step of a job on GitHub.
    pub(crate) fn annotate(&mut self, seed: u64, run: &RenderedRun) {
        if let Some(step) = &mut self.step {
            command(
                &step
                    .annotations
                    .push(seed, run.case.outcome, run.annotation.clone()),
            );
            for warning in &run.warnings {
                command(&github::warning(warning));
            }
            step.append(&run.markdown);
        }
    }

    /// Annotates the job on GitHub if a hunt has neither passed nor found anything.
    pub(crate) fn annotate_doubt(&self, review: &Review<'_>) {
        if self.step.is_some() && review.why_no_pass().is_some() {
            command(&github::of_hunt(
                review.results.outcome(),
                &review.to_summary(),
            ));
        }
    }

    /// Adds the test cases of a hunt, each of which stands for many runs.
    pub(crate) fn add(&mut self, cases: HuntCases) {
        self.cases.push(cases.whole);
        self.cases.extend(cases.failed);
        self.skipped.extend(cases.skipped);
    }

    /// Records a run that broke off before there was anything to judge, in the JSON, in JUnit and
    /// on GitHub.
    pub(crate) fn lose(&mut self, seed: u64, interleaving: Option<u64>, failure: &Failure) {
        let outcome = RunOutcome::Broken;
        let error = failure.to_string();
        if self.json && !self.is_shard {
            let object = Answer::new(
                outcome,
                LostRunJson {
                    seed,
                    error: &error,
                },
                None,
            );
            self.keep(seed, interleaving, object.about(failure.in_a_sentence()));
        }
        let properties = vec![("seed".to_owned(), seed.to_string())];
        self.cases.push(Case {
            properties,
            ..broken(&format!("seed {seed}"), &error)
        });
        if let Some(step) = &mut self.step {
            command(&step.annotations.lose(seed, &failure.to_string()));
            step.append(&github::summary_of_lost(seed, &failure.to_string()));
        }
    }

    /// Records runs that an interrupt has left out as a broken test case.
    pub(crate) fn leave_out(&mut self, what: &str) {
        console::tell(&format!("interrupted: {what}"));
        self.cases.push(broken(what, "interrupted"));
    }

    /// Writes the JUnit file, the remaining annotations and the JSON, after the last run.
    pub(crate) fn close(&mut self) {
        console::warn_on_error(self.write_junit(&self.cases));
        if let Some(step) = &mut self.step {
            command(&step.annotations.rest());
        }
        self.objects.sort_by_key(|run| (run.seed, run.interleaving));
        terminal::objects(self.objects.drain(..).map(|run| run.answer).collect());
    }

    /// Writes the JUnit file with an extra broken case for the remaining runs. If this process is
    /// killed, the file must not say that all passed.
    fn write_junit_so_far(&self) -> Result<(), Failure> {
        if self.junit.as_deref().is_some_and(output::is_stream) {
            return Ok(());
        }
        let rest = broken("the rest", "testimony did not finish");
        self.write_junit(&[&self.cases[..], &[rest]].concat())
    }

    fn write_junit(&self, cases: &[Case]) -> Result<(), Failure> {
        let Some(path) = &self.junit else {
            return Ok(());
        };
        output::write(path, JUNIT, |out| {
            let suite = format!("testimony {}", self.command);
            junit::write(&suite, cases, &self.skipped, out)
        })
    }
}

/// Shows the findings of many runs, with their marks, in the summary of a job on GitHub.
pub(crate) fn summarise_step(review: &Review<'_>) {
    if let Some(mut step) = Step::here() {
        step.append(&review.to_page(Path::new(".")).to_markdown());
    }
}

/// A broken JUnit case, for runs that were left out or aborted.
fn broken(name: &str, why: &str) -> Case {
    Case {
        name: name.to_owned(),
        seconds: 0.0,
        outcome: RunOutcome::Broken,
        message: why.to_owned(),
        text: why.to_owned(),
        properties: Vec::new(),
    }
}

/// The step of GitHub Actions in which this process runs.
#[derive(Default)]
struct Step {
    annotations: Annotations,
    page: Page,
}

impl Step {
    fn here() -> Option<Self> {
        Destination::here(false).is_github.then(Step::default)
    }

    /// Appends a section to the step's summary, and only warns if that fails.
    fn append(&mut self, section: &str) {
        let Some(path) = std::env::var_os("GITHUB_STEP_SUMMARY").map(PathBuf::from) else {
            return;
        };
        if let Err(error) = self.write(section, &path) {
            console::warn(&format!("{}: {error}", path.display()));
        }
    }

    fn write(&mut self, section: &str, path: &Path) -> io::Result<()> {
        let mut file = OpenOptions::new().append(true).create(true).open(path)?;
        let taken = file.metadata()?.len();
        for part in self.page.add(section, taken) {
            file.write_all(part.as_bytes())?;
        }
        Ok(())
    }
}

/// Prints a workflow command for GitHub, unless the line is empty.
fn command(line: &str) {
    if !line.is_empty() {
        terminal::workflow_command(line.trim_end());
    }
}
