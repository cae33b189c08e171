//! Decides which breakpoints are set, and which of their hits hold a thread for how long.
//!
//! There are only four debug registers, so the breakpoints take turns, for a *period* each. Within
//! a period, a host's budgets bound the time that its threads are held, so that no correct system
//! stalls, and the number of hits, which cost real time.

use std::collections::BTreeMap;
use std::time::Duration;

use rustix::io::Result;
use testimony_engine::plan::virtual_lab::CodeAddress;
use testimony_engine::{Moments, Nanos};

use crate::clocks::MILLISECOND;
use crate::kernel::size;
use crate::kernel::tracee::Tracee;
use crate::machine::Machine;
use crate::machine::stepping::BREAKPOINTS_MAX;
use crate::terms::Order;
use crate::terms::landmarks::{Hold, Point};
use crate::terms::requests::Host;

const PERIOD: u64 = 500 * MILLISECOND;
/// The longest hold. Another call has to arrive meanwhile, and no heartbeat should be missed.
const HOLD_MAX: u64 = 32 * MILLISECOND;
/// For how long the threads of a host are held in one period, together.
const HELD_MAX: u64 = 200 * MILLISECOND;
/// A breakpoint is taken away for the rest of its period after this many hits on a host.
const HITS_MAX: u64 = 100;
/// The nth hit of a breakpoint in a period holds its thread with the probability `EARLY_HITS /
/// (EARLY_HITS + n)`. So a rare instruction gets nearly as many holds as a frequent one.
const EARLY_HITS: u64 = 3;

pub(crate) struct Holding {
    instructions: Vec<CodeAddress>,
    /// The number of the only hit on each host that holds its thread, if the hits are not drawn.
    only_hit_to_hold: Option<u64>,
    /// The hits on each host since the run began.
    all_hits: BTreeMap<Host, u64>,
    moments: Moments,
    period: u64,
    usage: BTreeMap<Host, Usage>,
    holds: Vec<Hold>,
    /// The threads that are held now.
    held: BTreeMap<Tracee, OpenHold>,
}

/// What a host has used of its budgets in the present period.
#[derive(Default)]
struct Usage {
    held_nanos: u64,
    /// The hits of each breakpoint, by its index.
    hits: BTreeMap<usize, u64>,
}

struct OpenHold {
    index: usize,
    since: u64,
}

impl Holding {
    pub(super) fn new(order: &Order) -> Self {
        let name = format!("breakpoints of interleaving {}", order.interleaving);
        Holding {
            instructions: order.breakpoints.clone(),
            only_hit_to_hold: order.hit,
            all_hits: BTreeMap::new(),
            moments: Moments::new(order.seed, &name),
            period: 0,
            usage: BTreeMap::new(),
            holds: Vec::new(),
            held: BTreeMap::new(),
        }
    }

    /// The indexes of the breakpoints whose turn it is.
    fn active_breakpoints(&self) -> impl Iterator<Item = usize> + use<> {
        let count = self.instructions.len();
        let first = size(self.period) * BREAKPOINTS_MAX;
        (first..first + count.min(BREAKPOINTS_MAX)).map(move |index| index % count)
    }

    pub(super) fn breakpoints(
        &mut self,
        machine: &mut Machine,
        thread: Tracee,
        searched_for: u64,
    ) -> Result<Vec<u64>> {
        let mut addresses = Vec::new();
        if self.instructions.is_empty() {
            return Ok(addresses);
        }
        if self.period != searched_for / PERIOD {
            self.period = searched_for / PERIOD;
            self.usage.clear();
        }
        let indexes = self.active_breakpoints();
        let usage = self.usage.entry(machine.thread(thread)?.host).or_default();
        let mappings = machine.mappings(thread)?;
        for index in indexes {
            let hits = usage.hits.get(&index).copied().unwrap_or(0);
            if hits < HITS_MAX && usage.held_nanos < HELD_MAX {
                addresses.extend(mappings.address_of(&self.instructions[index]));
            }
        }
        Ok(addresses)
    }

    /// Decides whether to hold (suspend) a thread that has hit the breakpoint at `address`, so that
    /// other threads can race with it. Returns the nanoseconds of the hold, or `None` for no hold.
    pub(crate) fn draw_hold_duration(
        &mut self,
        machine: &mut Machine,
        thread: Tracee,
        address: u64,
    ) -> Result<Option<u64>> {
        let instruction = machine.mappings(thread)?.instruction_at(address);
        let Some(breakpoint) = self.active_breakpoint_at(&instruction) else {
            return Ok(None);
        };
        let thread_state = machine.thread(thread)?;
        let host = thread_state.host;
        let hits = self.count_hit(host, breakpoint);

        // Seed a generator for this hit alone, so that a replay without the other breakpoints
        // makes the same choice. The hit count tells apart hits at the same simulated time.
        let thread_id = thread_state.stable_id.key;
        let location_seed = thread_id ^ instruction.offset;
        let time_seed = Nanos(machine.moment + hits.of_this_breakpoint);
        let mut chance = self.moments.at(location_seed, time_seed);

        let should_hold = match self.only_hit_to_hold {
            // The run was configured to hold only at the nth hit on each host.
            Some(chosen_hit) => hits.of_all_breakpoints == chosen_hit,
            // The nth hit holds with the probability `EARLY_HITS / (EARLY_HITS + n)`. That falls
            // with each hit, so that hot code does not get all the holds.
            None => chance.below(EARLY_HITS + hits.of_this_breakpoint) < EARLY_HITS,
        };
        if !should_hold {
            return Ok(None);
        }

        // Charge the hold to the host's budget, which keeps a correct system from stalling.
        let duration = chance.between(MILLISECOND, HOLD_MAX);
        self.usage.entry(host).or_default().held_nanos += duration;
        Ok(Some(duration))
    }

    /// Counts a hit of a breakpoint on `host`, and returns the new counts.
    fn count_hit(&mut self, host: Host, breakpoint: usize) -> HitCounts {
        let usage = self.usage.entry(host).or_default();
        let of_this_breakpoint = usage.hits.entry(breakpoint).or_default();
        *of_this_breakpoint += 1;
        let of_all_breakpoints = self.all_hits.entry(host).or_default();
        *of_all_breakpoints += 1;
        HitCounts {
            of_this_breakpoint: *of_this_breakpoint,
            of_all_breakpoints: *of_all_breakpoints,
        }
    }

    /// The index of the breakpoint at this instruction, if it is set in the present period.
    fn active_breakpoint_at(&self, instruction: &CodeAddress) -> Option<usize> {
        self.active_breakpoints()
            .find(|index| self.instructions[*index] == *instruction)
    }

    /// Records that a thread is held at `address` from this point on.
    pub(crate) fn record_hold(
        &mut self,
        machine: &mut Machine,
        thread: Tracee,
        address: u64,
        point: Point,
    ) -> Result<()> {
        let open = OpenHold {
            index: self.holds.len(),
            since: machine.clock.now(),
        };
        self.held.insert(thread, open);
        self.holds.push(Hold {
            point,
            duration: Duration::ZERO,
            host: machine.thread(thread)?.host,
            at: machine.mappings(thread)?.instruction_at(address),
        });
        Ok(())
    }

    /// Notes that a thread goes on. A signal may end its hold early, and a pause late.
    pub(super) fn release(&mut self, thread: Tracee, now: u64) {
        if let Some(open) = self.held.remove(&thread) {
            self.holds[open.index].duration = Duration::from_nanos(now - open.since);
        }
    }

    /// All holds of the run. A thread that died while it was held counts as held for the longest
    /// time.
    pub(crate) fn take(&mut self) -> Vec<Hold> {
        for open in self.held.values() {
            self.holds[open.index].duration = Duration::from_nanos(HOLD_MAX);
        }
        std::mem::take(&mut self.holds)
    }
}

/// How often the threads of one host have hit breakpoints.
struct HitCounts {
    /// The hits of one breakpoint in the present period.
    of_this_breakpoint: u64,
    /// The hits of all breakpoints since the run began.
    of_all_breakpoints: u64,
}
