//! `testimony confirm`: measures how often a finding shows, and later whether it is gone.

use std::time::Duration;

use serde::Serialize;
use testimony_report::{RunOutcome, counted};

use super::red_run::RedRun;
use crate::answer::{Answer, NextStep};
use crate::campaign::regressions;
use crate::campaign::repetition::{Goal, Repeated, Repetition};
use crate::commands::args::ConfirmArguments;
use crate::commands::terminal;
use crate::judge::rate::Rate;
use crate::running::planning::today::TodaysPlan;
use crate::running::{planning, scenario_file};
use crate::shell::console;
use crate::shell::failure::Failure;

/// For how long the finding's rate is measured, unless `--for` gives another time.
const USUAL_DURATION: Duration = Duration::from_secs(600);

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

/// How a test of a fix ended.
struct FixVerdict {
    result: Confirmation,
    text: String,
    next: Option<NextStep>,
}

impl<'a> ConfirmJson<'a> {
    fn new(result: Confirmation, red: &'a RedRun, rate: Rate, repeated: &Repeated) -> Self {
        ConfirmJson {
            result,
            cause: &red.signature,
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
                .red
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
    let red = RedRun::open(&arguments.run, &arguments.repeating.limits)?;
    if arguments.fixed {
        test_fix(red, arguments)
    } else {
        measure(red, arguments)
    }
}

/// Measures the finding's rate, adding to the counts that are stored in the run's folder.
fn measure(mut red: RedRun, arguments: &ConfirmArguments) -> Result<RunOutcome, Failure> {
    let plan = planning::overridden(red.plan.clone(), &arguments.repeating.overrides)?;
    let repetition = Repetition {
        earlier: Some(red.folder.clone()),
        duration: arguments.duration.or(Some(USUAL_DURATION)),
        ..red.repetition(&plan, &arguments.repeating)
    };
    let stored = red.measured(&plan).rate;
    if !stored.is_known() {
        console::progress(&format!("measuring the rate of: {}", red.what));
    }
    let repeated = repetition.until(Goal::Rate(stored))?;
    red.store(&plan, repeated.rate, repeated.made)?;

    let rate = repeated.rate;
    let mut remarks = repeated.remarks();
    let run_path = red.quoted_path();
    let path_and_options = red.arguments_for(&plan);
    if let Some(first) = &repeated.other_finding {
        let runs = counted(repeated.others, "run");
        remarks += &format!("  {runs} had another finding, such as {first}\n");
    }
    if let Some(other) = &repeated.red {
        remarks += &format!("  one of them is kept in {}\n", other.folder().display());
    }

    let signature = &red.signature;
    let in_full = rate.in_full();
    let Some(passes) = rate.passes_needed() else {
        // Another finding that does come back is a better start, and may hide this one.
        let next = repeated
            .red
            .as_ref()
            .and_then(|other| NextStep::after_red_run(&plan, other.folder()))
            .unwrap_or_else(|| NextStep::new(format!("confirm {path_and_options} --for 1h")));
        let text = format!(
            "UNDECIDED  the finding did not come back: {signature}\n  {in_full}\n{remarks}"
        );
        let fields = ConfirmJson::new(Confirmation::Undecided, &red, rate, &repeated);
        return Ok(fields.conclude(arguments, &text, &red.what, Some(next)));
    };

    if !rate.is_known() {
        remarks += "  the same command measures further, and then fewer passes are needed\n";
    }
    if repeated.made == 0 {
        remarks += "  these are the stored counts, and no run was made\n";
    }
    if path_and_options != run_path {
        remarks +=
            "  this rate holds only with these options; `keep` writes the plan without them\n";
    }

    // Suggest `keep`, unless it would drop `--set` or `--program`. `bisect` is never the next
    // step, since only the user knows its commits.
    let next = if path_and_options == run_path {
        NextStep::new(format!("keep {run_path}"))
    } else {
        red.test_of_fix(&plan).after("fix the bug")
    };
    let text = format!(
        "CONFIRMED  {rate}: {signature}\n  {in_full}\n  a fix needs {passes} passes in a \
         row; after your change, add --fixed to this command\n  to find its commit: testimony \
         bisect {path_and_options} GOOD..BAD --build CMD\n{remarks}"
    );
    let fields = ConfirmJson::new(Confirmation::Confirmed, &red, rate, &repeated);
    Ok(fields.conclude(arguments, &text, &red.what, Some(next)))
}

/// Runs `confirm --fixed`: repeats the failed run's plan with the current scenario, until a
/// violation shows or enough runs have passed to rule out the finding's old rate.
fn test_fix(mut red: RedRun, arguments: &ConfirmArguments) -> Result<RunOutcome, Failure> {
    // A regression is named after the recorded plan, so look for it first.
    let once_fixed = after_the_fix(&red);
    let today = TodaysPlan::load(&red.plan, None)?;
    red.plan = today.plan;
    if let Some(warning) = &today.warning {
        console::warn(warning);
    }
    for remark in &today.remarks {
        console::progress(remark);
    }

    let plan = planning::overridden(red.plan.clone(), &arguments.repeating.overrides)?;
    let old_rate = red.rate_to_beat(&plan)?;
    let passes = old_rate.passes_needed().unwrap_or_default();
    console::progress(&format!(
        "the finding's rate was {old_rate}, so a fix needs {passes} passes in a row"
    ));
    let repetition = Repetition {
        duration: arguments.duration,
        ..red.repetition(&plan, &arguments.repeating)
    };
    let repeated = repetition.until(Goal::Fix(old_rate))?;
    let verdict = judge_fix(
        &red,
        old_rate,
        &repeated,
        red.test_of_fix(&plan),
        once_fixed,
    );
    let mut remarks = repeated.remarks();
    for remark in &today.remarks {
        remarks += &format!("  {remark}\n");
    }
    let text = format!("{}\n{remarks}", verdict.text);
    let mut fields = ConfirmJson {
        now: Some(repeated.rate),
        passes_needed: repeated.passes_needed(old_rate),
        ..ConfirmJson::new(verdict.result, &red, old_rate, &repeated)
    };
    fields.remarks.extend(today.remarks);
    let what = match repeated.red.as_ref().and_then(|run| run.report().cause()) {
        Some((_, what)) => what,
        None => red.what.clone(),
    };
    Ok(fields.conclude(arguments, &text, &what, verdict.next))
}

/// Decides from the repeats whether the finding of `red` is fixed, and chooses the next command.
fn judge_fix(
    red: &RedRun,
    old_rate: Rate,
    repeated: &Repeated,
    retry: NextStep,
    once_fixed: Option<NextStep>,
) -> FixVerdict {
    let before = format!("{} of {}", old_rate.hits, counted(old_rate.runs, "run"));
    let now = format!("{} of {}", repeated.rate.hits, repeated.rate.runs);
    let counts = format!("{before} failed before; {now} failed now");

    match &repeated.red {
        Some(found) if found.report().signature().as_ref() == Some(&red.signature) => FixVerdict {
            result: Confirmation::NotFixed,
            text: format!("{}\nNOT FIXED  {counts}", found.text()),
            next: Some(retry.after("change the code")),
        },
        Some(other) => FixVerdict {
            result: Confirmation::AnotherFinding,
            text: format!(
                "{}\nANOTHER FINDING  this is not \"{}\", which showed in {before} before and in \
                 {now} now",
                other.text(),
                red.signature
            ),
            next: Some(NextStep::on("confirm", other.folder())),
        },
        None if repeated.has_fallen_from(old_rate) => FixVerdict {
            result: Confirmation::Fixed,
            text: format!(
                "FIXED  {counts}\n  with 99 % confidence the rate has fallen below {:.2} %, the \
                 lower end of its interval",
                100.0 * old_rate.interval()[0],
            ),
            next: once_fixed,
        },
        None if let Some(passes) = repeated.passes_needed(old_rate) => FixVerdict {
            result: Confirmation::Undecided,
            text: format!(
                "UNDECIDED  {counts}, but a fix needs {passes} passes, and the next try counts \
                 from 0"
            ),
            next: Some(retry),
        },
        None => FixVerdict {
            result: Confirmation::Undecided,
            text: format!(
                "UNDECIDED  {counts}, but the runs that tested nothing could hide the bug at its \
                 old rate"
            ),
            next: Some(retry.after("remove what broke those runs")),
        },
    }
}

/// The command that follows a proven fix. It is `keep` unless the plan is kept already, and then
/// `run` if there is a `scenario.toml`.
fn after_the_fix(red: &RedRun) -> Option<NextStep> {
    let (regression, _) = regressions::file_of(&red.plan, &red.what, 1);
    if !regression.exists() {
        return Some(NextStep::on("keep", red.folder.path()));
    }
    scenario_file::or_usual(None).map(|_| NextStep::new("run".to_owned()))
}
