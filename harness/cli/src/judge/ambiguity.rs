//! Doubts a verdict that rests on what a file leaves open.
//!
//! A foreign file may not say what an object started as, or whether 523 and `"523"` are the same.
//! How it is read never depends on the verdict. But if another plausible reading changes the
//! verdict, the result is undecided, and the user has to say which reading is right.

mod balances;
mod callers;
mod clocks;
mod combinations;
pub(crate) mod converted;
mod promises;
mod readings;
mod unlearnt;

use std::iter;

use testimony_checker::beginning::{AnyBeginning, check_from_any, check_from_plausible};
use testimony_checker::{
    Budget, Counterexample, Exhausted, Reason, Standing, Verdict, decide_recorded,
};
use testimony_history::account::Doubt;
use testimony_history::{Entry, Property, RecordedHistory, Value, spelled_alike};

use crate::files::history_file::HistoryFile;
use crate::files::keys;
use crate::files::reading::Beginning;
use crate::judge::judged::Judged;
use crate::judge::properties;
use crate::judge::properties::linearizable::Linearizability;
use crate::judge::simplest_key::Certainty;
use crate::shell::failure::Failure;
use crate::shell::limits::Limits;
use crate::shell::stopwatch::Stopwatch;
use readings::{Rereading, Weighed};

/// Judges a history, and doubts a verdict that rests on how its file was read.
///
/// # Errors
/// Where the violation would rest on what was recorded in a way that cannot be judged.
pub(crate) fn judge(file: &mut HistoryFile, limits: &Limits) -> Result<Judged, Failure> {
    if file.is_too_large {
        let judged = properties::judge(file, limits, certainty)?;
        return Ok(with(judged, Exhausted::because(Reason::Bytes)));
    }
    let judged = judge_as_read(file, limits)?;
    let judged = match readings::weigh(file, &judged, limits) {
        Weighed::Stands => judged,
        Weighed::StandsBetter(entries) => {
            judge_closest(file, &entries, &judged, limits).unwrap_or(judged)
        }
        Weighed::Doubted(reason) => with(judged, Exhausted::because(reason)),
    };
    Ok(judge_respelled(file, &judged, limits).unwrap_or(judged))
}

/// Proves a violation under the reading that leaves the fewest contradictions, and makes that the
/// file's. Under the first reading, the proof might blame an answer that was only misread.
fn judge_closest(
    file: &mut HistoryFile,
    entries: &[Entry],
    first: &Judged,
    limits: &Limits,
) -> Option<Judged> {
    let other =
        Rereading::of(file, first, limits).reread(|it| it.entries.extend_from_slice(entries))?;
    let entries: Vec<String> = entries.iter().map(|it| format!("`{it}`")).collect();
    judge_instead(file, other, &entries.join(" and "), limits)
}

/// The same for the spellings of answers that no entry of a reading describes.
fn judge_respelled(file: &mut HistoryFile, first: &Judged, limits: &Limits) -> Option<Judged> {
    first.judgement.verdict.counterexample()?;
    // A history that is too long to be examined is not read again for its wording.
    let wrong = combinations::wrong_answers(first.detail.examination.as_ref()?.as_ref().ok()?);
    (wrong > 1).then_some(())?;
    let may_be_text =
        file.account.records > 0 && !file.compares_text && file.history.values().spells_alike();
    let (other, how) = match may_be_text {
        true => (
            file.read_otherwise(|it| it.as_text = true).ok()?,
            "`--as-text`",
        ),
        false => (
            balances::reread(file)?,
            "each addition's answer as the balance before it",
        ),
    };
    (combinations::contradictions(&other) < wrong)
        .then(|| judge_instead(file, other, how, limits))?
}

/// Puts `other` in the place of the file, if it is a violation too.
fn judge_instead(
    file: &mut HistoryFile,
    mut other: HistoryFile,
    how: &str,
    limits: &Limits,
) -> Option<Judged> {
    let mut judged = judge_as_read(&mut other, limits).ok()?;
    let Verdict::Illegal(found) = &mut judged.judgement.verdict else {
        return None;
    };

    found.explanation.sentences.push(format!(
        "The file is read with {how} here. It is a violation under every plausible reading, and \
         this one leaves the fewest contradictions."
    ));
    (other.typed, other.key) = (std::mem::take(&mut file.typed), file.key.take());
    *file = other;
    Some(judged)
}

/// The doubts about a file that change its verdict, alone or together; `None` if it has no verdict.
pub(crate) fn decisive(file: &mut HistoryFile, limits: &Limits) -> Option<Vec<Doubt>> {
    let judged = (!file.is_too_large).then(|| judge_as_read(file, limits).ok())??;
    let trial = Some(Rereading::of(file, &judged, limits))
        .filter(|it| it.standing != Standing::Undecided)?;
    let alone = file
        .account
        .doubts
        .iter()
        .filter(|it| trial.doubt(it).is_some());
    let alone: Vec<Doubt> = alone.cloned().collect();
    Some(match alone.is_empty() {
        true => combinations::search(&trial, 0)
            .err()
            .map(|it| it.doubts)
            .unwrap_or_default(),
        false => alone,
    })
}

/// Judges the operations as they were read, and doubts what they leave open.
fn judge_as_read(file: &mut HistoryFile, limits: &Limits) -> Result<Judged, Failure> {
    let mut judged = properties::judge(file, limits, certainty)?;
    let found = match (file.property(), judged.judgement.verdict.counterexample()) {
        (Property::Linearizable | Property::Promise(_), Some(found)) => found,
        _ => return Ok(judged),
    };
    callers::heed(file, found)?;
    if judged.keys.is_across_keys || !is_open(file) {
        return Ok(judged);
    }
    if let Some(census) = &judged.detail.census {
        let Some(how) = promises::excuse_in_one_pass(file, census) else {
            return Ok(judged);
        };
        let how = format!("the promise may be kept if {how}");
        return Ok(undecided(judged, how));
    }
    if let Some(promise) = file.promise() {
        balances::heed(file, &file.history.expand(), limits)?;
        let Some(how) = promises::excuse(file, promise, found, limits) else {
            return Ok(judged);
        };
        return Ok(undecided(
            judged,
            format!("the promise may be kept if {how}"),
        ));
    }
    let watch = Stopwatch::start();
    if !judged.keys.is_certain {
        let whole = file.history.expand();
        balances::heed(file, &whole, limits)?;
        judged = weigh(file, &whole, judged, limits);
    }
    let excusable = clocks::may_excuse(judged.detail.examination.as_ref());
    if let Verdict::Illegal(found) = &mut judged.judgement.verdict {
        let said = excusable.then(|| clocks::explain(file, limits)).flatten();
        found.explanation.sentences.extend(said);
    }
    Ok(Judged {
        explain_seconds: judged.explain_seconds + watch.seconds(),
        ..judged
    })
}

/// Raises the same doubts against one key of several, before a report tells or names it.
fn certainty(file: &HistoryFile, found: &Counterexample, budget: &Budget) -> Certainty {
    if callers::heed(file, found).is_err() {
        return Certainty::Doubted;
    }
    if !is_open(file) {
        return Certainty::Certain;
    }
    let part = file
        .history
        .select(&file.history.on_key(found.key.as_ref()));
    let is_illegal = |history: &RecordedHistory| match file.beginning {
        Beginning::Known => {
            decide_recorded(file.model(), file.initial.as_ref(), history, budget).is_illegal()
        }
        Beginning::Unstated | Beginning::Any => {
            let any = check_from_any(file.model(), history, budget);
            matches!(any.judgement.verdict, Verdict::Illegal(_))
        }
    };
    let unlearnt = unlearnt::calls(file).unwrap_or_default();
    let has_unlearnt = part
        .operations()
        .iter()
        .any(|it| unlearnt.contains(&it.call.index));
    let others = other_readings(file, &part).map(|(history, _)| history);
    let mut others = others.chain(balances::corrected(file, &part));
    if has_unlearnt || !others.all(|history| is_illegal(&history)) {
        return Certainty::Doubted;
    }
    if file.beginning == Beginning::Known {
        return Certainty::Certain;
    }
    let any = check_from_any(file.model(), &part, budget);
    match any.judgement.verdict {
        Verdict::Illegal(_) if any.beginnings.is_empty() => Certainty::Certain,
        Verdict::Illegal(_) => Certainty::FromAnotherBeginning,
        Verdict::Linearizable(_) | Verdict::Undecided(_) => Certainty::Doubted,
    }
}

/// Whether the file leaves anything open. Most do not, and a long one takes several times its
/// memory to be looked at operation by operation.
fn is_open(file: &HistoryFile) -> bool {
    file.beginning != Beginning::Known
        || (!file.compares_text && file.history.values().spells_alike())
        || balances::are_told(file)
        || unlearnt::calls(file).is_some()
        || file.is_by_clocks
}

/// The verdict after other readings were tried.
fn weigh(
    file: &mut HistoryFile,
    whole: &RecordedHistory,
    judged: Judged,
    limits: &Limits,
) -> Judged {
    if file.beginning == Beginning::Known {
        let mut others = other_readings(file, whole);
        let explains = others.find(|(history, _)| is_linearizable(file, history, limits));
        return match explains {
            Some((_, how)) => undecided(judged, format!("linearizable if {how}")),
            None => unlearnt::heed(file, judged, |history| {
                is_linearizable(file, history, limits)
            }),
        };
    }
    let from_any = |history: &RecordedHistory| {
        let (budget, _deadline) = limits.start();
        match file.beginning {
            Beginning::Any => check_from_any(file.model(), history, &budget),
            _ => check_from_plausible(file.model(), history, &budget),
        }
    };
    let any = from_any(whole);
    match any.judgement.verdict {
        Verdict::Linearizable(_) if file.beginning == Beginning::Any => {
            return Judged {
                explain_seconds: judged.explain_seconds,
                ..Judged::new(any.judgement, judged.check_seconds)
            };
        }
        Verdict::Linearizable(_) => {
            let how = started(&any);
            return undecided(judged, format!("linearizable if {how}"));
        }
        Verdict::Undecided(why) => return with(judged, why),
        Verdict::Illegal(_) => {}
    }
    for (history, how) in other_readings(file, whole) {
        let found = from_any(&history);
        if let Verdict::Linearizable(_) = found.judgement.verdict {
            let beginning = match found.beginnings[..] {
                [] => String::new(),
                _ => format!("{}, and ", started(&found)),
            };
            return undecided(judged, format!("linearizable if {beginning}{how}"));
        }
    }
    let judged = judge_key(file, &any, judged, limits);
    let file = &*file;
    unlearnt::heed(file, judged, |history| {
        is_linearizable(file, history, limits)
    })
}

/// What else the history may be, and in which case. Each is made when it is asked for.
fn other_readings(
    file: &HistoryFile,
    whole: &RecordedHistory,
) -> impl Iterator<Item = (RecordedHistory, String)> {
    let alike = || {
        let alike = (!file.compares_text)
            .then(|| spelled_alike(whole))
            .flatten()?;
        let how = "523 and \"523\" are the same: `--as-text`";
        Some((alike, how.to_owned()))
    };
    iter::once_with(alike).flatten()
}

/// What objects have to have started as, and the option that says so.
fn started(any: &AnyBeginning) -> String {
    match any.common() {
        Some(value) => {
            let typed = testimony_engine::quoted(&value.to_string());
            format!("it started as {value}: `--initial {typed}`")
        }
        None => "each key started as another value: `--initial unknown`".to_owned(),
    }
}

fn is_linearizable(file: &HistoryFile, history: &RecordedHistory, limits: &Limits) -> bool {
    let (budget, _deadline) = limits.start();
    let decision = decide_recorded(file.model(), file.initial.as_ref(), history, &budget);
    !decision.is_illegal() && !decision.is_undecided()
}

/// Judges the key that is illegal whatever it started as, from the value that explains most: or
/// else the words would blame what may have been there at first.
fn judge_key(
    file: &mut HistoryFile,
    any: &AnyBeginning,
    judged: Judged,
    limits: &Limits,
) -> Judged {
    let Verdict::Illegal(found) = &any.judgement.verdict else {
        return judged;
    };
    let beginning = any.beginnings.iter().find(|(key, _)| *key == found.key);
    let is_same =
        matches!(&judged.judgement.verdict, Verdict::Illegal(first) if first.key == found.key);
    if beginning.is_none() && is_same {
        return judged;
    }
    file.history = keys::only(&file.history, found.key.as_ref());
    file.initial = beginning.map(|(_, value)| value.clone());
    let mut again = properties::judge_by(&Linearizability(certainty), file, limits);
    if let Verdict::Illegal(told) = &mut again.judgement.verdict {
        judged.keys.name_others(told);
    }
    let whole = &judged.judgement;
    (again.judgement.operations, again.judgement.partitions) = (whole.operations, whole.partitions);
    Judged {
        check_seconds: judged.check_seconds,
        ..again
    }
}

fn undecided(judged: Judged, how: String) -> Judged {
    with(judged, Exhausted::because(Reason::Reading(how)))
}

fn with(mut judged: Judged, why: Exhausted) -> Judged {
    judged.withdraw(why);
    judged
}

/// The values that are in others, and those that are in none.
fn parts(value: &Value) -> &[Value] {
    match value {
        Value::List(parts) => parts,
        other => std::slice::from_ref(other),
    }
}
