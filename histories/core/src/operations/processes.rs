//! Processes that go on after an unknown outcome are counted as new ones.
//!
//! A process calls one operation at a time. After an unknown outcome its operation stays open to
//! the end, so whatever goes on under its number must be another process. Fresh numbers lie above
//! all that the history uses, which is known only at its end; until then each life of a process
//! goes by a code.
//!
//! With a mutex a process keeps its identity: if its `acquire` timed out, it may hold the mutex and
//! release it. To take that for a release by another client would blame a correct lock.
//! Transactions keep their process too, because their sessions go on.

use rustc_hash::{FxHashMap, FxHashSet};

use crate::models::row::Contents;
use crate::models::table::Model;
use crate::operations::history::Clients;

/// The state of each process while a history is built.
#[derive(Clone, Debug, Default)]
pub struct Processes {
    /// Whether a process that goes on after an unknown outcome is still the same.
    lasting: bool,
    /// The current code of each process that has called. A process gets a new code after each
    /// unknown outcome.
    present: FxHashMap<u64, u32>,
    /// The incarnations of all processes, indexed by code, in the order of their first calls.
    lives: Vec<Life>,
}

/// One incarnation of a process, which ends when a call has an unknown outcome.
#[derive(Clone, Copy, Debug)]
struct Life {
    /// The process in the file.
    process: u64,
    /// Whether this life follows an unknown outcome and needs a fresh process number.
    later: bool,
    /// Whether this life ended in an unknown outcome.
    lost: bool,
    state: State,
}

/// The state of a process since its last unknown outcome.
#[derive(Clone, Copy, Debug, Default)]
pub struct State {
    /// The index of the process's current incarnation, once it has called.
    pub code: u32,
    /// The process's open operation.
    pub open: Option<u32>,
    /// The last operation of the process that is known to have taken effect.
    pub completed: Option<u32>,
}

/// The process that called.
#[derive(Clone, Copy, Debug)]
pub struct Caller {
    /// The index of the process's incarnation, dense from 0. Each unknown outcome ends an
    /// incarnation.
    pub code: u32,
    /// Whether the caller counts as a new process, because an earlier call had an unknown outcome.
    pub later: bool,
}

impl Processes {
    /// The processes of a history of this model.
    pub fn of(model: Model) -> Self {
        if are_lasting(model) {
            Processes::lasting()
        } else {
            Processes::default()
        }
    }

    /// Processes that go on after an unknown outcome as the same.
    pub(crate) fn lasting() -> Self {
        Processes {
            lasting: true,
            ..Processes::default()
        }
    }

    /// The state of a process before its next event.
    pub fn state(&self, process: u64) -> State {
        let life = self.present.get(&process).map(|&code| self.life(code));
        life.map_or_else(State::default, |life| {
            if life.lost {
                // The next life has no open call, but still follows the last completed operation.
                State {
                    open: None,
                    ..life.state
                }
            } else {
                life.state
            }
        })
    }

    /// A process calls an operation.
    pub fn call(&mut self, process: u64, operation: u32) -> Caller {
        let code = match self.present.get(&process) {
            Some(&code) if !self.life(code).lost => code,
            earlier => {
                let completed = earlier.and_then(|&code| self.life(code).state.completed);
                self.begin(process, earlier.is_some() && !self.lasting, completed)
            }
        };
        let life = &mut self.lives[code as usize];
        life.state.open = Some(operation);
        Caller {
            code,
            later: life.later,
        }
    }

    /// The open operation of a process ends; `happened` if it is known to have taken effect.
    pub fn end(&mut self, process: u64, happened: bool) {
        if let Some(life) = self.present_life(process) {
            let operation = life.state.open.take();
            if happened {
                life.state.completed = operation;
            }
        }
    }

    /// The open operation of a process ends, with an unknown outcome.
    pub fn end_unknown(&mut self, process: u64) {
        if let Some(life) = self.present_life(process) {
            life.lost = true;
        }
    }

    /// The [numbers](Processes::numbers), and the client behind each fresh one.
    pub fn numbers_and_clients(self) -> (Vec<u64>, Clients) {
        let recorded: Vec<u64> = self.lives.iter().map(|life| life.process).collect();
        let numbers = self.numbers();
        let pairs = numbers.iter().copied().zip(recorded);
        let mut clients: Vec<(u64, u64)> =
            pairs.filter(|(number, client)| number != client).collect();
        clients.sort_unstable();
        (numbers, clients.into())
    }

    /// The number of each life, by its code: that of the file for the first. A later one has a
    /// number above all that the file uses, and its last digits are those of the process in the
    /// file: after process 7 come 17, 27 and so on, or 107 and 207 where there are more than ten.
    pub fn numbers(self) -> Vec<u64> {
        let used: FxHashSet<u64> = self.present.keys().copied().collect();
        let highest = used.iter().max().copied().unwrap_or(0);
        let mut rounds = (1..=19).map(|digits| 10_u64.pow(digits));
        let round = rounds.find(|round| *round > highest);
        let mut last: FxHashMap<u64, u64> = FxHashMap::default();
        let mut free = (0..).filter(|number| !used.contains(number));
        let number = |life: Life| {
            if !life.later {
                return life.process;
            }
            let last = last.entry(life.process).or_insert(life.process);
            let next = round.and_then(|round| last.checked_add(round));
            match next {
                Some(next) => {
                    *last = next;
                    next
                }
                // The next number would overflow, so take any unused one.
                None => free.next().unwrap_or_default(),
            }
        };
        self.lives.into_iter().map(number).collect()
    }

    fn begin(&mut self, process: u64, later: bool, completed: Option<u32>) -> u32 {
        let code = crate::events::place::index32(self.lives.len());
        self.present.insert(process, code);
        self.lives.push(Life {
            process,
            later,
            lost: false,
            state: State {
                code,
                open: None,
                completed,
            },
        });
        code
    }

    fn life(&self, code: u32) -> Life {
        self.lives[code as usize]
    }

    fn present_life(&mut self, process: u64) -> Option<&mut Life> {
        let code = *self.present.get(&process)?;
        self.lives.get_mut(code as usize)
    }
}

/// Whether a process that goes on after an unknown outcome is still the same to an object.
pub(crate) fn are_lasting(model: Model) -> bool {
    model.contents() == Contents::Holder || model == Model::Txn
}
