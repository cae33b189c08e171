//! `testimony check`: judges recorded histories, each for itself.

use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};

use anyhow::{Context, anyhow};
use testimony_history::account::{Account, Doubt};
use testimony_history::{CompactError, Place, ReadOptions, read_account};
use testimony_report::json::RunObjection;
use testimony_report::junit::Case;
use testimony_report::{Report, RunOutcome, json, junit};

use crate::answer::{Answer, NextStep};
use crate::commands::args::CheckArguments;
use crate::commands::histories::elle;
use crate::commands::terminal;
use crate::files::browser;
use crate::files::disk::output::{self, JUNIT, Kind, PAGE};
use crate::files::history_file::{self, HistoryFile, history_in};
use crate::files::reading::examples::{examples, written};
use crate::files::reading::options::Reading;
use crate::files::reading::toml_file;
use crate::files::reading::toml_file::Inferred;
use crate::files::source::Source;
use crate::judge::ambiguity;
use crate::judge::decided_run::check_answer::CheckAnswer;
use crate::judge::judged_history::{JudgedHistory, evidence_files};
use crate::shell::console::{self, warnings};
use crate::shell::failure::Failure;
use crate::shell::limits::Limits;

const VERDICT_FILE: &str = "verdict.json";

/// The verdict of a run is of another kind, and names no file.
const VERDICT: Kind = Kind {
    name: "a verdict that `check` wrote",
    is_ours: |file| {
        let start = output::start_of(file);
        start.starts_with("{\"file\":") && start.contains(",\"exit_code\":")
    },
    remedy: output::NAME_ANOTHER_FOLDER,
};

/// Judges every file; the worst outcome counts. An unreadable file does not stop the others from
/// being judged, and hides no violation.
pub(crate) fn run(arguments: &CheckArguments) -> Result<RunOutcome, Failure> {
    let arguments = &elle::translated(arguments);
    if arguments.print_reading {
        return print_reading(arguments);
    }
    prepare_outputs(arguments)?;
    let mut answers = Answers::default();
    let mut unread = None;
    let mut reading = arguments.reading.clone();
    reading.files = arguments.files.as_slice().into();
    let writes_files =
        arguments.page().is_some() || arguments.evidence.is_some() || arguments.junit.is_some();
    let limits = Limits {
        skips_weaker_promises: console::installed().layout().is_brief()
            && !writes_files
            && !arguments.json
            && !reading.is_elle_cli,
        ..arguments.limits.clone()
    };
    for path in &arguments.files {
        match JudgedHistory::load(path, &reading, arguments.key.as_deref(), &limits) {
            Ok(mut judged) => {
                judged.least_completed = arguments.min_completed;
                answers.take(Some(path), judged, arguments);
            }
            Err(failure) if unread.is_none() => unread = Some(failure),
            Err(failure) => console::tell(&failure.to_string()),
        }
    }
    let outcome = answers.close(arguments);
    unread.map_or(Ok(outcome), |failure| {
        console::unless_violation(failure, outcome)
    })
}

/// `--print-reading`: prints as TOML how the history's fields are interpreted, or a draft if the
/// file cannot be read.
fn print_reading(arguments: &CheckArguments) -> Result<RunOutcome, Failure> {
    let [path] = &arguments.files[..] else {
        return Err(Failure::usage(anyhow!("--print-reading takes one file")));
    };

    let path = history_in(path);
    let reading = arguments.reading.with_its_file()?;
    let name = path.display().to_string();
    let source = Source::load(&path)
        .with_context(|| format!("{name} cannot be read"))
        .map_err(Failure::usage)?;
    terminal::verdict(&reading_as_toml(
        &name,
        &source,
        &reading,
        &arguments.limits,
    )?);
    Ok(RunOutcome::Pass)
}

/// Parses a history, and describes in TOML what each of its fields was taken to mean.
fn reading_as_toml(
    name: &str,
    source: &Source,
    reading: &Reading,
    limits: &Limits,
) -> Result<String, Failure> {
    let options = reading.read_options()?;
    let parsed = match read_account(|| source.open(), &options) {
        Ok(parsed) => parsed,
        Err(error) => return draft_as_toml(name, source, &options, error),
    };
    let Some((account, model)) = &parsed else {
        return Ok(toml_file::write(name, reading, None));
    };
    let inferred = Inferred {
        account,
        model: *model,
        decisive: decisive_doubts(name, source, reading, account, limits),
        examples: examples(source, &options, account),
    };
    Ok(toml_file::write(name, reading, Some(inferred)))
}

/// Guesses the fields of a file that could not be parsed, as TOML for the user to complete. Fails
/// with `error` if there is nothing to guess.
fn draft_as_toml(
    name: &str,
    source: &Source,
    options: &ReadOptions,
    error: CompactError,
) -> Result<String, Failure> {
    let Some(draft) = history_file::draft(source, options) else {
        return Err(history_file::unread(name, error));
    };
    let first_lines: Vec<String> = (1..=2)
        .filter_map(|line| written(source, options, Place { line, column: 1 }))
        .collect();
    Ok(toml_file::write_draft(
        name,
        &error.to_string(),
        &draft,
        &first_lines,
    ))
}

/// Finds the ambiguities of a history that change its verdict. Returns `None` if it is not judged.
fn decisive_doubts(
    name: &str,
    source: &Source,
    reading: &Reading,
    account: &Account,
    limits: &Limits,
) -> Option<Vec<Doubt>> {
    // Do not judge the history if that needs a model program, since `--print-reading` must run
    // none.
    if account.doubts.is_empty() || reading.model_program.is_some() {
        return None;
    }
    let mut file = HistoryFile::read_source(name, source, reading).ok()?;
    ambiguity::decisive(&mut file, limits)
}

/// Refuses the command if one of the files that it may write would replace a file of the user's.
/// Removes the page of an earlier failure, which must not stand beside a pass.
pub(super) fn prepare_outputs(arguments: &CheckArguments) -> Result<(), Failure> {
    if let Some(path) = &arguments.junit {
        output::check(path, JUNIT)?;
    }
    // With several histories this path only names a folder. But if it is a history, the user has
    // typed `--html *.jsonl`, and that history would not be checked.
    if let Some(path) = arguments.page() {
        output::check(path, PAGE)?;
    }

    for file in &arguments.files {
        let name = history_in(file).display().to_string();
        if let Some(path) = page_path(arguments, &name) {
            output::check(&path, PAGE)?;
            if arguments.html_on_failure.is_some() {
                output::remove(&path, PAGE)?;
            }
        }
        if let Some(folder) = evidence_folder(arguments, &name) {
            output::check(&folder.join(VERDICT_FILE), VERDICT)?;
            evidence_files::check(&folder)?;
        }
    }
    Ok(())
}

/// Collects the JSON objects and the test cases of the files that were judged.
#[derive(Default)]
pub(crate) struct Answers {
    objects: Vec<Answer>,
    cases: Vec<Case>,
    worst: Option<RunOutcome>,
}

impl Answers {
    /// Writes the evidence of a history, and prints its answer or keeps that for the JSON. `input`
    /// is the path that it was read from, if that may be the folder of a run.
    pub(crate) fn take(
        &mut self,
        input: Option<&Path>,
        judged: JudgedHistory,
        arguments: &CheckArguments,
    ) {
        leave_evidence(&judged, arguments);
        let answer = match input {
            Some(path) => CheckAnswer::decide(path, judged),
            None => CheckAnswer::of_history(judged),
        };
        if let Some(objection) = answer.objection_in_words() {
            console::tell(&objection);
        }

        let next = input.and_then(|path| next_step(path, &answer, arguments));
        if arguments.json {
            self.objects.push(to_object(&answer, next, arguments));
        } else if arguments.reading.is_elle_cli {
            print_like_elle_cli(&answer.to_case());
        } else {
            terminal::verdict(&(answer.text() + &NextStep::line_of(next.as_ref())));
        }

        // A test case has the whole report once more, which takes time to write.
        match arguments.junit {
            Some(_) => self.add(answer.to_case()),
            None => self.count(answer.outcome()),
        }
    }

    /// Counts a history's outcome, and keeps it for the JUnit file.
    pub(crate) fn add(&mut self, case: Case) {
        self.count(case.outcome);
        self.cases.push(case);
    }

    fn count(&mut self, outcome: RunOutcome) {
        self.worst = Some(self.worst.map_or(outcome, |worst| worst.worse(outcome)));
    }

    /// Prints the JSON of all files, writes the JUnit file, and returns the worst outcome.
    pub(crate) fn close(self, arguments: &CheckArguments) -> RunOutcome {
        terminal::objects(self.objects);
        if let Some(path) = &arguments.junit {
            console::warn_on_error(output::write(path, JUNIT, |out| {
                junit::write("testimony check", &self.cases, &[], out)
            }));
        }
        self.worst.unwrap_or(RunOutcome::Pass)
    }
}

/// Prints a file's name and validity as `elle-cli` does. Unless it passed, the details go to
/// stderr.
fn print_like_elle_cli(case: &Case) {
    if case.outcome != RunOutcome::Pass {
        console::progress(&case.text);
    }
    let validity = elle::validity(case.outcome);
    terminal::verdict(&format!("{}\t{validity}\n", case.name));
}

/// A run with a violation can be replayed, unless it was judged by another property than its own.
fn next_step(path: &Path, answer: &CheckAnswer, arguments: &CheckArguments) -> Option<NextStep> {
    let can_replay = path.join("plan.toml").exists() && !arguments.reading.names_a_property();
    let is_due = can_replay && answer.outcome() == RunOutcome::Violation;
    is_due.then(|| NextStep::on("replay", path))
}

fn to_object(answer: &CheckAnswer, next: Option<NextStep>, arguments: &CheckArguments) -> Answer {
    let outcome = answer.outcome();
    let history = answer.history();
    let objection = answer.objection();
    let fields = json::of_history(&history, objection.as_ref());
    let object = if arguments.reading.is_elle_cli {
        Answer::with_own_outcome(outcome, elle::with_validity(outcome, fields), next)
    } else {
        Answer::with_own_outcome(outcome, fields, next)
    };

    let mut object = match &objection {
        None => object.about_report(&history),
        Some(RunObjection::Judged(run)) => object.about_report(run),
        Some(RunObjection::Unreadable(why)) => object.about_report(&history).about(why.clone()),
    };
    object.warnings.add_all(&warnings::take_printed());
    object
}

fn leave_evidence(judged: &JudgedHistory, arguments: &CheckArguments) {
    let report = &judged.report();
    if let Some(folder) = evidence_folder(arguments, &judged.file.name)
        && console::warn_on_error(write_folder(judged, report, &folder))
    {
        console::progress(&format!("  evidence   {}", folder.display()));
    }

    let Some(path) = page_path(arguments, &judged.file.name) else {
        return;
    };
    if arguments.html_on_failure.is_some() && report.outcome() == RunOutcome::Pass {
        return;
    }
    let page = report.to_html(&judged.explore(arguments.around));
    if console::warn_on_error(output::write(&path, PAGE, |out| {
        out.write_all(page.as_bytes())
    })) {
        console::progress(&format!("  report     {}", path.display()));
        if arguments.open {
            browser::open(&path);
        }
    }
}

/// The folder of a history's evidence. With several histories, each gets one in `--evidence`.
fn evidence_folder(arguments: &CheckArguments, history: &str) -> Option<PathBuf> {
    let folder = arguments.evidence.as_ref()?;
    if arguments.files.len() == 1 {
        return Some(folder.clone());
    }
    Some(folder.join(folder_name(history)))
}

/// The path of a history's page. With several histories, each gets its own beside `--html`.
fn page_path(arguments: &CheckArguments, history: &str) -> Option<PathBuf> {
    let path = arguments.page()?;
    if arguments.files.len() == 1 {
        return Some(path.clone());
    }
    Some(path.with_file_name(format!("{}.html", folder_name(history))))
}

fn folder_name(name: &str) -> String {
    name.chars()
        .map(|c| {
            if c.is_ascii_alphanumeric() || "-_.".contains(c) {
                c
            } else {
                '_'
            }
        })
        .collect()
}

/// Writes `verdict.json` into `folder`, with the witness or the counterexample that a simpler
/// program can check.
fn write_folder(judged: &JudgedHistory, report: &Report<'_>, folder: &Path) -> Result<(), Failure> {
    fs::create_dir_all(folder)
        .with_context(|| format!("{} cannot be made", folder.display()))
        .map_err(Failure::Broken)?;
    judged.write_evidence(folder)?;
    output::write(&folder.join(VERDICT_FILE), VERDICT, |out| {
        writeln!(out, "{}", report.to_json())
    })
}
