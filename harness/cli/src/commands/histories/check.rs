//! `testimony check`: judges recorded histories, each for itself.

use std::fs;
use std::io::Write;
use std::path::Path;

use anyhow::{Context, anyhow};
use testimony_checker::Verdict;
use testimony_history::intake::read_account;
use testimony_report::junit::Case;
use testimony_report::text::Layout;
use testimony_report::{RunOutcome, evidence, html, junit};

use crate::commands::histories::elle;
use crate::files::browser;
use crate::files::disk::write_to;
use crate::files::history_file::{self, history_in};
use crate::files::reading::{Understood, toml_file};
use crate::files::run_folder::RunFolder;
use crate::files::source::Source;
use crate::judge::checked::Checked;
use crate::judge::judged_run::JudgedRun;
use crate::judge::transactions;
use crate::shell::args::{CheckArguments, Limits};
use crate::shell::failure::Failure;
use crate::shell::terminal;

/// Judges every file; the worst outcome counts. One that cannot be read takes nothing from what is
/// said of the others, and hides no violation.
pub(crate) fn run(arguments: &CheckArguments) -> Result<RunOutcome, Failure> {
    let arguments = &elle::translated(arguments);
    if arguments.print_reading {
        return print_reading(arguments);
    }
    refuse_to_overwrite(arguments)?;
    let mut answers = Answers::default();
    let mut unread = None;
    for path in &arguments.files {
        match Checked::load(
            path,
            &arguments.reading,
            arguments.key.as_deref(),
            &arguments.limits,
        ) {
            Ok(mut checked) => {
                checked.require_completed(arguments.min_completed);
                answers.take(&checked, arguments);
                answers.heed_the_run(path, checked, &arguments.limits);
            }
            Err(failure) if unread.is_none() => unread = Some(failure),
            Err(failure) => terminal::tell(&failure.to_string()),
        }
    }
    let outcome = answers.close(arguments);
    unread.map_or(Ok(outcome), |failure| {
        terminal::unless_violation(failure, outcome)
    })
}

fn print_reading(arguments: &CheckArguments) -> Result<RunOutcome, Failure> {
    let [path] = &arguments.files[..] else {
        return Err(Failure::usage(anyhow!("--print-reading takes one file")));
    };
    let (path, reading) = (history_in(path), arguments.reading.with_its_file()?);
    let name = path.display().to_string();
    let source = Source::of(&path).with_context(|| format!("{name} cannot be read"));
    let (source, told) = (
        source.map_err(Failure::usage)?,
        Understood::of(&reading, false)?,
    );
    let read = read_account(|| source.open(), &told.options, &told.conventions);
    let read = read.map_err(|error| history_file::unread(&name, error))?;
    terminal::verdict(&toml_file::write(&name, &reading, read));
    Ok(RunOutcome::Pass)
}

/// A report must not take the place of a history that it is about.
fn refuse_to_overwrite(arguments: &CheckArguments) -> Result<(), Failure> {
    for (option, output) in [("--html", &arguments.html), ("--junit", &arguments.junit)] {
        let Some(output) = output.as_ref().and_then(|path| path.canonicalize().ok()) else {
            continue;
        };
        let mut inputs = arguments.files.iter().map(|path| history_in(path));
        if inputs.any(|path| path.is_file() && path.canonicalize().is_ok_and(|it| it == output)) {
            let output = output.display();
            return Err(Failure::usage(anyhow!(
                "{option} would overwrite the history {output}; name another file"
            )));
        }
    }
    Ok(())
}

/// What is said of the files that were judged.
#[derive(Default)]
pub(crate) struct Answers {
    outcome: Option<RunOutcome>,
    objects: Vec<String>,
    cases: Vec<Case>,
}

impl Answers {
    /// Says what was found in a file, and leaves the evidence.
    pub(crate) fn take(&mut self, checked: &Checked, arguments: &CheckArguments) {
        let report = checked.report();
        self.count(report.outcome());
        let mut case = Case::of_check(&report);
        if checked.judged.levels.is_some() || checked.details().losses.is_some() {
            case.text = checked.text_in(Layout::new(false));
        }
        match (arguments.json, arguments.reading.is_elle_cli) {
            (true, true) => self
                .objects
                .push(elle::with_validity(&checked.json(), case.outcome)),
            (true, false) => self.objects.push(checked.json()),
            (false, true) => {
                if case.outcome != RunOutcome::Pass {
                    terminal::progress(&case.text);
                }
                terminal::verdict(&format!(
                    "{}\t{}\n",
                    case.name,
                    elle::validity(case.outcome)
                ));
            }
            (false, false) => terminal::verdict(&checked.text()),
        }
        self.cases.push(case);
        leave_evidence(checked, arguments);
    }

    fn count(&mut self, outcome: RunOutcome) {
        self.outcome = Some(self.outcome.map_or(outcome, |worst| worst.worse(outcome)));
    }

    /// Of a run's folder the history may be fine and the run not: it tested nothing, or found
    /// something else. Then that counts.
    fn heed_the_run(&mut self, path: &Path, checked: Checked, limits: &Limits) {
        let passes = checked.report().outcome() == RunOutcome::Pass;
        if !passes || checked.file.key.is_some() || !path.join("plan.toml").exists() {
            return;
        }
        let Checked { file, judged, .. } = checked;
        let run = RunFolder::open(path)
            .and_then(|folder| JudgedRun::of_judged(folder, file, judged, limits));
        let (outcome, why) = match run {
            Ok(run) => (run.outcome, run.report().in_a_sentence()),
            Err(failure) => (RunOutcome::Broken, failure.to_string()),
        };
        self.count(outcome);
        if outcome != RunOutcome::Pass {
            let path = path.display();
            terminal::tell(&format!(
                "{path}: its history passes, but the run does not: {why} To see why: testimony \
                 explain {path}"
            ));
        }
    }

    /// Says what is said of all of them.
    pub(crate) fn close(self, arguments: &CheckArguments) -> RunOutcome {
        if arguments.json && !self.objects.is_empty() {
            terminal::verdict(&one_or_all(&self.objects));
        }
        if let Some(path) = &arguments.junit {
            terminal::survive(write_to(path, |out| {
                junit::write("testimony check", &self.cases, out)
            }));
        }
        self.outcome.unwrap_or(RunOutcome::Pass)
    }
}

fn leave_evidence(checked: &Checked, arguments: &CheckArguments) {
    let many = arguments.files.len() > 1;
    if let Some(folder) = &arguments.evidence {
        let folder = if many {
            folder.join(folder_name(&checked.file.name))
        } else {
            folder.clone()
        };
        if terminal::survive(write_evidence(checked, &folder)) {
            terminal::progress(&format!("  evidence   {}", folder.display()));
        }
    }
    if let Some(path) = &arguments.html {
        let (path, page) = (
            numbered(path, checked, many),
            html::check_with(&checked.report(), &checked.details()),
        );
        if terminal::survive(write_to(&path, |out| out.write_all(page.as_bytes()))) {
            terminal::progress(&format!("  report     {}", path.display()));
            if arguments.open {
                browser::open(&path);
            }
        }
    }
}

/// With several files, each has a page of its own beside the one named.
fn numbered(path: &Path, checked: &Checked, many: bool) -> std::path::PathBuf {
    if !many {
        return path.to_path_buf();
    }
    path.with_file_name(format!("{}.html", folder_name(&checked.file.name)))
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

/// `verdict.json`, and the witness or the counterexample that a simpler program can check.
fn write_evidence(checked: &Checked, folder: &Path) -> Result<(), Failure> {
    fs::create_dir_all(folder)
        .with_context(|| format!("{} cannot be made", folder.display()))
        .map_err(Failure::Broken)?;
    let report = checked.report();
    match &checked.judged.judgement.verdict {
        verdict if let Some(levels) = &checked.judged.levels => {
            transactions::write_evidence(folder, verdict, levels, report.recording)?;
        }
        Verdict::Linearizable(witness) if !checked.file.has_order(witness) => {}
        Verdict::Linearizable(witness) => write_to(&folder.join("witness.jsonl"), |out| {
            evidence::write_witness(witness, out)
        })?,
        Verdict::Illegal(found) => write_to(&folder.join("counterexample.jsonl"), |out| {
            evidence::write_counterexample(
                found,
                report.recording,
                report.model,
                report.initial,
                out,
            )
        })?,
        Verdict::Undecided(_) => {}
    }
    write_to(&folder.join("verdict.json"), |out| {
        writeln!(out, "{}", checked.json())
    })
}

fn one_or_all(objects: &[String]) -> String {
    match objects {
        [one] => format!("{one}\n"),
        many => format!("[{}]\n", many.join(",")),
    }
}
