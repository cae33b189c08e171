//! The text of Plume, PolySI and IsoVista: `w(key,value,session,transaction)` on each line.

use rustc_hash::FxHashMap;
use testimony_core::{Micro, ReadError, Value, Verb};

use super::collector::{SessionCollector, expected, lines, token};

/// The transaction of a write that was aborted.
const ABORTED: Value = Value::Int(-1);

/// The contents of one line.
struct PlumeStep {
    micro: Micro,
    session: u64,
    transaction: Value,
}

fn step(line: &str) -> Option<PlumeStep> {
    let (verb, rest) = line.split_once('(')?;
    let verb =
        Verb::from_name(verb.trim()).filter(|verb| matches!(verb, Verb::Read | Verb::Write))?;
    let mut parts = rest.strip_suffix(')')?.split(',');
    let mut next = || token(parts.next()?);
    let micro = Micro::new(verb, next()?, next()?);
    let session = match next()? {
        Value::Int(signed) => signed.cast_unsigned(),
        other => other.to_u64()?,
    };
    let transaction = next()?;
    parts.next().is_none().then_some(PlumeStep {
        micro,
        session,
        transaction,
    })
}

pub(super) fn read(text: &str) -> Result<SessionCollector, ReadError> {
    let mut collector = SessionCollector::default();
    let mut places = FxHashMap::default();
    for (number, line) in lines(text) {
        let wrong = || expected("r(key,value,session,transaction) or w(...)", number, line);
        let PlumeStep {
            micro,
            session,
            transaction,
        } = step(line).ok_or_else(wrong)?;
        let is_committed = transaction != ABORTED;
        let place = *places.entry((session, transaction)).or_insert_with(|| {
            collector.begin(session, Some(number)).is_committed = is_committed;
            collector.transactions.len() - 1
        });
        collector.transactions[place].micros.push(micro);
    }
    Ok(collector.starting_at_zero())
}
