//! Random draws that depend only on a place and a time, so that leaving one out changes no other.

use rand::SeedableRng;
use rand::rngs::Xoshiro256PlusPlus;

use super::{Chance, fingerprint};
use crate::units::nanos::Nanos;

/// A random stream for each place and time.
///
/// A stream hands out its draws in the order of the requests. With one message less, all later
/// messages take other times, so a run without one call becomes quite another run. Here a message
/// takes as long as it did, if it is sent over the same link at the same time.
#[derive(Clone, Copy, Debug)]
pub struct Moments {
    key: u64,
}

impl Moments {
    /// The streams of the component called `name` in a run of `seed`.
    pub fn new(seed: u64, name: &str) -> Self {
        Moments {
            key: mix(fingerprint(name), seed),
        }
    }

    /// The random stream for a place and a moment. Equal arguments give equal streams. O(1).
    pub fn at(self, place: u64, now: Nanos) -> Chance<Xoshiro256PlusPlus> {
        let key = mix(mix(self.key, place), now.0);
        Chance {
            stream: Xoshiro256PlusPlus::seed_from_u64(key),
        }
    }
}

/// Mixes a word into a key. Different words give different keys. Similar keys are harmless, because
/// the generator mixes its seed thoroughly.
fn mix(key: u64, word: u64) -> u64 {
    (key.rotate_left(32) ^ word).wrapping_mul(0x9e37_79b9_7f4a_7c15)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_moment_is_the_same_whatever_else_was_asked_for() {
        let moments = Moments::new(7, "network");
        let draw = |place, now| moments.at(place, Nanos(now)).below(u64::MAX);
        let first = draw(1, 5);
        let others = [draw(2, 5), draw(1, 6), draw(5, 1), draw(0, 5)];
        assert!(!others.contains(&first));
        assert_eq!(draw(1, 5), first);
        assert_ne!(
            Moments::new(8, "network").at(1, Nanos(5)).below(u64::MAX),
            first
        );
    }

    #[test]
    fn neighbouring_moments_have_nothing_in_common() {
        let moments = Moments::new(1, "test");
        let hits = |percent| {
            let chances = (0..100).flat_map(|place| (0..100).map(move |now| (place, now)));
            let hit = |(place, now)| moments.at(place, Nanos(now)).percent(percent);
            chances.filter(|at| hit(*at)).count()
        };
        assert!((900..1_100).contains(&hits(10)) && (4_800..5_200).contains(&hits(50)));
    }
}
