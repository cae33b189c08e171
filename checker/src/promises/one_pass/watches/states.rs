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

use super::changes::{ChangeRecord, OpenUpdate};
use super::evidence::{AccusedKey, excerpt, subject_and_verb};
use super::progress::RevisionBounds;
use super::shapes::{
    KeyRange, Notice, answer_of, describe_change, is_answered_watch_or_read, notices_in,
    read_revision,
};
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
    confirmed_by: Option<u32>,
    /// How many updates without a known revision are used up to write the key.
    writes_used: u32,
    /// How many updates without a known revision are used up to remove the key.
    removals_used: u32,
}

impl KeyState {
    /// How many updates without a known revision are used up for changes of this kind.
    fn candidates_used(self, kind: ChangeKind) -> usize {
        if kind.removes {
            self.removals_used as usize
        } else {
            self.writes_used as usize
        }
    }

    fn use_candidate(&mut self, kind: ChangeKind) {
        if kind.removes {
            self.removals_used += 1;
        } else {
            self.writes_used += 1;
        }
    }
}

/// A change that an answer needs, and that no operation shows.
#[derive(Clone, Copy)]
struct NeededChange {
    kind: ChangeKind,
    /// The state of the key that the change has to follow.
    state_before: KeyState,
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
    changes: &'a [ChangeRecord],
    states: Vec<KeyState>,
    /// The keys that exist.
    existing_keys: BTreeSet<u32>,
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
        existing_keys: BTreeSet::new(),
        reads: Vec::new(),
        assumed: FxHashMap::default(),
    };

    // Sort the answers by the revision of the state that they show.
    let removes_that_found_nothing = replay.removes_of_absent_keys(inspection)?;
    let reads = operations(history)
        .filter(|(_, row)| row.action == Action::Read && is_answered_watch_or_read(row))
        .filter_map(|(op, _)| Some(NumberedOp::new(read_revision(history, op)?, op)));
    let remove_deadlines = removes_that_found_nothing
        .values()
        .map(|need| NumberedOp::new(need.deadline, need.op));
    let mut answers: Vec<_> = reads.chain(remove_deadlines).collect();
    answers.sort_unstable();

    // Before each answer, bring the state up to its revision.
    let mut changes = (0..).zip(replay.changes).peekable();
    for NumberedOp {
        number: revision,
        op,
    } in answers
    {
        while let Some((index, change)) = changes.next_if(|(_, next)| next.revision <= revision) {
            inspection.check_stop()?;
            replay.apply(index, change, inspection);
        }
        inspection.check_stop()?;

        match removes_that_found_nothing.get(&op) {
            None => replay.check_read(revision, op, inspection),
            // The remove found nothing, so an unseen removal must have come before it.
            Some(&need) if replay.existing_keys.contains(&need.kind.key) => {
                let state_before = replay.states[need.kind.key as usize];
                replay.assume_or_accuse(
                    NeededChange {
                        state_before,
                        ..need
                    },
                    inspection,
                );
            }
            Some(_) => {}
        }
    }

    // The changes after the last answer may still remove absent keys.
    for (index, change) in changes {
        inspection.check_stop()?;
        replay.apply(index, change, inspection);
    }
    inspection.check_stop()
}

impl StoreReplay<'_> {
    fn change(&self, state: KeyState) -> Option<&ChangeRecord> {
        state.last.map(|at| &self.changes[at as usize])
    }

    /// The first revision at which a key can have left a state.
    fn earliest_next_revision(&self, state: KeyState) -> i64 {
        let read = state
            .confirmed_by
            .and_then(|op| read_revision(self.unseen.history, op));
        let known = read.or(self.change(state).map(|change| change.revision));
        known.map_or(0, |revision| revision.saturating_add(1))
    }

    /// The change of this `kind` that `op` needs between the key's present state and `deadline`.
    fn needed_change(&self, kind: ChangeKind, deadline: i64, op: u32) -> NeededChange {
        let mut state_before = self.states[kind.key as usize];
        // Reads do not visit the keys that are absent, so the last one that lacked it is looked up.
        if !kind.removes && !self.unseen.candidate_updates(kind).is_empty() {
            let since = Some(self.earliest_next_revision(state_before));
            let is_later =
                |&&(read, _): &&(u32, _)| read_revision(self.unseen.history, read) >= since;
            let mut later = self.reads.iter().rev().take_while(is_later);
            let read = later.find(|(_, keys)| keys.contains(&kind.key));
            state_before.confirmed_by = read.map(|&(op, _)| op).or(state_before.confirmed_by);
        }
        NeededChange {
            kind,
            state_before,
            deadline,
            op,
            bounds: RevisionBounds::default(),
        }
    }

    /// Applies the known change at `index` to the state of its key. It
    /// first checks that the change can follow from that state, and from what the replay has
    /// assumed so far.
    fn apply(&mut self, index: u32, record: &ChangeRecord, inspection: &mut Inspection<'_>) {
        let history = inspection.history;
        let key = self.unseen.keys.of_change[index as usize];
        let kind = ChangeKind {
            key,
            removes: record.is_removal(),
        };
        let is_acknowledged = record.is_acknowledged(history);

        if kind.removes && !self.existing_keys.contains(&key) && !self.may_write_null(record) {
            // The removal of an absent key needs an unseen write before it.
            let need =
                self.needed_change(ChangeKind::write(key), record.revision - 1, record.shown_by);
            self.assume_or_accuse(need, inspection);
        }

        // A change that was not acknowledged uses up a candidate: an update of unknown revision. If
        // none is left because the replay spent one to excuse an earlier answer, accuse that
        // answer.
        if !is_acknowledged {
            if let Some(need) = self.last_assumed(kind)
                && !self.has_candidate_for(kind, record.revision)
            {
                self.accuse(need, inspection);
            }
            self.states[key as usize].use_candidate(kind);
        }

        let state = &mut self.states[key as usize];
        state.last = Some(index);
        state.confirmed_by = None;
        if kind.removes {
            self.existing_keys.remove(&key);
        } else {
            self.existing_keys.insert(key);
        }
    }

    /// Returns the latest change of this kind that the replay assumed in order to explain an
    /// answer.
    fn last_assumed(&self, kind: ChangeKind) -> Option<NeededChange> {
        self.assumed.get(&kind)?.last().copied()
    }

    /// Whether an unused update of unknown revision can have made this kind of change at
    /// `revision`.
    fn has_candidate_for(&self, kind: ChangeKind, revision: i64) -> bool {
        let used = self.states[kind.key as usize].candidates_used(kind);
        let next = self.unseen.candidate_updates(kind).get(used);
        next.is_some_and(|candidate| candidate.earliest <= revision)
    }

    /// Whether a removal may be a write of null, which looks the same and needs no key to exist.
    fn may_write_null(&self, record: &ChangeRecord) -> bool {
        let history = self.unseen.history;
        let is_write = |op: u32| row(history, op).action == Action::Write;
        if record.is_acknowledged(history) {
            return is_write(record.shown_by);
        }
        let candidates = self.unseen.store.candidate_updates(&record.change);
        candidates.iter().any(|candidate| is_write(candidate.op))
    }

    /// Assumes that the next open update made a needed change, and returns true. If it cannot have,
    /// accuses the answer that needs the change. The update that was invoked first fits the most
    /// revisions, so the earliest change takes it.
    fn assume_or_accuse(&mut self, need: NeededChange, inspection: &mut Inspection<'_>) -> bool {
        let history = inspection.history;
        let key = need.kind.key;
        let used = self.states[key as usize].candidates_used(need.kind);
        let candidates = self.unseen.candidate_updates(need.kind);
        let is_possible = candidates.get(used).is_some_and(|candidate| {
            let from = candidate
                .earliest
                .max(self.earliest_next_revision(need.state_before));
            candidates
                .iter()
                .any(|candidate| !history.precedes(need.op, candidate.op))
                && self
                    .unseen
                    .has_free_revision(key, from..=need.deadline, None)
        });
        if !is_possible {
            self.accuse(need, inspection);
            return false;
        }
        inspection.census.count(EXCUSED, &|| None);
        self.states[key as usize].use_candidate(need.kind);
        self.assumed.entry(need.kind).or_default().push(need);
        self.existing_keys.remove(&key);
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
        for notice in notices_in(&answer) {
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
            self.states[key as usize].confirmed_by = Some(op);

            // If the key was assumed to be removed, this read refutes that.
            if let Some(need) = self.last_assumed(ChangeKind::removal(key))
                && !self.existing_keys.contains(&key)
            {
                self.existing_keys.insert(key);
                let state_before = self.states[key as usize];
                self.accuse(
                    NeededChange {
                        state_before,
                        ..need
                    },
                    inspection,
                );
                return;
            }
        }

        self.check_unlisted_keys(revision, op, &listed_keys, inspection);
    }

    /// Checks the keys in the range of the read `op` that its answer does not list.
    fn check_unlisted_keys(
        &mut self,
        revision: i64,
        op: u32,
        listed_keys: &FxHashSet<u32>,
        inspection: &mut Inspection<'_>,
    ) {
        let history = inspection.history;
        let keys = self.unseen.keys;
        let range = keys.within(&KeyRange::of(history, op).expect("the shapes were checked"));
        let mut next_key = range.start;
        self.reads.push((op, range.clone()));

        // Each key that exists and is not listed needs an unseen removal.
        while let Some(&key) = self
            .existing_keys
            .range(next_key..range.end)
            .find(|key| !listed_keys.contains(key))
        {
            let need = self.needed_change(ChangeKind::removal(key), revision, op);
            let is_excused = self.assume_or_accuse(need, inspection);
            if !is_excused {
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
        let inferred_revisions = &self.unseen.store.inferred_revisions;
        let removes = self
            .unseen
            .progress
            .bound_removes_of_absent_keys(history, inferred_revisions);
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

            // Find the key's changes during the call, and its last one before.
            let [revision_at_call, deadline] = bounds.revisions();
            let start = self.first_change_above(&by_key, key, revision_at_call);
            let end = self.first_change_above(&by_key, key, deadline).max(start);
            let during_call = &by_key[start..end];
            let last = by_key[..start]
                .last()
                .copied()
                .filter(|&at| keys.of_change[at as usize] == key);
            let state_at_call = KeyState {
                last,
                ..KeyState::default()
            };

            // The answer is right if the key was absent before the call, or removed during it.
            let was_absent = self
                .change(state_at_call)
                .is_none_or(ChangeRecord::is_removal);
            if was_absent || self.has_removal_in_time_for(op, during_call) {
                continue;
            }

            // Only a removal that no operation shows can explain the answer.
            let kind = ChangeKind::removal(key);
            let need = NeededChange {
                kind,
                state_before: state_at_call,
                deadline,
                op,
                bounds,
            };
            if during_call.is_empty() {
                needs.insert(op, need);
            } else if self.any_invoked_in_time_for(op, self.unseen.candidate_updates(kind))
                && self.unseen.has_free_revision(
                    key,
                    self.earliest_next_revision(state_at_call)..=deadline,
                    None,
                )
            {
                inspection.census.count(EXCUSED, &|| None);
            } else {
                self.accuse(need, inspection);
            }
        }
        Ok(needs)
    }

    /// Returns where the changes of `key` above `revision` begin in `by_key`, which has the indices
    /// of all changes, by key and then by revision.
    fn first_change_above(&self, by_key: &[u32], key: u32, revision: i64) -> usize {
        by_key.partition_point(|&at| {
            let at = at as usize;
            (self.unseen.keys.of_change[at], self.changes[at].revision) <= (key, revision)
        })
    }

    /// Whether one of the changes at `indices` is a removal that can have come before `op`.
    fn has_removal_in_time_for(&self, op: u32, indices: &[u32]) -> bool {
        indices
            .iter()
            .map(|&at| &self.changes[at as usize])
            .filter(|change| change.is_removal())
            .any(|removal| {
                removal.is_acknowledged(self.unseen.history)
                    || self.any_invoked_in_time_for(
                        op,
                        self.unseen.store.candidate_updates(&removal.change),
                    )
            })
    }

    fn any_invoked_in_time_for(&self, op: u32, updates: &[OpenUpdate]) -> bool {
        let history = self.unseen.history;
        updates
            .iter()
            .any(|update| !history.precedes(op, update.op))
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
            inspection.census.may_have_started_filled = need.state_before.last.is_none();
        }
    }

    /// Adds to the counterexample the operations that require an unobserved change, and those that
    /// rule it out. Returns whether a revision is still free for that change.
    fn keep_evidence(&self, need: NeededChange, kept: &mut KeptChanges) -> bool {
        let last = self.change(need.state_before).map(ChangeRecord::sighting);
        let RevisionBounds { past, next } = need.bounds;
        for sighting in [last, past, next].into_iter().flatten() {
            kept.keep(sighting);
        }
        if let Some(&revision) =
            next.and_then(|next| self.unseen.store.inferred_revisions.get(&next.op))
        {
            let from = self
                .changes
                .partition_point(|change| change.revision < revision);
            let made = self.changes[from..]
                .iter()
                .take_while(|change| change.revision == revision);
            made.for_each(|change| kept.keep(change.sighting()));
        }
        kept.operations
            .extend(need.state_before.confirmed_by.iter().chain([&need.op]));
        if !need.kind.removes {
            kept.revisions.push(need.deadline + 1);
        }
        let revisions = self.earliest_next_revision(need.state_before)..=need.deadline;
        !self.unseen.candidate_updates(need.kind).is_empty()
            && self
                .unseen
                .has_free_revision(need.kind.key, revisions, Some(kept))
    }

    /// The counterexample for an answer that needs a change of `key` which no update can have made.
    /// Either a read or a remove missed a key that existed, and needs a removal; or a key was
    /// removed while it was absent, and needs a write.
    fn unexplained(&self, need: NeededChange, key: &Arc<str>) -> Counterexample {
        let history = self.unseen.history;
        let revision = need.deadline;
        let op = need.op;

        let evidence = self.evidence_against(need);
        let last = self.change(need.state_before);
        let is_own_witness = last.is_some_and(|change| change.shown_by == op);
        let accused = AccusedKey {
            key,
            is_own_witness,
        };
        let excerpt = excerpt(
            history,
            &evidence.operations,
            &evidence.revisions,
            Some(accused),
        );

        let process = excerpt.process(op);
        let when = excerpt.call_time_text(op);
        let claim = if !need.kind.removes {
            // Only the removal of an absent key needs an unseen write.
            let did = subject_and_verb(history, &excerpt, op);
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

        let why = self.why_impossible(need);
        excerpt.into_counterexample(format!("{claim}, but {why}"))
    }

    /// Collects the operations and revisions that show that a needed change cannot have been made.
    fn evidence_against(&self, need: NeededChange) -> KeptChanges {
        // If a revision was free for the change, the evidence must show that no update was left to
        // make it.
        let mut evidence = KeptChanges::default();
        let is_revision_free = self.keep_evidence(need, &mut evidence);
        if is_revision_free {
            self.unseen.keep_candidates(need.kind, &mut evidence);
            for &other in self.assumed.get(&need.kind).into_iter().flatten() {
                self.keep_evidence(other, &mut evidence);
            }
        }
        evidence
    }

    /// Says in words why a needed change cannot have been made.
    fn why_impossible(&self, need: NeededChange) -> String {
        let last = self.change(need.state_before);
        let why = match (need.bounds.past, last) {
            // Only a remove that found no key has bounds.
            (Some(_), Some(last)) => format!(
                "{} at revision {} was its last change before that call",
                describe_change(&last.change),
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
        let others = match self.unseen.candidate_updates(need.kind) {
            [] => String::new(),
            _ => format!(", and no {update} of unknown outcome can have come in between"),
        };
        why + &others
    }

    /// The counterexample for the read `op` at `revision`, whose `entry` for `key` is not the key's
    /// `last` change, or is a removal, or is listed twice.
    fn wrong_entry(
        &self,
        revision: i64,
        op: u32,
        key: &Arc<str>,
        entry: Notice<'_>,
        last: Option<&ChangeRecord>,
    ) -> Counterexample {
        // Show the read together with the key's last change.
        let mut revisions = Vec::new();
        let mut shown = Vec::new();
        if let Some(last) = last {
            revisions.push(last.revision);
            shown.push(last.shown_by);
        }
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
        let when = excerpt.call_time_text(op);
        excerpt.into_counterexample(format!(
            "{process} read revision {revision} at {when} and found {key} as of revision {}, but \
             {why}",
            entry.revision
        ))
    }
}

fn last_change(last: Option<&ChangeRecord>) -> String {
    match last {
        Some(last) => {
            let change = describe_change(&last.change);
            let revision = last.revision;
            format!("{change} at revision {revision} was its last change")
        }
        None => "it had not been written by then".to_owned(),
    }
}
