//! Draws the operations that a scenario declares for a model of the user's own.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use testimony_core::{Answer, Call, Ending, Function, Value};

use super::live_keys::LiveKeys;
use crate::chance::Chance;
use crate::cluster::node::ProcessId;
use crate::units::json::to_value;
use crate::units::nanos::Nanos;
use crate::workload::generator::{Generator, count_past, keyed};
use crate::workload::params::WorkloadParams;

/// One entry of `[system.workload.operations]`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct DeclaredOperation {
    pub(crate) weight: u32,
    /// Whether the operation changes nothing, so that the final reads call it.
    pub(crate) read: bool,
    /// The arguments, of which each call draws one.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    values: Vec<Json>,
}

impl Default for DeclaredOperation {
    fn default() -> Self {
        DeclaredOperation {
            weight: 1,
            read: false,
            values: Vec::new(),
        }
    }
}

/// A string in an argument that stands for a number.
enum NumberSlot {
    Unique,
    Process,
    Between(u32, u32),
}

impl NumberSlot {
    fn parse(word: &str) -> Option<Self> {
        match word {
            "unique" => Some(NumberSlot::Unique),
            "process" => Some(NumberSlot::Process),
            range => {
                let (min, max) = range.split_once("..")?;
                let min = min.parse().ok()?;
                let max = max.parse().ok()?;
                (min <= max).then_some(NumberSlot::Between(min, max))
            }
        }
    }
}

/// Replaces the placeholders in an argument. `None` if a string has a brace and is no placeholder.
fn fill(argument: &mut Json, number: &mut dyn FnMut(NumberSlot) -> u64) -> Option<()> {
    match argument {
        Json::Array(items) => items
            .iter_mut()
            .try_for_each(|element| fill(element, number))?,
        Json::Object(fields) => fields
            .values_mut()
            .try_for_each(|field| fill(field, number))?,
        Json::String(text) if text.contains('{') => {
            let slot = NumberSlot::parse(text.strip_prefix('{')?.strip_suffix('}')?)?;
            *argument = number(slot).into();
        }
        // TOML's `nan` is read as null, which no plan could hold.
        Json::Null => return None,
        _ => {}
    }
    Some(())
}

impl DeclaredOperation {
    pub(crate) fn problem(&self, name: &str) -> Option<&'static str> {
        let is_word = name
            .chars()
            .all(|letter| letter.is_alphanumeric() || "-_".contains(letter));
        if !is_word || ["", "init", "status", "digest"].contains(&name) {
            Some("needs another name: one word, and none of init, status and digest")
        } else if self.weight == 0 {
            Some("would never be called: give it a `weight` above 0")
        } else {
            let is_wrong = fill(&mut self.values.clone().into(), &mut |_| 0).is_none();
            is_wrong.then_some(
                "has a value that cannot be drawn: a string with braces is \"{unique}\", \
                 \"{process}\" or a range such as \"{1..9}\"",
            )
        }
    }

    /// The argument at `index`, for the call with this number.
    fn argument(
        &self,
        index: usize,
        process: ProcessId,
        call: u64,
        chance: &mut Chance,
    ) -> Option<Value> {
        let mut argument = self.values.get(index)?.clone();
        fill(&mut argument, &mut |slot| match slot {
            NumberSlot::Unique => call,
            NumberSlot::Process => process.0,
            NumberSlot::Between(min, max) => chance.between(min.into(), max.into()),
        })?;
        Some(to_value(&argument))
    }
}

#[derive(Clone, Debug)]
pub(in crate::workload) struct DeclaredOperations {
    chance: Chance,
    operations: Vec<(Function, DeclaredOperation)>,
    keys: LiveKeys,
    touched: Vec<Value>,
    calls: i64,
}

/// One call of a final read: a reading operation with one of its arguments.
struct DeclaredRead<'a> {
    f: &'a Function,
    operation: &'a DeclaredOperation,
    argument_index: usize,
}

impl DeclaredOperations {
    /// A workload that only reads.
    pub(in crate::workload) fn new(seed: u64, params: &WorkloadParams) -> Self {
        DeclaredOperations {
            chance: Chance::new(seed, "workload"),
            operations: vec![(Function::Read, DeclaredOperation::default())],
            keys: LiveKeys::new(params),
            touched: Vec::new(),
            calls: 0,
        }
    }

    /// Replaces the generator's operations. There has to be at least one.
    pub(in crate::workload) fn with(
        mut self,
        operations: &BTreeMap<String, DeclaredOperation>,
    ) -> Self {
        self.operations = operations
            .iter()
            .map(|(name, operation)| (Function::from_name(name), operation.clone()))
            .collect();
        self
    }

    /// Each read with the index of each of its arguments.
    fn reads(&self) -> impl Iterator<Item = DeclaredRead<'_>> {
        let reads = self
            .operations
            .iter()
            .filter(|(_, operation)| operation.read);
        reads.flat_map(|(f, operation)| {
            let indexes = 0..operation.values.len().max(1);
            indexes.map(move |argument_index| DeclaredRead {
                f,
                operation,
                argument_index,
            })
        })
    }

    fn draw_key(&mut self) -> Value {
        let number = self.keys.draw(&mut self.chance);
        let key = key_named(number);
        if number > self.touched.len() as u64 {
            self.touched.push(key.clone());
        }
        key
    }
}

fn key_named(number: u64) -> Value {
    Value::str(&format!("k{number}"))
}

impl Generator for DeclaredOperations {
    fn next(&mut self, process: ProcessId, _now: Nanos) -> Call {
        self.calls += 1;
        let key = self.draw_key();
        let weights = Vec::from_iter(self.operations.iter().map(|entry| {
            let (_, operation) = entry;
            (entry, operation.weight.into())
        }));
        let (f, operation) = self
            .chance
            .weighted(&weights)
            .unwrap_or(&self.operations[0]);
        let index = self.chance.index(operation.values.len());
        keyed(
            f.clone(),
            &key,
            operation.argument(index, process, self.calls.cast_unsigned(), &mut self.chance),
        )
    }

    /// Accepts a listed call, and keeps later unique values above the numbers in it.
    fn adopt(&mut self, _process: ProcessId, call: &Call) -> bool {
        count_past(&mut self.calls, call);
        true
    }

    fn observe(&mut self, _process: ProcessId, call: &Call, ending: &Ending) {
        if matches!(ending, Ending::Info(_)) && self.reads().all(|read| *read.f != call.f) {
            self.keys
                .count_unknown(|number| call.key == Some(key_named(number)));
        }
    }

    /// Only an update shows that a node serves, unless all declared operations are reads.
    fn shows_service(&self, call: &Call) -> Option<bool> {
        let all = self.operations.iter();
        let mut updates = all.filter(|(_, operation)| !operation.read).peekable();
        Some(updates.peek().is_none() || updates.any(|(f, _)| *f == call.f))
    }

    fn final_keys(&self) -> &[Value] {
        if self.reads().next().is_some() {
            &self.touched
        } else {
            &[]
        }
    }

    fn final_read(&self, key: &Value, shown: u64) -> Call {
        let read = (0..)
            .zip(self.reads())
            .find(|(position, _)| *position == shown);
        let (_, read) = read.expect("`reads_on` stays among the reads");
        let chance = &mut Chance::new(shown, &key.to_string());
        let argument = read
            .operation
            .argument(read.argument_index, ProcessId(0), 0, chance);
        keyed(read.f.clone(), key, argument)
    }

    /// A final read continues until each declared read has been called with each of its arguments.
    fn reads_on(&self, shown: u64, _answer: &Answer) -> Option<u64> {
        Some(shown + 1).filter(|next| *next < self.reads().count() as u64)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::units::json::from_value;
    use crate::workload::WorkloadKind;

    #[test]
    fn arguments_are_drawn_as_declared_and_keys_are_retired() {
        let text = "book.values = [{ seat = '{2..4}', ids = ['{unique}', '{process}'] }]
            look = { read = true, values = ['a', 'b'] }";
        let params = WorkloadParams::of(WorkloadKind::Own);
        let mut workload = DeclaredOperations::new(1, &params).with(&toml::from_str(text).unwrap());
        let calls = Vec::from_iter((0..1_000).map(|_| workload.next(ProcessId(7), Nanos::ZERO)));
        let books = Vec::from_iter(
            calls
                .iter()
                .filter(|call| call.f.name() == "book")
                .map(|call| from_value(call.value.as_ref().unwrap())),
        );
        let all = |pointer| {
            BTreeSet::from_iter(
                books
                    .iter()
                    .filter_map(|book| book.pointer(pointer)?.as_u64()),
            )
        };
        assert_eq!(
            (all("/seat"), all("/ids/1")),
            ([2, 3, 4].into(), [7].into())
        );
        assert_eq!(all("/ids/0").len(), books.len());
        for key in workload.final_keys() {
            let count = calls
                .iter()
                .filter(|call| call.key.as_ref() == Some(key))
                .count();
            assert!((1..=60).contains(&count), "{key}: {count}");
            assert_eq!(workload.final_read(key, 1).value, Some(Value::str("b")));
        }
        assert_eq!(
            [0, 1].map(|shown| workload.reads_on(shown, &Answer::default())),
            [Some(1), None]
        );
    }
}
