//! Judges a history of transactions against the isolation levels.

use std::collections::HashSet;

use testimony_checker::transactions::{Survey, check, check_recording};
use testimony_checker::{Budget, Exhausted, Judgement, Reason};
use testimony_history::compact::NEVER;
use testimony_history::{Recording, Transactions, Value};

use super::Check;
use crate::files::history_file::{Database, HistoryFile};
use crate::files::reading::Beginning;
use crate::judge::judged::Judged;
use crate::shell::limits::Limits;
use crate::shell::stopwatch::Stopwatch;

pub(super) struct Isolation;

impl Check for Isolation {
    /// Afterwards the header names the level that the verdict is about.
    fn judge(&self, file: &mut HistoryFile, limits: &Limits) -> Judged {
        let database = file.database.as_mut();
        let database = database.expect("a file of the model txn has its transactions");
        let judged = from_beginning(database, file.beginning, limits);
        if let Some(levels) = &judged.detail.levels {
            levels
                .asked
                .inspect(|&it| file.recording.header.set_level(it));
            let all = levels.contradictions.iter();
            if !levels.contradictions.is_empty() {
                file.recall(all.flat_map(|it| it.evidence.operations.operations()));
            }
        }
        judged
    }

    fn recheck(&self, written: &Recording, budget: &Budget) -> Result<Option<Judgement>, String> {
        check_recording(written, budget).map(Some)
    }
}

fn survey(database: &Database, limits: &Limits) -> Judged {
    let (history, question) = (&database.transactions, &database.question);
    let (watch, (budget, _deadline)) = (Stopwatch::start(), limits.start());
    if limits.verdict_only {
        return Judged::new(check(history, question, &budget), watch.seconds());
    }
    let (survey, seconds) = (Survey::of(history, question, &budget), watch.seconds());
    let (judgement, levels) = survey.conclude(&budget);
    let mut judged = Judged::new(judgement, seconds);
    judged.detail.levels = Some(levels);
    judged
}

/// Judges the transactions, allowing for what the keys may have held at first.
fn from_beginning(database: &mut Database, beginning: Beginning, limits: &Limits) -> Judged {
    if beginning == Beginning::Any {
        database.transactions.assume_first_values();
    }
    let judged = survey(database, limits);
    let mut anomalies = judged.detail.levels.iter().flat_map(|it| &it.anomalies);
    if beginning == Beginning::Unstated && anomalies.any(|it| it == "garbage-read") {
        return with_first_values(database, limits).unwrap_or(judged);
    }
    judged
}

/// The judgement if registers started as the unwritten values that were read; `None` if there are
/// none. Lists are left alone, since tests that seed them are rare.
fn with_first_values(database: &mut Database, limits: &Limits) -> Option<Judged> {
    let mut seeded = database.transactions.clone();
    let first_values = seeded.assume_first_values();
    let lists = (0..seeded.keys().len()).filter(|&key| seeded.keys()[key].is_list);
    let lists: HashSet<_> = lists.map(|key| seeded.name(key)).collect();
    if first_values.iter().any(|it| lists.contains(&it.0)) {
        return None;
    }
    let (key, value) = read_before_written(&database.transactions, &first_values)?;
    database.transactions = seeded;
    let mut judged = survey(database, limits);
    if judged.judgement.verdict.counterexample().is_none() {
        judged.withdraw(Exhausted::because(Reason::Reading(format!(
            "no violation was found if each key started with a value of its own, as key {key} with \
             {value}: `--initial unknown` (if they started empty: `--initial null`)"
        ))));
    }
    Some(judged)
}

/// A first value that is read before any write of its key has returned. Values that turn up only
/// after their keys were overwritten are no plausible seeds.
fn read_before_written<'a>(
    history: &Transactions,
    first_values: &'a [(Value, Value)],
) -> Option<&'a (Value, Value)> {
    let seeds: HashSet<&(Value, Value)> = first_values.iter().collect();
    let mut written = vec![NEVER; history.keys().len()];
    for number in history.numbers().filter(|&it| history.fate(it).happened()) {
        let span = &history.spans()[number as usize];
        for &step in history.steps(number) {
            if !step.reads() {
                written[step.key()] = written[step.key()].min(span.returned);
            } else if span.called < written[step.key()] {
                let read = history.micro(step);
                if let Some(seed) = seeds.get(&(read.key, read.value)) {
                    return Some(seed);
                }
            }
        }
    }
    None
}
