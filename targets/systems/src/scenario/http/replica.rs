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
        let mut values = Vec::new();
        for key in keys {
            let call = Call {
                f: Function::Read,
                key: Some(key.clone()),
                value: None,
            };
            let question = Question::from_call(&call, self.process, &self.prefix);
            let question = super::encoding::encode_arguments(question, &self.system);
            let request = fill_request(operation, &question, &self.variables.all);

            let response = timeout(PATIENCE, self.exchange(url, &request)).await;
            let Ok(Ok((Some(response), _location))) = response else {
                return None;
            };
            let mut value = match request.operation.meaning(&response) {
                Meaning::Ok => value_at(request.operation.value.as_ref()?, &response)?,
                Meaning::Absent => Json::Null,
                _ => return None,
            };

            // Equal sets must give equal texts, in whatever order a node lists them.
            if let (Json::Array(elements), Model::Set) = (&mut value, self.options.model) {
                elements.sort_by_cached_key(Json::to_string);
            }
            values.push((plain(key), canonical_text(&value, &self.variables.secrets)));
        }

        // Without any value, all replicas would look equal.
        if values.is_empty() {
            return None;
        }
        Some(ReplicaState::of_values(values))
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
    let mut value = value.clone();
    value.sort_all_objects();
    let text = value
        .as_str()
        .map_or_else(|| value.to_string(), str::to_owned);
    secrets.redact(&text).into_owned()
}
