//! Decides when, and how often, each frame on one link arrives.

use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};
use testimony_engine::Chance;

use super::Treatment;

/// The queue of a throttled link holds what the link passes in this many seconds.
const QUEUE_TIME: u64 = 1;
/// The smallest size of a throttled link's queue. A frame that finds the queue full is lost.
const QUEUE_BYTES_MIN: u64 = 16 * 1024;

/// The longest time that a frame queues on a link that is throttled to `rate` bytes a second.
pub(crate) fn wait_max(rate: u64) -> Duration {
    time_of(queue_bytes(rate), rate)
}

fn queue_bytes(rate: u64) -> u64 {
    (rate * QUEUE_TIME).max(QUEUE_BYTES_MIN)
}

/// How many frames have entered a link, and how many each packet fault has hit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counts {
    /// How many frames entered the link.
    pub came: u64,
    /// How many frames arrive later than they would by themselves.
    pub delayed: u64,
    /// How many frames are lost.
    pub lost: u64,
    /// How many frames arrive twice.
    pub doubled: u64,
    /// How many frames may arrive behind later ones.
    pub late: u64,
    /// How many frames are damaged.
    pub damaged: u64,
    /// How many frames found the queue full.
    pub overflowed: u64,
}

/// How many frames a cut of the link has dropped, and how many were delivered.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Arrivals {
    /// How many frames were dropped since the link was cut; `None` if it is not cut.
    pub(crate) dropped: Option<u64>,
    /// How many frames have passed since the start.
    pub(crate) passed: u64,
}

impl Arrivals {
    /// Counts a frame that is due, and returns whether it passes.
    pub(super) fn admit(&mut self) -> bool {
        *self.dropped.as_mut().unwrap_or(&mut self.passed) += 1;
        self.dropped.is_none()
    }
}

/// The random decisions for one frame: when it arrives, and whether it is doubled or damaged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Fate {
    /// When the frame arrives; `None` if it never does.
    pub(super) arrival: Option<Instant>,
    /// Whether the frame arrives twice.
    pub(super) doubled: bool,
    /// Whether the frame arrives damaged.
    pub(super) damaged: bool,
}

impl Fate {
    const DROPPED: Fate = Fate {
        arrival: None,
        doubled: false,
        damaged: false,
    };
}

/// The packet faults, counters and throttle of one direction between two nodes.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Line {
    treatment: Treatment,
    /// How often the link's packet faults have been set.
    pub(super) settings_version: u64,
    pub(super) counts: Counts,
    pub(super) arrivals: Arrivals,
    /// When the throttle has passed all earlier frames.
    free_at: Option<Instant>,
    /// The arrival time of the latest frame that was not reordered. Later frames do not overtake
    /// it.
    last_arrival: Option<Instant>,
}

impl Line {
    /// Sets the treatment of future frames. They do not queue behind earlier ones.
    pub(super) fn treat(&mut self, treatment: Treatment) {
        self.treatment = treatment;
        self.settings_version += 1;
        self.free_at = None;
        self.last_arrival = None;
    }

    /// Decides at random whether a frame of `length` bytes that enters the link `now` is lost,
    /// delayed, doubled or damaged, and counts that.
    pub(super) fn admit(&mut self, now: Instant, length: usize, chance: &mut Chance) -> Fate {
        self.counts.came += 1;
        if chance.percent(self.treatment.flaws.lost) {
            self.counts.lost += 1;
            return Fate::DROPPED;
        }
        let Some(transmitted_at) = self.pass_throttle(now, length) else {
            self.counts.overflowed += 1;
            return Fate::DROPPED;
        };

        let arrival = self.draw_arrival_time(transmitted_at, chance);
        let doubled = chance.percent(self.treatment.flaws.doubled);
        let damaged = chance.percent(self.treatment.damaged);

        self.counts.delayed += u64::from(arrival > now);
        self.counts.doubled += u64::from(doubled);
        self.counts.damaged += u64::from(damaged);
        Fate {
            arrival: Some(arrival),
            doubled,
            damaged,
        }
    }

    /// Chooses when a frame arrives, by the link's delay, jitter and chance of reordering.
    fn draw_arrival_time(&mut self, transmitted_at: Instant, chance: &mut Chance) -> Instant {
        let Treatment {
            delay,
            jitter,
            flaws,
            ..
        } = self.treatment;
        let earliest = transmitted_at + delay + random_duration_up_to(jitter, chance);

        // Hold some frames back, so that later ones may overtake them.
        if chance.percent(flaws.late) {
            self.counts.late += 1;
            return earliest + random_duration_up_to(flaws.lateness, chance);
        }

        // Jitter alone must keep the order, so never arrive before the previous frame.
        let arrival = self
            .last_arrival
            .map_or(earliest, |last| last.max(earliest));
        self.last_arrival = Some(arrival);
        arrival
    }

    /// When the last byte has passed at the rate of the link; `None` if too much waits already.
    fn pass_throttle(&mut self, now: Instant, length: usize) -> Option<Instant> {
        let Some(rate) = self.treatment.bytes_per_second else {
            return Some(now);
        };
        let begins = self.free_at.map_or(now, |at| at.max(now));
        if begins - now > wait_max(rate) {
            return None;
        }
        let passed = begins + time_of(length as u64, rate);
        self.free_at = Some(passed);
        Some(passed)
    }
}

fn time_of(bytes: u64, rate: u64) -> Duration {
    Duration::from_nanos(bytes.saturating_mul(1_000_000_000) / rate.max(1))
}

fn random_duration_up_to(most: Duration, chance: &mut Chance) -> Duration {
    let nanos = u64::try_from(most.as_nanos()).unwrap_or(u64::MAX);
    Duration::from_nanos(chance.below(nanos.saturating_add(1)))
}

#[cfg(test)]
#[expect(
    clippy::disallowed_methods,
    reason = "any instant will do to count from"
)]
mod tests {
    use testimony_engine::Flaws;

    use super::*;

    const FRAMES: u64 = 2_000;

    /// Sends frames, one each millisecond. Returns when each arrives, counted from the first.
    fn arrivals(treatment: Treatment, length: usize) -> (Vec<Option<Duration>>, Counts) {
        let mut line = Line::default();
        let mut chance = Chance::new(1, "test");
        line.treat(treatment);
        let start = Instant::now();
        let mut send = |number| {
            let now = start + Duration::from_millis(number);
            line.admit(now, length, &mut chance)
                .arrival
                .map(|at| at - start)
        };
        let arrivals = (0..FRAMES).map(&mut send).collect();
        (arrivals, line.counts)
    }

    fn about(count: u64, percent: u64) -> bool {
        count.abs_diff(FRAMES * percent / 100) < FRAMES * percent / 400
    }

    #[test]
    fn an_untreated_line_touches_nothing() {
        let (arrivals, counts) = arrivals(Treatment::default(), 1_000);
        let sent = |number| Some(Duration::from_millis(number));
        assert!(arrivals.into_iter().eq((0..FRAMES).map(sent)));
        assert_eq!(
            counts,
            Counts {
                came: FRAMES,
                ..Counts::default()
            }
        );
    }

    #[test]
    fn delay_and_jitter_keep_the_order() {
        let delay = Duration::from_millis(20);
        let jitter = Duration::from_millis(10);
        let (arrivals, counts) = arrivals(
            Treatment {
                delay,
                jitter,
                ..Treatment::default()
            },
            100,
        );
        assert!(arrivals.is_sorted());
        for (number, at) in (0..).zip(arrivals) {
            let took = at.unwrap() - Duration::from_millis(number);
            assert!((delay..=delay + jitter).contains(&took), "{took:?}");
        }
        assert_eq!(counts.delayed, FRAMES);
    }

    #[test]
    fn as_many_frames_are_lost_doubled_and_late_as_were_asked_for() {
        let lateness = Duration::from_millis(50);
        let flaws = Flaws {
            lost: 20,
            doubled: 10,
            late: 30,
            lateness,
        };
        let treatment = Treatment {
            flaws,
            damaged: 15,
            ..Treatment::default()
        };
        let (arrivals, counts) = arrivals(treatment, 100);
        let lost = arrivals.iter().filter(|at| at.is_none()).count() as u64;
        assert_eq!(lost, counts.lost);
        assert!(
            about(counts.lost, 20) && about(counts.doubled, 8),
            "{counts:?}"
        );
        assert!(
            about(counts.late, 24) && about(counts.damaged, 12),
            "{counts:?}"
        );
        let came: Vec<_> = arrivals.into_iter().flatten().collect();
        assert!(!came.is_sorted(), "late frames are overtaken");
    }

    #[test]
    fn a_rate_is_kept_and_what_finds_the_queue_full_is_lost() {
        let bytes_per_second = Some(100_000);
        let treatment = Treatment {
            bytes_per_second,
            ..Treatment::default()
        };
        let (arrivals, counts) = arrivals(treatment, 1_000);
        let passed = FRAMES - counts.overflowed;
        let took = arrivals.into_iter().flatten().max().unwrap();
        assert_eq!(took, Duration::from_millis(passed * 10));
        assert!(
            took > Duration::from_secs(2) && took < Duration::from_millis(3_100),
            "{took:?}"
        );
    }
}
