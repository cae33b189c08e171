//! Shrinks the transactions suspected of a violation to a history in which every read and write is
//! needed.

use rustc_hash::{FxHashMap, FxHashSet};
use testimony_core::compact::Fate;
use testimony_core::compact::absences::Absence;
use testimony_core::compact::transactions::NONE;
use testimony_core::{FirstValues, Level, Transaction, Transactions, Value};

use crate::spec::budget::Budget;
use crate::transactions::decide::LevelDecider;
use crate::transactions::decide::attribution::causes::Causes;
use crate::transactions::decide::flaw::Kind;
use crate::transactions::decide::meter::{Meter, Setback};
use crate::transactions::decide::versions::Versions;
use crate::transactions::erase::{CauseNeeded, Eraser};

/// How many micro-operations shrinking may judge for one level. That takes some seconds at most.
const EFFORT: u64 = 5_000_000;

/// How many micro-operations are judged even after the stop flag was raised: a violation that was
/// found in time must not be lost.
const GRACE: u64 = 200_000;

/// A read that found nothing and has more possible causes than this is erased from every part.
const CAUSES_MAX: usize = 64;

struct TransactionShrinker<'a> {
    versions: &'a Versions<'a>,
    causes: Causes<'a>,
    level: Level,
    /// The flaw that must stay. Without the read that shows that an element was lost, the same
    /// history would be told as a puzzling cycle.
    kind: Option<Kind>,
    eraser: Eraser,
    budget: &'a Budget,
    spent: u64,
}

/// A counterexample of at most this many transactions ends the search for a smaller one.
const SMALL_ENOUGH: usize = 2;

/// Which further writers join the suspects of a violation.
#[derive(Clone, Copy)]
struct ExtraWriters {
    /// The earlier writers of the registers that the suspects read, which show the versions' order.
    version_chains: bool,
    /// The writers that may explain why a read found nothing.
    absence_causes: bool,
}

/// The choices of further writers, the smallest first.
const EXTRAS_TO_TRY: [ExtraWriters; 4] = [
    ExtraWriters {
        version_chains: false,
        absence_causes: false,
    },
    ExtraWriters {
        version_chains: true,
        absence_causes: false,
    },
    ExtraWriters {
        version_chains: false,
        absence_causes: true,
    },
    ExtraWriters {
        version_chains: true,
        absence_causes: true,
    },
];

/// Finds a small history that still breaks the level, and returns it with its keys' first values.
/// Each list of `suspects` is completed by the transactions that its answers depend on, and then
/// reduced. The smallest result wins.
pub(super) fn shrink(
    versions: &Versions<'_>,
    level: Level,
    suspects: &[Vec<u32>],
    budget: &Budget,
) -> (Vec<Transaction>, FirstValues) {
    let history = versions.history;

    // Shrinking must keep the gravest flaw, and must not erase a garbage value that shows it.
    let gravest = versions.flaws.against(level.rule()).next();
    let kind = gravest
        .map(|flaw| flaw.kind)
        .filter(|kind| !kind.is_cycle());
    let garbage = gravest
        .filter(|flaw| flaw.kind == Kind::Garbage)
        .map(|flaw| (history.name(flaw.key), history.value(flaw.version)));
    let eraser = Eraser {
        garbage,
        first_values: history.first_values().clone(),
        ..Eraser::default()
    };
    let mut shrinker = TransactionShrinker {
        versions,
        causes: Causes::at(history, level),
        level,
        kind,
        eraser,
        budget,
        spent: 0,
    };

    // Add as little to the suspects as will do, since the proof is then far shorter.
    let mut best: Option<Vec<Transaction>> = None;
    for extras in EXTRAS_TO_TRY {
        if extras.absence_causes && !history.has_open_reads() {
            break;
        }
        for suspects in suspects {
            let members = shrinker.with_witnesses(suspects, extras);
            let part = shrinker.extract(&members);
            if let Some(refuted) = shrinker.erase_if_still_broken(&part) {
                let reduced = shrinker.reduce(refuted);
                if best.as_ref().is_none_or(|best| reduced.len() < best.len()) {
                    best = Some(reduced);
                }
            }
            if best.as_ref().is_some_and(|part| part.len() <= SMALL_ENOUGH) {
                break;
            }
        }
        if best.is_some() {
            break;
        }
    }

    // If no suspects break the level on their own, start from the whole history.
    let part = best.unwrap_or_else(|| {
        let whole = shrinker.extract(&history.numbers().collect::<Vec<_>>());
        shrinker.reduce(whole)
    });
    let with_rows = true;
    let first_values = shrinker.eraser.first_values_of(&part, with_rows);
    (part, first_values)
}

impl TransactionShrinker<'_> {
    /// Returns the suspects and the transactions needed to show their violation, sorted: the
    /// writers of what they read, a reader of what they wrote, and the `extras`.
    fn with_witnesses(&self, suspects: &[u32], extras: ExtraWriters) -> Vec<u32> {
        let versions = self.versions;
        let history = self.versions.history;
        let mut members = suspects.to_vec();
        let mut visited_versions = FxHashSet::default();

        for &suspect in suspects.iter().filter(|&&suspect| suspect != NONE) {
            if extras.absence_causes {
                for (_, absence) in history.open_reads(suspect) {
                    let causes = self.causes.of(absence).into_iter().take(CAUSES_MAX);
                    members.extend(causes.map(|version| history.writer(version)));
                    members.extend(self.causes.overwriter(absence));
                }
            }

            for step in history.steps(suspect) {
                let is_list = history.keys()[step.key()].is_list;
                let mut version = step.version;
                if !step.reads() {
                    // Only a reader shows where an append stands, or that a transaction of unknown
                    // outcome has committed.
                    if is_list || history.fate(suspect) == Fate::Unknown {
                        members.push(versions.spines.witnesses[version as usize]);
                    }
                    continue;
                }

                // A read brings its writer, and a chain goes on with the version that this writer
                // found.
                while let Some(read) = history.versions().get(version as usize)
                    && read.writer != NONE
                    && visited_versions.insert(version)
                {
                    members.push(read.writer);
                    let access = versions.access(read.writer, step.key());
                    version = match access {
                        Some(access) if extras.version_chains && !is_list => access.read_version,
                        _ => NONE,
                    };
                }
            }
        }

        members.retain(|&member| member != NONE);
        members.sort_unstable();
        members.dedup();
        members
    }

    /// Copies the transactions `members` out of the history, for shrinking. On the way it tells the
    /// eraser what that cannot see in a part alone: which keys are registers, and which writes may
    /// explain each read that found nothing.
    fn extract(&mut self, members: &[u32]) -> Vec<Transaction> {
        let history = self.versions.history;
        let spines = &self.versions.spines;

        // Unless an anomaly is already known, drop the keys whose reads disagree. Removing elements
        // could make those reads agree on an order that nothing proves.
        let rule = self.level.rule();
        let skips_forks = self.versions.flaws.against(rule).next().is_none();

        let mut part = Vec::with_capacity(members.len());
        for &member in members {
            let mut transaction = history.transaction(member);

            let mut absence_causes = FxHashMap::<_, Vec<_>>::default();
            for (_, absence) in history.absences_of(member) {
                let read = (transaction.call.index, history.asked(absence));
                let causes = writes_to_keep(history, absence, &self.causes.of(absence));
                absence_causes.entry(read).or_default().extend(causes);
            }
            self.eraser.absence_causes.extend(absence_causes);

            for &step in history.steps(member) {
                if !history.keys()[step.key()].is_list {
                    self.eraser.registers.insert(history.name(step.key()));
                }
                // A failed write may share its value with a retry, which then counts as the writer.
                // In a part without the retry, the failed write would be blamed for that value.
                let is_retried = !step.reads() && history.writer(step.version) != member;
                if is_retried {
                    let name = history.name(step.key());
                    let value = history.value(step.version);
                    transaction
                        .input
                        .retain(|micro| micro.key != name || micro.value != value);
                } else if skips_forks && spines.is_forked[step.key()] {
                    let name = history.name(step.key());
                    transaction.input.retain(|micro| micro.key != name);
                }
            }
            part.push(transaction);
        }
        part
    }

    /// The part with its answers erased, if it still breaks the level.
    fn erase_if_still_broken(&mut self, part: &[Transaction]) -> Option<Vec<Transaction>> {
        let erased = self.eraser.erase(part);
        let first_values = self.eraser.first_values_of(&erased, true);
        let columns = Transactions::starting_as(&first_values, &erased).ok()?;
        let budget = Budget {
            stop: None,
            steps: u64::MAX,
            ..*self.budget
        };
        let mut meter = Meter::new(&budget, EFFORT);
        let decider = LevelDecider::new(&columns);
        let rule = self.level.rule();
        let is_broken = match self.kind {
            Some(kind) => decider
                .versions(rule)
                .flaws
                .against(rule)
                .any(|flaw| flaw.kind == kind),
            None => matches!(
                decider.decide(self.level, &mut meter),
                Err(Setback::Broken(_))
            ),
        };
        self.spent += columns.all_steps().len() as u64 + meter.spent / 16;
        is_broken.then_some(erased)
    }

    fn reduce(&mut self, mut part: Vec<Transaction>) -> Vec<Transaction> {
        let micros =
            |part: &[Transaction]| part.iter().map(|transaction| transaction.input.len()).sum();
        loop {
            let size: (usize, usize) = (part.len(), micros(&part));
            self.drop_runs(&mut part, &|part| part.len(), &|part, keeps| {
                part.retain(|_| keeps());
            });
            self.drop_runs(&mut part, &micros, &|part, keeps| {
                part.iter_mut()
                    .for_each(|transaction| transaction.input.retain(|_| keeps()));
            });
            if size == (part.len(), micros(&part)) {
                return part;
            }
        }
    }

    /// Drops ever shorter runs of the transactions or micro-operations that `count` counts, as long
    /// as the level stays broken.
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
                let limit = if self.budget.stopped() { GRACE } else { EFFORT };
                if self.spent > limit {
                    return;
                }
                let mut smaller = part.clone();
                let mut places = 0..;
                let run = start..start + length;
                retain(&mut smaller, &mut || {
                    places.next().is_some_and(|at| !run.contains(&at))
                });
                match self.erase_if_still_broken(&smaller) {
                    Some(smaller) => *part = smaller,
                    None => start += length,
                }
            }
        }
    }
}

/// The writes that must stay for a read that found nothing to stay.
fn writes_to_keep(history: &Transactions, absence: &Absence, causes: &[u32]) -> Vec<CauseNeeded> {
    let key = absence.step.key();
    let cause = |writer, value, times| CauseNeeded {
        writer,
        key: history.name(key),
        value,
        times,
    };
    if causes.len() > CAUSES_MAX {
        return vec![cause(None, Value::Null, 1)];
    }
    let written = causes
        .iter()
        .filter(|&&version| history.writer(version) != NONE);
    let write = |&version: &u32| {
        let writer = history.writer(version);
        let value = history.value(version);
        let writes = history.steps(writer).iter().filter(|step| !step.reads());
        let same = writes.filter(|step| step.key() == key && history.value(step.version) == value);
        let times = same.count();
        cause(Some(history.index(writer)), value, times)
    };
    written.map(write).collect()
}

/// Goes through the transactions or the micro-operations of a part, and keeps each for which the
/// callback returns true.
type Retain<'a> = &'a dyn Fn(&mut Vec<Transaction>, &mut dyn FnMut() -> bool);
