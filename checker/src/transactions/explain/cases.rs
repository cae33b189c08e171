//! Explains a violation that depends on reads which found nothing, with a case for each version
//! that they may have seen.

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

/// Explains a violation that depends on open reads: those that found nothing, and may have seen any
/// of several versions. Each choice of versions is a case, which `explain_case` explains. The
/// result has the sentences of all cases, and the name and the dependencies of the last.
///
/// `None` if there is no open read, there are too many cases, or `explain_case` cannot explain one.
pub(super) fn describe_violation(
    history: &Transactions,
    level: Level,
    explain_case: &dyn Fn(&Transactions) -> Option<ViolationText>,
) -> Option<ViolationText> {
    let open_reads: Vec<_> = history
        .absences()
        .iter()
        .enumerate()
        .filter(|(_, absence)| absence.step.version == NONE)
        .collect();
    if open_reads.is_empty() {
        return None;
    }

    // Each open read splits every case so far, by the versions that it may have seen.
    let causes = Causes::at(history, level);
    let mut sentences = Vec::new();
    let mut cases = vec![CauseCase {
        chosen_versions: vec![NONE; history.absences().len()],
        premises: Vec::new(),
    }];
    for &(read, absence) in &open_reads {
        let reader = transaction_name(absence.transaction);
        let key = absence.step.key();
        let possible_versions = causes.of(absence);
        if cases.len() * possible_versions.len() > CASES_MAX {
            return None;
        }

        let read_text = describe_empty_read(history, absence.transaction, absence.step);
        sentences.push(
            if possible_versions.len() < history.causes(absence).count() {
                format!("{read_text}. Its other causes were overwritten before, or came later.")
            } else {
                format!("{read_text}.")
            },
        );

        let mut split_cases = Vec::new();
        for case in &cases {
            for &version in &possible_versions {
                let mut case = case.clone();
                case.chosen_versions[read] = version;
                case.premises.push(match history.writer(version) {
                    NONE => format!("{reader} saw the key as it was at first"),
                    _ => format!(
                        "{reader} saw that {}",
                        describe_write_of(history, key, version)
                    ),
                });
                split_cases.push(case);
            }
        }
        cases = split_cases;
    }

    // Every case must lead to a contradiction. A single case needs no premises.
    let mut last = None;
    let is_single_case = cases.len() == 1;
    for CauseCase {
        chosen_versions,
        premises,
    } in cases
    {
        let mut explanation = explain_case(&history.seeing(&chosen_versions))?;
        if is_single_case {
            sentences.append(&mut explanation.sentences);
        } else {
            let premises = premises.join(" and ");
            let reasons = explanation.sentences.join(" ");
            sentences.push(format!("If {premises}, {}. {reasons}", explanation.summary));
            explanation.summary =
                "every way to explain what was found absent leads to a contradiction".into();
        }
        last = Some(explanation);
    }
    Some(ViolationText { sentences, ..last? })
}
