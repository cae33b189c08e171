//! The paths and URLs of an HTTP log, which name its keys.

use rustc_hash::FxHashSet;
use testimony_core::Value;
use testimony_core::words::lists;

use crate::account::words::VERBS_IN_PATHS;

/// Whether the paths in a field distinguish objects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Paths {
    /// The paths differ only in hosts, operations or request parameters.
    OneObject,
    /// Each distinct path names a different object.
    Objects,
    /// The paths differ both in objects and in other parts, so the whole field is not a key.
    Mixed,
}

impl Paths {
    /// `None` unless all values are paths or URLs.
    pub(super) fn of(values: &FxHashSet<Value>) -> Option<Self> {
        let objects: FxHashSet<_> = values.iter().map(object).collect::<Option<_>>()?;
        Some(match objects.len() {
            0 | 1 => Paths::OneObject,
            count if count == values.len() => Paths::Objects,
            _ => Paths::Mixed,
        })
    }
}

/// The parts of a path or a URL that name an object.
fn object(value: &Value) -> Option<Vec<&str>> {
    let Value::Str(text) = value else { return None };
    let path = match text.split_once("://") {
        Some((_, rest)) => rest.split_once('/').map(|(_host, path)| path)?,
        None => text.strip_prefix('/')?,
    };
    let (path, query) = path.split_once('?').unwrap_or((path, ""));
    let steps = path
        .split('/')
        .filter(|segment| !lists(VERBS_IN_PATHS, segment));
    let keys = query
        .split('&')
        .filter(|parameter| parameter.starts_with("key=") || parameter.starts_with("k="));
    Some(steps.chain(keys).collect())
}
