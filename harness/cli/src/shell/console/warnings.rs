//! The list of warnings that stderr, `--json` and the files of results share.

use std::fmt;
use std::sync::{Mutex, MutexGuard, PoisonError};

use serde::{Deserialize, Serialize};

use crate::shell::program;

/// Any thread may warn, also a lab's through `tracing`. So the list belongs to the process, as
/// stderr does.
static PRINTED: Mutex<WarningList> = Mutex::new(WarningList(Vec::new()));

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Warning {
    /// The history that the warning is about. A report leaves it out, since it has only one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) history: Option<String>,
    pub(super) sentence: String,
}

/// Warnings in the order in which they arose, each of them once.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct WarningList(Vec<Warning>);

impl Warning {
    pub(crate) fn new(sentence: String) -> Self {
        Warning {
            history: None,
            sentence,
        }
    }

    fn repeats(&self, known: &Warning) -> bool {
        self.sentence == known.sentence
            && (known.history.is_none() || known.history == self.history)
    }
}

impl fmt::Display for Warning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.history {
            Some(name) => write!(f, "{name}: {}", self.sentence),
            None => f.write_str(&self.sentence),
        }
    }
}

impl WarningList {
    pub(crate) fn add(&mut self, warning: Warning) {
        if !self.iter().any(|known| warning.repeats(known)) {
            self.0.push(warning);
        }
    }

    pub(crate) fn add_all(&mut self, other: &WarningList) {
        for warning in other.iter() {
            self.add(warning.clone());
        }
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Warning> {
        self.0.iter()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn to_sentences(&self) -> Vec<String> {
        self.iter().map(Warning::to_string).collect()
    }
}

/// Keeps a warning that the caller prints. A user's Rust tests keep none, since they share a
/// process and would get each other's.
pub(crate) fn keep(warning: Warning) {
    if program::is_running() {
        lock().add(warning);
    }
}

/// The warnings that were printed, and that no answer has taken yet.
pub(crate) fn printed() -> WarningList {
    lock().clone()
}

/// Takes the printed warnings for one answer, so that the command's next answer lacks them.
pub(crate) fn take_printed() -> WarningList {
    std::mem::take(&mut lock())
}

fn lock() -> MutexGuard<'static, WarningList> {
    PRINTED.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_repeat_has_the_whole_sentence_and_no_other_history() {
        let mut list = WarningList::default();
        for (history, sentence) in [
            (None, "a line is torn"),
            (Some("a.edn"), "a line is torn"),
            (None, "in a log, a line is torn"),
            (Some("a.edn"), "it is empty"),
            (Some("b.edn"), "it is empty"),
        ] {
            list.add(Warning {
                history: history.map(str::to_owned),
                sentence: sentence.to_owned(),
            });
        }
        let expected = [
            "a line is torn",
            "in a log, a line is torn",
            "a.edn: it is empty",
            "b.edn: it is empty",
        ];
        assert_eq!(list.to_sentences(), expected);
    }
}
