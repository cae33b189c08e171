//! The versions of one key: which operation made each, which saw it, and by when it was there.

use std::sync::Arc;

use rustc_hash::FxHashMap;
use testimony_core::{Operation, Value};

use crate::consistency::examination::Answers;
use crate::consistency::time::{DAWN, Moment, NEVER, Span};
use crate::objects::register::model::{Cell, CellInput, CellOutput};
use crate::sorting::Sorting;
use crate::spec::decode::Decoded;
use crate::spec::keyed::KeyedInput;
use crate::spec::partition::narrow;

/// The version that was there from the start.
const INITIAL: u32 = 0;

/// The version information that an answer reveals.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum VersionObservation {
    /// The answer reveals nothing about the value.
    Nothing,
    /// The answer reveals only that a value is present, or that it is not a certain one.
    Part,
    /// The answer shows exactly this version.
    Version(u32),
    /// A value that several updates can have made.
    Several,
    /// A value that no update can have made; or that a comparison found what it expected and did
    /// not match.
    Unmade,
}

/// An operation that may have happened.
#[derive(Clone, Copy, Debug)]
pub(super) struct RegisterEffect {
    /// The operation's number in the history.
    pub(super) source: u32,
    pub(super) start: Moment,
    /// When the operation returned; `None` if its outcome is unknown.
    pub(super) end: Option<Moment>,
    pub(super) observation: VersionObservation,
    /// The version that the operation writes if it takes effect.
    pub(super) made: Option<u32>,
}

/// The value written by one update, or the initial value.
#[derive(Clone, Copy, Debug)]
pub(super) struct Version {
    /// When the update that wrote the version was called.
    pub(super) start: Moment,
    /// When the version had certainly been written: its update, or an operation that saw it, had
    /// returned. [`NEVER`] if that is not known.
    pub(super) known_written_at: Moment,
    /// The index of the operation whose return first proved that the version had been written.
    pub(super) proved_by: u32,
    /// The version that this one is known to have replaced.
    pub(super) before: Option<u32>,
    /// Whether the version's update surely took effect.
    pub(super) happened: bool,
    /// Whether the update surely changes the value, which appending an empty text does not.
    pub(super) changes: bool,
}

/// The operations and the versions of one key.
#[derive(Clone, Debug)]
pub(crate) struct KeyVersions {
    /// The operations, in the order of their calls.
    pub(super) accesses: Vec<RegisterEffect>,
    pub(super) versions: Vec<Version>,
    /// Whether there are appends.
    pub(super) grows: bool,
}

type KeyedCellOp = Operation<KeyedInput<CellInput>, CellOutput>;

impl KeyVersions {
    /// Works out which operations wrote and saw each version of one key. `numbers` are its
    /// operations in call order.
    pub(super) fn new(
        initial: &Value,
        history: &Decoded<Cell>,
        numbers: &[u32],
        spans: &[Span],
    ) -> Self {
        // Index all updates first, since an answer can show one that was called after it.
        let mut writers = VersionWriters::new(initial);
        let mut accesses = writers.add_all(history, numbers, spans);

        // Resolve completed operations first, because one without an answer can only refer to texts
        // that they have shown.
        for completed in accesses.iter_mut().filter(|access| access.end.is_some()) {
            writers.resolve_observation(completed, history);
        }
        for unanswered in accesses.iter_mut().filter(|access| access.end.is_none()) {
            writers.resolve_observation(unanswered, history);
        }

        let has_appends = !writers.writers_by_suffix.is_empty();
        let mut versions = KeyVersions {
            accesses,
            versions: writers.versions,
            grows: has_appends,
        };
        versions.compute_write_deadlines();
        versions
    }

    /// Counts the answers that can be examined, or are partial, ambiguous or unexplained.
    pub(super) fn answers(&self) -> Answers {
        let mut answers = Answers::default();
        for access in self.accesses.iter().filter(|access| access.end.is_some()) {
            answers.all += u64::from(access.observation != VersionObservation::Nothing);
            match access.observation {
                VersionObservation::Nothing => {}
                VersionObservation::Part => answers.partial += 1,
                VersionObservation::Several => answers.ambiguous += 1,
                VersionObservation::Unmade => answers.unexplained += 1,
                VersionObservation::Version(_) if self.seen(access).is_none() => {
                    answers.unexplained += 1;
                }
                VersionObservation::Version(_) => answers.asked += 1,
            }
        }
        answers
    }

    /// How many compare-and-sets of unknown outcome took effect, and found what cannot be
    /// attributed to one update.
    pub(super) fn unattributed(&self) -> u64 {
        let found = self.accesses.iter().filter(|access| {
            let happened = |made: u32| self.versions[made as usize].happened;
            let hidden = matches!(
                access.observation,
                VersionObservation::Several | VersionObservation::Unmade
            );
            hidden && access.end.is_none() && access.made.is_some_and(happened)
        });
        found.count() as u64
    }

    /// The version that a completed operation saw, unless its update was called only later. Such an
    /// answer is wrong, but says nothing about when the version was present.
    pub(super) fn seen(&self, access: &RegisterEffect) -> Option<u32> {
        match access.observation {
            VersionObservation::Version(version) => {
                let start = self.versions[version as usize].start;
                access
                    .end
                    .is_some_and(|end| start <= end)
                    .then_some(version)
            }
            VersionObservation::Nothing
            | VersionObservation::Part
            | VersionObservation::Several
            | VersionObservation::Unmade => None,
        }
    }

    /// Computes by when each version had surely been written. A replaced version was written no
    /// later than its successor.
    fn compute_write_deadlines(&mut self) {
        for (number, access) in (0..).zip(&self.accesses) {
            if let (Some(end), VersionObservation::Version(version)) =
                (access.end, access.observation)
            {
                let seen = self.seen(access).is_some();
                let version = &mut self.versions[version as usize];
                version.happened = true;
                if seen && end < version.known_written_at {
                    version.known_written_at = end;
                    version.proved_by = number;
                }
            }
        }
        // Start with the earliest effects, so that each version's time is lowered at most once.
        let happened = (0..narrow(self.versions.len()))
            .filter(|&version| self.versions[version as usize].happened);
        let mut order: Vec<u32> = happened.collect();
        order.order_by_key(|&version| self.versions[version as usize].known_written_at);
        for version in order {
            self.propagate_backwards(version);
        }
    }

    /// Marks the predecessors of a version as having happened, no later than it did.
    fn propagate_backwards(&mut self, mut version: u32) {
        let Version {
            known_written_at,
            proved_by,
            ..
        } = self.versions[version as usize];
        while let Some(before) = self.versions[version as usize].before {
            let earlier = &mut self.versions[before as usize];
            let lowers =
                known_written_at < earlier.known_written_at && earlier.start <= known_written_at;
            if !lowers && earlier.happened {
                return;
            }
            earlier.happened = true;
            if lowers {
                earlier.known_written_at = known_written_at;
                earlier.proved_by = proved_by;
            }
            version = before;
        }
    }
}

/// The updates that can have made a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum VersionWriter {
    One(u32),
    Several,
}

/// Where a value can have come from.
struct ValueSource {
    writer: VersionWriter,
    /// If an append made the value, the length of the text before that append.
    suffix_start: Option<usize>,
}

impl ValueSource {
    const AMBIGUOUS: ValueSource = ValueSource {
        writer: VersionWriter::Several,
        suffix_start: None,
    };
}

/// The updates of a key, by what they make.
struct VersionWriters {
    versions: Vec<Version>,
    writers_by_value: FxHashMap<Value, VersionWriter>,
    /// Appends by their text.
    writers_by_suffix: FxHashMap<Arc<str>, VersionWriter>,
    /// The distinct lengths of the appended texts, ascending.
    suffix_lengths: Vec<usize>,
    /// The whole text that an append made, once an operation has seen it.
    text_after_append: FxHashMap<u32, Arc<str>>,
}

/// The value or suffix that an update writes.
enum Made<'a> {
    Value(&'a Value),
    Suffix(&'a Arc<str>),
}

impl VersionWriters {
    fn new(initial: &Value) -> Self {
        let start = Version {
            start: DAWN,
            known_written_at: DAWN,
            proved_by: 0,
            before: None,
            happened: true,
            changes: true,
        };
        let mut writers = VersionWriters {
            versions: vec![start],
            writers_by_value: FxHashMap::default(),
            writers_by_suffix: FxHashMap::default(),
            suffix_lengths: Vec::new(),
            text_after_append: FxHashMap::default(),
        };
        writers
            .writers_by_value
            .insert(initial.clone(), VersionWriter::One(INITIAL));
        writers
    }

    /// Registers the version that an update writes, and returns its number. Returns `None` if `op`
    /// writes nothing. `access` is the operation's index among those of its key.
    fn add(
        &mut self,
        op: &KeyedCellOp,
        access: u32,
        start: Moment,
        end: Option<Moment>,
    ) -> Option<u32> {
        let written = made(op)?;
        let version = narrow(self.versions.len());
        match written {
            Made::Value(value) => self.index_write(value, version),
            Made::Suffix(suffix) => self.index_append(suffix, version),
        }

        let is_empty_append = matches!(written, Made::Suffix(suffix) if suffix.is_empty());
        self.versions.push(Version {
            start,
            known_written_at: end.unwrap_or(NEVER),
            proved_by: access,
            before: None,
            happened: end.is_some(),
            changes: !is_empty_append,
        });
        Some(version)
    }

    /// Notes that `version` wrote `value`. A value that is written twice identifies no update.
    fn index_write(&mut self, value: &Value, version: u32) {
        self.writers_by_value
            .entry(value.clone())
            .and_modify(|writer| *writer = VersionWriter::Several)
            .or_insert(VersionWriter::One(version));
    }

    /// Notes that `version` appended `suffix`. One that is appended twice identifies no update.
    fn index_append(&mut self, suffix: &Arc<str>, version: u32) {
        self.writers_by_suffix
            .entry(suffix.clone())
            .and_modify(|writer| *writer = VersionWriter::Several)
            .or_insert(VersionWriter::One(version));
        if let Err(index) = self.suffix_lengths.binary_search(&suffix.len()) {
            self.suffix_lengths.insert(index, suffix.len());
        }
    }

    /// Registers the versions that the operations `numbers` write. Returns a record of each
    /// operation, in which its observation is still to be filled in.
    fn add_all(
        &mut self,
        history: &Decoded<Cell>,
        numbers: &[u32],
        spans: &[Span],
    ) -> Vec<RegisterEffect> {
        let mut accesses = Vec::with_capacity(numbers.len());
        for &source in numbers {
            let operation = &history.operations()[source as usize];
            let (start, end) = spans[source as usize];
            let made = self.add(operation, narrow(accesses.len()), start, end);
            accesses.push(RegisterEffect {
                source,
                start,
                end,
                observation: VersionObservation::Nothing,
                made,
            });
        }
        accesses
    }

    /// Records which version an operation observed. If the operation also wrote one, that version
    /// replaced the observed one.
    fn resolve_observation(&mut self, access: &mut RegisterEffect, history: &Decoded<Cell>) {
        access.observation = self.observation(&history.operations()[access.source as usize]);
        if let Some(made) = access.made
            && let VersionObservation::Version(before) = access.observation
        {
            self.versions[made as usize].before = Some(before);
        }
    }

    /// The version that an operation observed, or observes if it takes effect.
    fn observation(&mut self, op: &KeyedCellOp) -> VersionObservation {
        let seen = match &op.outcome {
            testimony_core::Outcome::Completed(output) => Some(output),
            _ => None,
        };
        match (&op.input.input, seen) {
            (CellInput::Cas(old, _), Some(CellOutput::NotSwapped(Some(value)))) if old == value => {
                VersionObservation::Unmade
            }
            (CellInput::Read, Some(CellOutput::Value(value)))
            | (CellInput::Cas(..), Some(CellOutput::NotSwapped(Some(value))))
            | (CellInput::Cas(value, _), Some(CellOutput::Swapped)) => self.resolve(value),
            (CellInput::Cas(value, _), None) => self.known_version(value),
            (_, Some(CellOutput::Was(false))) => self.resolve(&Value::Null),
            (_, Some(CellOutput::NotSwapped(None) | CellOutput::Was(true))) => {
                VersionObservation::Part
            }
            _ => VersionObservation::Nothing,
        }
    }

    /// The version with this value.
    fn resolve(&mut self, value: &Value) -> VersionObservation {
        let Some(source) = self.source_of(value) else {
            return VersionObservation::Unmade;
        };
        match (source.writer, source.suffix_start) {
            (VersionWriter::Several, _) => VersionObservation::Several,
            (VersionWriter::One(version), None) => VersionObservation::Version(version),
            (VersionWriter::One(version), Some(rest)) => {
                self.resolve_appended(version, value, rest)
            }
        }
    }

    /// The version with this value, if earlier operations have shown it.
    fn known_version(&self, value: &Value) -> VersionObservation {
        let Some(ValueSource {
            writer: VersionWriter::One(version),
            suffix_start,
        }) = self.source_of(value)
        else {
            return VersionObservation::Several;
        };
        match (suffix_start, value) {
            (None, _) => VersionObservation::Version(version),
            (Some(_), Value::Str(text)) if self.text_after_append.get(&version) == Some(text) => {
                VersionObservation::Version(version)
            }
            _ => VersionObservation::Several,
        }
    }

    /// Attributes an observed text to the append `version`, whose suffix begins at byte
    /// `suffix_start`, and links the earlier appends in the text as its predecessors. An append
    /// takes effect once, so a second, different text for it is ambiguous.
    ///
    /// If `"a"` was written, and `"b"` and `"c"` were appended, a read of `"abc"` saw the version
    /// of `"c"`, which follows that of `"b"`, which follows the write.
    fn resolve_appended(
        &mut self,
        version: u32,
        value: &Value,
        suffix_start: usize,
    ) -> VersionObservation {
        let Value::Str(text) = value else {
            return VersionObservation::Several;
        };
        match self.text_after_append.get(&version) {
            Some(known) if known != text => return VersionObservation::Several,
            Some(_) => {}
            None => self.link_earlier_appends(version, text.clone(), suffix_start),
        }
        VersionObservation::Version(version)
    }

    /// Recovers the order of the appends that built `text`, from the last one backwards. For
    /// example, `"abc"` shows that the append of `"c"` followed that of `"b"`.
    ///
    /// `version` is the last append, which wrote `text[suffix_start..]`.
    fn link_earlier_appends(
        &mut self,
        mut version: u32,
        mut text: Arc<str>,
        mut suffix_start: usize,
    ) {
        loop {
            let prefix: Arc<str> = text.get(..suffix_start).unwrap_or_default().into();
            self.text_after_append.insert(version, text);

            let source = self.source_of_prefix(&prefix);
            let Some(predecessor) = self.unambiguous_writer(&source, &prefix) else {
                return;
            };
            self.versions[version as usize].before = Some(predecessor);

            // Go on only if the predecessor is an append too, and has not been linked yet.
            let is_linked = self.text_after_append.contains_key(&predecessor);
            match source.suffix_start {
                Some(earlier_start) if !is_linked => suffix_start = earlier_start,
                _ => return,
            }
            version = predecessor;
            text = prefix;
        }
    }

    /// The only update that can have made `text`, which comes from `source`.
    fn unambiguous_writer(&self, source: &ValueSource, text: &Arc<str>) -> Option<u32> {
        let VersionWriter::One(writer) = source.writer else {
            return None;
        };
        match self.text_after_append.get(&writer) {
            // An append takes effect once, so it cannot have led to two texts.
            Some(known_text) if known_text != text => None,
            _ => Some(writer),
        }
    }

    /// The update that made the text which an append extended.
    fn source_of_prefix(&self, text: &Arc<str>) -> ValueSource {
        if text.is_empty() {
            return ValueSource {
                writer: self.writer_of_nothing(),
                suffix_start: None,
            };
        }
        self.source_of(&Value::Str(text.clone()))
            .unwrap_or(ValueSource::AMBIGUOUS)
    }

    /// The update before an append whose suffix is the whole text: one that left no value or an
    /// empty text.
    fn writer_of_nothing(&self) -> VersionWriter {
        let empty = Value::str("");
        let mut writers = [&Value::Null, &empty]
            .into_iter()
            .filter_map(|value| self.writers_by_value.get(value));
        match (
            writers.next(),
            writers.next(),
            self.writers_by_suffix.get(""),
        ) {
            (Some(&writer), None, None) => writer,
            _ => VersionWriter::Several,
        }
    }

    /// The update that can have made a value, by writing it or by appending its end; `None` if none
    /// can.
    fn source_of(&self, value: &Value) -> Option<ValueSource> {
        let mut found = self.writers_by_value.get(value).map(|&writer| ValueSource {
            writer,
            suffix_start: None,
        });
        if let Value::Str(text) = value {
            for (rest, writer) in self.appenders(text) {
                if !self.can_exist(&text[..rest]) {
                    continue;
                }
                if found.is_some() {
                    return Some(ValueSource::AMBIGUOUS);
                }
                found = Some(ValueSource {
                    writer,
                    suffix_start: Some(rest),
                });
            }
        }
        found
    }

    /// The appends whose text ends this one, with the length of what stands before.
    fn appenders<'a>(&'a self, text: &'a str) -> impl Iterator<Item = (usize, VersionWriter)> + 'a {
        self.suffix_lengths.iter().filter_map(move |length| {
            let rest = text.len().checked_sub(*length)?;
            let end = text.get(rest..)?;
            self.writers_by_suffix
                .get(end)
                .map(|&writer| (rest, writer))
        })
    }

    /// Whether anything at all can have made a text that an append found. No value counts as the
    /// empty text.
    fn can_exist(&self, text: &str) -> bool {
        (text.is_empty() && self.writers_by_value.contains_key(&Value::Null))
            || self.appenders(text).next().is_some()
            || self.writers_by_value.contains_key(&Value::str(text))
    }
}

/// The value or suffix that an operation writes, if it takes effect. A compare-and-set of a value
/// with itself writes nothing.
fn made(op: &KeyedCellOp) -> Option<Made<'_>> {
    const NOTHING: &Value = &Value::Null;
    let had_no_effect = matches!(
        op.outcome,
        testimony_core::Outcome::Completed(CellOutput::NotSwapped(_) | CellOutput::Was(false))
    );
    match &op.input.input {
        _ if had_no_effect => None,
        CellInput::Write(value) => Some(Made::Value(value)),
        CellInput::Cas(old, new) => (old != new).then_some(Made::Value(new)),
        CellInput::Remove => Some(Made::Value(NOTHING)),
        CellInput::Append(text) => Some(Made::Suffix(text)),
        // Whole histories with additions are not examined.
        CellInput::Read | CellInput::Contains | CellInput::Add(_) => None,
    }
}
