//! Shrinks the transactions suspected of a violation to a history in which every read and write is
//! needed.

use rustc_hash::{FxHashMap, FxHashSet};
use testimony_core::compact::Fate;
use testimony_core::compact::absences::Absence;
use testimony_core::compact::transactions::{NONE, Step};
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

/// Finds a small history that still violates `level`, and returns it with its keys' first values.
/// Each list of `suspects` is a group of transactions that is likely to show the violation.
pub(super) fn shrink(
    versions: &Versions<'_>,
    level: Level,
    suspects: &[Vec<u32>],
    budget: &Budget,
) -> (Vec<Transaction>, FirstValues) {
    let mut shrinker = TransactionShrinker::new(versions, level, budget);
    let part = shrinker
        .shrink_from_suspects(suspects)
        .unwrap_or_else(|| shrinker.shrink_whole_history());

    let with_rows = true;
    let first_values = shrinker.eraser.first_values_of(&part, with_rows);
    (part, first_values)
}

/// The transactions `members`, with those that show what they read and wrote, as a history of their
/// own, and their numbers in the whole one. The excerpt keeps every level that the whole keeps.
pub(in crate::transactions) fn excerpt(
    versions: &Versions<'_>,
    members: &[u32],
    budget: &Budget,
) -> Option<(Transactions, Vec<u32>)> {
    let mut shrinker = TransactionShrinker::new(versions, Level::StrictSerializable, budget);
    let members = shrinker.with_witnesses(members, EXTRAS_TO_TRY[0]);
    let part = shrinker.extract(&members);
    Some((shrinker.in_columns(&shrinker.eraser.erase(&part))?, members))
}

impl<'a> TransactionShrinker<'a> {
    fn new(versions: &'a Versions<'a>, level: Level, budget: &'a Budget) -> Self {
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
        TransactionShrinker {
            versions,
            causes: Causes::at(history, level),
            level,
            kind,
            eraser,
            budget,
            spent: 0,
        }
    }

    /// Builds a counterexample around one of the `groups` of suspects, if any breaks the level.
    fn shrink_from_suspects(&mut self, groups: &[Vec<u32>]) -> Option<Vec<Transaction>> {
        // Add as little to the suspects as will do, since the proof is then far shorter.
        for extras in EXTRAS_TO_TRY {
            if extras.absence_causes && !self.versions.history.has_open_reads() {
                break;
            }
            if let Some(part) = self.smallest_counterexample(groups, extras) {
                return Some(part);
            }
        }
        None
    }

    /// Reduces each group of suspects that breaks the level, and returns the smallest result.
    fn smallest_counterexample(
        &mut self,
        groups: &[Vec<u32>],
        extras: ExtraWriters,
    ) -> Option<Vec<Transaction>> {
        let mut best: Option<Vec<Transaction>> = None;
        for suspects in groups {
            let members = self.with_witnesses(suspects, extras);
            let part = self.extract(&members);
            let Some(broken) = self.erase_if_still_broken(&part) else {
                continue;
            };
            let reduced = self.reduce(broken);
            if reduced.len() <= SMALL_ENOUGH {
                return Some(reduced);
            }
            if best.as_ref().is_none_or(|best| reduced.len() < best.len()) {
                best = Some(reduced);
            }
        }
        best
    }

    /// Reduces the whole history, for when no suspects break the level on their own.
    fn shrink_whole_history(&mut self) -> Vec<Transaction> {
        let all: Vec<u32> = self.versions.history.numbers().collect();
        let whole = self.extract(&all);
        self.reduce(whole)
    }

    /// Returns the suspects and the transactions needed to show their violation, sorted: the
    /// writers of what they read, a reader of what they wrote, and the `extras`.
    fn with_witnesses(&self, suspects: &[u32], extras: ExtraWriters) -> Vec<u32> {
        let history = self.versions.history;
        let mut members = suspects.to_vec();
        let mut visited_versions = FxHashSet::default();

        for &suspect in suspects.iter().filter(|&&suspect| suspect != NONE) {
            if extras.absence_causes {
                self.add_writers_behind_empty_reads(suspect, &mut members);
            }
            for &step in history.steps(suspect) {
                if step.reads() {
                    self.add_writers_behind(step, extras, &mut visited_versions, &mut members);
                } else if history.keys()[step.key()].is_list
                    || history.fate(suspect) == Fate::Unknown
                {
                    // Only a reader shows where an append stands, or that a transaction of unknown
                    // outcome has committed.
                    members.push(self.versions.spines.witnesses[step.version as usize]);
                }
            }
        }

        members.retain(|&member| member != NONE);
        members.sort_unstable();
        members.dedup();
        members
    }

    /// Adds to `members` the writers that bear on why reads of `reader` found nothing.
    fn add_writers_behind_empty_reads(&self, reader: u32, members: &mut Vec<u32>) {
        let history = self.versions.history;
        for (_, absence) in history.open_reads(reader) {
            let causes = self.causes.of(absence).into_iter().take(CAUSES_MAX);
            members.extend(causes.map(|version| history.writer(version)));
            members.extend(self.causes.overwriter(absence));
        }
    }

    /// Adds to `members` the writer of what `read` saw. If `extras` asks for a register's chain of
    /// versions, it goes on with the version that this writer had read, and so on.
    fn add_writers_behind(
        &self,
        read: Step,
        extras: ExtraWriters,
        visited_versions: &mut FxHashSet<u32>,
        members: &mut Vec<u32>,
    ) {
        let history = self.versions.history;
        let follows_chain = extras.version_chains && !history.keys()[read.key()].is_list;

        let mut version = read.version;
        while let Some(written) = history.versions().get(version as usize)
            && written.writer != NONE
            && visited_versions.insert(version)
        {
            members.push(written.writer);
            match self.versions.access(written.writer, read.key()) {
                Some(access) if follows_chain => version = access.read_version,
                _ => break,
            }
        }
    }

    /// Copies the transactions `members` out of the history, for shrinking. On the way it tells the
    /// eraser what the copies alone do not show.
    fn extract(&mut self, members: &[u32]) -> Vec<Transaction> {
        let versions = self.versions;
        let history = versions.history;

        // Unless an anomaly is already known, drop the keys whose reads disagree. Removing elements
        // could make those reads agree on an order that nothing proves.
        let skips_forks = versions.flaws.against(self.level.rule()).next().is_none();

        let mut part = Vec::with_capacity(members.len());
        for &member in members {
            let mut transaction = history.transaction(member);
            self.record_absence_causes(member, transaction.call.index);

            for &step in history.steps(member) {
                self.record_if_register(step.key());
                if is_retried_write(history, member, step) {
                    // Without its retry, the failed write would be blamed for their shared value.
                    remove_uses_of_value(&mut transaction, history, step);
                } else if skips_forks && versions.spines.is_forked[step.key()] {
                    let key = history.name(step.key());
                    transaction.input.retain(|micro| micro.key != key);
                }
            }
            part.push(transaction);
        }
        part
    }

    /// Tells the eraser which writes may explain each read of `reader` that found nothing.
    fn record_absence_causes(&mut self, reader: u32, call_index: u64) {
        let history = self.versions.history;
        let mut absence_causes = FxHashMap::<_, Vec<_>>::default();
        for (_, absence) in history.absences_of(reader) {
            let read = (call_index, history.asked(absence));
            let causes = writes_to_keep(history, absence, &self.causes.of(absence));
            absence_causes.entry(read).or_default().extend(causes);
        }
        self.eraser.absence_causes.extend(absence_causes);
    }

    /// Tells the eraser if `key` is a register, whose values must stay whole.
    fn record_if_register(&mut self, key: usize) {
        let history = self.versions.history;
        if !history.keys()[key].is_list {
            self.eraser.registers.insert(history.name(key));
        }
    }

    fn in_columns(&self, erased: &[Transaction]) -> Option<Transactions> {
        let first_values = self.eraser.first_values_of(erased, true);
        Transactions::starting_as(&first_values, erased).ok()
    }

    /// The part with its answers erased, if it still breaks the level.
    fn erase_if_still_broken(&mut self, part: &[Transaction]) -> Option<Vec<Transaction>> {
        let erased = self.eraser.erase(part);
        let columns = self.in_columns(&erased)?;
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

/// Whether `step` is a failed write that shares its value with a retry, which counts as the writer.
fn is_retried_write(history: &Transactions, transaction: u32, step: Step) -> bool {
    !step.reads() && history.writer(step.version) != transaction
}

/// Removes from `transaction` every micro-operation with the key and the value of `write`.
fn remove_uses_of_value(transaction: &mut Transaction, history: &Transactions, write: Step) {
    let key = history.name(write.key());
    let value = history.value(write.version);
    transaction
        .input
        .retain(|micro| micro.key != key || micro.value != value);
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
