//! Chooses the version that each *open read* saw: a read that found nothing, which several versions
//! could explain. The problem is NP-complete; the search is exact.
//!
//! With every choice made, the history is an ordinary one, and the other algorithms decide it. If
//! they refute it, the few choices that suffice for that are never made together again. The last of
//! them changes; if its read has no cause left, the reasons against all its causes are joined, and
//! an earlier choice changes. Most conflicts are local, so windows are settled first, short ones
//! before long ones.

pub(crate) mod causes;

use std::collections::BTreeMap;

use testimony_core::compact::transactions::NONE;
use testimony_core::{Level, Transactions};

use super::meter::{Meter, Setback, number};
use crate::sorting::sorted_once;
use crate::spec::verdict::Algorithm;
use causes::Causes;

/// The length of the shortest windows, in transactions. Each window overlaps the next by half.
const WINDOW: usize = 24;

/// The factor by which the windows grow from one round to the next.
const GROWTH: usize = 6;

/// The budget steps charged for copying and deciding one read or write of a history.
const STEP_PRICE: usize = 16;

/// Decides a history in which the version that each read saw is known.
type Decide<'a> = &'a dyn Fn(&Transactions, &mut Meter<'_>) -> Result<Vec<u32>, Setback>;

/// The assumption that a read which found nothing saw a particular version.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct ReadChoice {
    read: usize,
    version: u32,
}

/// Choices that cannot all be right.
struct ChoiceConflict {
    /// Reads and their versions, by ascending reads.
    choices: Vec<ReadChoice>,
    /// The transactions that show the conflict.
    suspects: Vec<u32>,
}

struct AttributionSearch<'a, 'b> {
    history: &'a Transactions,
    causes: Causes<'a>,
    decide: Decide<'a>,
    /// Each transaction's position in an order that explains all reads whose version is known.
    ranks: Vec<u32>,
    /// For each read that found nothing, the version that it is assumed to have seen.
    chosen_versions: Vec<u32>,
    /// For each read that found nothing, its version in the current trial; `NONE` between trials.
    trial_versions: Vec<u32>,
    /// The known conflicts, by the last read of each.
    conflicts: BTreeMap<usize, Vec<ChoiceConflict>>,
    meter: &'a mut Meter<'b>,
}

/// Finds an order of commits for a history with ambiguous ("open") reads. For example, a read that
/// found nothing may have seen either of two deletes of its key.
///
/// The search guesses the version that each such read saw, checks the history with `decide`, and
/// changes a guess whenever that fails.
pub(super) fn order(
    history: &Transactions,
    level: Level,
    order_without_open_reads: &[u32],
    decide: Decide<'_>,
    meter: &mut Meter<'_>,
) -> Result<Vec<u32>, Setback> {
    meter.note(Algorithm::VersionSearch);

    // Rank the transactions, so that each read can try the nearest writers first.
    let StartOrder { starts, ranks } = rank_by_start(history, order_without_open_reads);
    let mut search = AttributionSearch {
        history,
        causes: Causes::at(history, level),
        decide,
        ranks,
        chosen_versions: vec![NONE; history.absences().len()],
        trial_versions: vec![NONE; history.absences().len()],
        conflicts: BTreeMap::new(),
        meter,
    };
    search.make_first_choices(&starts)?;

    // Solve short stretches of the history first, because most conflicts are local.
    search.solve_growing_windows(&starts)?;
    search.solve_whole_history()
}

/// The transactions in the order in which they start.
struct StartOrder {
    starts: Vec<u32>,
    /// By transaction: its index in `starts`.
    ranks: Vec<u32>,
}

/// Ranks all transactions by where they first appear in `order`.
fn rank_by_start(history: &Transactions, order: &[u32]) -> StartOrder {
    // Under snapshot isolation the order has each transaction twice, and its start counts.
    let mut ranks = vec![NONE; history.spans().len()];
    let mut starts = Vec::new();
    for &transaction in order {
        if ranks[transaction as usize] == NONE {
            ranks[transaction as usize] = number(starts.len());
            starts.push(transaction);
        }
    }

    // The order lacks a transaction of unknown outcome that no answer shows. It would be near its
    // call, so it shares the rank of the one called before it.
    let mut previous_rank = 0;
    for rank in &mut ranks {
        if *rank == NONE {
            *rank = previous_rank;
        }
        previous_rank = *rank;
    }
    StartOrder { starts, ranks }
}

impl AttributionSearch<'_, '_> {
    /// Makes a first guess for each ambiguous read that found nothing: the version that is current
    /// in `order` if that explains the read, or else the nearest one that does.
    fn make_first_choices(&mut self, order: &[u32]) -> Result<(), Setback> {
        let history = self.history;
        let mut current: Vec<u32> = history.keys().iter().map(|key| key.initial).collect();
        for &transaction in order {
            for (read, absence) in history.open_reads(transaction) {
                self.chosen_versions[read] = match current[absence.step.key()] {
                    version if history.explains(absence, version) => version,
                    _ => self.nearest_causes(read)?[0],
                };
            }
            for write in history
                .steps(transaction)
                .iter()
                .filter(|step| !step.reads())
            {
                current[write.key()] = write.version;
            }
        }
        Ok(())
    }

    /// The versions that could explain why `read` found nothing, those written nearest to the
    /// reader first.
    fn nearest_causes(&mut self, read: usize) -> Result<Vec<u32>, Setback> {
        let absence = &self.history.absences()[read];
        let mut causes = self.causes.of(absence);
        self.meter.spend(causes.len());
        self.meter.check()?;
        let rank = |transaction: u32| self.ranks.get(transaction as usize).copied().unwrap_or(0);
        causes.sort_by_key(|&version| {
            rank(self.history.writer(version)).abs_diff(rank(absence.transaction))
        });
        Ok(causes)
    }

    fn open_reads(&self, members: impl IntoIterator<Item = u32>) -> Vec<usize> {
        let reads = members
            .into_iter()
            .flat_map(|member| self.history.open_reads(member));
        reads.map(|(read, _)| read).collect()
    }

    /// Some transactions and the writers of what they read, ascending.
    fn with_writers(&self, readers: &[u32]) -> Vec<u32> {
        let history = self.history;
        let mut members = readers.to_vec();
        for &reader in readers.iter().filter(|&&reader| reader != NONE) {
            let certain = history.steps(reader).iter().filter(|step| step.reads());
            let chosen = history
                .open_reads(reader)
                .map(|(read, _)| self.chosen_versions[read]);
            let versions = certain.map(|step| step.version).chain(chosen);
            members.extend(versions.map(|version| history.writer(version)));
        }
        members.retain(|&member| member != NONE);
        sorted_once(members)
    }

    /// Decides some transactions, or all, with the choices for these reads and without the others.
    /// Whatever refutes that refutes the whole history with those choices.
    fn decide_with_choices(
        &mut self,
        members: Option<&[u32]>,
        reads: &[usize],
    ) -> Result<Vec<u32>, Setback> {
        reads
            .iter()
            .for_each(|&read| self.trial_versions[read] = self.chosen_versions[read]);
        let history = match members {
            Some(members) => self.history.part_seeing(members, &self.trial_versions),
            None => self.history.seeing(&self.trial_versions),
        };
        reads
            .iter()
            .for_each(|&read| self.trial_versions[read] = NONE);
        self.meter.spend(STEP_PRICE * history.all_steps().len());
        (self.decide)(&history, self.meter)
    }

    fn is_refuted(&mut self, members: Option<&[u32]>, reads: &[usize]) -> Result<bool, Setback> {
        match self.decide_with_choices(members, reads) {
            Err(Setback::Broken(_)) => Ok(true),
            decided => decided.map(|_| false),
        }
    }

    /// Changes the versions assumed for reads that found nothing, until the transactions of
    /// `window` satisfy the isolation level.
    fn solve_window(&mut self, window: &[u32]) -> Result<(), Setback> {
        loop {
            let members = self.with_writers(window);
            let reads = self.open_reads(members.iter().copied());
            if reads.is_empty() {
                return Ok(());
            }
            let mut suspects = match self.decide_with_choices(Some(&members), &reads) {
                Err(Setback::Broken(suspects)) => suspects,
                decided => return decided.map(drop),
            };
            for suspect in suspects.iter_mut().flatten() {
                *suspect = members.get(*suspect as usize).copied().unwrap_or(NONE);
            }
            self.learn(&suspects, Some(&members))?;
        }
    }

    /// Learns from a failed trial. The versions now chosen for the reads that found nothing have
    /// made the transactions `refuted` break the level; `None` stands for the whole history. This
    /// narrows those choices down to a few that cannot all be right, and changes one of them.
    fn learn(&mut self, suspects: &[Vec<u32>], refuted: Option<&[u32]>) -> Result<(), Setback> {
        // Try the suspects and their writers alone, and fall back on all that were refuted.
        let around_suspects = self.with_writers(suspects.first().map_or(&[][..], Vec::as_slice));
        let mut reads = self.open_reads(around_suspects.iter().copied());
        let mut members = Some(&around_suspects[..]);
        if !self.is_refuted(members, &reads)? {
            members = refuted;
            reads = match refuted {
                Some(members) => self.open_reads(members.iter().copied()),
                None => self.open_reads(self.history.numbers()),
            };
        }

        let reads = self.minimize_reads(members, reads)?;

        let choices = reads
            .iter()
            .map(|&read| ReadChoice {
                read,
                version: self.chosen_versions[read],
            })
            .collect();
        let suspects = reads
            .iter()
            .map(|&read| self.history.absences()[read].transaction)
            .chain(members.unwrap_or(&around_suspects).iter().copied())
            .collect();
        self.resolve_conflict(ChoiceConflict { choices, suspects })
    }

    /// Drops ever shorter runs of the `reads`, as long as the choices for the rest are still
    /// refuted.
    fn minimize_reads(
        &mut self,
        members: Option<&[u32]>,
        mut reads: Vec<usize>,
    ) -> Result<Vec<usize>, Setback> {
        let mut run_length = reads.len();
        while run_length > 1 {
            run_length = run_length.min(reads.len()).div_ceil(2);
            let mut start = 0;
            while start < reads.len() && reads.len() > run_length {
                let end = reads.len().min(start + run_length);
                let fewer = [&reads[..start], &reads[end..]].concat();
                if self.is_refuted(members, &fewer)? {
                    reads = fewer;
                } else {
                    start = end;
                }
            }
        }
        Ok(reads)
    }

    /// Files a conflict under its last read, which it returns. One without choices is a proof.
    fn store_conflict(&mut self, conflict: ChoiceConflict) -> Result<usize, Setback> {
        let Some(&ReadChoice { read, .. }) = conflict.choices.last() else {
            return Err(Setback::Broken(vec![conflict.suspects]));
        };
        self.meter
            .spend(conflict.choices.len() + conflict.suspects.len());
        self.conflicts.entry(read).or_default().push(conflict);
        Ok(read)
    }

    /// The conflict that forbids a version to a read, given the choices for all earlier reads.
    fn conflict_forbidding(&self, read: usize, version: u32) -> Option<&ChoiceConflict> {
        let is_made = |choice: &ReadChoice| {
            if choice.read == read {
                choice.version == version
            } else {
                choice.version == self.chosen_versions[choice.read]
            }
        };
        let mut conflicts = self.conflicts[&read].iter();
        conflicts.find(|conflict| conflict.choices.iter().rev().all(is_made))
    }

    /// Records a set of guesses that cannot all be right, and changes the versions guessed for
    /// reads until no known conflict applies. Fails if that is impossible, which proves the
    /// isolation level broken.
    fn resolve_conflict(&mut self, conflict: ChoiceConflict) -> Result<(), Setback> {
        // Each conflict is stored under its last read, so repair the reads in ascending order.
        let mut next_read = self.store_conflict(conflict)?;
        while let Some((&read, conflicts)) = self.conflicts.range(next_read..).next() {
            let conflict_count = conflicts.len();
            self.meter.spend(conflict_count);
            next_read = read + 1;
            if self.is_allowed(read, self.chosen_versions[read]) {
                continue;
            }

            let candidates = self.nearest_causes(read)?;
            let search_cost = conflict_count * conflict_count.min(candidates.len());
            self.meter.spend(search_cost);
            if let Some(version) = self.first_allowed(read, &candidates) {
                self.chosen_versions[read] = version;
            } else {
                // No version is left for this read, so backtrack to an earlier one.
                let earlier_conflict = self.merge_conflicts(read, &candidates);
                next_read = self.store_conflict(earlier_conflict)?;
            }
        }
        Ok(())
    }

    /// Whether `read` can have seen `version`, as far as the known conflicts tell.
    fn is_allowed(&self, read: usize, version: u32) -> bool {
        self.conflict_forbidding(read, version).is_none()
    }

    /// The first of the `candidates` that `read` can have seen.
    fn first_allowed(&self, read: usize, candidates: &[u32]) -> Option<u32> {
        let mut versions = candidates.iter().copied();
        versions.find(|&version| self.is_allowed(read, version))
    }

    /// Forms a new conflict from the earlier choices that rule out all `candidates` of `read`.
    fn merge_conflicts(&self, read: usize, candidates: &[u32]) -> ChoiceConflict {
        let overwriter = self.causes.overwriter(&self.history.absences()[read]);
        let mut choices: Vec<ReadChoice> = Vec::new();
        let mut suspects: Vec<u32> = overwriter.into_iter().collect();
        for &version in candidates {
            if let Some(conflict) = self.conflict_forbidding(read, version) {
                choices.extend(conflict.choices.iter().filter(|choice| choice.read != read));
                suspects.extend(&conflict.suspects);
            }
        }
        ChoiceConflict {
            choices: sorted_once(choices),
            suspects: sorted_once(suspects),
        }
    }

    /// Solves half-overlapping windows of `transactions`, short ones before long ones.
    fn solve_growing_windows(&mut self, transactions: &[u32]) -> Result<(), Setback> {
        let mut length = WINDOW;
        while 2 * length < transactions.len() {
            for start in (0..transactions.len()).step_by(length / 2) {
                let end = transactions.len().min(start + length);
                self.solve_window(&transactions[start..end])?;
            }
            length *= GROWTH;
        }
        Ok(())
    }

    /// Changes choices until the whole history has an order, or is proved to have none.
    fn solve_whole_history(&mut self) -> Result<Vec<u32>, Setback> {
        loop {
            let reads = self.open_reads(self.history.numbers());
            match self.decide_with_choices(None, &reads) {
                Err(Setback::Broken(suspects)) => self.learn(&suspects, None)?,
                decided => return decided,
            }
        }
    }
}
