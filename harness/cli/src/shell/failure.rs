//! What went wrong, and the exit code that says whose fault it was.

pub(crate) mod stored;

use std::fmt;

use anyhow::anyhow;
use testimony_engine::PlanError;

use stored::BrokeOff;

/// An error's line with more bytes than this is cut down to [`END_BYTES`] at each end.
const LINE_MAX: usize = 4_000;
const END_BYTES: usize = 300;

/// An error that ended a command before it reached an outcome.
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
    pub(crate) const USAGE_CODE: u8 = 2;

    /// A failure for arguments or input that cannot be used.
    pub(crate) fn usage(error: impl Into<anyhow::Error>) -> Self {
        Failure::Usage {
            error: error.into(),
            hint: None,
        }
    }

    /// A failure for unusable arguments or input, with a hint on what to do.
    pub(crate) fn usage_with_hint(error: impl Into<anyhow::Error>, hint: Option<&str>) -> Self {
        Failure::Usage {
            error: error.into(),
            hint: hint.map(str::to_owned),
        }
    }

    /// The failure for a netns lab that cannot enter its namespaces.
    pub(crate) fn without_namespaces(error: &std::io::Error) -> Self {
        Failure::Broken(anyhow!(
            "{error}; `testimony doctor` says what would enable the netns lab"
        ))
    }

    /// The details of a run that its lab broke off, in this process or a child. `None` for any
    /// other failure.
    pub(crate) fn broke_off(&self) -> Option<&BrokeOff> {
        let (Failure::Usage { error, .. } | Failure::Broken(error)) = self;
        error.downcast_ref()
    }

    /// The first line of the error, without the quotations and hints that follow it.
    pub(crate) fn in_a_sentence(&self) -> String {
        let (Failure::Usage { error, .. } | Failure::Broken(error)) = self;
        let text = format!("{error:#}");
        let first = text.lines().next().unwrap_or_default();
        shortened(first.trim_end_matches(':'))
    }

    pub(crate) fn exit_code(&self) -> u8 {
        match self {
            Failure::Usage { .. } => Failure::USAGE_CODE,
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

impl From<PlanError> for Failure {
    fn from(error: PlanError) -> Self {
        Failure::usage(error)
    }
}

impl From<std::io::Error> for Failure {
    fn from(error: std::io::Error) -> Self {
        Failure::Broken(error.into())
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Failure::Usage { error, .. } | Failure::Broken(error)) = self;
        let text = format!("{error:#}");
        let lines: Vec<String> = text.split('\n').map(shortened).collect();
        write!(f, "error: {}", lines.join("\n"))?;
        match self {
            Failure::Usage {
                hint: Some(hint), ..
            } => write!(f, "\nhint: {hint}"),
            _ => Ok(()),
        }
    }
}

/// Cuts the middle out of a very long line. A parser's error quotes a whole line of its input,
/// which may fill many screens.
fn shortened(line: &str) -> String {
    if line.len() <= LINE_MAX {
        return line.to_owned();
    }
    let head = line.floor_char_boundary(END_BYTES);
    let tail = line.ceil_char_boundary(line.len() - END_BYTES);
    format!("{} … {}", &line[..head], &line[tail..])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_huge_line_of_an_error_loses_its_middle() {
        let error = anyhow!("line 3\nname = \"{}!\nunclosed", "é".repeat(50_000));
        let text = Failure::usage_with_hint(error, Some("close it")).to_string();
        assert!(text.starts_with("error: line 3\nname = \"é") && text.len() < 1_000);
        assert!(text.ends_with("é!\nunclosed\nhint: close it"));
    }
}
