//! Numbers keys and versions, links the elements of lists, and finds the mistakes of a workload.

use std::collections::BTreeMap;

use rustc_hash::{FxHashMap, FxHashSet};

use crate::compact::absences::{PendingAbsence, Query};
use crate::compact::transactions::{Key, NONE, Span, Step, Transactions, Version};
use crate::compact::{Fate, NEVER, ValueId};
use crate::events::place::{excerpt, index32};
use crate::models::micro::{FirstValues, Micro, Predicate, Verb};
use crate::operations::history::Origin;
use crate::value::Value;

/// A key with at most this many versions is searched linearly. In a long history, every lookup in a
/// hash table would miss the cache.
const FEW: u32 = 32;

/// An event, and what is wrong with it.
#[derive(Debug)]
pub(super) struct Mistake {
    pub(super) origin: Origin,
    pub(super) text: String,
}

impl Mistake {
    pub(super) fn at(origin: Origin, text: String) -> Self {
        Mistake { origin, text }
    }
}

/// Builds [`Transactions`] step by step.
#[derive(Default)]
pub struct ColumnBuilder {
    /// The columns so far.
    pub history: Transactions,
    /// The number of each key, indexed by the value id of its name.
    numbers: Vec<u32>,
    keys: Vec<OpenKey>,
    /// For each version, the previously added version of the same key.
    earlier: Vec<u32>,
    /// For each version, a list element that a read showed right after it.
    next: Vec<u32>,
    many: FxHashMap<(u32, ValueId), u32>,
    /// The transaction to which new steps are added.
    current: u32,
    /// The steps that found nothing and may have several causes, each with its predicate.
    pub(super) absent: Vec<PendingAbsence>,
    predicates: FxHashMap<Value, u32>,
    is_odd_query: bool,
    /// By key: a transaction that writes null to it.
    nulled: BTreeMap<u32, u32>,
}

struct OpenKey {
    latest: u32,
    versions: u32,
    /// The first transaction that showed whether the key is a list or a register.
    typed_by: u32,
}

/// A value as text, shortened for an error message.
pub(super) fn shown(value: &Value) -> Box<str> {
    excerpt(&value.to_string())
}

impl ColumnBuilder {
    /// Adds a transaction of unknown outcome, without steps.
    pub fn call(&mut self, session: u32) -> &mut Span {
        self.history.fates.push(Fate::Unknown);
        self.history.spans.push_mut(Span {
            called: 0,
            returned: NEVER,
            session,
            first_step: 0,
            steps: 0,
        })
    }

    /// The steps that follow are this transaction's.
    pub fn begin(&mut self, transaction: u32, fate: Fate) {
        self.current = transaction;
        self.history.fates[transaction as usize] = fate;
        self.history.spans[transaction as usize].first_step = index32(self.history.steps.len());
    }

    /// Notes that a key is a register, before any read takes its value for a list.
    pub(super) fn declare_register(&mut self, name: &Value, transaction: u32) {
        let key = self.key(name);
        let typed_by = &mut self.keys[key as usize].typed_by;
        *typed_by = transaction.min(*typed_by);
    }

    /// Adds a step of any kind.
    pub fn micro(&mut self, micro: &Micro) -> Result<(), String> {
        match &micro.value {
            Value::List(elements) if micro.verb == Verb::Read => self.list(&micro.key, elements),
            value => self.single(micro.verb, &micro.key, value),
        }
    }

    /// Adds a write, or a read of one value.
    pub fn single(&mut self, verb: Verb, name: &Value, value: &Value) -> Result<(), String> {
        let key = self.key(name);
        let version = match value {
            Value::Null if verb.reads() => self.history.keys[key as usize].initial,
            Value::Null => {
                return Err(format!(
                    "null cannot be written to key {} by {}: a read of null means that the key is \
                     absent",
                    shown(name),
                    verb.name()
                ));
            }
            _ => {
                self.use_as(key, verb == Verb::Append)?;
                let value = self.history.values.intern(value);
                self.version(key, value)
            }
        };
        self.push(Step::new(verb, key, version));
        Ok(())
    }

    /// Adds a delete, which may be spelt as a write of null.
    pub fn delete(&mut self, name: &Value, spelt: Verb) -> Result<(), String> {
        let key = self.key(name);
        self.use_as(key, false)?;
        if spelt == Verb::Write {
            self.nulled.entry(key).or_insert(self.current);
        }
        let version = self.fresh(ValueId::NULL, NONE);
        self.push(Step::new(spelt, key, version));
        Ok(())
    }

    /// Adds a read that found nothing. Its version is known when all writes are.
    pub(super) fn read_of_absent_key(
        &mut self,
        verb: Verb,
        name: &Value,
        predicate: u32,
    ) -> Result<(), String> {
        self.absent.push(PendingAbsence {
            step: self.history.steps.len(),
            predicate,
        });
        self.single(verb, name, &Value::Null)
    }

    /// Begins a predicate read, and returns the number of its predicate.
    pub(super) fn begin_query(&mut self, spelt: &Value, predicate: &Predicate) -> u32 {
        let known = &mut self.history.absences.predicates;
        let number = self.predicates.entry(spelt.clone()).or_insert_with(|| {
            known.push((spelt.clone(), predicate.clone()));
            index32(known.len() - 1)
        });
        self.history.has_predicates = true;
        *number
    }

    /// Notes a predicate read without a step for each of the matching keys that it left out.
    pub(super) fn defer(&mut self, predicate: u32, matching: &[&Value], found: &FxHashSet<&Value>) {
        if self.history.absences.queries.keys.len() == predicate as usize {
            let mut keys: Vec<u32> = matching.iter().map(|name| self.key(name)).collect();
            keys.sort_unstable();
            self.history.absences.queries.keys.push(keys);
        }
        let keys = &self.history.absences.queries.keys[predicate as usize];
        let is_among = |key: &u32| keys.binary_search(key).is_ok();
        let found = found.iter().filter_map(|name| self.known_key(name));
        let own = self.history.steps(self.current).iter();
        let query = Query {
            transaction: self.current,
            writes: index32(own.filter(|step| !step.reads()).count()),
            predicate,
            found: index32(found.filter(is_among).count()),
        };
        self.history.absences.queries.all.push(query);
    }

    /// Marks the steps from `start` on as one predicate read, and those before `found` as rows that
    /// it left out.
    pub(super) fn end_query(&mut self, start: usize, found: usize) {
        self.is_odd_query ^= start < self.history.steps.len();
        for (at, step) in (start..).zip(&mut self.history.steps[start..]) {
            *step = step.in_query(self.is_odd_query, at < found);
        }
    }

    /// Adds a read of a list that lacks its first elements, as one version that has no writer.
    pub(super) fn unexplained_list(&mut self, name: &Value, answer: &Value) -> Result<(), String> {
        let key = self.key(name);
        self.use_as(key, true)?;
        let value = self.history.values.intern(answer);
        let version = self.fresh(value, NONE);
        self.push(Step::new(Verb::Read, key, version));
        Ok(())
    }

    /// Adds a read that was answered with a list.
    pub fn list(&mut self, name: &Value, elements: &[Value]) -> Result<(), String> {
        let key = self.key(name);
        let known = self.history.keys[key as usize];
        if !known.is_list && self.keys[key as usize].typed_by != NONE {
            return self.single(Verb::Read, name, &Value::List(elements.into()));
        }
        self.use_as(key, true)?;
        let version = self.linked(key, elements).unwrap_or_else(|| {
            let versions = elements.iter().map(|element| {
                let value = self.history.values.intern(element);
                self.version(key, value)
            });
            let versions = versions.collect();
            self.history.odd.push(versions);
            NONE - index32(self.history.odd.len())
        });
        self.push(Step::new(Verb::Read, key, version));
        Ok(())
    }

    /// Links each element of a read list to its predecessor, and returns the last one's version.
    /// Returns `None` if an earlier read showed another predecessor for an element.
    fn linked(&mut self, key: u32, elements: &[Value]) -> Option<u32> {
        let mut last = self.history.keys[key as usize].initial;
        for element in elements {
            let expected = self.next[last as usize];
            let known = self.history.versions.get(expected as usize);
            if known.is_some_and(|known| self.history.values.is(known.value, element)) {
                last = expected;
                continue;
            }
            let value = self.history.values.intern(element);
            let version = self.version(key, value);
            let previous = &mut self.history.versions[version as usize].previous;
            if *previous != NONE && *previous != last {
                return None;
            }
            *previous = last;
            self.next[last as usize] = version;
            last = version;
        }
        Some(last)
    }

    fn push(&mut self, step: Step) {
        self.history.steps.push(step);
        self.history.spans[self.current as usize].steps += 1;
    }

    /// The number of a key that has been used.
    pub(super) fn known_key(&self, name: &Value) -> Option<u32> {
        let name = self.history.values.find(name)?;
        self.numbers
            .get(name.at())
            .copied()
            .filter(|key| *key != NONE)
    }

    fn key(&mut self, name: &Value) -> u32 {
        let name = self.history.values.intern(name);
        if self.numbers.len() <= name.at() {
            self.numbers.resize(name.at() + 1, NONE);
        }
        if self.numbers[name.at()] == NONE {
            assert!(
                self.keys.len() < Step::MOST_KEYS,
                "no memory holds 2^28 keys"
            );
            self.numbers[name.at()] = index32(self.keys.len());
            let initial = self.fresh(ValueId::NULL, NONE);
            self.history.keys.push(Key {
                name,
                initial,
                is_list: false,
            });
            self.keys.push(OpenKey {
                latest: NONE,
                versions: 0,
                typed_by: NONE,
            });
        }
        self.numbers[name.at()]
    }

    fn use_as(&mut self, key: u32, is_list: bool) -> Result<(), String> {
        let key = key as usize;
        if self.keys[key].typed_by == NONE {
            self.keys[key].typed_by = self.current;
            self.history.keys[key].is_list = is_list;
        }
        if self.history.keys[key].is_list == is_list {
            return Ok(());
        }
        let kind = |is_list| if is_list { "list" } else { "register" };
        Err(format!(
            "key {} is a {} here, but a {} in the transaction on line {}; give each its own key",
            shown(&self.history.name(key)),
            kind(is_list),
            kind(!is_list),
            self.history.origins.line(self.keys[key].typed_by as usize)
        ))
    }

    pub(super) fn find(&self, key: u32, value: ValueId) -> Option<u32> {
        let open = &self.keys[key as usize];
        if open.versions > FEW {
            return self.many.get(&(key, value)).copied();
        }
        let mut version = open.latest;
        while self.history.versions.get(version as usize)?.value != value {
            version = self.earlier[version as usize];
        }
        Some(version)
    }

    fn version(&mut self, key: u32, value: ValueId) -> u32 {
        if let Some(known) = self.find(key, value) {
            return known;
        }
        let version = self.fresh(value, self.keys[key as usize].latest);
        let open = &mut self.keys[key as usize];
        open.latest = version;
        open.versions += 1;
        // When a key outgrows the linear search, all its versions enter the hash table.
        let unhashed = match open.versions {
            ..=FEW => 0,
            all if all == FEW + 1 => all,
            _ => 1,
        };
        let mut at = version;
        for _ in 0..unhashed {
            self.many
                .insert((key, self.history.versions[at as usize].value), at);
            at = self.earlier[at as usize];
        }
        version
    }

    fn fresh(&mut self, value: ValueId, earlier: u32) -> u32 {
        self.history.versions.push(Version {
            value,
            writer: NONE,
            previous: NONE,
        });
        self.earlier.push(earlier);
        self.next.push(NONE);
        index32(self.next.len() - 1)
    }

    /// Completes the history once all steps are added: gives each version its writer, and each key
    /// its first value. Fails on a mistake of the workload, such as a value written twice to a key.
    pub(super) fn finish(mut self, first_values: &FirstValues) -> Result<Transactions, Mistake> {
        self.assign_clients();
        self.assign_writers()?;

        // These mistakes of a client would make any database look broken.
        if let Some(mistake) = self
            .find_read_of_other_type()
            .or_else(|| self.find_unrecorded_write())
        {
            return Err(mistake);
        }

        for (name, value) in first_values {
            if let Some(key) = self.known_key(name) {
                let initial = self.history.keys[key as usize].initial as usize;
                self.history.versions[initial].value = self.history.values.intern(value);
            }
        }
        self.history.first_values.clone_from(first_values);

        // The causes of an absence are known only when all writers and first values are.
        self.history.explain_absences(&self.absent);
        Ok(self.history)
    }

    /// Maps each session to the first session of its process, which names the client. A process has
    /// a new session after each unknown outcome.
    fn assign_clients(&mut self) {
        let mut first_sessions = FxHashMap::default();
        self.history.clients = (0..)
            .zip(&self.history.processes)
            .map(|(session, process)| *first_sessions.entry(*process).or_insert(session))
            .collect();
    }

    /// Gives each version the transaction that wrote it. Fails if a value is written twice to a
    /// key.
    fn assign_writers(&mut self) -> Result<(), Mistake> {
        for transaction in self.history.numbers() {
            for at in 0..self.history.steps(transaction).len() {
                let step = self.history.steps(transaction)[at];
                if step.reads() {
                    continue;
                }

                // A failed transaction may share a value with another, which is then its writer.
                let other_writer = self.history.writer(step.version);
                if other_writer == NONE || self.history.fate(other_writer) == Fate::Failed {
                    self.history.versions[step.version as usize].writer = transaction;
                } else if self.history.fate(transaction) != Fate::Failed {
                    return Err(self.written_twice(step, other_writer, transaction));
                }
            }
        }
        Ok(())
    }

    /// Finds a key with a write of null and a read of an unwritten value. Its client probably
    /// recorded null for a value that it chose late, which would make any database look broken.
    fn find_unrecorded_write(&self) -> Option<Mistake> {
        self.nulled.iter().find_map(|(&key, &writer)| {
            let known = |version: u32| (version != NONE).then_some(version);
            let latest = known(self.keys[key as usize].latest);
            let mut all =
                std::iter::successors(latest, |&version| known(self.earlier[version as usize]));
            let read = all.find(|&version| self.history.writer(version) == NONE)?;
            let text = format!(
                "null is written to key {}, and {} is read from it but never written; record the \
                 value that was written, or a delete as [\"delete\", key]",
                shown(&self.history.name(key as usize)),
                shown(&self.history.value(read))
            );
            Some(Mistake::at(
                self.history.origins.of_call(writer as usize),
                text,
            ))
        })
    }

    fn written_twice(&self, step: Step, earlier: u32, later: u32) -> Mistake {
        let Micro { verb, key, value } = self.history.micro(step);
        let text = format!(
            "{} is {} key {} twice, here and on line {}; the workload must use each value once \
             for a key, or a read cannot tell which transaction it saw",
            shown(&value),
            if verb == Verb::Append {
                "appended to"
            } else {
                "written to"
            },
            shown(&key),
            self.history.origins.line(earlier as usize)
        );
        Mistake::at(self.history.origins.of_call(later as usize), text)
    }

    /// Finds a read whose value was written with another type, such as "7" for 7 from a text
    /// column. Such a client would make any database look broken.
    fn find_read_of_other_type(&self) -> Option<Mistake> {
        let history = &self.history;
        let unwritten = history
            .versions
            .iter()
            .filter(|version| version.writer == NONE);
        if unwritten.count() == history.keys.len() {
            return None;
        }
        let mistake = |step: &Step| {
            history
                .versions
                .get(step.version as usize)
                .filter(|version| version.writer == NONE)?;
            let read = history.value(step.version);
            let other = match &read {
                Value::Str(text) => Value::Int(text.parse().ok()?),
                number => Value::str(&number.to_string()),
            };
            self.find(index32(step.key()), history.values.find(&other)?)?;
            Some(format!(
                "{read} is read where {other} was written; record both alike, or give --as-text"
            ))
        };
        history.numbers().find_map(|reader| {
            let text = history.steps(reader).iter().find_map(mistake)?;
            Some(Mistake::at(history.origins.of_end(reader as usize)?, text))
        })
    }
}
