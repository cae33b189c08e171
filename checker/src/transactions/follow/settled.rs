//! The state of each key after the transactions that a follower has forgotten.

use std::hash::{DefaultHasher, Hash, Hasher};

use rustc_hash::FxHashMap;
use testimony_core::{Micro, Value, Verb};

/// The length and hash of a key's list after the transactions that have left the window. A register
/// counts as a list of its last value.
#[derive(Clone, Copy, Default)]
struct SettledValue {
    length: u32,
    /// How many elements a read has shown; the order of the others is a guess.
    confirmed: u32,
    hash: u64,
}

/// The database after the settled transactions.
#[derive(Default)]
pub(super) struct SettledDatabase(FxHashMap<Value, SettledValue>);

/// A read that contradicts the state left by the transactions before the window.
pub(super) struct Mismatch {
    /// Whether another order of unread appends might explain the read.
    pub(super) rests_on_a_guess: bool,
}

fn chained(hash: u64, value: &Value) -> u64 {
    let mut hasher = DefaultHasher::new();
    (hash, value).hash(&mut hasher);
    hasher.finish()
}

impl SettledDatabase {
    pub(super) fn keys(&self) -> usize {
        self.0.len()
    }

    pub(super) fn apply(&mut self, micro: &Micro) {
        let state = self.0.entry(micro.key.clone()).or_default();
        match (micro.verb, &micro.value) {
            (Verb::Read, Value::Null) => {}
            (Verb::Read, _) => state.confirmed = state.length,
            (Verb::Append, element) => {
                state.length += 1;
                state.hash = chained(state.hash, element);
            }
            (_, value) => {
                state.length = 1;
                state.hash = chained(0, value);
            }
        }
    }

    /// Rewrites a read as if the settled state were the initial one.
    pub(super) fn rebase(&self, read: &mut Micro) -> Result<(), Mismatch> {
        let Some(state) = self.0.get(&read.key).filter(|state| state.length > 0) else {
            return Ok(());
        };
        let is_stale = Mismatch {
            rests_on_a_guess: false,
        };
        match &read.value {
            Value::Null => return Err(is_stale),
            Value::List(elements) => {
                let (old, new) = elements
                    .split_at_checked(state.length as usize)
                    .ok_or(is_stale)?;
                if old.iter().fold(0, chained) != state.hash {
                    // The stored order is a guess if even one of its elements was never read,
                    // because an append in the window may precede that element.
                    return Err(Mismatch {
                        rests_on_a_guess: state.confirmed < state.length,
                    });
                }
                read.value = Value::List(new.into());
            }
            value if chained(0, value) == state.hash => read.value = Value::Null,
            _ => {}
        }
        Ok(())
    }
}
