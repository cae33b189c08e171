//! Gives each element of a set its verdict, once all updates and reads are summarized.

use rustc_hash::FxHashMap;
use testimony_core::Value;

use super::{
    ElementFate, FinalPresence, NONE, RANK_CHANGED_BACK, RANK_DIVERGED, RANK_LOST_OR_INVENTED,
    REAPPEARED, SetInspector,
};
use crate::promises::one_pass::census::{DIVERGED, EXCUSED, LOST};
use crate::promises::one_pass::eventual::{KeyHistory, NEVER_READ};
use crate::promises::one_pass::inspection::Inspection;

/// What the final reads say about an element that a client tried to add.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ElementVerdict {
    /// No client tried to remove it, and all final reads have it.
    Stable,
    /// A client tried to remove it, and the final reads agree on a legal result.
    LegalAfterRemove,
    Reappeared,
    Lost,
    Diverged,
    /// An update of unknown outcome explains why a read lacks it.
    Excused,
    NeverRead,
}

impl SetInspector {
    /// Returns whether the last read of a set contains the element at `index`. Reports a missing
    /// element as lost if it is known to have been in the set before.
    ///
    /// `seen_by_last_reader` maps values to calls by that read's client which show them in the set.
    pub(super) fn judge_by_last_read(
        &self,
        index: usize,
        key_history: &KeyHistory<'_>,
        seen_by_last_reader: &FxHashMap<Value, u32>,
        report: &mut Inspection<'_>,
    ) -> bool {
        let history = key_history.history;
        let element = self.elements[index];
        let Some(&last_read) = key_history.reads.last() else {
            self.count_as_unverified(index, key_history, report);
            return false;
        };
        if element.is_in_last_read(last_read) {
            return true;
        }

        // The set started with the element, so its loss needs no proof.
        if index < self.initial.len() {
            self.report_loss(index, None, last_read, key_history, report);
            return false;
        }

        // Find an add or a read that proves that the element was there. Prefer one by the last
        // reader itself, because a client's own calls are ordered even at equal timestamps.
        let value = self.value(history, index);
        let proof = match seen_by_last_reader.get(&value) {
            Some(&own_call) => own_call,
            None => element.proof(history),
        };
        if proof != NONE && history.precedes(proof, last_read) {
            self.report_loss(index, Some(proof), last_read, key_history, report);
        } else {
            // The element may have been added only after the last read, or never.
            self.count_as_unverified(index, key_history, report);
        }
        false
    }

    /// Counts an element that no read came late enough to check.
    fn count_as_unverified(
        &self,
        index: usize,
        key_history: &KeyHistory<'_>,
        report: &mut Inspection<'_>,
    ) {
        let example = || Some(self.value(key_history.history, index));
        report.census.count(NEVER_READ, &example);
    }

    /// Reports that `last_read` lacks an element that is initial, or that `proof` had shown.
    fn report_loss(
        &self,
        index: usize,
        proof: Option<u32>,
        last_read: u32,
        key_history: &KeyHistory<'_>,
        report: &mut Inspection<'_>,
    ) {
        let value = || self.value(key_history.history, index);
        let add = Some(self.elements[index].first_add);
        let counterexample = || self.lost(key_history, &value(), add, proof, last_read, "last");
        report.accuse(RANK_LOST_OR_INVENTED, &counterexample);
        report.census.count(LOST, &|| Some(value()));
    }

    /// Checks the reads at the end of the test against the adds and removes of the element at
    /// `index`. Returns whether it was added for good, and all those reads have it.
    pub(super) fn judge_by_final_reads(
        &self,
        index: usize,
        key_history: &KeyHistory<'_>,
        report: &mut Inspection<'_>,
    ) -> bool {
        // An element that clients only tried to remove cannot have been lost.
        let element = self.elements[index];
        if element.adds == 0 {
            return false;
        }

        let verdict = match self.final_presence(index, key_history) {
            FinalPresence::InAll => element.verdict_if_present(),
            FinalPresence::InSome => element.verdict_if_reads_disagree(key_history),
            FinalPresence::InNone => element.verdict_if_absent(),
            FinalPresence::Unread => ElementVerdict::NeverRead,
        };
        self.report_verdict(index, verdict, key_history, report);
        verdict == ElementVerdict::Stable
    }

    /// Counts the element at `index` under its verdict. A violation also gets a counterexample,
    /// whose rank decides which of several is shown to the user.
    fn report_verdict(
        &self,
        index: usize,
        verdict: ElementVerdict,
        key_history: &KeyHistory<'_>,
        report: &mut Inspection<'_>,
    ) {
        let category = match verdict {
            ElementVerdict::Stable | ElementVerdict::LegalAfterRemove => return,
            ElementVerdict::Excused => EXCUSED,
            ElementVerdict::NeverRead => NEVER_READ,
            ElementVerdict::Reappeared => {
                report.accuse(RANK_CHANGED_BACK, &|| self.reappeared(index, key_history));
                REAPPEARED
            }
            ElementVerdict::Lost => {
                let counterexample = || self.missing_from_final_read(index, key_history);
                report.accuse(RANK_LOST_OR_INVENTED, &counterexample);
                LOST
            }
            ElementVerdict::Diverged => {
                report.accuse(RANK_DIVERGED, &|| self.diverged(index, key_history));
                DIVERGED
            }
        };
        let example = || Some(self.value(key_history.history, index));
        report.census.count(category, &example);
    }
}

impl ElementFate {
    /// Whether the element is in `last_read`, which must be the last read of its set.
    fn is_in_last_read(&self, last_read: u32) -> bool {
        self.last_read_without != last_read
    }

    /// Whether an add was acknowledged, and no remove can have undone it.
    fn must_be_present(&self) -> bool {
        self.is_acknowledged && !self.may_be_removed()
    }

    /// Whether a remove has undone the element's only add.
    fn must_be_absent(&self) -> bool {
        self.adds == 1 && self.removal != NONE
    }

    /// The verdict if all final reads have the element.
    fn verdict_if_present(&self) -> ElementVerdict {
        if self.must_be_absent() {
            ElementVerdict::Reappeared
        } else if self.may_be_removed() {
            ElementVerdict::LegalAfterRemove
        } else {
            ElementVerdict::Stable
        }
    }

    /// The verdict if some final reads have the element, and others lack it.
    fn verdict_if_reads_disagree(&self, key_history: &KeyHistory<'_>) -> ElementVerdict {
        if self.must_be_absent() {
            ElementVerdict::Reappeared
        } else if self.must_be_present() {
            ElementVerdict::Lost
        } else if self.may_change_during_final_reads(key_history) {
            ElementVerdict::Excused
        } else {
            ElementVerdict::Diverged
        }
    }

    /// The verdict if all final reads lack the element.
    fn verdict_if_absent(&self) -> ElementVerdict {
        let is_known_added = self.is_acknowledged || self.first_seen_by != NONE;
        if self.must_be_present() {
            ElementVerdict::Lost
        } else if self.has_completed_remove {
            ElementVerdict::LegalAfterRemove
        } else if is_known_added {
            ElementVerdict::Excused
        } else {
            ElementVerdict::NeverRead
        }
    }
}
