//! Judges a history of transactions, and trusts a contradiction only as it stands in a file.

use std::collections::HashSet;
use std::io::Write;
use std::path::Path;

use testimony_checker::transactions::{Assessment, Contradiction, Survey, check_recording};
use testimony_checker::{Budget, Exhausted, Judgement, Reason, Verdict};
use testimony_history::compact::NEVER;
use testimony_history::{ReadOptions, Recording, Transactions, Value, read};
use testimony_report::evidence;

use crate::files::disk::write_to;
use crate::files::history_file::HistoryFile;
use crate::files::reading::Beginning;
use crate::shell::args::Limits;
use crate::shell::failure::Failure;
use crate::shell::stopwatch::Stopwatch;

/// Why a run is broken whose transactions are legal only because all their writes may be lost.
pub(crate) const UNTOLD: &str = "No read shows any write, so nothing was tested.";

/// The judgement, every level, and the seconds until the levels were known; `None` for a history
/// of objects. Afterwards the header names the level that the verdict is about.
pub(super) fn judge(
    file: &mut HistoryFile,
    limits: &Limits,
) -> Option<(Judgement, Assessment, f64)> {
    let database = file.database.as_mut()?;
    if file.beginning == Beginning::Any {
        if database.transactions.has_predicates() {
            let why = "a first value for each key (`--initial unknown`) cannot be judged together \
                       with predicate reads: record the first rows as a transaction of inserts";
            let (mut judgement, _, seconds) = as_recorded(file, limits)?;
            if let Verdict::Illegal(_) = judgement.verdict {
                judgement.verdict = undecided(why.to_owned());
            }
            return Some((judgement, Assessment::default(), seconds));
        }
        database.transactions.assume_first_values();
    }
    let judged = as_recorded(file, limits)?;
    let has_garbage = judged.1.anomalies.iter().any(|it| it == "garbage-read");
    if file.beginning != Beginning::Unstated || !has_garbage {
        return Some(judged);
    }
    Some(with_first_values(file, limits).unwrap_or(judged))
}

/// The judgement if registers started as the unwritten values that were read; `None` if there are
/// none. Lists are left alone, since tests that seed them are rare.
fn with_first_values(
    file: &mut HistoryFile,
    limits: &Limits,
) -> Option<(Judgement, Assessment, f64)> {
    let database = file.database.as_mut()?;
    let mut seeded = database.transactions.clone();
    let first_values = seeded.assume_first_values();
    let lists = (0..seeded.keys().len()).filter(|&key| seeded.keys()[key].is_list);
    let lists: HashSet<_> = lists.map(|key| seeded.name(key)).collect();
    if seeded.has_predicates() || first_values.iter().any(|it| lists.contains(&it.0)) {
        return None;
    }
    let (key, value) = read_before_written(&database.transactions, &first_values)?;
    database.transactions = seeded;
    let (mut judgement, mut assessment, seconds) = as_recorded(file, limits)?;
    if !matches!(judgement.verdict, Verdict::Illegal(_)) {
        judgement.verdict = undecided(format!(
            "no violation was found if each key started with a value of its own, as key {key} with \
             {value}: `--initial unknown` (if they started empty: `--initial null`)"
        ));
        let asked = assessment.asked;
        assessment = Assessment::default();
        assessment.asked = asked;
    }
    Some((judgement, assessment, seconds))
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

fn undecided(how: String) -> Verdict {
    Verdict::Undecided(Exhausted::because(Reason::Reading(how)))
}

fn as_recorded(file: &mut HistoryFile, limits: &Limits) -> Option<(Judgement, Assessment, f64)> {
    let database = file.database.as_ref()?;
    let (watch, (budget, _deadline)) = (Stopwatch::start(), limits.start());
    let survey = Survey::of(&database.transactions, &database.question, &budget);
    let seconds = watch.seconds();
    let (mut judgement, assessment) = survey.conclude(&budget);
    if let Some(level) = assessment.asked {
        file.recording.header.set_level(level);
    }
    if let Some(first) = assessment.contradictions.first() {
        let all = assessment.contradictions.iter();
        file.recall(all.flat_map(|it| it.evidence.operations.operations()));
        let (budget, _deadline) = limits.judge_again(watch.seconds(), seconds);
        if let Verdict::Illegal(_) = judgement.verdict
            && let Err(reason) = stands_in_a_file(first, &file.recording, &budget)
        {
            judgement.verdict = Verdict::Undecided(Exhausted::because(reason));
        }
    }
    Some((judgement, assessment, seconds))
}

fn stands_in_a_file(
    found: &Contradiction,
    recording: &Recording,
    budget: &Budget,
) -> Result<(), Reason> {
    let lines = evidence::contradiction_lines(found, recording);
    is_illegal_as_written(lines.as_bytes(), check_recording, budget)
}

/// Reads a counterexample back, and judges it by its header.
pub(super) fn is_illegal_as_written(
    lines: &[u8],
    check: fn(&Recording, &Budget) -> Result<Judgement, String>,
    budget: &Budget,
) -> Result<(), Reason> {
    let written = read(lines, &ReadOptions::default()).map_err(|it| it.to_string());
    let judged = written.and_then(|written| check(&written, budget));
    match judged.map_err(Reason::EvidenceFailed)?.verdict {
        Verdict::Illegal(_) => Ok(()),
        Verdict::Undecided(why) => Err(why.reason),
        Verdict::Linearizable(_) => Err(Reason::EvidenceFailed(
            "the counterexample is legal as written".to_owned(),
        )),
    }
}

/// Writes the witness or `counterexample.jsonl`, and `breaks-LEVEL.jsonl` for each other
/// contradiction.
pub(crate) fn write_evidence(
    folder: &Path,
    verdict: &Verdict,
    assessment: &Assessment,
    recording: &Recording,
) -> Result<(), Failure> {
    if let (Verdict::Linearizable(witness), Some(level)) = (verdict, assessment.witnessed) {
        write_to(&folder.join("witness.jsonl"), |out| {
            evidence::write_commits(witness, level, out)
        })?;
    }
    for (at, found) in assessment.contradictions.iter().enumerate() {
        let name = match (at, verdict) {
            (0, Verdict::Illegal(_)) => "counterexample.jsonl".to_owned(),
            _ => format!("breaks-{}.jsonl", found.levels[0]),
        };
        let lines = evidence::contradiction_lines(found, recording);
        write_to(&folder.join(name), |out| out.write_all(lines.as_bytes()))?;
    }
    Ok(())
}
