//! The staleness of a register, from the versions of its value.

mod delta;
mod staleness;
mod versions;

use testimony_core::{Function, Value};

use super::model::Cell;
use crate::consistency::examination::Counted;
use crate::consistency::findings::Findings;
use crate::consistency::time::Moment;
use crate::spec::decode::Decode;
use versions::KeyVersions;

/// Finds the stale answers of every key, and adds them to `found`.
pub(super) fn examine(
    initial: Option<&Value>,
    found: &mut Findings<'_>,
) -> Result<Counted, String> {
    let cell = Cell::starting_as(initial)?;
    if found
        .history
        .operations()
        .iter()
        .any(|op| op.input.f == Function::Add)
    {
        return Err(ADDS.to_owned());
    }
    found.each_key::<Cell>(|found, key, history, numbers| {
        let versions = &KeyVersions::new(cell.initial(), history, numbers, found.spans);
        let here = versions.answers();
        found.count(&here);
        found.delta.add(versions, &here);
        for stale in staleness::stale_reads(versions, found) {
            // The zones know only times, and a client's own order may show a longer lag.
            let lag = Moment::try_from(stale.lag).unwrap_or(Moment::MAX);
            if lag > found.delta.least {
                found.delta.at_least(lag, false);
            }
            found.add_stale(key, stale);
        }
    })?;
    Ok(Counted::Versions)
}

const ADDS: &str = "staleness and session guarantees are not checked for keys that are incremented";
