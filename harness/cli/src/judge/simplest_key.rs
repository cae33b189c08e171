//! Chooses the counterexample to show where several keys are illegal: the smallest of those that a
//! plain sentence explains.

use testimony_checker::{Budget, Counterexample, ShrinkLog, Verdict, decide_compact};
use testimony_history::{CompactHistory, Value};
use testimony_report::{Detail, counted};

use crate::files::history_file::HistoryFile;
use crate::files::keys::{KEYS_MAX, listed};
use crate::judge::detailed_judgement::DetailedJudgement;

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
pub(crate) type Scrutiny = fn(&HistoryFile, &Counterexample, &Budget) -> Certainty;

/// The result of checking the other keys of an illegal history for a simpler counterexample.
#[derive(Debug, Default)]
pub(crate) struct Comparison {
    /// Whether the chosen counterexample was found to be [`Certainty::Certain`].
    pub(super) is_certain: bool,
    /// Whether each key alone is linearizable, and the violation lies in the order of the clients'
    /// calls across keys.
    pub(super) is_across_keys: bool,
    illegal: Vec<Value>,
    /// How many keys got no verdict within the limits.
    unchecked: usize,
}

/// The counterexample of another key.
struct Rival {
    found: Counterexample,
    has_preface: bool,
    log: Option<ShrinkLog>,
}

impl Comparison {
    /// Checks the other keys of an illegal history, and replaces the counterexample `best` and its
    /// shrinking `log` if one of them has a simpler one. `test_certainty` says whether a
    /// counterexample is certain, which means that it holds however the file is interpreted.
    pub(crate) fn choose_simplest(
        best: &mut Counterexample,
        has_preface: bool,
        log: &mut Option<ShrinkLog>,
        file: &HistoryFile,
        test_certainty: Scrutiny,
        budget: &Budget,
    ) -> Self {
        let budget = Budget {
            steps: budget.steps.min(STEPS_MAX),
            threads: 1,
            ..budget.clone()
        };
        let mut comparison = Comparison::default();
        let rivals = comparison.check_other_keys(best, file, &budget, log.is_some());
        if rivals.is_empty() {
            return comparison;
        }

        // A certain counterexample beats an uncertain one, and then the simpler one wins.
        let certainty = test_certainty(file, best, &budget);
        comparison.record_illegal_key(best, certainty);
        let mut is_certain = certainty == Certainty::Certain;
        let mut best_difficulty = difficulty(best, has_preface);
        for rival in rivals {
            let rival_difficulty = difficulty(&rival.found, rival.has_preface);
            let certainty = test_certainty(file, &rival.found, &budget);
            comparison.record_illegal_key(&rival.found, certainty);
            if certainty == Certainty::Certain
                && (!is_certain || rival_difficulty < best_difficulty)
            {
                *best = rival.found;
                *log = rival.log;
                best_difficulty = rival_difficulty;
                is_certain = true;
            }
        }

        comparison.illegal.sort();
        Comparison {
            is_certain,
            ..comparison
        }
    }

    /// Lists the key of `found` as illegal, unless that is doubted.
    fn record_illegal_key(&mut self, found: &Counterexample, certainty: Certainty) {
        if certainty != Certainty::Doubted {
            self.illegal.extend(found.key.clone());
        }
    }

    /// Checks each key but that of `first`, and returns the counterexamples found. The work is
    /// limited, and the keys that get no verdict are counted in `self.unchecked`.
    fn check_other_keys(
        &mut self,
        first: &Counterexample,
        file: &HistoryFile,
        budget: &Budget,
        logs_shrinking: bool,
    ) -> Vec<Rival> {
        let mut rivals = Vec::new();
        let mut operations_left = OPERATIONS_MAX;
        for (key, operations) in file.history.by_key() {
            if first.key.as_ref() == Some(&key) {
                continue;
            }
            if rivals.len() == KEYS_MAX || operations.len() > operations_left || budget.stopped() {
                self.unchecked += 1;
                continue;
            }

            operations_left -= operations.len();
            let key_history = CompactHistory::of(file.model(), &file.history.select(&operations));
            let decision = decide_compact(file.initial.as_ref(), &key_history, budget);
            let detailed = DetailedJudgement::conclude(decision, logs_shrinking, 0.0);
            match detailed.judgement.verdict {
                Verdict::Illegal(rival) => rivals.push(Rival {
                    found: *rival,
                    has_preface: detailed.has_preface,
                    log: detailed.shrinking,
                }),
                Verdict::Undecided(_) => self.unchecked += 1,
                Verdict::Linearizable(_) => {}
            }
        }
        rivals
    }

    /// Names the other illegal keys in the explanation of the counterexample that is shown.
    pub(crate) fn name_other_illegal_keys(&self, shown: &mut Counterexample, detail: &mut Detail) {
        let mut others = self.illegal.clone();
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

/// How hard a counterexample is to understand. The fields are compared in order.
#[derive(PartialEq, PartialOrd)]
struct Difficulty {
    lacks_plain_explanation: bool,
    size: usize,
}

fn difficulty(found: &Counterexample, has_preface: bool) -> Difficulty {
    // A headline that begins with an earlier operation ("after ...") is harder to follow, and
    // counts as two more operations.
    let preface = usize::from(has_preface);
    Difficulty {
        lacks_plain_explanation: !found.explanation.is_plain(),
        size: found.operations.operations().len() + 2 * preface,
    }
}
