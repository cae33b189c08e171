//! Transactions at the entry points for objects: a whole database is linearizable if its
//! transactions are strictly serializable.

use testimony_core::{Header, Level, RecordedHistory, Transactions, Value};

use super::{Decision, undecided};
use crate::spec::budget::Budget;
use crate::spec::verdict::{Reason, Verdict};
use crate::transactions::{Question, check};

pub(super) fn decide<'a>(
    initial: Option<&Value>,
    history: &RecordedHistory,
    budget: &Budget,
) -> Decision<'a> {
    let judge = || {
        let header = Header {
            initial: initial.cloned(),
            ..Header::default()
        };
        let columns =
            Transactions::of_history(&header, history).map_err(|error| error.to_string())?;
        let question = Question::new(&Header::default(), &[Level::StrictSerializable])?;
        Ok(check(&columns, &question, budget))
    };
    let judgement = judge().unwrap_or_else(|why| {
        undecided(history.operations().len(), Reason::NotCovered(why)).conclude()
    });
    Decision {
        is_illegal: matches!(judgement.verdict, Verdict::Illegal(_)),
        ..Decision::concluded(judgement)
    }
}
