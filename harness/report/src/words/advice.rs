//! Advice for broken runs and undecided verdicts.

use std::collections::BTreeSet;

use testimony_checker::{Difficulty, Exhausted, Reason};
use testimony_engine::proof::Unchecked;

use crate::words::phrase;

pub(crate) const AFTER_BROKEN: &str = "Nothing can be concluded about the system from this run. Look at \
    the nodes' output, if the run's folder has any (nodes/), then run it again.";

/// The advice for a run whose only flaw is that it ended early.
pub(crate) const AFTER_INTERRUPTED: &str = "One order of the operations explains every answer until \
    then. The rest of the plan did not run, so this is not a pass.";

/// Names the kinds of faults that a machine could not inject. `None` if there are none.
pub fn left_out(kinds: impl IntoIterator<Item = impl ToString>) -> Option<String> {
    let names: Vec<String> = kinds.into_iter().map(|kind| kind.to_string()).collect();
    if names.is_empty() {
        return None;
    }
    Some(format!(
        "{}, which the machine could not inject; see `testimony doctor`",
        names.join(", ")
    ))
}

/// Names the offered operations that no workload has called. `None` if there are none.
pub fn uncalled(operations: &BTreeSet<String>) -> Option<String> {
    let names = Vec::from_iter(operations.iter().map(String::as_str)).join(", ");
    (!names.is_empty()).then(|| format!("{names}, which the client offers and no workload called"))
}

/// Names the checks that a simulated protocol has not allowed. `None` if there are none.
pub fn not_checked(checks: &BTreeSet<Unchecked>) -> Option<String> {
    let mut names = Vec::new();
    for check in checks {
        names.push(match check {
            Unchecked::Invariants | Unchecked::Logs => "logs and votes",
            Unchecked::Rule(name) => name,
            Unchecked::Replicas => "equal replicas",
            Unchecked::CatchingUp => "catching up",
            Unchecked::Progress => "progress under a lasting fault",
            Unchecked::Voters => "majorities after a change of members (`voters`)",
            Unchecked::Learners => "learners",
            Unchecked::Swaps => "swaps",
        });
    }
    (!names.is_empty()).then(|| format!("{}; see `testimony manual audit`", names.join(", ")))
}

/// Why the verdict is undecided, in sentences.
pub(crate) fn why_undecided(exhausted: &Exhausted) -> String {
    let key = exhausted.key.as_ref();
    let key = key
        .map(|key| format!("for key {}: ", phrase::key_name(key)))
        .unwrap_or_default();
    let others = match exhausted.partitions {
        0 | 1 => String::new(),
        many => format!("; {} are undecided", phrase::counted(many as u64, "key")),
    };
    let why = phrase::sentence(&format!("{key}{}{others}.", exhausted.reason));
    let difficulty = exhausted.difficulty.as_ref().map(what_was_hard);
    difficulty.map_or_else(|| why.clone(), |hard| format!("{why} {hard}"))
}

/// Explains in a sentence why the search was hard.
fn what_was_hard(difficulty: &Difficulty) -> String {
    let open = phrase::counted(difficulty.open.len() as u64, "operation");
    let states = phrase::counted(difficulty.states, "state");
    let unknown = match difficulty.unknown.len() {
        0 => String::new(),
        many => format!(
            ", and {many} of unknown outcome{}",
            events(&difficulty.unknown)
        ),
    };
    format!(
        "Where the search stopped, {open} {} open at once{}{unknown}; the object had {states}.",
        if difficulty.open.len() == 1 {
            "was"
        } else {
            "were"
        },
        events(&difficulty.open)
    )
}

/// The first of some events, in brackets.
fn events(indices: &[u64]) -> String {
    const MOST: usize = 8;
    if indices.is_empty() {
        return String::new();
    }
    let first: Vec<String> = indices.iter().take(MOST).map(u64::to_string).collect();
    let more = if indices.len() > MOST { ", ..." } else { "" };
    let events = phrase::plural(indices.len() as u64, "event");
    format!(" ({events} {}{more})", first.join(", "))
}

/// The advice after an undecided verdict.
pub(crate) fn after_undecided(reason: &Reason) -> &'static str {
    match reason {
        Reason::Steps => {
            "Check it again with a higher --step-limit, if one was given. If that does not help, \
             record fewer concurrent clients or fewer operations of unknown outcome for each key."
        }
        Reason::Bytes => "Check it again with a higher --memory-limit.",
        Reason::Stopped => "Check it again with a higher --time-limit.",
        Reason::NotCovered(_) => {
            "Change the workload so that the checker covers it; the documentation of the model says \
             what is covered."
        }
        Reason::Reading(_) => {
            "Otherwise it is a violation. The file does not say which reading is right."
        }
        Reason::NotUnderstood(_) => {
            "`check --print-reading` writes how the file was read; correct that, and give it to \
             `check --reading FILE`. If no reading fits, convert the file as `testimony manual \
             recording` shows, or judge it with a model of your own (--model-program)."
        }
        Reason::Untested(_) => "A promise passes only if the history shows that it was kept.",
        Reason::NoLevel(_) => "Without a level, only a strictly serializable history passes.",
        Reason::EvidenceFailed(_) => {
            "This is a defect of Testimony or of a model. Please report it and attach the history."
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_difficulty_of_a_search_is_explained() {
        let difficulty = Difficulty {
            open: vec![3, 5, 8],
            unknown: (10..30).collect(),
            states: 77,
        };
        assert_eq!(
            what_was_hard(&difficulty),
            "Where the search stopped, 3 operations were open at once (events 3, 5, 8), and 20 of \
             unknown outcome (events 10, 11, 12, 13, 14, 15, 16, 17, ...); the object had 77 \
             states."
        );
    }
}
