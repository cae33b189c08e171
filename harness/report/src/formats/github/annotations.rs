//! Annotations: workflow commands, a line each, which GitHub shows beside the change.

use std::collections::BTreeMap;

use crate::decision::outcome::RunOutcome;
use crate::findings::report::Report;

/// Errors of a step that GitHub shows; it only logs the later ones (`_maxCountPerIssueType` in
/// actions/runner, `ExecutionContext.cs`).
const SHOWN: usize = 10;

/// The errors of one step. The last one that GitHub shows sums up all that are left.
#[derive(Debug, Default)]
pub struct Annotations {
    printed: usize,
    held: Vec<Held>,
}

/// An error that is held back, because it must be summed up with others if more errors follow.
#[derive(Debug)]
struct Held {
    seed: u64,
    outcome: &'static str,
    command: String,
}

impl Annotations {
    /// As [`Annotations::push`], of a run that broke off before there was anything to judge.
    pub fn lose(&mut self, seed: u64, error: &str) -> String {
        let command = command(
            "error",
            &format!("Testimony: seed {seed} was not tested"),
            error,
        );
        self.push(seed, RunOutcome::Broken, command)
    }

    /// Takes a run's [`Report::to_annotation`], and returns what to print now. That is empty if the
    /// run passed, or if its annotation may exceed the limit.
    pub fn push(&mut self, seed: u64, outcome: RunOutcome, command: String) -> String {
        if command.is_empty() || self.printed + 1 < SHOWN {
            self.printed += usize::from(!command.is_empty());
            return command;
        }
        self.held.push(Held {
            seed,
            outcome: outcome.name(),
            command,
        });
        String::new()
    }

    /// The annotations still to print after the last run.
    pub fn rest(&mut self) -> String {
        let held = std::mem::take(&mut self.held);
        if let [] | [_] = held.as_slice() {
            return held.into_iter().map(|held| held.command).collect();
        }
        let mut seeds: BTreeMap<&str, Vec<String>> = BTreeMap::new();
        for held in &held {
            seeds
                .entry(held.outcome)
                .or_default()
                .push(held.seed.to_string());
        }
        let line = |(outcome, seeds): (&&str, &Vec<String>)| {
            format!("{outcome}: seeds {}", seeds.join(", "))
        };
        let lines: Vec<String> = seeds.iter().map(line).collect();
        let title = format!("Testimony: {} more runs did not pass", held.len());
        command("error", &title, &lines.join("\n"))
    }
}

impl Report<'_> {
    /// The report as a workflow command for standard output: an error, or nothing for a pass.
    pub fn to_annotation(&self) -> String {
        if self.outcome() == RunOutcome::Pass {
            return String::new();
        }
        let reason = self.harm_and_reason();
        let folder = &self.name;
        let again = &self.command;
        let message = format!("{reason}\nFolder: {folder}\nAgain: {again}");
        command("error", &format!("Testimony: {}", self.title()), &message)
    }
}

/// A warning annotation that belongs to no run.
pub fn warning(message: &str) -> String {
    command("warning", "Testimony", message)
}

pub(super) fn command(name: &str, title: &str, message: &str) -> String {
    format!("::{name} title={}::{}\n", property(title), data(message))
}

/// The value of a workflow command's property.
fn property(text: &str) -> String {
    data(text).replace(':', "%3A").replace(',', "%2C")
}

/// The message of a workflow command.
fn data(text: &str) -> String {
    text.replace('%', "%25")
        .replace('\r', "%0D")
        .replace('\n', "%0A")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_ends_where_it_should() {
        assert_eq!(data("100%\r\n::error::x"), "100%25%0D%0A::error::x");
        assert_eq!(property("a: b, c"), "a%3A b%2C c");
    }

    /// The annotations for `runs` lost runs: those printed at once, and those printed at the end.
    fn annotate(runs: u64) -> (Vec<String>, String) {
        let mut annotations = Annotations::default();
        let at_once = (0..runs).map(|seed| annotations.lose(seed, "no server"));
        (at_once.collect(), annotations.rest())
    }

    #[test]
    fn ten_errors_are_told_one_by_one() {
        let (at_once, rest) = annotate(10);
        assert!(
            at_once[..9]
                .iter()
                .all(|line| line.ends_with("no server\n"))
        );
        assert_eq!(at_once[9], "");
        assert_eq!(
            rest,
            "::error title=Testimony%3A seed 9 was not tested::no server\n"
        );
    }

    #[test]
    fn what_github_would_not_show_is_summed_up_in_the_last_error() {
        let (at_once, rest) = annotate(13);
        assert_eq!(at_once.iter().filter(|line| !line.is_empty()).count(), 9);
        assert_eq!(
            rest,
            "::error title=Testimony%3A 4 more runs did not pass::broken: seeds 9, 10, 11, 12\n"
        );
    }
}
