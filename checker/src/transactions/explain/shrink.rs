//! From the suspects of a violation to an erased history in which every step is needed.

use rustc_hash::FxHashSet;
use testimony_history::compact::Fate;
use testimony_history::compact::transactions::NONE;
use testimony_history::{Level, Transaction, Transactions};

use crate::spec::budget::Budget;
use crate::transactions::decide::LevelDecider;
use crate::transactions::decide::flaw::Kind;
use crate::transactions::decide::meter::{Meter, Setback};
use crate::transactions::decide::versions::Versions;
use crate::transactions::erase::Eraser;

/// So many micro-operations are judged again for one level: some seconds at most.
const EFFORT: u64 = 5_000_000;

/// So many of them are judged even after the stop flag was raised: a violation that was found in
/// time must not be lost.
const GRACE: u64 = 200_000;

struct TransactionShrinker<'a> {
    versions: &'a Versions<'a>,
    level: Level,
    /// The flaw that must stay. Without the read that shows that an element was lost, the same
    /// history would be told as a puzzling cycle.
    kind: Option<Kind>,
    eraser: Eraser,
    budget: &'a Budget,
    spent: u64,
}

/// The smallest history that any of the lists of suspects leads to.
pub(super) fn shrink(
    versions: &Versions<'_>,
    level: Level,
    suspects: &[Vec<u32>],
    budget: &Budget,
) -> Vec<Transaction> {
    let history = versions.history;
    let gravest = versions.flaws.against(level.rule()).next();
    let kind = gravest.map(|it| it.kind).filter(|it| !it.is_cycle());
    let garbage = gravest.filter(|it| it.kind == Kind::Garbage);
    let garbage = garbage.map(|it| (history.name(it.key), history.value(it.version)));
    let eraser = Eraser {
        garbage,
        ..Eraser::default()
    };
    let mut shrinker = TransactionShrinker {
        versions,
        level,
        kind,
        eraser,
        budget,
        spent: 0,
    };
    let mut best: Option<Vec<Transaction>> = None;
    for with_chains in [false, true] {
        for suspects in suspects {
            let part = shrinker.extract(&shrinker.with_witnesses(suspects, with_chains));
            let found = shrinker.refuted(&part).map(|part| shrinker.reduce(part));
            best = best.into_iter().chain(found).min_by_key(Vec::len);
            if best.as_ref().is_some_and(|it| it.len() <= 2) {
                break;
            }
        }
        if let Some(best) = best {
            return best;
        }
    }
    let whole = shrinker.extract(&history.numbers().collect::<Vec<_>>());
    shrinker.reduce(whole)
}

impl TransactionShrinker<'_> {
    /// Adds the writers of what the suspects read, and a reader of what they wrote. The order of a
    /// register's versions may also need the whole chain that leads to them.
    fn with_witnesses(&self, suspects: &[u32], with_chains: bool) -> Vec<u32> {
        let (versions, history) = (self.versions, self.versions.history);
        let (mut members, mut met) = (suspects.to_vec(), FxHashSet::default());
        for &suspect in suspects.iter().filter(|&&it| it != NONE) {
            for step in history.steps(suspect) {
                let (is_list, mut version) = (history.keys()[step.key()].is_list, step.version);
                if !step.reads() {
                    if is_list || history.fate(suspect) == Fate::Unknown {
                        members.push(versions.spines.witnesses[version as usize]);
                    }
                    continue;
                }
                while let Some(read) = history.versions().get(version as usize)
                    && read.writer != NONE
                    && met.insert(version)
                {
                    members.push(read.writer);
                    let access = versions.access(read.writer, step.key());
                    version = access
                        .filter(|_| with_chains && !is_list)
                        .map_or(NONE, |it| it.found);
                }
            }
        }
        members.retain(|&it| it != NONE);
        members.sort_unstable();
        members.dedup();
        members
    }

    fn extract(&mut self, members: &[u32]) -> Vec<Transaction> {
        let (history, spines) = (self.versions.history, &self.versions.spines);
        // Erasing could make the answers of a forked key agree on an order that nothing proves.
        let rule = self.level.rule();
        let skips_forks = self.versions.flaws.against(rule).next().is_none();
        let extract = |&member: &u32| {
            let mut transaction = history.transaction(member);
            for &step in history.steps(member) {
                if !history.keys()[step.key()].is_list {
                    self.eraser.registers.insert(history.name(step.key()));
                }
                // Without its retry, a failed attempt would be blamed for the retry's element.
                let is_retried = !step.reads() && history.writer(step.version) != member;
                if is_retried || (skips_forks && spines.is_forked[step.key()]) {
                    let name = history.name(step.key());
                    let is_it = |value| !is_retried || value == history.value(step.version);
                    transaction
                        .input
                        .retain(|it| it.key != name || !is_it(it.value.clone()));
                }
            }
            transaction
        };
        members.iter().map(extract).collect()
    }

    /// The part with its answers erased, if it still breaks the level.
    fn refuted(&mut self, part: &[Transaction]) -> Option<Vec<Transaction>> {
        let erased = self.eraser.erase(part);
        let columns = Transactions::of(&erased).ok()?;
        let budget = Budget {
            stop: None,
            steps: u64::MAX,
            ..*self.budget
        };
        let mut meter = Meter::new(&budget, EFFORT);
        let (decider, rule) = (LevelDecider::new(&columns), self.level.rule());
        let is_broken = match self.kind {
            Some(kind) => decider
                .versions(rule)
                .flaws
                .against(rule)
                .any(|it| it.kind == kind),
            None => matches!(
                decider.decide(self.level, &mut meter),
                Err(Setback::Broken(_))
            ),
        };
        self.spent += columns.all_steps().len() as u64 + meter.spent / 16;
        is_broken.then_some(erased)
    }

    fn reduce(&mut self, mut part: Vec<Transaction>) -> Vec<Transaction> {
        let micros = |part: &[Transaction]| part.iter().map(|it| it.input.len()).sum();
        loop {
            let size: (usize, usize) = (part.len(), micros(&part));
            self.drop_runs(&mut part, &|part| part.len(), &|part, keeps| {
                part.retain(|_| keeps());
            });
            self.drop_runs(&mut part, &micros, &|part, keeps| {
                part.iter_mut().for_each(|it| it.input.retain(|_| keeps()));
            });
            if size == (part.len(), micros(&part)) {
                return part;
            }
        }
    }

    /// Tries to do without ever shorter runs of the things that `count` counts.
    fn drop_runs(
        &mut self,
        part: &mut Vec<Transaction>,
        count: &dyn Fn(&[Transaction]) -> usize,
        retain: Retain<'_>,
    ) {
        let mut length = count(part);
        while length > 1 {
            length = length.min(count(part)).div_ceil(2);
            let mut start = 0;
            while start < count(part) {
                if self.spent > if self.budget.stopped() { GRACE } else { EFFORT } {
                    return;
                }
                let (mut smaller, mut places) = (part.clone(), 0..);
                let run = start..start + length;
                retain(&mut smaller, &mut || {
                    places.next().is_some_and(|at| !run.contains(&at))
                });
                match self.refuted(&smaller) {
                    Some(smaller) => *part = smaller,
                    None => start += length,
                }
            }
        }
    }
}

/// Asks for each thing in turn whether it stays.
type Retain<'a> = &'a dyn Fn(&mut Vec<Transaction>, &mut dyn FnMut() -> bool);
