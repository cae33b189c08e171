//! Passes a failure from a child process of this program to its parent, through a file.

use std::path::{Path, PathBuf};
use std::{fmt, fs, io};

use anyhow::anyhow;
use serde::{Deserialize, Serialize};
use testimony_engine::NodeName;

use super::Failure;

/// The name of the file in which a child process leaves its failure.
pub(crate) const FILE: &str = "failure.json";

/// What is known of a run that its lab broke off. It is the outermost context of that error.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct BrokeOff {
    /// The run's folder. `None` if it is removed before the user sees the error.
    pub(crate) folder: Option<PathBuf>,
    /// Whether the system did not store a value of the plan's `value_size`.
    pub(crate) refuses_value_size: bool,
    /// The system calls that the lab had refused.
    #[serde(default)]
    pub(crate) refused_calls: Vec<String>,
    /// Whether the run was interrupted before its first call.
    pub(crate) was_interrupted: bool,
    /// The node that ended before the first call.
    pub(crate) died_at_start: Option<NodeName>,
}

impl fmt::Display for BrokeOff {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.folder {
            Some(folder) => write!(f, "the run in {} broke off", folder.display()),
            None => f.write_str("the run broke off"),
        }
    }
}

/// A serializable [`Failure`]. Its message can be edited without losing its kind or its typed
/// reason.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct StoredFailure {
    is_usage: bool,
    pub(crate) broke_off: Option<BrokeOff>,
    /// The error's message, without the context that `broke_off` adds.
    pub(crate) why: String,
    pub(crate) hint: Option<String>,
}

impl StoredFailure {
    /// A failure of the harness.
    pub(crate) fn broken(why: String) -> Self {
        StoredFailure {
            why,
            ..StoredFailure::default()
        }
    }

    pub(crate) fn of(failure: &Failure) -> Self {
        let (error, hint) = match failure {
            Failure::Usage { error, hint } => (error, hint.clone()),
            Failure::Broken(error) => (error, None),
        };
        let broke_off = failure.broke_off().cloned();
        let causes = error.chain().skip(usize::from(broke_off.is_some()));
        StoredFailure {
            is_usage: matches!(failure, Failure::Usage { .. }),
            why: Vec::from_iter(causes.map(ToString::to_string)).join(": "),
            broke_off,
            hint,
        }
    }

    pub(crate) fn write(&self, path: &Path) -> io::Result<()> {
        fs::write(path, serde_json::to_vec(self)?)
    }

    /// Reads and removes a child process's failure file. `None` if the child left none.
    pub(crate) fn take(path: &Path) -> Option<Self> {
        let bytes = fs::read(path).ok()?;
        // Failing to remove the file does no harm.
        let _ = fs::remove_file(path);
        serde_json::from_slice(&bytes).ok()
    }
}

/// Prints the error, followed by its hint if it has one.
impl fmt::Display for StoredFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(broke_off) = &self.broke_off {
            write!(f, "{broke_off}: ")?;
        }
        f.write_str(&self.why)?;
        match &self.hint {
            Some(hint) => write!(f, "\nhint: {hint}"),
            None => Ok(()),
        }
    }
}

impl From<StoredFailure> for Failure {
    fn from(stored: StoredFailure) -> Self {
        let mut error = anyhow!(stored.why);
        if let Some(broke_off) = stored.broke_off {
            error = error.context(broke_off);
        }
        if stored.is_usage {
            Failure::usage_with_hint(error, stored.hint.as_deref())
        } else {
            Failure::Broken(error)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failure_keeps_its_words_its_exit_code_and_its_reason_in_a_file() {
        let broke_off = BrokeOff {
            refused_calls: vec!["io_setup".to_owned()],
            folder: Some("runs/a".into()),
            refuses_value_size: true,
            was_interrupted: false,
            died_at_start: Some("n2".into()),
        };
        let error = anyhow!("no room\nerror: none at all").context("n2 ended");
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join(FILE);
        for sent in [
            Failure::Broken(error.context(broke_off)),
            Failure::usage_with_hint(anyhow!("no such seed"), Some("give another")),
        ] {
            StoredFailure::of(&sent).write(&path).unwrap();
            let received = Failure::from(StoredFailure::take(&path).unwrap());
            assert_eq!(received.to_string(), sent.to_string());
            assert_eq!(received.exit_code(), sent.exit_code());
            assert_eq!(received.broke_off(), sent.broke_off());
        }
        assert_eq!(StoredFailure::take(&path), None);
    }
}
