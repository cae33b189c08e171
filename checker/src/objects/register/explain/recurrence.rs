//! Explains a value that came back more often than operations can have written it.
//!
//! An operation saw the value, then an operation found another one, and then an operation saw the
//! first again: so it was made in between. Of operations each of which ended before the next began,
//! that is so whatever the others did. Where the value was made more often than there are
//! operations that can have made it, no order explains it. Such contradictions are left where
//! updates have an unknown outcome: each of these explains one wrong answer.

use testimony_core::{Answer, Call, Operation, Value};

use super::effects::{made, pair, seen};
use crate::explain::scene::times;
use crate::explain::words::{Words, short};
use crate::sorting::sorted_once;
use crate::spec::explanation::Explanation;
use crate::spec::operations::{answer, precedes};

/// A sequence of non-overlapping operations that alternately show a value present and absent.
struct Alternation<'a> {
    value: &'a Value,
    operations: &'a [Operation<Call, Answer>],
    alternating_ops: Vec<usize>,
    /// How often the value must have been written along the sequence.
    required_writes: usize,
}

/// Explains an illegal history of a register that starts as `initial`, if some value appeared more
/// often than operations can have written it.
pub(super) fn explain(
    initial: &Value,
    operations: &[Operation<Call, Answer>],
    words: &Words<'_>,
) -> Option<Explanation> {
    let anchor = words.anchor().map(|anchor| anchor.call.index);
    let anchor = anchor.map(|anchor| operations.iter().position(|op| op.call.index == anchor));
    let (start, first) = match anchor {
        None => (initial.clone(), None),
        Some(Some(anchor)) => (made(&operations[anchor])?, Some(anchor)),
        // The value after the omitted operations is unknown.
        Some(None) => return None,
    };
    let values = sorted_once(operations.iter().filter_map(seen));
    let turns = values
        .iter()
        .map(|value| Alternation::find_longest(value, operations, &start, first));
    turns
        .filter_map(|turns| turns.explanation(words))
        .min_by_key(|explanation| explanation.marked.len())
}

impl<'a> Alternation<'a> {
    /// Builds the longest alternation after the operation `first`, greedily: the candidate that
    /// ends first is always as good as any other.
    fn find_longest(
        value: &'a Value,
        operations: &'a [Operation<Call, Answer>],
        start: &Value,
        first: Option<usize>,
    ) -> Self {
        let mut turns = Alternation {
            value,
            operations,
            alternating_ops: Vec::new(),
            required_writes: 0,
        };
        let mut last = first;
        let mut is_there = start == value;
        while let Some(next) = turns.next(last, !is_there) {
            is_there = !is_there;
            turns.required_writes += usize::from(is_there);
            turns.alternating_ops.push(next);
            last = Some(next);
        }
        turns
    }

    /// The completed operation that ends first of those that began after the last and say that the
    /// cell was the value, or that it was not.
    fn next(&self, last: Option<usize>, is_there: bool) -> Option<usize> {
        let says = |op: &Operation<Call, Answer>| {
            if is_there {
                says_there(op, self.value)
            } else {
                says_gone(op, self.value)
            }
        };
        (0..self.operations.len())
            .filter(|&op| answer(&self.operations[op]).is_some() && says(&self.operations[op]))
            .filter(|&op| last.is_none_or(|last| precedes(self.operations, last, op)))
            .min_by_key(|&op| self.operations[op].returned)
    }

    /// Reports a value that appeared more often than it was written: for example, reads returned
    /// 1, 2 and 1, but only one operation wrote 1. Returns `None` if there are enough writes.
    fn explanation(&self, words: &Words<'_>) -> Option<Explanation> {
        // Count the writes in the whole recording, since the counterexample may omit some.
        let last_op = words.recorded(*self.alternating_ops.last()?);
        let writes: Vec<_> = words
            .since_anchor()
            .filter(|op| self.may_write_value_before(op, last_op))
            .collect();
        if writes.len() >= self.required_writes {
            return None;
        }

        Some(Explanation {
            headline: self.describe_too_few_writes(writes.len(), words),
            sentences: self.describe_evidence(&writes, words),
            marked: self.indices(),
            ..Explanation::default()
        })
    }

    /// Whether `op` can have written the value to the key of `other` before `other` returned.
    fn may_write_value_before(
        &self,
        op: &Operation<Call, Answer>,
        other: &Operation<Call, Answer>,
    ) -> bool {
        let is_in_time = Some(op.called) <= other.returned;
        is_in_time && op.input.key == other.input.key && made(op).as_ref() == Some(self.value)
    }

    /// Says how often the value appeared, and that it has only `write_count` possible writes.
    fn describe_too_few_writes(&self, write_count: usize, words: &Words<'_>) -> String {
        let object = words.object();
        let value = short(self.value);
        let too_few = match write_count {
            0 => "no operation can have written that by then".to_owned(),
            1 => "only one operation can have written that by then".to_owned(),
            more => format!("only {more} operations can have written that by then"),
        };
        let how_often = times(self.required_writes);
        format!("the {object} became {value} at least {how_often}, but {too_few}")
    }

    /// Describes the operations that saw the value come and go, and then its `writes`.
    fn describe_evidence(
        &self,
        writes: &[&Operation<Call, Answer>],
        words: &Words<'_>,
    ) -> Vec<String> {
        let mut sentences = Vec::new();
        for &op in &self.alternating_ops {
            sentences.push(format!("{}.", words.sentence(op)));
        }
        if !writes.is_empty() {
            let value = short(self.value);
            let descriptions: Vec<String> = writes
                .iter()
                .map(|op| words.of_one(op).sentence(0))
                .collect();
            sentences.push(format!(
                "By then only this can have written {value}: {}.",
                descriptions.join("; ")
            ));
        }
        sentences
    }

    fn indices(&self) -> Vec<u64> {
        let calls = self
            .alternating_ops
            .iter()
            .map(|&op| self.operations[op].call.index);
        calls.collect()
    }
}

/// Whether a completed operation says that the cell was a value at some moment between its call and
/// its return.
fn says_there(operation: &Operation<Call, Answer>, value: &Value) -> bool {
    seen(operation).as_ref() == Some(value) || made(operation).as_ref() == Some(value)
}

/// Whether a completed operation shows that the cell held something other than `value`.
fn says_gone(operation: &Operation<Call, Answer>, value: &Value) -> bool {
    let other = |found: Option<Value>| found.is_some_and(|found| found != *value);
    let unmatched = answer(operation).is_some_and(|answer| answer.swapped == Some(false))
        && pair(&operation.input).is_some_and(|(old, _)| old == *value);
    unmatched || other(seen(operation)) || other(made(operation))
}

#[cfg(test)]
mod tests {
    use prerequisites::history_seeds;
    use rand::{RngExt, SeedableRng};
    use rand_chacha::ChaCha8Rng;
    use testimony_core::Model;

    use super::*;
    use crate::objects::tests::lines::{history, wording};
    use crate::simulated::{Fault, Schedule, simulate};

    fn explained(lines: &str) -> Option<Explanation> {
        let history = history(Model::CasRegister, lines);
        let words = Words::new(wording(Model::CasRegister), &history);
        explain(&Value::Null, history.operations(), &words)
    }

    /// Two updates to 1 of unknown outcome, and two reads that see 1 after a write of 2.
    const UNKNOWN: &str = "
        1 invoke write 1
        2 invoke cas [3,1]
        3 invoke write 2
        3 ok write 2
        4 invoke read null
        4 ok read 1
        4 invoke write 2
        4 ok write 2
        4 invoke read null
        4 ok read 1";

    #[test]
    fn a_value_that_came_back_more_often_than_it_can_have_been_made() {
        assert!(explained(UNKNOWN).is_none());
        let again = "
        4 invoke cas [1,5]
        4 ok cas [1,5] \"swapped\":false
        4 invoke read null
        4 ok read 1";
        let told = explained(&format!("{UNKNOWN}{again}")).unwrap();
        assert_eq!(
            told.headline,
            "the register became 1 at least 3 times, but only 2 operations can have written that \
            by then"
        );
        assert_eq!(told.marked.len(), 5);
        let only = told.sentences.last().unwrap();
        assert!(
            only.starts_with("By then only this can have written 1: p1 wrote 1 ("),
            "{only}"
        );
    }

    /// The pattern is a proof, so no history that has an order shows it.
    #[test]
    fn nothing_is_said_of_a_history_that_has_an_order() {
        let mut told = 0;
        for seed in history_seeds(500, 20) {
            let mut rng = ChaCha8Rng::seed_from_u64(seed);
            let schedule = Schedule {
                processes: rng.random_range(1..=5),
                operations: 30,
                values: rng.random_range(1..=3),
                unknown: 0.1,
                failed: 0.1,
                tie: [0.0, 0.5][rng.random_range(0..2)],
                fault: rng.random_bool(0.5).then_some((Fault::Stale, 0.3)),
                haste: 0.5,
                actual: rng.random_bool(0.5),
                initial: Value::Int(1),
                ..Schedule::of(Model::CasRegister)
            };
            let (history, faulty) = simulate(&schedule, &mut rng);
            let words = Words::new(wording(schedule.model), &history);
            let explanation = explain(&schedule.initial, history.operations(), &words);
            assert!(
                faulty || explanation.is_none(),
                "seed {seed}: {explanation:#?}"
            );
            told += usize::from(explanation.is_some());
        }
        assert!(told > 20, "only {told} times something was said");
    }

    /// The initial value needs no write.
    #[test]
    fn the_initial_value_needs_no_write() {
        let lines = "
        0 invoke read null
        0 ok read null
        0 invoke write 2
        0 ok write 2
        1 invoke write null
        0 invoke read null
        0 ok read null";
        assert!(explained(lines).is_none());
        let again = "
        0 invoke write 2
        0 ok write 2
        0 invoke read null
        0 ok read null";
        assert!(explained(&format!("{lines}{again}")).is_some());
    }
}
