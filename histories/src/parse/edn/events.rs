//! Converts an EDN form to an event.

use std::sync::Arc;

use testimony_core::json::entries::Entries;
use testimony_core::json::strings::Strings;
use testimony_core::{Event, Function, Kind, Process, ReadProblem, Value, Verb, excerpt};

use super::syntax::{EdnSyntax, Form, FormKind, Parsed, SyntaxError};
use crate::account::ledger::Ledger;
use crate::interpret::{KeyedValueHint, is_transaction, unnamed_process};
use crate::reading::definition::{Entry, Reading};
use crate::reading::fields::Part;
use crate::reading::outcomes::{Meaning, NO_MATCH};

/// An event as it was parsed, before keys are split from values.
#[derive(Debug)]
pub(crate) struct ParsedEvent {
    pub(crate) event: Event,
    /// Whether the event has an index of its own.
    pub(crate) indexed: bool,
    /// What the syntax shows about whether the event's value is a `[key value]` pair.
    pub(crate) key_value_hint: KeyedValueHint,
    /// Whether the event has the key `:swapped`, even with the value nil.
    pub(crate) has_swapped_key: bool,
    /// Whether the event's error is the one that we write for a comparison that did not match.
    pub(crate) is_cas_mismatch: bool,
    pub(crate) offsets: Offsets,
}

/// Where the parts of an event start in the text; 0 where they are absent.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Offsets {
    pub(crate) event: usize,
    pub(crate) process: usize,
    pub(crate) f: usize,
    pub(crate) key: usize,
    pub(crate) value: usize,
    pub(crate) result: usize,
}

/// The parts of an event as they are found.
#[derive(Default)]
struct EdnParts<'a> {
    /// A bit for each known key that was met.
    seen: u16,
    index: Option<u64>,
    time: Option<u64>,
    process: Option<Process>,
    kind: Option<Kind>,
    f: Option<Function>,
    key: Option<Value>,
    value: Option<Form<'a>>,
    swapped: Option<bool>,
    /// Whether the map has the key `:swapped`, even with the value nil.
    has_swapped_key: bool,
    actual: Option<Value>,
    result: Option<Value>,
    node: Option<Arc<str>>,
    error: Option<Form<'a>>,
    extra: Entries,
    offsets: Offsets,
}

/// The keys of an event, with the part that a reading calls each.
const KEYS: [(&str, Part); 12] = [
    ("index", Part::Index),
    ("time", Part::Time),
    ("type", Part::Type),
    ("process", Part::Process),
    ("f", Part::F),
    ("value", Part::Value),
    ("key", Part::Key),
    ("swapped", Part::Swapped),
    ("actual", Part::Actual),
    ("result", Part::Output),
    ("node", Part::Node),
    ("error", Part::Error),
];

/// An EDN key that the user's reading puts in the place of a standard one, such as `:process`.
#[derive(Clone)]
struct RenamedKey {
    name: Arc<str>,
    /// The standard key that the renamed key stands for.
    standard_name: &'static str,
    /// Whether any event has had the key.
    is_met: bool,
}

/// The meanings of a file's keys and types.
#[derive(Default)]
pub(crate) struct EdnVocabulary {
    renamed_keys: Vec<RenamedKey>,
    /// The words for outcomes that the user explained.
    outcomes: Reading,
    pub(super) strings: Strings,
}

impl EdnVocabulary {
    /// Collects the user's own names for standard keys, such as `:client` for `:process`. Fails
    /// with the part that the user named if EDN events have no key for it.
    pub(crate) fn new(ledger: &Ledger) -> Result<Self, Part> {
        let user_reading = &ledger.user_reading;
        let mut renamed_keys = Vec::new();
        for entry in user_reading.entries() {
            if let Entry::Fields(part, names, _) = entry
                && let Some(standard_name) = standard_key_for(*part)?
            {
                renamed_keys.extend(names.iter().map(|name| RenamedKey {
                    name: Arc::clone(name),
                    standard_name,
                    is_met: false,
                }));
            }
        }
        Ok(EdnVocabulary {
            renamed_keys,
            outcomes: user_reading.clone(),
            strings: Strings::default(),
        })
    }

    /// If the user has put `name` in the place of a standard key, notes its use and returns that.
    fn resolve_renamed(&mut self, name: &str) -> Option<&'static str> {
        let renamed = self
            .renamed_keys
            .iter_mut()
            .find(|renamed| *renamed.name == *name)?;
        renamed.is_met = true;
        Some(renamed.standard_name)
    }

    /// The same keys with strings of their own, for another thread.
    pub(super) fn fresh(&self) -> Self {
        EdnVocabulary {
            renamed_keys: self.renamed_keys.clone(),
            outcomes: self.outcomes.clone(),
            strings: Strings::default(),
        }
    }

    /// Whether every key has its usual meaning.
    pub(super) fn are_standard(&self) -> bool {
        self.renamed_keys.is_empty()
    }

    /// A key that the user named, and that no event has.
    pub(crate) fn missing(&self) -> Option<&str> {
        self.renamed_keys
            .iter()
            .find(|key| !key.is_met)
            .map(|key| &*key.name)
    }
}

/// The standard EDN key that holds `part`, or an error if there is none. Returns `None` for the
/// parts that `interpret` reads later, as it does in every format.
fn standard_key_for(part: Part) -> Result<Option<&'static str>, Part> {
    let wanted = match part {
        Part::Key | Part::Transaction => return Ok(None),
        Part::Status => Part::Type,
        other => other,
    };
    match KEYS.iter().find(|(_, known)| *known == wanted) {
        Some((name, _)) => Ok(Some(*name)),
        None => Err(wanted),
    }
}

/// Reads an event from a map, tagged or not.
pub(crate) fn event(
    syntax: &mut EdnSyntax<'_>,
    vocabulary: &mut EdnVocabulary,
) -> Parsed<ParsedEvent> {
    let is_map = syntax.next()? == Some(b'{');
    let mut parts = EdnParts::default();
    parts.offsets.event = syntax.at;
    if is_map {
        syntax.entries(1, |key, value| parts.entry(key, value, vocabulary))?;
        return parts.finish();
    }
    let form = syntax.form()?.untagged();
    let FormKind::Map(entries) = form.what else {
        let found = excerpt(&form.value()?.to_string());
        return Err(SyntaxError {
            at: parts.offsets.event,
            problem: ReadProblem::Expected {
                expected: "a map",
                found,
            },
        });
    };
    for (key, value) in entries {
        parts.entry(key, value, vocabulary)?;
    }
    parts.finish()
}

impl<'a> EdnParts<'a> {
    /// Stores one entry of an event's map, such as `:process 3`. Unknown keys become extra fields.
    fn entry(
        &mut self,
        key: Form<'a>,
        value: Form<'a>,
        vocabulary: &mut EdnVocabulary,
    ) -> Parsed<()> {
        let Some(written_name) = key.word() else {
            let expected = "a keyword";
            let found = excerpt(&key.value()?.to_string());
            return Err(SyntaxError {
                at: self.offsets.event,
                problem: ReadProblem::Expected { expected, found },
            });
        };

        // The user may have said that the file calls a standard key by another name.
        let name = vocabulary
            .resolve_renamed(written_name)
            .unwrap_or(written_name);

        // Store the value. Both `mark_seen` and `push` return false if the key is a duplicate.
        let is_new = if let Some(index) = KEYS.iter().position(|(known, _)| *known == name) {
            self.set_part(name, value, vocabulary)?;
            self.mark_seen(index)
        } else {
            self.extra
                .push(vocabulary.strings.shared(name), value.value()?)
        };
        if !is_new {
            return Err(SyntaxError {
                at: key.at,
                problem: ReadProblem::DuplicateKey(excerpt(written_name)),
            });
        }
        Ok(())
    }

    /// Notes that the map has the key at `index` in [`KEYS`]. Returns whether the key is new.
    fn mark_seen(&mut self, index: usize) -> bool {
        let key_bit = 1 << index;
        let is_new = self.seen & key_bit == 0;
        self.seen |= key_bit;
        is_new
    }

    /// Parses the EDN value `form`, and stores it in the event's field named `key`.
    /// Also records the offsets of the values that a later error message may point at.
    ///
    /// `vocabulary` has the user's own words for event types. The value and the error stay as EDN,
    /// because [`Self::finish`] needs syntax that conversion loses, such as tags.
    fn set_part(&mut self, key: &str, form: Form<'a>, vocabulary: &EdnVocabulary) -> Parsed<()> {
        let at = form.at;
        match key {
            "index" => self.index = parse_unsigned("index", form)?,
            "time" => self.time = parse_time(form)?,
            "process" => {
                self.process = Some(parse_process(form)?);
                self.offsets.process = at;
            }
            "type" => self.kind = Some(parse_event_type(form, vocabulary)?),
            "f" => {
                self.f = Some(parse_function(form)?);
                self.offsets.f = at;
            }
            "key" => {
                self.key = Some(form.value()?);
                self.offsets.key = at;
            }
            "value" => {
                self.value = Some(form);
                self.offsets.value = at;
            }
            "swapped" => {
                self.swapped = parse_bool("swapped", form)?;
                self.has_swapped_key = true;
            }
            "actual" => self.actual = Some(form.value()?),
            "result" => {
                self.result = Some(form.value()?);
                self.offsets.result = at;
            }
            "node" => self.node = parse_node_name(form)?,
            // The only key left is "error".
            _ => self.error = Some(form),
        }
        Ok(())
    }

    /// Builds an event from the entries collected from its EDN map. Fails if a required one is
    /// missing.
    fn finish(self) -> Parsed<ParsedEvent> {
        // Checking a transaction needs the order of the elements that it read, which a set lacks.
        reject_set_in_transaction(self.value.as_ref())?;

        // Inspect the EDN syntax first, because converting it to plain values loses tags and sets.
        // For example, a tag may show that the value is really a `[key value]` pair.
        let key_value_hint = key_value_pair_hint(self.value.as_ref());
        let is_cas_mismatch = self.error.as_ref().is_some_and(is_cas_mismatch_error);
        let value = self.value.map(Form::value).transpose()?;

        let map_start = self.offsets.event;
        let extra_fields = self.extra.list;
        let event = Event {
            // These are required, though a transaction has defaults for the first two.
            f: require_function(self.f, value.as_ref(), map_start)?,
            process: require_process(self.process, value.as_ref(), map_start)?,
            kind: self.kind.ok_or_else(|| missing_key(map_start, "type"))?,

            // The rest are optional.
            index: self.index.unwrap_or_default(),
            time: self.time,
            key: self.key,
            value,
            swapped: self.swapped,
            actual: self.actual,
            result: self.result,
            node: self.node,
            error: self.error.map(error_value).transpose()?,
            extra: (!extra_fields.is_empty()).then(|| extra_fields.into()),
        };

        // Later stages also need to know how the event was written, so pass that along.
        Ok(ParsedEvent {
            event,
            indexed: self.index.is_some(),
            key_value_hint,
            has_swapped_key: self.has_swapped_key,
            is_cas_mismatch,
            offsets: self.offsets,
        })
    }
}

/// Fails if an event's value is a transaction that reads a set.
fn reject_set_in_transaction(value: Option<&Form<'_>>) -> Parsed<()> {
    if let Some(at) = value.and_then(find_read_of_set) {
        let problem = ReadProblem::SetInTransaction;
        return Err(SyntaxError { at, problem });
    }
    Ok(())
}

/// What the syntax of an event's value shows about whether it is a `[key value]` pair.
fn key_value_pair_hint(value: Option<&Form<'_>>) -> KeyedValueHint {
    match value {
        Some(form) if is_tagged_tuple(form) => KeyedValueHint::Tagged,
        Some(form) if is_set(form) => KeyedValueHint::None,
        _ => KeyedValueHint::Possible,
    }
}

/// An event's function. Only a transaction may leave it out, as Elle's own examples do.
fn require_function(f: Option<Function>, value: Option<&Value>, at: usize) -> Parsed<Function> {
    match f {
        Some(f) => Ok(f),
        None if value.is_some_and(is_transaction) => Ok(Function::Txn),
        None => Err(missing_key(at, "f")),
    }
}

/// An event's process. Only a transaction may leave it out, as Elle's own examples do.
fn require_process(process: Option<Process>, value: Option<&Value>, at: usize) -> Parsed<Process> {
    match process {
        Some(process) => Ok(process),
        None if value.is_some_and(is_transaction) => Ok(unnamed_process()),
        None => Err(missing_key(at, "process")),
    }
}

fn missing_key(at: usize, key: &'static str) -> SyntaxError {
    SyntaxError {
        at,
        problem: ReadProblem::MissingKey(key),
    }
}

/// Whether a form is a pair that is tagged as one, under whatever other tags.
fn is_tagged_tuple(form: &Form<'_>) -> bool {
    match &form.what {
        FormKind::Tagged(tag, form) => (is_tuple(tag) && is_pair(form)) || is_tagged_tuple(form),
        _ => false,
    }
}

fn is_set(form: &Form<'_>) -> bool {
    match &form.what {
        FormKind::Set(_) => true,
        FormKind::Tagged(_, form) => is_set(form),
        _ => false,
    }
}

/// Where a transaction reads a set of several elements, which would be taken for a sorted list.
fn find_read_of_set(value: &Form<'_>) -> Option<usize> {
    let FormKind::List(steps) = &value.what else {
        return None;
    };
    steps.iter().find_map(|step| match &step.what {
        FormKind::List(parts) if let [verb, _, answer] = &parts[..] => {
            let reads = verb.word().and_then(Verb::from_name) == Some(Verb::Read);
            let is_set = matches!(&answer.what, FormKind::Set(items) if items.len() > 1);
            (reads && is_set).then_some(answer.at)
        }
        _ => None,
    })
}

fn is_pair(form: &Form<'_>) -> bool {
    match &form.what {
        FormKind::List(items) => items.len() == 2,
        FormKind::Tagged(_, form) => is_pair(form),
        _ => false,
    }
}

/// Tags such as `jepsen.independent/tuple`, `jepsen/tuple`, `clojure.lang.MapEntry`, `map-entry`.
fn is_tuple(tag: &str) -> bool {
    let last = tag.rsplit(['/', '.']).next().unwrap_or(tag);
    matches!(last, "tuple" | "Tuple" | "map-entry" | "MapEntry")
}

/// Whether an error is `:no-match` or `[:no-match error]`.
fn is_cas_mismatch_error(error: &Form<'_>) -> bool {
    match &error.what {
        FormKind::List(items) => items.first().is_some_and(is_no_match),
        _ => is_no_match(error),
    }
}

fn is_no_match(error: &Form<'_>) -> bool {
    matches!(&error.what, FormKind::Keyword(word) if &**word == NO_MATCH)
}

/// Converts an error to a value. A keyword loses its colon.
pub(crate) fn error_value(form: Form<'_>) -> Parsed<Value> {
    match form.what {
        FormKind::Keyword(word) => Ok(Value::str(&word)),
        what => Form { at: form.at, what }.value(),
    }
}

fn parse_event_type(form: Form<'_>, vocabulary: &EdnVocabulary) -> Parsed<Kind> {
    let explained = |word| match vocabulary.outcomes.meaning(word)? {
        Meaning::Completed => Some(Kind::Ok),
        Meaning::Failed => Some(Kind::Fail),
        _ => Some(Kind::Info),
    };
    let kind = form
        .word()
        .and_then(|word| Kind::from_name(word).or_else(|| explained(word)));
    kind.ok_or_else(|| wrong_type(form, "type", ":invoke, :ok, :fail or :info"))
}

pub(crate) fn parse_function(form: Form<'_>) -> Parsed<Function> {
    let word = form.word().map(Function::from_name);
    word.ok_or_else(|| wrong_type(form, "f", "a keyword"))
}

pub(crate) fn parse_process(form: Form<'_>) -> Parsed<Process> {
    let process = match &form.what {
        // As in JSON, a number below zero is the name of a client.
        FormKind::Number(Value::Int(number @ ..0)) => {
            Some(Process::Named(number.to_string().into()))
        }
        FormKind::Number(number) => number.to_u64().map(Process::Client),
        _ => form.word().map(|word| Process::Named(word.into())),
    };
    let expected = "a whole number (a client) or a keyword";
    process.ok_or_else(|| wrong_type(form, "process", expected))
}

/// A time. One below zero wraps around, until the file has ended and its earliest time is known.
fn parse_time(form: Form<'_>) -> Parsed<Option<u64>> {
    match form.what {
        FormKind::Number(Value::Int(time @ ..-1)) => Ok(Some(time.cast_unsigned())),
        _ => parse_unsigned("time", form),
    }
}

/// A number from 0 on; nil is none, and so is a negative one, which Jepsen writes for "absent".
fn parse_unsigned(key: &'static str, form: Form<'_>) -> Parsed<Option<u64>> {
    match &form.what {
        FormKind::Nil => Ok(None),
        FormKind::Number(Value::Int(..0)) => Ok(None),
        FormKind::Number(number) if number.to_u64().is_some() => Ok(number.to_u64()),
        _ => Err(wrong_type(form, key, "a whole number")),
    }
}

fn parse_bool(key: &'static str, form: Form<'_>) -> Parsed<Option<bool>> {
    match form.what {
        FormKind::Nil => Ok(None),
        FormKind::Bool(truth) => Ok(Some(truth)),
        _ => Err(wrong_type(form, key, "true or false")),
    }
}

/// A node's name, whatever it is written as.
fn parse_node_name(form: Form<'_>) -> Parsed<Option<Arc<str>>> {
    match form.word() {
        Some(word) => Ok(Some(word.into())),
        None => Ok(match form.value()? {
            Value::Null => None,
            other => Some(Arc::from(other.to_string())),
        }),
    }
}

fn wrong_type(form: Form<'_>, key: &'static str, expected: &'static str) -> SyntaxError {
    let at = form.at;
    match form.value() {
        Ok(value) => {
            let found = excerpt(&value.to_string());
            SyntaxError {
                at,
                problem: ReadProblem::WrongType {
                    key,
                    expected,
                    found,
                },
            }
        }
        Err(error) => error,
    }
}
