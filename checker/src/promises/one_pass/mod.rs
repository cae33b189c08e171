//! The promises that need no search: eventual consistency, streams, watches, locks with several
//! holds, unique ids and echoes.
//!
//! They are judged on the columns of a history, in time that is linear in its size but for sorting.

mod answers;
mod census;
mod eventual;
mod excerpt;
mod final_reads;
mod inspection;
mod locks;
mod streams;
mod watches;

use testimony_history::compact::Fate;
use testimony_history::{CompactHistory, Promise};

use super::words::meaning;
use crate::spec::verdict::{Algorithm, Exhausted, Judgement, Reason, Verdict, Witness};
pub use census::{Census, CensusCount, Spread};
pub use final_reads::{Circumstances, last_reads};
use inspection::Inspection;

/// Whether [`judge`] decides this promise.
pub fn covers(promise: Promise) -> bool {
    use Promise::{Echo, Eventual, Reentrant, Semaphore, SetFull, Stream, Unique, Watch};
    matches!(
        promise,
        Eventual(_) | SetFull | Stream(_) | Watch(_) | Semaphore(_) | Reentrant | Unique | Echo
    )
}

/// Judges a history by a promise that this module [`covers`], and counts what became of its
/// updates. The verdict [`Verdict::Linearizable`] says that the promise is kept, and has an empty
/// witness.
pub fn judge(
    history: &CompactHistory,
    promise: Promise,
    circumstances: Circumstances<'_>,
) -> (Judgement, Census) {
    let mut inspection = Inspection::of(history, promise, circumstances);
    let decided = match promise.fitting(history.model()) {
        Err(problem) => Err(Reason::NotCovered(problem)),
        Ok(Promise::Eventual(_) | Promise::SetFull) => eventual::inspect(&mut inspection),
        Ok(Promise::Stream(_)) => streams::inspect(&mut inspection),
        Ok(Promise::Watch(_)) => watches::inspect(&mut inspection),
        Ok(Promise::Semaphore(_) | Promise::Reentrant) => locks::inspect(&mut inspection),
        Ok(Promise::Unique) => answers::inspect_ids(&mut inspection),
        Ok(Promise::Echo) => answers::inspect_echoes(&mut inspection),
        Ok(other) => Err(Reason::NotCovered(format!("`{other}` needs a search"))),
    };
    let verdict = match (inspection.breach, decided) {
        (Some((_, mut found)), _) => {
            let key = found.key.as_ref().and_then(|it| history.values().find(it));
            let rows = history.rows().iter().filter(|row| row.fate != Fate::Failed);
            let of_key = rows.filter(|row| key.is_none_or(|key| row.key == key));
            found.original_operations = of_key.count();
            found.explanation.sentences.push(meaning(promise));
            Verdict::Illegal(Box::new(found))
        }
        (None, Err(reason)) => Verdict::Undecided(Exhausted::because(reason)),
        (None, Ok(())) => Verdict::Linearizable(Witness::default()),
    };
    let judgement = Judgement {
        verdict,
        operations: history.len(),
        partitions: inspection.keys,
        steps: history.len() as u64,
        stored: 0,
        algorithms: vec![Algorithm::Promise],
    };
    (judgement, inspection.census)
}
