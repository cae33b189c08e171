//! Which seeds a shard has, which of them runs next, and which results count.

pub(crate) mod shard;

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Range;

use serde::{Deserialize, Serialize};

use crate::campaign::schedule::shard::Shard;

/// The seeds of one shard: every `of`-th seed in `first..end`, beginning with the `part`-th.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Part {
    pub(crate) first: u64,
    /// The end of the range of seeds, exclusive. [`u64::MAX`] if only the time limits the seeds.
    pub(crate) end: u64,
    /// The number of shards.
    pub(crate) of: u64,
    /// The number of this shard, counted from 1.
    pub(crate) part: u64,
}

/// What tells one run of a campaign from the others.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct RunId {
    pub(crate) seed: u64,
    pub(crate) interleaving: Option<u64>,
    /// Which of a hunt's first runs this is. `None` for the run of an ordinary seed.
    pub(crate) first_run: Option<FirstRun>,
}

/// The runs with which a hunt begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum FirstRun {
    WithoutFaults,
    /// The run that measures the failover.
    Failover,
    /// A second measurement with a longer fault, because no node took over in the first.
    LongFailover,
    /// A run without faults in real time, in a hunt that is otherwise in virtual time.
    RealTime,
    /// A run without faults that single-steps the nodes, to find places for breakpoints.
    Sample,
}

impl RunId {
    pub(crate) fn of_first(name: FirstRun, seed: u64) -> Self {
        RunId {
            seed,
            interleaving: None,
            first_run: Some(name),
        }
    }
}

impl fmt::Display for RunId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.first_run {
            Some(name) => name.fmt(f),
            None => write!(f, "seed {}", self.seed),
        }
    }
}

impl FirstRun {
    pub(crate) const FAILOVER_LABELS: [FirstRun; 2] = [FirstRun::Failover, FirstRun::LongFailover];

    pub(crate) fn is_without_faults(self) -> bool {
        !FirstRun::FAILOVER_LABELS.contains(&self)
    }
}

impl fmt::Display for FirstRun {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            FirstRun::WithoutFaults => "the run without faults",
            FirstRun::Failover => "the failover run",
            FirstRun::LongFailover => "the long failover run",
            FirstRun::Sample => "the single-stepped run",
            FirstRun::RealTime => "the first run in real time",
        })
    }
}

/// The runs of one shard. Those of the whole campaign are numbered, seed by seed and within a seed
/// by interleaving, and dealt to the shards in turn.
#[derive(Clone, Debug)]
pub(crate) struct Seeds {
    pub(crate) first: u64,
    /// How many seeds the whole campaign has; `None` if only the time limits them.
    pub(crate) count: Option<u64>,
    pub(crate) interleavings: Option<Range<u64>>,
    pub(crate) shard: Option<Shard>,
}

/// Hands out the runs of a shard, and takes back their results.
pub(crate) struct Schedule<T> {
    seeds: Seeds,
    /// Whether results count in the order of their seeds, and only up to the first that ends the
    /// sweep. What a sweep comes to then does not depend on its number of jobs.
    is_ordered: bool,
    is_closed: bool,
    begun: u64,
    counted: u64,
    /// Results that arrived out of order and wait for an earlier run, by the run's sequence number.
    waiting: BTreeMap<u64, WaitingResult<T>>,
    has_counted_the_last: bool,
}

struct WaitingResult<T> {
    result: T,
    /// Whether this result ends the sweep.
    is_last: bool,
}

impl Part {
    pub(crate) fn is_valid(self) -> bool {
        self.first <= self.end && (1..=self.of).contains(&self.part)
    }

    /// Whether both are shards of the same seeds.
    pub(crate) fn is_sibling_of(self, other: Part) -> bool {
        (self.first, self.end, self.of) == (other.first, other.end, other.of)
    }

    /// The shard of the same campaign that runs `seed`, if each seed has one run.
    pub(crate) fn owner_of(self, seed: u64) -> Option<Part> {
        (self.first..self.end).contains(&seed).then(|| Part {
            part: (seed - self.first) % self.of + 1,
            ..self
        })
    }

    /// How many of the campaign's `runs` belong to this shard.
    pub(crate) fn share_of(self, runs: u64) -> u64 {
        runs / self.of + u64::from(self.part <= runs % self.of)
    }

    /// The seeds of the whole campaign, in words.
    pub(crate) fn seeds(self) -> String {
        match self.end {
            u64::MAX => format!("the seeds from {}", self.first),
            end => format!("the seeds {}..{end}", self.first),
        }
    }
}

impl fmt::Display for Part {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "part {}/{} of {}", self.part, self.of, self.seeds())
    }
}

impl Seeds {
    #[cfg(test)]
    pub(crate) fn of(range: &Range<u64>, shard: Option<Shard>) -> Self {
        Seeds {
            first: range.start,
            count: Some(range.end - range.start),
            interleavings: None,
            shard,
        }
    }

    pub(crate) fn part(&self) -> Part {
        let shard = self.shard.unwrap_or(Shard { part: 0, parts: 1 });
        Part {
            first: self.first,
            end: self.first.saturating_add(self.count.unwrap_or(u64::MAX)),
            of: shard.parts,
            part: shard.part + 1,
        }
    }

    /// How many runs the shard has, unless only the time limits them.
    pub(crate) fn planned(&self) -> Option<u64> {
        let all = self.count?.saturating_mul(self.runs_of_a_seed());
        Some(self.part().share_of(all))
    }

    fn runs_of_a_seed(&self) -> u64 {
        let interleavings = self.interleavings.as_ref();
        interleavings.map_or(1, |range| range.end - range.start)
    }

    fn id(&self, nth: u64) -> Option<RunId> {
        if self.planned().is_some_and(|planned| nth >= planned) {
            return None;
        }
        let part = self.part();
        let per_seed = self.runs_of_a_seed();
        let number = nth.checked_mul(part.of)?.checked_add(part.part - 1)?;
        let interleavings = self.interleavings.as_ref();
        Some(RunId {
            seed: self.first.wrapping_add(number / per_seed),
            interleaving: interleavings.map(|range| range.start + number % per_seed),
            first_run: None,
        })
    }
}

impl<T> Schedule<T> {
    pub(crate) fn new(seeds: Seeds, is_ordered: bool) -> Self {
        Schedule {
            seeds,
            is_ordered,
            is_closed: false,
            begun: 0,
            counted: 0,
            waiting: BTreeMap::new(),
            has_counted_the_last: false,
        }
    }

    pub(crate) fn begun(&self) -> u64 {
        self.begun
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.is_closed
    }

    pub(crate) fn seeds(&self) -> &Seeds {
        &self.seeds
    }

    /// Limits the schedule to `more` runs after those that have begun.
    pub(crate) fn end_after(&mut self, more: u64) {
        self.seeds.count = Some(self.begun.saturating_add(more));
    }

    pub(crate) fn open(&mut self) {
        self.is_closed = false;
    }

    /// No further run begins. Those that have begun still count.
    pub(crate) fn close(&mut self) {
        self.is_closed = true;
    }

    /// The next run, and the ticket with which its result comes back.
    pub(crate) fn begin(&mut self) -> Option<(u64, RunId)> {
        if self.is_closed {
            return None;
        }
        let id = self.seeds.id(self.begun)?;
        self.begun += 1;
        Some((self.begun - 1, id))
    }

    /// Accepts a run's result, and returns the results that can be counted now. If `is_last`, no
    /// further run begins.
    pub(crate) fn finish(&mut self, ticket: u64, result: T, is_last: bool) -> Vec<T> {
        self.is_closed |= is_last;
        if !self.is_ordered {
            return vec![result];
        }
        self.waiting
            .insert(ticket, WaitingResult { result, is_last });
        let mut due = Vec::new();
        while !self.has_counted_the_last
            && let Some(WaitingResult { result, is_last }) = self.waiting.remove(&self.counted)
        {
            due.push(result);
            self.counted += 1;
            self.has_counted_the_last = is_last;
        }
        due
    }
}

#[cfg(test)]
mod tests {
    use testimony_engine::Chance;

    use super::*;

    #[test]
    fn the_shards_have_every_run_exactly_once() {
        for (count, extra, parts) in
            (0..240).map(|case| (case % 10 + 1, case / 10 % 3, case / 30 + 1))
        {
            let interleavings = (extra > 0).then_some(5..6 + extra);
            let mut dealt = Vec::new();
            for part in 0..parts {
                let seeds = Seeds {
                    interleavings: interleavings.clone(),
                    ..Seeds::of(&(7..7 + count), Some(Shard { part, parts }))
                };
                let own = Vec::from_iter((0..).map_while(|nth| seeds.id(nth)));
                assert_eq!(Some(own.len() as u64), seeds.planned());
                let is_own = |id: &RunId| seeds.part().owner_of(id.seed) == Some(seeds.part());
                assert!(extra > 0 || own.iter().all(is_own));
                dealt.extend(own.iter().map(|id| (id.seed, id.interleaving.unwrap_or(5))));
            }
            dealt.sort_unstable();
            let all =
                (7..7 + count).flat_map(|seed| (5..6 + extra).map(move |order| (seed, order)));
            assert_eq!(dealt, Vec::from_iter(all));
        }
    }

    /// The seeds that count, and those that were begun, if the seeds 11 and 13 end the sweep.
    fn swept(is_ordered: bool, seed: u64) -> (Vec<u64>, u64) {
        let mut schedule = Schedule::new(Seeds::of(&(0..30), None), is_ordered);
        let mut chance = Chance::new(seed, "jobs");
        let mut counted = Vec::new();
        let mut running = Vec::from_iter((0..=seed % 6).filter_map(|_| schedule.begin()));
        while !running.is_empty() {
            let (ticket, id) = running.remove(chance.index(running.len()));
            counted.extend(schedule.finish(ticket, id.seed, [11, 13].contains(&id.seed)));
            running.extend(schedule.begin());
        }
        (counted, schedule.begun())
    }

    #[test]
    fn an_ordered_sweep_counts_the_same_seeds_however_its_jobs_race() {
        for seed in 0..200 {
            let (counted, _) = swept(true, seed);
            assert_eq!(counted, Vec::from_iter(0..=11));
        }
    }

    #[test]
    fn an_unordered_sweep_counts_every_run_that_it_began() {
        for seed in 0..200 {
            let (mut counted, begun) = swept(false, seed);
            counted.sort_unstable();
            assert_eq!(counted, Vec::from_iter(0..begun));
        }
    }
}
