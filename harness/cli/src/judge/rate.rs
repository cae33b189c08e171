//! How often the runs of a plan show a finding, and how many passes prove that this has changed.

use std::fmt;

use serde::{Deserialize, Serialize};

/// With so many hits, the lower end of the interval is about half of the rate.
const HITS_ENOUGH: u64 = 10;
/// The chance that the true rate lies beyond one given end of the interval.
const TAIL: f64 = 0.025;
/// The chance that a finding which is still there is called fixed.
const DOUBT: f64 = 0.01;

/// So many runs of a plan were judged, and so many of them showed the finding.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Rate {
    pub(crate) hits: u64,
    pub(crate) runs: u64,
}

impl Rate {
    /// Whether more runs would gain little.
    pub(crate) fn is_known(self) -> bool {
        self.hits >= HITS_ENOUGH
    }

    /// The 95 % interval of Clopper and Pearson, which is exact also for few hits.
    pub(crate) fn interval(self) -> [f64; 2] {
        let misses = self.runs.saturating_sub(self.hits);
        [
            lower_end(self.hits, self.runs),
            1.0 - lower_end(misses, self.runs),
        ]
    }

    /// How many passes in a row show with 99 % confidence that the rate has fallen below its
    /// interval. `None` if the finding never showed.
    pub(crate) fn passes_needed(self) -> Option<u64> {
        (self.hits > 0).then(|| runs_to_see(self.interval()[0], DOUBT))
    }

    /// How many runs show the finding in 19 of 20 cases, if its rate is as measured.
    pub(crate) fn runs_to_see_it(self) -> Option<u64> {
        (self.hits > 0).then(|| runs_to_see(self.hits as f64 / self.runs as f64, 0.05))
    }

    /// The counts and the interval, in words.
    pub(crate) fn in_full(self) -> String {
        let [low, high] = self.interval().map(|end| 100.0 * end);
        let (hits, runs) = (self.hits, self.runs);
        format!("{hits} of {runs} runs showed it; the 95 % interval is {low:.2} % to {high:.2} %")
    }
}

impl fmt::Display for Rate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.hits {
            hits if hits == 0 || hits > self.runs / 3 => write!(f, "{hits} in {}", self.runs),
            hits => write!(f, "1 in {}", (self.runs + hits / 2) / hits),
        }
    }
}

/// After how many runs a finding of this rate has stayed hidden with at most this chance.
#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "the quotient of two negative logarithms is positive, and the cast saturates"
)]
fn runs_to_see(rate: f64, chance: f64) -> u64 {
    ((chance.ln() / (-rate).ln_1p()).ceil() as u64).max(1)
}

/// The rate at which so many hits or more have the chance [`TAIL`].
fn lower_end(hits: u64, runs: u64) -> f64 {
    let (mut low, mut high) = (0.0, 1.0);
    for _ in 0..f64::MANTISSA_DIGITS {
        let middle = f64::midpoint(low, high);
        match 1.0 - chance_of_fewer(hits, runs, middle) < TAIL {
            true => low = middle,
            false => high = middle,
        }
    }
    low
}

/// The binomial chance of fewer than so many hits. Its terms are too small for anything but their
/// logarithms.
fn chance_of_fewer(hits: u64, runs: u64, rate: f64) -> f64 {
    let (of_hit, of_miss) = (rate.ln(), (-rate).ln_1p());
    let (mut term, mut sum) = (runs as f64 * of_miss, 0.0);
    for seen in 0..hits.min(runs) {
        sum += term.exp();
        term += ((runs - seen) as f64 / (seen + 1) as f64).ln() + of_hit - of_miss;
    }
    sum
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The chance of a number of hits that `counts`, over every sequence of hits and misses.
    fn chance(runs: u64, rate: f64, counts: impl Fn(u64) -> bool) -> f64 {
        let hits = (0..1_u32 << runs).map(|sequence| u64::from(sequence.count_ones()));
        let of = |hits| rate.powf(hits as f64) * (1.0 - rate).powf((runs - hits) as f64);
        hits.filter(|hits| counts(*hits)).map(of).sum()
    }

    #[test]
    fn each_end_of_the_interval_leaves_its_tail() {
        for (hits, runs) in (1..=9).flat_map(|runs| (0..=runs).map(move |hits| (hits, runs))) {
            let [low, high] = Rate { hits, runs }.interval();
            let is_tail = |chance: f64| (chance - TAIL).abs() < 1e-9;
            match hits {
                0 => assert_eq!(low, 0.0),
                _ => assert!(is_tail(chance(runs, low, |it| it >= hits))),
            }
            match hits == runs {
                true => assert_eq!(high, 1.0),
                false => assert!(is_tail(chance(runs, high, |it| it <= hits))),
            }
        }
    }

    #[test]
    fn a_fix_needs_just_enough_passes_for_the_lower_end() {
        for (hits, runs) in [(10, 10), (10, 100), (10, 500), (1, 100_000)] {
            let rate = Rate { hits, runs };
            let passes = rate.passes_needed().unwrap() as f64;
            let luck = |passes| (1.0 - rate.interval()[0]).powf(passes);
            assert!(luck(passes) <= DOUBT && luck(passes - 1.0) > DOUBT);
        }
        assert_eq!(Rate { hits: 0, runs: 9 }.passes_needed(), None);
    }

    #[test]
    fn a_rare_finding_is_one_in_so_many() {
        let words = [(10, 487), (10, 12), (0, 87)].map(|(hits, runs)| Rate { hits, runs });
        let words = words.map(|it| it.to_string());
        assert_eq!(words, ["1 in 49", "10 in 12", "0 in 87"]);
    }
}
