//! The answer of a command, from which both its JSON and the end of its text are made.

use std::path::Path;
use std::time::Duration;

use indexmap::IndexMap;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use testimony_engine::{NodeSource, Plan, quoted, span};
use testimony_report::{Report, RunOutcome};
use testimony_sim::Simulator;

use crate::shell::console::warnings::{Warning, WarningList};

/// The fields of a JSON object, detached from the data that they borrow. A run's answer outlives
/// its report, and may pass to another process. A `serde_json::Value` would sort the keys.
type OrderedFields = IndexMap<String, Box<RawValue>>;

/// The least time that the next command gets, after one whose time was too short for any gain.
const WITHIN_MIN: Duration = Duration::from_secs(600);

/// What a command has found, and what to do next. It can be handed from one process to another.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Answer {
    pub(crate) outcome: RunOutcome,
    /// The command's own fields of the JSON object.
    fields: OrderedFields,
    what: Option<String>,
    pub(crate) warnings: WarningList,
    pub(crate) next: Option<NextStep>,
}

/// The command that the user should run next on the way to a fix.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct NextStep {
    /// The words after `testimony`, quoted for a shell.
    words: String,
    /// The words from `--` on, after which no option can stand.
    program: String,
    /// A task that the user has to do before running the command, such as fixing the bug.
    before: Option<String>,
}

/// Whether shrinking is worth going on with.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ShrinkEnding {
    Finished,
    /// A limit or an interrupt has ended the shrinking.
    CutShort,
    /// This time has passed without a gain, so the same limit would only repeat the same tries.
    TooBrief(Duration),
}

/// The object that `--json` prints.
#[derive(Serialize)]
pub(crate) struct AnswerJson<'a> {
    #[serde(flatten)]
    fields: &'a OrderedFields,
    #[serde(flatten)]
    conclusion: ConclusionJson<'a>,
}

#[derive(Serialize)]
struct OutcomeJson<T> {
    /// `pass`, `violation`, `undecided` or `broken`. A command that judges nothing says `pass`.
    outcome: RunOutcome,
    /// The exit code of that outcome.
    exit_code: u8,
    #[serde(flatten)]
    fields: T,
}

#[derive(Serialize)]
struct ConclusionJson<'a> {
    /// The finding in a sentence, or why there is no verdict. Of several findings it is the first.
    what: Option<&'a str>,
    /// The warnings of the text and of stderr.
    warnings: Vec<String>,
    /// The next shell command to run, which prints JSON too. Null if nothing is left to do.
    next: Option<String>,
    /// What you have to do before that command, such as `fix the bug`.
    before_next: Option<&'a str>,
}

impl NextStep {
    pub(crate) fn new(words: String) -> Self {
        NextStep {
            words,
            program: String::new(),
            before: None,
        }
    }

    /// Adds an option with its value.
    pub(crate) fn option(&mut self, name: &str, value: &str) {
        let separator = if value.starts_with('-') { '=' } else { ' ' };
        self.words += &format!(" --{name}{separator}{}", quoted(value));
    }

    /// Adds an option that takes no value.
    pub(crate) fn switch(&mut self, name: &str) {
        self.words += &format!(" --{name}");
    }

    /// Ends the command with `--` and a program, unless that is empty.
    pub(crate) fn with_program(mut self, program: &[String]) -> Self {
        if !program.is_empty() {
            let words: Vec<String> = program.iter().map(|word| quoted(word)).collect();
            self.program = format!(" -- {}", words.join(" "));
        }
        self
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
    pub(crate) fn after(self, task: &str) -> Self {
        NextStep {
            before: Some(task.to_owned()),
            ..self
        }
    }

    /// The step after a run with a violation: shrinking or confirming it. `None` for a protocol in
    /// a user's test, which no command can run.
    pub(crate) fn after_red_run(plan: &Plan, folder: &Path) -> Option<Self> {
        if plan.target == Simulator::OWN_TARGET {
            return None;
        }
        let lab = plan.lab_kind().row();
        // An external cluster keeps its state from one try to the next, so it is not shrunk.
        let is_shrunk = plan.script.is_some() || plan.keys.shrunk;
        if lab.nodes == NodeSource::Running || is_shrunk {
            return Some(NextStep::on("confirm", folder));
        }
        Some(NextStep::on(shrink_command(plan), folder))
    }

    /// The step after shrinking has left `plan` in `folder`: confirming it, or shrinking further.
    pub(crate) fn after_shrinking(plan: &Plan, folder: &Path, ending: ShrinkEnding) -> Self {
        // With one fault left, a plan is small enough to work with. A trigger may inject any number
        // of faults.
        let is_large = plan.injections.len() > 1
            || plan.keys.rounds.len() > 1
            || !plan.keys.triggers.is_empty();
        match ending {
            ShrinkEnding::CutShort if is_large => NextStep::on(shrink_command(plan), folder),
            ShrinkEnding::TooBrief(within) if is_large => {
                let longer = span::format((2 * within).max(WITHIN_MIN));
                let shrink = shrink_command(plan);
                NextStep::on(&format!("{shrink} --within {longer}"), folder)
            }
            _ => NextStep::on("confirm", folder),
        }
    }

    pub(crate) fn command(&self) -> String {
        format!("testimony {}{}", self.words, self.program)
    }

    pub(crate) fn for_programs(&self) -> String {
        format!("testimony {} --json{}", self.words, self.program)
    }

    /// The `next:` line that ends a text, or an empty string if there is no step.
    pub(crate) fn line_of(step: Option<&NextStep>) -> String {
        let Some(step) = step else {
            return String::new();
        };
        match &step.before {
            Some(task) => format!("next: {task}, and then {}\n", step.command()),
            None => format!("next: {}\n", step.command()),
        }
    }
}

/// The words of the command that shrinks the plan of a run.
fn shrink_command(plan: &Plan) -> &'static str {
    if plan.lab_kind().row().repeatable {
        "shrink"
    } else {
        "shrink --plan"
    }
}

impl Answer {
    pub(crate) fn new(outcome: RunOutcome, fields: impl Serialize, next: Option<NextStep>) -> Self {
        let exit_code = outcome.exit_code();
        Answer::with_own_outcome(
            outcome,
            OutcomeJson {
                outcome,
                exit_code,
                fields,
            },
            next,
        )
    }

    /// An answer whose `fields` state the outcome themselves, if it has one to state.
    pub(crate) fn with_own_outcome(
        outcome: RunOutcome,
        fields: impl Serialize,
        next: Option<NextStep>,
    ) -> Self {
        Answer {
            outcome,
            fields: serde_json::from_str(&json_line(&fields)).expect("the fields are an object"),
            what: None,
            warnings: WarningList::default(),
            next,
        }
    }

    /// Names the finding.
    pub(crate) fn about(self, what: impl Into<Option<String>>) -> Self {
        Answer {
            what: what.into(),
            ..self
        }
    }

    /// Takes the finding and the warnings from a report.
    pub(crate) fn about_report(mut self, report: &Report<'_>) -> Self {
        for sentence in report.all_warnings() {
            self.warnings.add(Warning::new(sentence));
        }
        if report.outcome() != RunOutcome::Pass {
            self.what = report.cause().map(|(_, what)| what);
        }
        self
    }

    pub(crate) fn to_object(&self) -> AnswerJson<'_> {
        let next = self.next.as_ref();
        AnswerJson {
            fields: &self.fields,
            conclusion: ConclusionJson {
                what: self.what.as_deref(),
                warnings: self.warnings.to_sentences(),
                next: next.map(NextStep::for_programs),
                before_next: next.and_then(|step| step.before.as_deref()),
            },
        }
    }

    /// The JSON object, as one line.
    pub(crate) fn to_line(&self) -> String {
        json_line(&self.to_object())
    }

    /// A JSON list of the answers' objects, as one line.
    pub(crate) fn list_to_line(answers: &[Answer]) -> String {
        let objects: Vec<AnswerJson<'_>> = answers.iter().map(Answer::to_object).collect();
        json_line(&objects)
    }
}

fn json_line(value: &impl Serialize) -> String {
    serde_json::to_string(value).expect("it is words and numbers") + "\n"
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const CONCLUSION: &str = r#""what":null,"warnings":[],"next":null,"before_next":null"#;

    #[test]
    fn an_answer_keeps_the_order_of_its_keys_on_the_way_to_another_process() {
        #[derive(Serialize)]
        struct Unsorted<T> {
            z: T,
            a: Option<u8>,
        }
        let inner = Unsorted { z: 0.1, a: Some(1) };
        let sent = Answer::new(RunOutcome::Pass, Unsorted { z: inner, a: None }, None);
        let received: Answer = serde_json::from_str(&json_line(&sent)).unwrap();

        let fields = r#""outcome":"pass","exit_code":0,"z":{"z":0.1,"a":1},"a":null"#;
        assert_eq!(received.to_line(), format!("{{{fields},{CONCLUSION}}}\n"));
    }

    #[test]
    fn an_answer_needs_no_field_of_its_own() {
        let answer = Answer::with_own_outcome(RunOutcome::Pass, json!({}), None);
        assert_eq!(
            Answer::list_to_line(&[answer]),
            format!("[{{{CONCLUSION}}}]\n")
        );
    }
}
