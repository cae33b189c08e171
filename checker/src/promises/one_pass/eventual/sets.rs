//! Classifies each element of a set, by the final reads or by Jepsen's `set-full`.
//!
//! One pass over the updates and one over the reads gather an [`ElementFate`] for each element.
//! Under eventual consistency, an acknowledged element that no remove may have taken must be in
//! every final read. Under `set-full`, an element must be in the last read if an add or a read
//! showed it before.

mod verdicts;

use rustc_hash::{FxHashMap, FxHashSet};
use testimony_core::compact::{Action, Fate, Row, ValueId};
use testimony_core::{CompactHistory, Position, Promise, Value};

use super::{KeyHistory, NEVER_READ};
use crate::explain::words::values::short;
use crate::objects::object::Object;
use crate::objects::set::model::Set;
use crate::promises::one_pass::census::{
    ACKNOWLEDGED, Census, DIVERGED, EXCUSED, LOST, NEVER_SENT,
};
use crate::promises::one_pass::excerpt::Excerpt;
use crate::promises::one_pass::inspection::{Inspection, answer, row};
use crate::promises::timed::call_time;
use crate::spec::partition::narrow;
use crate::spec::values::{items, starting_elements};
use crate::spec::verdict::{Counterexample, Reason};

const REAPPEARED: &str = "reappeared";
const STALE: &str = "missed by a read at first";
/// Stands for no operation or no element. An `Option` would take too much memory with a million
/// elements.
const NONE: u32 = u32::MAX;

/// The ranks of the violations. Of several, the one of the lowest rank is reported.
const RANK_LOST_OR_INVENTED: u8 = 0;
/// A removed element came back, or one that no process added went away again.
const RANK_CHANGED_BACK: u8 = 1;
const RANK_DIVERGED: u8 = 2;
/// An element without an add may be older than the history.
const RANK_MAY_PREDATE: u8 = 3;

pub(super) fn begin(census: &mut Census) {
    let names = [
        ACKNOWLEDGED,
        LOST,
        REAPPEARED,
        DIVERGED,
        NEVER_SENT,
        NEVER_READ,
        STALE,
        EXCUSED,
    ];
    census.begin("elements", &names);
}

/// The adds, removes and reads of one set element, summarized. Operations are given by their
/// numbers.
#[derive(Clone, Copy)]
struct ElementFate {
    /// The element's acknowledged add that returned first, or else its first update; none for an
    /// initial element.
    update: u32,
    first_add: u32,
    /// A remove that found the element.
    removal: u32,
    /// The first operation to return an answer that has the element.
    first_seen_by: u32,
    /// The read that the backward pass most recently found the element in.
    stamp: u32,
    /// The last read that lacks the element.
    last_read_without: u32,
    /// How many final reads have the element.
    final_reads_with: u32,
    /// How many adds of the element did not fail. Being an initial element counts as one.
    adds: u8,
    is_acknowledged: bool,
    has_unknown_add: bool,
    has_completed_remove: bool,
    has_unknown_remove: bool,
}

const UNTOUCHED: ElementFate = ElementFate {
    update: NONE,
    first_add: NONE,
    removal: NONE,
    first_seen_by: NONE,
    stamp: NONE,
    last_read_without: NONE,
    final_reads_with: 0,
    adds: 0,
    is_acknowledged: false,
    has_unknown_add: false,
    has_completed_remove: false,
    has_unknown_remove: false,
};

/// Inspects one set after the other.
#[derive(Default)]
pub(super) struct SetInspector {
    /// A summary for each element of the current set, the initial elements first.
    elements: Vec<ElementFate>,
    initial: Vec<Value>,
    initial_indices: FxHashMap<Value, u32>,
    /// By value id: the index in `elements` of each element of the current set that is not initial.
    index_by_value: Vec<u32>,
    /// By element index: a final `contains` that returned false, and one that returned true.
    final_probes: FxHashMap<usize, [Option<u32>; 2]>,
    /// The values that no add explains, each with the first answer that has it.
    invented: FxHashMap<Value, u32>,
    /// How many elements are in every final read, or under `set-full` in the last read.
    pub(super) stable: u64,
    /// When each stable element became known, and how much later a read still lacked it.
    pub(super) latencies: Vec<(u64, u64)>,
}

fn returned(history: &CompactHistory, op: u32) -> Position {
    let row = history.rows().get(op as usize);
    row.map_or(Position::MAX, |row| row.returned)
}

/// The values that the client of the last read had added or read just before it, each with its
/// operation, where positions do not show that order.
fn last_reader_proofs(key_history: &KeyHistory<'_>) -> FxHashMap<Value, u32> {
    let history = key_history.history;
    let mut proofs = FxHashMap::default();
    if history.links().is_empty() {
        return proofs;
    }
    let Some(&last) = key_history.reads.last() else {
        return proofs;
    };
    for &op in key_history.reads.iter().chain(&key_history.updates) {
        let own = row(history, op);
        if own.returned < row(history, last).called || !history.precedes(op, last) {
            continue;
        }
        match own.action {
            Action::Read => proofs.extend(
                items(&answer(history, op))
                    .iter()
                    .map(|element| (element.clone(), op)),
            ),
            _ => proofs.extend([(history.values().get(own.argument), op)]),
        }
    }
    proofs
}

impl ElementFate {
    /// Records an add of the element. Of several acknowledged adds, keeps the first to return.
    fn record_add(&mut self, history: &CompactHistory, op: u32) {
        let add = row(history, op);
        if add.fate == Fate::Unknown {
            self.has_unknown_add = true;
        } else if !self.is_acknowledged || add.returned <= returned(history, self.update) {
            self.update = op;
            self.is_acknowledged = true;
        }
        self.adds = self.adds.saturating_add(1);
        self.first_add = self.first_add.min(op);
    }

    fn may_be_removed(&self) -> bool {
        self.has_completed_remove || self.has_unknown_remove
    }

    /// The operation whose return first showed that the element was added, if any did.
    fn proof(&self, history: &CompactHistory) -> u32 {
        let add = if self.is_acknowledged {
            self.update
        } else {
            NONE
        };
        if returned(history, add) <= returned(history, self.first_seen_by) {
            add
        } else {
            self.first_seen_by
        }
    }

    /// Whether an update of the element with unknown outcome may have taken effect only during the
    /// final reads.
    fn may_change_during_final_reads(&self, key_history: &KeyHistory<'_>) -> bool {
        let was_seen = self.adds == 1
            && returned(key_history.history, self.first_seen_by) < key_history.stretch.quiet_start;
        self.has_unknown_remove || (self.has_unknown_add && !was_seen)
    }
}

impl SetInspector {
    /// Checks that one set ends up with the right elements, and reports violations to `inspection`.
    pub(super) fn inspect(
        &mut self,
        key_history: &KeyHistory<'_>,
        inspection: &mut Inspection<'_>,
    ) -> Result<(), Reason> {
        self.start_with_initial_elements(inspection)?;
        self.record_updates(key_history);

        let has_removes = self.elements.iter().any(ElementFate::may_be_removed);
        let has_contains = !key_history.probes.is_empty();
        if inspection.promise == Promise::SetFull && (has_removes || has_contains) {
            let why = "`set-full` knows only adds and reads, and no `remove` or `contains`: \
                       promise \"eventual\"";
            return Err(Reason::NotCovered(why.to_owned()));
        }

        self.record_reads(key_history, inspection)?;
        self.record_probes(key_history);
        self.judge_elements(key_history, inspection);

        // Clear the lookup table, because the next set reuses it.
        for &op in &key_history.updates {
            self.index_by_value[row(key_history.history, op).argument.at()] = NONE;
        }
        Ok(())
    }

    /// Resets `elements` to the initial ones, which count as added and acknowledged.
    fn start_with_initial_elements(&mut self, inspection: &Inspection<'_>) -> Result<(), Reason> {
        // All sets share these tables, so the first one makes them.
        if self.index_by_value.is_empty() {
            self.index_by_value = vec![NONE; inspection.history.values().len()];
            self.initial =
                starting_elements(inspection.circumstances.initial).map_err(Reason::NotCovered)?;
            self.initial_indices = self.initial.iter().cloned().zip(0..).collect();
        }
        let initial_fate = ElementFate {
            adds: 1,
            is_acknowledged: true,
            ..UNTOUCHED
        };
        self.elements = vec![initial_fate; self.initial.len()];
        Ok(())
    }

    /// Judges each element, and measures how long the surviving ones took to become visible.
    fn judge_elements(&mut self, key_history: &KeyHistory<'_>, inspection: &mut Inspection<'_>) {
        // The client of the last read must find what it has just added or read itself, even where
        // equal times hide that order.
        let proofs = match inspection.promise {
            Promise::SetFull => last_reader_proofs(key_history),
            _ => FxHashMap::default(),
        };
        self.judge_inventions(key_history, &proofs, inspection);

        for index in 0..self.elements.len() {
            if self.elements[index].is_acknowledged && index >= self.initial.len() {
                inspection.census.count(ACKNOWLEDGED, &|| None);
            }
            let has_survived = if inspection.promise == Promise::SetFull {
                self.judge_by_last_read(index, key_history, &proofs, inspection)
            } else {
                self.judge_by_final_reads(index, key_history, inspection)
            };
            if has_survived {
                self.record_latency(index, key_history.history, &mut inspection.census);
            }
        }
    }

    fn index_of(&self, history: &CompactHistory, value: &Value) -> Option<usize> {
        let added = history
            .values()
            .find(value)
            .map(|id| self.index_by_value[id.at()]);
        let index = added.filter(|index| *index != NONE);
        Some(index.or_else(|| self.initial_indices.get(value).copied())? as usize)
    }

    fn value(&self, history: &CompactHistory, index: usize) -> Value {
        let added = || {
            history
                .values()
                .get(row(history, self.elements[index].update).argument)
        };
        self.initial.get(index).cloned().unwrap_or_else(added)
    }

    /// Sums up the adds and removes of a set in `elements`, with one entry for each element.
    fn record_updates(&mut self, key_history: &KeyHistory<'_>) {
        let history = key_history.history;
        let true_id: Option<ValueId> = history.values().find(&Value::Bool(true));

        for &op in &key_history.updates {
            let update = row(history, op);
            let index = self.find_or_insert_element(history, op);
            let element = &mut self.elements[index];
            if update.action == Action::Add {
                element.record_add(history, op);
            } else if update.fate == Fate::Unknown {
                element.has_unknown_remove = true;
            } else {
                element.has_completed_remove = true;
                // A remove answers true if it found the element.
                if Some(update.answer) == true_id {
                    element.removal = op;
                }
            }
        }
    }

    /// Returns the index of the element that `update` adds or removes, making an entry if needed.
    fn find_or_insert_element(&mut self, history: &CompactHistory, update: u32) -> usize {
        let value_id = row(history, update).argument;
        if let Some(index) = self.index_of(history, &history.values().get(value_id)) {
            return index;
        }
        self.index_by_value[value_id.at()] = narrow(self.elements.len());
        self.elements.push(ElementFate {
            update,
            ..UNTOUCHED
        });
        self.elements.len() - 1
    }

    /// Notes that the answer of `op` has a value. Returns its index, unless no add explains that.
    fn note_sighting(
        &mut self,
        key_history: &KeyHistory<'_>,
        op: u32,
        value: &Value,
        is_full: bool,
    ) -> Option<usize> {
        let history = key_history.history;
        let adds_it = |other: u32| {
            let other = row(history, other);
            other.action == Action::Add && history.values().get(other.argument) == *value
        };
        let is_added = |&index: &usize| {
            let first = self.elements[index].first_add;
            is_full || index < self.initial.len() || key_history.has_cause(op, first, &adds_it)
        };
        let index = self.index_of(history, value).filter(is_added);
        let first = match index {
            Some(index) => &mut self.elements[index].first_seen_by,
            None => self.invented.entry(value.clone()).or_insert(op),
        };
        if returned(history, op) < returned(history, *first) {
            *first = op;
        }
        index
    }

    /// Goes from the last read to the first. Each read is compared only with the elements that all
    /// later ones have, so the work is that of looking at each answer twice.
    fn record_reads(
        &mut self,
        key_history: &KeyHistory<'_>,
        inspection: &Inspection<'_>,
    ) -> Result<(), Reason> {
        let history = key_history.history;
        let is_full = inspection.promise == Promise::SetFull;
        let mut in_all_later: Vec<u32> = (0..narrow(self.elements.len())).collect();
        for &read in key_history.reads.iter().rev() {
            inspection.check_stop()?;
            let is_final = key_history.stretch.has(history, read);
            for value in items(&answer(history, read)) {
                if let Some(index) = self.note_sighting(key_history, read, value, is_full) {
                    let element = &mut self.elements[index];
                    element.final_reads_with += u32::from(is_final && element.stamp != read);
                    element.stamp = read;
                }
            }
            in_all_later.retain(|&index| {
                let element = &mut self.elements[index as usize];
                element.last_read_without = if element.stamp == read { NONE } else { read };
                element.stamp == read
            });
        }
        Ok(())
    }

    /// A `contains` is a read of one element, and a remove that found its element has seen it.
    fn record_probes(&mut self, key_history: &KeyHistory<'_>) {
        let history = key_history.history;
        self.final_probes = FxHashMap::default();
        let is_remove = |op: &&u32| row(history, **op).action == Action::Remove;
        for &op in key_history
            .probes
            .iter()
            .chain(key_history.updates.iter().filter(is_remove))
        {
            let Value::Bool(has_it) = answer(history, op) else {
                continue;
            };
            let value = history.values().get(row(history, op).argument);
            let index = if has_it {
                self.note_sighting(key_history, op, &value, false)
            } else {
                self.index_of(history, &value)
            };
            if let Some(index) = index
                && !is_remove(&&op)
                && key_history.stretch.has(history, op)
            {
                self.final_probes.entry(index).or_default()[usize::from(has_it)] = Some(op);
            }
        }
    }

    /// Judges the values that were found in the set although no client had added them.
    fn judge_inventions(
        &mut self,
        key_history: &KeyHistory<'_>,
        last_reader_proofs: &FxHashMap<Value, u32>,
        inspection: &mut Inspection<'_>,
    ) {
        let invented = self.take_inventions(key_history);
        for found in &invented {
            let example = || Some(found.value.clone());
            inspection.census.count(NEVER_SENT, &example);
        }

        // `set-full` tolerates such a value, as long as it stays in the set.
        if inspection.promise == Promise::SetFull {
            self.report_vanished(&invented, key_history, last_reader_proofs, inspection);
            return;
        }
        for found in &invented {
            let counterexample = || self.never_sent(key_history, found.seen_by, &found.value);
            if inspection.accuse(found.rank, &counterexample) {
                inspection.census.may_have_started_filled = found.rank == RANK_MAY_PREDATE;
            }
        }
    }

    /// Takes the values that no add explains, in the order in which to report them.
    fn take_inventions(&mut self, key_history: &KeyHistory<'_>) -> Vec<InventedElement> {
        let mut invented = Vec::new();
        for (value, seen_by) in std::mem::take(&mut self.invented) {
            // Elements of the first read may predate the history, so they are reported last.
            let rank = match key_history.reads.first() {
                Some(&first_read) if seen_by > first_read => RANK_LOST_OR_INVENTED,
                _ => RANK_MAY_PREDATE,
            };
            invented.push(InventedElement {
                rank,
                seen_by,
                value,
            });
        }
        invented.sort_unstable();
        invented
    }

    /// Reports the `invented` values that were seen before the last read, and are missing from it.
    fn report_vanished(
        &self,
        invented: &[InventedElement],
        key_history: &KeyHistory<'_>,
        last_reader_proofs: &FxHashMap<Value, u32>,
        inspection: &mut Inspection<'_>,
    ) {
        let last_read = match key_history.reads.last() {
            Some(&read) if !invented.is_empty() => read,
            _ => return,
        };
        let last_answer = answer(key_history.history, last_read);
        let in_last_read: FxHashSet<&Value> = items(&last_answer).iter().collect();

        for InventedElement { value, seen_by, .. } in invented {
            let proof = *last_reader_proofs.get(value).unwrap_or(seen_by);
            if !in_last_read.contains(value) && key_history.history.precedes(proof, last_read) {
                inspection.census.count(LOST, &|| Some(value.clone()));
                inspection.accuse(RANK_CHANGED_BACK, &|| {
                    self.lost(key_history, value, None, Some(proof), last_read, "last")
                });
            }
        }
    }

    /// How many of the final reads and `contains` calls found the element at `index`.
    fn final_presence(&self, index: usize, key_history: &KeyHistory<'_>) -> FinalPresence {
        let reads_with_it = self.elements[index].final_reads_with as usize;
        let [miss, hit] = self.final_probes.get(&index).copied().unwrap_or_default();
        let some_have_it = reads_with_it > 0 || hit.is_some();
        let some_lack_it = reads_with_it < key_history.finals.len() || miss.is_some();
        if some_have_it && some_lack_it {
            FinalPresence::InSome
        } else if some_have_it {
            FinalPresence::InAll
        } else if some_lack_it {
            FinalPresence::InNone
        } else {
            FinalPresence::Unread
        }
    }

    /// Builds the counterexample for an acknowledged or initial element that a final answer lacks.
    fn missing_from_final_read(
        &self,
        index: usize,
        key_history: &KeyHistory<'_>,
    ) -> Counterexample {
        let is_added = index >= self.initial.len();
        let proof = is_added.then_some(self.elements[index].update);
        let read = self.final_answer(index, key_history, false);
        let value = self.value(key_history.history, index);
        self.lost(key_history, &value, None, proof, read, "final")
    }

    /// Counts a stable element, and records how long reads still lacked it after it became known.
    fn record_latency(&mut self, index: usize, history: &CompactHistory, census: &mut Census) {
        self.stable += 1;
        let proof = self.elements[index].proof(history);
        let last_read_without = self.elements[index].last_read_without;
        if index < self.initial.len() || proof == NONE {
            return;
        }
        let is_stale = last_read_without != NONE && history.precedes(proof, last_read_without);
        if is_stale {
            census.count(STALE, &|| None);
        }
        if let (_, Some(known)) = history.times(proof as usize) {
            let missed = if is_stale {
                call_time(history, last_read_without as usize)
            } else {
                None
            };
            let latency = missed.map_or(0, |missed| missed.saturating_sub(known));
            self.latencies.push((known, latency));
        }
    }

    /// An excerpt of the operations `shown`, whose reads keep only `value` and the initial
    /// elements.
    fn excerpt(&self, history: &CompactHistory, shown: &[u32], value: &Value) -> Excerpt {
        let shown: Vec<u32> = shown.iter().copied().filter(|&op| op != NONE).collect();
        let mut excerpt = Excerpt::of(history, "set", &shown);
        excerpt.wording.predicate = Set::wording(history.model()).predicate;
        for &read in shown
            .iter()
            .filter(|&&op| row(history, op).action == Action::Read)
        {
            let whole = answer(history, read);
            let is_kept =
                |element: &&Value| *element == value || self.initial_indices.contains_key(element);
            excerpt.answer_with(
                read,
                Value::list(items(&whole).iter().filter(is_kept).cloned()),
            );
        }
        excerpt
    }

    fn never_sent(&self, key_history: &KeyHistory<'_>, op: u32, value: &Value) -> Counterexample {
        let history = key_history.history;
        let add = self
            .index_of(history, value)
            .map(|at| self.elements[at].first_add);
        let excerpt = self.excerpt(history, &[op, add.unwrap_or(NONE)], value);
        let key = row(history, op).key;
        let argument = history.values().find(value);
        let adds_it =
            |row: &Row| (row.action, row.key, Some(row.argument)) == (Action::Add, key, argument);
        let why = match add.filter(|add| *add != NONE) {
            Some(add) => format!(
                "its first add was invoked at {}",
                excerpt.call_time_text(add)
            ),
            None if history.rows().iter().any(adds_it) => {
                "no add of it can have taken effect".to_owned()
            }
            None => "no process added it".to_owned(),
        };
        let process = excerpt.process(op);
        let set = excerpt.object(op);
        let when = excerpt.call_time_text(op);
        excerpt.into_counterexample(format!(
            "{process} found {} in {set} at {when}, but {why}",
            short(value)
        ))
    }

    /// Builds the counterexample for an element that `read` lacks. `proof` is the add or the read
    /// that shows that the element was there; an initial element needs none. `add` is only shown
    /// beside them. `which` is the headline's word for the read: "last" or "final".
    fn lost(
        &self,
        key_history: &KeyHistory<'_>,
        value: &Value,
        add: Option<u32>,
        proof: Option<u32>,
        read: u32,
        which: &str,
    ) -> Counterexample {
        let history = key_history.history;
        let evidence = [add.unwrap_or(NONE), proof.unwrap_or(NONE), read];
        let excerpt = self.excerpt(history, &evidence, value);

        let element = short(value);
        let process = excerpt.process(read);
        let set = excerpt.object(read);
        let when = excerpt.call_time_text(read);
        let why = match proof {
            None => "the set started with it".to_owned(),
            Some(op) => describe_add_or_read(history, &excerpt, op),
        };
        excerpt.into_counterexample(format!(
            "{element} is missing from {process}'s {which} read of {set} at {when}, but {why}"
        ))
    }

    /// The last final read or `contains` that has an element, or that lacks it.
    fn final_answer(&self, index: usize, key_history: &KeyHistory<'_>, has_it: bool) -> u32 {
        let value = self.value(key_history.history, index);
        let fits =
            |read: &u32| items(&answer(key_history.history, *read)).contains(&value) == has_it;
        let probe = self
            .final_probes
            .get(&index)
            .and_then(|probes| probes[usize::from(has_it)]);
        let found = key_history.finals.iter().copied().rfind(fits).or(probe);
        found.expect("a final answer was counted")
    }

    /// The element, a final read that has it, and its updates that did not fail.
    fn evidence_of(&self, index: usize, key_history: &KeyHistory<'_>) -> (Value, u32, Vec<u32>) {
        let history = key_history.history;
        let value = self.value(key_history.history, index);
        let id = history.values().find(&value);
        let updates = key_history.updates.iter().copied();
        let updates = updates.filter(|&op| Some(row(history, op).argument) == id);
        let updates = updates.collect();
        (value, self.final_answer(index, key_history, true), updates)
    }

    fn reappeared(&self, index: usize, key_history: &KeyHistory<'_>) -> Counterexample {
        let (value, read, mut shown) = self.evidence_of(index, key_history);
        let removal = self.elements[index].removal;
        shown.retain(|&op| op == removal || row(key_history.history, op).action == Action::Add);
        shown.push(read);
        let excerpt = self.excerpt(key_history.history, &shown, &value);
        let headline = format!(
            "{} is in {}'s final read of {} at {}, but {} had removed it {}, and no process added \
             it again",
            short(&value),
            excerpt.process(read),
            excerpt.object(read),
            excerpt.call_time_text(read),
            excerpt.process(removal),
            excerpt.returned(removal)
        );
        excerpt.into_counterexample(headline)
    }

    fn diverged(&self, index: usize, key_history: &KeyHistory<'_>) -> Counterexample {
        let (value, with, mut shown) = self.evidence_of(index, key_history);
        let element = self.elements[index];
        let without = self.final_answer(index, key_history, false);
        shown.extend([with, without]);
        shown.extend(element.has_unknown_add.then_some(element.first_seen_by));
        let excerpt = self.excerpt(key_history.history, &shown, &value);
        let headline = format!(
            "the final reads of {} disagree: {} found {} in it at {}, and {} did not at {}",
            excerpt.object(with),
            excerpt.process(with),
            short(&value),
            excerpt.call_time_text(with),
            excerpt.process(without),
            excerpt.call_time_text(without)
        );
        excerpt.into_counterexample(headline)
    }
}

/// Which of the final reads of a set have an element.
enum FinalPresence {
    InAll,
    InSome,
    InNone,
    Unread,
}

/// Describes an add or a read of an element, as in "p1 had added it (returned at 1.950 s)".
fn describe_add_or_read(history: &CompactHistory, excerpt: &Excerpt, op: u32) -> String {
    let process = excerpt.process(op);
    match row(history, op).action {
        Action::Add => format!("{process} had added it {}", excerpt.returned(op)),
        _ => format!("{process} had read it {}", excerpt.returned(op)),
    }
}

/// A value that was found in a set although no add explains it.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct InventedElement {
    rank: u8,
    seen_by: u32,
    value: Value,
}
