//! Judges what is left of a run's history if its scenario excuses wrong answers under some faults.
//!
//! Every history that is judged here asks less than the whole one, so a violation in it is one of
//! the whole history too.

mod invented;

use std::ops::Range;

use testimony_checker::beginning::check_from_any;
use testimony_checker::{Exhausted, Reason, Standing, Verdict, Witness};
use testimony_engine::finding::{Excusable, FaultTime, excused_times};
use testimony_engine::proof::EndRecord;
use testimony_engine::workload::steps::only_reads;
use testimony_engine::{InjectionRecord, Plan};
use testimony_history::{Answer, Call, Operation, Outcome, Property, RecordedHistory};
use testimony_report::ExcusedAnswers;

use super::JudgedHistory;
use crate::files::history_file::HistoryFile;
use crate::files::keys;
use crate::judge::detailed_judgement::DetailedJudgement;
use crate::shell::failure::Failure;
use crate::shell::limits::Limits;

type RecordedCall = Operation<Call, Answer>;

/// What a period is told about the updates that were acknowledged before it.
#[derive(Clone, Copy, PartialEq, Eq)]
enum EarlierUpdates {
    /// Each may have happened, or may be lost.
    PossiblyLost,
    /// They are left out, for a check that allows any state at the beginning.
    Absent,
}

impl JudgedHistory {
    /// Rechecks a failed or undecided history, ignoring the anomalies that the user allows during
    /// some faults. For example, a test may allow stale reads during a network partition.
    ///
    /// Returns the new judgement, or `self` unchanged if nothing can be excused.
    pub(in crate::judge) fn without_excused(
        self,
        plan: &Plan,
        faults: &[InjectionRecord],
        ending: Option<&EndRecord>,
        limits: &Limits,
    ) -> Result<Self, Failure> {
        // Find the periods in which each kind of anomaly is allowed.
        let fault_times: Vec<FaultTime> = faults
            .iter()
            .map(|fault| fault.time(plan, ending))
            .collect();
        let lost_write_periods = periods_allowing(Excusable::LostWrites, plan, &fault_times);
        let stale_read_periods = periods_allowing(Excusable::StaleReads, plan, &fault_times);
        let allows_nothing = lost_write_periods.is_empty() && stale_read_periods.is_empty();
        if allows_nothing || !self.has_excusable_verdict() {
            return Ok(self);
        }

        // Look first for a value that was read but never written, because no fault excuses that.
        let mut operations = self.file.history.expand().into_operations();
        if let Some(violation) = self.find_invented_value(&operations, limits)? {
            return Ok(violation.in_parts());
        }

        // The report says how many results were checked and how many excused, so count them before
        // dropping any. Those before the first fault say nothing about fault tolerance.
        let counts = ExcusedAnswers {
            results: results_after_first_fault(&operations, faults),
            ..ExcusedAnswers::default()
        };

        // Drop the reads that may be stale, and check only the periods in which writes must last.
        operations.retain(|operation| !is_excused_read(operation, &stale_read_periods));
        let strict_periods = periods_between(lost_write_periods);
        let judged = self.judge_periods(&operations, &strict_periods, faults, counts, limits)?;
        Ok(judged.in_parts())
    }

    fn in_parts(self) -> Self {
        JudgedHistory {
            is_judged_in_parts: true,
            ..self
        }
    }

    /// Whether this is a check of linearizability that has not passed.
    fn has_excusable_verdict(&self) -> bool {
        self.file.property() == Property::Linearizable && !self.detailed.judgement.verdict.holds()
    }

    /// Checks the operations of each time period separately. Returns the first violation, or else
    /// the first undecided result, or else a pass.
    ///
    /// Faults between the periods are allowed to lose writes. `counts` holds the report's
    /// statistics on how many results were checked in spite of that.
    fn judge_periods(
        self,
        operations: &[RecordedCall],
        periods: &[Range<u64>],
        faults: &[InjectionRecord],
        mut counts: ExcusedAnswers,
        limits: &Limits,
    ) -> Result<Self, Failure> {
        let mut checked_operations = 0;
        let mut first_undecided = None;
        for period in periods {
            let history = history_of_period(operations, period, EarlierUpdates::PossiblyLost);
            let completed = count_completed(history.operations());
            if completed == 0 {
                continue;
            }

            // An undecided period does not end the search, since a later one may have a violation.
            let judged_period =
                JudgedHistory::judge_recorded(self.file.with_history(&history), limits)?;
            let verdict = &judged_period.detailed.judgement.verdict;
            match verdict.standing() {
                Standing::Violated => return Ok(judged_period),
                Standing::Undecided => first_undecided = first_undecided.or(Some(judged_period)),
                Standing::Holds => {}
            }

            // That check lets writes from before the period take effect late, which can hide a
            // stale read. So look for one separately.
            if let Some(violation) = self.find_hidden_stale_read(operations, period, limits)? {
                return Ok(violation);
            }

            // A pass reports how many operations were checked. It also counts the answers after the
            // first fault, because only those say anything about fault tolerance.
            checked_operations += completed;
            counts.judged += results_after_first_fault(history.operations(), faults);
        }

        match first_undecided {
            Some(undecided) => Ok(undecided),
            None => Ok(self.into_pass_with_counts(counts, checked_operations)),
        }
    }

    /// Checks a period without the updates before it, and from any initial state. Returns the
    /// judgement of a key that is illegal even so.
    fn find_hidden_stale_read(
        &self,
        operations: &[RecordedCall],
        period: &Range<u64>,
        limits: &Limits,
    ) -> Result<Option<Self>, Failure> {
        if period.start == 0 {
            // There are no earlier updates.
            return Ok(None);
        }
        match key_illegal_from_any_state(&self.file, operations, period, limits) {
            Some(key_file) => JudgedHistory::judge_illegal_key(key_file, limits).map(Some),
            None => Ok(None),
        }
    }

    /// Judges the answers whose values no update seems to have supplied, and returns the first
    /// judgement that does not pass.
    fn find_invented_value(
        &self,
        operations: &[RecordedCall],
        limits: &Limits,
    ) -> Result<Option<Self>, Failure> {
        for history in invented::suspects(operations, self.file.model()) {
            let judged = JudgedHistory::judge_recorded(self.file.with_history(&history), limits)?;
            if !judged.detailed.judgement.verdict.holds() {
                return Ok(Some(judged));
            }
        }
        Ok(None)
    }

    /// Judges a key that is known to be illegal from every state, to get its counterexample. A pass
    /// would contradict that, and becomes undecided.
    fn judge_illegal_key(file: HistoryFile, limits: &Limits) -> Result<Self, Failure> {
        let mut judged = JudgedHistory::judge_recorded(file, limits)?;
        if judged.detailed.judgement.verdict.holds() {
            let why = "a key is illegal from every state, but not from the likeliest";
            let reason = Reason::EvidenceFailed(why.to_owned());
            judged.detailed.withdraw(Exhausted::because(reason));
        }
        Ok(judged)
    }

    /// Replaces the verdict by a pass of this many operations, and notes the violation that was
    /// excused.
    fn into_pass_with_counts(self, mut excused: ExcusedAnswers, operations: usize) -> Self {
        if self.detailed.judgement.verdict.counterexample().is_some() {
            excused.first = self.report().cause().map(|(_, text)| text);
        }

        let mut pass = self.detailed.judgement.clone();
        pass.verdict = Verdict::Linearizable(Witness::default());
        pass.operations = operations;
        JudgedHistory {
            detailed: DetailedJudgement::new(pass, self.detailed.check_seconds),
            excused: Some(excused),
            ..self
        }
    }
}

fn count_completed(operations: &[RecordedCall]) -> usize {
    operations
        .iter()
        .filter(|operation| operation.returned.is_some())
        .count()
}

/// How many operations were invoked after the first fault, and returned a result. The earlier ones
/// are always judged, but they show nothing about the system under faults.
fn results_after_first_fault(operations: &[RecordedCall], faults: &[InjectionRecord]) -> u64 {
    let first_fault = faults.iter().map(|fault| fault.requested_at.0).min();
    let first_fault = first_fault.unwrap_or(0);
    let results = operations
        .iter()
        .filter(|operation| has_result(operation) && time_of(operation).start >= first_fault);
    results.count() as u64
}

/// Whether the operation has an answer that can be wrong. The mere acknowledgement of a write
/// cannot.
fn has_result(operation: &RecordedCall) -> bool {
    let Outcome::Completed(answer) = &operation.outcome else {
        return false;
    };
    only_reads(&operation.input) || *answer != Answer::default()
}

/// The nanoseconds of a run in which its faults excuse `finding`.
fn periods_allowing(finding: Excusable, plan: &Plan, faults: &[FaultTime]) -> Vec<Range<u64>> {
    let times = excused_times(finding, &plan.keys.findings.excuses, faults);
    times.iter().map(|time| time.start.0..time.end.0).collect()
}

/// The history of a key that no state at the beginning of the period explains. An earlier update
/// that may be lost could otherwise take effect at any later time, and so explain a stale read.
fn key_illegal_from_any_state(
    file: &HistoryFile,
    operations: &[RecordedCall],
    period: &Range<u64>,
    limits: &Limits,
) -> Option<HistoryFile> {
    let history = history_of_period(operations, period, EarlierUpdates::Absent);
    let (budget, _deadline) = limits.start();
    let any = check_from_any(file.model(), &history, &budget);
    let key = &any.judgement.verdict.counterexample()?.key;
    let mut part = file.with_history(&history);
    part.history = keys::only(&part.history, key.as_ref());
    let beginning = any.beginnings.iter().find(|(other, _)| other == key);
    part.initial = beginning.map(|(_, value)| value.clone());
    Some(part)
}

/// The periods of a run that lie outside these times, which are in order and apart.
fn periods_between(times: Vec<Range<u64>>) -> Vec<Range<u64>> {
    let mut periods = Vec::new();
    let mut start = 0;
    for time in times {
        periods.push(start..time.start);
        start = time.end;
    }
    periods.push(start..u64::MAX);
    periods.retain(|period| !period.is_empty());
    periods
}

/// The operations that lie within the period, and as unknown ones the updates that may reach into
/// it.
fn history_of_period(
    operations: &[RecordedCall],
    period: &Range<u64>,
    earlier: EarlierUpdates,
) -> RecordedHistory {
    let mut seen = Vec::new();
    for operation in operations {
        let time = time_of(operation);
        let is_within = period.start <= time.start && time.end < period.end;
        let is_absent = time.end < period.start && earlier == EarlierUpdates::Absent;
        if operation.outcome == Outcome::Failed || time.start >= period.end || is_absent {
            continue;
        }
        if is_within {
            seen.push(RecordedCall {
                after: None,
                ..operation.clone()
            });
        } else if !changes_nothing(operation) {
            seen.push(as_unknown(operation));
        }
    }
    RecordedHistory::from_operations(seen)
}

/// The update as one that may have happened, or may be lost.
fn as_unknown(update: &RecordedCall) -> RecordedCall {
    RecordedCall {
        outcome: Outcome::Unknown,
        returned: None,
        after: None,
        end: None,
        ..update.clone()
    }
}

fn is_excused_read(operation: &RecordedCall, times: &[Range<u64>]) -> bool {
    let own = time_of(operation);
    let overlaps = |time: &Range<u64>| time.start <= own.end && own.start < time.end;
    changes_nothing(operation) && times.iter().any(overlaps)
}

fn changes_nothing(operation: &RecordedCall) -> bool {
    let is_mismatch =
        matches!(&operation.outcome, Outcome::Completed(answer) if answer.swapped == Some(false));
    is_mismatch || only_reads(&operation.input)
}

/// From the call to the return. An unknown operation never returns.
fn time_of(operation: &RecordedCall) -> Range<u64> {
    let end = operation
        .returned
        .and(operation.end)
        .and_then(|end| end.time);
    operation.call.time.unwrap_or(0)..end.unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use std::fmt::Write;

    use serde_json::json;
    use testimony_engine::{Plan, Scenario};

    use super::*;
    use crate::files::source::Source;
    use crate::judge::decided_run::as_recorded;

    /// The verdict on calls such as `w1` and `r1`, one each second. Under a fault, `!` takes that
    /// second.
    fn standing(excused: &str, calls: &str) -> Standing {
        let scenario = format!(
            "seed = 1\nlab = 'sim'\nworkload.name = 'register'\n\
             findings.excuses = [{{ faults = ['kill-all'], findings = ['{excused}'], for = '1s' }}]"
        );
        let draft = Scenario::from_toml(&scenario).unwrap();
        let plan = Plan::resolve(draft, &testimony_systems::targets()[0]).unwrap();
        let mut lines = "{\"testimony\":1,\"model\":\"register\"}\n".to_owned();
        let mut faults = Vec::new();
        for (second, call) in (1_u64..).zip(calls.split(' ')) {
            let start = second * 1_000_000_000;
            let end = start + 500_000_000;
            let (verb, value) = call.split_at(1);
            if verb == "!" {
                let fault = json!({
                    "injection": second, "kind": "kill-all", "verified": true, "healed": true,
                    "action": { "do": "kill", "nodes": ["n1"] },
                    "requested_at": start, "ended_at": end + 100,
                });
                faults.push(serde_json::from_value(fault).unwrap());
                continue;
            }
            let f = if verb == "w" { "write" } else { "read" };
            let value: i64 = value.parse().unwrap();
            let argument = (verb == "w").then_some(value);
            for (time, kind, value) in [(start, "invoke", argument), (end, "ok", Some(value))] {
                let event =
                    json!({ "time": time, "process": 0, "type": kind, "f": f, "value": value });
                writeln!(lines, "{event}").unwrap();
            }
        }
        let source = Source::of_bytes(lines.into_bytes());
        let file = HistoryFile::read_lines(String::new(), source, &as_recorded(&plan)).unwrap();
        let limits = Limits::default();
        let judged = JudgedHistory::judge_recorded(file, &limits).unwrap();
        let judged = judged.without_excused(&plan, &faults, None, &limits);
        judged.unwrap().detailed.judgement.verdict.standing()
    }

    #[test]
    fn an_excuse_covers_its_own_time_and_kind_and_nothing_else() {
        use Standing::Holds;
        for (excused, calls, expected) in [
            ("lost-writes", "w1 w2 ! r2 r1 r1", Holds),
            ("lost-writes", "w1 ! w2 r1", Holds),
            ("lost-writes", "w1 w2 r1 ! r1 r1", Standing::Violated),
            ("lost-writes", "w1 w2 ! r2 r7", Standing::Violated),
            ("lost-writes", "w1 w2 ! r2 r2 r1", Standing::Violated),
            ("lost-writes", "w1 w2 ! r2 w3 r2", Standing::Violated),
            ("lost-writes", "w1 w2 ! r2 r1 w3 w4 ! r4 r3", Holds),
            ("stale-reads", "w1 w2 ! r1 r2", Holds),
            ("stale-reads", "w1 w2 ! r1 r1", Standing::Violated),
            ("lost-writes", "w1 ! r7 w2 r2", Standing::Violated),
            ("lost-writes", "w1 ! r2 w2 r2", Standing::Violated),
            ("stale-reads", "w1 ! r7 r1", Standing::Violated),
            ("crash", "w1 w2 ! r1 r2", Standing::Violated),
        ] {
            assert_eq!(standing(excused, calls), expected, "{excused}: {calls}");
        }
    }
}
