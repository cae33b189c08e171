//! Support for `replay --stop-at`: the numbered operations of a counterexample, and the command.

use testimony_checker::Counterexample;
use testimony_core::{Function, Outcome};

use crate::decision::outcome::RunOutcome;
use crate::findings::report::Report;
use crate::scene::{Scene, Shown};

/// The most characters of a value in a label.
const VALUE_MAX: usize = 40;

/// A row of the counterexample's table.
#[derive(Clone, Debug)]
pub struct NumberedOperation {
    /// The operation's number in the counterexample's table, from 1.
    pub number: usize,
    /// The calling process.
    pub process: u64,
    /// The call and its answer, in words.
    pub label: String,
    /// The node that answered, or else the one that was asked.
    pub node: Option<String>,
    /// When the operation was called, in nanoseconds.
    pub called: u64,
    /// When the operation returned; `None` if its outcome is unknown.
    pub returned: Option<u64>,
    /// Whether this operation has the wrong answer: the one that the headline names, or else the
    /// last of those that contradict each other.
    pub is_wrong: bool,
}

impl Report<'_> {
    /// The operations of the counterexample that have times, as every format numbers them.
    pub fn numbered_operations(&self) -> Vec<NumberedOperation> {
        let Some((scene, found)) = self.scene().zip(self.counterexample()) else {
            return Vec::new();
        };

        let wrong = find_wrong_answer(&scene, found);

        let mut numbered = Vec::new();
        for shown in &scene.operations {
            let Some(called) = shown.from else {
                continue;
            };
            numbered.push(NumberedOperation {
                number: shown.number,
                process: shown.process,
                label: shown.label(VALUE_MAX),
                node: shown.route.last().map(str::to_owned),
                called,
                returned: returned_at(shown),
                is_wrong: wrong.is_some_and(|wrong| wrong.number == shown.number),
            });
        }
        numbered
    }

    /// The command that stops a virtual run at its finding, unless the run is known not to repeat.
    pub(crate) fn stop_command(&self) -> Option<String> {
        let ran = self.run.as_ref()?.plan.virtual_lab.ran.as_ref()?;
        let may_repeat = ran.preempted.is_empty() && ran.repeated != Some(false);
        let replay = self.replay.as_ref()?;
        (may_repeat && self.outcome() == RunOutcome::Violation)
            .then(|| format!("{replay} --stop-at finding"))
    }
}

/// When an operation returned. A client that gave up has seen no return.
fn returned_at(shown: &Shown) -> Option<u64> {
    match shown.outcome {
        Outcome::Unknown => None,
        Outcome::Completed(_) | Outcome::Failed => shown.to,
    }
}

/// Chooses the one operation whose answer is presented as wrong: the one that the headline blames,
/// or else one of the contradiction, and of equals the last to return.
fn find_wrong_answer<'a>(scene: &'a Scene, found: &Counterexample) -> Option<&'a Shown> {
    let explanation = &found.explanation;
    let blamed = explanation
        .accusations
        .iter()
        .find(|accusation| accusation.headline == explanation.headline);
    let answered = scene
        .operations
        .iter()
        .filter(|shown| returned_at(shown).is_some());
    answered.max_by_key(|shown| {
        let is_blamed = blamed.is_some_and(|blamed| blamed.operation == shown.invocation.index);
        // Prefer an operation that returns a value: a slow write may return after the read that
        // contradicts it.
        let returns_no_value = matches!(
            shown.call.f,
            Function::Write | Function::Append | Function::Enqueue
        );
        (is_blamed, shown.marked, !returns_no_value, shown.to)
    })
}
