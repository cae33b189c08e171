//! Chooses the contradiction to tell where several keys are illegal.

use testimony_checker::{Budget, Counterexample, Verdict, decide_compact};
use testimony_history::{CompactHistory, Value};

use crate::files::keys::{KEYS_MAX, listed};

/// A better example is a courtesy, and its cost is bounded the same on every machine: so many
/// operations of other keys are judged, each key within so many steps.
const OPERATIONS_MAX: usize = 20_000;

const STEPS_MAX: u64 = 20_000;

/// Puts the easiest contradiction in the place of the one that was found first: one with a plain
/// sentence, and of these the shortest. A sentence about the other illegal keys, if there are any.
pub(crate) fn prefer_easiest(
    found: &mut Counterexample,
    history: &CompactHistory,
    initial: Option<&Value>,
    budget: &Budget,
) -> Option<String> {
    let first = found.key.clone()?;
    let budget = Budget {
        steps: budget.steps.min(STEPS_MAX),
        threads: 1,
        ..budget.clone()
    };
    let mut left = OPERATIONS_MAX;
    let rivals = history
        .by_key()
        .into_iter()
        .filter(|(key, _)| *key != first)
        .filter_map(|(_, numbers)| {
            left = left.checked_sub(numbers.len())?;
            let part = CompactHistory::of(history.model(), &history.select(&numbers));
            match decide_compact(initial, &part, &budget).conclude().verdict {
                Verdict::Illegal(rival) => Some(*rival),
                Verdict::Linearizable(_) | Verdict::Undecided(_) => None,
            }
        });
    let mut others = Vec::new();
    for mut rival in rivals.take(KEYS_MAX) {
        if difficulty(&rival) < difficulty(found) {
            std::mem::swap(found, &mut rival);
        }
        others.extend(rival.key);
    }
    others.sort();
    (!others.is_empty()).then(|| {
        format!(
            "Also not linearizable: {} (`testimony explain` with --key tells of one).",
            listed(&others)
        )
    })
}

fn difficulty(found: &Counterexample) -> (bool, usize) {
    (
        !found.explanation.is_plain(),
        found.operations.operations().len(),
    )
}
