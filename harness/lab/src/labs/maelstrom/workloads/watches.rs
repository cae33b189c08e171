//! The messages of the workload `watch`. Maelstrom has none; these follow its pattern.

use serde_json::{Map, Value as Json, json};
use testimony_engine::json::from_value;
use testimony_engine::workload::watches;
use testimony_history::{Answer, Call, Function};

/// The request for a call of the `watch` workload. Every update is sent as a `batch`, so that a
/// program needs only two handlers.
pub(super) fn request(call: &Call) -> Option<Json> {
    Some(match watches::changes(call) {
        Some(changes) => json!({ "type": "batch", "changes": changes }),
        None => {
            let prefix = call.key.as_ref()?;
            let from = call.value.as_ref()?;
            json!({ "type": "watch", "prefix": from_value(prefix), "from": from_value(from) })
        }
    })
}

pub(super) fn answer(call: &Call, body: &Map<String, Json>) -> Option<Answer> {
    let told = match (body.get("events"), body.get("revision")) {
        (Some(events), _) if call.f == Function::Watch => events.clone(),
        (_, Some(Json::Null)) if call.f == Function::Remove => false.into(),
        _ => body.clone().into(),
    };
    watches::answer(call, &told).ok()
}
