//! Logs how a Raft node answers its peers, for crates that do not. The lines are the same for all
//! of them, so that `evidence.py` can judge their runs alike.

use tracing::info;

use crate::peers::PAUSE_AFTER_ERROR;

/// The term and the index of an entry.
type LogId = (u64, u64);

/// Logs a rejected append. It also pauses, because a leader may retry at once, and would spin.
pub async fn log_conflict(after: LogId, hint: LogId) {
    info!("refused the entries after {after:?} with the hint {hint:?}");
    tokio::time::sleep(PAUSE_AFTER_ERROR).await;
}

/// Logs the answer to a vote request. `theirs` is the candidate's last entry, and `ours` the
/// voter's.
pub fn log_vote(term: u64, is_granted: bool, theirs: LogId, ours: LogId) {
    let (_, their_index) = theirs;
    let (_, our_index) = ours;
    let verb = if is_granted { "granted" } else { "refused" };
    let age = if theirs > ours { "newer" } else { "no newer" };
    let length = if their_index < our_index {
        "shorter"
    } else {
        "no shorter"
    };
    info!("{verb} a vote in term {term}: the log up to {theirs:?} is {age} and {length}");
}
