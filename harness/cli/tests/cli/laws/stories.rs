//! One story gets one verdict, however it was written down.

use testimony_history::{Model, Promise};

use super::clients::Load;
use super::history::{Operation, Outcome, clock};
use super::readers::{REFUSED, fits_log};
use super::spelling::{READERS, Reader, SHAPES, Spelling};
use super::trial::{Judged, NAMES, Trial};
use super::{
    Extent, Law, TROUBLED, UNDECIDED, holds_for_every_row, reordered, require_same_verdict,
};
use crate::program::file;

/// The usual names of a field, and one that no reader knows.
#[derive(Clone, Copy)]
struct Renaming {
    usual: &'static [&'static str],
    unfamiliar: &'static str,
}

const RENAMINGS: [Renaming; 4] = [
    Renaming {
        usual: &["process", "client"],
        unfamiliar: "conn",
    },
    Renaming {
        usual: &["process", "client"],
        unfamiliar: "p",
    },
    Renaming {
        usual: &["key"],
        unfamiliar: "item",
    },
    Renaming {
        usual: &["status"],
        unfamiliar: "fate",
    },
];

/// Correct and wrong stories, with and without time-outs. In the last two, the verdict often
/// depends on which client made each call.
fn stories(trial: &Trial<'_>) -> Vec<Vec<Operation>> {
    let mut chance = trial.chance(&trial.row.header());
    let calm = Load {
        trouble: 0,
        ..TROUBLED
    };
    let mut loads = [calm, TROUBLED];
    chance.shuffle(&mut loads);

    let (_, right) = trial.record(loads[0], NAMES);
    let (system, other) = trial.record(loads[1], NAMES);
    let mut spoilt = trial.spoil(&system, &other);
    let wrong = spoilt.swap_remove(chance.index(spoilt.len()));

    let (_, alone) = reordered(trial);
    let mut shared = alone.clone();
    for operation in &mut shared {
        operation.process = chance.one_of(&NAMES.processes);
    }
    let mut ordered = [alone, shared];
    ordered[chance.index(2)][0].outcome = Outcome::Unknown;

    [right, wrong].into_iter().chain(ordered).collect()
}

/// Judges a text with the options that say what the header of our own format does.
fn judge(trial: &Trial<'_>, text: &str, reading: &str) -> Judged {
    let row = trial.row;
    let mut options = vec!["--model", row.model.name(), "--initial", "null"];
    options.extend(["--time-unit", "ns", "--outcomes", "aborted=failed"]);
    let promise = row.promise.map(|promise| promise.to_string());
    if let Some(promise) = &promise {
        options.extend(["--promise", promise]);
    }
    if let Some(level) = row.level {
        options.extend(["--level", level.name()]);
    }

    file(trial.at, "reading.toml", reading);
    options.extend(["--reading", "reading.toml"]);

    file(trial.at, "history.jsonl", text);
    trial.check("history.jsonl", &options)
}

/// The reading for what a spelling leaves open. A table of a correct store may have an empty
/// `actual` because it is never told the value, and an append may answer with a position in bytes.
fn reading_for(trial: &Trial<'_>, reader: Reader, text: &str) -> &'static str {
    match reader {
        _ if trial.row.model == Model::Log => "updates.answer = 'result'",
        Reader::Table | Reader::EventTable if text.contains("cas") => "missing-answer = 'null'",
        _ => "",
    }
}

fn keeps_its_verdict(
    trial: &Trial<'_>,
    reader: Reader,
    text: &str,
    renaming: Renaming,
    native: &Judged,
) -> Law {
    // A reading may settle a doubt, but must not be needed to correct a verdict.
    let mut reading = "";
    let mut familiar = judge(trial, text, reading);
    if familiar.code == UNDECIDED {
        reading = reading_for(trial, reader, text);
        familiar = judge(trial, text, reading);
    }
    require_same_verdict(native, "another format", &familiar)?;

    let mut renamed = text.to_owned();
    for usual in renaming.usual {
        renamed = renamed.replace(usual, renaming.unfamiliar);
    }
    if renamed == text {
        return Ok(());
    }
    let judged = judge(trial, &renamed, reading);
    if [UNDECIDED, REFUSED].contains(&judged.code) {
        return Ok(());
    }
    require_same_verdict(native, renaming.unfamiliar, &judged)
}

fn a_story_gets_one_verdict_however_it_is_written(extent: Extent) {
    holds_for_every_row(extent, 2, |trial| {
        let mut chance = trial.chance(&format!("spellings of {}", trial.row.header()));
        let mut readers = [&READERS[..], &SHAPES].concat();
        readers.retain(|reader| match reader {
            Reader::Native => false,
            // A log cannot tell a total from an echo, nor show which reads are final.
            Reader::Log => {
                let is_eventual = matches!(trial.row.promise, Some(Promise::Eventual(_)));
                fits_log(trial.row) && trial.row.model != Model::Counter && !is_eventual
            }
            _ => true,
        });
        chance.shuffle(&mut readers);

        // Each story meets two readers, so that each row meets all of them.
        for (story, readers) in stories(trial).iter().zip(readers.chunks(2)) {
            let native = trial.judge(story);
            for &reader in readers {
                let spelling = Spelling {
                    reader,
                    is_unusual: false,
                };
                let text = spelling.text(story, &clock(1));
                keeps_its_verdict(trial, reader, &text, chance.one_of(&RENAMINGS), &native)
                    .map_err(|breach| format!("{reader:?}: {breach}"))?;
            }
        }
        Ok(())
    });
}

test_laws! {
    a_story_gets_one_verdict_however_it_is_written,
}
