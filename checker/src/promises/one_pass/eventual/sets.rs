//! Classifies each element of a set, by the final reads or by Jepsen's `set-full`.
//!
//! One pass over the updates and one over the reads gather an [`ElementFate`] for each element.
//! Under eventual consistency, an acknowledged element that no remove may have taken must be in
//! every final read. Under `set-full`, an element must be in the last read if an add or a read
//! showed it before.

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
    sighting: u32,
    /// The read that the backward pass most recently found the element in.
    stamp: u32,
    /// The last read that lacks the element.
    absent: u32,
    /// How many final reads have the element.
    present: u32,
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
    sighting: NONE,
    stamp: NONE,
    absent: NONE,
    present: 0,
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
    initial_places: FxHashMap<Value, u32>,
    /// By value id: the index in `elements` of each element of the current set that is not initial.
    places: Vec<u32>,
    /// By element index: a final `contains` that returned false, and one that returned true.
    probed: FxHashMap<usize, [Option<u32>; 2]>,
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
fn own_proofs(of_key: &KeyHistory<'_>) -> FxHashMap<Value, u32> {
    let history = of_key.history;
    let mut proofs = FxHashMap::default();
    if history.links().is_empty() {
        return proofs;
    }
    let Some(&last) = of_key.reads.last() else {
        return proofs;
    };
    for &op in of_key.reads.iter().chain(&of_key.updates) {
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
        if returned(history, add) <= returned(history, self.sighting) {
            add
        } else {
            self.sighting
        }
    }

    /// Whether an update of the element with unknown outcome may have taken effect only during the
    /// final reads.
    fn may_be_late(&self, of_key: &KeyHistory<'_>) -> bool {
        let was_seen =
            self.adds == 1 && returned(of_key.history, self.sighting) < of_key.stretch.calm;
        self.has_unknown_remove || (self.has_unknown_add && !was_seen)
    }
}

impl SetInspector {
    /// Checks one set, element by element, and reports to `inspection`. Jepsen's `set-full` judges
    /// an element by the last read alone, and eventual consistency by all final reads. An element
    /// that those reads have is stable, and the time until reads showed it is measured.
    pub(super) fn inspect(
        &mut self,
        of_key: &KeyHistory<'_>,
        inspection: &mut Inspection<'_>,
    ) -> Result<(), Reason> {
        let history = of_key.history;

        // All sets share these tables, so the first one makes them.
        if self.places.is_empty() {
            self.places = vec![NONE; history.values().len()];
            self.initial =
                starting_elements(inspection.circumstances.initial).map_err(Reason::NotCovered)?;
            self.initial_places = self.initial.iter().cloned().zip(0..).collect();
        }

        // Gather what became of each element. An initial one counts as added and acknowledged.
        let initial_fate = ElementFate {
            adds: 1,
            is_acknowledged: true,
            ..UNTOUCHED
        };
        self.elements = vec![initial_fate; self.initial.len()];
        self.take_updates(of_key);
        let is_set_full = inspection.promise == Promise::SetFull;
        let has_removes = self.elements.iter().any(ElementFate::may_be_removed);
        if is_set_full && (has_removes || !of_key.probes.is_empty()) {
            let why = "`set-full` knows only adds and reads, and no `remove` or `contains`: \
                       promise \"eventual\"";
            return Err(Reason::NotCovered(why.to_owned()));
        }
        self.take_reads(of_key, inspection)?;
        self.take_probes(of_key);

        // The client of the last read must find what it has just added or read itself, even where
        // equal times hide that order.
        let own = if is_set_full {
            own_proofs(of_key)
        } else {
            FxHashMap::default()
        };
        self.judge_inventions(of_key, &own, inspection);
        for place in 0..self.elements.len() {
            let element = self.elements[place];
            if element.is_acknowledged && place >= self.initial.len() {
                inspection.census.count(ACKNOWLEDGED, &|| None);
            }
            let is_stable = if is_set_full {
                self.judge_by_last_read(place, of_key, &own, inspection)
            } else {
                self.judge_by_final_reads(place, of_key, inspection)
            };
            if is_stable {
                self.measure(place, history, &mut inspection.census);
            }
        }

        // Leave the table empty for the next set.
        for &op in &of_key.updates {
            self.places[row(history, op).argument.at()] = NONE;
        }
        Ok(())
    }

    fn place(&self, history: &CompactHistory, value: &Value) -> Option<usize> {
        let added = history.values().find(value).map(|id| self.places[id.at()]);
        let place = added.filter(|place| *place != NONE);
        Some(place.or_else(|| self.initial_places.get(value).copied())? as usize)
    }

    fn value(&self, history: &CompactHistory, place: usize) -> Value {
        let added = || {
            history
                .values()
                .get(row(history, self.elements[place].update).argument)
        };
        self.initial.get(place).cloned().unwrap_or_else(added)
    }

    /// Sums up the adds and removes of a set in `elements`, with one entry for each element.
    fn take_updates(&mut self, of_key: &KeyHistory<'_>) {
        let history = of_key.history;
        let true_id: Option<ValueId> = history.values().find(&Value::Bool(true));

        for &op in &of_key.updates {
            let update = row(history, op);
            let known_place = self.place(history, &history.values().get(update.argument));
            let place = known_place.unwrap_or_else(|| {
                self.places[update.argument.at()] = narrow(self.elements.len());
                self.elements.push(ElementFate {
                    update: op,
                    ..UNTOUCHED
                });
                self.elements.len() - 1
            });

            let element = &mut self.elements[place];
            match (update.action, update.fate) {
                (Action::Add, Fate::Unknown) => element.has_unknown_add = true,
                (Action::Add, _) => {
                    // Of several acknowledged adds, keep the one that returned first.
                    if !element.is_acknowledged
                        || update.returned <= returned(history, element.update)
                    {
                        element.update = op;
                        element.is_acknowledged = true;
                    }
                }
                // All other updates are removes, which answer true if they found the element.
                (_, Fate::Unknown) => element.has_unknown_remove = true,
                _ => {
                    element.has_completed_remove = true;
                    if Some(update.answer) == true_id {
                        element.removal = op;
                    }
                }
            }

            if update.action == Action::Add {
                element.adds = element.adds.saturating_add(1);
                element.first_add = element.first_add.min(op);
            }
        }
    }

    /// Notes that the answer of `op` has a value. Returns its place, unless no add explains that.
    fn note_sighting(
        &mut self,
        of_key: &KeyHistory<'_>,
        op: u32,
        value: &Value,
        is_full: bool,
    ) -> Option<usize> {
        let history = of_key.history;
        let adds_it = |other: u32| {
            let other = row(history, other);
            other.action == Action::Add && history.values().get(other.argument) == *value
        };
        let is_added = |&place: &usize| {
            let first = self.elements[place].first_add;
            is_full || place < self.initial.len() || of_key.has_cause(op, first, &adds_it)
        };
        let place = self.place(history, value).filter(is_added);
        let first = match place {
            Some(place) => &mut self.elements[place].sighting,
            None => self.invented.entry(value.clone()).or_insert(op),
        };
        if returned(history, op) < returned(history, *first) {
            *first = op;
        }
        place
    }

    /// Goes from the last read to the first. Each read is compared only with the elements that all
    /// later ones have, so the work is that of looking at each answer twice.
    fn take_reads(
        &mut self,
        of_key: &KeyHistory<'_>,
        inspection: &Inspection<'_>,
    ) -> Result<(), Reason> {
        let history = of_key.history;
        let is_full = inspection.promise == Promise::SetFull;
        let mut in_all_later: Vec<u32> = (0..narrow(self.elements.len())).collect();
        for &read in of_key.reads.iter().rev() {
            inspection.check_stop()?;
            let is_final = of_key.stretch.has(history, read);
            for value in items(&answer(history, read)) {
                if let Some(place) = self.note_sighting(of_key, read, value, is_full) {
                    let element = &mut self.elements[place];
                    element.present += u32::from(is_final && element.stamp != read);
                    element.stamp = read;
                }
            }
            in_all_later.retain(|&place| {
                let element = &mut self.elements[place as usize];
                element.absent = if element.stamp == read { NONE } else { read };
                element.stamp == read
            });
        }
        Ok(())
    }

    /// A `contains` is a read of one element, and a remove that found its element has seen it.
    fn take_probes(&mut self, of_key: &KeyHistory<'_>) {
        let history = of_key.history;
        self.probed = FxHashMap::default();
        let is_remove = |op: &&u32| row(history, **op).action == Action::Remove;
        for &op in of_key
            .probes
            .iter()
            .chain(of_key.updates.iter().filter(is_remove))
        {
            let Value::Bool(has_it) = answer(history, op) else {
                continue;
            };
            let value = history.values().get(row(history, op).argument);
            let place = if has_it {
                self.note_sighting(of_key, op, &value, false)
            } else {
                self.place(history, &value)
            };
            if let Some(place) = place
                && !is_remove(&&op)
                && of_key.stretch.has(history, op)
            {
                self.probed.entry(place).or_default()[usize::from(has_it)] = Some(op);
            }
        }
    }

    /// Judges the values that an answer has although no add explains them. Eventual consistency
    /// forbids them. `set-full` allows such a value, but not that the last read lacks it again.
    ///
    /// `own_proofs` has the operations by which the client of the last read itself knew of a value.
    fn judge_inventions(
        &mut self,
        of_key: &KeyHistory<'_>,
        own_proofs: &FxHashMap<Value, u32>,
        inspection: &mut Inspection<'_>,
    ) {
        let history = of_key.history;
        let is_set_full = inspection.promise == Promise::SetFull;

        // Elements of the first read may predate the history, so they are reported last.
        let mut invented = Vec::new();
        for (value, op) in std::mem::take(&mut self.invented) {
            let may_predate = of_key.reads.first().is_none_or(|first| op <= *first);
            invented.push((may_predate, op, value));
        }
        invented.sort_unstable();

        let last_read = if is_set_full && !invented.is_empty() {
            of_key.reads.last()
        } else {
            None
        };
        let last_answer = last_read
            .map(|&last_read| answer(history, last_read))
            .unwrap_or_default();
        let in_last_read: FxHashSet<&Value> = items(&last_answer).iter().collect();

        for (may_predate, op, value) in invented {
            inspection.census.count(NEVER_SENT, &|| Some(value.clone()));
            // Of several violations, the one of the lowest rank is reported.
            let rank = if may_predate { 3 } else { 0 };
            let proof = own_proofs.get(&value).copied().unwrap_or(op);
            if let Some(&last_read) = last_read
                && !in_last_read.contains(&value)
                && history.precedes(proof, last_read)
            {
                inspection.census.count(LOST, &|| Some(value.clone()));
                inspection.accuse(1, &|| {
                    self.lost(of_key, &value, [NONE, proof, last_read], "last")
                });
            } else if !is_set_full
                && inspection.accuse(rank, &|| self.never_sent(of_key, op, &value))
            {
                inspection.census.may_have_started_filled = may_predate;
            }
        }
    }

    /// Judges the element at `place` by `set-full`, and returns whether it is in the last read. If
    /// not, it counts as lost or as never read.
    ///
    /// A proof is an add or a read that shows that the element was in the set. `own_proofs` has
    /// those that the client of the last read made just before it.
    fn judge_by_last_read(
        &self,
        place: usize,
        of_key: &KeyHistory<'_>,
        own_proofs: &FxHashMap<Value, u32>,
        inspection: &mut Inspection<'_>,
    ) -> bool {
        let history = of_key.history;
        let element = self.elements[place];
        let last_read = of_key.reads.last().copied();
        if last_read.is_some_and(|last_read| element.absent != last_read) {
            return true;
        }

        // The element is lost only if it was known to be in the set before the last read.
        let value = self.value(history, place);
        let proof = own_proofs
            .get(&value)
            .copied()
            .unwrap_or(element.proof(history));
        let is_initial = place < self.initial.len();
        let category = match last_read {
            Some(last_read)
                if is_initial || (proof != NONE && history.precedes(proof, last_read)) =>
            {
                let shown = [
                    element.first_add,
                    if is_initial { NONE } else { proof },
                    last_read,
                ];
                inspection.accuse(0, &|| self.lost(of_key, &value, shown, "last"));
                LOST
            }
            _ => NEVER_READ,
        };

        inspection.census.count(category, &|| Some(value.clone()));
        false
    }

    /// Judges the element at `place` by eventual consistency. Returns whether it was added for
    /// good, and is in every final read.
    fn judge_by_final_reads(
        &self,
        place: usize,
        of_key: &KeyHistory<'_>,
        inspection: &mut Inspection<'_>,
    ) -> bool {
        let history = of_key.history;
        let element = self.elements[place];
        // The final answers are those of the final reads, and of any final `contains`.
        let [contains_false, contains_true] = self.probed.get(&place).copied().unwrap_or_default();
        let some_lack_it =
            (element.present as usize) < of_key.finals.len() || contains_false.is_some();
        let must_be_present = element.is_acknowledged && !element.may_be_removed();
        let some_have_it = element.present > 0 || contains_true.is_some();
        if element.adds == 0 {
            return false;
        }

        let category = if !some_have_it && !some_lack_it {
            NEVER_READ
        } else if some_have_it && element.removal != NONE && element.adds == 1 {
            // A remove has undone the only add.
            inspection.accuse(1, &|| self.reappeared(place, of_key));
            REAPPEARED
        } else if !some_lack_it {
            return !element.may_be_removed();
        } else if must_be_present {
            inspection.accuse(0, &|| {
                let add = if place < self.initial.len() {
                    NONE
                } else {
                    element.update
                };
                let shown = [NONE, add, self.final_answer(place, of_key, false)];
                self.lost(of_key, &self.value(history, place), shown, "final")
            });
            LOST
        } else if !some_have_it && element.has_completed_remove {
            // The element is rightly gone.
            return false;
        } else if !some_have_it && !element.is_acknowledged && element.sighting == NONE {
            // Nothing shows that its adds ever took effect.
            NEVER_READ
        } else if some_have_it && !element.may_be_late(of_key) {
            inspection.accuse(2, &|| self.diverged(place, of_key));
            DIVERGED
        } else {
            // An update of unknown outcome explains why the element is missing.
            EXCUSED
        };

        inspection
            .census
            .count(category, &|| Some(self.value(history, place)));
        false
    }

    /// Counts a stable element, and records how long reads still lacked it after it became known.
    fn measure(&mut self, place: usize, history: &CompactHistory, census: &mut Census) {
        self.stable += 1;
        let proof = self.elements[place].proof(history);
        let absent = self.elements[place].absent;
        if place < self.initial.len() || proof == NONE {
            return;
        }
        let is_stale = absent != NONE && history.precedes(proof, absent);
        if is_stale {
            census.count(STALE, &|| None);
        }
        if let (_, Some(known)) = history.times(proof as usize) {
            let missed = if is_stale {
                call_time(history, absent as usize)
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
                |element: &&Value| *element == value || self.initial_places.contains_key(element);
            excerpt.answer_with(
                read,
                Value::list(items(&whole).iter().filter(is_kept).cloned()),
            );
        }
        excerpt
    }

    fn never_sent(&self, of_key: &KeyHistory<'_>, op: u32, value: &Value) -> Counterexample {
        let history = of_key.history;
        let add = self
            .place(history, value)
            .map(|at| self.elements[at].first_add);
        let excerpt = self.excerpt(history, &[op, add.unwrap_or(NONE)], value);
        let key = row(history, op).key;
        let argument = history.values().find(value);
        let adds_it =
            |row: &Row| (row.action, row.key, Some(row.argument)) == (Action::Add, key, argument);
        let why = match add.filter(|add| *add != NONE) {
            Some(add) => format!("its first add was invoked at {}", excerpt.began(add)),
            None if history.rows().iter().any(adds_it) => {
                "no add of it can have taken effect".to_owned()
            }
            None => "no process added it".to_owned(),
        };
        let process = excerpt.process(op);
        let set = excerpt.object(op);
        let when = excerpt.began(op);
        excerpt.into_counterexample(format!(
            "{process} found {} in {set} at {when}, but {why}",
            short(value)
        ))
    }

    /// The counterexample for a lost element. `proof` is the add or the read that shows that the
    /// element was there, and `read` lacks it. `add` is only shown beside them, and may be `NONE`.
    /// `which` is the headline's word for the read: "last" or "final".
    fn lost(
        &self,
        of_key: &KeyHistory<'_>,
        value: &Value,
        [add, proof, read]: [u32; 3],
        which: &str,
    ) -> Counterexample {
        let history = of_key.history;
        let excerpt = self.excerpt(history, &[add, proof, read], value);

        // An initial element needs no proof, and has `NONE` for it.
        let why = match history.rows().get(proof as usize).map(|row| row.action) {
            None => "the set started with it".to_owned(),
            Some(action) => {
                let verb = if action == Action::Add {
                    "added"
                } else {
                    "read"
                };
                format!(
                    "{} had {verb} it {}",
                    excerpt.process(proof),
                    excerpt.returned(proof)
                )
            }
        };

        let process = excerpt.process(read);
        let set = excerpt.object(read);
        let when = excerpt.began(read);
        excerpt.into_counterexample(format!(
            "{} is missing from {process}'s {which} read of {set} at {when}, but {why}",
            short(value)
        ))
    }

    /// The last final read or `contains` that has an element, or that lacks it.
    fn final_answer(&self, place: usize, of_key: &KeyHistory<'_>, has_it: bool) -> u32 {
        let value = self.value(of_key.history, place);
        let fits = |read: &u32| items(&answer(of_key.history, *read)).contains(&value) == has_it;
        let probe = self
            .probed
            .get(&place)
            .and_then(|probes| probes[usize::from(has_it)]);
        let found = of_key.finals.iter().copied().rfind(fits).or(probe);
        found.expect("a final answer was counted")
    }

    /// The element, a final read that has it, and its updates that did not fail.
    fn evidence_of(&self, place: usize, of_key: &KeyHistory<'_>) -> (Value, u32, Vec<u32>) {
        let history = of_key.history;
        let value = self.value(of_key.history, place);
        let id = history.values().find(&value);
        let updates = of_key.updates.iter().copied();
        let updates = updates.filter(|&op| Some(row(history, op).argument) == id);
        let updates = updates.collect();
        (value, self.final_answer(place, of_key, true), updates)
    }

    fn reappeared(&self, place: usize, of_key: &KeyHistory<'_>) -> Counterexample {
        let (value, read, mut shown) = self.evidence_of(place, of_key);
        let removal = self.elements[place].removal;
        shown.retain(|&op| op == removal || row(of_key.history, op).action == Action::Add);
        shown.push(read);
        let excerpt = self.excerpt(of_key.history, &shown, &value);
        let headline = format!(
            "{} is in {}'s final read of {} at {}, but {} had removed it {}, and no process added \
             it again",
            short(&value),
            excerpt.process(read),
            excerpt.object(read),
            excerpt.began(read),
            excerpt.process(removal),
            excerpt.returned(removal)
        );
        excerpt.into_counterexample(headline)
    }

    fn diverged(&self, place: usize, of_key: &KeyHistory<'_>) -> Counterexample {
        let (value, with, mut shown) = self.evidence_of(place, of_key);
        let element = self.elements[place];
        let without = self.final_answer(place, of_key, false);
        shown.extend([with, without]);
        shown.extend(element.has_unknown_add.then_some(element.sighting));
        let excerpt = self.excerpt(of_key.history, &shown, &value);
        let headline = format!(
            "the final reads of {} disagree: {} found {} in it at {}, and {} did not at {}",
            excerpt.object(with),
            excerpt.process(with),
            short(&value),
            excerpt.began(with),
            excerpt.process(without),
            excerpt.began(without)
        );
        excerpt.into_counterexample(headline)
    }
}
