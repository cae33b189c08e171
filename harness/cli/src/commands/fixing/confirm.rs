//! `testimony confirm`: measures how often a finding shows, and later whether it is gone.

use serde::Serialize;
use testimony_engine::Plan;
use testimony_engine::finding::signature::is_within;
use testimony_report::{RunOutcome, counted};

use super::measuring;
use super::rates::Measured;
use super::red_run::RedRun;
use crate::answer::{Answer, NextStep};
use crate::campaign::regressions;
use crate::campaign::repetition::occurrences::RunsWith;
use crate::campaign::repetition::{Goal, Repetition, RerunResults};
use crate::commands::args::ConfirmArguments;
use crate::commands::terminal;
use crate::files::run_folder::RunFolder;
use crate::judge::decided_run::DecidedRun;
use crate::judge::rate::Rate;
use crate::running::planning::today::TodaysPlan;
use crate::running::{planning, scenario_file};
use crate::shell::console;
use crate::shell::failure::Failure;
use crate::shell::stopwatch::Stopwatch;

#[derive(Clone, Copy, Serialize)]
#[serde(rename_all = "kebab-case")]
enum Confirmation {
    Confirmed,
    Fixed,
    NotFixed,
    AnotherFinding,
    Undecided,
}

#[derive(Serialize)]
struct ConfirmJson<'a> {
    /// `confirmed` or `undecided`. With `--fixed` it is `fixed`, `not-fixed`, `another-finding` or
    /// `undecided`.
    result: Confirmation,
    /// The signature of the finding.
    cause: &'a str,
    /// The finding's measured rate.
    rate: Rate,
    /// The ends of that rate's 95 % interval.
    interval: [f64; 2],
    /// How many passes a fix needs. Null if no number would do.
    passes_needed: Option<u64>,
    /// With `--fixed`: the rate in the runs of this command.
    now: Option<Rate>,
    /// How many runs this command made.
    made: u64,
    /// How many of them tested nothing.
    untested: u64,
    /// How many of them had another finding.
    other_findings: u64,
    /// Why runs tested nothing, a panic that a node survived, and how the scenario has changed.
    remarks: Vec<String>,
    /// The folder of a run with another finding. With `--fixed`: of the run that failed.
    path: Option<String>,
}

/// How a measurement or a test of a fix ended.
struct ConfirmVerdict {
    result: Confirmation,
    text: String,
    next: Option<NextStep>,
}

impl<'a> ConfirmJson<'a> {
    fn new(result: Confirmation, red_run: &'a RedRun, rate: Rate, repeated: &RerunResults) -> Self {
        ConfirmJson {
            result,
            cause: &red_run.signature,
            rate,
            interval: rate.interval(),
            passes_needed: rate.passes_needed(),
            now: None,
            made: repeated.made,
            untested: repeated.untested,
            other_findings: repeated.others,
            remarks: repeated
                .remarks()
                .lines()
                .map(|line| line.trim().to_owned())
                .collect(),
            path: repeated
                .red_run
                .as_ref()
                .map(|run| run.folder().display().to_string()),
        }
    }

    fn conclude(
        self,
        arguments: &ConfirmArguments,
        text: &str,
        what: &str,
        next: Option<NextStep>,
    ) -> RunOutcome {
        let outcome = match self.result {
            Confirmation::Fixed => RunOutcome::Pass,
            Confirmation::Undecided => RunOutcome::Undecided,
            Confirmation::Confirmed | Confirmation::NotFixed | Confirmation::AnotherFinding => {
                RunOutcome::Violation
            }
        };
        let answer = Answer::new(outcome, self, next).about(what.to_owned());
        terminal::conclude(arguments.format, text, &answer)
    }
}

pub(crate) fn run(arguments: &ConfirmArguments) -> Result<RunOutcome, Failure> {
    if arguments.fixed {
        test_fix(arguments)
    } else {
        measure(arguments)
    }
}

/// Measures how often a failed run fails again, adding to the counts that its folder stores.
fn measure(arguments: &ConfirmArguments) -> Result<RunOutcome, Failure> {
    let folder = RunFolder::open(&arguments.run)?;
    let decided = DecidedRun::load(folder, &arguments.repeating.limits)?;
    let mut red_run = RedRun::of(&decided)?;
    let mut plan = planning::overridden(red_run.plan.clone(), &arguments.repeating.overrides)?;
    let reruns = measuring::measure(&mut red_run, decided, &mut plan, arguments)?;

    let verdict = if reruns.rate.hits > 0 {
        reproduced(&red_run, &plan, &reruns)
    } else {
        not_reproduced(&red_run, &plan, &reruns)
    };
    let fields = ConfirmJson::new(verdict.result, &red_run, reruns.rate, &reruns);
    Ok(fields.conclude(arguments, &verdict.text, &red_run.what, verdict.next))
}

/// Builds the "CONFIRMED" message for an intermittent bug that reruns have reproduced, and suggests
/// the next command.
fn reproduced(red_run: &RedRun, plan: &Plan, reruns: &RerunResults) -> ConfirmVerdict {
    let mut remarks = remarks_on_reruns(reruns) + &remarks_on_rate(reruns);
    if red_run.wider.is_some() {
        let narrowed = measuring::in_words(plan);
        remarks += &format!(
            "  these runs have a narrower plan, with {narrowed}; so do --fixed and `keep`\n"
        );
    }
    let run_path = red_run.quoted_path();
    let path_and_options = red_run.arguments_for(plan);

    // Suggest `testimony keep`, which saves the run as a regression test. It would lose options
    // such as `--set`, so with those suggest testing a fix directly.
    let has_no_options = path_and_options == run_path;
    let next = if has_no_options {
        NextStep::new(format!("keep {run_path}"))
    } else {
        remarks +=
            "  this rate holds only with these options; `keep` writes the plan without them\n";
        let prerequisite = "fix the bug";
        red_run.command_to_test_fix(plan).after(prerequisite)
    };

    let advice = advice_on_fixing(&red_run.measured(plan), &path_and_options);
    let rate = reruns.rate;
    let bug_signature = &red_run.signature;
    let statistics = rate.describe_with_interval();
    ConfirmVerdict {
        result: Confirmation::Confirmed,
        text: format!("CONFIRMED  {rate}: {bug_signature}\n  {statistics}\n{advice}{remarks}"),
        next: Some(next),
    }
}

/// Tells the user how to test a fix, and how to find the commit that introduced the bug. `bisect`
/// is only advice and never the next step, since only the user knows its commits.
fn advice_on_fixing(measured: &Measured, path_and_options: &str) -> String {
    format!(
        "  {}; after your change, add --fixed to this command\n  to find its commit: testimony \
         bisect {path_and_options} GOOD..BAD --build CMD\n",
        measured.proof_in_words()
    )
}

/// The verdict for a finding that did not come back.
fn not_reproduced(red_run: &RedRun, plan: &Plan, reruns: &RerunResults) -> ConfirmVerdict {
    let remarks = remarks_on_reruns(reruns);
    let path_and_options = red_run.arguments_for(plan);

    // Another finding that does come back is a better start, and may hide this one.
    let next = reruns
        .red_run
        .as_ref()
        .and_then(|other| NextStep::after_red_run(plan, other.folder()))
        .unwrap_or_else(|| NextStep::new(format!("confirm {path_and_options} --for 1h")));

    let signature = &red_run.signature;
    let counts = reruns.rate.describe_with_interval();
    ConfirmVerdict {
        result: Confirmation::Undecided,
        text: format!(
            "UNDECIDED  the finding did not come back: {signature}\n  {counts}\n{remarks}"
        ),
        next: Some(next),
    }
}

/// Lines about what else happened in the reruns, such as other findings.
fn remarks_on_reruns(reruns: &RerunResults) -> String {
    let mut remarks = reruns.remarks();
    if let Some(first) = &reruns.other_finding {
        let runs = counted(reruns.others, "run");
        remarks += &format!("  {runs} had another finding, such as {first}\n");
    }
    if let Some(other) = &reruns.red_run {
        remarks += &format!("  one of them is kept in {}\n", other.folder().display());
    }
    remarks
}

/// Lines that say if the rate is still rough, or was not measured anew.
fn remarks_on_rate(reruns: &RerunResults) -> String {
    let mut remarks = String::new();
    if !reruns.rate.is_known() {
        remarks += "  the same command measures further, and then fewer passes are needed\n";
    }
    if reruns.made == 0 {
        remarks += "  these are the stored counts, and no run was made\n";
    }
    remarks
}

/// Runs `confirm --fixed`: repeats the failed run's plan with the current scenario, until a
/// violation shows or enough runs have passed to rule out the finding's old rate. Then the plan
/// from before shrinking or narrowing has to pass too.
fn test_fix(arguments: &ConfirmArguments) -> Result<RunOutcome, Failure> {
    let mut red_run = RedRun::open(&arguments.run, &arguments.repeating.limits)?;

    // A regression is named after the recorded plan, so look for it before the plan changes.
    let next_if_fixed = after_the_fix(&red_run);
    let plan_changes = update_to_current_scenario(&mut red_run.plan)?;
    let plan = planning::overridden(red_run.plan.clone(), &arguments.repeating.overrides)?;

    let original = red_run.original_plan()?;

    let stopwatch = Stopwatch::start();
    let measured = red_run.rate_to_beat(&plan)?;
    let old_rate = measured.rate;
    let mut reruns = rerun_until_decided(&red_run, &plan, &measured, arguments)?;
    let mut remarks = Vec::new();
    let mut has_doubt = false;

    // The larger plan may still show the bug if the shrunk one has lost its elections.
    if let Some(stored) = original
        && reruns.has_fallen_from(old_rate)
    {
        let today = TodaysPlan::load(&stored, None)?.plan;
        let larger = planning::overridden(today, &arguments.repeating.overrides)?;
        let repetition = Repetition {
            first: 0,
            early_end: None,
            duration: arguments.duration.map(|limit| stopwatch.left_of(limit)),
            ..red_run.repetition(&larger, &arguments.repeating)
        };
        let passes = old_rate.passes_needed().unwrap_or_default();
        let (more, needed) = repetition.beside_shrunk_plan(passes)?;

        let runs = counted(more.rate.runs, "run");
        if more.red_run.is_some() {
            remarks.push("the run that failed has the original plan".to_owned());
        } else if more.rate.runs >= needed && !more.has_open_run {
            remarks.push(format!("the original plan passed {runs} too"));
        } else {
            has_doubt = true;
            remarks.push(format!(
                "the original plan has to pass {needed} in a row, and passed {runs}"
            ));
            remarks.extend(more.remarks().lines().map(|line| line.trim().to_owned()));
        }
        reruns.made += more.made;
        if more.red_run.is_some() {
            reruns.rate = reruns.rate.and(more.rate);
            reruns.others += more.others;
            reruns.red_run = more.red_run;
        }
    }
    if let Some(missing) = reruns.missing_occurrence()
        && reruns.has_fallen_from(old_rate)
    {
        has_doubt = true;
        remarks.insert(0, missing);
    }
    remarks.extend(plan_changes);

    let retry = red_run.command_to_test_fix(&plan);
    let verdict = judge_fix(&red_run, old_rate, &reruns, has_doubt, retry, next_if_fixed);
    let mut text = format!("{}\n{}", verdict.text, reruns.remarks());
    for remark in &remarks {
        text += &format!("  {remark}\n");
    }
    let mut fields = ConfirmJson {
        now: Some(reruns.rate),
        passes_needed: reruns.passes_needed(old_rate),
        ..ConfirmJson::new(verdict.result, &red_run, old_rate, &reruns)
    };
    fields.remarks.extend(remarks);
    let finding = describe_latest_finding(&red_run, &reruns);
    Ok(fields.conclude(arguments, &text, &finding, verdict.next))
}

/// Brings a recorded plan up to date with its scenario file. Returns what has changed.
fn update_to_current_scenario(plan: &mut Plan) -> Result<Vec<String>, Failure> {
    let today = TodaysPlan::load(plan, None)?;
    *plan = today.plan;
    if let Some(warning) = &today.warning {
        console::warn(warning);
    }
    Ok(today.remarks)
}

/// Repeats `plan` until a run fails, enough runs have passed to rule out the `measured` rate, or
/// time is up.
fn rerun_until_decided(
    red_run: &RedRun,
    plan: &Plan,
    measured: &Measured,
    arguments: &ConfirmArguments,
) -> Result<RerunResults, Failure> {
    let old_rate = measured.rate;
    let proof = measured.proof_in_words();
    console::progress(&format!("the finding's rate was {old_rate}, so {proof}"));
    let mut needs = RunsWith::new();
    for (what, rate) in red_run.rates_with(measured) {
        needs.insert(what, rate.passes_needed().unwrap_or_default());
    }
    let repetition = Repetition {
        // The recorded seed is the likeliest to fail, so it cannot flatter a fix.
        first: 0,
        needs,
        duration: arguments.duration,
        ..red_run.repetition(plan, &arguments.repeating)
    };
    repetition.until(Goal::Fix(old_rate))
}

/// Says what went wrong in the rerun that failed, or else in the original run.
fn describe_latest_finding(red_run: &RedRun, reruns: &RerunResults) -> String {
    let red_rerun = reruns.red_run.as_ref();
    match red_rerun.and_then(|run| run.report().cause()) {
        Some((_, description)) => description,
        None => red_run.what.clone(),
    }
}

/// Decides whether an intermittent bug is fixed, from reruns of the test that first showed it.
/// Returns the verdict with a message for the user, and the command that they should run next.
/// `has_doubt` says that the passes may not have been able to show the bug.
fn judge_fix(
    red_run: &RedRun,
    old_failure_rate: Rate,
    reruns: &RerunResults,
    has_doubt: bool,
    retry_command: NextStep,
    command_if_fixed: Option<NextStep>,
) -> ConfirmVerdict {
    // A rate's `hits` are its failed runs.
    let old_runs = counted(old_failure_rate.runs, "run");
    let old_tally = format!("{} of {old_runs}", old_failure_rate.hits);
    let new_tally = format!("{} of {}", reruns.rate.hits, reruns.rate.runs);
    let comparison = format!("{old_tally} failed before; {new_tally} failed now");

    // If a rerun failed, its error signature tells whether that is the same bug or a new one.
    if let Some(new_failure) = &reruns.red_run {
        let old_signature = &red_run.signature;
        let new_signature = new_failure.report().signature();
        let is_same_bug = new_signature.is_some_and(|new| is_within(&new, old_signature));
        return if is_same_bug {
            ConfirmVerdict::not_fixed(new_failure, &comparison, retry_command)
        } else {
            ConfirmVerdict::different_bug(new_failure, old_signature, &old_tally, &new_tally)
        };
    }

    if has_doubt {
        return ConfirmVerdict::not_able(&comparison, retry_command);
    }

    // No rerun failed. That may be luck, so demand a statistically significant drop in the rate.
    if reruns.has_fallen_from(old_failure_rate) {
        return ConfirmVerdict::fixed(old_failure_rate, &comparison, command_if_fixed);
    }

    // The evidence is too weak, so tell the user whether more passing runs would settle it.
    match reruns.passes_needed(old_failure_rate) {
        Some(passes) => ConfirmVerdict::too_few_passes(passes, &comparison, retry_command),
        // No number of passes is enough, because the reruns that broke off could hide the bug.
        None => ConfirmVerdict::too_many_broken_runs(&comparison, retry_command),
    }
}

impl ConfirmVerdict {
    /// The original finding showed again in `run`.
    fn not_fixed(run: &DecidedRun, counts: &str, retry: NextStep) -> Self {
        Self {
            result: Confirmation::NotFixed,
            text: format!("{}\nNOT FIXED  {counts}", run.text()),
            next: Some(retry.after("change the code")),
        }
    }

    /// `run` failed, but not with the original finding.
    fn different_bug(run: &DecidedRun, old_signature: &str, before: &str, now: &str) -> Self {
        Self {
            result: Confirmation::AnotherFinding,
            text: format!(
                "{}\nANOTHER FINDING  this is not \"{old_signature}\", which showed in {before} \
                 before and in {now} now",
                run.text()
            ),
            next: Some(NextStep::on("confirm", run.folder())),
        }
    }

    /// Enough runs have passed to rule out `old_rate`.
    fn fixed(old_rate: Rate, counts: &str, next: Option<NextStep>) -> Self {
        Self {
            result: Confirmation::Fixed,
            text: format!(
                "FIXED  {counts}\n  with 99 % confidence the rate has fallen below {:.2} %, the \
                 lower end of its interval",
                100.0 * old_rate.interval()[0],
            ),
            next,
        }
    }

    /// The reruns ended before they reached the required number of `passes`.
    fn too_few_passes(passes: u64, counts: &str, retry: NextStep) -> Self {
        Self {
            result: Confirmation::Undecided,
            text: format!(
                "UNDECIDED  {counts}, but a fix needs {passes} passes, and the next try counts \
                 from 0"
            ),
            next: Some(retry),
        }
    }

    /// The runs have passed, but they lack something that the bug needs.
    fn not_able(counts: &str, retry: NextStep) -> Self {
        Self {
            result: Confirmation::Undecided,
            text: format!("UNDECIDED  {counts}, but these runs may be unable to show the bug"),
            next: Some(retry.after("bring back what is missing")),
        }
    }

    /// So many runs tested nothing that no number of passes would show a fix.
    fn too_many_broken_runs(counts: &str, retry: NextStep) -> Self {
        Self {
            result: Confirmation::Undecided,
            text: format!(
                "UNDECIDED  {counts}, but the runs that tested nothing could hide the bug at its \
                 old rate"
            ),
            next: Some(retry.after("remove what broke those runs")),
        }
    }
}

/// The command that follows a proven fix. It is `keep` unless the plan is kept already, and then
/// `run` if there is a `scenario.toml`.
fn after_the_fix(red_run: &RedRun) -> Option<NextStep> {
    if !regressions::path_of(&red_run.plan).exists() {
        return Some(NextStep::on("keep", red_run.folder.path()));
    }
    scenario_file::or_usual(None).map(|_| NextStep::new("run".to_owned()))
}
