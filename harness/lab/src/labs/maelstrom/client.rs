//! A process's client: one request to one node, and what its reply says. See [`super::codes`]; the
//! requests here are those of `lin-kv` in Maelstrom's `doc/workloads.md`, and [`super::workloads`]
//! has the others.
//!
//! A request to a node that is down has failed. One that is not answered in time is unknown, except
//! for a read, which has failed since it changes nothing.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use serde_json::{Map, Value as Json, json};
use testimony_engine::json::{from_value, to_value};
use testimony_engine::workload::steps::only_reads;
use testimony_engine::{BoxFuture, Client, ClientOptions, NodeName, ProcessId, WorkloadKind};
use testimony_history::{Answer, Call, Ending, Function, Model, Reply, Value};
use tokio::sync::mpsc;
use tokio::time::timeout;

use super::codes::{NO_SUCH_KEY, PRECONDITION_FAILED, is_definite};
use super::message::{MaelstromMessage, body};
use super::network::MessageRouter;
use super::workloads::{self, encode_key};
use crate::lab::error::LabError;

/// The client of one process. It makes one call at a time, and never repeats a request.
pub(crate) struct MaelstromClient {
    network: Arc<MessageRouter>,
    name: String,
    inbox: mpsc::UnboundedReceiver<MaelstromMessage>,
    fatal_errors: mpsc::UnboundedSender<LabError>,
    options: ClientOptions,
    workload: WorkloadKind,
    /// The number of the last request.
    number: u64,
}

impl MaelstromClient {
    pub(crate) fn new(
        network: Arc<MessageRouter>,
        process: ProcessId,
        fatal_errors: mpsc::UnboundedSender<LabError>,
        options: ClientOptions,
        workload: WorkloadKind,
    ) -> Self {
        let name = format!("c{}", process.0 + 1);
        let inbox = network.register(&name);
        MaelstromClient {
            network,
            name,
            inbox,
            fatal_errors,
            options,
            workload,
            number: 0,
        }
    }

    async fn perform(&mut self, node: &NodeName, call: &Call) -> Ending {
        let request = if self.has_registers() {
            request(call)
        } else {
            workloads::request(self.workload, call, &self.name).map(body)
        };
        let Some(mut body) = request else {
            return Ending::Fail("the protocol has no such operation".into());
        };
        let success = format!("{}_ok", body["type"].as_str().unwrap_or_default());
        self.number += 1;
        body.insert("msg_id".to_owned(), self.number.into());
        let message = MaelstromMessage {
            src: self.name.clone(),
            dest: node.to_string(),
            body,
        };
        if !self.network.call(&message) {
            return Ending::Fail("the node is down".into());
        }
        let limit = self.options.timeout;
        match timeout(limit, self.reply()).await {
            Ok(Some(reply)) => self.decode_reply(call, &success, &reply),
            Ok(None) | Err(_) => unknown_outcome(call, "timeout"),
        }
    }

    /// Waits for the reply to the last request, and skips late and duplicate replies.
    async fn reply(&mut self) -> Option<MaelstromMessage> {
        loop {
            let message = self.inbox.recv().await?;
            if message.in_reply_to() == Some(self.number) {
                self.network.has_reply.store(true, Ordering::Relaxed);
                return Some(message);
            }
        }
    }

    fn has_registers(&self) -> bool {
        matches!(self.workload.model(), Model::Register | Model::CasRegister)
    }

    /// Decodes the reply to a call into the call's outcome. `success_type` is the message type of a
    /// successful reply. An invalid reply aborts the run, and leaves the outcome unknown.
    fn decode_reply(&self, call: &Call, success_type: &str, reply: &MaelstromMessage) -> Ending {
        let decoded = if self.has_registers() {
            decode_register_reply(call, &reply.body)
        } else if reply.kind() == "error" {
            Some(decode_error(call, &reply.body))
        } else if reply.kind() == success_type {
            workloads::answer(self.workload, call, &reply.body).map(Ending::Ok)
        } else {
            None
        };
        if let Some(outcome) = decoded {
            return outcome;
        }

        // Abort the run. The send fails only if the run is over already.
        let error = invalid_reply_error(reply, success_type);
        let _ = self.fatal_errors.send(error);
        unknown_outcome(call, "no reply that can be understood")
    }
}

/// Explains why `reply` is not a valid message of `success_type`, such as `read_ok`.
fn invalid_reply_error(reply: &MaelstromMessage, success_type: &str) -> LabError {
    let problem = if reply.kind() == success_type {
        format!("a field of this `{success_type}` is missing or of the wrong type")
    } else {
        let request = success_type.trim_end_matches("_ok");
        format!("this is not a reply to `{request}`")
    };
    LabError::Protocol {
        node: reply.src.as_str().into(),
        place: String::new(),
        problem,
        text: reply.line(),
    }
}

/// The request for a call on a register. `None` if the protocol cannot express the call, such as a
/// compare-and-set from null.
fn request(call: &Call) -> Option<Map<String, Json>> {
    let key = call.key.as_ref().map(encode_key);
    let value = call.value.as_ref();
    let request = match (&call.f, value) {
        (Function::Read, _) => json!({ "type": "read", "key": key }),
        (Function::Write, Some(value)) => {
            json!({ "type": "write", "key": key, "value": from_value(value) })
        }
        (Function::Cas, Some(Value::List(pair))) => match &pair[..] {
            [Value::Null, _] => return None,
            [from, to] => {
                let from = from_value(from);
                let to = from_value(to);
                json!({ "type": "cas", "key": key, "from": from, "to": to })
            }
            _ => return None,
        },
        _ => return None,
    };
    Some(body(request))
}

/// The outcome that a reply reports; `None` if the body is not a valid reply.
fn decode_register_reply(call: &Call, body: &Map<String, Json>) -> Option<Ending> {
    let none = Answer::default();
    let kind = body.get("type").and_then(Json::as_str)?;
    if kind == "error" {
        return Some(error(call, body));
    }
    let answer = match (&call.f, kind) {
        (Function::Read, "read_ok") => Answer {
            value: Some(to_value(body.get("value")?)),
            ..none
        },
        (Function::Write, "write_ok") => none,
        (Function::Cas, "cas_ok") => Answer {
            swapped: Some(true),
            ..none
        },
        _ => return None,
    };
    Some(Ending::Ok(answer))
}

/// The outcome of a register call that got an error reply. A missing key or a failed precondition
/// is a valid answer.
fn error(call: &Call, body: &Map<String, Json>) -> Ending {
    let code = body.get("code").and_then(Json::as_u64);
    let answer = match (&call.f, code) {
        (Function::Read, Some(NO_SUCH_KEY)) => Answer {
            value: Some(Value::Null),
            ..Answer::default()
        },
        (Function::Cas, Some(code @ (NO_SUCH_KEY | PRECONDITION_FAILED))) => Answer {
            swapped: Some(false),
            actual: (code == NO_SUCH_KEY).then_some(Value::Null),
            ..Answer::default()
        },
        _ => return decode_error(call, body),
    };
    Ending::Ok(answer)
}

/// The outcome of a call that got an error reply: failed if the error code is definite, and
/// otherwise possibly unknown. For a lock, a failed precondition is the answer `false`.
fn decode_error(call: &Call, body: &Map<String, Json>) -> Ending {
    let code = body.get("code").and_then(Json::as_u64);
    let text = body.get("text").and_then(Json::as_str).unwrap_or_default();
    let text = format!("error-{} {text}", code.unwrap_or_default());
    match (&call.f, code) {
        (Function::Acquire | Function::Renew, Some(PRECONDITION_FAILED)) => Ending::Ok(Answer {
            result: Some(false.into()),
            ..Answer::default()
        }),
        (_, Some(code)) if is_definite(code) => Ending::Fail(text.trim().into()),
        _ => unknown_outcome(call, text.trim()),
    }
}

/// The outcome of a call that may have taken effect: unknown, or failed if the call only reads.
fn unknown_outcome(call: &Call, error: &str) -> Ending {
    if only_reads(call) {
        Ending::Fail(error.into())
    } else {
        Ending::Info(error.into())
    }
}

impl Client for MaelstromClient {
    fn invoke<'a>(&'a mut self, node: &'a NodeName, call: &'a Call) -> BoxFuture<'a, Reply> {
        Box::pin(async move {
            Reply {
                ending: self.perform(node, call).await,
                attempts: 1,
                node: Some(Arc::from(node.as_str())),
                extra: Vec::new(),
            }
        })
    }
}

impl Drop for MaelstromClient {
    fn drop(&mut self) {
        self.network.forget(&self.name);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn call(f: &str, value: Option<Value>) -> Call {
        Call {
            f: Function::from_name(f),
            key: Some("k12".into()),
            value,
        }
    }

    fn said(call: &Call, reply: Json) -> Option<Ending> {
        decode_register_reply(call, &body(reply))
    }

    #[test]
    fn a_call_is_asked_with_a_number_for_its_key() {
        let pair = Value::list([Value::Int(1), Value::Int(2)]);
        let asked = |call: &Call| Json::Object(request(call).unwrap());
        let cas = json!({ "type": "cas", "key": 12, "from": 1, "to": 2 });
        assert_eq!(asked(&call("cas", Some(pair))), cas);
        let read = json!({ "type": "read", "key": 12 });
        assert_eq!(asked(&call("read", None)), read);
    }

    #[test]
    fn a_comparison_with_nothing_is_not_sent() {
        let pair = Value::list([Value::Null, Value::Int(2)]);
        assert!(request(&call("cas", Some(pair))).is_none());
    }

    #[test]
    fn a_definite_error_has_failed_and_any_other_is_unknown() {
        let write = call("write", Some(1.into()));
        let error = |code: u64| said(&write, json!({ "type": "error", "code": code })).unwrap();
        assert!(matches!(error(11), Ending::Fail(_)));
        assert!(matches!(error(13), Ending::Info(_)));
        assert!(matches!(error(1000), Ending::Info(_)));
        let nameless = said(&write, json!({ "type": "error" })).unwrap();
        assert!(matches!(nameless, Ending::Info(_)));
    }

    #[test]
    fn that_a_key_is_absent_or_differs_is_an_answer() {
        let read = call("read", None);
        let cas = call("cas", None);
        let error = |call: &Call, code: u64| {
            let reply = json!({ "type": "error", "code": code });
            match said(call, reply).unwrap() {
                Ending::Ok(answer) => answer,
                other => panic!("{other:?}"),
            }
        };
        assert_eq!(error(&read, 20).value, Some(Value::Null));
        assert_eq!(error(&cas, 20).actual, Some(Value::Null));
        let differs = error(&cas, 22);
        assert_eq!((differs.swapped, differs.actual), (Some(false), None));
    }

    #[test]
    fn what_is_no_reply_is_told_apart() {
        let read = call("read", None);
        assert!(said(&read, json!({ "type": "write_ok" })).is_none());
        assert!(said(&read, json!({ "type": "read_ok" })).is_none());
        assert!(said(&read, json!({ "type": "read_ok", "value": null })).is_some());
    }
}
