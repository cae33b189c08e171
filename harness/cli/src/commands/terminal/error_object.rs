//! The object that `--json` prints for a command that could not do its work.

use std::ffi::OsString;
use std::sync::atomic::Ordering;

use serde::Serialize;
use testimony_report::RunOutcome;

use super::{HAS_ANSWERED, objects};
use crate::answer::Answer;

#[derive(Serialize)]
struct ErrorJson<'a> {
    /// Always `broken`.
    outcome: RunOutcome,
    /// 2 if the command line or its input cannot be used, and else 4.
    exit_code: u8,
    /// What went wrong, as stderr has it.
    error: &'a str,
}

/// Prints the object if the command line asks for JSON, and the command has printed none. This
/// looks at the words, because the error may be that they cannot be parsed.
pub(crate) fn print(words: &[OsString], what: &str, error: &str, exit_code: u8) {
    let mut options = words.iter().take_while(|word| *word != "--");
    if !options.any(|word| word == "--json") || HAS_ANSWERED.load(Ordering::Relaxed) {
        return;
    }
    let fields = ErrorJson {
        outcome: RunOutcome::Broken,
        exit_code,
        error: error.trim_end(),
    };
    let answer = Answer::with_own_outcome(fields.outcome, &fields, None);
    objects(vec![answer.about(what.to_owned())]);
}
