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
use testimony_history::{Contents, Property, Value};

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
use alternative::{Advice, Alternative, BaselineVerdict};
use contradictions::contradictions_of;
use first_values::SeededDatabase;
use trial::{Closest, Trial};

/// Judges a history, and makes the verdict undecided if another plausible interpretation of the
/// file would change it.
///
/// # Errors
/// Refuses the file if a flaw in the recording may explain the violation, such as an update by a
/// process without a number.
pub(crate) fn judge(file: &mut HistoryFile, limits: &Limits) -> Result<DetailedJudgement, Failure> {
    let mut as_read = AsRead::judge(file, limits)?;
    let watch = Stopwatch::start();

    let baseline = as_read.baseline(file, limits);
    let alternatives = alternatives_to_try(&baseline, &as_read.detailed);

    // The closest interpretation is the one with the fewest contradictions. It is worth looking for
    // only if a violation has several.
    let finds_closest = baseline.standing == Standing::Broken
        && alternatives
            .iter()
            .any(|other| other.name_in_report.is_some())
        && contradictions_of(&as_read.detailed, file) > 1;
    let mut trial = Trial {
        combines: true,
        finds_closest,
        closest: None,
    };
    if let Some(changed) = trial.run(&baseline, alternatives) {
        let why = advice::reason(&baseline, changed)?;
        as_read.detailed.withdraw(why);
        return Ok(as_read.detailed);
    }

    let explain_seconds = as_read.detailed.explain_seconds;
    let mut detailed = as_read.into_reported_judgement(file, limits);

    // The verdict holds under every interpretation. Show it under the closest, or the
    // counterexample might blame an answer that was only misread.
    if let Some(closest) = trial.closest
        && contradictions_of(&detailed, file) > closest.contradictions.max(1)
    {
        detailed = judge_closest(file, closest, limits).unwrap_or(detailed);
    }

    // Tell the user if an error of the clocks may explain the violation.
    if let Verdict::Illegal(counterexample) = &mut detailed.judgement.verdict {
        let is_of_one_key =
            file.property() == Property::Linearizable && !detailed.keys.is_across_keys;
        if is_of_one_key && clocks::may_excuse(detailed.detail.examination.as_ref()) {
            counterexample
                .explanation
                .sentences
                .extend(clocks::explain(file, limits));
        }
        detailed.explain_seconds = explain_seconds + watch.seconds();
    }
    Ok(detailed)
}

/// Lists the other interpretations of the file that may change the verdict in `detailed`.
fn alternatives_to_try(
    baseline: &BaselineVerdict<'_>,
    detailed: &DetailedJudgement,
) -> Vec<Alternative> {
    let mut alternatives = trial::all(baseline);
    if let Verdict::Undecided(why) = &detailed.judgement.verdict {
        // For an undecided verdict, try only other units of time, and only if nothing was tested. A
        // wrong unit can hide the quiet period before the final reads.
        let lacks_reads = matches!(why.reason, Reason::Untested(_));
        alternatives.retain(|other| lacks_reads && other.concern == Concern::Durations);
    }
    alternatives
}

/// The judgement of a file as it was first read, before other interpretations are tried.
struct AsRead {
    detailed: DetailedJudgement,
    initial_search: Option<AnyBeginning>,
}

impl AsRead {
    /// Judges the file as it was read. After a violation, it also searches for initial values that
    /// would explain it, if those are unknown.
    fn judge(file: &mut HistoryFile, limits: &Limits) -> Result<Self, Failure> {
        let mut detailed = properties::judge(file, limits, certainty)?;
        if file.is_too_large {
            detailed.withdraw(Exhausted::because(Reason::Bytes));
        }
        let mut initial_search = None;
        let is_settled = detailed.keys.is_certain || detailed.keys.is_across_keys;
        if detailed.judgement.verdict.standing() == Standing::Broken && !is_settled {
            initial_search = beginning::search_initial_values(file, limits);
        }
        if file.beginning == Beginning::Any
            && let Some(any) = initial_search.take_if(|any| any.judgement.verdict.holds())
        {
            detailed = DetailedJudgement {
                explain_seconds: detailed.explain_seconds,
                ..DetailedJudgement::new(any.judgement, detailed.check_seconds)
            };
        }
        Ok(AsRead {
            detailed,
            initial_search,
        })
    }

    /// Bundles the file and its verdict as the baseline with which other interpretations are
    /// compared.
    fn baseline<'a>(&'a self, file: &'a HistoryFile, limits: &'a Limits) -> BaselineVerdict<'a> {
        let verdict = &self.detailed.judgement.verdict;
        let initial_search = self.initial_search.as_ref();
        let found = initial_search.and_then(|any| any.judgement.verdict.counterexample());
        BaselineVerdict {
            file,
            limits,
            standing: verdict.standing(),
            detailed: Some(&self.detailed),
            found: found.or(verdict.counterexample()),
            initial_search,
        }
    }

    /// Returns the judgement to report. If the file does not state its initial values, a violation
    /// is judged again from the values that explain most. Otherwise the counterexample might blame
    /// a correct read of an initial value.
    fn into_reported_judgement(self, file: &mut HistoryFile, limits: &Limits) -> DetailedJudgement {
        let AsRead {
            detailed,
            initial_search,
        } = self;
        if let Some(seeded) = SeededDatabase::assume_initial_values(file, &detailed) {
            file.database = Some(seeded.database);
            return properties::judge_by(&Isolation, file, limits);
        }

        // The search over initial values names a key that is illegal however it started.
        let Some(search) = initial_search else {
            return detailed;
        };
        let Verdict::Illegal(counterexample) = &search.judgement.verdict else {
            return detailed;
        };
        let assumed_initial = search
            .beginnings
            .iter()
            .find(|(key, _)| *key == counterexample.key)
            .map(|(_, value)| value.clone());
        let original = detailed.judgement.verdict.counterexample();
        let is_same_key = original.is_some_and(|original| original.key == counterexample.key);
        if assumed_initial.is_none() && is_same_key {
            return detailed;
        }

        file.history = keys::only(&file.history, counterexample.key.as_ref());
        file.initial = assumed_initial;
        judge_remaining_key(file, &detailed, limits)
    }
}

/// Judges a file that has been cut down to one illegal key. `whole` is the judgement of all its
/// keys.
fn judge_remaining_key(
    file: &mut HistoryFile,
    whole: &DetailedJudgement,
    limits: &Limits,
) -> DetailedJudgement {
    let mut detailed = properties::judge_by(&Linearizability(certainty), file, limits);
    if let Verdict::Illegal(shown) = &mut detailed.judgement.verdict {
        whole
            .keys
            .name_other_illegal_keys(shown, &mut detailed.detail);
    }

    // Only one key was judged again, but the report describes the whole history.
    detailed.judgement.operations = whole.judgement.operations;
    detailed.judgement.partitions = whole.judgement.partitions;
    DetailedJudgement {
        check_seconds: whole.check_seconds,
        ..detailed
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
        let detailed = first.into_reported_judgement(&mut other, limits);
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
fn is_decided(baseline: &BaselineVerdict<'_>) -> bool {
    let alternatives = trial::alternatives_for_operations(baseline);
    baseline.standing != Standing::Undecided
        && Trial::default().run(baseline, alternatives).is_none()
}

/// The ambiguities of a file that change its verdict, alone or together. `None` if it has no
/// verdict.
pub(crate) fn decisive(file: &mut HistoryFile, limits: &Limits) -> Option<Vec<Doubt>> {
    let first = AsRead::judge(file, limits).ok()?;
    let baseline = Some(first.baseline(file, limits)).filter(is_decided)?;
    let all = readings::of_reader(&baseline);
    let mut trial = Trial::default();
    let mut changes = Vec::new();
    for alternative in &all {
        changes.extend(trial.run(&baseline, vec![alternative.clone()]));
    }
    if changes.is_empty() {
        trial.combines = true;
        changes.extend(trial.run(&baseline, all));
    }
    let doubts = changes.into_iter().map(|changed| match changed.advice {
        Advice::Entries(doubts) => doubts,
        _ => file.account.doubts.clone(),
    });
    Some(doubts.flatten().collect())
}

/// Tests whether the key of the counterexample `found` is also illegal under other interpretations,
/// such as another initial value. A report may call the key illegal only if it is.
fn certainty(file: &HistoryFile, found: &Counterexample, budget: &Budget) -> Certainty {
    let limits = &Limits {
        step_limit: Some(budget.steps),
        memory_limit: Some(budget.bytes),
        threads: Some(budget.threads),
        ..Limits::for_doubts()
    };
    let mut baseline = BaselineVerdict {
        file,
        limits,
        standing: Standing::Broken,
        detailed: None,
        found: Some(found),
        initial_search: None,
    };

    // Return early if nothing is ambiguous, as in most files, since copying a key's long history
    // takes much memory.
    if file.beginning == Beginning::Known
        && trial::alternatives_for_operations(&baseline).is_empty()
    {
        return Certainty::Certain;
    }
    if budget.stopped() {
        return Certainty::Doubted;
    }

    let key_file = extract_key(file, found.key.as_ref());
    let initial_search = beginning::search_initial_values(&key_file, limits);
    baseline.file = &key_file;
    baseline.initial_search = initial_search.as_ref();

    if !is_decided(&baseline) {
        Certainty::Doubted
    } else if initial_search.is_some_and(|search| !search.beginnings.is_empty()) {
        Certainty::FromAnotherBeginning
    } else {
        Certainty::Certain
    }
}

/// Copies the file with only the operations on `key`, for a search of that key's initial value.
fn extract_key(file: &HistoryFile, key: Option<&Value>) -> HistoryFile {
    let numbers = file.history.on_key(key);
    let mut key_file = file.with_history(&file.history.select(&numbers));
    // Allow any initial value: one that is implausible for this key alone becomes plausible if
    // another key needs it too.
    let keys_may_start_alike = matches!(
        file.model().contents(),
        Contents::Value | Contents::Number | Contents::Set
    );
    if key_file.beginning == Beginning::Unstated && keys_may_start_alike {
        key_file.beginning = Beginning::Any;
    }
    key_file
}
