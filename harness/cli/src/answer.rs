//! The parts that every command's answer has: the outcome, and the command to run next.

use std::fmt;
use std::path::Path;

use serde::Serialize;
use testimony_engine::{NodeSource, RunSpec, quoted};
use testimony_report::RunOutcome;
use testimony_sim::Simulator;

/// The command that the user should run next on the way to a fix.
#[derive(Clone, Debug)]
pub(crate) struct NextStep {
    /// The words after `testimony`, quoted for a shell.
    words: String,
    /// A task that the user has to do before running the command, such as fixing the bug.
    before: Option<&'static str>,
}

/// The object that `--json` prints.
#[derive(Serialize)]
pub(crate) struct Answer<T> {
    /// `pass`, `violation`, `undecided` or `broken`. A command that judges nothing says `pass`.
    outcome: RunOutcome,
    /// The exit code of that outcome.
    exit_code: u8,
    #[serde(flatten)]
    rest: WithNext<T>,
}

/// Adds the next command to JSON fields that already include the outcome.
#[derive(Serialize)]
pub(crate) struct WithNext<T> {
    #[serde(flatten)]
    fields: T,
    /// The next shell command to run, which prints JSON too. Null if nothing is left to do.
    next: Option<String>,
    /// What you have to do before that command, such as `fix the bug`.
    before_next: Option<&'static str>,
}

impl NextStep {
    pub(crate) fn new(words: String) -> Self {
        NextStep {
            words,
            before: None,
        }
    }

    /// A command that takes one file or folder.
    pub(crate) fn on(command: &str, path: &Path) -> Self {
        let mut path = path.display().to_string();
        if path.starts_with('-') {
            path.insert_str(0, "./");
        }
        NextStep::new(format!("{command} {}", quoted(&path)))
    }

    /// Adds a task that the user has to do before running the command.
    pub(crate) fn after(self, task: &'static str) -> Self {
        NextStep {
            before: Some(task),
            ..self
        }
    }

    /// The step after a run with a violation: shrinking or confirming it. `None` for a protocol in
    /// a user's test, which no command can run.
    pub(crate) fn after_red_run(plan: &RunSpec, folder: &Path) -> Option<Self> {
        if plan.target == Simulator::OWN_TARGET {
            return None;
        }
        let lab = plan.lab_kind().row();
        // An external cluster keeps its state from one try to the next, so it is not shrunk.
        if lab.nodes == NodeSource::Running || plan.script.is_some() {
            return Some(NextStep::on("confirm", folder));
        }
        Some(NextStep::shrinking(plan, folder))
    }

    /// The command that shrinks the plan of a run.
    pub(crate) fn shrinking(plan: &RunSpec, folder: &Path) -> Self {
        if plan.lab_kind().row().repeatable {
            NextStep::on("shrink", folder)
        } else {
            NextStep::on("shrink --plan", folder)
        }
    }

    pub(crate) fn command(&self) -> String {
        format!("testimony {}", self.words)
    }

    pub(crate) fn for_programs(&self) -> String {
        self.command() + " --json"
    }

    /// The `next:` line that ends a text, or an empty string if there is no step.
    pub(crate) fn line_of(step: Option<&NextStep>) -> String {
        step.map_or_else(String::new, |step| format!("{step}\n"))
    }
}

impl fmt::Display for NextStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.before {
            Some(task) => write!(f, "next: {task}, and then {}", self.command()),
            None => write!(f, "next: {}", self.command()),
        }
    }
}

impl<T: Serialize> Answer<T> {
    pub(crate) fn new(outcome: RunOutcome, fields: T, next: Option<NextStep>) -> Self {
        Answer {
            outcome,
            exit_code: outcome.exit_code(),
            rest: WithNext::new(fields, next),
        }
    }

    pub(crate) fn outcome(&self) -> RunOutcome {
        self.outcome
    }

    pub(crate) fn to_line(&self) -> String {
        serde_json::to_string(self).expect("it is words and numbers") + "\n"
    }
}

impl<T: Serialize> WithNext<T> {
    pub(crate) fn new(fields: T, next: Option<NextStep>) -> Self {
        WithNext {
            fields,
            before_next: next.as_ref().and_then(|step| step.before),
            next: next.map(|step| step.for_programs()),
        }
    }

    pub(crate) fn to_json(&self) -> String {
        serde_json::to_string(self).expect("it is words and numbers")
    }
}
