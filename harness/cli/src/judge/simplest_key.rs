//! Chooses the counterexample to show where several keys are illegal: the smallest of those that a
//! plain sentence explains.

use testimony_checker::{Budget, Counterexample, ShrinkLog, Verdict, decide_compact};
use testimony_history::{CompactHistory, Value};
use testimony_report::counted;

use crate::files::history_file::HistoryFile;
use crate::files::keys::{KEYS_MAX, listed};
use crate::judge::judged::Judged;

/// The verdict is known already, so the comparison is bounded, also without a clock: this many
/// operations of other keys, and this many steps for each key.
const OPERATIONS_MAX: usize = 20_000;
const STEPS_MAX: u64 = 20_000;

/// Whether a key is illegal however the file is read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Certainty {
    /// It is, and its counterexample shows why.
    Certain,
    /// It is, but its counterexample assumes an initial value that the file does not state.
    FromAnotherBeginning,
    /// Another reading may explain it, so the report must not accuse it.
    Doubted,
}

/// Finds how certain it is that the key of a counterexample is illegal.
pub(crate) type Scrutiny = fn(&HistoryFile, &Counterexample, &Budget) -> Certainty;

/// The outcome of comparing the keys.
#[derive(Debug, Default)]
pub(crate) struct Comparison {
    /// Whether the chosen counterexample was found to be [`Certainty::Certain`].
    pub(super) is_certain: bool,
    /// Whether each key is linearizable, and only the clients' orders across keys contradict.
    pub(super) is_across_keys: bool,
    illegal: Vec<Value>,
    /// Keys that got no verdict within the bounds.
    unchecked: usize,
}

/// The counterexample of another key.
struct Rival {
    found: Counterexample,
    has_preface: bool,
    log: Option<ShrinkLog>,
}

impl Comparison {
    /// Checks the other keys, and replaces `found` and its log if one has a simpler counterexample.
    pub(crate) fn of(
        found: &mut Counterexample,
        has_preface: bool,
        log: &mut Option<ShrinkLog>,
        file: &HistoryFile,
        scrutiny: Scrutiny,
        budget: &Budget,
    ) -> Self {
        let budget = Budget {
            steps: budget.steps.min(STEPS_MAX),
            threads: 1,
            ..budget.clone()
        };
        let mut comparison = Comparison::default();
        let rivals = comparison.rivals(found, file, &budget, log.is_some());
        if rivals.is_empty() {
            return comparison;
        }
        let mut stands = |it: &Counterexample| {
            let certainty = scrutiny(file, it, &budget);
            if certainty != Certainty::Doubted {
                comparison.illegal.extend(it.key.clone());
            }
            certainty == Certainty::Certain
        };
        let mut is_certain = stands(found);
        let mut least = difficulty(found, has_preface);
        for rival in rivals {
            let its_difficulty = difficulty(&rival.found, rival.has_preface);
            if stands(&rival.found) && (!is_certain || its_difficulty < least) {
                *found = rival.found;
                *log = rival.log;
                least = its_difficulty;
                is_certain = true;
            }
        }
        comparison.illegal.sort();
        Comparison {
            is_certain,
            ..comparison
        }
    }

    /// The counterexamples of the other keys.
    fn rivals(
        &mut self,
        first: &Counterexample,
        file: &HistoryFile,
        budget: &Budget,
        logs: bool,
    ) -> Vec<Rival> {
        let (mut rivals, mut left) = (Vec::new(), OPERATIONS_MAX);
        let keys = file.history.by_key().into_iter();
        for (_, numbers) in keys.filter(|(key, _)| Some(key) != first.key.as_ref()) {
            if rivals.len() == KEYS_MAX || numbers.len() > left || budget.stopped() {
                self.unchecked += 1;
                continue;
            }
            left -= numbers.len();
            let part = CompactHistory::of(file.model(), &file.history.select(&numbers));
            let decision = decide_compact(file.initial.as_ref(), &part, budget);
            let judged = Judged::conclude(decision, logs, 0.0);
            match judged.judgement.verdict {
                Verdict::Illegal(rival) => rivals.push(Rival {
                    found: *rival,
                    has_preface: judged.has_preface,
                    log: judged.shrinking,
                }),
                Verdict::Undecided(_) => self.unchecked += 1,
                Verdict::Linearizable(_) => {}
            }
        }
        rivals
    }

    /// Names the other illegal keys in the explanation of the one that is told.
    pub(crate) fn name_others(&self, told: &mut Counterexample) {
        let mut others = self.illegal.clone();
        others.retain(|key| Some(key) != told.key.as_ref());
        if others.is_empty() {
            return;
        }
        let unchecked = match self.unchecked {
            0 => String::new(),
            keys => format!("; {} not checked", counted(keys as u64, "more key")),
        };
        told.explanation.sentences.push(format!(
            "Also not linearizable: {} (`testimony check --key` shows one{unchecked}).",
            listed(&others)
        ));
    }
}

fn difficulty(found: &Counterexample, has_preface: bool) -> (bool, usize) {
    // A headline that begins after another operation asks the reader to follow that one too.
    let preface = usize::from(has_preface);
    (
        !found.explanation.is_plain(),
        found.operations.operations().len() + 2 * preface,
    )
}
