//! The step of a story that says which nodes agreed in their last reads of a key.

use std::collections::BTreeMap;

use testimony_core::{Event, Function, Kind, Value};
use testimony_engine::NodeName;
use testimony_engine::finding::listed;

use crate::findings::run::logs::Step;
use crate::scene::Shown;
use crate::words::phrase;

/// With fewer nodes, the contradiction itself shows which nodes differed.
const NODES_MIN: usize = 3;

/// Compares what the nodes answered after the last update of the key of `read`, if that is one of
/// those answers and they differ. It tells one replica that is behind from an update that all lack.
pub(super) fn agreement_step(read: &Shown, events: &[Event]) -> Option<Step> {
    let answer = read.end?;
    let mut last_answers: BTreeMap<NodeName, &Option<Value>> = BTreeMap::new();
    let mut time = answer.time?;
    for event in events.iter().filter(|event| event.key == read.call.key) {
        let Some(node) = &event.node else { continue };
        if event.f != Function::Read {
            if event.index > read.invocation.index {
                return None;
            }
            last_answers.clear();
        } else if event.kind == Kind::Ok {
            last_answers.insert(NodeName::from(&**node), &event.value);
            time = time.max(event.time?);
        }
    }

    let mut groups: BTreeMap<&Option<Value>, Vec<NodeName>> = BTreeMap::new();
    for (node, value) in &last_answers {
        groups.entry(value).or_default().push(node.clone());
    }
    if last_answers.len() < NODES_MIN || groups.len() < 2 {
        return None;
    }

    let (agreeing, alone): (Vec<_>, Vec<_>) = groups.into_values().partition(|all| all.len() > 1);
    let mut clauses = Vec::new();
    for nodes in agreeing {
        clauses.push(format!("{} agreed", listed(&nodes)));
    }
    let mut alone = alone.concat();
    alone.sort();
    if !alone.is_empty() {
        clauses.push(format!("{} differed", listed(&alone)));
    }
    let of_key = match &read.call.key {
        Some(key) => format!(" of {}", phrase::key_name(key)),
        None => String::new(),
    };
    let text = format!("in their last reads{of_key}, {}", clauses.join("; "));
    Some(Step::new(time, None, &text))
}
