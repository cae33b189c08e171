//! Tries the alternatives to a reading, first one by one and then together.
//!
//! Two doubts at once may excuse what neither does alone, and one alternative may bring up another:
//! only when the answers are found can they turn out to be wrapped. So each reading that is tried
//! is extended by the doubts that it leaves.

use std::collections::{HashSet, VecDeque};

use testimony_checker::Standing;
use testimony_checker::examination::{self, Examination, examine};
use testimony_history::account::{Concern, Doubt};
use testimony_history::compact::{Action, Fate, ValueId};
use testimony_history::{Clause, Contents, Entry, Meaning, Part, Reading, Value};

use super::readings::{Rereading, in_words, offered};
use crate::files::history_file::HistoryFile;
use crate::judge::judged::Judged;
use crate::shell::stopwatch::Stopwatch;

/// So many combinations of several alternatives are tried.
const BUDGET: usize = 64;
/// So many fields may come to form a key, one after the other.
const KEY_FIELDS_MAX: usize = 3;

/// Doubts that change a verdict together, or that are too many to be tried.
pub(super) struct Changed {
    pub(super) doubts: Vec<Doubt>,
    /// What to tell a person.
    pub(super) why: String,
}

/// Tries every plausible reading. If the verdict stands and some reading has fewer than `least`
/// contradictions, returns the entries of the one that has the fewest.
pub(super) fn search(trial: &Rereading<'_>, mut least: u64) -> Result<Option<Vec<Entry>>, Changed> {
    let open = |file: &HistoryFile| -> Vec<Doubt> {
        let doubts = file.account.doubts.iter();
        let doubts = doubts.filter(|it| matches!(it.concern, Concern::Pass | Concern::Violation));
        doubts.filter(|it| trial.is_open(it)).cloned().collect()
    };
    let mut queue: VecDeque<Vec<Doubt>> = open(trial.file).into_iter().map(|it| vec![it]).collect();
    let (mut seen, mut combined, mut closest) = (HashSet::new(), 0, None);
    let mut watch = Stopwatch::start();
    while let Some(doubts) = queue.pop_front() {
        let entries: Reading = doubts.iter().map(|it| it.otherwise.clone()).collect();
        if !seen.insert(signature(&entries)) {
            continue;
        }
        if doubts.len() == 1 {
            watch = Stopwatch::start();
        } else if combined == BUDGET || watch.seconds() > trial.limits.time().as_secs_f64() {
            return Err(too_many(open(trial.file), combined));
        } else {
            combined += 1;
        }
        let Some(mut other) = trial.reread(|it| it.entries.extend_from_slice(entries.entries()))
        else {
            continue;
        };
        let count = (least > 1).then(|| contradictions(&other));
        match trial.standing_of(&mut other) {
            Some(standing) if standing != trial.standing => {
                return Err(changed(trial, doubts, standing));
            }
            Some(_) => {}
            None => continue,
        }
        if let Some(fewer) = count.filter(|it| *it < least) {
            (least, closest) = (fewer, Some(entries.entries().to_vec()));
        }
        queue.extend(extensions(&doubts, open(&other)));
    }
    Ok(closest)
}

/// What tells a reading from others, in whatever order it has its entries and its key.
fn signature(reading: &Reading) -> Vec<String> {
    let lines = reading.entries().iter().flat_map(|entry| match entry {
        Entry::Fields(Part::Key, names, _) => names.iter().map(|it| format!("key {it}")).collect(),
        entry => vec![entry.to_string()],
    });
    let mut lines: Vec<String> = lines.collect();
    lines.sort();
    lines
}

/// The readings that add to these doubts. Alternatives that only ever move a verdict one way are
/// added all at once: if it stands under all of them, it stands under any of them.
fn extensions(chosen: &[Doubt], left: Vec<Doubt>) -> Vec<Vec<Doubt>> {
    let (one_way, others): (Vec<Doubt>, Vec<Doubt>) = left.into_iter().partition(is_one_way);
    let mut all = chosen.to_vec();
    for doubt in one_way {
        if fits(&all, &doubt) {
            all.push(doubt);
        }
    }
    let all = Some(all).filter(|it| it.len() > chosen.len());
    let waits_for_all = all.is_some() && chosen.iter().any(is_one_way);
    let others = others
        .into_iter()
        .filter(|it| !waits_for_all && fits(chosen, it));
    others
        .map(|it| [chosen, &[it]].concat())
        .chain(all)
        .collect()
}

fn is_one_way(doubt: &Doubt) -> bool {
    use Meaning::{Absent, Failed, Refused, Unknown};
    matches!(
        (doubt.concern, &doubt.otherwise),
        (
            Concern::Violation,
            Entry::Outcome(_, Unknown) | Entry::Updates(Clause::Expiry, _)
        ) | (Concern::Pass, Entry::Outcome(_, Absent | Failed | Refused))
    )
}

/// Whether an alternative can hold beside others.
fn fits(chosen: &[Doubt], doubt: &Doubt) -> bool {
    // Only one value of a flag marks trouble.
    let flag = |word: &str| {
        let (field, value) = word.rsplit_once('=')?;
        matches!(value, "true" | "false" | "0" | "1").then(|| field.to_owned())
    };
    chosen
        .iter()
        .all(|other| match (&other.otherwise, &doubt.otherwise) {
            (Entry::Fields(Part::Key, some, _), Entry::Fields(Part::Key, more, _)) => {
                (some.len() + 1..=KEY_FIELDS_MAX).contains(&more.len())
            }
            (Entry::Outcome(one, _), Entry::Outcome(two, _))
                if flag(one).is_some() && flag(one) == flag(two) =>
            {
                false
            }
            (one, two) => !Reading::from_iter([one.clone()]).settles(two),
        })
}

fn changed(trial: &Rereading<'_>, doubts: Vec<Doubt>, other: Standing) -> Changed {
    let why = match &doubts[..] {
        [one] => trial.changes(one, other),
        several => {
            let questions = several
                .iter()
                .map(|it| format!("line {}: {}", it.line, it.question));
            let entries: Reading = several.iter().map(|it| it.otherwise.clone()).collect();
            let entries: Vec<String> = entries.entries().iter().map(offered).collect();
            format!(
                "{}. As it was read, {}; with {} together, {}",
                questions.collect::<Vec<_>>().join("; "),
                in_words(trial.standing),
                entries.join(" and "),
                in_words(other)
            )
        }
    };
    Changed { doubts, why }
}

fn too_many(doubts: Vec<Doubt>, tried: usize) -> Changed {
    let first = doubts
        .first()
        .map(|it| format!(", such as on line {}: {}", it.line, it.question));
    let why = format!(
        "the file leaves {} doubts{}. None changes the verdict alone, but only {tried} of their \
         combinations could be tried. A reading has to settle some of them",
        doubts.len(),
        first.unwrap_or_default()
    );
    Changed { doubts, why }
}

/// How many answers of a violation are wrong; 0 for another verdict.
pub(super) fn contradictions_of(judged: &Judged, file: &HistoryFile) -> u64 {
    let has_doubts = file
        .account
        .doubts
        .iter()
        .any(|it| it.concern == Concern::Violation);
    match &judged.detail.examination {
        _ if !has_doubts || judged.judgement.verdict.counterexample().is_none() => 0,
        Some(Ok(examination)) => wrong_answers(examination),
        _ => contradictions(file),
    }
}

/// How many answers are stale, or have a value that nothing made.
pub(super) fn contradictions(file: &HistoryFile) -> u64 {
    if file.model().contents() == Contents::Holder {
        return double_grants(file);
    }
    let examined = examination::covers(file.model(), file.history.len())
        .and_then(|()| examine(file.model(), file.initial.as_ref(), &file.history.expand()));
    if let Ok(examination) = examined {
        return wrong_answers(&examination);
    }
    let rows = file.history.rows();
    let written = rows
        .iter()
        .flat_map(|it| [(it.key, it.argument), (it.key, it.replacement)]);
    let written: HashSet<(ValueId, ValueId)> = written.collect();
    let reads = rows.iter().filter(|it| {
        matches!(it.action, Action::Read | Action::Dequeue) && it.fate == Fate::Completed
    });
    reads
        .filter(|it| it.answer != ValueId::NULL && !written.contains(&(it.key, it.answer)))
        .count() as u64
}

pub(super) fn wrong_answers(examination: &Examination) -> u64 {
    examination.answers.unexplained + examination.staleness.reads.len() as u64
}

/// How often a lock is granted twice without a release between, in the order of calls.
fn double_grants(file: &HistoryFile) -> u64 {
    let refused = file.history.values().find(&Value::Bool(false));
    let (mut held, mut count) = (HashSet::new(), 0);
    for row in file.history.rows() {
        if row.action == Action::Release {
            held.remove(&row.key);
        } else if row.action == Action::Acquire
            && row.fate == Fate::Completed
            && Some(row.answer) != refused
        {
            count += u64::from(!held.insert(row.key));
        }
    }
    count
}
