//! Pairs calls with what became of them while they are still being written.
//!
//! The rules are those of [`Recording::history`](crate::Recording::history), and so are the errors.
//! Events of one time rank calls first, so an event is passed on when one with a later time has
//! been seen. What is held are the events of one time, and the open call of each process.

use rustc_hash::FxHashMap;

use crate::events::event::{Answer, Call, Kind, Process};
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
#[derive(Debug)]
struct LiveProcess {
    /// The process's number in the output. It is `None` after an unknown outcome, until the next
    /// call.
    number: Option<u64>,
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
            if client.number.is_none() {
                self.clients.remove(&process);
            }
        }
    }

    /// Starts an operation for an invocation by `process`. Fails if the process has an open call
    /// already, or if the model has no such call.
    fn call(&mut self, placed: &PlacedEvent, process: u64) -> Result<Paired, HistoryError> {
        let event = &placed.event;

        let client = self.clients.entry(process).or_insert_with(|| LiveProcess {
            number: None,
            open: None,
            completed_at_same_time: Vec::new(),
        });

        // A process gets a new number at its first call, and after an unknown outcome, since that
        // call may still take effect. With a mutex or transactions it keeps the file's number.
        let number = match client.number {
            Some(number) => number,
            None if are_lasting(self.model) => process,
            None => {
                self.process_count += 1;
                self.process_count
            }
        };
        client.number = Some(number);

        if let Some(open) = &client.open {
            return Err(error(placed, two_open_calls(process, open.line)));
        }
        let call =
            vocabulary::call(self.model, event).map_err(|complaint| error(placed, complaint))?;

        let operation = self.operation_count;
        self.operation_count += 1;
        client.open = Some(Open {
            operation,
            line: placed.line,
            f: event.f.clone(),
            // Keep a value that the function does not take, since the completion may repeat it.
            unused: match call.value {
                Some(_) => None,
                None => event.value.clone(),
            },
            call: call.clone(),
        });

        Ok(Paired::Call {
            operation,
            process: number,
            call,
            after: client.completed_at_same_time.clone(),
            origin: origin(placed),
        })
    }

    /// Closes the open operation of `process` with the outcome of this event. `tied` says that
    /// other events have the same time. The process's next call may be among them, and must then be
    /// linked after this operation, since the times do not show that order.
    fn end(
        &mut self,
        placed: &PlacedEvent,
        process: u64,
        tied: bool,
    ) -> Result<Paired, HistoryError> {
        let event = &placed.event;
        let Some(client) = self.clients.get_mut(&process) else {
            return Err(error(placed, return_without_call(process)));
        };
        let Some(open) = client.open.take() else {
            return Err(error(placed, return_without_call(process)));
        };

        // The completion must match its invocation, and have its answer in the right field.
        let invocation = Invocation {
            f: &open.f,
            call: &open.call,
            unused: open.unused.as_ref(),
            line: open.line,
        };
        same_call(self.model, event, process, &invocation)
            .map_err(|complaint| error(placed, complaint))?;
        if event.kind == Kind::Ok
            && let Some(complaint) = vocabulary::misplaced(self.model, &invocation, event)
        {
            return Err(error(placed, complaint));
        }

        let outcome = match event.kind {
            Kind::Invoke | Kind::Info => {
                client.number = None;
                Outcome::Unknown
            }
            Kind::Fail => Outcome::Failed,
            Kind::Ok => {
                if tied {
                    client.completed_at_same_time.push(open.operation);
                }
                let answer = vocabulary::answer(self.model, &open.call, event);
                Outcome::Completed(answer.map_err(|complaint| error(placed, complaint))?)
            }
        };

        Ok(Paired::End {
            operation: open.operation,
            call: open.call,
            outcome,
            origin: origin(placed),
        })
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
