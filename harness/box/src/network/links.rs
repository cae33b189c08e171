//! The links between hosts: when the bytes that reach one may cross it.

mod watcher;

use std::collections::BTreeMap;
use std::time::Duration;

use testimony_engine::{Moments, Nanos};

use crate::clocks::{MILLISECOND, NEVER, SECOND};
use crate::terms::requests::{Conditions, Count, Host, Route};
use watcher::Watcher;

/// A lost packet holds up its stream until TCP sends it again: after Linux's least timeout
/// (`TCP_RTO_MIN`), and twice as long after each further loss.
const RESEND: u64 = 200 * MILLISECOND;
const RESENDS_MAX: i32 = 5;
/// How many chunks a throttled link passes in a second, unless they would be smaller than
/// `PIECE_BYTES_MIN`.
const PIECES_PER_SECOND: u64 = 50;
const PIECE_BYTES_MIN: u64 = 64;

/// The link and the time at which bytes were sent, with their random draws for jitter and loss.
#[derive(Clone, Copy, Debug)]
pub(super) struct Departure {
    pub(super) route: Route,
    pub(super) at: u64,
    /// `jitter` and `loss` are random numbers from 0 to 1. They are drawn once, so that the arrival
    /// can be computed again when the link's conditions change.
    jitter: f64,
    loss: f64,
}

#[derive(Default)]
struct Link {
    conditions: Conditions,
    /// When a throttle lets the next byte through.
    free_at: u64,
    uses: usize,
    sent: usize,
    crossed: usize,
    holds: usize,
}

pub(crate) struct Links {
    links: BTreeMap<Route, Link>,
    chance: Moments,
    pub(crate) watcher: Watcher,
}

impl Links {
    pub(super) fn new(seed: u64, interleaving: u64) -> Self {
        Links {
            links: BTreeMap::new(),
            chance: Moments::new(seed, &format!("links of interleaving {interleaving}")),
            watcher: Watcher::default(),
        }
    }

    pub(super) fn set(&mut self, route: Route, conditions: Conditions) {
        let link = self.link(route);
        link.conditions = conditions;
        if conditions.bytes_per_second.is_none() {
            link.free_at = 0;
        }
    }

    pub(crate) fn count(&self, what: Count, routes: &[Route]) -> usize {
        let links = routes.iter().filter_map(|route| self.links.get(route));
        let counts = links.map(|link| match what {
            Count::Uses => link.uses,
            Count::Sent => link.sent,
            Count::Crossed => link.crossed,
            Count::Holds => link.holds,
        });
        counts.sum()
    }

    pub(super) fn conditions(&self, route: Route) -> Conditions {
        let link = self.links.get(&route);
        link.map(|link| link.conditions).unwrap_or_default()
    }

    /// Whether a handshake would be lost, in either direction.
    pub(super) fn is_severed(&self, route: Route) -> bool {
        let (from, to) = route;
        self.conditions((from, to)).cut || self.conditions((to, from)).cut
    }

    /// Counts an attempt to connect over the link, or a datagram sent on it.
    pub(super) fn count_traffic(&mut self, route: Route) {
        self.link(route).uses += 1;
    }

    /// Counts something that could not cross the link, if a cut is the reason.
    pub(super) fn count_hold(&mut self, route: Route) {
        let link = self.link(route);
        link.holds += usize::from(link.conditions.cut);
    }

    /// Records that these bytes enter the link now. The end of a stream is an empty slice.
    pub(super) fn depart(&mut self, route: Route, bytes: &[u8], now: u64) -> Departure {
        self.link(route).sent += bytes.len();
        self.watcher.sent(route, bytes, now);
        let mut share = self.chance_at(route, now);
        Departure {
            route,
            at: now,
            jitter: share(),
            loss: share(),
        }
    }

    /// Random numbers from 0 to 1 that depend on the link and the moment, and on no other link.
    pub(super) fn chance_at(&self, route: Route, now: u64) -> impl FnMut() -> f64 + use<> {
        let (Host(from), Host(to)) = route;
        let key = u16::from_be_bytes([from, to]);
        let mut chance = self.chance.at(key.into(), Nanos(now));
        move || f64::from(u16::try_from(chance.below(1 << 16)).unwrap_or(0)) / 65_536.0
    }

    /// When bytes of a connection may cross under the present conditions.
    pub(super) fn arrival_time(&self, departure: &Departure) -> u64 {
        let flaws = self.conditions(departure.route).flaws;
        let lost = f64::from(flaws.lost.saturating_add(flaws.late)) / 100.0;
        // A packet is lost n times in a row with the probability `lost` to the power of n.
        let powers = (0..RESENDS_MAX).scan(1.0, |power, _| {
            *power *= lost;
            Some(*power)
        });
        let resends = powers.take_while(|power| departure.loss < *power).count();
        self.due_after(departure, RESEND * ((1 << resends) - 1))
    }

    /// When bytes may cross that are held up by `lateness`, on top of the link's delay and
    /// throttle.
    pub(super) fn due_after(&self, departure: &Departure, lateness: u64) -> u64 {
        let conditions = self.conditions(departure.route);
        if conditions.cut {
            return NEVER;
        }
        let delay = conditions.delay + conditions.jitter.mul_f64(departure.jitter);
        let due = departure.at + self.watcher.hold(departure.route) + lateness;
        let free_at = self
            .links
            .get(&departure.route)
            .map_or(0, |link| link.free_at);
        due.saturating_add(nanos(delay)).max(free_at)
    }

    /// How many bytes may cross at once.
    pub(super) fn max_bytes_at_once(&self, route: Route) -> usize {
        let rate = self.conditions(route).bytes_per_second;
        let piece = rate.map(|rate| (rate / PIECES_PER_SECOND).max(PIECE_BYTES_MIN));
        piece.map_or(usize::MAX, crate::kernel::size)
    }

    /// Records that `bytes` of a departure have crossed now, and charges them to the throttle.
    pub(super) fn record_crossing(&mut self, departure: &Departure, bytes: usize, now: u64) {
        self.watcher.crossed(departure, now);
        let link = self.link(departure.route);
        link.crossed += bytes;
        if let Some(rate) = link.conditions.bytes_per_second {
            link.free_at = now + (bytes as u64).saturating_mul(SECOND) / rate.max(1);
        }
    }

    fn link(&mut self, route: Route) -> &mut Link {
        self.links.entry(route).or_default()
    }
}

pub(super) fn nanos(span: Duration) -> u64 {
    u64::try_from(span.as_nanos()).unwrap_or(NEVER)
}

#[cfg(test)]
mod tests {
    use super::*;

    const ROUTE: Route = (Host(1), Host(2));

    fn delays(conditions: Conditions) -> Vec<u64> {
        let mut links = Links::new(1, 0);
        links.set(ROUTE, conditions);
        let departures = Vec::from_iter((0..2_000).map(|at| links.depart(ROUTE, b"x", at)));
        departures
            .iter()
            .map(|departure| links.arrival_time(departure) - departure.at)
            .collect()
    }

    #[test]
    fn bytes_wait_for_the_heal_of_their_own_direction_only() {
        let mut links = Links::new(1, 0);
        let there = links.depart(ROUTE, b"ping", 7);
        let (from, to) = ROUTE;
        let back = links.depart((to, from), b"pong", 7);
        let cut = Conditions {
            cut: true,
            ..Conditions::default()
        };
        links.set(ROUTE, cut);
        assert_eq!(
            (links.arrival_time(&there), links.arrival_time(&back)),
            (NEVER, 7)
        );
        assert!(links.is_severed(back.route));
        links.set(ROUTE, Conditions::default());
        assert_eq!(links.arrival_time(&there), 7);
    }

    #[test]
    fn a_delay_lies_within_its_jitter() {
        let delays = delays(Conditions {
            delay: Duration::from_millis(20),
            jitter: Duration::from_millis(10),
            ..Conditions::default()
        });
        let least = delays.iter().min().unwrap();
        let most = delays.iter().max().unwrap();
        assert_eq!([least, most].map(|delay| delay / MILLISECOND), [20, 29]);
    }

    #[test]
    fn losses_hold_up_their_share_of_a_stream_for_doubling_times() {
        let mut conditions = Conditions::default();
        conditions.flaws.lost = 30;
        let delays = delays(conditions);
        let count = |resends: u64| {
            delays
                .iter()
                .filter(|delay| **delay >= resends * RESEND)
                .count()
        };
        assert!((520..680).contains(&count(1)) && (140..220).contains(&count(3)));
        assert_eq!(count(2), count(3));
    }

    #[test]
    fn a_throttle_passes_its_rate() {
        let mut links = Links::new(1, 0);
        let throttled = Conditions {
            bytes_per_second: Some(10_000),
            ..Conditions::default()
        };
        links.set(ROUTE, throttled);
        let departure = links.depart(ROUTE, &[0; 50_000], 0);
        while links.arrival_time(&departure) < SECOND {
            links.record_crossing(
                &departure,
                links.max_bytes_at_once(ROUTE),
                links.arrival_time(&departure),
            );
        }
        assert_eq!(links.count(Count::Crossed, &[ROUTE]), 10_000);
    }
}
