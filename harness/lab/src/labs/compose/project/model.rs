//! Reads and changes the JSON form of a compose file, in which most keys may be absent.

use serde_json::{Map, Value, json};

/// The name of the service that is a node's sidecar.
pub(crate) fn sidecar_of(node: &str) -> String {
    format!("{node}-testimony")
}

/// The name of the sidecars' image, which a run builds from this executable.
pub(crate) fn sidecar_image(project: &str) -> String {
    format!("{project}-sidecar")
}

pub(crate) fn replicas(service: &Value) -> u64 {
    let deployed = service["deploy"]["replicas"].as_u64();
    service["scale"].as_u64().or(deployed).unwrap_or(1)
}

pub(crate) fn tagged(image: &str) -> String {
    let has_tag = image
        .rsplit('/')
        .next()
        .is_some_and(|name| name.contains(':'));
    format!("{image}{}", if has_tag { "" } else { ":latest" })
}

/// A string of the model with Compose's `$$` unescaped. Any other value gives an empty string.
pub(crate) fn plain(text: &Value) -> String {
    text.as_str().unwrap_or_default().replace("$$", "$")
}

/// Escapes each `$`, so that Compose does not take it for a variable.
pub(crate) fn escaped(text: &str) -> Value {
    text.replace('$', "$$").into()
}

pub(crate) fn is_set(value: &Value) -> bool {
    !(value.is_null() || *value == false || *value == json!([]) || *value == json!({}))
}

pub(crate) fn take(object: &mut Value, key: &str) -> Option<Value> {
    object.as_object_mut()?.remove(key)
}

pub(crate) fn push(list: &mut Value, item: Value) {
    match list {
        Value::Array(items) => items.push(item),
        absent => *absent = json!([item]),
    }
}

pub(crate) fn entries(object: &Value) -> impl Iterator<Item = (&String, &Value)> {
    object.as_object().into_iter().flat_map(Map::iter)
}

pub(crate) fn entries_mut(object: &mut Value) -> impl Iterator<Item = (&String, &mut Value)> {
    object.as_object_mut().into_iter().flat_map(Map::iter_mut)
}

pub(crate) fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

pub(crate) fn items_mut(list: &mut Value) -> impl Iterator<Item = &mut Value> {
    list.as_array_mut().into_iter().flatten()
}
