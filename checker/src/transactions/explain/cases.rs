//! Explains a violation that depends on reads which found nothing, with a case for each version
//! that they may have seen.

use testimony_core::compact::transactions::NONE;
use testimony_core::{Level, Transactions};

use super::words::{Account, found_nothing, t, wrote_version};
use crate::transactions::decide::attribution::causes::Causes;

/// The most cases that an explanation lists.
const CASES_MAX: usize = 8;

/// One case of an explanation: a choice of version for each ambiguous read that found nothing.
#[derive(Clone)]
struct CauseCase {
    /// For each read that found nothing, the version that it saw in this case.
    seen: Vec<u32>,
    /// The choices in words.
    premises: Vec<String>,
}

/// Explains a violation that depends on open reads: those that found nothing, and may have seen any
/// of several versions. Each choice of versions is a case, which `tell` explains. The result has
/// the sentences of all cases, and the name and the dependencies of the last.
///
/// `None` if there is no open read, there are too many cases, or `tell` cannot explain one.
pub(super) fn account(
    history: &Transactions,
    level: Level,
    tell: &dyn Fn(&Transactions) -> Option<Account>,
) -> Option<Account> {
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
        seen: vec![NONE; history.absences().len()],
        premises: Vec::new(),
    }];
    for &(read, absence) in &open_reads {
        let reader = t(absence.transaction);
        let key = absence.step.key();
        let possible = causes.of(absence);
        if cases.len() * possible.len() > CASES_MAX {
            return None;
        }

        let said = found_nothing(history, absence.transaction, absence.step);
        sentences.push(if possible.len() < history.causes(absence).count() {
            format!("{said}. Its other causes were overwritten before, or came later.")
        } else {
            format!("{said}.")
        });

        let mut split_cases = Vec::new();
        for case in &cases {
            for &version in &possible {
                let mut case = case.clone();
                case.seen[read] = version;
                case.premises.push(match history.writer(version) {
                    NONE => format!("{reader} saw the key as it was at first"),
                    _ => format!("{reader} saw that {}", wrote_version(history, key, version)),
                });
                split_cases.push(case);
            }
        }
        cases = split_cases;
    }

    // Every case must lead to a contradiction. A single case needs no premises.
    let mut last = None;
    let is_single_case = cases.len() == 1;
    for CauseCase { seen, premises } in cases {
        let mut told = tell(&history.seeing(&seen))?;
        if is_single_case {
            sentences.append(&mut told.sentences);
        } else {
            let premises = premises.join(" and ");
            let reasons = told.sentences.join(" ");
            sentences.push(format!("If {premises}, {}. {reasons}", told.gist));
            told.gist =
                "every way to explain what was found absent leads to a contradiction".into();
        }
        last = Some(told);
    }
    Some(Account { sentences, ..last? })
}
