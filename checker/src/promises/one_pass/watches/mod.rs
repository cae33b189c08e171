//! Watches: they deliver the changes of a store in the order of their revisions, once and without
//! gaps, as etcd's API guarantees say.
//!
//! Every answer names revisions, so the order of the updates is known and needs no search.
//! Revisions may have gaps: a watch has missed a change only if another operation shows it.

mod changes;
mod coverage;
mod evidence;
mod keys;
mod progress;
mod readers;
mod shapes;
mod states;
mod unseen;

use super::census::{ACKNOWLEDGED, DIVERGED, EXCUSED};
use super::inspection::Inspection;
use crate::spec::verdict::Reason;
use changes::StoreChanges;

const DELIVERED: &str = "events delivered";
const UNEXPLAINED: &str = "made by no update";
const DUPLICATED: &str = "made twice";
const UNTIMELY: &str = "revisions against real time";
const DISORDERED: &str = "repeated or out of order";
const UNWANTED: &str = "not asked for";
const GAPS: &str = "watches with a gap";
const MISREAD: &str = "wrong reads";
const MISREMOVED: &str = "wrong removals";
const COMPACTED: &str = "watches refused after a compaction";
const NEVER_WATCHED: &str = "never watched";

/// The rules, from the one that says most about a bug to the one that says least.
#[derive(Clone, Copy)]
enum WatchRule {
    OneUpdate,
    Made,
    RealTime,
    InOrder,
    Complete,
    Read,
    Removal,
}

/// Checks a store with revisions and watches, such as etcd. Violations go to `inspection`. An error
/// says why the history cannot pass even without one.
pub(super) fn inspect(inspection: &mut Inspection<'_>) -> Result<(), Reason> {
    let names = [
        ACKNOWLEDGED,
        DELIVERED,
        DIVERGED,
        UNEXPLAINED,
        DUPLICATED,
        UNTIMELY,
        DISORDERED,
        UNWANTED,
        GAPS,
        MISREAD,
        MISREMOVED,
        COMPACTED,
        NEVER_WATCHED,
        EXCUSED,
    ];
    inspection.census.begin("changes", &names);
    shapes::check(inspection.history)?;

    // Find the changes of each revision: first from the updates, and then from watches and reads.
    let progress = progress::RevisionProgress::track(inspection);
    let mut store = StoreChanges::acknowledged(&progress, inspection)?;
    let mut watches = readers::check_answers(&mut store, inspection)?;
    store.match_unacknowledged(&progress, inspection)?;

    // Each watch must have delivered all changes of its keys.
    let keys = keys::KeyOrder::build(&store.all);
    inspection.keys = keys.names.len();
    coverage::number_keys(inspection.history, &keys, &mut watches);
    coverage::find_gaps(&store.all, &keys, &watches, inspection)?;
    let awaited = coverage::first_pending_revision(&store.all, &keys, &watches, inspection);

    // Each read and each removal must fit the state that the changes give the store.
    let unseen = unseen::UnseenChanges::of(&store, &keys, &watches, &progress);
    states::replay(&unseen, inspection)?;

    // A history that has tested nothing does not pass.
    let lack = if inspection.census.number(ACKNOWLEDGED) == 0 {
        "no update was acknowledged with its revision".to_owned()
    } else if inspection.census.number(DELIVERED) == 0 {
        "no watch delivered an event".to_owned()
    } else if let Some(revision) = awaited {
        format!(
            "no watch came as far as the acknowledged revision {revision}, whose events may be \
             lost or still on their way. End the test with a quiet time, and then watch every key \
             to its last change"
        )
    } else {
        return Ok(());
    };
    Err(Reason::Untested(lack))
}
