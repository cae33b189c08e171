//! `[system.workload]` and `[system.check]`.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use testimony_core::Model;

use crate::scenario::access::{ClientProgram, command};
use crate::units::pattern::LinePattern;
use crate::units::span;
use crate::workload::{DeclaredOperation, WorkloadKind};

/// The default exit code of a finding. It is not 1, because a script that dies of a refused
/// connection exits with that, and would accuse a correct system.
const FINDING_CODE: u8 = 10;
const USUAL_TIMEOUT: Duration = Duration::from_secs(60);
const TIMEOUT_MAX: Duration = Duration::from_secs(24 * 3_600);

/// A workload program or a check.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TestProgram {
    #[serde(deserialize_with = "command")]
    command: Vec<String>,
    finding_codes: Option<Vec<u8>>,
    #[serde(default, with = "span::text_option")]
    timeout: Option<Duration>,
}

/// A program that calls the nodes itself, or operations that a client program performs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct OwnWorkload {
    #[serde(deserialize_with = "command", skip_serializing_if = "Vec::is_empty")]
    command: Vec<String>,
    finding_codes: Option<Vec<u8>>,
    #[serde(with = "span::text_option")]
    timeout: Option<Duration>,
    /// Whether the program is started again and again until the last heal.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub repeat: bool,
    /// Each line of the program's output that matches counts as a completed operation.
    pub completed: Option<LinePattern>,
    /// The bundled model of the history that the program records.
    model: Option<String>,
    /// The shell command of the user's own model.
    pub model_program: Option<String>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) operations: BTreeMap<String, DeclaredOperation>,
}

impl TestProgram {
    /// The command with these values in place of its `{var.NAME}`.
    pub fn command_with(&self, variables: &BTreeMap<String, String>) -> Vec<String> {
        ClientProgram::new(self.command.clone()).command_with(variables)
    }

    /// How long the program may run after the last heal.
    pub fn timeout(&self) -> Duration {
        self.timeout.unwrap_or(USUAL_TIMEOUT)
    }

    pub(crate) fn finding_codes(&self) -> &[u8] {
        self.finding_codes.as_deref().unwrap_or(&[FINDING_CODE])
    }

    pub(crate) fn words(&self) -> &[String] {
        &self.command
    }

    pub(crate) fn problem(&self) -> Option<&'static str> {
        if self
            .command
            .last()
            .is_some_and(|word| word.trim().is_empty())
        {
            return Some("`command` is empty, or ends with an empty word");
        }
        if self
            .finding_codes()
            .iter()
            .any(|code| [0, 126, 127].contains(code))
        {
            return Some(
                "0 means success, and 126 and 127 that a program is missing: remove them from \
                 `finding_codes`",
            );
        }
        (self.timeout().is_zero() || self.timeout() > TIMEOUT_MAX)
            .then_some("`timeout` is above zero, and at most a day")
    }
}

impl OwnWorkload {
    /// The program, unless the workload consists of operations.
    pub fn program(&self) -> Option<TestProgram> {
        (!self.command.is_empty()).then(|| TestProgram {
            command: self.command.clone(),
            finding_codes: self.finding_codes.clone(),
            timeout: self.timeout,
        })
    }

    /// The workload of the same model, by whose rules the history is judged. `None` if there is
    /// no history.
    pub fn kind(&self) -> Option<WorkloadKind> {
        let bundled = self.model.as_deref().and_then(Model::from_name);
        let model = self
            .model_program
            .as_ref()
            .map(|_| Model::Own)
            .or(bundled)?;
        WorkloadKind::all().find(|kind| kind.model() == model)
    }

    /// Validates `[system.workload]`, which has either a `command` or `operations`. Returns the
    /// message for the first mistake, or `None` if the table is valid.
    pub(crate) fn problem(&self) -> Option<String> {
        let program = self.program();
        let has_bundled_model = self.kind().is_some_and(|kind| kind != WorkloadKind::Own);

        let problem = if program.is_some() && !self.operations.is_empty() {
            "give `command` or `operations`, not both"
        } else if self.model.is_some() && !has_bundled_model {
            "give either `model`, a bundled model such as kv or set, or `model_program`"
        } else if let Some(program) = program {
            self.problem_of_command(&program)?
        } else if self.operations.is_empty() {
            "give a `command`, or `operations`"
        } else {
            return self.problem_of_operations();
        };
        Some(problem.to_owned())
    }

    /// Validates a workload that runs a `command`.
    fn problem_of_command(&self, program: &TestProgram) -> Option<&'static str> {
        let records_history = self.kind().is_some();
        if records_history && (self.repeat || self.completed.is_some()) {
            return Some(
                "a program that records a history runs once, and its history counts its \
                 operations: remove `repeat` and `completed`",
            );
        }
        program.problem()
    }

    /// Validates a workload that declares `operations`.
    fn problem_of_operations(&self) -> Option<String> {
        if self.model_program.is_none() {
            return Some("`operations` need a `model_program`".to_owned());
        }

        let has_command_keys = self.repeat
            || self.completed.is_some()
            || self.timeout.is_some()
            || self.finding_codes.is_some();
        if has_command_keys {
            return Some(
                "`repeat`, `completed`, `timeout` and `finding_codes` need a `command`".to_owned(),
            );
        }

        for (name, operation) in &self.operations {
            if let Some(problem) = operation.problem(name) {
                return Some(format!("the operation `{name}` {problem}"));
            }
        }
        None
    }
}
