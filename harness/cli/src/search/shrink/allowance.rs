//! Decides when shrinking stops: at a limit, or once many tries in a row have gained nothing.

use std::time::Duration;

use crate::answer::ShrinkEnding;
use crate::campaign::subject::caller::Caller;
use crate::shell::interrupts;
use crate::shell::stopwatch::Stopwatch;

/// How many tries, how much time and how much simulated work are left.
pub(super) struct ShrinkBudget {
    left: u64,
    pub(super) made: u64,
    /// How many tries had been made when the plan last became smaller.
    made_at_gain: u64,
    /// How many tries had been made when the present stage of shrinking began.
    made_at_stage: u64,
    /// A stage ends after this many of its tries in a row have gained nothing.
    pub(super) patience: u64,
    pub(super) seconds_max: f64,
    pub(super) watch: Stopwatch,
    /// The simulator's events in all tries so far, and the limit on them.
    events: u64,
    pub(super) events_max: u64,
}

impl ShrinkBudget {
    pub(super) fn new(tries: u64, within: Duration) -> Self {
        ShrinkBudget {
            left: tries,
            made: 0,
            made_at_gain: 0,
            made_at_stage: 0,
            patience: u64::MAX,
            seconds_max: within.as_secs_f64(),
            watch: Stopwatch::start(),
            events: 0,
            events_max: u64::MAX,
        }
    }

    /// Begins to try another kind of smaller plan, about which the earlier misses say nothing.
    pub(super) fn begin_stage(&mut self, patience: u64) {
        self.made_at_stage = self.made;
        self.patience = patience;
    }

    /// Whether one more try may be made, which is then counted.
    pub(super) fn take(&mut self) -> bool {
        if self.is_stage_over() {
            return false;
        }
        self.left -= 1;
        self.made += 1;
        true
    }

    /// Counts the `events` that the simulator has handled in a try.
    pub(super) fn note_events(&mut self, events: u64) {
        self.events = self.events.saturating_add(events);
    }

    pub(super) fn note_gain(&mut self) {
        self.made_at_gain = self.made;
    }

    pub(super) fn is_stage_over(&self) -> bool {
        let fruitless = self.made - self.made_at_gain.max(self.made_at_stage);
        self.is_spent() || fruitless >= self.patience
    }

    /// Whether a limit or an interrupt has ended all stages.
    pub(super) fn is_spent(&self) -> bool {
        self.left == 0 || self.watch.seconds() > self.seconds_max || self.events > self.events_max
    }

    /// Whether a third of the time or of the events is used up.
    pub(super) fn is_a_third_spent(&self) -> bool {
        self.watch.seconds() >= self.seconds_max / 3.0 || self.events >= self.events_max / 3
    }

    pub(super) fn give_up(&mut self) {
        self.left = 0;
    }

    pub(super) fn ending(&self) -> ShrinkEnding {
        let is_late = self.watch.seconds() > self.seconds_max;
        if !self.is_spent() {
            ShrinkEnding::Finished
        } else if is_late && self.made_at_gain == 0 {
            ShrinkEnding::TooBrief(Duration::from_secs_f64(self.seconds_max))
        } else {
            ShrinkEnding::CutShort
        }
    }

    /// How many tries were made, such as "3 tries".
    pub(super) fn made_in_words(&self) -> String {
        match self.made {
            1 => "1 try".to_owned(),
            made => format!("{made} tries"),
        }
    }

    /// How many tries were made, and why no more.
    pub(super) fn in_words(&self, caller: Caller) -> String {
        let tries = format!("{} in {:.1} s", self.made_in_words(), self.watch.seconds());
        let fruitless = self.made - self.made_at_gain;
        if !self.is_spent() {
            return match fruitless {
                0 => tries,
                _ => format!("{tries}; stopped because the last {fruitless} gained nothing"),
            };
        }
        if interrupts::count() > 0 {
            return format!("{tries}; interrupted, so a smaller plan may exist");
        }
        let hint = caller.how_to_shrink_longer();
        format!("{tries}; stopped at the limit, so a smaller plan may exist ({hint})")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: Duration = Duration::from_secs(3_600);

    fn take_all(allowance: &mut ShrinkBudget) -> usize {
        (0..1_000).take_while(|_| allowance.take()).count()
    }

    #[test]
    fn fruitless_tries_end_only_their_stage_and_the_summary_counts_them() {
        let mut allowance = ShrinkBudget::new(100, HOUR);
        allowance.begin_stage(5);
        assert!(allowance.take());
        allowance.note_gain();
        assert_eq!(take_all(&mut allowance), 5);

        allowance.begin_stage(3);
        assert_eq!(take_all(&mut allowance), 3);
        assert_eq!(allowance.ending(), ShrinkEnding::Finished);
        let words = allowance.in_words(Caller::Command);
        assert!(words.ends_with("the last 8 gained nothing"), "{words}");
    }

    #[test]
    fn a_limit_on_events_ends_shrinking_at_the_same_try_however_long_that_takes() {
        let mut allowance = ShrinkBudget::new(100, Duration::MAX);
        allowance.events_max = 900;
        while allowance.take() {
            allowance.note_events(100);
            assert_eq!(allowance.is_a_third_spent(), allowance.made >= 3);
        }
        assert_eq!(allowance.made, 10);
        assert_eq!(allowance.ending(), ShrinkEnding::CutShort);
    }

    #[test]
    fn the_limit_ends_all_stages() {
        let mut allowance = ShrinkBudget::new(4, HOUR);
        assert_eq!(take_all(&mut allowance), 4);
        allowance.begin_stage(3);
        assert!(!allowance.take());
        assert_eq!(allowance.ending(), ShrinkEnding::CutShort);
    }
}
