//! Collects the settings, faults and log lines of a hunt's run, and sets aside the violations that
//! `hunt.known` covers.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read};
use std::path::Path;

use anyhow::anyhow;
use testimony_engine::Plan;
use testimony_engine::hunt::{Length, LogKinds};
use testimony_engine::plan::KnownFinding;
use testimony_report::{RunOutcome, Violation};

use super::setup::HuntSetup;
use crate::campaign::account::cause::KnownAs;
use crate::campaign::account::circumstances::Circumstances;
use crate::campaign::account::kinds::RunKind;
use crate::campaign::run_result::{Drawn, RunResult};
use crate::files::run_folder::RunFolder;
use crate::judge::decided_run::node_logs;
use crate::running::secrets;
use crate::shell::failure::Failure;

/// A longer line of a log is read in pieces.
const LINE_BYTES_MAX: u64 = 1 << 20;

pub(super) fn describe(setup: &HuntSetup<'_>, run: &RunResult) -> Option<Drawn> {
    let plan = run.plan.as_ref()?;
    let settings = setup.hunt.settings_in(plan);
    let mut unusual = settings.clone();
    unusual.retain(|name, value| setup.usual_settings.get(name) != Some(value));
    unusual.extend(setup.hunt.drawn_load(plan));
    let mut log = LogKinds::default();
    let read = read_logs(run, plan, &mut |line| log.add(line));
    log.is_incomplete |= read.is_err();
    let length = match run.id.first_run {
        Some(_) => Length::Short,
        None => Length::of_seed(run.id.seed),
    };
    Some(Drawn {
        length: setup.hunt.has_lengths().then_some(length),
        settings,
        unusual,
        circumstances: Circumstances {
            settings: compared_settings(setup, plan),
            faults: run.faults(),
            workload: run.workload()?.to_owned(),
            log,
        },
    })
}

/// The kind of run that can refute a regression's finding. Its plan may come from a long run.
pub(super) fn kind_of_regression(setup: &HuntSetup<'_>, red: &RunResult) -> Option<RunKind> {
    let plan = RunFolder::open(red.folder()?.as_ref()).ok()?.plan().ok()?;
    Some(RunKind {
        length: setup.hunt.has_lengths().then_some(Length::Long),
        has_breakpoints: !plan.virtual_lab.breakpoints().is_empty(),
        has_large_values: plan.keys.value_size > Some(0),
        is_in_real_time: setup.lab.row().repeatable && !plan.lab_kind().row().repeatable,
    })
}

/// The settings by which runs are compared, and which an entry of `hunt.known` may require.
fn compared_settings(setup: &HuntSetup<'_>, plan: &Plan) -> BTreeMap<String, String> {
    let mut all = setup.hunt.settings_in(plan);
    // Drop the settings that the base plan lacks. They only follow from a workload, as an isolation
    // level does.
    all.retain(|name, _| setup.usual_settings.contains_key(name));
    all.entry("lab".to_owned()).or_insert(plan.lab.clone());
    all
}

/// Refuses an entry of `hunt.known` that requires a setting which no run has.
pub(super) fn check_known(setup: &HuntSetup<'_>) -> Result<(), Failure> {
    let settings = compared_settings(setup, &setup.usual);
    let entries = setup.hunt.known_findings().iter();
    let mut required = entries.flat_map(KnownFinding::setting_names);
    match required.find(|name| !settings.contains_key(*name)) {
        Some(name) => Err(Failure::usage(anyhow!(
            "`hunt.known` requires the setting `{name}`, but the runs of this hunt have only {}",
            Vec::from_iter(settings.into_keys()).join(", ")
        ))),
        None => Ok(()),
    }
}

/// Removes the known violations of a run. If one is left, the run counts for that one, so that no
/// new bug is listed under the name of a known one.
pub(super) fn look_past_known(setup: &HuntSetup<'_>, run: &mut RunResult) {
    if run.outcome != RunOutcome::Violation {
        return;
    }
    let mut first_entry = None;
    for violation in std::mem::take(&mut run.violations) {
        let mut entries = setup.hunt.known_findings().iter();
        match entries.find(|entry| covers(entry, &violation, setup, run)) {
            Some(entry) => first_entry = first_entry.or(Some(entry)),
            None => run.violations.push(violation),
        }
    }
    let Some(entry) = first_entry else { return };
    if let Some(unknown) = run.violations.first().cloned() {
        run.signature = Some(unknown.signature);
        run.cause = Some((unknown.kind, unknown.what));
    } else {
        run.known_cause = Some(KnownAs {
            entry: entry.to_string(),
            issue: entry.issue().map(str::to_owned),
        });
    }
}

fn covers(
    entry: &KnownFinding,
    violation: &Violation,
    setup: &HuntSetup<'_>,
    run: &RunResult,
) -> bool {
    let Some(plan) = &run.plan else { return false };
    // An entry may name a word that is also the value of a variable, and so was redacted.
    let secrets = secrets::complete(&mut plan.clone()).unwrap_or_default();
    let text = violation.text();
    let signature = &violation.signature;
    let is_named = entry.names(&text, signature)
        || entry.names(&secrets.restore(&text), &secrets.restore(signature));
    if !is_named || !entry.fits(&compared_settings(setup, plan)) {
        return false;
    }
    let Some(pattern) = entry.log() else {
        return true;
    };
    let mut is_logged = false;
    // An unreadable log counts as no match, so the run stays a failure.
    let _ = read_logs(run, plan, &mut |line| {
        is_logged = is_logged || pattern.is_in(line) || pattern.is_in(&secrets.restore(line));
    });
    is_logged
}

/// Calls `take` with each line that a node of the run has logged. Secrets are already removed from
/// the files.
fn read_logs(run: &RunResult, plan: &Plan, take: &mut dyn FnMut(&str)) -> io::Result<()> {
    for line in &run.log {
        take(line);
    }
    let Some(folder) = run.folder().map(Path::new) else {
        return Ok(());
    };
    let mut line = Vec::new();
    for file in node_logs::files(folder, plan) {
        let mut log = BufReader::new(File::open(folder.join(&file.path))?);
        while log
            .by_ref()
            .take(LINE_BYTES_MAX)
            .read_until(b'\n', &mut line)?
            > 0
        {
            take(String::from_utf8_lossy(&line).trim_end());
            line.clear();
        }
    }
    // Fail if the folder is gone: it may have been pruned meanwhile to make room for a later run.
    folder.metadata().map(drop)
}
