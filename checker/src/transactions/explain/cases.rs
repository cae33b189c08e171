//! Tells a violation that rests on open reads, with a case for each of their causes.

use testimony_history::compact::transactions::NONE;
use testimony_history::{Level, Transactions};

use super::words::{Account, found_nothing, t, wrote_version};
use crate::transactions::decide::attribution::causes::Causes;

/// More cases would help no reader.
const CASES_MAX: usize = 8;

/// The account of the last case, with the sentences of all. `tell` tells a history without open
/// reads.
pub(super) fn account(
    history: &Transactions,
    level: Level,
    tell: &dyn Fn(&Transactions) -> Option<Account>,
) -> Option<Account> {
    let absences = history.absences().iter().enumerate();
    let open: Vec<_> = absences.filter(|it| it.1.step.version == NONE).collect();
    let causes = Causes::at(history, level);
    let mut sentences = Vec::new();
    let mut cases = vec![(vec![NONE; history.absences().len()], Vec::new())];
    for &(read, absence) in &open {
        let (reader, key) = (t(absence.transaction), absence.step.key());
        let possible = causes.of(absence);
        if cases.len() * possible.len() > CASES_MAX {
            return None;
        }
        let said = found_nothing(history, absence.transaction, absence.step);
        sentences.push(match possible.len() < history.causes(absence).count() {
            true => format!("{said}. Its other causes were overwritten before, or came later."),
            false => format!("{said}."),
        });
        let with = |(mut seen, mut premises): (Vec<u32>, Vec<String>), version: u32| {
            seen[read] = version;
            premises.push(match history.writer(version) {
                NONE => format!("{reader} saw the key as it was at first"),
                _ => format!("{reader} saw that {}", wrote_version(history, key, version)),
            });
            (seen, premises)
        };
        let longer =
            |case: &(_, _)| Vec::from_iter(possible.iter().map(|&it| with(case.clone(), it)));
        cases = cases.iter().flat_map(longer).collect();
    }
    let (mut last, is_one) = (None, cases.len() == 1);
    for (seen, premises) in cases.into_iter().filter(|_| !open.is_empty()) {
        let mut told = tell(&history.seeing(&seen))?;
        if is_one {
            sentences.append(&mut told.sentences);
        } else {
            let (premises, reasons) = (premises.join(" and "), told.sentences.join(" "));
            sentences.push(format!("If {premises}, {}. {reasons}", told.gist));
            told.gist =
                "every way to explain what was found absent leads to a contradiction".into();
        }
        last = Some(told);
    }
    Some(Account { sentences, ..last? })
}
