//! Reads a node's own replica by the requests of `[system.replica]`.

use std::time::Duration;

use serde_json::Value as Json;
use testimony_core::{Call, Function, Model, Value};
use testimony_engine::finding::ReplicaState;
use testimony_engine::scenario::secrets::Secrets;
use testimony_engine::scenario::{DigestLookup, Heard, Meaning, Operation, Place};
use tokio::time::timeout;

use super::client::OwnClient;
use super::connection::read_response;
use super::request::fill_request;
use crate::scenario::question::{Question, plain};

/// How long a node may take for one request.
const PATIENCE: Duration = Duration::from_secs(5);

impl OwnClient {
    /// The digest of the node at `url`.
    pub(crate) async fn digest(&self, url: &str, lookup: &DigestLookup) -> Option<ReplicaState> {
        let asked = async {
            read_response(
                self.http
                    .get(format!("{url}{}", lookup.path))
                    .send()
                    .await?,
            )
            .await
        };
        let response = timeout(PATIENCE, asked).await.ok()?.ok()??;
        if response.status != 200 {
            return None;
        }
        let digest = value_at(&lookup.value, &response)?;
        let position = match &lookup.applied {
            Some(pointer) => Some(response.json.as_ref()?.pointer(pointer)?),
            None => None,
        };
        state(&digest, position, &self.variables.secrets)
    }

    /// Reads `keys` from the replica of the node at `url`, so that the replicas can be compared.
    /// Returns `None` if any read fails.
    pub(crate) async fn read_locally(
        &self,
        url: &str,
        operation: &Operation,
        keys: &[Value],
    ) -> Option<ReplicaState> {
        // Without any key, all replicas would look equal.
        if keys.is_empty() {
            return None;
        }

        let mut values = Vec::new();
        for key in keys {
            let mut value = self.read_key(url, operation, key).await?;

            // Sort a set, because each node may list it in another order.
            if self.options.model == Model::Set
                && let Json::Array(elements) = &mut value
            {
                elements.sort_by_cached_key(Json::to_string);
            }
            values.push((plain(key), canonical_text(&value, &self.variables.secrets)));
        }
        Some(ReplicaState::of_values(values))
    }

    /// Reads one key at `url`. Returns null if the key is absent, and `None` if the read fails.
    async fn read_key(&self, url: &str, operation: &Operation, key: &Value) -> Option<Json> {
        let call = Call {
            f: Function::Read,
            key: Some(key.clone()),
            value: None,
        };
        let question = Question::from_call(&call, self.process, &self.prefix);
        let encoded = super::encoding::encode_arguments(question, &self.system);
        let request = fill_request(operation, &encoded, &self.variables.all);

        let received = timeout(PATIENCE, self.exchange(url, &request)).await.ok()?;
        let Ok((Some(response), _location)) = received else {
            return None;
        };
        match request.operation.meaning(&response) {
            Meaning::Ok => value_at(request.operation.value.as_ref()?, &response),
            Meaning::Absent => Some(Json::Null),
            _ => None,
        }
    }
}

/// The state for a digest and a position. An empty digest would make all replicas equal.
pub(crate) fn state(
    digest: &Json,
    position: Option<&Json>,
    secrets: &Secrets,
) -> Option<ReplicaState> {
    let position = position.filter(|position| !position.is_null());
    let position = position.map(|position| canonical_text(position, secrets));
    let is_empty = digest.is_null() || digest == "";
    (!is_empty).then(|| ReplicaState::of_digest(canonical_text(digest, secrets), position))
}

/// The state that consists of these fields of a status, if it has all of them.
pub(crate) fn fields(
    status: &Json,
    pointers: &[String],
    secrets: &Secrets,
) -> Option<ReplicaState> {
    let values = pointers.iter().map(|pointer| {
        Some((
            pointer.clone(),
            canonical_text(status.pointer(pointer)?, secrets),
        ))
    });
    values
        .collect::<Option<Vec<_>>>()
        .map(ReplicaState::of_values)
}

/// A body of JSON is compared as a value, since two servers may order its fields differently.
fn value_at(place: &Place, response: &Heard) -> Option<Json> {
    match (place, &response.json) {
        (Place::Body, Some(json @ (Json::Object(_) | Json::Array(_)))) => Some(json.clone()),
        _ => place.of(response),
    }
}

fn canonical_text(value: &Json, secrets: &Secrets) -> String {
    // A position is read as a number again.
    if value.is_number() {
        return value.to_string();
    }
    let mut value = value.clone();
    value.sort_all_objects();
    let text = value
        .as_str()
        .map_or_else(|| value.to_string(), str::to_owned);
    secrets.redact(&text).into_owned()
}
