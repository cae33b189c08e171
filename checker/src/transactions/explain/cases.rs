//! Explains a violation that depends on reads which found nothing, with a case for each version
//! that they may have seen.

use testimony_core::compact::absences::Absence;
use testimony_core::compact::transactions::NONE;
use testimony_core::{Level, Transactions};

use super::words::{ViolationText, describe_empty_read, describe_write_of, transaction_name};
use crate::transactions::decide::attribution::causes::Causes;

/// The most cases that an explanation lists.
const CASES_MAX: usize = 8;

/// One case of an explanation: a choice of version for each ambiguous read that found nothing.
#[derive(Clone)]
struct CauseCase {
    /// For each read that found nothing, the version that it saw in this case.
    chosen_versions: Vec<u32>,
    /// The choices in words.
    premises: Vec<String>,
}

impl CauseCase {
    /// The case in which no version has been chosen yet.
    fn without_assumptions(history: &Transactions) -> Self {
        CauseCase {
            chosen_versions: vec![NONE; history.absences().len()],
            premises: Vec::new(),
        }
    }
}

/// Explains an isolation violation by case analysis: "If T3 saw this delete, ... If it saw that
/// one, ...". This is needed when a read found nothing, and several writes may be the reason.
///
/// Returns `None` if there is no such read, there are too many cases, or `explain_case` fails.
pub(super) fn describe_violation(
    history: &Transactions,
    level: Level,
    explain_case: &dyn Fn(&Transactions) -> Option<ViolationText>,
) -> Option<ViolationText> {
    let empty_reads = history.absences();
    if !empty_reads.iter().any(is_ambiguous) {
        return None;
    }

    // List every combination of versions that the ambiguous reads may have seen.
    let causes = Causes::at(history, level);
    let mut introduction = Vec::new();
    let mut cases = vec![CauseCase::without_assumptions(history)];
    for (read_index, read) in empty_reads.iter().enumerate() {
        if !is_ambiguous(read) {
            continue;
        }
        let possible_versions = causes.of(read);

        // The cases multiply, so give up before there are too many for a person to read.
        if cases.len() * possible_versions.len() > CASES_MAX {
            return None;
        }
        introduction.push(describe_ambiguous_read(history, read, &possible_versions));
        cases = split_cases(history, &cases, read_index, &possible_versions);
    }

    // The violation is proved only if every case leads to a contradiction.
    refute_all_cases(history, &cases, introduction, explain_case)
}

/// Whether it is unknown which version a read that found nothing saw.
fn is_ambiguous(read: &Absence) -> bool {
    read.step.version == NONE
}

/// Says that `read` found nothing, and why it can have seen only the `possible_versions`.
fn describe_ambiguous_read(
    history: &Transactions,
    read: &Absence,
    possible_versions: &[u32],
) -> String {
    let read_text = describe_empty_read(history, read.transaction, read.step);
    if possible_versions.len() < history.causes(read).count() {
        format!("{read_text}. Its other causes were overwritten before, or came later.")
    } else {
        format!("{read_text}.")
    }
}

/// Splits each case into one for every version that the read at `read_index` may have seen.
fn split_cases(
    history: &Transactions,
    cases: &[CauseCase],
    read_index: usize,
    possible_versions: &[u32],
) -> Vec<CauseCase> {
    let read = &history.absences()[read_index];
    let mut subcases = Vec::new();
    for case in cases {
        for &version in possible_versions {
            let mut subcase = case.clone();
            subcase.chosen_versions[read_index] = version;
            subcase
                .premises
                .push(describe_premise(history, read, version));
            subcases.push(subcase);
        }
    }
    subcases
}

/// Says that `read` saw `version`.
fn describe_premise(history: &Transactions, read: &Absence, version: u32) -> String {
    let reader = transaction_name(read.transaction);
    if history.writer(version) == NONE {
        return format!("{reader} saw the key as it was at first");
    }
    let write = describe_write_of(history, read.step.key(), version);
    format!("{reader} saw that {write}")
}

/// Continues `sentences` with the contradiction of each case. The result has the name and the
/// dependencies of the last case. `None` if a case cannot be explained.
fn refute_all_cases(
    history: &Transactions,
    cases: &[CauseCase],
    mut sentences: Vec<String>,
    explain_case: &dyn Fn(&Transactions) -> Option<ViolationText>,
) -> Option<ViolationText> {
    let mut last = None;
    for case in cases {
        let mut explanation = explain_case(&history.seeing(&case.chosen_versions))?;
        if cases.len() == 1 {
            // A single case needs no premises.
            sentences.append(&mut explanation.sentences);
        } else {
            let premises = case.premises.join(" and ");
            let reasons = explanation.sentences.join(" ");
            sentences.push(format!("If {premises}, {}. {reasons}", explanation.summary));
            explanation.summary =
                "every way to explain what was found absent leads to a contradiction".into();
        }
        last = Some(explanation);
    }
    Some(ViolationText { sentences, ..last? })
}
