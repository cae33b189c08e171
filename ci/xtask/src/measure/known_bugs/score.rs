//! Decides from the results whether a known bug counts as found.

use super::results::Results;
use super::table::Bug;

/// The seconds in which a bug has to be found, and for which its fixed version is hunted.
pub(super) const LIMIT: f64 = 600.0;
/// The seconds for which the newest version of a system is hunted.
pub(super) const NEWEST_LIMIT: f64 = 1800.0;
pub(super) const STARTS: u64 = 3;
const STARTS_NEEDED: usize = 2;

/// What a hunt has shown of one bug.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Sighting {
    /// The bug was found within this many judged runs.
    Found(u64),
    /// The bug was found within this many judged runs, but only after the limit of time.
    Late(u64),
    /// The bug was not found in this many judged runs, which used up the time.
    Missed(u64),
    /// The hunt is not over, or most of its runs were broken or undecided.
    Unmeasured,
}

/// The results for one known bug: the attempts on its buggy version, and the control hunt on its
/// fixed version.
pub(super) struct Score {
    pub(super) starts: Vec<Sighting>,
    pub(super) control: Sighting,
}

impl Score {
    pub(super) fn new(bug: &Bug, results: &Results) -> Score {
        let sighting = |version, start| {
            let hunt = results.hunt(version, start);
            let unjudged = hunt.sum(|leg| leg.unjudged);
            let judged = hunt.judged_runs();
            match hunt.until(&bug.name) {
                Some(part) if part.seconds() <= LIMIT => Sighting::Found(part.judged_runs()),
                Some(part) => Sighting::Late(part.judged_runs()),
                None if hunt.seconds() >= LIMIT && judged > unjudged => Sighting::Missed(judged),
                None => Sighting::Unmeasured,
            }
        };
        Score {
            starts: Vec::from_iter((1..=STARTS).map(|start| sighting(&bug.buggy, start))),
            control: sighting(&bug.fixed, 1),
        }
    }

    /// Whether the bug counts as found: enough attempts found it in time, and its fixed version did
    /// not show it. `None` while unfinished hunts could decide that.
    pub(super) fn counts(&self) -> Option<bool> {
        match (self.is_found_enough(), self.control) {
            (Some(false), _) | (_, Sighting::Found(_) | Sighting::Late(_)) => Some(false),
            (Some(true), Sighting::Missed(_)) => Some(true),
            _ => None,
        }
    }

    /// Whether enough attempts found the bug in time. `None` while another attempt could decide
    /// that.
    pub(super) fn is_found_enough(&self) -> Option<bool> {
        let count = |is: fn(&&Sighting) -> bool| self.starts.iter().filter(is).count();
        let in_time = count(|sighting| matches!(sighting, Sighting::Found(_)));
        let open = count(|sighting| **sighting == Sighting::Unmeasured);
        let is_enough = in_time >= STARTS_NEEDED;
        (is_enough || in_time + open < STARTS_NEEDED).then_some(is_enough)
    }
}

#[cfg(test)]
mod tests {
    use super::super::results::{Finding, Leg};
    use super::Sighting::{Found, Late, Missed, Unmeasured};
    use super::*;

    #[test]
    fn a_row_counts_with_two_starts_in_time_and_a_clean_control() {
        let counts = |starts: [Sighting; 3], control| {
            let starts = starts.to_vec();
            Score { starts, control }.counts()
        };
        let two = [Found(5), Missed(9), Found(9)];
        assert_eq!(counts(two, Missed(9)), Some(true));
        assert_eq!(counts(two, Late(9)), Some(false));
        assert_eq!(counts(two, Unmeasured), None);
        let late = [Found(5), Missed(9), Late(9)];
        assert_eq!(counts(late, Missed(9)), Some(false));
        assert_eq!(counts([Found(5), Missed(9), Unmeasured], Missed(9)), None);
    }

    #[test]
    fn other_findings_take_time_and_broken_runs_are_no_control() {
        let leg = |version: &str, seconds, unjudged, bug: &str| Leg {
            version: version.to_owned(),
            start: 1,
            seconds,
            runs: 10,
            unjudged,
            findings: vec![Finding {
                bugs: vec![bug.to_owned()],
                ..Finding::default()
            }],
            ..Leg::default()
        };
        let bug = Bug {
            name: "this".to_owned(),
            buggy: "1".to_owned(),
            fixed: "2".to_owned(),
            ..Bug::default()
        };
        let cases = [
            (570.0, Found(20), 4, Missed(6)),
            (571.0, Late(20), 5, Unmeasured),
        ];
        for (seconds, start, unjudged, control) in cases {
            let legs = vec![
                leg("1", 30.0, 0, "other"),
                leg("2", 600.0, unjudged, "other"),
                leg("1", seconds, 0, "this"),
            ];
            let score = Score::new(&bug, &Results { legs });
            assert_eq!(score.starts, [start, Unmeasured, Unmeasured]);
            assert_eq!(score.control, control);
        }
    }
}
