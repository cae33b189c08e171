//! Replaying the orders of objects of any kind, one for each key, by the verifier of
//! [witnesses](crate::spec::witness).

use std::borrow::Cow;

use testimony_core::compact::{CompactHistory, Fate, NEVER, ValueId};
use testimony_core::{Operation, Origin, Outcome, Value};

use crate::spec::decode::{Decode, decode_row};
use crate::spec::witness::{Meaning, Replay, WitnessError};

/// Whether the orders of some keys explain some operations (`numbers`): they have every completed
/// one once, unknown ones at most once, and no others; and each is as real time allows and as an
/// object that begins as `object` answers. An error says what does not hold. O(n), but for `after`
/// links.
pub(crate) fn objects<B: Decode>(
    object: &B,
    history: &CompactHistory,
    numbers: &[u32],
    orders: &[(Option<Value>, Vec<u32>)],
) -> Result<(), WitnessError> {
    let operation = |number: usize| Cow::Owned(operation(history, number));
    let object = InColumns { object, history };
    let mut replay = Replay::new(&object, &operation, history.len());
    for (key, order) in orders {
        replay.follow(key, order.iter().map(|&number| Ok(number as usize)))?;
    }
    replay.nothing_is_missing(numbers.iter().map(|&number| number as usize))
}

/// An operation whose input is only its row number. The row is decoded when it is replayed.
type NumberedRow = Operation<usize, ()>;

fn operation(history: &CompactHistory, number: usize) -> NumberedRow {
    let row = &history.rows()[number];
    let links = history.links();
    let link = links.binary_search_by_key(&number, |&(later, _)| later as usize);
    let link = link.ok().map(|at| links[at]);
    Operation {
        process: history.process(number),
        input: number,
        outcome: match row.fate {
            Fate::Completed | Fate::Swapped | Fate::NotSwapped => Outcome::Completed(()),
            Fate::Failed => Outcome::Failed,
            Fate::Unknown => Outcome::Unknown,
        },
        called: row.called,
        returned: (row.returned != NEVER).then_some(row.returned),
        after: link.map(|(_, earlier)| earlier),
        call: Origin {
            index: history.index(number),
            ..Origin::default()
        },
        end: None,
    }
}

/// A model, and the columns from which its operations are decoded.
struct InColumns<'h, B> {
    object: &'h B,
    history: &'h CompactHistory,
}

impl<B: Decode> Meaning<usize, ()> for InColumns<'_, B> {
    type State = B::State;

    fn init(&self) -> B::State {
        self.object.init()
    }

    fn is_on(&self, operation: &NumberedRow, key: &Option<Value>) -> bool {
        let id = self.history.rows()[operation.input].key;
        (id != ValueId::ABSENT).then(|| self.history.values().get(id)) == *key
    }

    fn advance(&self, state: &mut B::State, operation: &NumberedRow) -> bool {
        decode_row::<B>(self.history, operation.input)
            .is_ok_and(|(input, seen)| self.object.advance(state, &input, seen.as_ref()))
    }

    fn describe(&self, operation: &NumberedRow) -> String {
        match decode_row::<B>(self.history, operation.input) {
            Ok((input, seen)) => self.object.describe(&input, seen.as_ref()),
            Err(problem) => problem,
        }
    }
}
