//! Pairs calls with what became of them while they are still being written.
//!
//! The rules are those of [`Recording::history`](crate::Recording::history), and so are the errors.
//! Events of one time rank calls first, so an event is passed on when one with a later time has
//! been seen. What is held are the events of one time, and the open call of each process.

use rustc_hash::FxHashMap;

use crate::events::event::{Answer, Call, Event, Kind, Process};
use crate::events::place::Place;
use crate::events::recording::PlacedEvent;
use crate::models::function::Function;
use crate::models::table::Model;
use crate::operations::history::{Origin, Outcome};
use crate::operations::processes::are_lasting;
use crate::pairing::errors::{HistoryError, HistoryProblem};
use crate::pairing::vocabulary::{self, Complaint, Invocation};
use crate::pairing::{return_without_call, same_call, two_open_calls};
use crate::value::Value;

/// Pairs events as they come.
#[derive(Debug)]
pub struct OnlinePairing {
    model: Model,
    /// Events of one time, and those without a time among them.
    tied: Vec<PlacedEvent>,
    /// Events without a time after `tied`. They join it if another event with its time follows.
    untimed: Vec<PlacedEvent>,
    /// The time of the events that were passed on last.
    passed: Option<u64>,
    clients: FxHashMap<u64, LiveProcess>,
    /// How many process numbers have been given out.
    process_count: u64,
    operation_count: u64,
}

/// An event of an operation, in the order of positions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Paired {
    /// An operation is called.
    Call {
        /// The operation's number among the operations.
        operation: u64,
        /// The process, numbered anew because it counts as another one after an unknown outcome.
        /// With a mutex or transactions it keeps the number that it has in the file.
        process: u64,
        /// The call that is made.
        call: Call,
        /// The process's earlier operations that completed at this call's timestamp, and so still
        /// precede it.
        after: Vec<u64>,
        /// The event's place in the file.
        origin: Origin,
    },
    /// An operation ends.
    End {
        /// The operation's number.
        operation: u64,
        /// The call that was made.
        call: Call,
        /// The call's outcome.
        outcome: Outcome<Answer>,
        /// The event's place in the file.
        origin: Origin,
    },
}

/// The pairing state of one client process.
#[derive(Debug, Default)]
struct LiveProcess {
    /// The process's number in the output. It is `None` after an unknown outcome, until the next
    /// call.
    output_process: Option<u64>,
    open: Option<Open>,
    /// The operations that the process completed at the timestamp that is being paired.
    completed_at_same_time: Vec<u64>,
}

/// A call that has not ended.
#[derive(Debug)]
struct Open {
    operation: u64,
    line: u32,
    f: Function,
    call: Call,
    /// A value that came with the call though the function takes none.
    unused: Option<Value>,
}

impl OnlinePairing {
    /// Starts to pair a history of this model.
    pub fn new(model: Model) -> Self {
        OnlinePairing {
            model,
            tied: Vec::new(),
            untimed: Vec::new(),
            passed: None,
            clients: FxHashMap::default(),
            process_count: 0,
            operation_count: 0,
        }
    }

    /// Operations called so far.
    pub fn operations(&self) -> u64 {
        self.operation_count
    }

    /// Takes the next event, and passes on to `out` what can be ranked.
    ///
    /// # Errors
    /// Names the place of the first event that contradicts an earlier one or the model.
    pub fn push(&mut self, event: PlacedEvent, out: &mut Vec<Paired>) -> Result<(), HistoryError> {
        match (
            event.event.time,
            self.tied.first().and_then(|first| first.event.time),
        ) {
            (None, None) => self.pass(&[event], out),
            (None, Some(_)) => {
                self.untimed.push(event);
                Ok(())
            }
            (Some(time), Some(tie)) if time == tie => {
                self.tied.append(&mut self.untimed);
                self.tied.push(event);
                Ok(())
            }
            (Some(time), tie) => {
                if tie.is_none() && self.passed == Some(time) {
                    let problem = HistoryProblem::LateTie { time };
                    return Err(error(
                        &event,
                        Complaint::at(|columns| columns.event, problem),
                    ));
                }
                self.flush(out)?;
                self.tied.push(event);
                Ok(())
            }
        }
    }

    /// Passes on all waiting events. A further event with the same time is then an error.
    ///
    /// # Errors
    /// As for [`OnlinePairing::push`].
    pub fn flush(&mut self, out: &mut Vec<Paired>) -> Result<(), HistoryError> {
        let tied = std::mem::take(&mut self.tied);
        if let Some(first) = tied.first() {
            self.passed = first.event.time;
        }
        self.pass(&tied, out)?;
        for event in std::mem::take(&mut self.untimed) {
            self.pass(&[event], out)?;
        }
        Ok(())
    }

    /// Passes on simultaneous events, their calls first.
    fn pass(&mut self, tied: &[PlacedEvent], out: &mut Vec<Paired>) -> Result<(), HistoryError> {
        let mut ends = Vec::new();
        let several = tied.len() > 1;
        for event in tied {
            let Process::Client(process) = event.event.process else {
                continue;
            };
            match event.event.kind {
                Kind::Invoke => out.push(self.call(event, process)?),
                Kind::Ok | Kind::Fail | Kind::Info => {
                    ends.push(self.end(event, process, several)?);
                }
            }
        }
        for event in tied {
            if let Process::Client(process) = event.event.process {
                self.leave_ties(process);
            }
        }
        out.append(&mut ends);
        Ok(())
    }

    /// Forgets a process's completions at one timestamp: from the next on, positions order them.
    fn leave_ties(&mut self, process: u64) {
        if let Some(client) = self.clients.get_mut(&process) {
            client.completed_at_same_time.clear();
            if client.output_process.is_none() {
                self.clients.remove(&process);
            }
        }
    }

    /// Starts an operation for an invocation by `process`. Fails if the process has an open call
    /// already, or if the model has no such call.
    fn call(&mut self, placed: &PlacedEvent, process: u64) -> Result<Paired, HistoryError> {
        let client = self.clients.entry(process).or_default();
        let process_number = client.assign_number(self.model, process, &mut self.process_count);

        if let Some(open) = &client.open {
            return Err(error(placed, two_open_calls(process, open.line)));
        }
        let call = vocabulary::call(self.model, &placed.event)
            .map_err(|complaint| error(placed, complaint))?;

        // Remember the call, so that its completion can be checked against it.
        let operation = self.operation_count;
        self.operation_count += 1;
        client.open = Some(Open::new(operation, placed, &call));

        Ok(Paired::Call {
            operation,
            process: process_number,
            call,
            after: client.completed_at_same_time.clone(),
            origin: origin(placed),
        })
    }

    /// Finishes the call that a client has in progress. `event_in_file` is the response, with its
    /// line for error messages. Fails if there is no such call, or if the response does not fit it.
    fn end(
        &mut self,
        event_in_file: &PlacedEvent,
        client_id: u64,
        other_events_share_timestamp: bool,
    ) -> Result<Paired, HistoryError> {
        let response = &event_in_file.event;
        let with_location = |complaint| error(event_in_file, complaint);

        // Find the call that this response belongs to.
        let Some(client) = self.clients.get_mut(&client_id) else {
            return Err(with_location(return_without_call(client_id)));
        };
        let Some(pending) = client.open.take() else {
            return Err(with_location(return_without_call(client_id)));
        };
        pending
            .check_response(self.model, response, client_id)
            .map_err(with_location)?;

        // The client's next call may have this same timestamp, so record that this one came first.
        // Only a success counts, because no other call is known to have taken effect by now.
        if other_events_share_timestamp && response.kind == Kind::Ok {
            client.completed_at_same_time.push(pending.operation);
        }

        // A call of unknown outcome may still be running, and a process makes one call at a time.
        // So the client's next call counts as that of a new process in the output.
        let outcome = parse_outcome(self.model, &pending.call, response).map_err(with_location)?;
        if outcome == Outcome::Unknown {
            client.output_process = None;
        }

        Ok(Paired::End {
            operation: pending.operation,
            call: pending.call,
            outcome,
            origin: origin(event_in_file),
        })
    }
}

impl LiveProcess {
    /// Returns the process's number in the output. It gets a new one at its first call, and after
    /// an unknown outcome. With a mutex or transactions it keeps the file's number.
    fn assign_number(&mut self, model: Model, number_in_file: u64, process_count: &mut u64) -> u64 {
        let number = match self.output_process {
            Some(number) => number,
            None if are_lasting(model) => number_in_file,
            None => {
                *process_count += 1;
                *process_count
            }
        };
        self.output_process = Some(number);
        number
    }
}

impl Open {
    /// Keeps those parts of an invocation that its completion is checked against.
    fn new(operation: u64, invocation: &PlacedEvent, call: &Call) -> Self {
        Open {
            operation,
            line: invocation.line,
            f: invocation.event.f.clone(),
            // Keep a value that the function does not take, since the completion may repeat it.
            unused: match call.value {
                Some(_) => None,
                None => invocation.event.value.clone(),
            },
            call: call.clone(),
        }
    }

    /// Checks that `response` matches this call, and has its answer in the right field.
    fn check_response(
        &self,
        model: Model,
        response: &Event,
        process: u64,
    ) -> Result<(), Complaint> {
        let invocation = Invocation {
            f: &self.f,
            call: &self.call,
            unused: self.unused.as_ref(),
            line: self.line,
        };
        same_call(model, response, process, &invocation)?;
        if response.kind == Kind::Ok
            && let Some(complaint) = vocabulary::misplaced(model, &invocation, response)
        {
            return Err(complaint);
        }
        Ok(())
    }
}

/// Reads from `response` how `call` ended.
fn parse_outcome(
    model: Model,
    call: &Call,
    response: &Event,
) -> Result<Outcome<Answer>, Complaint> {
    match response.kind {
        Kind::Invoke | Kind::Info => Ok(Outcome::Unknown),
        Kind::Fail => Ok(Outcome::Failed),
        Kind::Ok => vocabulary::answer(model, call, response).map(Outcome::Completed),
    }
}

fn origin(placed: &PlacedEvent) -> Origin {
    Origin {
        index: placed.event.index,
        time: placed.event.time,
        line: placed.line,
    }
}

fn error(placed: &PlacedEvent, complaint: Complaint) -> HistoryError {
    let Complaint { part, problem } = complaint;
    let column = match part(&placed.columns) {
        0 => placed.columns.event,
        column => column,
    };
    HistoryError {
        place: Place {
            line: placed.line,
            column,
        },
        problem,
    }
}
