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

/// Checks a generator of unique ids: accuses each operation that was given an id which its key had
/// given out already.
pub(super) fn inspect_ids(inspection: &mut Inspection<'_>) -> Result<(), Reason> {
    let history = inspection.history;
    inspection.census.begin("ids", &[ANSWERED, REPEATED]);

    // By key and id: the first operation that was given it.
    let mut first_recipients: FxHashMap<(ValueId, ValueId), u32> = FxHashMap::default();
    for (op, row) in (0..)
        .zip(history.rows())
        .filter(|(_, row)| row.fate.happened())
    {
        inspection.check_stop()?;
        inspection.census.count(ANSWERED, &|| None);
        let first = match first_recipients.entry((row.key, row.answer)) {
            Entry::Occupied(first) => *first.get(),
            Entry::Vacant(free) => {
                free.insert(op);
                continue;
            }
        };

        let id = answer(history, op);
        inspection.census.count(REPEATED, &|| Some(id.clone()));
        inspection.accuse(ONLY_RULE, &|| {
            let excerpt = Excerpt::of(history, "source of ids", &[first, op]);
            let headline = format!(
                "{} was given the id {} at {}, but {} was given the same id {}",
                excerpt.process(op),
                short(&id),
                excerpt.call_time_text(op),
                excerpt.process(first),
                excerpt.returned(first)
            );
            excerpt.into_counterexample(headline)
        });
    }

    require_an_answer(inspection)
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
