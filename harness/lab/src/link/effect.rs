//! What faults do to a link, alone and together.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use testimony_engine::{Action, Flaws, Link, Targets};

use super::gate::Shape;

/// What faults do to a link. The default is a healthy link.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Effect {
    pub(crate) shape: Shape,
    pub(crate) flaws: Flaws,
    /// How many messages in a hundred are damaged.
    pub(crate) damaged: u32,
}

/// One injection's effect, and the links that have it.
#[derive(Debug, Default)]
pub(crate) struct LinkFault {
    pub(crate) links: BTreeSet<Link>,
    pub(crate) effect: Effect,
}

/// The faults that affect the links of a network at present.
#[derive(Debug, Default)]
pub(crate) struct LinkFaults(Mutex<Vec<Arc<LinkFault>>>);

impl Effect {
    /// Both together: delays add up, and of everything else the worse holds.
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
    pub(crate) fn resent(self) -> u32 {
        self.flaws.lost.saturating_add(self.flaws.late)
    }
}

impl LinkFault {
    /// The lasting effect of an action on links. An action on nodes has no links.
    pub(crate) fn of(action: &Action) -> Arc<LinkFault> {
        let Targets::Links(links) = action.targets() else {
            return Arc::default();
        };
        let (links, mut effect) = (links.clone(), Effect::default());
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
    pub(crate) fn add(&self, fault: &Arc<LinkFault>) -> Vec<(Link, Effect)> {
        self.all().push(Arc::clone(fault));
        self.effects(fault)
    }

    /// Removes the fault if it is there, and returns the effect that each of its links keeps.
    pub(crate) fn remove(&self, fault: &Arc<LinkFault>) -> Vec<(Link, Effect)> {
        self.all().retain(|other| !Arc::ptr_eq(other, fault));
        self.effects(fault)
    }

    /// The effect of all faults together.
    pub(crate) fn on(&self, link: &Link) -> Effect {
        let all = self.all();
        let on_link = all.iter().filter(|fault| fault.links.contains(link));
        on_link.fold(Effect::default(), |sum, fault| sum.with(fault.effect))
    }

    pub(crate) fn is_cut(&self, link: &Link) -> bool {
        self.on(link).shape.cut
    }

    /// The links of the fault that no fault cuts.
    pub(crate) fn open<'a>(&self, fault: &'a LinkFault) -> Vec<&'a Link> {
        fault.links.iter().filter(|it| !self.is_cut(it)).collect()
    }

    /// The caller applies these before it awaits anything. All injections of a run share one task,
    /// so no other can change the faults in between.
    fn effects(&self, fault: &LinkFault) -> Vec<(Link, Effect)> {
        let links = fault.links.iter();
        links.map(|link| (link.clone(), self.on(link))).collect()
    }

    fn all(&self) -> MutexGuard<'_, Vec<Arc<LinkFault>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
