//! Reads that found a key absent, and rows that a predicate read left out.
//!
//! Such an answer does not name its version: any delete explains it, and for a predicate so does
//! any value that does not match. If only one version can explain it, it is an ordinary step.
//! Otherwise it is *open*, and a checker has to choose among its causes.

mod queries;

use rustc_hash::FxHashMap;

use super::transactions::{Key, NONE, Span, Step, Transactions, Version};
use super::{Fate, ValueId};
use crate::events::place::index32;
use crate::models::micro::Predicate;
use crate::value::Value;
pub(crate) use queries::{Queries, Query};

/// A read that found nothing, and that the initial state alone does not explain.
#[derive(Clone, Copy, Debug)]
pub struct Absence {
    /// The transaction that read.
    pub transaction: u32,
    /// How many steps of the transaction come before the read.
    pub place: u32,
    /// The read. Its version is [`NONE`] if several versions could explain it.
    pub step: Step,
    class: u32,
}

/// A read that found nothing, and whose version is still to be determined.
pub(crate) struct PendingAbsence {
    /// The read's index among the steps of all transactions.
    pub(crate) step: usize,
    /// The number of the read's predicate, or [`NONE`].
    pub(crate) predicate: u32,
}

/// The data shared by all reads of one key with the same predicate, or with none.
#[derive(Clone, Debug)]
struct AbsenceClass {
    predicate: u32,
    /// The versions in which the reads find nothing and that other transactions may see, sorted by
    /// writer.
    causes: Vec<u32>,
    /// The versions in which the reads find nothing, but that are intermediate or have a failed
    /// writer.
    dirty: Vec<u32>,
}

/// A history's reads that found nothing, sorted by transaction.
#[derive(Clone, Debug, Default)]
pub(crate) struct Absences {
    all: Vec<Absence>,
    classes: Vec<AbsenceClass>,
    /// Each predicate as the file spells it, and in parsed form.
    pub(crate) predicates: Vec<(Value, Predicate)>,
    has_open_reads: bool,
    pub(crate) queries: Queries,
}

/// The numbers that keys and versions get in a part of a history, in the order of their first use.
#[derive(Default)]
struct Renumbering {
    keys: FxHashMap<usize, u32>,
    versions: FxHashMap<u32, u32>,
}

impl Renumbering {
    /// Appends a step to `part`, and adds its key and its version if they are new there. `writer`
    /// is the transaction of `part` that wrote the version.
    fn push_step(&mut self, part: &mut Transactions, step: Step, key: Key, writer: u32) {
        let initial = *self
            .versions
            .entry(key.initial)
            .or_insert_with(|| part.add_blank_version(NONE));
        let version = *self
            .versions
            .entry(step.version)
            .or_insert_with(|| part.add_blank_version(writer));
        let key = *self.keys.entry(step.key()).or_insert_with(|| {
            part.keys.push(Key { initial, ..key });
            index32(part.keys.len() - 1)
        });
        part.steps.push(step.renumbered(key, version));
    }
}

impl Transactions {
    /// The reads that found nothing and that the initial state alone does not explain, by
    /// transaction.
    pub fn absences(&self) -> &[Absence] {
        &self.absences.all
    }

    /// A transaction's reads that found nothing, each with its index in [`Transactions::absences`].
    pub fn absences_of(&self, reader: u32) -> impl DoubleEndedIterator<Item = (usize, &Absence)> {
        let all = self.absences();
        let before = |end: u32| all.partition_point(|absence| absence.transaction < end);
        (before(reader)..before(reader + 1)).map(move |at| (at, &all[at]))
    }

    /// The absences of a transaction that several versions could explain, each with its number.
    pub fn open_reads(&self, reader: u32) -> impl DoubleEndedIterator<Item = (usize, &Absence)> {
        self.absences_of(reader)
            .filter(|(_, absence)| absence.step.version == NONE)
    }

    /// Whether the steps lack a read, because several versions could explain it.
    #[inline]
    pub fn has_open_reads(&self) -> bool {
        self.absences.has_open_reads
    }

    /// The versions that an open read may have seen, the initial one first.
    pub fn causes(&self, absence: &Absence) -> impl Iterator<Item = u32> {
        let causes = self.absences.classes[absence.class as usize].causes.iter();
        let reader = absence.transaction;
        causes
            .copied()
            .filter(move |&version| self.writer(version) != reader)
    }

    /// The predicate of the read as it is spelt, or else its key.
    pub fn asked(&self, absence: &Absence) -> Value {
        let predicate = self.absences.classes[absence.class as usize].predicate;
        let spelt = self.absences.predicates.get(predicate as usize);
        spelt.map_or_else(
            || self.name(absence.step.key()),
            |(spelling, _)| spelling.clone(),
        )
    }

    /// Whether the read finds nothing in this version of its key.
    pub fn explains(&self, absence: &Absence, version: u32) -> bool {
        let predicate = self.absences.classes[absence.class as usize].predicate;
        self.hides(predicate, version)
    }

    /// Whether a read with this predicate (or [`NONE`]) finds nothing in this version.
    fn hides(&self, predicate: u32, version: u32) -> bool {
        match self.absences.predicates.get(predicate as usize) {
            Some((_, predicate)) => !predicate.admits(&self.value(version)),
            None => self.versions[version as usize].value == ValueId::NULL,
        }
    }

    /// The steps of a transaction, including each ambiguous read for which `seen` chooses a
    /// version.
    fn steps_seeing(&self, transaction: u32, seen: &[u32]) -> Vec<Step> {
        let mut steps = self.steps(transaction).to_vec();
        for (at, open) in self.open_reads(transaction).rev() {
            if seen[at] != NONE {
                let mut step = open.step;
                step.version = seen[at];
                steps.insert(open.place as usize, step);
            }
        }
        steps
    }

    /// A copy of the history in which each ambiguous read saw the version that `seen` has at the
    /// read's index. A read with [`NONE`] there is left out. O(n).
    #[must_use]
    pub fn seeing(&self, seen: &[u32]) -> Self {
        let mut history = self.clone();
        history.absences = Absences::default();
        history.steps.clear();
        for (transaction, span) in (0..).zip(&mut history.spans) {
            let steps = self.steps_seeing(transaction, seen);
            span.first_step = index32(history.steps.len());
            span.steps = index32(steps.len());
            history.steps.extend(steps);
        }
        history
    }

    /// Extracts a small history in which to test a guess about ambiguous reads. A read that found
    /// nothing is ambiguous if several versions explain it, and `seen` has the guessed version for
    /// each, as in [`Transactions::seeing`].
    ///
    /// The result has only the transactions `members`, which must be ascending, and only their
    /// steps on registers. It has no values or origins.
    #[must_use]
    pub fn part_seeing(&self, members: &[u32], seen: &[u32]) -> Self {
        let mut part = self.empty_with_same_clients();
        let mut renumbering = Renumbering::default();
        for &member in members {
            let first_step = index32(part.steps.len());
            for step in self.steps_seeing(member, seen) {
                let key = self.keys[step.key()];
                // Leave out a read from any other transaction, since the part cannot explain it.
                if !key.is_list
                    && let Some(writer) = self.writer_among(members, step)
                {
                    renumbering.push_step(&mut part, step, key, writer);
                }
            }

            part.fates.push(self.fate(member));
            part.spans.push(Span {
                first_step,
                steps: index32(part.steps.len()) - first_step,
                ..self.spans[member as usize]
            });
        }
        part
    }

    /// Creates a history without transactions, for the same clients and kind of workload.
    fn empty_with_same_clients(&self) -> Self {
        Transactions {
            has_predicates: self.has_predicates,
            processes: self.processes.clone(),
            clients: self.clients.clone(),
            ..Transactions::default()
        }
    }

    /// Finds the index in `members` of the transaction that wrote the step's version. An initial
    /// version needs no writer, and gives `Some(NONE)`.
    fn writer_among(&self, members: &[u32], step: Step) -> Option<u32> {
        match members.binary_search(&self.writer(step.version)) {
            Ok(index) => Some(index32(index)),
            Err(_) if step.version == self.keys[step.key()].initial => Some(NONE),
            Err(_) => None,
        }
    }

    /// Adds a version without a value.
    fn add_blank_version(&mut self, writer: u32) -> u32 {
        self.versions.push(Version {
            value: ValueId::NULL,
            writer,
            previous: NONE,
        });
        index32(self.versions.len() - 1)
    }

    /// Decides which version each read that found nothing (an absence) has seen. `pending` lists
    /// those reads by step, and the steps must be sorted by transaction.
    ///
    /// Several versions may fit: a key that starts empty and is deleted once is absent in two. Such
    /// a read is removed from the steps and kept only in `absences`, for the checker to choose its
    /// version.
    pub(crate) fn explain_absences(&mut self, pending: &[PendingAbsence]) {
        if pending.is_empty() {
            return;
        }
        let mut resolver = AbsenceResolver {
            pending,
            writes_by_key: self.writes_by_key(),
            classes: FxHashMap::default(),
        };

        // Removing a read moves all later steps, so build the list of steps anew.
        let mut old_steps = std::mem::take(&mut self.steps).into_iter().enumerate();
        for transaction in self.numbers() {
            let first_step = self.steps.len();
            let step_count = self.spans[transaction as usize].steps as usize;
            resolver.append_resolved_steps(self, transaction, old_steps.by_ref().take(step_count));

            let span = &mut self.spans[transaction as usize];
            span.first_step = index32(first_step);
            span.steps = index32(self.steps.len() - first_step);
        }
    }

    /// Returns the version that the read saw, or [`NONE`] if several fit. Records the absence
    /// unless the initial state explains it.
    fn resolve_absence(&mut self, mut absence: Absence, own_writes: &[Step]) -> u32 {
        let version = self.only_cause(&absence, own_writes);
        if version != self.keys[absence.step.key()].initial {
            absence.step.version = version;
            self.absences.all.push(absence);
        }
        version
    }

    /// By key: its versions in the order of their writers.
    fn writes_by_key(&self) -> Vec<Vec<u32>> {
        let mut writes = vec![Vec::new(); self.keys.len()];
        for transaction in self.numbers() {
            for step in self.steps(transaction) {
                if !step.reads() && self.writer(step.version) == transaction {
                    writes[step.key()].push(step.version);
                }
            }
        }
        writes
    }

    /// Adds the class of reads that found nothing in `key` with `predicate`; returns its number.
    fn add_class(&mut self, key: usize, predicate: u32, writes: &[u32]) -> u32 {
        let initial =
            Some(self.keys[key].initial).filter(|&version| self.hides(predicate, version));
        let mut causes = Vec::from_iter(initial);
        let mut dirty = Vec::new();
        for (at, &version) in writes.iter().enumerate() {
            let writer = self.writer(version);
            let is_last = writes
                .get(at + 1)
                .is_none_or(|&next| self.writer(next) != writer);
            if !self.hides(predicate, version) {
                continue;
            }
            if is_last && self.fate(writer) != Fate::Failed {
                causes.push(version);
            } else {
                dirty.push(version);
            }
        }
        self.absences.classes.push(AbsenceClass {
            predicate,
            causes,
            dirty,
        });
        index32(self.absences.classes.len() - 1)
    }

    /// The version that a read saw; [`NONE`] if there is a choice. An earlier write of its own
    /// transaction is the best explanation at every level, since it needs no other transaction.
    /// Without any explanation it saw a version that no transaction wrote.
    fn only_cause(&mut self, absence: &Absence, own: &[Step]) -> u32 {
        let own = own
            .iter()
            .rev()
            .filter(|step| step.key() == absence.step.key());
        let mut own = own.map(|step| step.version);
        if let Some(version) = own.find(|&version| self.explains(absence, version)) {
            return version;
        }
        let causes: Vec<u32> = self.causes(absence).take(2).collect();
        let mut dirty = self.absences.classes[absence.class as usize].dirty.iter();
        match causes[..] {
            [only] => only,
            [] => match dirty.find(|&&version| self.writer(version) != absence.transaction) {
                Some(&version) => version,
                None => self.add_blank_version(NONE),
            },
            _ => NONE,
        }
    }
}

/// The state of one pass that assigns versions to the reads that found nothing.
struct AbsenceResolver<'a> {
    /// The reads that the pass has not reached yet, in the order of their steps.
    pending: &'a [PendingAbsence],
    writes_by_key: Vec<Vec<u32>>,
    /// The number of the [`AbsenceClass`] for each key and predicate.
    classes: FxHashMap<(usize, u32), u32>,
}

impl AbsenceResolver<'_> {
    /// Appends a transaction's reads and writes to `history`. For each read that returned "not
    /// found", it first works out which version of the key the read saw, such as that of a delete.
    fn append_resolved_steps(
        &mut self,
        history: &mut Transactions,
        transaction: u32,
        steps: impl Iterator<Item = (usize, Step)>,
    ) {
        let first_step = history.steps.len();
        let mut own_writes = Vec::new();
        for (step_index, mut step) in steps {
            // Remember the writes, because the transaction may have deleted the key itself.
            if !step.reads() {
                own_writes.push(step);
            }

            if let Some(predicate) = self.take_pending_predicate(step_index) {
                let absence = Absence {
                    transaction,
                    place: index32(history.steps.len() - first_step),
                    step,
                    class: self.class_of(history, step.key(), predicate),
                };
                step.version = history.resolve_absence(absence, &own_writes);
            }
            push_unless_ambiguous(history, step);
        }
    }

    /// If the next pending read is the step at `step_index`, removes it and returns its predicate.
    fn take_pending_predicate(&mut self, step_index: usize) -> Option<u32> {
        let (next, rest) = self.pending.split_first()?;
        if next.step != step_index {
            return None;
        }
        self.pending = rest;
        Some(next.predicate)
    }

    /// Finds or adds the class that all reads of `key` with `predicate` share. It lists the
    /// versions that they may have seen.
    fn class_of(&mut self, history: &mut Transactions, key: usize, predicate: u32) -> u32 {
        *self
            .classes
            .entry((key, predicate))
            .or_insert_with(|| history.add_class(key, predicate, &self.writes_by_key[key]))
    }
}

/// Appends a step whose version is known, or else notes that the steps lack a read.
fn push_unless_ambiguous(history: &mut Transactions, step: Step) {
    if step.version == NONE {
        history.absences.has_open_reads = true;
    } else {
        history.steps.push(step);
    }
}
