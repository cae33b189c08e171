//! The HTTP answers to clients: status, body and redirection.

use axum::Json;
use axum::http::StatusCode;
use axum::http::header::LOCATION;
use axum::response::IntoResponse;
use serde_json::{Value, json};
use testimony_consensus::machine::store::{Response, Store};
use testimony_consensus::replica::Reply;

use crate::service::Silence;

/// One answer to one request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Answer {
    pub(crate) status: StatusCode,
    pub(crate) location: Option<String>,
    pub(crate) body: Value,
}

/// A node's term and progress when it answered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Progress {
    pub(crate) term: u64,
    /// How many commands the node had applied; see
    /// [`Service::applied`](crate::service::Service::applied).
    pub(crate) applied: Option<u64>,
}

/// The outcome of an operation that returned no result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    /// The operation certainly has no effect and never will have one.
    Failed,
    /// The operation may have taken effect, or may do so later.
    Unknown,
}

impl Answer {
    /// The answer to a request that succeeded.
    pub(crate) fn done(body: Value) -> Self {
        Answer {
            status: StatusCode::OK,
            location: None,
            body,
        }
    }

    /// An error answer, which says whether the request may have had an effect.
    pub(crate) fn error(status: StatusCode, error: &str, outcome: Outcome) -> Self {
        let outcome = match outcome {
            Outcome::Failed => "failed",
            Outcome::Unknown => "unknown",
        };
        let body = json!({ "error": error, "outcome": outcome });
        Answer {
            status,
            location: None,
            body,
        }
    }

    /// A redirect to the leader.
    pub(crate) fn redirect(leader: &str, location: String) -> Self {
        let body = json!({ "error": "not-leader", "leader": leader, "outcome": "failed" });
        Answer {
            status: StatusCode::TEMPORARY_REDIRECT,
            location: Some(location),
            body,
        }
    }
}

impl IntoResponse for Answer {
    fn into_response(self) -> axum::response::Response {
        let body = (self.status, Json(self.body));
        match self.location {
            Some(location) => ([(LOCATION, location)], body).into_response(),
            None => body.into_response(),
        }
    }
}

/// Turns the service's reply into an answer.
pub(crate) fn of_reply(reply: Reply<Store>, is_read: bool, progress: Progress) -> Answer {
    let unavailable = StatusCode::SERVICE_UNAVAILABLE;
    match reply {
        Reply::Session(session) => {
            Answer::done(json!({ "session": session, "term": progress.term }))
        }
        Reply::Applied(response) | Reply::Answer(response) => of_response(response, progress),
        Reply::Done => Answer::done(json!({})),
        Reply::SessionExpired => {
            Answer::error(StatusCode::CONFLICT, "session-expired", Outcome::Failed)
        }
        Reply::Uncertain if is_read => Answer::error(unavailable, "uncertain", Outcome::Failed),
        Reply::Uncertain => Answer::error(unavailable, "uncertain", Outcome::Unknown),
        Reply::Refused(why) => Answer::error(StatusCode::CONFLICT, &why, Outcome::Failed),
        Reply::NotLeader { .. } => Answer::error(unavailable, "no-leader", Outcome::Failed),
    }
}

/// The answer to a request that got no reply.
pub(crate) fn of_silence(silence: Silence, is_read: bool) -> Answer {
    let unknown = if is_read {
        Outcome::Failed
    } else {
        Outcome::Unknown
    };
    let (error, outcome) = match silence {
        Silence::Overloaded => ("overloaded", Outcome::Failed),
        Silence::Stopping => ("stopping", Outcome::Failed),
        Silence::Stopped => ("uncertain", unknown),
        Silence::Timeout => ("timeout", unknown),
    };
    Answer::error(StatusCode::SERVICE_UNAVAILABLE, error, outcome)
}

fn of_response(response: Response, progress: Progress) -> Answer {
    let mut body = match response {
        Response::Value(value) => json!({ "value": value }),
        Response::Done => json!({}),
        Response::Swapped => json!({ "swapped": true }),
        Response::Mismatch(actual) => json!({ "swapped": false, "actual": actual }),
        Response::Found(result) => json!({ "result": result }),
        Response::Sum(result) => json!({ "result": result }),
        Response::Conflict => {
            return Answer::error(StatusCode::CONFLICT, "conflict", Outcome::Failed);
        }
        Response::WrongType(why) => {
            return Answer::error(StatusCode::UNPROCESSABLE_ENTITY, &why, Outcome::Failed);
        }
    };
    body["term"] = json!(progress.term);
    if let Some(applied) = progress.applied {
        body["applied"] = json!(applied);
    }
    Answer::done(body)
}
