//! Judges the invariants that users state themselves: in assertions, and by exit codes.

mod assertions;

use super::exits::Exit;
use super::output::{shortened, without_numbers};
use super::record::{Finding, FindingKind};
use crate::proof::Excuse;
use crate::scenario::own_test::TestProgram;
use crate::units::nanos::Nanos;

pub use assertions::{Assertions, is_banner};

/// How many letters of a line of evidence are shown. The run's folder has all of them.
const EVIDENCE_MAX: usize = 500;

/// The cause of a program's finding: its exit, and the first two words of its last line. These tell
/// failures apart, so that shrinking keeps to one. The rest of the line often lists values.
fn cause(exit: Exit, last_lines: &[String]) -> String {
    let line = without_numbers(&shortened(
        last_lines.last().map_or("", String::as_str),
        EVIDENCE_MAX,
    ));
    let words = line
        .split(|letter: char| !letter.is_alphabetic())
        .filter(|word| !word.is_empty());
    words
        .take(2)
        .fold(exit.to_string(), |cause, word| cause + " " + word)
}

/// The finding for a workload program or a check that has ended, unless it has succeeded.
pub fn of_exit(
    kind: FindingKind,
    program: &TestProgram,
    time: Nanos,
    exit: Exit,
    last_lines: &[String],
) -> Option<Finding> {
    if exit.code == Some(0) {
        return None;
    }

    let mut finding = classify_failure(kind, program, time, exit, last_lines);
    finding.lines = last_lines
        .iter()
        .map(|line| shortened(line, EVIDENCE_MAX))
        .collect();
    Some(finding)
}

/// Decides what a test program's failure means. Only the exit codes that stand for a finding accuse
/// the system. With any other, the program itself may be at fault.
fn classify_failure(
    kind: FindingKind,
    program: &TestProgram,
    time: Nanos,
    exit: Exit,
    last_lines: &[String],
) -> Finding {
    let name = kind.name();
    if has_finding_code(program, exit) {
        let text = format!("The {name} program reported a finding with {exit}.");
        Finding::new(kind, time, Vec::new(), text).because(&cause(exit, last_lines))
    } else if exit.is_of_unstarted_program() {
        let text = format!(
            "The {name} program could not be started: correct `command` in [system.{name}]."
        );
        Finding::untested(kind, time, text)
    } else {
        let text = format!("The {name} program ended with {exit}.");
        Finding::new(kind, time, Vec::new(), text)
            .because(&cause(exit, last_lines))
            .with_excuse(Excuse::UnlistedExit)
    }
}

/// Whether the program exited with one of the codes by which it reports a finding.
fn has_finding_code(program: &TestProgram, exit: Exit) -> bool {
    program
        .finding_codes()
        .iter()
        .any(|code| exit.code == Some(i32::from(*code)))
}
