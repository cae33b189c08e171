//! Promises about single answers: ids are unique, and an echo repeats its call.

use std::collections::hash_map::Entry;

use rustc_hash::FxHashMap;
use testimony_core::compact::ValueId;

use super::excerpt::Excerpt;
use super::inspection::{Inspection, answer};
use crate::explain::words::values::short;
use crate::spec::verdict::Reason;

const ANSWERED: &str = "answered";
const REPEATED: &str = "repeated";
const WRONG: &str = "wrong";

/// The rank of every violation here, since each of these promises has a single rule.
const ONLY_RULE: u8 = 0;

fn require_an_answer(inspection: &Inspection<'_>) -> Result<(), Reason> {
    match inspection.census.number(ANSWERED) {
        0 => Err(Reason::Untested("no call has an answer".to_owned())),
        _ => Ok(()),
    }
}

/// Checks that a generator of unique ids never gave out the same id twice for one key.
pub(super) fn inspect_ids(inspection: &mut Inspection<'_>) -> Result<(), Reason> {
    let history = inspection.history;
    inspection.census.begin("ids", &[ANSWERED, REPEATED]);

    // By key and id: the first operation that was given it.
    let mut first_recipients: FxHashMap<(ValueId, ValueId), u32> = FxHashMap::default();
    for (op, row) in (0..).zip(history.rows()) {
        if !row.fate.happened() {
            continue;
        }
        inspection.check_stop()?;
        inspection.census.count(ANSWERED, &|| None);
        match first_recipients.entry((row.key, row.answer)) {
            Entry::Occupied(first) => report_repeated_id(inspection, *first.get(), op),
            Entry::Vacant(entry) => {
                entry.insert(op);
            }
        }
    }

    require_an_answer(inspection)
}

/// Reports that the operation `second` was given the same id as `first`.
fn report_repeated_id(inspection: &mut Inspection<'_>, first: u32, second: u32) {
    let history = inspection.history;
    let id = answer(history, second);
    inspection.census.count(REPEATED, &|| Some(id.clone()));
    inspection.accuse(ONLY_RULE, &|| {
        let excerpt = Excerpt::of(history, "source of ids", &[first, second]);
        let headline = format!(
            "{} was given the id {} at {}, but {} was given the same id {}",
            excerpt.process(second),
            short(&id),
            excerpt.call_time_text(second),
            excerpt.process(first),
            excerpt.returned(first)
        );
        excerpt.into_counterexample(headline)
    });
}

pub(super) fn inspect_echoes(inspection: &mut Inspection<'_>) -> Result<(), Reason> {
    let history = inspection.history;
    inspection.census.begin("calls", &[ANSWERED, WRONG]);
    let rows = (0..).zip(history.rows());
    for (op, row) in rows.filter(|(_, row)| row.answer != ValueId::ABSENT) {
        inspection.check_stop()?;
        inspection.census.count(ANSWERED, &|| None);
        if row.answer == row.argument {
            continue;
        }
        inspection.census.count(WRONG, &|| None);
        inspection.accuse(ONLY_RULE, &|| {
            let excerpt = Excerpt::of(history, "service", &[op]);
            let headline = format!(
                "{} asked for an echo of {} at {}, but was answered {}",
                excerpt.process(op),
                short(&history.values().get(row.argument)),
                excerpt.call_time_text(op),
                short(&answer(history, op))
            );
            excerpt.into_counterexample(headline)
        });
    }
    require_an_answer(inspection)
}
