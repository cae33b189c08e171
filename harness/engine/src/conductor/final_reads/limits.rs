//! When the final reads begin and end. They wait for a cluster that is only slow, because a read
//! that comes too soon or is given up could accuse it.

use super::FinalReads;
use crate::conductor::signal::Command;
use crate::conductor::{Conductor, WAKE_MIN};
use crate::finding::{Finding, FindingKind, Symptom, Waiting, listed};
use crate::plan::CALL_GRACE;
use crate::proof::Excuse;
use crate::units::nanos::Nanos;

/// The final reads end after this many times their limit, even if they still make progress: a
/// queue that delivers its elements again and again is never empty.
const FINAL_READ_LIMITS: u32 = 10;

#[derive(Clone, Copy, Debug, Default)]
pub(in crate::conductor) struct ReadingTimes {
    /// When the workload's last call ended.
    quiet_since: Nanos,
    /// When the reads are to begin, until a quiet time is over.
    quiet_until: Option<Nanos>,
    last_completed: Option<Nanos>,
    /// When the reads end at the latest.
    end: Nanos,
}

impl Conductor {
    /// Advances the last phase. It waits for the workload's last calls, so that the final reads see
    /// their effects, and then for those reads.
    pub(in crate::conductor) fn advance_final_reads(&mut self) -> Vec<Command> {
        if self.final_reads.is_none() {
            if !self.processes.any_open() || self.is_late() {
                self.reading.quiet_since = self.now;
                self.begin_reading();
            }
            return Vec::new();
        }

        // A replica that still catches up would seem to have lost updates.
        let quiet_end = self.reading.quiet_until.take_if(|end| *end <= self.now);
        if let (Some(_), Some(quiet)) = (quiet_end, self.plan.quiet_time()) {
            let behind = self.monitor.far_behind();
            let since = self.reading.quiet_since;
            match self
                .monitor
                .judge_wait_since(since, &behind, quiet, self.now)
            {
                Waiting::Prolonged(_) => self.begin_reading(),
                Waiting::Over(Some(excuse)) => {
                    let text = format!("{} stayed behind, so no key was read.", listed(&behind));
                    let finding = Finding::new(FindingKind::Stall, self.now, behind, text);
                    self.monitor
                        .report(finding.showing(Symptom::Behind).with_excuse(excuse));
                    self.summary.finished = true;
                    return self.finish();
                }
                Waiting::Within(_) | Waiting::Over(None) => {}
            }
        }

        let is_slow = self.is_late() && self.are_missing_reads_advancing();
        if is_slow {
            self.prolong_reading();
        }

        let given_up = self.deadline + self.plan.call_timeout + CALL_GRACE;
        let ended = self.is_late() && (!self.processes.any_open() || self.now >= given_up);
        if !self
            .final_reads
            .as_ref()
            .is_some_and(FinalReads::all_completed)
            && !ended
        {
            return Vec::new();
        }
        if is_slow {
            let text = "The final reads did not come to an end.".to_owned();
            let finding = Finding::new(FindingKind::Stall, self.now, Vec::new(), text);
            let finding = finding.showing(Symptom::UnreadKey);
            self.monitor.report(finding.with_excuse(Excuse::Advancing));
        }
        self.summary.finished = true;
        self.finish()
    }

    /// Plans the final reads for the end of a quiet time that begins now, if the plan has one. The
    /// recording's times may be a little ahead of the conductor's, and have to show all of it.
    fn begin_reading(&mut self) {
        let quiet_until = self
            .plan
            .quiet_time()
            .map(|quiet| self.now + quiet + WAKE_MIN * 10);
        let begin = quiet_until.unwrap_or(self.now);

        self.final_reads = Some(self.plan_final_reads(begin));
        self.deadline = begin + self.plan.final_reads;
        self.reading.quiet_until = quiet_until;
        self.reading.end = begin + self.plan.final_reads * FINAL_READ_LIMITS;
    }

    /// A final read has completed. In real time the limit for the others begins anew at once. A
    /// simulation keeps its planned times for as long as it can.
    pub(in crate::conductor) fn note_final_read(&mut self) {
        self.reading.last_completed = Some(self.now);
        if self.real_time.is_some() {
            self.prolong_reading();
        }
    }

    fn prolong_reading(&mut self) {
        self.deadline = self.reading.end.min(self.now + self.plan.final_reads);
    }

    /// Whether a key is unread, while other reads complete or a node catches up.
    fn are_missing_reads_advancing(&self) -> bool {
        let limit = self.plan.final_reads;
        let last_completed = self.reading.last_completed;
        let is_advancing = last_completed.is_some_and(|time| self.now.since(time) < limit / 2)
            || self.monitor.is_advancing(&self.nodes, limit, self.now);
        is_advancing && !self.summary().final_reads.missing.is_empty()
    }
}
