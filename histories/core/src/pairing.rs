//! Pairs calls with their completions into operations, and checks both against the model.

pub mod answers;
pub(crate) mod drains;
pub(crate) mod errors;
pub(crate) mod online;
pub(crate) mod ranks;
pub mod vocabulary;

use std::sync::Arc;

use drains::Drains;

use crate::events::event::{Answer, Call, Event, Kind, Process};
use crate::events::place::{Occurrences, excerpt, index32};
use crate::events::recording::{Order, Recording, Warning};
use crate::models::table::Model;
use crate::operations::history::{Operation, Origin, Outcome, Position, RecordedHistory};
use crate::operations::processes::Processes;
use crate::pairing::ranks::{RankStep, Ranked, Ranks};
use crate::pairing::vocabulary::{Complaint, Invocation};

use crate::pairing::errors::{HistoryError, HistoryProblem};

impl Recording {
    /// Pairs the clients' events into the operations of a model. O(n) in the number of events.
    ///
    /// Synonyms are resolved, `increment` and `decrement` become `add`, the `drain` of a queue
    /// becomes dequeues that last as long as it, and the entries of maps are brought into the order
    /// of their keys. A history without a completed operation is no error.
    ///
    /// # Errors
    /// Names the place of the first event that contradicts an earlier one or the model.
    pub fn history(&self, model: Model) -> Result<(RecordedHistory, Vec<Warning>), HistoryError> {
        let mut pairing = Pairing::new(self, model);
        for index in 0..self.events.len() {
            pairing.take(index)?;
        }
        Ok(pairing.finish())
    }
}

/// Operations under construction.
struct Pairing<'a> {
    recording: &'a Recording,
    model: Model,
    operations: Vec<Operation<Call, Answer>>,
    /// The invocation of each operation.
    invocations: Vec<usize>,
    /// The code of the process that called each operation. A process gets a new code after an
    /// unknown outcome.
    callers: Vec<u32>,
    processes: Processes,
    drains: Drains,
    ranks: Ranks,
    oddities: Oddities,
}

/// Irregularities that do not keep a history from being judged.
#[derive(Clone, Debug, Default)]
pub struct Oddities {
    fresh: Occurrences,
    /// The first process that went on after an unknown outcome.
    first_fresh: Option<u64>,
    named: Occurrences,
    /// The first named process that made a call.
    first_named: Option<Arc<str>>,
    differing: Occurrences,
    unjudged: Occurrences,
}

impl<'a> Pairing<'a> {
    fn new(recording: &'a Recording, model: Model) -> Self {
        let likely = recording.events.len() / 2;
        Pairing {
            recording,
            model,
            operations: Vec::with_capacity(likely),
            invocations: Vec::with_capacity(likely),
            callers: Vec::with_capacity(likely),
            processes: Processes::of(model),
            drains: Drains::default(),
            ranks: Ranks::with_clock_error(recording.header.clock_error()),
            oddities: Oddities::default(),
        }
    }

    fn take(&mut self, index: usize) -> Result<(), HistoryError> {
        let event = &self.recording.events[index];
        let time = match self.recording.order {
            Order::Time => event.time,
            Order::Lines => None,
        };
        if let Some(time) = time {
            self.ranks.time(time, &mut self.operations);
        }
        let process = match &event.process {
            Process::Client(process) => *process,
            Process::Named(name) => {
                let line = self.recording.line(index);
                self.oddities.named(name, event.kind, line);
                return Ok(());
            }
        };
        let step = match event.kind {
            Kind::Invoke => Some(self.call(index, event, process)?),
            Kind::Ok | Kind::Fail | Kind::Info => self.end(index, event, process)?,
        };
        if let Some(step) = step {
            let timed = time.is_some();
            self.ranks.take(step, timed, &mut self.operations);
        }
        Ok(())
    }

    /// Starts an operation for the invocation at `index`. Fails if `process` has an open call
    /// already, or if the model has no such call.
    ///
    /// Events may share a timestamp, so their positions in the history are assigned later, from the
    /// returned `RankStep`.
    fn call(
        &mut self,
        index: usize,
        event: &Event,
        process: u64,
    ) -> Result<RankStep, HistoryError> {
        let state = self.processes.state(process);
        if let Some(open) = state.open {
            let line = self.recording.line(self.invocations[open as usize]);
            return Err(self.error(index, two_open_calls(process, line)));
        }
        let input = self.locate_error(index, vocabulary::call(self.model, event))?;

        let operation = index32(self.operations.len());
        self.record_caller(index, process, operation);

        // Remember a call that empties a queue, because it is later split into single dequeues.
        if input.f.is_drain() && self.model.row().drains {
            self.drains.note(operation);
        }

        self.push_open_operation(index, process, input);
        Ok(RankStep::Call {
            operation,
            completed: state.completed,
        })
    }

    /// Records that `process` calls `operation`, and warns if it goes on after an unknown outcome.
    fn record_caller(&mut self, index: usize, process: u64, operation: u32) {
        let caller = self.processes.call(process, operation);
        if caller.later {
            let line = self.recording.line(index);
            self.oddities.fresh_process(process, line);
        }
        self.callers.push(caller.code);
    }

    /// Appends an operation whose outcome stays unknown unless a completion follows.
    fn push_open_operation(&mut self, index: usize, process: u64, input: Call) {
        self.invocations.push(index);
        self.operations.push(Operation {
            process,
            input,
            outcome: Outcome::Unknown,
            called: 0,
            returned: None,
            after: None,
            call: self.origin(index),
            end: None,
        });
    }

    /// Ends the open operation of `process` with the outcome of the event at `index`. Returns the
    /// `RankStep` from which its return later gets a position in the history, or `None` for an
    /// unknown outcome, which never returns.
    fn end(
        &mut self,
        index: usize,
        event: &Event,
        process: u64,
    ) -> Result<Option<RankStep>, HistoryError> {
        let Some(operation) = self.processes.state(process).open else {
            return Err(self.error(index, return_without_call(process)));
        };
        let open = operation as usize;

        self.check_completion(index, event, process, open)?;

        let origin = self.origin(index);
        self.operations[open].end = Some(origin);
        let outcome = match event.kind {
            Kind::Invoke | Kind::Info => {
                self.processes.end_unknown(process);
                return Ok(None);
            }
            Kind::Fail => Outcome::Failed,
            Kind::Ok => Outcome::Completed(self.answer(index, event, open)?),
        };
        self.processes.end(process, event.kind == Kind::Ok);
        self.operations[open].outcome = outcome;
        Ok(Some(RankStep::Return { operation }))
    }

    /// Checks that the completion at `index` matches the invocation of the operation `open`, and
    /// has its answer in the right field.
    fn check_completion(
        &self,
        index: usize,
        event: &Event,
        process: u64,
        open: usize,
    ) -> Result<(), HistoryError> {
        let call_event = &self.recording.events[self.invocations[open]];
        let invocation = Invocation {
            f: &call_event.f,
            call: &self.operations[open].input,
            unused: call_event.value.as_ref(),
            line: self.recording.line(self.invocations[open]),
        };
        self.locate_error(index, same_call(self.model, event, process, &invocation))?;
        if event.kind == Kind::Ok
            && self.is_our_format(index, invocation.line)
            && let Some(complaint) = vocabulary::misplaced(self.model, &invocation, event)
        {
            return Err(self.error(index, complaint));
        }
        Ok(())
    }

    /// Whether a completion is in our own format, where each answer has a fixed field. Only there
    /// are events both ordered by time and on lines of their own. The answers of foreign formats
    /// have already been moved to the right fields.
    fn is_our_format(&self, completion: usize, called_on: u32) -> bool {
        self.recording.order == Order::Time && self.recording.line(completion) != called_on
    }

    fn answer(&mut self, index: usize, event: &Event, open: usize) -> Result<Answer, HistoryError> {
        let call = &self.operations[open].input;
        if self.model != Model::Own && !vocabulary::repeats(call, event) {
            self.oddities.value_differs(self.recording.line(index));
        }
        let tells = self.model.tells(&call.f, call.value.is_some());

        if self.model != Model::Own
            && vocabulary::is_unjudged(
                tells,
                event.value.as_ref(),
                event.result.as_ref(),
                event.swapped,
            )
        {
            self.oddities.answer_is_unjudged(self.recording.line(index));
        }
        self.locate_error(index, vocabulary::answer(self.model, call, event))
    }

    fn finish(mut self) -> (RecordedHistory, Vec<Warning>) {
        self.ranks.finish(&mut self.operations);
        let (numbers, clients) = self.processes.numbers_and_clients();
        for (operation, caller) in self.operations.iter_mut().zip(self.callers) {
            operation.process = numbers[caller as usize];
        }
        let mut warnings = Vec::new();
        if !self.drains.is_empty() {
            let initial = self.recording.header.initial.as_ref();
            warnings = self.drains.undrained(&self.operations, initial);
            let indices = self.recording.events.iter().map(|event| event.index);
            self.operations = self.drains.unfold(self.operations, initial, indices);
        }
        let history = RecordedHistory::from_operations(self.operations).of_clients(clients);
        warnings.extend(self.oddities.warnings());
        (history, warnings)
    }

    fn origin(&self, index: usize) -> Origin {
        let event = &self.recording.events[index];
        Origin {
            index: event.index,
            time: event.time,
            line: self.recording.line(index),
        }
    }

    fn locate_error<T>(&self, index: usize, of: Result<T, Complaint>) -> Result<T, HistoryError> {
        of.map_err(|complaint| self.error(index, complaint))
    }

    fn error(&self, index: usize, complaint: Complaint) -> HistoryError {
        HistoryError {
            place: self.recording.place(index, complaint.part),
            problem: complaint.problem,
        }
    }
}

impl Ranked for Vec<Operation<Call, Answer>> {
    fn set_called(&mut self, operation: u32, position: Position) {
        self[operation as usize].called = position;
    }

    fn set_returned(&mut self, operation: u32, position: Position) {
        self[operation as usize].returned = Some(position);
    }

    fn has_returned(&self, operation: u32) -> bool {
        self[operation as usize].returned.is_some()
    }

    fn link(&mut self, operation: u32, earlier: u32) {
        self[operation as usize].after = Some(earlier);
    }
}

impl Oddities {
    /// A process goes on after an unknown outcome.
    pub fn fresh_process(&mut self, process: u64, line: u32) {
        self.first_fresh.get_or_insert(process);
        self.fresh.note(line);
    }

    /// Notes an event of a named process. One that calls may have been meant as a client.
    pub fn named(&mut self, name: &Arc<str>, kind: Kind, line: u32) {
        if kind == Kind::Invoke {
            self.first_named.get_or_insert_with(|| Arc::clone(name));
            self.named.note(line);
        }
    }

    /// A completion does not repeat its invocation's value.
    pub fn value_differs(&mut self, line: u32) {
        self.differing.note(line);
    }

    /// A completion has an answer that the model does not judge.
    pub fn answer_is_unjudged(&mut self, line: u32) {
        self.unjudged.note(line);
    }

    /// One warning for each kind of oddity that occurred.
    pub fn warnings(self) -> Vec<Warning> {
        let fresh = self.first_fresh.map(|process| Warning::FreshProcess {
            process,
            line: self.fresh.line,
            times: self.fresh.times,
        });
        let named = self.first_named.map(|name| Warning::NamedCaller {
            name,
            line: self.named.line,
            times: self.named.times,
        });
        let differing = self
            .differing
            .warning(|line, times| Warning::ValueDiffers { line, times });
        let unjudged = self
            .unjudged
            .warning(|line, times| Warning::AnswersUnjudged { line, times });
        [fresh, named, differing, unjudged]
            .into_iter()
            .flatten()
            .collect()
    }
}

/// The error for a process that calls while its call on `line` is open.
pub fn two_open_calls(process: u64, line: u32) -> Complaint {
    let problem = HistoryProblem::TwoOpenCalls { process, line };
    Complaint::at(|columns| columns.process, problem)
}

/// The error for a completion whose process has no open call.
pub fn return_without_call(process: u64) -> Complaint {
    let problem = HistoryProblem::ReturnWithoutCall { process };
    Complaint::at(|columns| columns.process, problem)
}

/// Checks that the completion `event` belongs to `invocation`. It must name the same function, and
/// if it reports success and names a key, then also the same key.
pub fn same_call(
    model: Model,
    event: &Event,
    process: u64,
    invocation: &Invocation<'_>,
) -> Result<(), Complaint> {
    // The two events may use synonyms, such as `get` and `read`.
    let is_same_function =
        event.f == *invocation.f || model.function(&event.f) == model.function(invocation.f);
    if !is_same_function {
        let problem = HistoryProblem::OtherCall {
            process,
            returned: excerpt(&event.f.to_string()),
            line: invocation.line,
            called: excerpt(&invocation.f.to_string()),
        };
        return Err(Complaint::at(|columns| columns.f, problem));
    }

    check_same_key(event, process, invocation)
}

/// Fails if `event` is a successful completion that names another key than its invocation.
fn check_same_key(
    event: &Event,
    process: u64,
    invocation: &Invocation<'_>,
) -> Result<(), Complaint> {
    let Some(returned_key) = vocabulary::key(event) else {
        return Ok(());
    };
    let called_key = invocation.call.key.as_ref();
    if event.kind != Kind::Ok || called_key == Some(&returned_key) {
        return Ok(());
    }

    let called = called_key.map_or("no key".to_owned(), |key| format!("key {key}"));
    let problem = HistoryProblem::OtherCall {
        process,
        returned: excerpt(&format!("key {returned_key}")),
        line: invocation.line,
        called: excerpt(&called),
    };
    Err(Complaint::at(|columns| columns.key, problem))
}
