//! The requests and replies of the workloads other than `lin-kv`, as Maelstrom's
//! `doc/workloads.md` has them. Maelstrom has no locks; their messages follow the same pattern.

mod watches;

use serde_json::{Map, Value as Json, json};
use testimony_engine::WorkloadKind;
use testimony_engine::json::{from_value, to_value};
use testimony_engine::workload::steps;
use testimony_history::{Answer, Call, Function, Micro, Model, Value};

/// The workloads that programs can be tested with.
pub(super) const KINDS: [WorkloadKind; 17] = [
    WorkloadKind::CasRegister,
    WorkloadKind::Register,
    WorkloadKind::Echo,
    WorkloadKind::UniqueIds,
    WorkloadKind::Broadcast,
    WorkloadKind::GSet,
    WorkloadKind::GCounter,
    WorkloadKind::PnCounter,
    WorkloadKind::Stream,
    WorkloadKind::Txn,
    WorkloadKind::RwRegister,
    WorkloadKind::LongFork,
    WorkloadKind::Lock,
    WorkloadKind::Semaphore,
    WorkloadKind::ReentrantLock,
    WorkloadKind::Lease,
    WorkloadKind::Watch,
];

pub(super) fn models() -> Vec<Model> {
    let mut models = KINDS.map(WorkloadKind::model).to_vec();
    models.dedup();
    models
}

/// Converts a key to the number that Maelstrom uses: `k12` becomes 12.
pub(super) fn encode_key(key: &Value) -> Json {
    let number = match key {
        Value::Str(name) => name.trim_start_matches(['k', 'm']).parse::<u64>().ok(),
        _ => None,
    };
    number.map_or_else(|| from_value(key), Json::from)
}

/// The keys of streams are numbers as text.
fn stream_name(call: &Call) -> String {
    call.key
        .as_ref()
        .map(encode_key)
        .unwrap_or_default()
        .to_string()
}

/// Encodes a client's call as the JSON body of a Maelstrom request, for example
/// `{"type": "add", "delta": 3}`. Returns `None` if the protocol cannot express the call.
pub(super) fn request(workload: WorkloadKind, call: &Call, client: &str) -> Option<Json> {
    if workload == WorkloadKind::Watch {
        // This workload, in which clients subscribe to changes, has a message format of its own.
        return watches::request(call);
    }

    let function: &Function = &call.f;
    let value: Option<Json> = call.value.as_ref().map(from_value);
    Some(match function {
        Function::Echo => json!({ "type": "echo", "echo": value }),
        Function::Read | Function::Generate => json!({ "type": function.name() }),
        Function::Txn => json!({ "type": "txn", "txn": encode_transaction_steps(call)? }),
        Function::Add => match workload {
            WorkloadKind::Broadcast => json!({ "type": "broadcast", "message": value }),
            WorkloadKind::GSet => json!({ "type": "add", "element": value }),
            _ => json!({ "type": "add", "delta": value }),
        },

        // Requests to a Kafka-style log name the stream that they are for.
        Function::Send => json!({ "type": "send", "key": stream_name(call), "msg": value }),
        Function::Poll => json!({ "type": "poll", "offsets": { stream_name(call): value } }),
        Function::CommitOffset => {
            json!({ "type": "commit_offsets", "offsets": { stream_name(call): value } })
        }
        Function::CommittedOffset => {
            json!({ "type": "list_committed_offsets", "keys": [stream_name(call)] })
        }

        // Requests for a lock name the client as its owner.
        Function::Acquire | Function::Release | Function::Renew => {
            let lock = encode_key(call.key.as_ref()?);
            json!({ "type": function.name(), "key": lock, "owner": client })
        }
        _ => return None,
    })
}

/// Encodes a transaction as an array of `[verb, key, value]`.
fn encode_transaction_steps(call: &Call) -> Option<Json> {
    let steps = Micro::decode(call.value.as_ref()?)?
        .iter()
        .map(|step| {
            json!([
                step.verb.name(),
                encode_key(&step.key),
                from_value(&step.value)
            ])
        })
        .collect();
    Some(steps)
}

/// Decodes a successful reply; `None` if it lacks a part, or has one of the wrong type.
pub(super) fn answer(
    workload: WorkloadKind,
    call: &Call,
    body: &Map<String, Json>,
) -> Option<Answer> {
    if workload == WorkloadKind::Watch {
        return watches::answer(call, body);
    }

    let mut answer = Answer::default();
    match &call.f {
        Function::Txn => return transaction(call, body.get("txn")?.as_array()?),
        Function::Read => answer.value = Some(decode_read_value(workload, body)?),
        Function::Generate => answer.value = Some(to_value(body.get("id")?)),
        Function::Echo => answer.result = Some(to_value(body.get("echo")?)),
        Function::Send => answer.result = Some(non_negative_integer(body.get("offset")?)?),
        Function::Poll => answer.result = Some(decode_polled_messages(call, body)?),

        // These two replies are valid without a number.
        Function::CommittedOffset => {
            answer.result = integer(stream_entry(body.get("offsets")?, call)?);
        }
        Function::Acquire => answer.result = body.get("token").and_then(integer),
        _ => {}
    }
    Some(answer)
}

/// Decodes what a read returned: the elements of a set, or the value of a counter.
fn decode_read_value(workload: WorkloadKind, body: &Map<String, Json>) -> Option<Value> {
    match workload {
        WorkloadKind::Broadcast => list(body.get("messages")?),
        WorkloadKind::GSet => list(body.get("value")?),
        _ => integer(body.get("value")?),
    }
}

/// Decodes the `[offset, message]` pairs that a poll returned.
fn decode_polled_messages(call: &Call, body: &Map<String, Json>) -> Option<Value> {
    let pairs = stream_entry(body.get("msgs")?, call)?;
    if pairs.is_null() || is_batch(pairs) {
        list(pairs)
    } else {
        None
    }
}

fn non_negative_integer(field: &Json) -> Option<Value> {
    if field.as_i64()? < 0 {
        return None;
    }
    Some(to_value(field))
}

fn integer(field: &Json) -> Option<Value> {
    field.is_i64().then(|| to_value(field))
}

/// Go writes an empty slice as null, and Maelstrom's schemas take that for an empty sequence.
fn list(field: &Json) -> Option<Value> {
    match field {
        Json::Array(_) => Some(to_value(field)),
        Json::Null => Some(to_value(&json!([]))),
        _ => None,
    }
}

/// What an object has for the call's stream, or null. `None` if the field is no object.
fn stream_entry<'a>(field: &'a Json, call: &Call) -> Option<&'a Json> {
    field.is_object().then(|| &field[stream_name(call)])
}

fn is_batch(pairs: &Json) -> bool {
    let is_pair =
        |pair: &Json| pair[0].is_i64() && pair.as_array().is_some_and(|parts| parts.len() == 2);
    pairs
        .as_array()
        .is_some_and(|pairs| pairs.iter().all(is_pair))
}

/// Extracts the values that a transaction read from its reply. `None` unless the reply repeats
/// every step of the request.
fn transaction(call: &Call, replied: &[Json]) -> Option<Answer> {
    let asked = Micro::decode(call.value.as_ref()?)?;
    let is_same = |(asked, replied): (&Micro, &Json)| {
        replied[0] == asked.verb.name() && replied[1] == encode_key(&asked.key)
    };
    if asked.len() != replied.len() || !asked.iter().zip(replied).all(is_same) {
        return None;
    }
    let reads = asked
        .iter()
        .zip(replied)
        .filter(|(micro, _)| micro.verb.reads());
    let reads: Vec<Value> = reads.map(|(_, step)| to_value(&step[2])).collect();
    steps::answer(call, &reads).ok()
}
