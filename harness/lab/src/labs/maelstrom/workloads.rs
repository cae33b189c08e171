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
pub(super) fn key(key: &Value) -> Json {
    let number = match key {
        Value::Str(name) => name.trim_start_matches(['k', 'm']).parse::<u64>().ok(),
        _ => None,
    };
    number.map_or_else(|| from_value(key), Json::from)
}

/// The keys of streams are numbers as text.
fn stream(call: &Call) -> String {
    call.key.as_ref().map(key).unwrap_or_default().to_string()
}

/// The body of the request with which the client of that name makes a call.
pub(super) fn request(workload: WorkloadKind, call: &Call, client: &str) -> Option<Json> {
    let value = call.value.as_ref().map(from_value);
    Some(match &call.f {
        _ if workload == WorkloadKind::Watch => watches::request(call)?,
        Function::Echo => json!({ "type": "echo", "echo": value }),
        Function::Read | Function::Generate => json!({ "type": call.f.name() }),
        Function::Add => match workload {
            WorkloadKind::Broadcast => json!({ "type": "broadcast", "message": value }),
            WorkloadKind::GSet => json!({ "type": "add", "element": value }),
            _ => json!({ "type": "add", "delta": value }),
        },
        Function::Send => json!({ "type": "send", "key": stream(call), "msg": value }),
        Function::Poll => json!({ "type": "poll", "offsets": { stream(call): value } }),
        Function::CommitOffset => {
            json!({ "type": "commit_offsets", "offsets": { stream(call): value } })
        }
        Function::CommittedOffset => {
            json!({ "type": "list_committed_offsets", "keys": [stream(call)] })
        }
        Function::Txn => {
            let step = |micro: &Micro| {
                json!([micro.verb.name(), key(&micro.key), from_value(&micro.value)])
            };
            let micros = Micro::decode(call.value.as_ref()?)?;
            json!({ "type": "txn", "txn": Json::from_iter(micros.iter().map(step)) })
        }
        Function::Acquire | Function::Release | Function::Renew => {
            json!({ "type": call.f.name(), "key": key(call.key.as_ref()?), "owner": client })
        }
        _ => return None,
    })
}

/// Decodes a successful reply; `None` if it lacks a part, or has one of the wrong type.
pub(super) fn answer(
    workload: WorkloadKind,
    call: &Call,
    body: &Map<String, Json>,
) -> Option<Answer> {
    let part = |name: &str, fits: fn(&Json) -> bool| body.get(name).filter(|field| fits(field));
    // Go writes an empty slice as null, and Maelstrom's schemas take that for an empty sequence.
    let empty = json!([]);
    let list =
        |name: &str| part(name, Json::is_array).or(part(name, Json::is_null).map(|_| &empty));
    let of_stream = |name: &str| Some(part(name, Json::is_object)?[stream(call)].clone());
    let (value, result) = match (&call.f, workload) {
        (_, WorkloadKind::Watch) => return watches::answer(call, body),
        (Function::Txn, _) => return transaction(call, body.get("txn")?.as_array()?),
        (Function::Read, WorkloadKind::Broadcast) => (Some(list("messages")?), None),
        (Function::Read, WorkloadKind::GSet) => (Some(list("value")?), None),
        (Function::Read, _) => (Some(part("value", Json::is_i64)?), None),
        (Function::Generate, _) => (Some(body.get("id")?), None),
        (Function::Echo, _) => (None, Some(body.get("echo")?.clone())),
        (Function::Send, _) => {
            let offset = part("offset", |field| {
                field.as_i64().is_some_and(|offset| offset >= 0)
            })?;
            (None, Some(offset.clone()))
        }
        (Function::Poll, _) => match of_stream("msgs")? {
            Json::Null => (None, Some(json!([]))),
            pairs => (None, Some(Some(pairs).filter(is_batch)?)),
        },
        (Function::CommittedOffset, _) => (None, Some(of_stream("offsets")?).filter(Json::is_i64)),
        (Function::Acquire, _) => (None, part("token", Json::is_i64).cloned()),
        _ => (None, None),
    };
    Some(Answer {
        value: value.map(to_value),
        result: result.as_ref().map(to_value),
        ..Answer::default()
    })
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
        replied[0] == asked.verb.name() && replied[1] == key(&asked.key)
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
