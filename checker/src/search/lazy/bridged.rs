//! The search with lazy writes for a register with any number of unknown outcomes.
//!
//! An update of unknown outcome, a *spare*, stays open for ever. The other searches try each spare
//! at every dead end, and take configurations for different if they have spent different ones. With
//! hundreds of spares they do not get back from one wrong guess. This search differs in two ways:
//!
//! - Spares happen only on demand, as a *bridge*: the shortest chain of them after which an open
//!   operation is legal.
//! - A dead end remembers only those used spares that it would have needed, its *blame*. The same
//!   configuration is then skipped wherever these spares are used, whichever others are left.
//!
//! [`thrift`] keeps spares for the operations that cannot do without them.
//!
//! The search does not try every bridge, so it only finds orders, and its failure proves nothing.
//! Before it starts, [`overwritten`] refutes the plain stale reads.

mod bridges;
mod overwritten;
mod spares;
#[cfg(test)]
mod tests;
mod thrift;

use super::arithmetic::{Arithmetic, Formula, States};
use super::dead::Dead;
use super::moves::{Move, has};
use super::position::{Here, SLOTS, Walker, slots_of};
use super::rules::{Row, Rules};
use super::trail::HIDDEN;
use crate::search::found::LOOKS_PER_STEP;
use crate::search::{Found, Limits, SearchAnswer, Work};
use crate::spec::verdict::Reason;
use bridges::{Bridge, BridgeFinder, Goal};
use spares::{Blame, Claim, Spares};
use thrift::{RESTART_DISTANCE, Thrift};

/// The first attempt uses unknown updates without waiting.
const NO_PATIENCE: u64 = 0;
/// The steps without progress after which the second attempt lets unknown updates happen.
const FIRST_PATIENCE: u64 = 32;
/// The factor by which each further attempt waits longer before it uses unknown updates.
const PATIENCE_GROWTH: u64 = 4;
/// A further attempt is made only if the step budget is at least this many times the steps that the
/// attempt may take without progress.
const STALLS_PER_ATTEMPT: u64 = 128;
/// When the search is stuck, only operations within this many returns of that point may reserve an
/// update of unknown outcome.
const CLAIM_DISTANCE: u32 = 12;

/// Searches for a legal order of a register's operations, of which any number may have an unknown
/// outcome. Those are applied only where they make another operation legal.
///
/// `rows` have no links, and are in call order. Returns `None` if the object is no register, or
/// more than 64 completed operations are open at once.
pub(crate) fn search_bridged(
    object: Arithmetic,
    rows: &[Row<Formula>],
    limits: Limits<'_>,
) -> Option<Found> {
    let is_register = object.states == States::Names;
    if !is_register {
        return None;
    }
    let walker = Walker::from_completed(object, rows)?;

    // Look for an obviously stale read first, because the search cannot prove a history illegal.
    if let Some(stale_read) = overwritten::first_stale(&walker) {
        return Some(Found {
            furthest: Some(stale_read),
            ..Found::impossible()
        });
    }

    let first_result = attempt(walker, NO_PATIENCE, limits);
    retry_while_stuck(first_result, object, rows, limits)
}

/// Repeats a search that got stuck, while steps are left. Each retry waits longer before it uses
/// updates of unknown outcome.
fn retry_while_stuck(
    mut result: Found,
    object: Arithmetic,
    rows: &[Row<Formula>],
    limits: Limits<'_>,
) -> Option<Found> {
    // Cap the retries by the history's length: one attempt searches a short history exhaustively,
    // so a longer wait cannot help.
    let useful_steps = limits.steps.min((rows.len() as u64).saturating_pow(2));
    let max_patience = useful_steps / STALLS_PER_ATTEMPT;

    let mut patience = FIRST_PATIENCE;
    while result.answer == SearchAnswer::GaveUp(Reason::Steps)
        && result.work.steps < limits.steps
        && patience <= max_patience
    {
        let steps = limits.steps - result.work.steps;
        let walker = Walker::from_completed(object, rows)?;
        let mut retry = attempt(walker, patience, Limits { steps, ..limits });
        retry.work += result.work;
        result = retry.after(&result);
        patience *= PATIENCE_GROWTH;
    }
    Some(result)
}

/// Runs the search once. It uses updates of unknown outcome only after `patience` steps without
/// progress, or freely if that is 0. It finds an order or gives up.
fn attempt(walker: Walker<'_, Arithmetic>, patience: u64, limits: Limits<'_>) -> Found {
    let mut search = BridgedSearch::new(walker, patience);
    let end = search.run(limits);

    Found {
        work: Work {
            steps: search.steps(),
            stored: search.dead.len() as u64,
        },
        furthest: search.walker.returning_at(search.furthest),
        states: 0,
        answer: match end {
            Ok(()) => SearchAnswer::Order(search.walker.trail.order()),
            Err(reason) => SearchAnswer::GaveUp(reason),
        },
    }
}

struct BridgedSearch<'a> {
    walker: Walker<'a, Arithmetic>,
    spares: Spares,
    thrift: Thrift,
    /// How many operations had been called when the last write took effect. Only those can still be
    /// linearized before that write.
    called_at_write: u32,
    frames: Vec<BridgedFrame>,
    dead: Dead,
    /// For each dead configuration, the unknown updates that it needed but had already spent.
    blames: Vec<Blame>,
    blame_bytes: usize,
    /// For each operation, whether the search has hit a dead end at its return.
    has_failed_at: Vec<bool>,
    /// How many entries of `has_failed_at` are true.
    obstacles: usize,
    /// The unknown updates that were needed but unavailable where the search has stalled.
    claims: Vec<Claim>,
    furthest: u32,
    turns: u64,
    looks: u64,
}

struct BridgedFrame {
    here: Here,
    called_at_write: u32,
    trail: u32,
    spent: usize,
    guess: Option<Move>,
    /// The alternatives to the guessed move. They are listed only when it fails, which is rare.
    others: Option<Box<Alternatives>>,
}

/// The untried alternatives of a search frame: moves of open operations, and chains of unknown
/// updates (bridges). The last of each list is tried next.
#[derive(Default)]
struct Alternatives {
    moves: Vec<Move>,
    bridges: Vec<Bridge>,
    /// The classes of unknown updates not to use here, because a later operation ran out of them
    /// when that was tried.
    avoided: Vec<usize>,
    /// The search's `obstacles` plus the length of `avoided` when `bridges` was computed. It is
    /// computed again if that sum changes.
    listed_for: Option<usize>,
    blame: Blame,
}

impl<'a> BridgedSearch<'a> {
    fn new(walker: Walker<'a, Arithmetic>, patience: u64) -> Self {
        let rows = walker.rows;
        BridgedSearch {
            walker,
            spares: Spares::among(rows),
            thrift: Thrift::new(patience, rows.len()),
            called_at_write: 0,
            frames: Vec::new(),
            dead: Dead::default(),
            blames: Vec::new(),
            blame_bytes: 0,
            has_failed_at: vec![false; rows.len()],
            obstacles: 0,
            claims: Vec::new(),
            furthest: 0,
            turns: 0,
            looks: 0,
        }
    }

    fn run(&mut self, limits: Limits<'_>) -> Result<(), Reason> {
        while let Some(slot) = self.walker.advance(self.walker.returns()) {
            self.furthest = self.furthest.max(self.walker.here.position);
            self.turns += 1;
            if let Some(reason) = limits.exhausted(self.steps(), self.turns, || self.bytes()) {
                return Err(reason);
            }
            if self
                .thrift
                .has_stalled(self.walker.here.position, self.steps())
                || !self.step(slot)
            {
                // Other searches may still find an order, or prove that there is none.
                self.recover().ok_or(Reason::Steps)?;
            }
        }
        Ok(())
    }

    /// After a stall, lets more operations use unknown updates. If all may already, it reserves an
    /// update that was lacking, and goes back to where that was spent. `None` if there is none.
    fn recover(&mut self) -> Option<()> {
        let claims = std::mem::take(&mut self.claims);
        if let Some(position) = self.thrift.allow_more_bridges(&self.walker, self.steps()) {
            self.start_again(position);
            return Some(());
        }
        let spare = self.spares.reserve(&claims)?;
        while self.spares.is_spent(spare) {
            self.drop_frame()?;
        }
        self.start_again(self.walker.here.position.saturating_sub(RESTART_DISTANCE));
        self.thrift
            .begin_at(self.walker.here.position, self.steps());
        Some(())
    }

    /// Makes the guessed move, or backtracks. Returns false if nothing is left to try.
    fn step(&mut self, returning: u8) -> bool {
        let is_valid = |entry: usize| self.spares.are_spent(&self.blames[entry]);
        if let Some(entry) = self.dead.find(&self.walker.here, is_valid) {
            return self.backtrack(self.blames[entry].clone());
        }
        let guess = self.walker.guess(returning);
        self.frames.push(BridgedFrame {
            here: self.walker.here,
            called_at_write: self.called_at_write,
            trail: self.walker.trail.len(),
            spent: self.spares.spent.len(),
            guess,
            others: None,
        });
        let Some(guess) = guess else {
            return self.backtrack(Blame::default());
        };
        self.make(guess, returning);
        true
    }

    /// Backtracks to `position` and forgets all dead ends, because they may be passable now that
    /// unknown updates are allotted differently.
    fn start_again(&mut self, position: u32) {
        while self.walker.here.position > position && self.drop_frame().is_some() {}
        self.dead = Dead::default();
        self.blames.clear();
        self.blame_bytes = 0;
    }

    fn drop_frame(&mut self) -> Option<()> {
        let frame = self.frames.pop()?;
        self.go_back(&frame);
        while self.spares.take_back(frame.spent).is_some() {}
        Some(())
    }

    /// Restores a frame's configuration, except for the spent unknown updates. Returns the slot of
    /// the operation that returns there.
    fn go_back(&mut self, frame: &BridgedFrame) -> u8 {
        self.walker.trail.truncate(frame.trail);
        self.called_at_write = frame.called_at_write;
        self.walker.go_back(&frame.here)
    }

    /// Backtracks to the last frame with an untried alternative, and takes it. Returns false if
    /// there is none. `blame` holds the spent updates that the failed branch needed.
    fn backtrack(&mut self, mut blame: Blame) -> bool {
        while let Some(mut frame) = self
            .frames
            .pop_if(|frame| self.thrift.may_go_back_to(frame.here.position))
        {
            let slot = self.go_back(&frame);
            self.looks += blame.len() as u64;
            let others = frame.others.get_or_insert_with(|| {
                let mut others = Box::<Alternatives>::default();
                self.walker.list(slot, frame.guess, &mut others.moves);
                others
            });
            while let Some(spare) = self.spares.take_back(frame.spent) {
                if blame.before_spending(spare.class) && !others.avoided.contains(&spare.class) {
                    others.avoided.push(spare.class);
                }
            }
            others.blame.merge(&blame);
            if self.take_next(others, slot) {
                self.frames.push(frame);
                return true;
            }
            blame = std::mem::take(&mut others.blame);
            self.record_dead_end(slot, &blame);
        }
        false
    }

    /// Makes the next untried move, or else applies the next bridge. Returns false if none is left.
    fn take_next(&mut self, others: &mut Alternatives, returning: u8) -> bool {
        if let Some(next) = others.moves.pop() {
            self.make(next, returning);
            return true;
        }
        if self.walker.here.needs_update {
            return false;
        }
        let learnt = Some(self.obstacles + others.avoided.len());
        if others.bridges.is_empty() && others.listed_for != learnt {
            others.listed_for = learnt;
            self.list_bridges(others, returning);
        }
        let Some(bridge) = others.bridges.pop() else {
            return false;
        };
        self.apply_bridge(&bridge);
        true
    }

    /// Lists the bridges that are worth trying, the best one last. A bridge is a chain of updates
    /// of unknown outcome that makes an open operation legal: for a read of 3, it may be a
    /// timed-out write of 2 and a timed-out swap of 2 for 3.
    fn list_bridges(&mut self, alternatives: &mut Alternatives, returning: u8) {
        // Where the search is stuck, collect the updates that it lacks, to reserve one on a retry.
        let mut claims = std::mem::take(&mut self.claims);
        let mut finder = BridgeFinder {
            walker: &self.walker,
            spares: &self.spares,
            avoided: &alternatives.avoided,
            blame: &mut alternatives.blame,
            claims: self.is_stuck_nearby().then_some(&mut claims),
            bridges: Vec::new(),
            looks: 0,
        };

        self.find_bridges_before_last_write(&mut finder, returning);
        self.find_bridges_now(&mut finder, returning);

        self.looks += finder.looks;
        alternatives.bridges = finder.bridges;
        self.claims = claims;
        self.sort_best_last(&mut alternatives.bridges, returning);
    }

    /// Whether the search is close to its furthest return, and cannot allow more bridges there.
    fn is_stuck_nearby(&self) -> bool {
        self.thrift.is_last_stage()
            && self.walker.here.position + CLAIM_DISTANCE >= self.thrift.furthest
    }

    /// Finds the bridges that let the returning operation happen just before the last write.
    fn find_bridges_before_last_write(&self, finder: &mut BridgeFinder<'_>, returning: u8) {
        let here = &self.walker.here;
        if has(here.open_at_last_write, returning)
            && !has(here.writes, returning)
            && self.thrift.may_bridge(self.walker.op(returning))
        {
            finder.add(Goal {
                slot: returning,
                is_before_last_write: true,
                called: self.called_at_write,
            });
        }
    }

    /// Finds the bridges that let an open operation happen now. A read that does not return yet
    /// gets one only if the search has failed at its return before.
    fn find_bridges_now(&self, finder: &mut BridgeFinder<'_>, returning: u8) {
        let here = &self.walker.here;
        let pending_non_writes = (here.pure | here.updates) & !here.done;
        for slot in slots_of(pending_non_writes) {
            let op = self.walker.op(slot);
            let has_failed_before = self.has_failed_at[op as usize];
            let is_worth_trying = slot == returning || has_failed_before || has(here.updates, slot);
            if is_worth_trying
                && self.thrift.may_bridge(op)
                && !self.walker.at(slot).label.is_legal_at(here.state)
            {
                finder.add(Goal {
                    slot,
                    is_before_last_write: false,
                    called: here.called,
                });
            }
        }
    }

    /// Prefers chains that help the returning operation, then those that use no unknown write, then
    /// short ones. A write is legal in every state, so it is worth saving for later.
    fn sort_best_last(&self, bridges: &mut [Bridge], returning: u8) {
        bridges.sort_by_key(|bridge| {
            let spends_write = self.spares.classes[bridge.classes[0]].from.is_none();
            (
                bridge.goal.slot != returning,
                spends_write,
                bridge.classes.len(),
            )
        });
        bridges.reverse();
    }

    fn make(&mut self, next: Move, returning: u8) {
        if let Move::Now(slot) = next
            && self.walker.rules.overwrites(&self.walker.at(slot).label)
        {
            self.called_at_write = self.walker.here.called;
        }
        self.walker.make(next, returning);
    }

    /// Linearizes a chain of updates of unknown outcome, after the open write that starts it if
    /// there is one, and then the operation that the chain makes legal.
    fn apply_bridge(&mut self, bridge: &Bridge) {
        let goal = bridge.goal;
        if let Some(write) = bridge.write {
            self.update(write, goal);
        }
        for &class in &bridge.classes {
            // The walker has no slots for unknown updates here, so each borrows the slot `SLOTS`.
            self.walker.open[usize::from(SLOTS)] = self.spares.spend(class);
            self.update(SLOTS, goal);
        }
        if !has(self.walker.here.done, goal.slot) {
            self.update(goal.slot, goal);
        }
        self.walker.here.used = 0;
        self.walker.here.needs_update = false;
    }

    /// Linearizes one update of a chain that makes `goal` legal: now, or just before the last write
    /// if the goal goes there. The value that it writes does not depend on the state.
    fn update(&mut self, slot: u8, goal: Goal) {
        if goal.is_before_last_write {
            let here = self.walker.here;
            self.walker
                .apply(here.state, slot, HIDDEN, here.open_at_last_write);
        } else {
            self.make(Move::Now(slot), goal.slot);
        }
    }

    /// Remembers the current configuration as a dead end, with the already used unknown updates
    /// that it needed (`blame`). Also marks the returning operation as one at which the search has
    /// failed.
    fn record_dead_end(&mut self, returning: u8, blame: &Blame) {
        // After `needs_update` only some moves were tried, so the configuration need not be dead.
        if self.walker.here.needs_update {
            return;
        }
        self.dead.insert(&self.walker.here);
        self.blames.push(blame.clone());
        self.blame_bytes += blame.bytes();
        let op = self.walker.op(returning) as usize;
        self.obstacles += usize::from(!self.has_failed_at[op]);
        self.has_failed_at[op] = true;
    }

    fn steps(&self) -> u64 {
        self.turns + self.walker.sequential_updates + self.looks / LOOKS_PER_STEP
    }

    /// Memory in use, counting what growing would add.
    fn bytes(&self) -> u64 {
        let growing = self.frames.capacity() * size_of::<BridgedFrame>() + self.blame_bytes;
        (3 * growing + self.dead.bytes() + self.walker.bytes()) as u64
    }
}
