//! What reports and traces call a node.
//!
//! Faults and clients know a node by its name in the plan, and the protocol knows it by its id. A
//! node that replaces another keeps the name and gets a new id, so it is called by both.

use std::collections::BTreeMap;
use std::sync::Arc;

use testimony_consensus::NodeId;
use testimony_engine::{NodeName, Plan};

pub(super) struct Names {
    of_places: Vec<NodeName>,
    /// The name of each id that a node has had.
    of_ids: BTreeMap<NodeId, Arc<str>>,
}

impl Names {
    pub(super) fn new(plan: &Plan) -> Self {
        let mut names = Names {
            of_places: plan.node_names(),
            of_ids: BTreeMap::new(),
        };
        for place in 0..names.of_places.len() {
            names.insert(place, NodeId(place as u64 + 1));
        }
        names
    }

    /// Notes that the node at `place` has this id from now on.
    pub(super) fn insert(&mut self, place: usize, id: NodeId) {
        let name = &self.of_places[place];
        let name = if name.as_str() == id.to_string() {
            name.to_string()
        } else {
            format!("{name} (id {})", id.0)
        };
        self.of_ids.insert(id, name.into());
    }

    /// A protocol may speak of an id that no node has had, which then stands for itself.
    pub(super) fn of(&self, id: NodeId) -> Arc<str> {
        let name = self.of_ids.get(&id).cloned();
        name.unwrap_or_else(|| id.to_string().into())
    }
}
