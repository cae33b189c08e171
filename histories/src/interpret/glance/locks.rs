//! Locks whose calls have a value. It may be the name of the lock, or that of its holder.

use std::sync::Arc;

use rustc_hash::FxHashSet;
use testimony_core::{Function, Kind, Process, Value};

use crate::account::unread::{may_name_object, names_no_object};
use crate::interpret::packed::Pair;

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
    /// Notes whether the value of an `acquire` or a `release` may name a lock, or only its holder.
    pub(super) fn observe(&mut self, pair: &Pair) {
        if self.has_call_without_name {
            return;
        }
        let Some(call) = &pair.call else {
            return;
        };

        // If one record holds both call and completion, an `acquire`'s value was put on the
        // completion.
        let end_in_same_record = pair.end.as_ref().filter(|end| end.line == call.line);
        let name = call
            .event
            .value
            .as_ref()
            .or_else(|| end_in_same_record?.event.value.as_ref());
        // The record of a call that did not complete has lost its value.
        if name.is_none() && end_in_same_record.is_some_and(|end| end.event.kind != Kind::Ok) {
            return;
        }

        // The value can name a lock only if the call has no key, and it is a text or an integer.
        if call.event.key.is_some() {
            self.has_call_without_name = true;
            return;
        }
        let Some(name @ (Value::Str(_) | Value::Int(_))) =
            name.and_then(|value| self.possible_name_in(value))
        else {
            self.has_call_without_name = true;
            return;
        };

        let is_holder = match (&call.event.process, name) {
            (Process::Client(client), _) if name.to_u64() == Some(*client) => true,
            (Process::Named(client), Value::Str(name)) if client == name => true,
            _ => names_no_object(name),
        };
        self.has_non_holder_names |= !is_holder;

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
