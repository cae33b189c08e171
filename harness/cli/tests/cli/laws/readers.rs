//! The laws of reading. Each row meets one reader and one option, and the next seed others.

use std::cell::Cell;

use testimony_history::{Model, Promise};

use super::clients::STEP;
use super::history::{Operation, clock};
use super::spelling::{READERS, Reader, Spelling};
use super::trial::{Judged, NAMES, Row, Trial};
use super::{
    ALONE, Extent, PASS, UNDECIDED, VIOLATION, holds_for_every_row, require, require_same_verdict,
    right_and_wrong,
};
use crate::program::file;

pub(super) const REFUSED: i32 = 2;

/// A row with its reader and its options.
struct Reading<'a> {
    trial: &'a Trial<'a>,
    reader: Reader,
    options: Vec<&'static str>,
}

impl<'a> Reading<'a> {
    fn of(trial: &'a Trial<'a>) -> Self {
        let row = trial.row;
        let number = Row::all()
            .iter()
            .position(|other| other.header() == row.header());
        let turn = number.expect("a row") + usize::try_from(trial.seed).expect("a small seed");
        let mut reader = READERS[turn % READERS.len()];
        if reader == Reader::Log && !fits_log(row) {
            reader = Reader::Records;
        }
        let options = match trial.chance(&row.header()).index(3) {
            0 if reader != Reader::Log => vec!["--clock-error", "7ns"],
            1 => vec!["--initial", "null"],
            _ => Vec::new(),
        };
        Reading {
            trial,
            reader,
            options,
        }
    }

    fn judge(
        &self,
        operations: &[Operation],
        is_unusual: bool,
        tick: i64,
        more: &[&str],
    ) -> Judged {
        let Reading { trial, reader, .. } = *self;
        let spelling = Spelling { reader, is_unusual };
        file(
            trial.at,
            "history.jsonl",
            spelling.text(operations, &clock(tick)),
        );
        let mut options = [
            &["--model", trial.row.model.name()],
            &self.options[..],
            more,
        ]
        .concat();
        let promise = trial.row.promise.map(|promise| promise.to_string());
        options.extend(promise.iter().flat_map(|promise| ["--promise", promise]));
        options.extend(
            trial
                .row
                .level
                .iter()
                .flat_map(|level| ["--level", level.name()]),
        );
        let lacks_unit = matches!(reader, Reader::Events | Reader::Records | Reader::Table);
        if lacks_unit && (has_duration(trial.row) || options.contains(&"--clock-error")) {
            options.extend(["--time-unit", if is_unusual { "s" } else { "ns" }]);
        }
        trial.check("history.jsonl", &options)
    }
}

/// Whether a log can hold a row's histories. It has no times, and no place for some answers.
pub(super) fn fits_log(row: Row) -> bool {
    let has_places = matches!(
        row.model,
        Model::Register | Model::Counter | Model::Queue | Model::Txn
    );
    has_places && !has_duration(row)
}

fn has_duration(row: Row) -> bool {
    row.promise.is_some_and(|promise| {
        matches!(promise, Promise::Stale(_) | Promise::Lease(_)) || promise.quiet_time().is_some()
    })
}

fn no_reader_drops_an_answer_and_no_name_or_unit_changes_a_verdict(extent: Extent) {
    holds_for_every_row(extent, 1, |trial| {
        let reading = Reading::of(trial);
        let (_, histories) = right_and_wrong(trial, NAMES);
        let compared = trial.chance(&trial.row.header()).index(histories.len());
        for (number, history) in histories.iter().enumerate() {
            let judged = reading.judge(history, true, 1, &[]);
            let right = if number == 0 { PASS } else { VIOLATION };
            let what = format!("history {number} with {:?}", reading.options);
            require([right, UNDECIDED].contains(&judged.code), &what, &judged)?;
            if number == compared {
                require_same_verdict(
                    &judged,
                    "numbers and nanoseconds",
                    &reading.judge(history, false, 1, &[]),
                )?;
            }
        }
        Ok(())
    });
}

/// The history is that of a store which was not empty, on a coarse clock.
fn following_a_hint_never_accuses_a_correct_system(extent: Extent) {
    let followed = Cell::new(0);
    holds_for_every_row(extent, 1, |trial| {
        let mut reading = Reading::of(trial);
        // These models have no initial value, or an option of their own for an excerpt.
        if matches!(trial.row.model, Model::Mutex | Model::Own | Model::Txn)
            || Promise::only_for(trial.row.model).is_some()
        {
            return Ok(());
        }
        // The native format and `--initial null` state that the store was empty.
        if reading.reader == Reader::Native {
            reading.reader = Reader::Events;
        }
        reading
            .options
            .retain(|word| !["--initial", "null"].contains(word));
        let (_, whole) = trial.record(ALONE, NAMES);
        let history = &whole[ALONE.calls / 3..];
        let judged = reading.judge(history, false, 4 * STEP, &[]);
        require([PASS, UNDECIDED].contains(&judged.code), "correct", &judged)?;
        let said = judged.json["undecided"].to_string();
        for hint in said
            .split('`')
            .filter(|part| part.starts_with("--") && !part.contains("JSON"))
        {
            let words = Vec::from_iter(
                hint.splitn(2, ' ')
                    .map(|word| word.replace(['\'', '\\'], "")),
            );
            let words = Vec::from_iter(words.iter().map(String::as_str));
            let again = reading.judge(history, false, 4 * STEP, &words);
            require(![VIOLATION, REFUSED].contains(&again.code), hint, &again)?;
            followed.set(followed.get() + 1);
        }
        Ok(())
    });
    let least = if extent == Extent::Thorough { 5 } else { 1 };
    assert!(followed.get() >= least, "{followed:?}");
}

test_laws! {
    no_reader_drops_an_answer_and_no_name_or_unit_changes_a_verdict,
    following_a_hint_never_accuses_a_correct_system,
}
