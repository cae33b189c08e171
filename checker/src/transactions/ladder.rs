//! Decides the isolation levels in turn, and skips those whose result follows from another's.

use testimony_core::{Level, Precedence, Rule, Transactions};

use super::assessment::Question;
use super::decide::meter::{Meter, Setback};
use super::decide::{LevelDecider, bytes_to_search};
use super::neighbourhood::Neighbourhood;
use super::verify::verify;
use crate::spec::budget::Budget;
use crate::spec::verdict::{Algorithm, Standing};

const NO_STEP_LIMIT: u64 = u64::MAX;
const BRIEF_BASE: u64 = 30_000_000;
const BRIEF_PER_STEP: u64 = 200;
const BRIEF_PER_ABSENCE: u64 = 2_000;

/// The budget of a brief attempt at a level. A level that was not asked for gets no more, so that
/// it cannot hold up the verdict.
fn brief_steps(history: &Transactions) -> u64 {
    BRIEF_BASE
        + BRIEF_PER_STEP * history.all_steps().len() as u64
        + BRIEF_PER_ABSENCE * history.absences().len() as u64
}

/// The results so far for each level.
pub(super) struct Ladder<'a> {
    pub(super) decider: LevelDecider<'a>,
    pub(super) question: &'a Question,
    tried: Vec<TriedLevel>,
    /// The transactions around the first violation that was found.
    neighbourhood: Option<Neighbourhood>,
    pub(super) steps: u64,
    pub(super) algorithms: Vec<Algorithm>,
}

struct TriedLevel {
    level: Level,
    /// A verified order, or why none was found.
    result: Result<Vec<u32>, Setback>,
}

/// The groups of levels of which a summary names the strongest and the weakest.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Family {
    /// Adya's levels, in the forms that products promise.
    Cycles,
    Visibility,
    PerKey,
    /// Uncommon variants of levels, which summaries omit.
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

/// What it takes to decide a level, the least first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Effort {
    /// Sorting the certain dependencies.
    Sort,
    /// Following what each transaction has seen.
    Visibility,
    /// A search for the order of versions, which is NP-complete.
    Search,
}

impl Effort {
    fn of(level: Level) -> Self {
        match level.rule() {
            Rule::ReadUncommitted | Rule::ReadCommitted => Effort::Sort,
            Rule::MonotonicView | Rule::ReadAtomic | Rule::Causal => Effort::Visibility,
            Rule::ConsistentView | Rule::Snapshot | Rule::RepeatableRead | Rule::Serializable => {
                Effort::Search
            }
        }
    }
}

impl<'a> Ladder<'a> {
    pub(super) fn new(history: &'a Transactions, question: &'a Question) -> Self {
        let decider = LevelDecider::new(history);
        Ladder {
            decider,
            question,
            tried: Vec::new(),
            neighbourhood: None,
            steps: 0,
            algorithms: Vec::new(),
        }
    }

    /// The levels that can be judged, weakest first.
    pub(super) fn levels(&self) -> Vec<Level> {
        Level::all()
            .iter()
            .copied()
            .filter(|level| self.question.admits(*level))
            .collect()
    }

    /// The levels in the order in which they get a brief attempt: the cheap rules first, so that no
    /// search starves them, and of each the strongest, which may settle the others.
    fn cheap_levels_first(&self) -> Vec<Level> {
        let mut levels = self.levels();
        levels.reverse();
        levels.sort_by_key(|&level| Effort::of(level));
        levels
    }

    /// Decides the isolation levels that were asked for. If none was, it decides the strongest, and
    /// makes a brief attempt at those that need no search.
    pub(super) fn decide_levels(&mut self, budget: &Budget) {
        let levels = self.levels();
        let strongest = levels[levels.len() - 1];
        let asked = match &self.question.levels[..] {
            [] => std::slice::from_ref(&strongest),
            asked => asked,
        };

        self.add_deferred_rows_if_needed(&levels, strongest, budget);
        self.try_stronger_forms(&levels, asked, budget);

        // Try the other levels briefly, because they may settle the question too: a stronger one
        // that holds, or a weaker one that is broken.
        let step_limit = brief_steps(self.decider.history);
        for level in self.cheap_levels_first() {
            let is_in_answer =
                self.question.levels.is_empty() && Effort::of(level) < Effort::Search;
            let is_useful = is_in_answer || !self.has_decided(asked);
            if is_useful && self.result(level).is_none() {
                self.attempt(level, step_limit, budget);
            }
        }

        // Only the levels that were asked for get the whole budget.
        for &level in asked {
            self.attempt(level, NO_STEP_LIMIT, budget);
        }
    }

    /// Turns the rows that queries left out into reads, unless a brief search without them already
    /// shows that all `levels` hold.
    fn add_deferred_rows_if_needed(&mut self, levels: &[Level], strongest: Level, budget: &Budget) {
        let history = self.decider.history;
        if history.deferred_rows() == 0 {
            return;
        }

        self.attempt(strongest, brief_steps(history), budget);
        let all_hold = levels
            .iter()
            .all(|&level| self.standing(level) == Standing::Holds);
        let fits_in_memory = bytes_to_search(history) as u64 <= budget.bytes;
        if !all_hold && fits_in_memory && !budget.stopped() {
            self.decider = LevelDecider::new(history.with_deferred_rows());
            self.tried.clear();
        }
    }

    /// Briefly tries the strongest of `levels`, and the stronger forms of those `asked` for.
    /// Sessions and real time narrow a search, so a stronger form is often the easier one.
    fn try_stronger_forms(&mut self, levels: &[Level], asked: &[Level], budget: &Budget) {
        let step_limit = brief_steps(self.decider.history);
        for &level in levels.iter().rev() {
            let is_strongest = levels.last() == Some(&level);
            let is_stronger_form = asked
                .iter()
                .any(|&other| level.rule() == other.rule() && level.implies(other));
            if (is_strongest || is_stronger_form) && !self.has_decided(asked) {
                self.attempt(level, step_limit, budget);
            }
        }
    }

    fn has_decided(&self, levels: &[Level]) -> bool {
        levels
            .iter()
            .all(|&level| self.standing(level) != Standing::Undecided)
    }

    /// Makes a brief attempt at each level that has not been tried.
    pub(super) fn glance_at_others(&mut self, budget: &Budget) {
        for level in self.cheap_levels_first() {
            if self.result(level).is_none() && !budget.stopped() {
                self.attempt(level, brief_steps(self.decider.history), budget);
            }
        }
    }

    fn attempt(&mut self, level: Level, steps: u64, budget: &Budget) {
        if self.standing(level) != Standing::Undecided {
            return;
        }
        let history = self.decider.history;
        // Without predicates, repeatable read is serializability.
        let is_twin = |other: Level| {
            (level.rule(), other.rule()) == (Rule::RepeatableRead, Rule::Serializable)
                && other.precedence() == level.precedence()
        };
        let twin = if !history.has_predicates() && steps < NO_STEP_LIMIT {
            self.tried.iter().find(|tried| is_twin(tried.level))
        } else {
            None
        };
        let mut meter = Meter::new(budget, steps);
        let result = twin.map(|tried| tried.result.clone()).unwrap_or_else(|| {
            if let Some(neighbourhood) = &self.neighbourhood
                && let Some(suspects) = neighbourhood.refute(level, budget)
            {
                return Err(Setback::Broken(suspects));
            }
            let order = self.decider.decide(level, &mut meter)?;
            verify(history, level, &order, budget)?;
            Ok(order)
        });
        if let (None, Err(Setback::Broken(groups))) = (&self.neighbourhood, &result)
            && let Some(suspects) = groups.first()
        {
            self.neighbourhood = Neighbourhood::around(&self.decider, suspects, budget);
        }
        self.steps += meter.spent;
        self.algorithms.extend(meter.algorithms);
        self.tried.retain(|tried| tried.level != level);
        self.tried.push(TriedLevel { level, result });
    }

    pub(super) fn result(&self, level: Level) -> Option<&Result<Vec<u32>, Setback>> {
        self.tried
            .iter()
            .find(|tried| tried.level == level)
            .map(|tried| &tried.result)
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
        let mut stronger = self
            .tried
            .iter()
            .filter(|tried| self.implies(tried.level, level));
        stronger.find_map(|TriedLevel { level, result }| Some((*level, &result.as_ref().ok()?[..])))
    }

    /// The suspects that show that a level is broken.
    pub(super) fn refutation(&self, level: Level) -> Option<&[Vec<u32>]> {
        let mut weaker = Level::all()
            .iter()
            .rev()
            .filter(|other| self.implies(level, **other));
        weaker.find_map(|&level| match self.result(level)? {
            Err(Setback::Broken(suspects)) => Some(&suspects[..]),
            _ => None,
        })
    }

    pub(super) fn standing(&self, level: Level) -> Standing {
        match (self.witness(level), self.refutation(level)) {
            (Some(_), None) => Standing::Holds,
            (None, Some(_)) => Standing::Violated,
            _ => Standing::Undecided,
        }
    }

    /// The strongest levels that hold, or the weakest that are broken. Adya's come first; another
    /// family adds what they leave open.
    pub(super) fn boundary_levels(&self, standing: Standing) -> Vec<Level> {
        let mut alike = self.levels();
        alike.retain(|&level| self.standing(level) == standing);
        if standing == Standing::Holds {
            alike.reverse();
        }
        let settles = |known: Level, level: Level| match standing {
            Standing::Holds => self.implies(known, level),
            _ => self.implies(level, known),
        };
        let mut edge: Vec<Level> = Vec::new();
        for wanted in [Family::Cycles, Family::Visibility, Family::PerKey] {
            for &level in alike.iter().filter(|level| family(**level) == wanted) {
                if !edge.iter().any(|&known| settles(known, level)) {
                    edge.push(level);
                }
            }
        }
        edge
    }
}
