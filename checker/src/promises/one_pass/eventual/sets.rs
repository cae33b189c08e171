//! What became of each element of a set, by the final reads or by Jepsen's `set-full`.

use rustc_hash::FxHashMap;
use testimony_history::compact::{Action, Fate, ValueId};
use testimony_history::{CompactHistory, Position, Promise, Value};

use super::{KeyHistory, NEVER_READ};
use crate::explain::words::values::short;
use crate::promises::one_pass::census::{
    ACKNOWLEDGED, Census, DIVERGED, EXCUSED, LOST, NEVER_SENT,
};
use crate::promises::one_pass::excerpt::Excerpt;
use crate::promises::one_pass::inspection::{Inspection, answer, row};
use crate::spec::partition::narrow;
use crate::spec::values::{items, starting_elements};
use crate::spec::verdict::Counterexample;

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

/// What happened to one element. Operations go by their numbers.
#[derive(Clone, Copy)]
struct ElementFate {
    /// Its first acknowledged add, or else its first update; none for an initial element.
    update: u32,
    /// A remove that found it.
    removal: u32,
    /// The read with it that returned first.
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
    /// How many elements ended up everywhere.
    pub(super) stable: u64,
    /// When each of them became known, and how much later a read still lacked it.
    pub(super) latencies: Vec<(u64, u64)>,
}

fn returned(history: &CompactHistory, op: u32) -> Position {
    let row = history.rows().get(op as usize);
    row.map_or(Position::MAX, |it| it.returned)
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
        let was_seen = self.adds == 1 && returned(it.history, self.sighting) < it.finals.calm;
        self.has_unknown_remove || (self.has_unknown_add && !was_seen)
    }
}

impl SetInspector {
    pub(super) fn inspect(
        &mut self,
        it: &KeyHistory<'_>,
        inspection: &mut Inspection<'_>,
    ) -> Result<(), String> {
        let history = it.history;
        if self.places.is_empty() {
            self.places = vec![NONE; history.values().len()];
            self.initial = starting_elements(inspection.circumstances.initial)?;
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
        if is_full && self.elements.iter().any(ElementFate::may_be_removed) {
            return Err("`set-full` knows only adds and reads: promise \"eventual\"".to_owned());
        }
        self.take_reads(it, inspection);
        for place in 0..self.elements.len() {
            let element = self.elements[place];
            if element.is_acknowledged && place >= self.initial.len() {
                inspection.census.count(ACKNOWLEDGED, &|| None);
            }
            let is_stable = match is_full {
                true => self.judge_by_last_read(place, it, inspection),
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
                (_, Fate::Failed) => continue,
                (Action::Add, Fate::Unknown) => element.has_unknown_add = true,
                (Action::Add, _) if element.is_acknowledged => {}
                (Action::Add, _) => (element.update, element.is_acknowledged) = (op, true),
                (_, Fate::Unknown) => element.has_unknown_remove = true,
                _ if Some(update.answer) == yes => {
                    (element.removal, element.has_completed_remove) = (op, true);
                }
                _ => element.has_completed_remove = true,
            }
            let is_add = update.action == Action::Add;
            element.adds = element.adds.saturating_add(is_add.into());
        }
    }

    /// Goes from the last read to the first. Each read is compared only with the elements that all
    /// later ones have, so the work is that of looking at each answer twice.
    fn take_reads(&mut self, it: &KeyHistory<'_>, inspection: &mut Inspection<'_>) {
        let (history, is_full) = (it.history, inspection.promise == Promise::SetFull);
        let mut always: Vec<u32> = (0..narrow(self.elements.len())).collect();
        let mut invented: FxHashMap<Value, u32> = FxHashMap::default();
        for &read in it.reads.iter().rev() {
            for value in items(&answer(history, read)) {
                let place = self.place(history, value);
                let Some(place) = place.filter(|&at| is_full || self.elements[at].adds > 0) else {
                    invented.insert(value.clone(), read);
                    continue;
                };
                let element = &mut self.elements[place];
                element.present += u32::from(read >= it.finals.from && element.stamp != read);
                element.stamp = read;
                if returned(history, read) < returned(history, element.sighting) {
                    element.sighting = read;
                }
            }
            always.retain(|&place| {
                let element = &mut self.elements[place as usize];
                element.absent = if element.stamp == read { NONE } else { read };
                element.stamp == read
            });
        }
        // What the first read has may be older than the history, so it is the last to be told.
        let order = |(value, read): (Value, u32)| (read == it.reads[0], read, value);
        let mut invented: Vec<_> = invented.into_iter().map(order).collect();
        invented.sort_unstable();
        for (is_first, read, value) in invented {
            inspection.census.count(NEVER_SENT, &|| Some(value.clone()));
            let rank = if is_first { 3 } else { 0 };
            if !is_full && inspection.accuse(rank, &|| self.never_sent(history, read, &value)) {
                inspection.census.may_have_started_filled = is_first;
            }
        }
    }

    /// Returns whether the element is in the last read.
    fn judge_by_last_read(
        &self,
        place: usize,
        it: &KeyHistory<'_>,
        inspection: &mut Inspection<'_>,
    ) -> bool {
        let (history, element) = (it.history, self.elements[place]);
        let (last, proof) = (it.reads.last().copied(), element.proof(history));
        let is_initial = place < self.initial.len();
        let name = match last {
            Some(last) if element.absent != last => return true,
            Some(last) if is_initial || returned(history, proof) < row(history, last).called => {
                inspection.accuse(0, &|| self.lost(place, it, proof, "last"));
                LOST
            }
            _ => NEVER_READ,
        };
        inspection
            .census
            .count(name, &|| Some(self.value(history, place)));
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
        let (finals, present) = (it.final_reads().len(), element.present as usize);
        let is_owed = element.is_acknowledged && !element.may_be_removed();
        let name = match present {
            _ if element.adds == 0 => return false,
            _ if finals == 0 => NEVER_READ,
            1.. if element.removal != NONE && element.adds == 1 => {
                inspection.accuse(1, &|| self.reappeared(place, it));
                REAPPEARED
            }
            _ if present == finals => return !element.may_be_removed(),
            _ if is_owed => {
                inspection.accuse(0, &|| self.lost(place, it, element.update, "final"));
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
        let is_stale = absent != NONE && returned(history, proof) < row(history, absent).called;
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

    fn never_sent(&self, history: &CompactHistory, read: u32, value: &Value) -> Counterexample {
        let excerpt = self.excerpt(history, &[read], value);
        let why = match self.place(history, value) {
            Some(_) => "no add of it can have taken effect",
            None => "no process added it",
        };
        let (process, set, when) = (excerpt.process(read), excerpt.it(read), excerpt.began(read));
        excerpt.told(format!(
            "{process} found {} in {set} at {when}, but {why}",
            short(value)
        ))
    }

    /// `proof` is the add or the read that shows that the element was there.
    fn lost(&self, place: usize, it: &KeyHistory<'_>, proof: u32, which: &str) -> Counterexample {
        let (history, element) = (it.history, self.elements[place]);
        let (value, read) = (self.value(history, place), element.absent);
        let proof = if place < self.initial.len() {
            NONE
        } else {
            proof
        };
        let excerpt = self.excerpt(history, &[element.update, proof, read], &value);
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
            short(&value)
        ))
    }

    /// The element, a final read that has it, and its updates that did not fail.
    fn story(&self, place: usize, it: &KeyHistory<'_>) -> (Value, u32, Vec<u32>) {
        let (history, value) = (it.history, self.value(it.history, place));
        let has_it = |read: &u32| items(&answer(history, *read)).contains(&value);
        let read = it.final_reads().iter().copied().find(has_it);
        let id = history.values().find(&value);
        let updates = it.with_fate(|fate| fate != Fate::Failed);
        let updates = updates.filter(|&op| Some(row(history, op).argument) == id);
        let updates = updates.collect();
        (value, read.expect("a final read was counted"), updates)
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
        shown.extend([with, element.absent]);
        shown.extend(element.has_unknown_add.then_some(element.sighting));
        let excerpt = self.excerpt(it.history, &shown, &value);
        let headline = format!(
            "the final reads of {} disagree: {} found {} in it at {}, and {} did not at {}",
            excerpt.it(with),
            excerpt.process(with),
            short(&value),
            excerpt.began(with),
            excerpt.process(element.absent),
            excerpt.began(element.absent)
        );
        excerpt.told(headline)
    }
}
