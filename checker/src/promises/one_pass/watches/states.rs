//! Replays the changes of the store, and holds each read and each removal against its state.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

use rustc_hash::{FxHashMap, FxHashSet};
use testimony_history::Value;
use testimony_history::compact::Action;

use super::changes::Revised;
use super::evidence::{deed, excerpt};
use super::progress::RevisionBounds;
use super::shapes::{KeyRange, Notice, is_reader, listed, named, read_revision, told};
use super::unseen::{ChangeKind, KeptChanges, UnseenChanges};
use super::{MISREAD, MISREMOVED, WatchRule};
use crate::promises::one_pass::census::EXCUSED;
use crate::promises::one_pass::inspection::{Inspection, key, operations, row};
use crate::promises::one_pass::order::Numbered;
use crate::sorting::Sorting;
use crate::spec::partition::narrow;
use crate::spec::verdict::{Counterexample, Reason};

/// The state of a key at the current revision of the replay.
#[derive(Clone, Copy, Default)]
struct KeyState {
    /// The place of its last change.
    last: Option<u32>,
    /// The last read that has shown it so.
    confirmed: Option<u32>,
    /// How many open updates have written it, and how many have removed it.
    used: [u32; 2],
}

/// A change that an answer needs, and that no operation shows.
#[derive(Clone, Copy)]
struct NeededChange {
    kind: ChangeKind,
    /// The state that it has to follow.
    after: KeyState,
    /// The revision by which it has to be made, and the operation that needs it.
    by: Numbered,
    /// For a remove that found nothing: what shows the revisions between which it took effect.
    bounds: RevisionBounds,
}

struct StoreReplay<'a> {
    unseen: &'a UnseenChanges<'a>,
    changes: &'a [Revised],
    states: Vec<KeyState>,
    /// The keys that exist.
    present: BTreeSet<u32>,
    /// The reads so far, each with the numbers of its keys.
    reads: Vec<(u32, Range<u32>)>,
    /// The unseen changes that were taken to have happened.
    assumed: FxHashMap<ChangeKind, Vec<NeededChange>>,
}

/// Accuses the reads that show another state, the removals of absent keys, and the removes that
/// found nothing although their key existed.
pub(super) fn replay<'a>(
    unseen: &'a UnseenChanges<'a>,
    inspection: &mut Inspection<'_>,
) -> Result<(), Reason> {
    let history = inspection.history;
    let mut replay = StoreReplay {
        unseen,
        changes: &unseen.store.all,
        states: vec![KeyState::default(); unseen.keys.names.len()],
        present: BTreeSet::new(),
        reads: Vec::new(),
        assumed: FxHashMap::default(),
    };
    let vain = replay.vain_removes(inspection)?;
    let reads = operations(history).filter(|it| it.1.action == Action::Read && is_reader(it.1));
    let reads = reads.filter_map(|(op, _)| Some((read_revision(history, op)?, op)));
    let mut questions = Vec::from_iter(reads.chain(vain.values().map(|it| it.by)));
    questions.sort_unstable();
    let mut places = (0..).zip(replay.changes).peekable();
    for question in questions.into_iter().map(Some).chain([None]) {
        let is_due = |it: &(u32, &Revised)| question.is_none_or(|at| it.1.revision <= at.0);
        while let Some((place, change)) = places.next_if(is_due) {
            inspection.go_on()?;
            replay.apply(place, change, inspection);
        }
        inspection.go_on()?;
        match question.map(|it| (it, vain.get(&it.1))) {
            Some((read, None)) => replay.check_read(read, inspection),
            Some((_, Some(&need))) if replay.present.contains(&need.kind.0) => {
                let after = replay.states[need.kind.0 as usize];
                replay.assume(NeededChange { after, ..need }, inspection);
            }
            _ => {}
        }
    }
    Ok(())
}

impl StoreReplay<'_> {
    fn change(&self, state: KeyState) -> Option<&Revised> {
        state.last.map(|at| &self.changes[at as usize])
    }

    /// The first revision at which a key can have left a state.
    fn free_from(&self, state: KeyState) -> i64 {
        let read = state
            .confirmed
            .and_then(|op| read_revision(self.unseen.history, op));
        let known = read.or(self.change(state).map(|it| it.revision));
        known.map_or(0, |it| it.saturating_add(1))
    }

    fn need(&self, kind: ChangeKind, by: Numbered) -> NeededChange {
        let mut after = self.states[kind.0 as usize];
        // Reads do not visit the keys that are absent, so the last one that lacked it is looked up.
        if !kind.1 && !self.unseen.makers(kind).is_empty() {
            let since = Some(self.free_from(after));
            let is_later = |it: &&(u32, _)| read_revision(self.unseen.history, it.0) >= since;
            let mut later = self.reads.iter().rev().take_while(is_later);
            let read = later.find(|it| it.1.contains(&kind.0));
            after.confirmed = read.map(|it| it.0).or(after.confirmed);
        }
        NeededChange {
            kind,
            after,
            by,
            bounds: RevisionBounds::default(),
        }
    }

    fn apply(&mut self, place: u32, it: &Revised, inspection: &mut Inspection<'_>) {
        let (history, key) = (
            inspection.history,
            self.unseen.keys.of_change[place as usize],
        );
        let (kind, is_acknowledged) = (
            (key, it.change.1 == Value::Null),
            it.is_acknowledged(history),
        );
        // A write of null looks like a removal, and needs no key to exist.
        let is_write = |op: u32| row(history, op).action == Action::Write;
        if kind.1
            && !self.present.contains(&key)
            && !is_write(it.shown_by)
            && (is_acknowledged
                || !self
                    .unseen
                    .store
                    .makers(&it.change)
                    .iter()
                    .any(|it| is_write(it.1)))
        {
            self.assume(
                self.need((key, false), (it.revision - 1, it.shown_by)),
                inspection,
            );
        }
        let used = self.states[key as usize].used[usize::from(kind.1)];
        if !is_acknowledged
            && let Some(&need) = self.assumed.get(&kind).and_then(|it| it.last())
            && self
                .unseen
                .makers(kind)
                .get(used as usize)
                .is_none_or(|maker| maker.0 > it.revision)
        {
            self.accuse(need, inspection);
        }
        let state = &mut self.states[key as usize];
        (state.last, state.confirmed) = (Some(place), None);
        state.used[usize::from(kind.1)] += u32::from(!is_acknowledged);
        match kind.1 {
            true => self.present.remove(&key),
            false => self.present.insert(key),
        };
    }

    /// Has the next open update make a change, or else accuses the answer that needs it. The
    /// update that was invoked first can stand at most revisions, so the earliest change takes it.
    fn assume(&mut self, need: NeededChange, inspection: &mut Inspection<'_>) -> bool {
        let (history, (key, removes)) = (inspection.history, need.kind);
        let used = &self.states[key as usize].used[usize::from(removes)];
        let makers = self.unseen.makers(need.kind);
        let is_possible = makers.get(*used as usize).is_some_and(|maker| {
            let from = maker.0.max(self.free_from(need.after));
            makers.iter().any(|it| !history.precedes(need.by.1, it.1))
                && self.unseen.has_room(key, from..=need.by.0, None)
        });
        if !is_possible {
            self.accuse(need, inspection);
            return false;
        }
        inspection.census.count(EXCUSED, &|| None);
        self.states[key as usize].used[usize::from(removes)] += 1;
        self.assumed.entry(need.kind).or_default().push(need);
        self.present.remove(&key);
        true
    }

    /// A read has to list the last change of each key that exists, and nothing else.
    fn check_read(&mut self, (revision, op): Numbered, inspection: &mut Inspection<'_>) {
        let (history, keys) = (inspection.history, self.unseen.keys);
        let (answer, mut found) = (told(history, op), FxHashSet::default());
        for it in listed(&answer) {
            let Some((name, value)) = it.event else {
                continue;
            };
            let key = keys.number(name);
            let state = key.map(|key| self.states[key as usize]).unwrap_or_default();
            let last = self.change(state);
            let is_last = last.is_some_and(|last| last.revision == it.revision);
            let is_right = |key: &u32| is_last && *value != Value::Null && !found.contains(key);
            let Some(key) = key.filter(is_right) else {
                inspection.census.count(MISREAD, &|| Some(Value::str(name)));
                inspection.accuse(WatchRule::Read as u8, &|| {
                    self.wrong_entry((revision, op), (name, it), last)
                });
                return;
            };
            found.insert(key);
            self.states[key as usize].confirmed = Some(op);
            let removals = self.assumed.get(&(key, true));
            if let Some(&need) = removals.and_then(|it| it.last())
                && self.present.insert(key)
            {
                let after = self.states[key as usize];
                return self.accuse(NeededChange { after, ..need }, inspection);
            }
        }
        let range = keys.within(&KeyRange::of(history, op).expect("the shapes were checked"));
        let mut from = range.start;
        self.reads.push((op, range.clone()));
        while let Some(&key) = self
            .present
            .range(from..range.end)
            .find(|it| !found.contains(it))
            && self.assume(self.need((key, true), (revision, op)), inspection)
        {
            from = key + 1;
        }
    }

    /// Judges the removes that found nothing, if their key changed while they were under way. Of
    /// the others it returns those whose key existed by the changes that are shown.
    fn vain_removes(
        &self,
        inspection: &mut Inspection<'_>,
    ) -> Result<FxHashMap<u32, NeededChange>, Reason> {
        let (history, keys) = (inspection.history, self.unseen.keys);
        let placed = &self.unseen.store.placed;
        let bounded = self.unseen.progress.of_vain_removes(history, placed);
        let mut needs = FxHashMap::default();
        if bounded.is_empty() {
            return Ok(needs);
        }
        let mut by_key = Vec::from_iter(0..narrow(self.changes.len()));
        by_key.order_by(|&at: &u32| keys.of_change[at as usize]);
        for (op, bounds) in bounded {
            inspection.go_on()?;
            let Some(Value::Str(name)) = key(history, op) else {
                continue;
            };
            let Some(key) = keys.number(&name) else {
                continue;
            };
            let end = |revision: i64| {
                let place = |at: usize| (keys.of_change[at], self.changes[at].revision);
                by_key.partition_point(|&at| place(at as usize) <= (key, revision))
            };
            let [from, until] = bounds.revisions().map(end);
            let last = by_key[end(-1)..from].last().copied();
            let after = KeyState {
                last,
                ..KeyState::default()
            };
            let in_time =
                |makers: &[(i64, u32)]| makers.iter().any(|it| !history.precedes(op, it.1));
            let removes = |it: &Revised| {
                it.change.1 == Value::Null
                    && (it.is_acknowledged(history)
                        || in_time(self.unseen.store.makers(&it.change)))
            };
            let mut meanwhile = by_key[from..until.max(from)]
                .iter()
                .map(|&at| &self.changes[at as usize]);
            if self
                .change(after)
                .is_none_or(|it| it.change.1 == Value::Null)
                || meanwhile.any(removes)
            {
                continue;
            }
            let (kind, by) = ((key, true), (bounds.revisions()[1], op));
            let need = NeededChange {
                kind,
                after,
                by,
                bounds,
            };
            if from >= until {
                needs.insert(op, need);
            } else if in_time(self.unseen.makers(kind))
                && self
                    .unseen
                    .has_room(key, self.free_from(after)..=by.0, None)
            {
                inspection.census.count(EXCUSED, &|| None);
            } else {
                self.accuse(need, inspection);
            }
        }
        Ok(needs)
    }

    fn accuse(&self, need: NeededChange, inspection: &mut Inspection<'_>) {
        let is_read = need.kind.1 && row(inspection.history, need.by.1).action == Action::Read;
        let (name, rule) = match is_read {
            true => (MISREAD, WatchRule::Read),
            false => (MISREMOVED, WatchRule::Removal),
        };
        let key = &self.unseen.keys.names[need.kind.0 as usize];
        inspection.census.count(name, &|| Some(Value::str(key)));
        if inspection.accuse(rule as u8, &|| self.unexplained(need, key)) {
            inspection.census.may_have_started_filled = need.after.last.is_none();
        }
    }

    /// Keeps the operations that need a change and those that exclude it. Returns whether room for
    /// the change remains.
    fn witness(&self, need: NeededChange, kept: &mut KeptChanges) -> bool {
        let last = self.change(need.after).map(|it| (it.revision, it.shown_by));
        let RevisionBounds { past, next } = need.bounds;
        for it in [last, past, next].into_iter().flatten() {
            kept.keep(it);
        }
        if let Some(&revision) = next.and_then(|it| self.unseen.store.placed.get(&it.1)) {
            let from = self.changes.partition_point(|it| it.revision < revision);
            let made = self.changes[from..]
                .iter()
                .take_while(|it| it.revision == revision);
            made.for_each(|it| kept.keep((revision, it.shown_by)));
        }
        kept.operations
            .extend(need.after.confirmed.iter().chain([&need.by.1]));
        kept.revisions.extend((!need.kind.1).then(|| need.by.0 + 1));
        let revisions = self.free_from(need.after)..=need.by.0;
        !self.unseen.makers(need.kind).is_empty()
            && self.unseen.has_room(need.kind.0, revisions, Some(kept))
    }

    fn unexplained(&self, need: NeededChange, key: &Arc<str>) -> Counterexample {
        let (history, (revision, op)) = (self.unseen.history, need.by);
        let mut kept = KeptChanges::default();
        if self.witness(need, &mut kept) {
            self.unseen.keep_makers(need.kind, &mut kept);
            for &other in self.assumed.get(&need.kind).into_iter().flatten() {
                self.witness(other, &mut kept);
            }
        }
        let last = self.change(need.after);
        let is_own_witness = last.is_some_and(|it| it.shown_by == op);
        let KeptChanges {
            operations,
            revisions,
        } = kept;
        let it = excerpt(
            history,
            &operations,
            &revisions,
            Some((key, is_own_witness)),
        );
        let (process, when) = (it.process(op), it.began(op));
        let (claim, update) = match row(history, op).action {
            _ if !need.kind.1 => {
                let (did, when) = (deed(history, &it, op), it.returned(op));
                (
                    format!(
                        "{did} revision {} with the removal of {key} {when}",
                        revision + 1
                    ),
                    "write",
                )
            }
            Action::Read => (
                format!("{process} read revision {revision} at {when} and found no {key}"),
                "removal",
            ),
            _ => (
                format!("{process} found no {key} to remove at {when}"),
                "removal",
            ),
        };
        let why = match (need.bounds.past, last) {
            (Some(_), Some(last)) => format!(
                "{} at revision {} was its last change before that call",
                named(&last.change),
                last.revision
            ),
            (_, Some(last)) if !need.kind.1 && last.change.1 != Value::Null => {
                "an earlier answer had found it absent".to_owned()
            }
            _ => last_change(last),
        };
        let others = match self.unseen.makers(need.kind) {
            [] => String::new(),
            _ => format!(", and no {update} of unknown outcome can have come in between"),
        };
        it.told(format!("{claim}, but {why}{others}"))
    }

    fn wrong_entry(
        &self,
        (revision, op): Numbered,
        (key, entry): (&Arc<str>, Notice<'_>),
        last: Option<&Revised>,
    ) -> Counterexample {
        let (revisions, mut shown): (Vec<i64>, Vec<u32>) =
            last.iter().map(|it| (it.revision, it.shown_by)).unzip();
        let is_own_witness = shown.contains(&op);
        shown.push(op);
        let it = excerpt(
            self.unseen.history,
            &shown,
            &revisions,
            Some((key, is_own_witness)),
        );
        let why = match last.filter(|last| last.revision == entry.revision) {
            Some(last) if last.change.1 == Value::Null => {
                "that revision removed it, and a read lists only the keys that exist".to_owned()
            }
            Some(_) => "it had listed that key already".to_owned(),
            None => last_change(last),
        };
        let (process, when) = (it.process(op), it.began(op));
        it.told(format!(
            "{process} read revision {revision} at {when} and found {key} as of revision {}, but \
             {why}",
            entry.revision
        ))
    }
}

fn last_change(last: Option<&Revised>) -> String {
    match last {
        Some(last) => {
            let (change, revision) = (named(&last.change), last.revision);
            format!("{change} at revision {revision} was its last change")
        }
        None => "it had not been written by then".to_owned(),
    }
}
