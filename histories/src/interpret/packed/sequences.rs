//! From operations with two times to events in order, in which each process does one thing at a
//! time.
//!
//! A recorder's "client" may be a pool of threads or goroutines. Its operations overlap, and those
//! that do get processes of their own.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::sync::Arc;

use rustc_hash::FxHashSet;
use testimony_core::{Place, Process, ReadError, ReadProblem, Warning};

use super::{Packed, PairEnd, Slot};

/// The client of operations that name none. It gets as many processes as their overlaps need.
pub(crate) const NAMELESS: u64 = u64::MAX;

impl Slot {
    fn start(&self) -> u64 {
        self.times[0]
    }

    /// When the operation's process can call again: at its end, or at its start if it has no end.
    fn busy_until(&self) -> u64 {
        self.times[1].max(self.start())
    }

    fn is_instant(&self) -> bool {
        self.time(true) == Some(self.start())
    }
}

/// A client, as the file names it.
struct Client {
    name: Process,
    /// Whether the client's operations overlap.
    is_pool: bool,
    /// Whether the client's operations stand in the file in another order than they took place in.
    is_disordered: bool,
    /// The number in the file of the client's latest operation so far.
    latest: Option<u32>,
    /// The latest end of the client's operations so far.
    busy_until: u64,
    /// The client's busy processes, with the one that is free soonest on top.
    busy: BinaryHeap<Reverse<BusyProcess>>,
    /// The client's other processes, with the first on top.
    idle: BinaryHeap<Reverse<u32>>,
    processes: u32,
}

/// A process of a client, and the end of its latest operation.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct BusyProcess {
    until: u64,
    process: u32,
    /// Whether the process's latest operation began and ended at the same time.
    was_instant: bool,
}

impl Packed {
    /// Turns operations with a start and an end time into one timeline of calls and completions.
    /// O(n log n).
    ///
    /// A process may have only one call open at a time, so a client whose calls overlap is split
    /// into several processes, with a warning.
    pub(crate) fn order_operations(
        &mut self,
        not_clients: &[Arc<str>],
        has_locks: bool,
    ) -> Result<Option<Warning>, ReadError> {
        let by_start_time = self.operations_by_start_time();
        let mut clients = self.take_clients();
        let overlap_warning = self.mark_overlapping_clients(&mut clients, &by_start_time);
        let numbering = ProcessNumbers::new(&clients);

        // Give each operation to a process of its client that is idle at the time.
        for &index in &by_start_time {
            let operation = &self.slots[index as usize];
            let client = &mut clients[operation.process as usize];
            let process_index = client.assign_process_unless_excluded(operation, not_clients);

            // A lock belongs to one process, so refuse to split a client that may hold one.
            let is_split = process_index > 0;
            if is_split && has_locks {
                return Err(overlapping_holders_error(operation.line));
            }

            let process = numbering.process(&client.name, process_index);
            self.slots[index as usize].process = self.code(&process);
        }

        self.steps = self.interleave(&by_start_time);
        Ok(overlap_warning)
    }

    /// The numbers of all operations, sorted by start and then by end.
    fn operations_by_start_time(&self) -> Vec<u32> {
        let mut order: Vec<u32> = (0..self.len()).collect();
        order.sort_by_key(|&number| {
            let slot = &self.slots[number as usize];
            (slot.start(), slot.busy_until())
        });
        order
    }

    /// Empties the table of processes, and returns a client for each, indexed by its former code.
    fn take_clients(&mut self) -> Vec<Client> {
        let clients = self.processes.drain(..).map(Client::new).collect();
        self.codes.clear();
        clients
    }

    /// Does the same for events that ids have paired. Unless `is_by_times`, their lines order them.
    pub(crate) fn order_linked_events(
        &mut self,
        is_by_times: bool,
        not_clients: &[Arc<str>],
        has_locks: bool,
    ) -> Result<Option<Warning>, ReadError> {
        // Positions stand in for times meanwhile, and a note without a call begins where it ends.
        let recorded: Vec<[u64; 2]> = self.slots.iter().map(|slot| slot.times).collect();
        for (position, step) in (0..).zip(&self.steps) {
            let slot = &mut self.slots[step.operation_id() as usize];
            if !is_by_times {
                slot.times[usize::from(step.is_end())] = position;
            }
            if slot.kinds[0].is_none() {
                slot.times[0] = slot.times[1];
            }
        }

        let warning = self.order_operations(not_clients, has_locks)?;

        for (slot, times) in self.slots.iter_mut().zip(recorded) {
            slot.times = times;
        }
        self.steps.retain(|step| {
            self.slots[step.operation_id() as usize].kinds[usize::from(step.is_end())].is_some()
        });
        Ok(warning)
    }

    /// Whether a call begins at the very time at which another has ended.
    pub(crate) fn has_ties(&self) -> bool {
        self.steps.windows(2).any(|steps| {
            let time = self.time(steps[0]);
            steps[0].is_end() && !steps[1].is_end() && time.is_some() && time == self.time(steps[1])
        })
    }

    /// Whether every event has a time.
    pub(crate) fn is_timed(&self) -> bool {
        self.steps.iter().all(|step| self.time(*step).is_some())
    }

    /// The lines on which the times of whole operations begin anew, for clients that have called
    /// before. The joined files of several clients have no such line. O(n).
    pub(crate) fn restarts(&self) -> Vec<u32> {
        let mut starts = vec![0];
        for (at, pair) in (1..).zip(self.slots.windows(2)) {
            let first = &self.slots[starts[starts.len() - 1]];
            // A slow call is logged late, but it does not end before the previous line began.
            let goes_back = pair[1].end_time().is_some_and(|end| end < pair[0].start());
            let is_early = pair[1].start() <= first.start().midpoint(pair[0].busy_until());
            if goes_back && is_early && pair[0].line < pair[1].line {
                starts.push(at);
            }
        }
        let Some(&second) = starts.get(1) else {
            return Vec::new();
        };
        let (first, others) = self.slots.split_at(second);
        let clients: FxHashSet<u32> = first.iter().map(|slot| slot.process).collect();
        let goes_on = others.iter().any(|slot| clients.contains(&slot.process));
        // Lines in no order at all leave blocks that are too short to be runs.
        starts.push(self.slots.len());
        if !goes_on || starts.windows(2).any(|run| run[1] - run[0] < 2) {
            return Vec::new();
        }
        starts[1..starts.len() - 1]
            .iter()
            .map(|&at| self.slots[at].line)
            .collect()
    }

    /// The calls of operations in this order, and each end before the first later call.
    fn interleave(&self, order: &[u32]) -> Vec<PairEnd> {
        let mut steps = Vec::with_capacity(2 * order.len());
        let mut open = BinaryHeap::new();
        let end = |place: usize| PairEnd::completion(order[place]);
        for (place, &number) in order.iter().enumerate() {
            let slot = &self.slots[number as usize];
            while let Some(&Reverse((free, earlier))) = open.peek()
                && free <= slot.start()
            {
                steps.push(end(earlier));
                open.pop();
            }
            steps.push(PairEnd::call(number));
            open.push(Reverse((slot.busy_until(), place)));
        }
        while let Some(Reverse((_, place))) = open.pop() {
            steps.push(end(place));
        }
        steps
    }

    /// Finds clients that do several things at a time.
    fn mark_overlapping_clients(&self, clients: &mut [Client], order: &[u32]) -> Option<Warning> {
        let mut first = None;
        let mut times = 0;
        for &operation in order {
            let span = &self.slots[operation as usize];
            let client = &mut clients[span.process as usize];
            if span.start() < client.busy_until {
                client.is_pool = true;
                if client.name != Process::Client(NAMELESS) {
                    first.get_or_insert_with(|| (client.name.clone(), span.line));
                    times += 1;
                }
            }
            client.is_disordered |= client.latest.is_some_and(|before| before > operation);
            client.latest = Some(operation);
            client.busy_until = client.busy_until.max(span.start()).max(span.busy_until());
        }
        first.map(|(client, line)| Warning::CallsOverlap {
            client: client.to_string().into(),
            line,
            times,
        })
    }
}

/// The error for a client that may hold a lock, and whose calls overlap on `line`.
fn overlapping_holders_error(line: u32) -> ReadError {
    ReadError {
        place: Place { line, column: 1 },
        problem: ReadProblem::HoldersOverlap,
    }
}

impl Client {
    fn new(name: Process) -> Self {
        Client {
            is_pool: name == Process::Client(NAMELESS),
            name,
            is_disordered: false,
            latest: None,
            busy_until: 0,
            busy: BinaryHeap::new(),
            idle: BinaryHeap::new(),
            processes: 0,
        }
    }

    /// Like [`Self::assign_process`], but a name in `excluded` always gets its first process.
    fn assign_process_unless_excluded(&mut self, span: &Slot, excluded: &[Arc<str>]) -> u32 {
        match &self.name {
            Process::Named(name) if excluded.contains(name) => 0,
            _ => self.assign_process(span),
        }
    }

    /// Assigns an operation to a free process of the client, or to a new one. A process that ends
    /// just as the operation begins counts as free, unless the order of the two is uncertain.
    fn assign_process(&mut self, span: &Slot) -> u32 {
        while let Some(&Reverse(busy)) = self.busy.peek() {
            let unclear = self.is_disordered && (busy.was_instant || span.is_instant());
            let has_just_ended = busy.until == span.start() && !self.is_pool && !unclear;
            if busy.until >= span.start() && !has_just_ended {
                break;
            }
            self.busy.pop();
            self.idle.push(Reverse(busy.process));
        }

        // The first process is preferred, so that one overlap does not split the session for ever.
        let process = match self.idle.pop() {
            Some(Reverse(process)) => process,
            None => {
                self.processes += 1;
                self.processes - 1
            }
        };
        self.busy.push(Reverse(BusyProcess {
            until: span.busy_until(),
            process,
            was_instant: span.is_instant(),
        }));
        process
    }
}

/// How the processes of a client are called: the first one like itself, and further ones of client
/// 7 17 and 27, or 107 and 207 where there are more than ten clients.
struct ProcessNumbers {
    round: u64,
    /// The first process of operations that name no client.
    nameless: u64,
}

impl ProcessNumbers {
    fn new(clients: &[Client]) -> Self {
        let numbers = clients.iter().filter_map(|client| match client.name {
            Process::Client(number) if number != NAMELESS => Some(number),
            _ => None,
        });
        let highest = numbers.max().unwrap_or(0);
        let mut rounds = (1..=19).map(|digits| 10_u64.pow(digits));
        ProcessNumbers {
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
