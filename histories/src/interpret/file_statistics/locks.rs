//! Locks whose calls have a value. It may be the name of the lock, or that of its holder.

use std::sync::Arc;

use rustc_hash::FxHashSet;
use testimony_core::{Event, Function, Kind, Process, Value};

use crate::account::unread::{may_name_object, names_no_object};
use crate::interpret::packed::{LocatedEvent, Pair};

/// The limit on distinct lock names that are remembered.
const NAMES_MAX: usize = 1_000;
/// If at least this many acquires all have different values, the values are tokens, not names.
const TOKENS_MIN: usize = 8;

/// The names in the values of lock calls.
#[derive(Default)]
pub(in crate::interpret) struct LockNames {
    names: FxHashSet<Value>,
    acquire_count: usize,
    line: Option<u32>,
    /// Whether any call lacks a value that could name a lock.
    has_call_without_name: bool,
    /// Whether any value is something other than the number or the name of a client.
    has_non_holder_names: bool,
    /// Where the values are maps: the member that may be the name.
    pub(in crate::interpret) member: Option<Arc<str>>,
}

impl LockNames {
    /// Collects evidence on whether the values of lock calls name locks, as in `acquire "orders"`.
    pub(super) fn observe(&mut self, pair: &Pair) {
        // One call without a name has settled the question.
        if self.has_call_without_name {
            return;
        }
        let Some(call) = &pair.call else {
            return;
        };

        // If one record holds both call and completion, the value was moved to the completion.
        let mut value = call.event.value.as_ref();
        if value.is_none()
            && let Some(end) = &pair.end
            && end.line == call.line
        {
            value = end.event.value.as_ref();
            // An unsuccessful completion has lost its value, and so proves nothing.
            if value.is_none() && end.event.kind != Kind::Ok {
                return;
            }
        }

        match self.possible_lock_name(&call.event, value) {
            Some(name) => self.count_name(name, call),
            None => self.has_call_without_name = true,
        }
    }

    /// The text or integer in `value` that may name a lock. A call with a key has no such name.
    fn possible_lock_name<'a>(
        &mut self,
        call: &Event,
        value: Option<&'a Value>,
    ) -> Option<&'a Value> {
        if call.key.is_some() {
            return None;
        }
        self.possible_name_in(value?)
            .filter(|name| matches!(name, Value::Str(_) | Value::Int(_)))
    }

    /// Adds a possible lock name to the statistics.
    fn count_name(&mut self, name: &Value, call: &LocatedEvent) {
        self.has_non_holder_names |= !names_holder(name, &call.event.process);
        self.line.get_or_insert(call.line);
        if self.names.len() < NAMES_MAX {
            self.acquire_count += usize::from(call.event.f == Function::Acquire);
            self.names.insert(name.clone());
        }
    }

    /// A value, or the member of a map that may name a lock.
    fn possible_name_in<'a>(&mut self, value: &'a Value) -> Option<&'a Value> {
        let Value::Map(members) = value else {
            return Some(value);
        };
        let mut names = members.iter().map(|(name, _)| name);
        self.member = (self.member.take()).or_else(|| {
            names
                .find(|name| may_name_object(name))
                .map(|name| name.trim_start_matches(':').into())
        });
        value.member(self.member.as_ref()?)
    }

    /// The first line, if the values may be the names of several locks.
    pub(in crate::interpret) fn may_be_keys(&self) -> Option<u32> {
        let are_tokens = self.acquire_count >= TOKENS_MIN && self.names.len() >= self.acquire_count;
        let are_names = !self.has_call_without_name
            && self.has_non_holder_names
            && self.names.len() > 1
            && !are_tokens;
        if are_names { self.line } else { None }
    }
}

/// Whether `name` seems to identify the client that holds a lock, rather than the lock.
fn names_holder(name: &Value, caller: &Process) -> bool {
    let names_caller = match caller {
        Process::Client(number) => name.to_u64() == Some(*number),
        Process::Named(client) => matches!(name, Value::Str(text) if text == client),
    };
    names_caller || names_no_object(name)
}
