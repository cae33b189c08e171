//! Records faults as they happen, in the history's nemesis events and in `injections.jsonl`.

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::sync::Arc;

use testimony_history::{Header, InjectionState, Recorder, Value};

use super::record::InjectionRecord;
use crate::fault::FaultKind;
use crate::fault::action::Action;
use crate::plan::RunSpec;
use crate::units::nanos::Nanos;

/// The reason why a lab fails an action that no plan for it should have.
pub const UNSUPPORTED: &str = "this lab does not support the fault";

/// The effect that a lab has seen of an injection or a heal; on failure, why it is not as it should
/// be.
pub type Seen = Result<Option<String>, String>;

/// The header of a run's recording.
pub fn header(plan: &RunSpec, started: &str, run: &str) -> Header {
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
}

impl<W: Write + Send> Journal<W> {
    /// Writes to `out`, and the nemesis events to the recorder.
    pub fn new(out: W, recorder: Arc<Recorder<W>>) -> Self {
        Journal {
            out,
            recorder,
            open: BTreeMap::new(),
        }
    }

    /// An injection was asked for.
    pub fn requested(
        &mut self,
        injection: u64,
        kind: FaultKind,
        action: Action,
        requested_at: Nanos,
    ) {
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

    /// It was seen in effect, or not. One that is over at once ends here.
    pub fn injected(&mut self, injection: u64, seen: &Seen) -> io::Result<()> {
        let Some(mut record) = self.open.remove(&injection) else {
            return Ok(());
        };
        note(&mut record, seen);
        record.verified = seen.is_ok();
        if record.verified {
            record.started_at = Some(self.event(&record, InjectionState::Start));
        }
        if !record.action.is_instant() {
            self.open.insert(injection, record);
            return Ok(());
        }
        record.healed = record.verified;
        if record.verified {
            record.ended_at = Some(self.event(&record, InjectionState::End));
        }
        self.write(&record)
    }

    /// Its heal was seen, or not; a failed heal may be tried again.
    pub fn healed(&mut self, injection: u64, seen: &Seen) -> io::Result<()> {
        let Some(mut record) = self.open.remove(&injection) else {
            return Ok(());
        };
        note(&mut record, seen);
        if seen.is_err() {
            self.open.insert(injection, record);
            return Ok(());
        }
        record.healed = true;
        if record.verified {
            record.ended_at = Some(self.event(&record, InjectionState::End));
        }
        self.write(&record)
    }

    /// The kinds of what is in effect.
    pub fn active(&self) -> impl Iterator<Item = FaultKind> {
        self.open
            .values()
            .filter(|record| record.verified)
            .map(|record| record.kind)
    }

    /// Writes down what never ended, and gives back what it writes to.
    pub fn finish(mut self) -> io::Result<W> {
        for record in std::mem::take(&mut self.open).into_values() {
            self.write(&record)?;
        }
        Ok(self.out)
    }

    fn event(&self, record: &InjectionRecord, state: InjectionState) -> Nanos {
        let action = Value::str(&record.action.to_string());
        let targets = record.action.targets().names();
        let objects = Value::list(targets.iter().map(|name| Value::str(name)));
        let (kind, extra) = (record.kind.name(), [("action", action)]);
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

/// Adds what was seen to what was noted before.
fn note(record: &mut InjectionRecord, seen: &Seen) {
    let (Ok(Some(text)) | Err(text)) = seen else {
        return;
    };
    record.note = Some(match record.note.take() {
        // A slow restart fails many attempts in the same way.
        Some(before) if before.ends_with(text) => before,
        Some(before) => format!("{before}; {text}"),
        None => text.clone(),
    });
}
