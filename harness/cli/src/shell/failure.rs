//! What went wrong, and the exit code that says whose fault it was.

use std::fmt;

use anyhow::anyhow;
use testimony_engine::PlanError;

/// How a command ended when it did not end with an outcome.
#[derive(Debug)]
pub(crate) enum Failure {
    /// The call or its input cannot be used: exit 2.
    Usage {
        error: anyhow::Error,
        hint: Option<String>,
    },
    /// The harness itself failed: exit 4.
    Broken(anyhow::Error),
}

impl Failure {
    /// The input cannot be used.
    pub(crate) fn usage(error: impl Into<anyhow::Error>) -> Self {
        Failure::Usage {
            error: error.into(),
            hint: None,
        }
    }

    /// The input cannot be used, and this is what to do.
    pub(crate) fn usage_with_hint(error: impl Into<anyhow::Error>, hint: Option<&str>) -> Self {
        Failure::Usage {
            error: error.into(),
            hint: hint.map(str::to_owned),
        }
    }

    pub(crate) fn exit_code(&self) -> u8 {
        match self {
            Failure::Usage { .. } => 2,
            Failure::Broken(_) => 4,
        }
    }
}

/// The error, with the line of the scenario that it is about, if it is about one.
pub(crate) fn placed(error: PlanError, name: &str, scenario: &str) -> anyhow::Error {
    match error.line_in(scenario) {
        Some(line) => anyhow!(error).context(format!("{name}, line {line}")),
        None => error.into(),
    }
}

impl From<std::io::Error> for Failure {
    fn from(error: std::io::Error) -> Self {
        Failure::Broken(error.into())
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Failure::Usage {
                error,
                hint: Some(hint),
            } => write!(f, "error: {error:#}\nhint: {hint}"),
            Failure::Usage { error, hint: None } | Failure::Broken(error) => {
                write!(f, "error: {error:#}")
            }
        }
    }
}
