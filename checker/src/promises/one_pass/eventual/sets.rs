//! Classifies each element of a set, by the final reads or by Jepsen's `set-full`.

use rustc_hash::{FxHashMap, FxHashSet};
use testimony_history::compact::{Action, Fate, Row, ValueId};
use testimony_history::{CompactHistory, Position, Promise, Value};

use super::{KeyHistory, NEVER_READ};
use crate::explain::words::values::short;
use crate::objects::object::Object;
use crate::objects::set::model::Set;
use crate::promises::one_pass::census::{
    ACKNOWLEDGED, Census, DIVERGED, EXCUSED, LOST, NEVER_SENT,
};
use crate::promises::one_pass::excerpt::Excerpt;
use crate::promises::one_pass::inspection::{Inspection, answer, row};
use crate::spec::partition::narrow;
use crate::spec::values::{items, starting_elements};
use crate::spec::verdict::{Counterexample, Reason};

const REAPPEARED: &str = "reappeared";
const STALE: &str = "missed by a read at first";
/// No operation, and no element. A million elements have no room for options.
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

/// The fate of one element. Operations go by their numbers.
#[derive(Clone, Copy)]
struct ElementFate {
    /// Its acknowledged add that returned first, or else its first update; none for an initial
    /// element.
    update: u32,
    first_add: u32,
    /// A remove that found it.
    removal: u32,
    /// The answer with it that returned first.
    sighting: u32,
    /// The read with it that was looked at last.
    stamp: u32,
    /// The last read without it.
    absent: u32,
    /// How many final reads have it.
    present: u32,
    /// Its adds that did not fail, of which an initial element has one.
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
    /// The initial elements come first.
    elements: Vec<ElementFate>,
    initial: Vec<Value>,
    initial_places: FxHashMap<Value, u32>,
    /// The place of each other element of the present set, by the number of its value.
    places: Vec<u32>,
    /// By place: a final `contains` that denies an element, and one that affirms it.
    probed: FxHashMap<usize, [Option<u32>; 2]>,
    /// The values that no add explains, each with the first answer that has it.
    invented: FxHashMap<Value, u32>,
    /// How many elements ended up everywhere.
    pub(super) stable: u64,
    /// When each of them became known, and how much later a read still lacked it.
    pub(super) latencies: Vec<(u64, u64)>,
}

fn returned(history: &CompactHistory, op: u32) -> Position {
    let row = history.rows().get(op as usize);
    row.map_or(Position::MAX, |it| it.returned)
}

/// The values that the client of the last read had added or read just before it, each with its
/// operation, where positions do not show that order.
fn own_proofs(it: &KeyHistory<'_>) -> FxHashMap<Value, u32> {
    let (history, mut proofs) = (it.history, FxHashMap::default());
    let Some(&last) = it.reads.last().filter(|_| !history.links().is_empty()) else {
        return proofs;
    };
    for &op in it.reads.iter().chain(&it.updates) {
        let own = row(history, op);
        if own.returned < row(history, last).called || !history.precedes(op, last) {
            continue;
        }
        match own.action {
            Action::Read => proofs.extend(
                items(&answer(history, op))
                    .iter()
                    .map(|it| (it.clone(), op)),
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
        match returned(history, add) <= returned(history, self.sighting) {
            true => add,
            false => self.sighting,
        }
    }

    /// Whether an update of it may have taken effect only while the final reads were under way.
    fn may_be_late(&self, it: &KeyHistory<'_>) -> bool {
        let was_seen = self.adds == 1 && returned(it.history, self.sighting) < it.stretch.calm;
        self.has_unknown_remove || (self.has_unknown_add && !was_seen)
    }
}

impl SetInspector {
    pub(super) fn inspect(
        &mut self,
        it: &KeyHistory<'_>,
        inspection: &mut Inspection<'_>,
    ) -> Result<(), Reason> {
        let history = it.history;
        if self.places.is_empty() {
            self.places = vec![NONE; history.values().len()];
            self.initial =
                starting_elements(inspection.circumstances.initial).map_err(Reason::NotCovered)?;
            self.initial_places = self.initial.iter().cloned().zip(0..).collect();
        }
        let there = ElementFate {
            adds: 1,
            is_acknowledged: true,
            ..UNTOUCHED
        };
        self.elements = vec![there; self.initial.len()];
        self.take_updates(it);
        let is_full = inspection.promise == Promise::SetFull;
        let asks_more = self.elements.iter().any(ElementFate::may_be_removed);
        if is_full && (asks_more || !it.probes.is_empty()) {
            let why = "`set-full` knows only adds and reads, and no `remove` or `contains`: \
                       promise \"eventual\"";
            return Err(Reason::NotCovered(why.to_owned()));
        }
        self.take_reads(it, inspection)?;
        self.take_probes(it);
        let own = if is_full {
            own_proofs(it)
        } else {
            FxHashMap::default()
        };
        self.judge_inventions(it, &own, inspection);
        for place in 0..self.elements.len() {
            let element = self.elements[place];
            if element.is_acknowledged && place >= self.initial.len() {
                inspection.census.count(ACKNOWLEDGED, &|| None);
            }
            let is_stable = match is_full {
                true => self.judge_by_last_read(place, it, &own, inspection),
                false => self.judge_by_final_reads(place, it, inspection),
            };
            if is_stable {
                self.measure(place, history, &mut inspection.census);
            }
        }
        for &op in &it.updates {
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

    fn take_updates(&mut self, it: &KeyHistory<'_>) {
        let history = it.history;
        let yes: Option<ValueId> = history.values().find(&Value::Bool(true));
        for &op in &it.updates {
            let update = row(history, op);
            let known = self.place(history, &history.values().get(update.argument));
            let place = known.unwrap_or_else(|| {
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
                (Action::Add, _)
                    if element.is_acknowledged
                        && returned(history, element.update) < update.returned => {}
                (Action::Add, _) => (element.update, element.is_acknowledged) = (op, true),
                (_, Fate::Unknown) => element.has_unknown_remove = true,
                _ if Some(update.answer) == yes => {
                    (element.removal, element.has_completed_remove) = (op, true);
                }
                _ => element.has_completed_remove = true,
            }
            let is_add = update.action == Action::Add;
            element.adds = element.adds.saturating_add(is_add.into());
            element.first_add = element.first_add.min(if is_add { op } else { NONE });
        }
    }

    /// Notes that the answer of `op` has a value. Returns its place, unless no add explains that.
    fn sight(
        &mut self,
        it: &KeyHistory<'_>,
        op: u32,
        value: &Value,
        is_full: bool,
    ) -> Option<usize> {
        let history = it.history;
        let adds_it = |other: u32| {
            let other = row(history, other);
            other.action == Action::Add && history.values().get(other.argument) == *value
        };
        let is_added = |&place: &usize| {
            let first = self.elements[place].first_add;
            is_full || place < self.initial.len() || it.has_cause(op, first, &adds_it)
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
        it: &KeyHistory<'_>,
        inspection: &Inspection<'_>,
    ) -> Result<(), Reason> {
        let (history, is_full) = (it.history, inspection.promise == Promise::SetFull);
        let mut always: Vec<u32> = (0..narrow(self.elements.len())).collect();
        for &read in it.reads.iter().rev() {
            inspection.go_on()?;
            let is_final = it.stretch.has(history, read);
            for value in items(&answer(history, read)) {
                if let Some(place) = self.sight(it, read, value, is_full) {
                    let element = &mut self.elements[place];
                    element.present += u32::from(is_final && element.stamp != read);
                    element.stamp = read;
                }
            }
            always.retain(|&place| {
                let element = &mut self.elements[place as usize];
                element.absent = if element.stamp == read { NONE } else { read };
                element.stamp == read
            });
        }
        Ok(())
    }

    /// A `contains` is a read of one element, and a remove that found its element has seen it.
    fn take_probes(&mut self, it: &KeyHistory<'_>) {
        let history = it.history;
        self.probed = FxHashMap::default();
        let is_remove = |op: &&u32| row(history, **op).action == Action::Remove;
        for &op in it.probes.iter().chain(it.updates.iter().filter(is_remove)) {
            let Value::Bool(has_it) = answer(history, op) else {
                continue;
            };
            let value = history.values().get(row(history, op).argument);
            let place = match has_it {
                true => self.sight(it, op, &value, false),
                false => self.place(history, &value),
            };
            if let Some(place) = place.filter(|_| !is_remove(&&op) && it.stretch.has(history, op)) {
                self.probed.entry(place).or_default()[usize::from(has_it)] = Some(op);
            }
        }
    }

    /// `set-full` allows a value that no process added, but not that it vanishes again.
    fn judge_inventions(
        &mut self,
        it: &KeyHistory<'_>,
        own: &FxHashMap<Value, u32>,
        inspection: &mut Inspection<'_>,
    ) {
        let (history, is_full) = (it.history, inspection.promise == Promise::SetFull);
        // Elements of the first read may predate the history, so they are reported last.
        let is_first = |op: u32| it.reads.first().is_none_or(|first| op <= *first);
        let order = |(value, op): (Value, u32)| (is_first(op), op, value);
        let mut invented =
            Vec::from_iter(std::mem::take(&mut self.invented).into_iter().map(order));
        invented.sort_unstable();
        let last = it.reads.last().filter(|_| is_full && !invented.is_empty());
        let in_last = last.map(|&last| answer(history, last)).unwrap_or_default();
        let in_last = FxHashSet::from_iter(items(&in_last));
        for (is_first, op, value) in invented {
            inspection.census.count(NEVER_SENT, &|| Some(value.clone()));
            let rank = if is_first { 3 } else { 0 };
            if let Some(&last) = last.filter(|_| !in_last.contains(&value))
                && let Some(proof) = own.get(&value).copied().or(Some(op))
                && history.precedes(proof, last)
            {
                inspection.census.count(LOST, &|| Some(value.clone()));
                inspection.accuse(1, &|| self.lost(it, &value, [NONE, proof, last], "last"));
            } else if !is_full && inspection.accuse(rank, &|| self.never_sent(it, op, &value)) {
                inspection.census.may_have_started_filled = is_first;
            }
        }
    }

    /// Returns whether the element is in the last read.
    fn judge_by_last_read(
        &self,
        place: usize,
        it: &KeyHistory<'_>,
        own: &FxHashMap<Value, u32>,
        inspection: &mut Inspection<'_>,
    ) -> bool {
        let (history, element) = (it.history, self.elements[place]);
        let last = it.reads.last().copied();
        if last.is_some_and(|last| element.absent != last) {
            return true;
        }
        let value = self.value(history, place);
        let proof = own.get(&value).copied().unwrap_or(element.proof(history));
        let is_initial = place < self.initial.len();
        let name = match last {
            Some(last) if is_initial || (proof != NONE && history.precedes(proof, last)) => {
                let shown = [
                    element.first_add,
                    if is_initial { NONE } else { proof },
                    last,
                ];
                inspection.accuse(0, &|| self.lost(it, &value, shown, "last"));
                LOST
            }
            _ => NEVER_READ,
        };
        inspection.census.count(name, &|| Some(value.clone()));
        false
    }

    /// Returns whether the element was added for good, and is in every final read.
    fn judge_by_final_reads(
        &self,
        place: usize,
        it: &KeyHistory<'_>,
        inspection: &mut Inspection<'_>,
    ) -> bool {
        let (history, element) = (it.history, self.elements[place]);
        let probes = self.probed.get(&place).copied().unwrap_or_default();
        let is_lacked = (element.present as usize) < it.finals.len() || probes[0].is_some();
        let is_owed = element.is_acknowledged && !element.may_be_removed();
        let name = match element.present + u32::from(probes[1].is_some()) {
            _ if element.adds == 0 => return false,
            0 if !is_lacked => NEVER_READ,
            1.. if element.removal != NONE && element.adds == 1 => {
                inspection.accuse(1, &|| self.reappeared(place, it));
                REAPPEARED
            }
            _ if !is_lacked => return !element.may_be_removed(),
            _ if is_owed => {
                inspection.accuse(0, &|| {
                    let add = if place < self.initial.len() {
                        NONE
                    } else {
                        element.update
                    };
                    let shown = [NONE, add, self.final_answer(place, it, false)];
                    self.lost(it, &self.value(history, place), shown, "final")
                });
                LOST
            }
            0 if element.has_completed_remove => return false,
            0 if !element.is_acknowledged && element.sighting == NONE => NEVER_READ,
            1.. if !element.may_be_late(it) => {
                inspection.accuse(2, &|| self.diverged(place, it));
                DIVERGED
            }
            _ => EXCUSED,
        };
        inspection
            .census
            .count(name, &|| Some(self.value(history, place)));
        false
    }

    fn measure(&mut self, place: usize, history: &CompactHistory, census: &mut Census) {
        self.stable += 1;
        let (proof, absent) = (
            self.elements[place].proof(history),
            self.elements[place].absent,
        );
        if place < self.initial.len() || proof == NONE {
            return;
        }
        let is_stale = absent != NONE && history.precedes(proof, absent);
        if is_stale {
            census.count(STALE, &|| None);
        }
        if let (_, Some(known)) = history.times(proof as usize) {
            let missed = is_stale.then(|| history.times(absent as usize).0).flatten();
            let latency = missed.map_or(0, |it| it.saturating_sub(known));
            self.latencies.push((known, latency));
        }
    }

    /// Some operations, whose reads keep only one element and the initial ones.
    fn excerpt(&self, history: &CompactHistory, shown: &[u32], value: &Value) -> Excerpt {
        let shown: Vec<u32> = shown.iter().copied().filter(|&op| op != NONE).collect();
        let mut excerpt = Excerpt::of(history, "set", &shown);
        excerpt.wording.predicate = Set::wording(history.model()).predicate;
        for &read in shown
            .iter()
            .filter(|&&op| row(history, op).action == Action::Read)
        {
            let whole = answer(history, read);
            let is_kept = |it: &&Value| *it == value || self.initial_places.contains_key(it);
            excerpt.answer_with(
                read,
                Value::list(items(&whole).iter().filter(is_kept).cloned()),
            );
        }
        excerpt
    }

    fn never_sent(&self, it: &KeyHistory<'_>, op: u32, value: &Value) -> Counterexample {
        let history = it.history;
        let add = self
            .place(history, value)
            .map(|at| self.elements[at].first_add);
        let excerpt = self.excerpt(history, &[op, add.unwrap_or(NONE)], value);
        let (key, argument) = (row(history, op).key, history.values().find(value));
        let adds_it =
            |it: &Row| (it.action, it.key, Some(it.argument)) == (Action::Add, key, argument);
        let why = match add.filter(|add| *add != NONE) {
            Some(add) => format!("its first add was invoked at {}", excerpt.began(add)),
            None if history.rows().iter().any(adds_it) => {
                "no add of it can have taken effect".to_owned()
            }
            None => "no process added it".to_owned(),
        };
        let (process, set, when) = (excerpt.process(op), excerpt.it(op), excerpt.began(op));
        excerpt.told(format!(
            "{process} found {} in {set} at {when}, but {why}",
            short(value)
        ))
    }

    /// `proof` is the add or the read that shows that the element was there, and `read` lacks it.
    fn lost(
        &self,
        it: &KeyHistory<'_>,
        value: &Value,
        [add, proof, read]: [u32; 3],
        which: &str,
    ) -> Counterexample {
        let history = it.history;
        let excerpt = self.excerpt(history, &[add, proof, read], value);
        let why = match history.rows().get(proof as usize).map(|it| it.action) {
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
        let (process, set, when) = (excerpt.process(read), excerpt.it(read), excerpt.began(read));
        excerpt.told(format!(
            "{} is missing from {process}'s {which} read of {set} at {when}, but {why}",
            short(value)
        ))
    }

    /// The last final read or `contains` that has an element, or that lacks it.
    fn final_answer(&self, place: usize, it: &KeyHistory<'_>, has_it: bool) -> u32 {
        let value = self.value(it.history, place);
        let fits = |read: &u32| items(&answer(it.history, *read)).contains(&value) == has_it;
        let probe = self
            .probed
            .get(&place)
            .and_then(|it| it[usize::from(has_it)]);
        let found = it.finals.iter().copied().rfind(fits).or(probe);
        found.expect("a final answer was counted")
    }

    /// The element, a final read that has it, and its updates that did not fail.
    fn story(&self, place: usize, it: &KeyHistory<'_>) -> (Value, u32, Vec<u32>) {
        let (history, value) = (it.history, self.value(it.history, place));
        let id = history.values().find(&value);
        let updates = it.updates.iter().copied();
        let updates = updates.filter(|&op| Some(row(history, op).argument) == id);
        let updates = updates.collect();
        (value, self.final_answer(place, it, true), updates)
    }

    fn reappeared(&self, place: usize, it: &KeyHistory<'_>) -> Counterexample {
        let ((value, read, mut shown), removal) =
            (self.story(place, it), self.elements[place].removal);
        shown.retain(|&op| op == removal || row(it.history, op).action == Action::Add);
        shown.push(read);
        let excerpt = self.excerpt(it.history, &shown, &value);
        let headline = format!(
            "{} is in {}'s final read of {} at {}, but {} had removed it {}, and no process added \
             it again",
            short(&value),
            excerpt.process(read),
            excerpt.it(read),
            excerpt.began(read),
            excerpt.process(removal),
            excerpt.returned(removal)
        );
        excerpt.told(headline)
    }

    fn diverged(&self, place: usize, it: &KeyHistory<'_>) -> Counterexample {
        let ((value, with, mut shown), element) = (self.story(place, it), self.elements[place]);
        let without = self.final_answer(place, it, false);
        shown.extend([with, without]);
        shown.extend(element.has_unknown_add.then_some(element.sighting));
        let excerpt = self.excerpt(it.history, &shown, &value);
        let headline = format!(
            "the final reads of {} disagree: {} found {} in it at {}, and {} did not at {}",
            excerpt.it(with),
            excerpt.process(with),
            short(&value),
            excerpt.began(with),
            excerpt.process(without),
            excerpt.began(without)
        );
        excerpt.told(headline)
    }
}
