//! The lines of the client protocol. Pure.

use serde::{Deserialize, Deserializer};
use serde_json::{Value as Json, json};
use testimony_core::{Answer, Call, Function};
use testimony_engine::json::{from_value, parse};
use testimony_engine::scenario::secrets::Secrets;
use testimony_engine::{NodeStatus, Plan, ProcessId, Role, WorkloadKind};

use crate::scenario::address::Address;
use crate::scenario::question::{self, Question, excerpt};

const VERSION: u32 = 1;

/// The kind of request that was sent to the client program, which decides how its answer is read.
#[derive(Debug)]
pub(crate) enum Asked {
    Init,
    Status,
    Digest,
    Call(Call),
}

/// A decoded answer of the program.
#[derive(Debug, PartialEq)]
pub(crate) enum Outcome {
    Offers(Vec<String>),
    Serves(NodeStatus),
    /// A digest, and the applied position that it belongs to or null.
    Holds(Json, Json),
    Completed(Answer),
    Failed(String),
    Elsewhere(String),
    Unknown(String),
}

/// One answer line of the client program. Unknown fields are refused, so that a misspelt `value`
/// does not pass for an absent one.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Line {
    pub(crate) id: u64,
    r#type: String,
    #[serde(default, deserialize_with = "present")]
    value: Option<Json>,
    error: Option<String>,
}

/// Tells null from a missing field.
fn present<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Json>, D::Error> {
    Json::deserialize(from).map(Some)
}

pub(crate) fn init(plan: &Plan) -> Json {
    let mut line = json!({
        "f": "init",
        "protocol": VERSION,
        "workload": plan.workload.name.name(),
        "isolation": plan.isolation.as_deref(),
        "clients": plan.clients,
        "timeout_ms": u64::try_from(plan.call_timeout.as_millis()).unwrap_or(u64::MAX),
    });
    if plan.workload.name == WorkloadKind::Own {
        line["operations"] = plan.operations().into();
    }
    line
}

/// A request without arguments.
pub(crate) fn request(f: &str, to: &Address) -> Json {
    json!({"f": f, "node": to.node.as_str(), "host": to.host, "port": to.port})
}

pub(crate) fn call(question: &Question<'_>, process: ProcessId, to: &Address) -> Json {
    let mut line = request(question.name, to);
    line["process"] = process.0.into();
    for (name, value) in &question.arguments {
        line[*name] = from_value(value);
    }
    line
}

pub(crate) fn numbered(mut request: Json, id: u64) -> String {
    request["id"] = id.into();
    request.to_string()
}

impl Line {
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        if !text.starts_with('{') {
            return Err("it is not a JSON object; write logs to standard error".to_owned());
        }
        let within =
            |error: serde_json::Error| error.to_string().replace("line 1 column", "column");
        parse(text).map_err(within)
    }

    /// Redacts secrets in the line's error. That comes before the error is shortened, since a part
    /// of a secret would not be recognised.
    pub(crate) fn redacted(mut self, secrets: &Secrets) -> Self {
        self.error = self.error.map(|error| secrets.redact(&error).into_owned());
        self
    }

    pub(crate) fn outcome(self, asked: &Asked, workload: WorkloadKind) -> Result<Outcome, String> {
        let error = self.error.filter(|error| !error.is_empty());
        let reason = || excerpt(error.as_deref().unwrap_or(&self.r#type));
        match self.r#type.as_str() {
            "ok" if error.is_some() => Err("an `ok` cannot have an `error`".to_owned()),
            "ok" => success(asked, workload, self.value),
            "fail" => Ok(Outcome::Failed(reason())),
            "elsewhere" => Ok(Outcome::Elsewhere(reason())),
            "unknown" | "info" => Ok(Outcome::Unknown(reason())),
            _ => Err("`type` must be ok, fail, elsewhere or unknown".to_owned()),
        }
    }
}

fn success(asked: &Asked, workload: WorkloadKind, value: Option<Json>) -> Result<Outcome, String> {
    let is_missing = value.is_none();
    let told = value.unwrap_or_default();
    let (name, outcome) = match asked {
        Asked::Init => {
            let offers = Vec::deserialize(told).map(Outcome::Offers);
            (
                "init",
                offers.or(Err(
                    r#"the program's operations, such as ["read", "write"]"#,
                )),
            )
        }
        Asked::Status => ("status", status(&told).map(Outcome::Serves)),
        Asked::Digest => ("digest", digest(&told)),
        Asked::Call(call) if is_missing && finds(&call.f) => {
            (call.f.name(), Err("present, and null if nothing was found"))
        }
        Asked::Call(call) => (
            call.f.name(),
            question::answer(call, workload, &told).map(Outcome::Completed),
        ),
    };
    outcome.map_err(|shape| format!("the `value` that answers `{name}` must be {shape}"))
}

/// Whether an answer to this operation must have a `value`, even if that is null.
fn finds(f: &Function) -> bool {
    matches!(
        f,
        Function::Read | Function::Dequeue | Function::Poll | Function::Watch
    )
}

fn digest(told: &Json) -> Result<Outcome, &'static str> {
    match told.get("digest").unwrap_or(told) {
        digest @ (Json::String(_) | Json::Number(_)) => {
            Ok(Outcome::Holds(digest.clone(), told["applied"].clone()))
        }
        _ => Err(r#"a string, a number or {"digest": "9f2c", "applied": 17}"#),
    }
}

fn status(told: &Json) -> Result<NodeStatus, &'static str> {
    let role = match told.get("leader").unwrap_or(told) {
        Json::Null => None,
        Json::Bool(true) => Some(Role::Leader),
        Json::Bool(false) => Some(Role::Follower),
        _ => return Err(r#"null, true, false or {"leader": true, "term": 3}"#),
    };
    Ok(NodeStatus {
        alive: true,
        role,
        term: told["term"].as_u64(),
        ..NodeStatus::default()
    })
}

#[cfg(test)]
mod tests {
    use testimony_core::Value;
    use testimony_engine::WorkloadKind::{Counter, Kv, Lock, Log, Register, Set};

    use super::*;

    fn outcome(workload: WorkloadKind, f: &str, rest: &str) -> Result<Outcome, String> {
        let call = Call {
            f: Function::from_name(f),
            key: None,
            value: None,
        };
        let line = Line::parse(&format!(r#"{{"id":1,"type":"ok"{rest}}}"#))?;
        line.outcome(&Asked::Call(call), workload)
    }

    #[test]
    fn an_answer_that_could_accuse_a_correct_system_is_refused() {
        for (workload, f, rest, why) in [
            (Kv, "read", "", "must be present"),
            (Kv, "read", r#","vaule":1"#, "unknown field"),
            (Kv, "read", r#","value":1,"value":2"#, "duplicate"),
            (Kv, "read", r#","value":[1]"#, "whole number"),
            (Register, "read", r#","value":"b'1'""#, "whole"),
            (Kv, "write", r#","value":false"#, "no success"),
            (Kv, "write", r#","error":"timeout""#, "cannot have"),
            (Kv, "cas", "", "true, false"),
            (Kv, "cas", r#","value":{"actual":1,"ok":true}"#, "true"),
            (Lock, "acquire", r#","value":0"#, "token"),
            (Set, "read", r#","value":[[1]]"#, "list of whole"),
        ] {
            let error = outcome(workload, f, rest).unwrap_err();
            assert!(error.contains(why), "{f}{rest}: {error}");
        }
    }

    #[test]
    fn a_number_counts_in_any_spelling_and_a_row_count_does_not() {
        let answer =
            |workload, f, value| match outcome(workload, f, &format!(r#","value":{value}"#)) {
                Ok(Outcome::Completed(answer)) => answer.value.or(answer.result),
                other => panic!("{other:?}"),
            };
        let seven = Some(Value::Int(7));
        for spelling in ["7", "7.0", r#""7""#] {
            assert_eq!(answer(Register, "read", spelling), seven);
        }
        assert_eq!(answer(Log, "append", "7"), None);
        assert_eq!(answer(Log, "append", r#"{"offset":7}"#), seven);
        assert_eq!(answer(Counter, "read", "null"), Some(Value::Int(0)));
    }
}
