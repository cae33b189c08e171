//! Shows races between two instructions, by holding a thread where no system call would.
//!
//! A race needs another thread to run inside its window. Such a window ends at an instruction that
//! touches shared memory: an atomic one, which takes a lock again, or a store of a value that was
//! loaded just before. One run single-steps the nodes and lists those instructions (`sampling`).
//! Other runs get some of them as breakpoints, and hold the threads that arrive there (`holding`).
//! If one instruction makes both the load and the store, the hold lies inside it (`splitting`).

mod holding;
mod instruction;
mod sampling;
mod splitting;

use std::collections::BTreeMap;
use std::time::Duration;

use rustix::io::Result;
use testimony_engine::CodeSample;

use crate::kernel::tracee::{Stop, Tracee};
use crate::machine::Machine;
use crate::terms::Order;
use crate::terms::requests::Host;
use holding::Holding;
use sampling::Sampler;
use splitting::{PendingStore, Split};

pub(crate) struct Races {
    /// Since when threads may be held and stepped, if they may.
    allowed_since: Option<u64>,
    pub(crate) holding: Holding,
    /// The stores that held threads make when they go on.
    pending: BTreeMap<Tracee, Box<PendingStore>>,
    sampler: Option<Sampler>,
}

impl Races {
    pub(crate) fn new(order: &Order) -> Self {
        Races {
            allowed_since: None,
            holding: Holding::new(order),
            pending: BTreeMap::new(),
            sampler: order
                .sampling
                .map(|size| Sampler::new(size, order.sample_time)),
        }
    }

    pub(crate) fn allow(&mut self, is_allowed: bool, now: u64) {
        self.allowed_since = is_allowed.then_some(now);
    }

    /// For how long races have been searched for, if they are and this thread belongs to a node.
    fn searched_for(&self, machine: &Machine, thread: Tracee) -> Option<u64> {
        let since = self.allowed_since?;
        let record = machine.threads.get(&thread)?;
        let is_of_node = record.host != Host::FIRST && record.process != machine.first_process;
        is_of_node.then(|| machine.moment - since)
    }

    /// Notes that a thread is about to run its own code, in a new turn.
    pub(crate) fn begin_turn(&mut self, machine: &Machine, thread: Tracee) -> Result<()> {
        self.holding.release(thread, machine.clock.now());
        if let Some(store) = self.pending.remove(&thread) {
            store.finish(thread)?;
        }

        let searched_for = self.searched_for(machine, thread);
        match &mut self.sampler {
            Some(sampler) => sampler.begin_turn(machine, thread, searched_for),
            None => Ok(()),
        }
    }

    /// Lets a thread that is about to be held make the load of its instruction, if that is an
    /// unlocked read-modify-write. Returns a stop that has come in between.
    pub(crate) fn split(&mut self, machine: &mut Machine, thread: Tracee) -> Result<Option<Stop>> {
        match splitting::split_next_instruction(machine, thread)? {
            Split::Undivided => {}
            Split::Pending(store) => drop(self.pending.insert(thread, store)),
            Split::Stopped(stop) => return Ok(Some(stop)),
        }
        Ok(None)
    }

    /// Single-steps a thread if its turn is sampled. Returns its next stop, or `None` if it is to
    /// run at full speed. `on_step` is called for each instruction, and gives the real time.
    pub(crate) fn sample(
        &mut self,
        machine: &mut Machine,
        thread: Tracee,
        on_step: &dyn Fn() -> Duration,
    ) -> Result<Option<Stop>> {
        match &mut self.sampler {
            Some(sampler) => sampler.step(machine, thread, on_step),
            None => Ok(None),
        }
    }

    /// The addresses at which this thread may be held at present.
    pub(crate) fn breakpoints(
        &mut self,
        machine: &mut Machine,
        thread: Tracee,
    ) -> Result<Vec<u64>> {
        match self.searched_for(machine, thread) {
            Some(time) => self.holding.breakpoints(machine, thread, time),
            None => Ok(Vec::new()),
        }
    }

    pub(crate) fn take_sample(&mut self) -> Option<CodeSample> {
        self.sampler.take().map(Sampler::finish)
    }
}
