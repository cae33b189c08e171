//! In which ways one element can have come to be there or missing, at one moment of its own.
//!
//! An operation on one element ignores the others, so each element is tracked separately. An
//! *outlook* has every combination of operations that may have happened, with whether the element
//! is there then. Of two that differ only in the unknown operations used, the one with fewer is
//! enough.

use rustc_hash::FxHashMap;

use crate::decide::timeline::{Event, Timeline};
use crate::objects::set::decide::SetOp;
use crate::objects::set::decide::elements::{Elements, SetEffect, deed};
use crate::search::table::Interner;

/// No outlook: nothing can be so.
const NONE: u32 = u32::MAX;
/// The most ways that are worth knowing. There are more only where dozens of operations on one
/// element are open at once.
const MOST_WAYS: usize = 1 << 10;

/// One way in which an element can have got to where it is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
struct ElementPath {
    there: bool,
    /// The open operations that have happened, by slot.
    done: u64,
    /// How many unknown adds and removes have.
    unknown: [u16; 2],
}

/// Every way in which an element can have got to where it is after some of its events.
#[derive(Debug, PartialEq, Eq, Hash)]
struct Outlook {
    element: u32,
    events: u32,
    ways: Box<[ElementPath]>,
}

/// The operations on an element that are open after one of its events.
#[derive(Clone, Debug, Default)]
struct OpenAfterEvent {
    /// Operations that must happen: the slot, what is done, and the place of the return. The first
    /// to return comes first.
    open: Vec<(u32, SetEffect, u32)>,
    /// How many unknown removes and adds have been called.
    unknown: [u16; 2],
    /// The slot of the operation that has just returned.
    returned: Option<u32>,
}

/// All outlooks that were met, by number.
pub(super) struct Outlooks {
    known: Interner<Outlook>,
    /// The moments of each element, the first before all of its events.
    moments: Vec<Vec<OpenAfterEvent>>,
    /// Places of calls that can make an element be missing, and be there.
    makers: Vec<[Vec<u32>; 2]>,
    after: FxHashMap<u32, u32>,
    seen: FxHashMap<(u32, bool), u32>,
    /// How many ways were looked at.
    pub(super) looked: u64,
    /// Whether some element had more ways than are worth knowing, so that some are missing.
    pub(super) too_many: bool,
}

impl Outlooks {
    /// `None` if more is done to one element at once than there are slots.
    pub(super) fn of(ops: &[SetOp], elements: &Elements<'_>, timeline: &Timeline) -> Option<Self> {
        let mut outlooks = Outlooks {
            known: Interner::new(),
            moments: vec![vec![OpenAfterEvent::default()]; elements.count()],
            makers: vec![Default::default(); elements.count()],
            after: FxHashMap::default(),
            seen: FxHashMap::default(),
            looked: 0,
            too_many: false,
        };
        let mut slots = vec![NONE; ops.len()];
        for (place, &event) in (0..).zip(&timeline.events) {
            let (Event::Call(op) | Event::Return(op)) = event;
            let Some(element) = elements.about(op) else {
                continue;
            };
            let does = deed(&ops[op as usize]);
            if let (
                Event::Call(_),
                SetEffect::Changed(there) | SetEffect::Made(there) | SetEffect::MayHaveMade(there),
            ) = (event, does)
            {
                outlooks.makers[element as usize][usize::from(there)].push(place);
            }
            let moments = &mut outlooks.moments[element as usize];
            let mut next = moments[moments.len() - 1].clone();
            next.returned = None;
            match (event, does) {
                (_, SetEffect::Nothing | SetEffect::Nonsense) => {}
                (Event::Call(_), SetEffect::MayHaveMade(there)) => {
                    next.unknown[usize::from(there)] =
                        next.unknown[usize::from(there)].checked_add(1)?;
                }
                (Event::Call(op), _) => {
                    let taken = next
                        .open
                        .iter()
                        .fold(0_u64, |taken, (slot, ..)| taken | 1 << slot);
                    let slot = taken.trailing_ones();
                    slots[op as usize] = slot;
                    if slot == u64::BITS {
                        return None;
                    }
                    let end = timeline.returns[op as usize];
                    let at = next.open.partition_point(|(_, _, other)| *other < end);
                    next.open.insert(at, (slot, does, end));
                }
                (Event::Return(op), _) => {
                    let slot = slots[op as usize];
                    next.open.retain(|(other, ..)| *other != slot);
                    next.returned = Some(slot);
                }
            }
            moments.push(next);
        }
        Some(outlooks)
    }

    /// The outlook of an element before all of its events.
    pub(super) fn first(&mut self, element: u32, there: bool) -> u32 {
        let way = ElementPath {
            there,
            done: 0,
            unknown: [0; 2],
        };
        self.known(element, 0, vec![way])
    }

    /// The outlook after the element's next event; `None` if nothing can be so.
    pub(super) fn after(&mut self, outlook: u32) -> Option<u32> {
        if let Some(&after) = self.after.get(&outlook) {
            return Some(after).filter(|&after| after != NONE);
        }
        let Outlook {
            element,
            events,
            ways,
        } = self.known.get(outlook);
        let (element, events) = (*element, events + 1);
        let returned = self.moments[element as usize][events as usize].returned;
        let bit = returned.map_or(0, |slot| 1 << slot);
        let ways = ways
            .iter()
            .filter(|way| way.done & bit == bit)
            .map(|way| ElementPath {
                done: way.done & !bit,
                ..*way
            });
        let ways = ways.collect();
        let after = self.known(element, events, ways);
        self.after.insert(outlook, after);
        Some(after).filter(|&after| after != NONE)
    }

    /// The outlook after an operation saw whether the element is there.
    pub(super) fn seen(&mut self, outlook: u32, there: bool) -> Option<u32> {
        if let Some(&seen) = self.seen.get(&(outlook, there)) {
            return Some(seen).filter(|&seen| seen != NONE);
        }
        let Outlook {
            element,
            events,
            ways,
        } = self.known.get(outlook);
        let (element, events) = (*element, *events);
        let ways = ways
            .iter()
            .filter(|way| way.there == there)
            .copied()
            .collect();
        let seen = self.known(element, events, ways);
        self.seen.insert((outlook, there), seen);
        Some(seen).filter(|&seen| seen != NONE)
    }

    /// Whether an element can be there, or missing, now or after a call that comes by some place.
    pub(super) fn can_be(&self, outlook: u32, there: bool, now: u32, by: u32) -> bool {
        let Outlook { element, ways, .. } = self.known.get(outlook);
        ways.iter().any(|way| way.there == there) || {
            let makers = &self.makers[*element as usize][usize::from(there)];
            let next = makers.partition_point(|&call| call <= now);
            makers.get(next).is_some_and(|&call| call <= by)
        }
    }

    /// How many unknown operations on an element have happened at least.
    pub(super) fn used(&self, outlook: u32) -> u32 {
        let ways = self.known.get(outlook).ways.iter();
        let used = ways.map(|way| u32::from(way.unknown[0]) + u32::from(way.unknown[1]));
        used.min().unwrap_or(0)
    }

    /// How many outlooks were met.
    pub(super) fn met(&self) -> usize {
        self.known.len()
    }

    fn known(&mut self, element: u32, events: u32, ways: Vec<ElementPath>) -> u32 {
        if ways.is_empty() {
            return NONE;
        }
        let moment = &self.moments[element as usize][events as usize];
        let ways: Box<[ElementPath]> = moment.all_from(ways).into();
        self.looked += ways.len() as u64;
        self.too_many |= ways.len() >= MOST_WAYS;
        let outlook = Outlook {
            element,
            events,
            ways,
        };
        self.known.intern(outlook).0
    }
}

impl OpenAfterEvent {
    /// Every way that some ways lead to by what is open, sorted; or as many as are worth knowing.
    fn all_from(&self, mut open: Vec<ElementPath>) -> Vec<ElementPath> {
        let mut all: FxHashMap<(bool, u64), Vec<[u16; 2]>> = FxHashMap::default();
        while let Some(way) = open.pop().filter(|_| all.len() < MOST_WAYS) {
            let way = self.absorb(way);
            let known = all.entry((way.there, way.done)).or_default();
            if known.iter().any(|&unknown| are_fewer(unknown, way.unknown)) {
                continue;
            }
            known.retain(|&unknown| !are_fewer(way.unknown, unknown));
            known.push(way.unknown);
            self.go_on(way, &mut open);
        }
        let ways = all.into_iter().flat_map(|((there, done), known)| {
            known.into_iter().map(move |unknown| ElementPath {
                there,
                done,
                unknown,
            })
        });
        let mut ways: Vec<ElementPath> = ways.collect();
        ways.sort_unstable();
        ways
    }

    /// A read of the present state takes effect at once.
    fn absorb(&self, mut way: ElementPath) -> ElementPath {
        for (slot, does, _) in &self.open {
            if *does == SetEffect::Saw(way.there) {
                way.done |= 1 << slot;
            }
        }
        way
    }

    /// Extends a path by each operation that can come next. Of operations with the same effect, it
    /// tries only the first to return.
    fn go_on(&self, way: ElementPath, open: &mut Vec<ElementPath>) {
        let mut tried: Vec<SetEffect> = Vec::new();
        for &(slot, does, _) in &self.open {
            let there = match does {
                SetEffect::Changed(there) if there != way.there => there,
                SetEffect::Made(there) => there,
                _ => continue,
            };
            if way.done >> slot & 1 == 0 && !tried.contains(&does) {
                tried.push(does);
                let done = way.done | 1 << slot;
                open.push(ElementPath { there, done, ..way });
            }
        }
        let there = !way.there;
        let mut unknown = way.unknown;
        unknown[usize::from(there)] += 1;
        if unknown[usize::from(there)] <= self.unknown[usize::from(there)] {
            open.push(ElementPath {
                there,
                unknown,
                ..way
            });
        }
    }
}

/// Whether of some unknown operations no more are used than of others: then whatever can follow the
/// others can follow these.
fn are_fewer(some: [u16; 2], others: [u16; 2]) -> bool {
    some[0] <= others[0] && some[1] <= others[1]
}
