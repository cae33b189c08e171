//! The entries of the log, and their snapshots.

use std::collections::BTreeMap;

use kv::{Command, Store, setting};
use omnipaxos::storage::{Entry, Snapshot};
use serde::{Deserialize, Serialize};

/// The proposing node, how often it has started, and how many proposals it has made since.
pub type ProposalId = (u64, u64, u64);

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Proposal {
    pub id: ProposalId,
    pub command: Command,
}

impl Entry for Proposal {
    type Snapshot = Effect;
}

/// What a stretch of the log does to each key: whether it drops the old value, and what it appends.
/// OmniPaxos makes snapshots of any stretch, so a command must not depend on the earlier state.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Effect(BTreeMap<String, (bool, String)>);

impl Effect {
    pub fn into_store(self) -> Store {
        let mut store = Store::default();
        for (key, (_, value)) in self.0 {
            store.apply(&Command::Write(key, value));
        }
        store
    }

    fn add(&mut self, key: &str, replaces: bool, text: &str) {
        let effect = self.0.entry(key.to_owned()).or_default();
        if replaces {
            *effect = (true, String::new());
        }
        let (_, appended) = effect;
        appended.push_str(text);
    }
}

impl Snapshot<Proposal> for Effect {
    fn create(entries: &[Proposal]) -> Effect {
        let mut effect = Effect::default();
        for entry in entries {
            match &entry.command {
                Command::Read(_) => {}
                Command::Write(key, text) => effect.add(key, true, text),
                Command::Append(key, text) => effect.add(key, false, text),
                Command::Cas(..) => panic!("this server has no compare-and-set"),
            }
        }
        effect
    }

    fn merge(&mut self, delta: Effect) {
        for (key, (replaces, text)) in delta.0 {
            self.add(&key, replaces, &text);
        }
    }

    fn use_snapshots() -> bool {
        setting::<usize>("SNAPSHOT_EVERY") > 0
    }
}
