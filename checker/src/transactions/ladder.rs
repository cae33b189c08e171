//! Goes through the levels, and skips those that another has settled.

use testimony_history::{Level, Precedence, Rule, Transactions};

use super::assessment::Question;
use super::decide::meter::{Meter, Setback};
use super::decide::{LevelDecider, bytes_to_search};
use super::verify::verify;
use crate::spec::budget::Budget;
use crate::spec::verdict::{Algorithm, Standing};

/// A level that was not asked for gets so many steps, and so many more for each step of the
/// history and for each of its absences: it must not hold the verdict up.
const GLANCE: (u64, u64, u64) = (30_000_000, 200, 2_000);

fn glance(history: &Transactions) -> u64 {
    GLANCE.0
        + GLANCE.1 * history.all_steps().len() as u64
        + GLANCE.2 * history.absences().len() as u64
}

/// The results so far for each level.
pub(super) struct Ladder<'a> {
    pub(super) decider: LevelDecider<'a>,
    pub(super) question: &'a Question,
    /// The levels that were tried, each with its verified order or what stands against one.
    tried: Vec<(Level, Result<Vec<u32>, Setback>)>,
    pub(super) steps: u64,
    pub(super) algorithms: Vec<Algorithm>,
}

/// The groups of levels of which a summary names the strongest and the weakest.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Family {
    /// Adya's levels, in the forms that products promise.
    Cycles,
    Visibility,
    PerKey,
    /// Forms that would only crowd a summary.
    Rare,
}

fn family(level: Level) -> Family {
    match (level.rule(), level.precedence()) {
        (_, Precedence::PerKey) => Family::PerKey,
        (Rule::ReadAtomic, Precedence::Free) => Family::Rare,
        (Rule::MonotonicView | Rule::ReadAtomic | Rule::Causal, _) => Family::Visibility,
        (_, Precedence::Free) | (Rule::ReadCommitted | Rule::Snapshot | Rule::Serializable, _) => {
            Family::Cycles
        }
        _ => Family::Rare,
    }
}

impl<'a> Ladder<'a> {
    pub(super) fn new(history: &'a Transactions, question: &'a Question) -> Self {
        let decider = LevelDecider::new(history);
        Ladder {
            decider,
            question,
            tried: Vec::new(),
            steps: 0,
            algorithms: Vec::new(),
        }
    }

    /// The levels that can be judged, weakest first.
    pub(super) fn levels(&self) -> Vec<Level> {
        Level::all()
            .iter()
            .copied()
            .filter(|it| self.question.admits(*it))
            .collect()
    }

    /// Decides the levels that were asked for, and if `surveys` glances at all others.
    pub(super) fn climb(&mut self, surveys: bool, budget: &Budget) {
        let levels = self.levels();
        let asked = match &self.question.levels[..] {
            [] => &levels[levels.len() - 1..],
            asked => asked,
        };
        let history = self.decider.history;
        if history.deferred_rows() > 0 {
            self.attempt(levels[levels.len() - 1], glance(history), budget);
            let is_kept = |it: &Level| self.standing(*it) == Standing::Holds;
            let has_room = bytes_to_search(history) as u64 <= budget.bytes;
            if !levels.iter().all(is_kept) && has_room && !budget.stopped() {
                self.decider = LevelDecider::new(history.with_deferred_rows());
                self.tried.clear();
            }
        }
        let glance = glance(self.decider.history);
        // Sessions and real time narrow a search, so a stronger form is often the easier one.
        let helps = |it: &&Level| {
            let is_form = |of: &Level| it.rule() == of.rule() && it.implies(*of);
            levels.last() == Some(it) || asked.iter().any(is_form)
        };
        let is_settled = |ladder: &Self| {
            asked
                .iter()
                .all(|it| ladder.standing(*it) != Standing::Undecided)
        };
        for &level in levels.iter().rev().filter(helps) {
            if !is_settled(self) {
                self.attempt(level, glance, budget);
            }
        }
        for &level in levels.iter().rev() {
            if (surveys || !is_settled(self)) && self.result(level).is_none() {
                self.attempt(level, glance, budget);
            }
        }
        for &level in asked {
            self.attempt(level, u64::MAX, budget);
        }
    }

    /// Glances at the levels that have not been tried.
    pub(super) fn glance_at_others(&mut self, budget: &Budget) {
        for level in self.levels().into_iter().rev() {
            if self.result(level).is_none() && !budget.stopped() {
                self.attempt(level, glance(self.decider.history), budget);
            }
        }
    }

    fn attempt(&mut self, level: Level, steps: u64, budget: &Budget) {
        if self.standing(level) != Standing::Undecided {
            return;
        }
        let history = self.decider.history;
        // Without predicates, repeatable read is serializability.
        let is_twin = |it: Level| {
            (level.rule(), it.rule()) == (Rule::RepeatableRead, Rule::Serializable)
                && it.precedence() == level.precedence()
        };
        let twin = self.tried.iter().find(|it| is_twin(it.0));
        let twin = twin.filter(|_| !history.has_predicates() && steps < u64::MAX);
        let mut meter = Meter::new(budget, steps);
        let result = twin.map(|it| it.1.clone()).unwrap_or_else(|| {
            let order = self.decider.decide(level, &mut meter)?;
            verify(history, level, &order, budget)?;
            Ok(order)
        });
        self.steps += meter.spent;
        self.algorithms.extend(meter.algorithms);
        self.tried.retain(|it| it.0 != level);
        self.tried.push((level, result));
    }

    pub(super) fn result(&self, level: Level) -> Option<&Result<Vec<u32>, Setback>> {
        self.tried.iter().find(|it| it.0 == level).map(|it| &it.1)
    }

    /// Whether one level implies another in this history.
    pub(super) fn implies(&self, level: Level, other: Level) -> bool {
        level.implies(other)
            || ((level.rule(), other.rule()) == (Rule::RepeatableRead, Rule::ConsistentView)
                && level.precedence().implies(other.precedence())
                && !self.decider.history.has_predicates())
    }

    /// An order that shows that a level holds, and the level that it was found for.
    pub(super) fn witness(&self, level: Level) -> Option<(Level, &[u32])> {
        let mut stronger = self.tried.iter().filter(|it| self.implies(it.0, level));
        stronger.find_map(|(level, result)| Some((*level, &result.as_ref().ok()?[..])))
    }

    /// The suspects that show that a level is broken.
    pub(super) fn refutation(&self, level: Level) -> Option<&[Vec<u32>]> {
        let mut weaker = Level::all()
            .iter()
            .rev()
            .filter(|it| self.implies(level, **it));
        weaker.find_map(|&level| match self.result(level)? {
            Err(Setback::Broken(suspects)) => Some(&suspects[..]),
            _ => None,
        })
    }

    pub(super) fn standing(&self, level: Level) -> Standing {
        match (self.witness(level), self.refutation(level)) {
            (Some(_), None) => Standing::Holds,
            (None, Some(_)) => Standing::Broken,
            _ => Standing::Undecided,
        }
    }

    /// The strongest levels that hold, or the weakest that are broken. Adya's come first; another
    /// family adds what they leave open.
    pub(super) fn edge(&self, standing: Standing) -> Vec<Level> {
        let mut alike = self.levels();
        alike.retain(|&it| self.standing(it) == standing);
        if standing == Standing::Holds {
            alike.reverse();
        }
        let settles = |known: Level, level: Level| match standing {
            Standing::Holds => self.implies(known, level),
            _ => self.implies(level, known),
        };
        let mut edge: Vec<Level> = Vec::new();
        for wanted in [Family::Cycles, Family::Visibility, Family::PerKey] {
            for &level in alike.iter().filter(|it| family(**it) == wanted) {
                if !edge.iter().any(|&known| settles(known, level)) {
                    edge.push(level);
                }
            }
        }
        edge
    }
}
