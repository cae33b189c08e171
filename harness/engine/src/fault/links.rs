//! The effects of faults on a link, alone and combined.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use super::Flaws;
use super::action::{Action, Targets};
use crate::cluster::node::Link;

/// A throttled link passes its bytes in this many pieces a second.
const THROTTLE_PIECES_PER_SECOND: u64 = 50;
/// The size of the smallest piece on a throttled link, in bytes.
const THROTTLE_PIECE_MIN: u64 = 64;

/// How a link blocks, delays or throttles bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Shape {
    /// Whether the link passes nothing.
    pub cut: bool,
    /// Each byte arrives at least this much later.
    pub delay: Duration,
    /// Up to this much is added to the delay, drawn for each message; the order is kept.
    pub jitter: Duration,
    /// No more than this many bytes cross in a second.
    pub bytes_per_second: Option<u64>,
}

impl Shape {
    /// Two shapes at once: cut if either is, delays added up, the narrower of two throttles.
    pub fn with(self, other: Shape) -> Shape {
        Shape {
            cut: self.cut || other.cut,
            delay: self.delay + other.delay,
            jitter: self.jitter + other.jitter,
            bytes_per_second: match (self.bytes_per_second, other.bytes_per_second) {
                (Some(rate), Some(other_rate)) => Some(rate.min(other_rate)),
                (rate, other_rate) => rate.or(other_rate),
            },
        }
    }

    /// How long it takes at least until so many bytes that are sent at once have all crossed.
    pub fn time_min(&self, bytes: usize) -> Duration {
        let throttled = match (self.bytes_per_second, self.piece()) {
            (Some(rate), Some(piece)) => {
                let waiting = (bytes as u64).saturating_sub(piece);
                Duration::from_nanos(waiting.saturating_mul(1_000_000_000) / rate.max(1))
            }
            _ => Duration::ZERO,
        };
        self.delay + throttled
    }

    /// How many bytes a throttled link passes at once; `None` if it is not throttled.
    pub fn piece(&self) -> Option<u64> {
        let rate = self.bytes_per_second?;
        Some((rate / THROTTLE_PIECES_PER_SECOND).max(THROTTLE_PIECE_MIN))
    }
}

/// The combined effect of faults on a link. The default is a healthy link.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Effect {
    /// Whether the link is cut, and how slow it is.
    pub shape: Shape,
    /// How many of its messages are lost, doubled or late.
    pub flaws: Flaws,
    /// How many messages in a hundred are damaged.
    pub damaged: u32,
}

/// One injection's effect, and the links that have it.
#[derive(Debug, Default)]
pub struct LinkFault {
    /// The links that have the effect.
    pub links: BTreeSet<Link>,
    /// What the injection does to each.
    pub effect: Effect,
}

/// The faults that affect the links of a network at present.
#[derive(Debug, Default)]
pub struct LinkFaults(Mutex<Vec<Arc<LinkFault>>>);

impl Effect {
    /// Combines two effects on a link: delays add up, and of everything else the worse holds.
    fn with(self, other: Effect) -> Effect {
        Effect {
            shape: self.shape.with(other.shape),
            flaws: Flaws {
                lost: self.flaws.lost.max(other.flaws.lost),
                doubled: self.flaws.doubled.max(other.flaws.doubled),
                late: self.flaws.late.max(other.flaws.late),
                lateness: self.flaws.lateness.max(other.flaws.lateness),
            },
            damaged: self.damaged.max(other.damaged),
        }
    }

    /// How many packets in a hundred a TCP sender has to send again.
    pub fn resent(self) -> u32 {
        self.flaws.lost.saturating_add(self.flaws.late)
    }
}

impl LinkFault {
    /// The lasting effect of an action on links. An action on nodes has no links.
    pub fn of(action: &Action) -> Arc<LinkFault> {
        let Targets::Links(links) = action.targets() else {
            return Arc::default();
        };
        let links = links.clone();
        let mut effect = Effect::default();
        match *action {
            Action::Cut { .. } => effect.shape.cut = true,
            // The action's jitter goes up and down, and a link's only up.
            Action::Slow { delay, jitter, .. } => {
                effect.shape.delay = delay.saturating_sub(jitter);
                effect.shape.jitter = jitter * 2;
            }
            Action::Throttle {
                bytes_per_second, ..
            } => effect.shape.bytes_per_second = Some(bytes_per_second),
            Action::Lossy { flaws, .. } => effect.flaws = flaws,
            Action::Corrupt { percent, .. } => effect.damaged = percent,
            _ => {}
        }
        Arc::new(LinkFault { links, effect })
    }
}

impl LinkFaults {
    /// Adds the fault, and returns the effect that each of its links has from now on.
    pub fn add(&self, fault: &Arc<LinkFault>) -> Vec<(Link, Effect)> {
        self.all().push(Arc::clone(fault));
        self.effects(fault)
    }

    /// Removes the fault if it is there, and returns the effect that each of its links keeps.
    pub fn remove(&self, fault: &Arc<LinkFault>) -> Vec<(Link, Effect)> {
        self.all().retain(|other| !Arc::ptr_eq(other, fault));
        self.effects(fault)
    }

    /// The effect of all faults together.
    pub fn on(&self, link: &Link) -> Effect {
        let all = self.all();
        let on_link = all.iter().filter(|fault| fault.links.contains(link));
        on_link.fold(Effect::default(), |sum, fault| sum.with(fault.effect))
    }

    /// Whether any fault cuts the link.
    pub fn is_cut(&self, link: &Link) -> bool {
        self.on(link).shape.cut
    }

    /// The links of the fault that no fault cuts.
    pub fn open<'a>(&self, fault: &'a LinkFault) -> Vec<&'a Link> {
        fault
            .links
            .iter()
            .filter(|link| !self.is_cut(link))
            .collect()
    }

    /// The combined effect on each link of the fault. The caller applies these before it awaits
    /// anything. All injections of a run share one task, so no other can change the faults
    /// meanwhile.
    fn effects(&self, fault: &LinkFault) -> Vec<(Link, Effect)> {
        let links = fault.links.iter();
        links.map(|link| (link.clone(), self.on(link))).collect()
    }

    fn all(&self) -> MutexGuard<'_, Vec<Arc<LinkFault>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
