//! Replays the changes of the store, and holds each read and each removal against its state.
//!
//! The replay visits the known changes and the answers in the order of their revisions. Where an
//! answer disagrees with the state, only a change that no operation shows can explain it. The
//! replay assumes that change if an update without a known revision is left to make it, and if
//! there is a revision for it (see [`super::unseen`]). Otherwise it accuses the answer.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

use rustc_hash::{FxHashMap, FxHashSet};
use testimony_core::Value;
use testimony_core::compact::Action;

use super::changes::{OpenUpdate, Revised};
use super::evidence::{AccusedKey, deed, excerpt};
use super::progress::RevisionBounds;
use super::shapes::{KeyRange, Notice, answer_of, is_reader, listed, named, read_revision};
use super::unseen::{ChangeKind, KeptChanges, UnseenChanges};
use super::{MISREAD, MISREMOVED, WatchRule};
use crate::promises::one_pass::census::EXCUSED;
use crate::promises::one_pass::inspection::{Inspection, key, operations, row};
use crate::promises::one_pass::order::NumberedOp;
use crate::sorting::Sorting;
use crate::spec::partition::narrow;
use crate::spec::verdict::{Counterexample, Reason};

/// The state of a key at the current revision of the replay.
#[derive(Clone, Copy, Default)]
struct KeyState {
    /// The index of the key's last change.
    last: Option<u32>,
    /// The last read that has shown the key in this state.
    confirmed: Option<u32>,
    /// How many updates without a known revision are used up to write the key, and to remove it.
    used: [u32; 2],
}

/// A change that an answer needs, and that no operation shows.
#[derive(Clone, Copy)]
struct NeededChange {
    kind: ChangeKind,
    /// The state of the key that the change has to follow.
    after: KeyState,
    /// The last revision at which the change can be made.
    deadline: i64,
    /// The operation whose answer needs the change.
    op: u32,
    /// For a remove that found no key: the operations that bound the revision at which it took
    /// effect.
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
    /// The changes that no operation shows, but that the replay assumed in order to explain
    /// answers.
    assumed: FxHashMap<ChangeKind, Vec<NeededChange>>,
}

/// Replays the known changes in the order of their revisions. Accuses the reads that show another
/// state, the removals of absent keys, and the removes that found nothing although their key
/// existed. An unseen change, which no answer shows but an update of unknown revision may have
/// made, can excuse each of these.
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

    // Sort the answers by the revision of the state that they show.
    let empty_removes = replay.removes_of_absent_keys(inspection)?;
    let reads = operations(history)
        .filter(|(_, row)| row.action == Action::Read && is_reader(row))
        .filter_map(|(op, _)| Some(NumberedOp::new(read_revision(history, op)?, op)));
    let of_removes = empty_removes
        .values()
        .map(|need| NumberedOp::new(need.deadline, need.op));
    let mut answers: Vec<_> = reads.chain(of_removes).collect();
    answers.sort_unstable();

    // Before each answer, bring the state up to its revision.
    let mut changes = (0..).zip(replay.changes).peekable();
    for NumberedOp {
        number: revision,
        op,
    } in answers
    {
        while let Some((place, change)) = changes.next_if(|(_, next)| next.revision <= revision) {
            inspection.check_stop()?;
            replay.apply(place, change, inspection);
        }
        inspection.check_stop()?;

        match empty_removes.get(&op) {
            None => replay.check_read(revision, op, inspection),
            // The remove found nothing, so an unseen removal must have come before it.
            Some(&need) if replay.present.contains(&need.kind.key) => {
                let after = replay.states[need.kind.key as usize];
                replay.assume(NeededChange { after, ..need }, inspection);
            }
            Some(_) => {}
        }
    }

    // The changes after the last answer may still remove absent keys.
    for (place, change) in changes {
        inspection.check_stop()?;
        replay.apply(place, change, inspection);
    }
    inspection.check_stop()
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
        let known = read.or(self.change(state).map(|change| change.revision));
        known.map_or(0, |revision| revision.saturating_add(1))
    }

    /// The change of this `kind` that `op` needs between the key's present state and `deadline`.
    fn need(&self, kind: ChangeKind, deadline: i64, op: u32) -> NeededChange {
        let mut after = self.states[kind.key as usize];
        // Reads do not visit the keys that are absent, so the last one that lacked it is looked up.
        if !kind.removes && !self.unseen.makers(kind).is_empty() {
            let since = Some(self.free_from(after));
            let is_later =
                |&&(read, _): &&(u32, _)| read_revision(self.unseen.history, read) >= since;
            let mut later = self.reads.iter().rev().take_while(is_later);
            let read = later.find(|(_, keys)| keys.contains(&kind.key));
            after.confirmed = read.map(|&(op, _)| op).or(after.confirmed);
        }
        NeededChange {
            kind,
            after,
            deadline,
            op,
            bounds: RevisionBounds::default(),
        }
    }

    /// Applies the known change `revised`, which has the index `place`, to the state of its key. It
    /// first checks that the change can follow from that state, and from what the replay has
    /// assumed so far.
    fn apply(&mut self, place: u32, revised: &Revised, inspection: &mut Inspection<'_>) {
        let history = inspection.history;
        let key = self.unseen.keys.of_change[place as usize];
        let kind = ChangeKind {
            key,
            removes: revised.is_removal(),
        };
        let is_acknowledged = revised.is_acknowledged(history);

        if kind.removes && !self.present.contains(&key) && !self.may_write_null(revised) {
            // The removal of an absent key needs an unseen write before it.
            let need = self.need(
                ChangeKind::write(key),
                revised.revision - 1,
                revised.shown_by,
            );
            self.assume(need, inspection);
        }

        // A change that was not acknowledged uses up a maker: an update of unknown revision. If
        // none is left because the replay spent one to excuse an earlier answer, accuse that
        // answer.
        let makers_used = self.states[key as usize].used[usize::from(kind.removes)];
        if !is_acknowledged
            && let Some(&need) = self.assumed.get(&kind).and_then(|needs| needs.last())
            && self
                .unseen
                .makers(kind)
                .get(makers_used as usize)
                .is_none_or(|maker| maker.earliest > revised.revision)
        {
            self.accuse(need, inspection);
        }

        let state = &mut self.states[key as usize];
        state.last = Some(place);
        state.confirmed = None;
        state.used[usize::from(kind.removes)] += u32::from(!is_acknowledged);
        if kind.removes {
            self.present.remove(&key);
        } else {
            self.present.insert(key);
        }
    }

    /// Whether a removal may be a write of null, which looks the same and needs no key to exist.
    fn may_write_null(&self, revised: &Revised) -> bool {
        let history = self.unseen.history;
        let is_write = |op: u32| row(history, op).action == Action::Write;
        if revised.is_acknowledged(history) {
            return is_write(revised.shown_by);
        }
        let makers = self.unseen.store.makers(&revised.change);
        makers.iter().any(|maker| is_write(maker.op))
    }

    /// Assumes that the next open update made a needed change, and returns true. If it cannot have,
    /// accuses the answer that needs the change. The update that was invoked first fits the most
    /// revisions, so the earliest change takes it.
    fn assume(&mut self, need: NeededChange, inspection: &mut Inspection<'_>) -> bool {
        let history = inspection.history;
        let ChangeKind { key, removes } = need.kind;
        let used = &self.states[key as usize].used[usize::from(removes)];
        let makers = self.unseen.makers(need.kind);
        let is_possible = makers.get(*used as usize).is_some_and(|maker| {
            let from = maker.earliest.max(self.free_from(need.after));
            makers
                .iter()
                .any(|maker| !history.precedes(need.op, maker.op))
                && self.unseen.has_room(key, from..=need.deadline, None)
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

    /// Checks the read `op` against the replayed state at its `revision`. It has to list the last
    /// change of each key of its range that exists, and nothing else. Only its first mistake is
    /// accused.
    fn check_read(&mut self, revision: i64, op: u32, inspection: &mut Inspection<'_>) {
        let history = inspection.history;
        let keys = self.unseen.keys;
        let answer = answer_of(history, op);

        // Each entry must be the last change of its key, be no removal, and be listed once.
        let mut listed_keys = FxHashSet::default();
        for notice in listed(&answer) {
            let Some((name, value)) = notice.event else {
                continue;
            };
            let key = keys.number(name);
            let state = key.map(|key| self.states[key as usize]).unwrap_or_default();
            let last = self.change(state);
            let is_last = last.is_some_and(|last| last.revision == notice.revision);
            let is_current = is_last && *value != Value::Null;
            let Some(key) = key.filter(|key| is_current && !listed_keys.contains(key)) else {
                inspection.census.count(MISREAD, &|| Some(Value::str(name)));
                inspection.accuse(WatchRule::Read as u8, &|| {
                    self.wrong_entry(revision, op, name, notice, last)
                });
                return;
            };
            listed_keys.insert(key);
            self.states[key as usize].confirmed = Some(op);

            // If the key was assumed to be removed, this read refutes that.
            let removals = self.assumed.get(&ChangeKind::removal(key));
            if let Some(&need) = removals.and_then(|needs| needs.last())
                && self.present.insert(key)
            {
                let after = self.states[key as usize];
                self.accuse(NeededChange { after, ..need }, inspection);
                return;
            }
        }

        let range = keys.within(&KeyRange::of(history, op).expect("the shapes were checked"));
        let mut next_key = range.start;
        self.reads.push((op, range.clone()));

        // Each key that exists and is not listed needs an unseen removal.
        while let Some(&key) = self
            .present
            .range(next_key..range.end)
            .find(|key| !listed_keys.contains(key))
        {
            let need = self.need(ChangeKind::removal(key), revision, op);
            if !self.assume(need, inspection) {
                break;
            }
            next_key = key + 1;
        }
    }

    /// Checks the removes that reported their key as absent although the known changes say that it
    /// existed. If the key changed during the call, the remove is judged here. For the others it
    /// returns the unobserved removal that each needs.
    fn removes_of_absent_keys(
        &self,
        inspection: &mut Inspection<'_>,
    ) -> Result<FxHashMap<u32, NeededChange>, Reason> {
        let history = inspection.history;
        let keys = self.unseen.keys;
        let placed = &self.unseen.store.placed;
        let removes = self
            .unseen
            .progress
            .bound_removes_of_absent_keys(history, placed);
        let mut needs = FxHashMap::default();
        if removes.is_empty() {
            return Ok(needs);
        }

        // The indices of the changes, by key and then by revision.
        let mut by_key: Vec<u32> = (0..narrow(self.changes.len())).collect();
        by_key.order_by(|&at: &u32| keys.of_change[at as usize]);

        for (op, bounds) in removes {
            inspection.check_stop()?;
            let Some(Value::Str(name)) = key(history, op) else {
                continue;
            };
            let Some(key) = keys.number(&name) else {
                continue;
            };

            // Find the key's last change before the call. Its changes during the call are
            // `by_key[from..until]`, and its first one comes after the revision -1.
            let index_after = |revision: i64| {
                by_key.partition_point(|&at| {
                    let at = at as usize;
                    (keys.of_change[at], self.changes[at].revision) <= (key, revision)
                })
            };
            let [from, until] = bounds.revisions().map(index_after);
            let last = by_key[index_after(-1)..from].last().copied();
            let state_at_call = KeyState {
                last,
                ..KeyState::default()
            };

            // The answer is right if the key was absent before the call, or removed during it.
            if self.change(state_at_call).is_none_or(Revised::is_removal) {
                continue;
            }
            let any_invoked_in_time =
                |makers: &[OpenUpdate]| makers.iter().any(|maker| !history.precedes(op, maker.op));
            let is_removed_meanwhile = by_key[from..until.max(from)]
                .iter()
                .map(|&at| &self.changes[at as usize])
                .filter(|change| change.is_removal())
                .any(|change| {
                    change.is_acknowledged(history)
                        || any_invoked_in_time(self.unseen.store.makers(&change.change))
                });
            if is_removed_meanwhile {
                continue;
            }

            // Only a removal that no operation shows can explain the answer.
            let kind = ChangeKind::removal(key);
            let [_, deadline] = bounds.revisions();
            let need = NeededChange {
                kind,
                after: state_at_call,
                deadline,
                op,
                bounds,
            };
            let is_unchanged_meanwhile = from >= until;
            if is_unchanged_meanwhile {
                needs.insert(op, need);
            } else if any_invoked_in_time(self.unseen.makers(kind))
                && self
                    .unseen
                    .has_room(key, self.free_from(state_at_call)..=deadline, None)
            {
                inspection.census.count(EXCUSED, &|| None);
            } else {
                self.accuse(need, inspection);
            }
        }
        Ok(needs)
    }

    fn accuse(&self, need: NeededChange, inspection: &mut Inspection<'_>) {
        let is_read = need.kind.removes && row(inspection.history, need.op).action == Action::Read;
        let (name, rule) = if is_read {
            (MISREAD, WatchRule::Read)
        } else {
            (MISREMOVED, WatchRule::Removal)
        };
        let key = &self.unseen.keys.names[need.kind.key as usize];
        inspection.census.count(name, &|| Some(Value::str(key)));
        if inspection.accuse(rule as u8, &|| self.unexplained(need, key)) {
            inspection.census.may_have_started_filled = need.after.last.is_none();
        }
    }

    /// Adds to the counterexample the operations that require an unobserved change, and those that
    /// rule it out. Returns whether a revision is still free for that change.
    fn keep_evidence(&self, need: NeededChange, kept: &mut KeptChanges) -> bool {
        let last = self.change(need.after).map(Revised::sighting);
        let RevisionBounds { past, next } = need.bounds;
        for sighting in [last, past, next].into_iter().flatten() {
            kept.keep(sighting);
        }
        if let Some(&revision) = next.and_then(|next| self.unseen.store.placed.get(&next.op)) {
            let from = self
                .changes
                .partition_point(|change| change.revision < revision);
            let made = self.changes[from..]
                .iter()
                .take_while(|change| change.revision == revision);
            made.for_each(|change| kept.keep(change.sighting()));
        }
        kept.operations
            .extend(need.after.confirmed.iter().chain([&need.op]));
        if !need.kind.removes {
            kept.revisions.push(need.deadline + 1);
        }
        let revisions = self.free_from(need.after)..=need.deadline;
        !self.unseen.makers(need.kind).is_empty()
            && self.unseen.has_room(need.kind.key, revisions, Some(kept))
    }

    /// The counterexample for an answer that needs a change of `key` which no update can have made.
    /// Either a read or a remove missed a key that existed, and needs a removal; or a key was
    /// removed while it was absent, and needs a write.
    fn unexplained(&self, need: NeededChange, key: &Arc<str>) -> Counterexample {
        let history = self.unseen.history;
        let revision = need.deadline;
        let op = need.op;

        // If a revision was free for the change, the evidence must show that no update was left to
        // make it.
        let mut kept = KeptChanges::default();
        let has_free_revision = self.keep_evidence(need, &mut kept);
        if has_free_revision {
            self.unseen.keep_makers(need.kind, &mut kept);
            for &other in self.assumed.get(&need.kind).into_iter().flatten() {
                self.keep_evidence(other, &mut kept);
            }
        }
        let last = self.change(need.after);
        let is_own_witness = last.is_some_and(|change| change.shown_by == op);
        let accused = AccusedKey {
            key,
            is_own_witness,
        };
        let excerpt = excerpt(history, &kept.operations, &kept.revisions, Some(accused));

        let process = excerpt.process(op);
        let when = excerpt.began(op);
        let claim = if !need.kind.removes {
            // Only the removal of an absent key needs an unseen write.
            let did = deed(history, &excerpt, op);
            let when = excerpt.returned(op);
            format!(
                "{did} revision {} with the removal of {key} {when}",
                revision + 1
            )
        } else if row(history, op).action == Action::Read {
            format!("{process} read revision {revision} at {when} and found no {key}")
        } else {
            format!("{process} found no {key} to remove at {when}")
        };

        let why = match (need.bounds.past, last) {
            // Only a remove that found no key has bounds.
            (Some(_), Some(last)) => format!(
                "{} at revision {} was its last change before that call",
                named(&last.change),
                last.revision
            ),
            (_, Some(last)) if !need.kind.removes && !last.is_removal() => {
                "an earlier answer had found it absent".to_owned()
            }
            _ => last_change(last),
        };

        let update = if need.kind.removes {
            "removal"
        } else {
            "write"
        };
        let others = match self.unseen.makers(need.kind) {
            [] => String::new(),
            _ => format!(", and no {update} of unknown outcome can have come in between"),
        };
        excerpt.into_counterexample(format!("{claim}, but {why}{others}"))
    }

    /// The counterexample for the read `op` at `revision`, whose `entry` for `key` is not the key's
    /// `last` change, or is a removal, or is listed twice.
    fn wrong_entry(
        &self,
        revision: i64,
        op: u32,
        key: &Arc<str>,
        entry: Notice<'_>,
        last: Option<&Revised>,
    ) -> Counterexample {
        // Show the read together with the key's last change.
        let (revisions, mut shown): (Vec<i64>, Vec<u32>) = last
            .iter()
            .map(|change| (change.revision, change.shown_by))
            .unzip();
        let is_own_witness = shown.contains(&op);
        shown.push(op);
        let accused = AccusedKey {
            key,
            is_own_witness,
        };
        let excerpt = excerpt(self.unseen.history, &shown, &revisions, Some(accused));

        let why = match last.filter(|last| last.revision == entry.revision) {
            Some(last) if last.is_removal() => {
                "that revision removed it, and a read lists only the keys that exist".to_owned()
            }
            Some(_) => "it had listed that key already".to_owned(),
            None => last_change(last),
        };

        let process = excerpt.process(op);
        let when = excerpt.began(op);
        excerpt.into_counterexample(format!(
            "{process} read revision {revision} at {when} and found {key} as of revision {}, but \
             {why}",
            entry.revision
        ))
    }
}

fn last_change(last: Option<&Revised>) -> String {
    match last {
        Some(last) => {
            let change = named(&last.change);
            let revision = last.revision;
            format!("{change} at revision {revision} was its last change")
        }
        None => "it had not been written by then".to_owned(),
    }
}
