//! Verifies that a fault or a heal took effect on every node.

use std::collections::BTreeSet;
use std::fmt::Display;

use futures_util::future::join_all;
use testimony_engine::NodeName;
pub(crate) use testimony_engine::journal::Seen;

/// Runs `act` on all nodes concurrently. Waits for all of them, and joins the errors.
pub(crate) async fn all<'a, F>(
    nodes: &'a BTreeSet<NodeName>,
    act: impl Fn(&'a NodeName) -> F,
) -> Seen
where
    F: Future<Output = Result<(), String>> + Send,
{
    let results = join_all(nodes.iter().map(act)).await;
    let failed: Vec<String> = results.into_iter().filter_map(Result::err).collect();
    if failed.is_empty() {
        Ok(None)
    } else {
        Err(failed.join("; "))
    }
}

/// The result of a failed heal of a fault that kept a node's process from running. Such a fault
/// ends with its process, so it is healed once that is gone. The monitor judges the exit.
pub(crate) fn over_if_ended(error: String, is_running: bool) -> Result<(), String> {
    if is_running { Err(error) } else { Ok(()) }
}

/// Returns a function that formats an error, with the node or link `place` as a prefix.
pub(crate) fn prefix_error<E: Display>(place: impl Display) -> impl FnOnce(E) -> String {
    move |error| format!("{place}: {error}")
}

/// Formats an error as the text that a failed fault or heal reports.
pub(crate) fn error_text(error: impl Display) -> String {
    format!("{error}")
}

/// The error for a fault or heal that was not verified within `limit`.
pub(crate) fn too_late(what: &str, limit: std::time::Duration) -> String {
    let millis = limit.as_millis();
    format!("took longer than {millis} ms to verify the {what} (`verify_timeout`)")
}
