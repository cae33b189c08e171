//! Records faults as they happen, in the history's nemesis events and in `injections.jsonl`.

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::sync::Arc;

use testimony_core::{Header, InjectionState, Recorder, Value};

use super::exits::{DeclaredExit, ExitWatch, NoReturn};
use super::record::InjectionRecord;
use super::summary::{InjectionTrouble, RunSummary, Trouble};
use crate::cluster::node::NodeName;
use crate::cluster::status::NodeStatus;
use crate::fault::action::Action;
use crate::fault::{DeclaredFaults, FaultKind};
use crate::plan::Plan;
use crate::units::nanos::Nanos;

/// The reason why a lab fails an action that no plan for it should have.
pub const UNSUPPORTED: &str = "this lab does not support the fault";

/// The result of verifying an injection or a heal: a remark on its effect, or why it failed.
pub type Seen = Result<Option<String>, String>;

/// The header of a run's recording.
pub fn header(plan: &Plan, started: &str, run: &str) -> Header {
    let mut header = Header {
        model: Some(plan.model()),
        initial: None,
        started: Some(started.into()),
        run: Some(run.into()),
        seed: Some(plan.seed),
        nodes: plan
            .node_names()
            .iter()
            .map(|node| node.as_str().into())
            .collect(),
        extra: Vec::new(),
    };
    plan.describe(&mut header);
    header
}

/// The injections that are not over yet, and the file of those that are.
pub struct Journal<W: Write + Send> {
    out: W,
    recorder: Arc<Recorder<W>>,
    open: BTreeMap<u64, InjectionRecord>,
    /// The injections that the lab is done with, but whose nodes are down or may yet exit.
    held: BTreeMap<u64, InjectionRecord>,
    declared: DeclaredFaults,
    watch: ExitWatch,
}

impl<W: Write + Send> Journal<W> {
    /// Writes to `out`, and the nemesis events to the recorder.
    pub fn new(out: W, recorder: Arc<Recorder<W>>) -> Self {
        Journal {
            out,
            recorder,
            open: BTreeMap::new(),
            held: BTreeMap::new(),
            declared: DeclaredFaults::default(),
            watch: ExitWatch::default(),
        }
    }

    /// Makes the journal follow the exits that the plan's declared faults cause. Such a fault
    /// starts with the exit at the latest, and is healed only once its node answers again.
    #[must_use]
    pub fn following_exits(mut self, plan: &Plan) -> Self {
        self.declared = plan.declared_faults();
        self
    }

    /// An injection was asked for.
    pub fn requested(
        &mut self,
        injection: u64,
        kind: FaultKind,
        action: Action,
        requested_at: Nanos,
    ) {
        if let Some((_, fault, node)) = self.declared.of(&action)
            && fault.exits
        {
            self.watch.arm(node, injection, action.is_instant());
        }
        let record = InjectionRecord {
            injection,
            kind,
            action,
            requested_at,
            started_at: None,
            ended_at: None,
            verified: false,
            healed: false,
            note: None,
        };
        self.open.insert(injection, record);
    }

    /// Records whether an injection was verified. An instant fault also ends here.
    pub fn injected(&mut self, injection: u64, seen: &Seen) -> io::Result<()> {
        let Some(mut record) = self.open.remove(&injection) else {
            return Ok(());
        };
        note(&mut record, seen);
        record.verified = seen.is_ok();
        if record.verified && record.started_at.is_none() {
            record.started_at = Some(self.event(&record, InjectionState::Start));
        }
        if !record.action.is_instant() {
            self.open.insert(injection, record);
            return Ok(());
        }
        if record.started_at.is_none() {
            self.watch.disarm(injection);
            return self.write(&record);
        }
        self.end(record)
    }

    /// Records that a fault has hit nothing, before its heal is recorded.
    pub fn was_idle(&mut self, injection: u64) {
        if let Some(record) = self.open.get_mut(&injection) {
            // An idle power loss has still killed its nodes, which may explain a finding.
            record.verified = record.action.restarts();
            note(record, &Ok(Some("idle".to_owned())));
        }
    }

    /// Records whether the heal of an injection was verified. A failed heal may be tried again.
    pub fn healed(&mut self, injection: u64, seen: &Seen) -> io::Result<()> {
        let Some(mut record) = self.open.remove(&injection) else {
            return Ok(());
        };
        note(&mut record, seen);
        if seen.is_err() {
            self.open.insert(injection, record);
            return Ok(());
        }
        self.watch.disarm(injection);
        self.end(record)
    }

    /// Records that a node has ended by itself. `is_explained` says whether the scenario or a fault
    /// allows that.
    pub fn exited(&mut self, now: Nanos, node: &NodeName, is_explained: bool) {
        let Some(injection) = self.watch.exited(now, node, is_explained) else {
            return;
        };
        let Some(mut record) = self.open.remove(&injection) else {
            return;
        };
        if record.started_at.is_none() {
            self.event(&record, InjectionState::Start);
            record.started_at = Some(now);
        }
        self.open.insert(injection, record);
    }

    /// Takes the nodes' status answers since the last call.
    pub fn answered(&mut self, now: Nanos, answers: &[(NodeName, NodeStatus)]) -> io::Result<()> {
        for injection in self.watch.note_answers(now, answers) {
            if let Some(mut record) = self.held.remove(&injection) {
                record.ended_at = record.ended_at.map(|time| time.max(now));
                self.end(record)?;
            }
        }
        Ok(())
    }

    /// The run is over. The conductor has counted some faults as healed whose nodes never came
    /// back, and this corrects its summary. Returns the exits that declared faults have caused.
    pub fn settle_exits(&mut self, summary: &mut RunSummary) -> Vec<DeclaredExit> {
        for absent in self.watch.finish() {
            if let Some(record) = self.held.get_mut(&absent.injection)
                && record.verified
            {
                record.healed = false;
                record.ended_at = None;
                count_unhealed(summary, record.kind, &absent);
            }
        }
        std::mem::take(&mut self.watch.exits)
    }

    /// Writes the record of a finished injection, or holds it while its node is down or may exit.
    fn end(&mut self, mut record: InjectionRecord) -> io::Result<()> {
        let injection = record.injection;
        // Record the fault's end in the history now, without waiting for the node to answer: the
        // conductor counts the pause before the final reads from now on.
        if !self.watch.has_crashed(injection) {
            self.mark_healed(&mut record);
        }
        if self.watch.awaits_return(injection) || self.watch.is_armed(injection) {
            self.held.insert(injection, record);
            return Ok(());
        }
        self.write(&record)
    }

    fn mark_healed(&self, record: &mut InjectionRecord) {
        record.healed = true;
        if record.started_at.is_some() && record.ended_at.is_none() {
            record.ended_at = Some(self.event(record, InjectionState::End));
        }
    }

    /// The kinds of the faults that are in effect.
    pub fn active(&self) -> impl Iterator<Item = FaultKind> {
        self.open
            .values()
            .filter(|record| record.verified)
            .map(|record| record.kind)
    }

    /// Writes the records of the injections that never ended, and returns the writer.
    pub fn finish(mut self) -> io::Result<W> {
        self.open.append(&mut self.held);
        for record in std::mem::take(&mut self.open).into_values() {
            self.write(&record)?;
        }
        Ok(self.out)
    }

    /// Writes a nemesis event into the history, and returns its time.
    fn event(&self, record: &InjectionRecord, state: InjectionState) -> Nanos {
        let action = Value::str(&record.action.to_string());
        let targets = record.action.targets().names();
        let objects = Value::list(targets.iter().map(|name| Value::str(name)));
        let kind = record.kind.name();
        let extra = [("action", action)];
        Nanos(
            self.recorder
                .nemesis(kind, objects, record.injection, state, &extra)
                .time,
        )
    }

    fn write(&mut self, record: &InjectionRecord) -> io::Result<()> {
        let mut line = serde_json::to_vec(record).expect("a record is words and numbers");
        line.push(b'\n');
        self.out.write_all(&line)
    }
}

/// Takes a fault whose node never came back out of the healed count. Only a crash counts as a
/// failed heal: a node that just stays down may have a reason, such as damaged data.
fn count_unhealed(summary: &mut RunSummary, kind: FaultKind, absent: &NoReturn) {
    let counts = summary.injections.entry(kind).or_default();
    counts.healed = counts.healed.saturating_sub(1);
    if absent.has_crashed {
        counts.heal_failed += 1;
        summary.troubles.push(InjectionTrouble {
            injection: absent.injection,
            kind,
            trouble: Trouble::HealFailed,
            reason: format!("{} crashed when it was restarted", absent.node),
        });
    }
}

/// Appends the lab's remark or error to the record's note.
fn note(record: &mut InjectionRecord, seen: &Seen) {
    let (Ok(Some(text)) | Err(text)) = seen else {
        return;
    };
    record.note = Some(match record.note.take() {
        // Do not repeat the last note: a slow restart fails many attempts in the same way.
        Some(before) if before.ends_with(text) => before,
        Some(before) => format!("{before}; {text}"),
        None => text.clone(),
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(millis: u64) -> Nanos {
        Nanos::from_millis(millis)
    }

    /// A journal in which a fault that may end n1 was asked for at 1 s. The recorder's clock
    /// stands at 2 s.
    fn journal_with_exiting_fault() -> Journal<Vec<u8>> {
        let recorder = Recorder::create(Vec::new(), &Header::default(), || at(2_000).0).unwrap();
        let mut journal = Journal::new(Vec::new(), Arc::new(recorder));
        let test = toml::from_str("faults.tear = { exits = true, inject = 'true' }").unwrap();
        journal.declared = DeclaredFaults::new(&test, None);
        let action = Action::Once {
            name: "tear".to_owned(),
            node: "n1".into(),
        };
        journal.requested(1, FaultKind::Command, action, at(1_000));
        journal
    }

    fn report_status(journal: &mut Journal<Vec<u8>>, millis: u64, alive: bool) {
        let status = NodeStatus {
            alive,
            ..NodeStatus::default()
        };
        journal
            .answered(at(millis), &[("n1".into(), status)])
            .unwrap();
    }

    struct Recorded {
        fault: InjectionRecord,
        exits: Vec<DeclaredExit>,
        healed: u64,
    }

    fn finished(mut journal: Journal<Vec<u8>>) -> Recorded {
        let mut summary = RunSummary::default();
        summary
            .injections
            .entry(FaultKind::Command)
            .or_default()
            .healed = 1;
        let exits = journal.settle_exits(&mut summary);
        Recorded {
            fault: serde_json::from_slice(&journal.finish().unwrap()).unwrap(),
            exits,
            healed: summary.all_injections().healed,
        }
    }

    #[test]
    fn a_declared_fault_lasts_from_the_exit_until_the_node_answers() {
        let mut journal = journal_with_exiting_fault();
        journal.exited(at(1_050), &"n1".into(), true);
        // The first answer was given before the exit.
        report_status(&mut journal, 1_100, true);
        report_status(&mut journal, 1_200, false);
        report_status(&mut journal, 1_900, true);
        journal.injected(1, &Ok(None)).unwrap();
        let recorded = finished(journal);
        assert_eq!(recorded.fault.started_at, Some(at(1_050)));
        assert_eq!(recorded.exits[0].back_at, Some(at(1_900)));
        assert!(recorded.fault.healed && recorded.healed == 1);
    }

    #[test]
    fn a_declared_fault_is_not_healed_if_its_node_cannot_restart() {
        for is_verified_first in [false, true] {
            let mut journal = journal_with_exiting_fault();
            if is_verified_first {
                journal.injected(1, &Ok(None)).unwrap();
            }
            journal.exited(at(2_050), &"n1".into(), true);
            journal.exited(at(2_060), &"n1".into(), false);
            report_status(&mut journal, 2_100, true);
            if !is_verified_first {
                journal.injected(1, &Ok(None)).unwrap();
            }
            let recorded = finished(journal);
            assert!(recorded.fault.verified && !recorded.fault.healed);
            assert_eq!(recorded.fault.ended_at, None);
            assert_eq!(recorded.exits[0].back_at, None);
            assert_eq!(recorded.healed, 0);
        }
    }
}
