//! Logs how a Raft node answers its peers, for crates that do not. The lines are the same for all
//! of them, so that `evidence.py` can judge their runs alike.

use tracing::info;

use crate::peers::PAUSE_AFTER_ERROR;

/// The term and the index of an entry.
type LogId = (u64, u64);

/// Also pauses, because a leader may repeat a refused call at once, and would spin.
pub async fn log_conflict(after: LogId, hint: LogId) {
    info!("refused the entries after {after:?} with the hint {hint:?}");
    tokio::time::sleep(PAUSE_AFTER_ERROR).await;
}

/// `theirs` ends the candidate's log, and `ours` the voter's.
pub fn log_vote(term: u64, is_granted: bool, theirs: LogId, ours: LogId) {
    let verb = ["refused", "granted"][usize::from(is_granted)];
    let age = ["no newer", "newer"][usize::from(theirs > ours)];
    let length = ["no shorter", "shorter"][usize::from(theirs.1 < ours.1)];
    info!("{verb} a vote in term {term}: the log up to {theirs:?} is {age} and {length}");
}
