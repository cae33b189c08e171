//! Chooses the counterexample to show where several keys are illegal: the smallest of those that a
//! plain sentence explains.

use testimony_checker::{Budget, Counterexample, Preface, Verdict, decide_compact};
use testimony_history::{CompactHistory, Value};
use testimony_report::{Detail, counted};

use crate::files::history_file::HistoryFile;
use crate::files::keys::{KEYS_MAX, listed};

/// The most operations of other keys that are checked. The verdict is known already, so the
/// comparison is bounded even without a time limit.
const OPERATIONS_MAX: usize = 20_000;
/// The most search steps for each of the other keys.
const STEPS_MAX: u64 = 20_000;

/// Whether a key is illegal however the file is read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Certainty {
    /// The key is illegal, and its counterexample shows why.
    Certain,
    /// The key is illegal, but its counterexample assumes an initial value that the file does not
    /// state.
    FromAnotherBeginning,
    /// Another interpretation of the file may explain the key's history, so the report must not
    /// call it illegal.
    Doubted,
}

/// Finds how certain it is that the key of a counterexample is illegal.
pub(crate) type CertaintyTest = fn(&HistoryFile, &Counterexample, &Budget) -> Certainty;

/// The result of checking the other keys of an illegal history for a simpler counterexample.
#[derive(Debug, Default)]
pub(crate) struct CheckedKeys {
    /// Whether the chosen counterexample was found to be [`Certainty::Certain`].
    pub(super) is_certain: bool,
    /// Whether each key alone is linearizable, and the violation lies in the order of the clients'
    /// calls across keys.
    pub(super) is_across_keys: bool,
    violating_keys: Vec<Value>,
    /// How many keys got no verdict within the limits.
    unchecked: usize,
}

/// The counterexample of another key.
struct KeyViolation {
    counterexample: Counterexample,
    preface: Preface,
}

impl CheckedKeys {
    /// Picks the counterexample that is easiest to read when several keys violate consistency.
    ///
    /// `best` starts as the first one found. If another key has a better one, that replaces `best`
    /// with its `preface`. Returns a summary of the keys that were checked.
    pub(crate) fn choose_simplest(
        best: &mut Counterexample,
        preface: &mut Preface,
        file: &HistoryFile,
        test_certainty: CertaintyTest,
        full_budget: &Budget,
    ) -> Self {
        // Spend little on the other keys, because the verdict is already known.
        let budget = reduced_budget(full_budget);
        let mut summary = CheckedKeys::default();
        let candidates = summary.check_other_keys(best, file, &budget);
        if candidates.is_empty() {
            return summary;
        }

        // Rate the first counterexample. It is certain if it holds however the file is interpreted.
        let first_certainty = test_certainty(file, best, &budget);
        summary.record_violating_key(best, first_certainty);
        let mut best_rank = CounterexampleRank::of(best, *preface, first_certainty);

        // Rate the others. Certain beats uncertain, and of two certain ones the simpler wins.
        for candidate in candidates {
            let certainty = test_certainty(file, &candidate.counterexample, &budget);
            summary.record_violating_key(&candidate.counterexample, certainty);
            let rank =
                CounterexampleRank::of(&candidate.counterexample, candidate.preface, certainty);
            if rank.is_better_than(&best_rank) {
                *best = candidate.counterexample;
                *preface = candidate.preface;
                best_rank = rank;
            }
        }

        summary.violating_keys.sort();
        summary.is_certain = best_rank.is_certain;
        summary
    }

    /// Lists the key of `counterexample` as illegal, unless that is doubted.
    fn record_violating_key(&mut self, counterexample: &Counterexample, certainty: Certainty) {
        if certainty != Certainty::Doubted {
            self.violating_keys.extend(counterexample.key.clone());
        }
    }

    /// After a violation was found on one key, checks the remaining keys for linearizability and
    /// returns their counterexamples. Keys that get no verdict are counted in `self.unchecked`.
    fn check_other_keys(
        &mut self,
        known_violation: &Counterexample,
        file: &HistoryFile,
        budget: &Budget,
    ) -> Vec<KeyViolation> {
        let mut violations = Vec::new();
        let mut operations_left = OPERATIONS_MAX;
        for (key, operations) in file.history.by_key() {
            if known_violation.key.as_ref() == Some(&key) {
                continue;
            }

            // Limit the work, because further violations only add detail to the report.
            let has_found_enough = violations.len() == KEYS_MAX;
            let is_too_long = operations.len() > operations_left;
            if has_found_enough || is_too_long || budget.stopped() {
                self.unchecked += 1;
                continue;
            }
            operations_left -= operations.len();

            let key_history = CompactHistory::of(file.model(), &file.history.select(&operations));
            let decision = decide_compact(file.initial.as_ref(), &key_history, budget);
            let (judgement, preface) = decision.conclude_with_preface();
            match judgement.verdict {
                Verdict::Linearizable(_) => {}
                Verdict::Undecided(_) => self.unchecked += 1,
                Verdict::Illegal(counterexample) => violations.push(KeyViolation {
                    counterexample: *counterexample,
                    preface,
                }),
            }
        }
        violations
    }

    /// Names the other illegal keys in the explanation of the counterexample that is shown.
    pub(crate) fn name_other_illegal_keys(&self, shown: &mut Counterexample, detail: &mut Detail) {
        let mut others = self.violating_keys.clone();
        others.retain(|key| Some(key) != shown.key.as_ref());
        if others.is_empty() {
            return;
        }
        let unchecked = match self.unchecked {
            0 => String::new(),
            keys => format!("; {} not checked", counted(keys as u64, "more key")),
        };
        // The counterexample's file quotes this sentence, and has only one key itself.
        let sentence = format!(
            "Also not linearizable: {} (`testimony check --key` on the whole history shows \
             one{unchecked}).",
            listed(&others)
        );
        if let Some(elaboration) = &mut detail.elaboration {
            elaboration.push(sentence.clone());
        }
        shown.explanation.sentences.push(sentence);
    }
}

/// Cuts a budget down to one thread and few steps.
fn reduced_budget(budget: &Budget) -> Budget {
    Budget {
        steps: budget.steps.min(STEPS_MAX),
        threads: 1,
        ..budget.clone()
    }
}

/// How well a counterexample suits a report.
struct CounterexampleRank {
    is_certain: bool,
    difficulty: Difficulty,
}

impl CounterexampleRank {
    fn of(counterexample: &Counterexample, preface: Preface, certainty: Certainty) -> Self {
        CounterexampleRank {
            is_certain: certainty == Certainty::Certain,
            difficulty: difficulty(counterexample, preface),
        }
    }

    /// A certain counterexample beats an uncertain one. Of two certain ones, the simpler wins.
    fn is_better_than(&self, other: &Self) -> bool {
        self.is_certain && (!other.is_certain || self.difficulty < other.difficulty)
    }
}

/// How hard a counterexample is to understand. The fields are compared in order.
#[derive(PartialEq, PartialOrd)]
struct Difficulty {
    lacks_plain_explanation: bool,
    size: usize,
}

fn difficulty(counterexample: &Counterexample, preface: Preface) -> Difficulty {
    // A headline that begins with an earlier operation ("after ...") is harder to follow, and
    // counts as two more operations.
    let preface = usize::from(preface.exists);
    Difficulty {
        lacks_plain_explanation: !counterexample.explanation.is_plain(),
        size: counterexample.operations.operations().len() + 2 * preface,
    }
}
