//! Withholds a verdict that depends on an ambiguity of the history file.
//!
//! A foreign file may not say what an object started as, or whether 523 and `"523"` are the same.
//! How it is read never depends on the verdict. But if another plausible reading changes the
//! verdict, the result is undecided, and the user has to say which reading is right.

mod advice;
mod alternative;
mod beginning;
mod clocks;
mod contradictions;
pub(crate) mod converted;
mod extent;
mod first_values;
mod outsiders;
mod readings;
mod trial;
mod values;

use testimony_checker::beginning::AnyBeginning;
use testimony_checker::{Budget, Counterexample, Exhausted, Reason, Standing, Verdict};
use testimony_history::account::{Concern, Doubt};
use testimony_history::{Contents, Property};

use crate::files::history_file::HistoryFile;
use crate::files::keys;
use crate::files::reading::Beginning;
use crate::judge::detailed_judgement::DetailedJudgement;
use crate::judge::properties;
use crate::judge::properties::isolation::Isolation;
use crate::judge::properties::linearizable::Linearizability;
use crate::judge::simplest_key::Certainty;
use crate::shell::failure::Failure;
use crate::shell::limits::Limits;
use crate::shell::stopwatch::Stopwatch;
use alternative::{Advice, Doubted};
use contradictions::contradictions_of;
use first_values::Seeded;
use trial::{Closest, Trial};

/// Judges a history, and makes the verdict undecided if another plausible interpretation of the
/// file would change it.
///
/// # Errors
/// Refuses the file if a flaw in the recording may explain the violation, such as an update by a
/// process without a number.
pub(crate) fn judge(file: &mut HistoryFile, limits: &Limits) -> Result<DetailedJudgement, Failure> {
    let mut first = AsRead::judge(file, limits)?;
    let watch = Stopwatch::start();

    let subject = first.subject(file, limits);
    let mut alternatives = trial::all(&subject);
    if let Verdict::Undecided(why) = &first.detailed.judgement.verdict {
        // For an undecided verdict, try only other units of time, and only if nothing was tested. A
        // wrong unit can hide the quiet period before the final reads.
        let lacks_reads = matches!(why.reason, Reason::Untested(_));
        alternatives.retain(|other| lacks_reads && other.concern == Concern::Durations);
    }

    let finds_closest = subject.standing == Standing::Broken
        && alternatives.iter().any(|other| other.shown_as.is_some())
        && contradictions_of(&first.detailed, file) > 1;
    let mut trial = Trial {
        combines: true,
        finds_closest,
        closest: None,
    };
    if let Some(changed) = trial.run(&subject, alternatives) {
        let why = advice::reason(&subject, changed)?;
        first.detailed.withdraw(why);
        return Ok(first.detailed);
    }

    let explain_seconds = first.detailed.explain_seconds;
    let mut detailed = first.into_proof(file, limits);

    // The verdict holds under every reading. Show it under the one with the fewest contradictions,
    // or the counterexample might blame an answer that was only misread.
    if let Some(closest) = trial.closest
        && contradictions_of(&detailed, file) > closest.contradictions.max(1)
    {
        detailed = judge_closest(file, closest, limits).unwrap_or(detailed);
    }

    if let Verdict::Illegal(found) = &mut detailed.judgement.verdict {
        let is_of_one_key =
            file.property() == Property::Linearizable && !detailed.keys.is_across_keys;
        if is_of_one_key && clocks::may_excuse(detailed.detail.examination.as_ref()) {
            found
                .explanation
                .sentences
                .extend(clocks::explain(file, limits));
        }
        detailed.explain_seconds = explain_seconds + watch.seconds();
    }
    Ok(detailed)
}

/// The judgement of a file as it was first read, before other interpretations are tried.
struct AsRead {
    detailed: DetailedJudgement,
    from_any: Option<AnyBeginning>,
}

impl AsRead {
    /// Judges the file as it was read. After a violation, it also searches for initial values that
    /// would explain it, if those are unknown.
    fn judge(file: &mut HistoryFile, limits: &Limits) -> Result<Self, Failure> {
        let mut detailed = properties::judge(file, limits, certainty)?;
        if file.is_too_large {
            detailed.withdraw(Exhausted::because(Reason::Bytes));
        }
        let mut from_any = None;
        let is_settled = detailed.keys.is_certain || detailed.keys.is_across_keys;
        if detailed.judgement.verdict.standing() == Standing::Broken && !is_settled {
            from_any = beginning::search(file, limits);
        }
        if file.beginning == Beginning::Any
            && let Some(any) = from_any.take_if(|any| any.judgement.verdict.holds())
        {
            detailed = DetailedJudgement {
                explain_seconds: detailed.explain_seconds,
                ..DetailedJudgement::new(any.judgement, detailed.check_seconds)
            };
        }
        Ok(AsRead { detailed, from_any })
    }

    /// Bundles the file and its verdict as the baseline with which other interpretations are
    /// compared.
    fn subject<'a>(&'a self, file: &'a HistoryFile, limits: &'a Limits) -> Doubted<'a> {
        let verdict = &self.detailed.judgement.verdict;
        let from_any = self.from_any.as_ref();
        let found = from_any.and_then(|any| any.judgement.verdict.counterexample());
        Doubted {
            file,
            limits,
            standing: verdict.standing(),
            detailed: Some(&self.detailed),
            found: found.or(verdict.counterexample()),
            from_any,
        }
    }

    /// Returns the judgement to report. If the initial values are unknown, it judges the key that
    /// is illegal from every initial value, starting from the value that explains most. Otherwise
    /// the counterexample might blame a read of the initial value.
    fn into_proof(self, file: &mut HistoryFile, limits: &Limits) -> DetailedJudgement {
        let AsRead { detailed, from_any } = self;
        if let Some(seeded) = Seeded::assume(file, &detailed) {
            file.database = Some(seeded.database);
            return properties::judge_by(&Isolation, file, limits);
        }

        let Some(any) = from_any else { return detailed };
        let Verdict::Illegal(found) = &any.judgement.verdict else {
            return detailed;
        };
        let beginning = any.beginnings.iter().find(|(key, _)| *key == found.key);
        let as_read = &detailed.judgement.verdict;
        let is_same = matches!(as_read, Verdict::Illegal(first) if first.key == found.key);
        if beginning.is_none() && is_same {
            return detailed;
        }

        file.history = keys::only(&file.history, found.key.as_ref());
        file.initial = beginning.map(|(_, value)| value.clone());
        let mut again = properties::judge_by(&Linearizability(certainty), file, limits);
        if let Verdict::Illegal(shown) = &mut again.judgement.verdict {
            detailed.keys.name_others(shown, &mut again.detail);
        }

        // Only one key was judged again, but the report describes the whole history.
        let whole = &detailed.judgement;
        again.judgement.operations = whole.operations;
        again.judgement.partitions = whole.partitions;
        DetailedJudgement {
            check_seconds: detailed.check_seconds,
            ..again
        }
    }
}

/// Judges the violation again under the interpretation with the fewest contradictions, and replaces
/// `file` by it. Under the first interpretation, the counterexample might blame an answer that was
/// only misread.
fn judge_closest(
    file: &mut HistoryFile,
    closest: Closest,
    limits: &Limits,
) -> Option<DetailedJudgement> {
    let mut other = closest.file;
    let mut detailed = limits.after_verdict(|limits| {
        let first = AsRead::judge(&mut other, limits).ok()?;
        let detailed = first.into_proof(&mut other, limits);
        // Discard the result if time ran out, since a half-shrunk counterexample is worse than the
        // first one.
        (!limits.time().is_zero()).then_some(detailed)
    })?;
    let Verdict::Illegal(found) = &mut detailed.judgement.verdict else {
        return None;
    };
    found.explanation.sentences.push(format!(
        "The file is read with {} here. It is a violation under every plausible reading, and this \
         one leaves the fewest contradictions.",
        closest.name
    ));
    other.typed = std::mem::take(&mut file.typed);
    other.key = file.key.take();
    *file = other;
    Some(detailed)
}

/// Whether the file has a verdict that holds under all other interpretations of its operations,
/// such as other initial values. Ambiguous fields are not considered.
fn is_decided(subject: &Doubted<'_>) -> bool {
    let alternatives = trial::of_operations(subject);
    subject.standing != Standing::Undecided && Trial::default().run(subject, alternatives).is_none()
}

/// The ambiguities of a file that change its verdict, alone or together. `None` if it has no
/// verdict.
pub(crate) fn decisive(file: &mut HistoryFile, limits: &Limits) -> Option<Vec<Doubt>> {
    let first = AsRead::judge(file, limits).ok()?;
    let subject = Some(first.subject(file, limits)).filter(is_decided)?;
    let all = readings::of_reader(&subject);
    let mut trial = Trial::default();
    let mut changes = Vec::new();
    for alternative in &all {
        changes.extend(trial.run(&subject, vec![alternative.clone()]));
    }
    if changes.is_empty() {
        trial.combines = true;
        changes.extend(trial.run(&subject, all));
    }
    let doubts = changes.into_iter().map(|changed| match changed.advice {
        Advice::Entries(doubts) => doubts,
        _ => file.account.doubts.clone(),
    });
    Some(doubts.flatten().collect())
}

/// Tests whether the violation on one key holds under other interpretations, such as another
/// initial value, before a report shows or names that key.
fn certainty(file: &HistoryFile, found: &Counterexample, budget: &Budget) -> Certainty {
    let limits = &Limits {
        step_limit: Some(budget.steps),
        memory_limit: Some(budget.bytes),
        threads: Some(budget.threads),
        ..Limits::for_doubts()
    };
    let mut subject = Doubted {
        file,
        limits,
        standing: Standing::Broken,
        detailed: None,
        found: Some(found),
        from_any: None,
    };

    // Return early if nothing is ambiguous, as in most files, since copying a key's long history
    // takes much memory.
    if file.beginning == Beginning::Known && trial::of_operations(&subject).is_empty() {
        return Certainty::Certain;
    }
    if budget.stopped() {
        return Certainty::Doubted;
    }

    let numbers = file.history.on_key(found.key.as_ref());
    let mut part = file.with_history(&file.history.select(&numbers));
    // Allow any initial value: one that is implausible for this key alone becomes plausible if
    // another key needs it too.
    let may_share = matches!(
        file.model().contents(),
        Contents::Value | Contents::Number | Contents::Set
    );
    if part.beginning == Beginning::Unstated && may_share {
        part.beginning = Beginning::Any;
    }
    let from_any = beginning::search(&part, limits);
    subject.file = &part;
    subject.from_any = from_any.as_ref();

    if !is_decided(&subject) {
        Certainty::Doubted
    } else if from_any.is_some_and(|any| !any.beginnings.is_empty()) {
        Certainty::FromAnotherBeginning
    } else {
        Certainty::Certain
    }
}
