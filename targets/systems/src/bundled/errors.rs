//! Decides the outcome of an operation from the error of a request to a bundled server.
//!
//! This table decides between *failed* and *unknown*, so it decides whether a verdict can be
//! trusted: to call an update failed that happens later manufactures violations. What is not in the
//! table is unknown.
//!
//! | what the client met | certainty | then |
//! |---|---|---|
//! | no connection (refused, or not made in time) | certainly not applied: nothing was sent | next node |
//! | 307 `not-leader` with a place to go | certainly not applied | goes there, at most 5 times in a row, then next node |
//! | 503 `no-leader`, outcome `failed` | certainly not applied | next node |
//! | 503 with outcome `unknown` (`uncertain`, `timeout`) | unknown | next node |
//! | 409 `session-expired`, outcome `failed` | certainly not applied | ends |
//! | 409 with any other reason, outcome `failed` | certainly not applied | ends |
//! | 422 (wrong type), outcome `failed` | certainly not applied | ends |
//! | 400 (malformed), outcome `failed` | certainly not applied | ends |
//! | 200 with a body that is no answer | unknown | ends |
//! | reset or closed after sending, no answer in time | unknown | next node |
//! | any other status or outcome | unknown | next node |
//!
//! "Next node" repeats the request under the same session and sequence number, so that the target
//! applies it once, as long as the operation's time lasts. Over all requests of an operation: if
//! one is answered, that is the answer. Otherwise, if every one was certainly not applied, the
//! operation *failed*. Otherwise its outcome is *unknown*: a later "certainly not applied" speaks
//! only of the repetition, not of what was sent before. An operation that changes nothing (read,
//! contains) and got no answer has *failed*, whatever happened: it may be dropped from a history.
//!
//! Some systems have no sessions and would execute a repeated update again. There an update ends
//! with the first request whose outcome is unknown.

/// Whether a request may have been, or may yet be, applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Certainty {
    /// The request was not applied, and never will be.
    NotApplied,
    /// The outcome is unknown.
    Unknown,
}

/// The client's next step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Next {
    /// Asks the node that the answer names.
    Follow,
    /// Asks the next node.
    Elsewhere,
    /// Gives up, since a retry would get the same answer.
    End,
}

/// A request that was not answered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct RequestError {
    pub(crate) certainty: Certainty,
    pub(crate) next: Next,
    /// The error as the history records it.
    pub(crate) error: String,
}

/// For each HTTP status and `outcome` field: the certainty, and the client's next step.
const ANSWERS: [(u16, &str, Certainty, Next); 6] = [
    (307, "failed", Certainty::NotApplied, Next::Follow),
    (503, "failed", Certainty::NotApplied, Next::Elsewhere),
    (503, "unknown", Certainty::Unknown, Next::Elsewhere),
    (409, "failed", Certainty::NotApplied, Next::End),
    (422, "failed", Certainty::NotApplied, Next::End),
    (400, "failed", Certainty::NotApplied, Next::End),
];

impl RequestError {
    /// An answer other than 200, from its status and its body.
    pub(crate) fn answered(status: u16, body: &serde_json::Value) -> Self {
        let text = |key: &str| body.get(key).and_then(serde_json::Value::as_str);
        let outcome = text("outcome").unwrap_or_default();
        let row = ANSWERS
            .into_iter()
            .find(|&(listed_status, listed_outcome, ..)| {
                listed_status == status && listed_outcome == outcome
            });
        let (certainty, next) = match row {
            Some((_, _, certainty, next)) => (certainty, next),
            None => (Certainty::Unknown, Next::Elsewhere),
        };
        let error = text("error").map_or_else(|| format!("status-{status}"), ToOwned::to_owned);
        RequestError {
            certainty,
            next,
            error,
        }
    }

    /// No connection was made, so nothing was sent.
    pub(crate) fn not_connected(error: &str) -> Self {
        RequestError {
            certainty: Certainty::NotApplied,
            next: Next::Elsewhere,
            error: error.to_owned(),
        }
    }

    /// The error for a request that was sent but got no response, so that its outcome is unknown.
    pub(crate) fn not_answered(error: &str) -> Self {
        let error = error.to_owned();
        RequestError {
            certainty: Certainty::Unknown,
            next: Next::Elsewhere,
            error,
        }
    }

    /// The error for a successful response whose result cannot be read. Its outcome is unknown, and
    /// it is not retried.
    pub(crate) fn not_understood(error: &str) -> Self {
        RequestError {
            certainty: Certainty::Unknown,
            next: Next::End,
            error: error.to_owned(),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_a_status_together_with_its_outcome_is_certain() {
        for (status, outcome, certainty, next) in ANSWERS {
            let body = json!({"error": "word", "outcome": outcome});
            let request_error = RequestError::answered(status, &body);
            assert_eq!(
                (request_error.certainty, request_error.next),
                (certainty, next),
                "{status} {outcome}"
            );
            assert_eq!(request_error.error, "word");
            let silent = RequestError::answered(status, &json!({"error": "word"}));
            assert_eq!(
                silent.certainty,
                Certainty::Unknown,
                "{status} without an outcome"
            );
        }
    }

    #[test]
    fn what_is_not_in_the_table_is_unknown() {
        let body = json!({"outcome": "failed"});
        for status in [100, 201, 204, 301, 404, 500, 502, 504] {
            let request_error = RequestError::answered(status, &body);
            assert_eq!(request_error.certainty, Certainty::Unknown, "{status}");
            assert_eq!(request_error.error, format!("status-{status}"));
        }
    }
}
