//! From operations with two times to events in order, in which each process does one thing at a
//! time.
//!
//! What a recorder calls a client may be a pool of threads or goroutines. Its operations overlap,
//! and those that do get processes of their own.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use rustc_hash::FxHashMap;

use crate::conventions::Conventions;
use crate::events::event::{Event, Process};
use crate::events::place::{Place, index32};
use crate::events::recording::Warning;
use crate::models::function::Function;
use crate::reading::errors::{ReadError, ReadProblem};

/// The client of operations that name none: it is as many processes as they need.
pub(super) const NAMELESS: u64 = u64::MAX;

/// When an operation took place.
#[derive(Clone, Copy)]
pub(super) struct Span {
    pub(super) start: u64,
    /// Nothing if it never returned.
    pub(super) end: Option<u64>,
    pub(super) line: u32,
}

impl Span {
    /// When its process is free for the next.
    fn free(self) -> u64 {
        self.end.unwrap_or(self.start)
    }

    fn is_instant(self) -> bool {
        self.end == Some(self.start)
    }
}

/// The call or the end of an operation.
pub(super) struct Step {
    pub(super) operation: u32,
    pub(super) is_end: bool,
    pub(super) process: Process,
    pub(super) time: Option<u64>,
}

/// All steps in order, and what was odd.
pub(super) struct Ordered {
    pub(super) steps: Vec<Step>,
    pub(super) warnings: Vec<Warning>,
    /// How many clients the file names.
    pub(super) clients: usize,
}

/// Which client did what when.
pub(super) struct Sequences<'a> {
    conventions: &'a Conventions,
    clients: Vec<Client>,
    numbers: FxHashMap<Process, u32>,
    /// The client of each operation, and when it took place.
    operations: Vec<(u32, Span)>,
    /// Whether it matters which process did what, since it may hold a lock.
    has_holders: bool,
}

/// A client, as the file names it.
struct Client {
    name: Process,
    /// Whether its operations overlap.
    is_pool: bool,
    /// Whether its operations stand in the file in another order than they took place in.
    is_disordered: bool,
    /// Its latest operation so far: the number in the file, and until when it took.
    latest: Option<(u32, u64)>,
    /// When each of its processes is free again, the first one first.
    free: BinaryHeap<Reverse<(u64, u32, bool)>>,
    processes: u32,
}

impl<'a> Sequences<'a> {
    pub(super) fn of(conventions: &'a Conventions) -> Self {
        Sequences {
            conventions,
            clients: Vec::new(),
            numbers: FxHashMap::default(),
            operations: Vec::new(),
            has_holders: false,
        }
    }

    /// Takes the next operation of the file.
    pub(super) fn push(&mut self, call: &Event, span: Span) {
        let client = match self.numbers.get(&call.process) {
            Some(client) => *client,
            None => {
                let client = index32(self.clients.len());
                self.numbers.insert(call.process.clone(), client);
                self.clients.push(Client::new(call.process.clone()));
                client
            }
        };
        self.has_holders |= match &call.f {
            Function::Acquire | Function::Release => true,
            Function::Other(word) => matches!(&**word, "lock" | "unlock"),
            _ => false,
        };
        self.operations.push((client, span));
    }

    /// Puts calls and ends in the order of their times. O(n log n).
    pub(super) fn order(mut self) -> Result<Ordered, ReadError> {
        let mut order: Vec<u32> = (0..index32(self.operations.len())).collect();
        order.sort_by_key(|&operation| {
            let (_, span) = self.operations[operation as usize];
            (span.start, span.free(), operation)
        });
        let warnings = self.find_pools(&order);
        let processes = self.processes(&order)?;
        let mut steps = Vec::with_capacity(2 * order.len());
        for (place, (operation, process)) in (0_u32..).zip(order.into_iter().zip(processes)) {
            let (_, span) = self.operations[operation as usize];
            let span = self.widened(span);
            let mut step = |is_end, time: u64, shown| {
                let process = process.clone();
                let step = Step {
                    operation,
                    is_end,
                    process,
                    time: shown,
                };
                steps.push((time, place, step));
            };
            step(false, span.start, Some(span.start));
            step(true, span.free(), span.end);
        }
        steps.sort_by_key(|(time, place, step)| (*time, *place, step.is_end));
        Ok(Ordered {
            steps: steps.into_iter().map(|(_, _, step)| step).collect(),
            warnings,
            clients: self.clients.len(),
        })
    }

    /// The clocks of others may have shown another time.
    fn widened(&self, span: Span) -> Span {
        let error = self.conventions.clock_error;
        Span {
            start: span.start.saturating_sub(error),
            end: span.end.map(|end| end.saturating_add(error)),
            ..span
        }
    }

    /// Finds clients that do several things at a time.
    fn find_pools(&mut self, order: &[u32]) -> Vec<Warning> {
        let mut first = None;
        let mut times = 0;
        for &operation in order {
            let (client, span) = self.operations[operation as usize];
            let client = &mut self.clients[client as usize];
            let until = match client.latest {
                Some((_, until)) if span.start < until => {
                    client.is_pool = true;
                    if client.name != Process::Client(NAMELESS) {
                        first.get_or_insert((client.name.clone(), span.line));
                        times += 1;
                    }
                    until
                }
                _ => span.start,
            };
            client.is_disordered |= client.latest.is_some_and(|(before, _)| before > operation);
            client.latest = Some((operation, until.max(span.free())));
        }
        let warning = first.map(|(client, line)| Warning::CallsOverlap {
            client: client.to_string().into(),
            line,
            times,
        });
        warning.into_iter().collect()
    }

    /// The process of each operation, in order.
    fn processes(&mut self, order: &[u32]) -> Result<Vec<Process>, ReadError> {
        let numbers = Numbers::of(&self.clients);
        let mut processes = Vec::with_capacity(order.len());
        for &operation in order {
            let (client, span) = self.operations[operation as usize];
            let wide = self.widened(span);
            let client = &mut self.clients[client as usize];
            let is_client = match &client.name {
                Process::Named(name) => !self.conventions.not_clients.contains(name),
                Process::Client(_) => true,
            };
            let process = if is_client { client.process(wide) } else { 0 };
            if process > 0 && self.has_holders {
                let place = Place {
                    line: span.line,
                    column: 1,
                };
                let problem = ReadProblem::HoldersOverlap;
                return Err(ReadError { place, problem });
            }
            processes.push(numbers.process(&client.name, process));
        }
        Ok(processes)
    }
}

impl Client {
    fn new(name: Process) -> Self {
        Client {
            is_pool: name == Process::Client(NAMELESS),
            name,
            is_disordered: false,
            latest: None,
            free: BinaryHeap::new(),
            processes: 0,
        }
    }

    /// Which of its processes does an operation: one that is free, or a new one. What ends when the
    /// next begins is before it, unless another thread may have done that.
    fn process(&mut self, span: Span) -> u32 {
        let free = self.free.peek().map(|Reverse(free)| *free);
        let follows = free.filter(|(until, _, was_instant)| {
            let unclear = self.is_disordered && (*was_instant || span.is_instant());
            *until < span.start || (*until == span.start && !self.is_pool && !unclear)
        });
        let process = match follows {
            Some((_, process, _)) => {
                self.free.pop();
                process
            }
            None => {
                self.processes += 1;
                self.processes - 1
            }
        };
        self.free
            .push(Reverse((span.free(), process, span.is_instant())));
        process
    }
}

/// How the processes of a client are called: the first one like itself, and further ones of client
/// 7 17 and 27, or 107 and 207 where there are more than ten clients.
struct Numbers {
    round: u64,
    /// The first process of operations that name no client.
    nameless: u64,
}

impl Numbers {
    fn of(clients: &[Client]) -> Self {
        let numbers = clients.iter().filter_map(|client| match client.name {
            Process::Client(number) if number != NAMELESS => Some(number),
            _ => None,
        });
        let highest = numbers.max().unwrap_or(0);
        let mut rounds = (1..=19).map(|digits| 10_u64.pow(digits));
        Numbers {
            round: rounds.find(|round| *round > highest).unwrap_or(u64::MAX),
            nameless: if clients.len() > 1 { 10_u64.pow(18) } else { 0 },
        }
    }

    fn process(&self, client: &Process, process: u32) -> Process {
        match client {
            Process::Client(NAMELESS) => Process::Client(self.nameless + u64::from(process)),
            Process::Client(number) => {
                let further = self.round.saturating_mul(process.into());
                Process::Client(number.saturating_add(further))
            }
            named if process == 0 => named.clone(),
            Process::Named(name) => Process::Named(format!("{name}/{}", process + 1).into()),
        }
    }
}
