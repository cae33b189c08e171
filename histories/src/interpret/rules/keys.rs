//! Keys that stand before their values: `[k v]`, as Jepsen's independent tests record them.
//!
//! Nothing tells `[3 1]`, the value 1 of key 3, from the pair `[3 1]` in a register. So it is
//! decided for the whole file, by its calls: a read asks for `[3 nil]` or for `nil`. A completion
//! has the key of its call, whether it repeats it or not.

use std::sync::Arc;

use testimony_core::{Event, Function, Kind, ReadError, ReadProblem, Value, excerpt};

use super::synonyms::{looks_up, returns_value_or_null};
use crate::interpret::packed::{LocatedEvent, Packed};
use crate::reading::options::Keyed;

/// Evidence on key-value pairs that a file's syntax gives and its parsed values lose.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum KeyedValueHint {
    /// The syntax does not show whether values are key-value pairs.
    #[default]
    Possible,
    /// A call has a set, which is never a pair.
    None,
    /// A value is tagged as a pair of a key and a value.
    Tagged,
}

/// The evidence on whether a file's values contain keys. Each `Option<u32>` is the number of the
/// first operation of its kind.
#[derive(Default)]
pub(crate) struct Signs {
    pub(crate) pairs: KeyedValueHint,
    /// Whether any event has a key apart from its value.
    pub(crate) has_keys: bool,
    keyed: Option<u32>,
    /// The first call of a function without arguments that has the value `[k nil]`.
    keyed_read: Option<u32>,
    /// The first call of a function without arguments that has no key.
    plain_read: Option<u32>,
    read: Option<u32>,
    has_others: bool,
    has_plain_calls: bool,
    /// Whether any call rules out that a read's whole value is its key.
    cannot_be_spelled: bool,
    /// Whether any completion repeats the key of its call. A completion with another key is then a
    /// mistake, and not a pair that was read.
    repeats: bool,
    /// Whether any completion repeats the key of its call, if a read of `k` is taken as `[k nil]`.
    repeats_if_spelled: bool,
}

/// How keys are taken out of the values of a file.
#[derive(Default)]
pub(super) struct Split {
    /// Whether a read of a bare key such as `:x` is rewritten to `[:x nil]`, to match writes of
    /// `[:x 1]`.
    spells_out: bool,
    pub(super) is_keyed: bool,
    /// The line of a call that shows that values contain keys; `None` if the user said so.
    witness: Option<u32>,
    repeats: bool,
}

impl Signs {
    /// Adds one operation to the evidence on whether the file's values have the form `[key value]`.
    pub(crate) fn observe(&mut self, number: u32, call: &Event, end: Option<&Event>) {
        let note = |first: &mut Option<u32>, applies: bool| {
            if applies {
                *first = Some(first.map_or(number, |first| first.min(number)));
            }
        };
        let key = parts(call).map(|(key, _)| key);
        note(&mut self.keyed, key.is_some());
        self.has_plain_calls |= key.is_none();
        if takes_no_argument(&call.f) {
            note(&mut self.keyed_read, is_keyed_read(call));
            note(&mut self.plain_read, key.is_none());
        }
        let named = key_alone(call);
        let is_read =
            call.f == Function::Read || (returns_value_or_null(&call.f) && named.is_some());
        note(&mut self.read, is_read);
        self.has_others |= !is_read;
        self.cannot_be_spelled |= if is_read { named } else { key.or(named) }.is_none();
        if !self.repeats
            && let Some((told, _)) = end.filter(|end| end.kind == Kind::Ok).and_then(parts)
        {
            self.repeats |= key.is_some_and(|key| is_same(key, told));
            self.repeats_if_spelled |= key.or(named).is_some_and(|key| is_same(key, told));
        }
    }

    /// Decides for the whole file whether its values contain keys.
    pub(super) fn split(&self, keyed: Keyed, packed: &Packed) -> Result<Split, ReadError> {
        let can_be_spelled = self.read.is_some() && self.has_others && !self.cannot_be_spelled;
        let spells_out = keyed != Keyed::No && can_be_spelled;
        let witness = match (self.pairs, self.keyed_read, self.plain_read) {
            // If keys have a field of their own, values are not searched for them.
            _ if keyed != Keyed::Detect || self.has_keys => None,
            (KeyedValueHint::None, ..) => None,
            _ if spells_out => self.read,
            (KeyedValueHint::Tagged, ..) => self.keyed,
            (_, Some(keyed), Some(plain)) => match packed.pair(plain).call {
                Some(call) => return Err(without_key(&call, Some(packed.line(keyed)))),
                None => None,
            },
            (_, Some(keyed), None) => Some(keyed),
            (_, None, Some(_)) => None,
            (_, None, None) if self.has_plain_calls => None,
            (_, None, None) => self.keyed,
        };
        Ok(Split {
            spells_out,
            is_keyed: keyed == Keyed::Yes || witness.is_some(),
            witness: witness.map(|number| packed.line(number)),
            repeats: if spells_out {
                self.repeats_if_spelled
            } else {
                self.repeats
            },
        })
    }
}

impl Split {
    /// Takes the key out of the values of a client's call and its completion.
    pub(super) fn apply(
        &self,
        placed: &mut LocatedEvent,
        end: Option<&mut Event>,
    ) -> Result<(), ReadError> {
        let call = &mut placed.event;
        if self.spells_out
            && let Some(key) = key_alone(call)
        {
            call.value = Some(Value::list([key.clone(), Value::Null]));
        }
        if !self.is_keyed {
            return Ok(());
        }
        if call.key.is_none() {
            let Some((key, value)) = owned_parts(call) else {
                return Err(without_key(placed, self.witness));
            };
            call.key = Some(key);
            call.value = Some(value);
        }
        if let Some(end) = end.filter(|end| end.key.is_none()) {
            complete(end, call, self.repeats);
        }
        Ok(())
    }
}

/// Gives a call the key that these fields form together; `key` is the one that it has already.
pub(super) fn compose(fields: &[Arc<str>], call: &mut Event, end: Option<&mut Event>) {
    let part = |field: &Arc<str>| {
        let mut extra = call.extra.iter().flatten();
        match extra.find(|(name, _)| name == field) {
            Some((_, value)) => value.clone(),
            None if &**field == "key" => call.key.clone().unwrap_or_default(),
            None if &**field == "value" => call.value.clone().unwrap_or_default(),
            None => {
                let member = field.strip_prefix("value.").zip(call.value.as_ref());
                let member = member.and_then(|(name, value)| value.member(name));
                member.cloned().unwrap_or_default()
            }
        }
    };
    call.key = Some(match fields {
        [field] => part(field),
        several => Value::list(several.iter().map(part)),
    });
    if let Some(end) = end {
        end.key.clone_from(&call.key);
    }
}

/// Removes the key from a completion's value. One that names another key than its call keeps that,
/// so that the two are found to contradict each other.
fn complete(event: &mut Event, call: &Event, repeats: bool) {
    if event.value == call.value {
        return;
    }
    let Some((key, value)) = owned_parts(event) else {
        return;
    };
    let called = call.key.as_ref();
    let is_same = called.is_some_and(|called| is_same(called, &key));
    if is_same || (repeats && event.kind == Kind::Ok) {
        event.key = Some(key);
        event.value = Some(value);
    }
}

/// The key of a call that has nothing else: `:x` for a read, or `[:x]`.
fn key_alone(call: &Event) -> Option<&Value> {
    let key = match call.value.as_ref()? {
        Value::List(items) if items.len() == 1 && looks_up(&call.f) && call.key.is_none() => {
            &items[0]
        }
        value if call.f == Function::Read => value,
        _ => return None,
    };
    (!matches!(key, Value::Null | Value::List(_))).then_some(key)
}

fn is_same(one: &Value, other: &Value) -> bool {
    one == other || one.canonical() == other.canonical()
}

/// Whether the function takes no argument, so that a call's value can only hold a key.
fn takes_no_argument(f: &Function) -> bool {
    match f {
        Function::Read | Function::Dequeue | Function::Acquire | Function::Release => true,
        Function::Other(word) => matches!(&**word, "get" | "drain"),
        _ => false,
    }
}

fn is_keyed_read(event: &Event) -> bool {
    matches!(parts(event), Some((_, Rest::One(Value::Null))))
}

/// The values that follow a key.
enum Rest<'a> {
    One(&'a Value),
    /// The old value and the new one.
    Two(&'a Value, &'a Value),
}

/// The key and the rest of a value, if it has that shape: `[k v]`, and of a comparison
/// `[k [old new]]` or `[k old new]`.
fn parts(event: &Event) -> Option<(&Value, Rest<'_>)> {
    let Some(Value::List(parts)) = &event.value else {
        return None;
    };
    let is_cas = event.f == Function::Cas;
    // The completion of a compare-and-set may be `[k false]` or `[k true]`.
    let is_answer = |value: &Value| event.kind != Kind::Invoke && matches!(value, Value::Bool(_));
    match &parts[..] {
        [Value::Null, ..] => None,
        [key, old, new] if is_cas => Some((key, Rest::Two(old, new))),
        [key, value] if !is_cas || is_pair(value) || is_answer(value) => {
            Some((key, Rest::One(value)))
        }
        _ => None,
    }
}

/// Splits an event's value into a key and the rest, as [`parts`] does, and clones both.
fn owned_parts(event: &Event) -> Option<(Value, Value)> {
    let (key, rest) = parts(event)?;
    let rest = match rest {
        Rest::One(value) => value.clone(),
        Rest::Two(old, new) => Value::list([old.clone(), new.clone()]),
    };
    Some((key.clone(), rest))
}

/// Whether a value is the `[old new]` of a compare-and-set, or null because the client chooses it.
fn is_pair(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::List(parts) => parts.len() == 2,
        _ => false,
    }
}

/// The error for a call without a key. `keyed` is the line of a call that has one.
fn without_key(call: &LocatedEvent, keyed: Option<u32>) -> ReadError {
    let found = call.event.value.as_ref().unwrap_or(&Value::Null);
    let found = excerpt(&found.to_string());
    let problem = match keyed {
        None => ReadProblem::NotKeyed(found),
        Some(line) => {
            let f = call.event.f.clone();
            ReadProblem::KeyMissing { f, found, line }
        }
    };
    let place = call.place(|columns| columns.value);
    ReadError { place, problem }
}
