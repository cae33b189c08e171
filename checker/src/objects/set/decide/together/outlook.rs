//! Tracks the possible states of one element of a set, event by event.
//!
//! An operation on one element ignores the others, so each element is tracked separately. An
//! *outlook* has every combination of operations that may have happened, with whether the element
//! is there then. Of two that differ only in the unknown operations used, the one with fewer is
//! enough.

use rustc_hash::FxHashMap;

use crate::decide::timeline::{Event, Timeline};
use crate::objects::set::decide::SetOp;
use crate::objects::set::decide::elements::{self, Elements, SetEffect};
use crate::search::table::Interner;

/// Marks an impossible outlook, in which the element has no state left.
const NONE: u32 = u32::MAX;
/// The most possible states that are tracked for one element. There are more only where dozens of
/// operations on one element are open at once.
const MOST_PATHS: usize = 1 << 10;

/// One possible state of an element: whether it is present, and which operations have happened.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
struct ElementPath {
    there: bool,
    /// The open operations that have happened, by slot.
    done: u64,
    /// How many removes and adds of unknown outcome have happened.
    unknown: [u16; 2],
}

/// All possible states of an element after its first `events` calls and returns.
#[derive(Debug, PartialEq, Eq, Hash)]
struct Outlook {
    element: u32,
    events: u32,
    paths: Box<[ElementPath]>,
}

/// The operations on an element that are open after one of its events.
#[derive(Clone, Debug, Default)]
struct OpenAfterEvent {
    /// The open required operations, in the order of their returns.
    open: Vec<OpenOnElement>,
    /// How many unknown removes and adds have been called.
    unknown: [u16; 2],
    /// The slot of the operation that has just returned.
    returned: Option<u32>,
}

/// A required operation on an element that has been called and has not returned.
#[derive(Clone, Copy, Debug)]
struct OpenOnElement {
    slot: u32,
    effect: SetEffect,
    /// The place of the operation's return on the timeline.
    end: u32,
}

/// Interns the outlooks, the sets of an element's possible states, and caches their transitions.
pub(super) struct Outlooks {
    known: Interner<Outlook>,
    /// For each element, the open operations before its first event and after each event.
    open_by_event: Vec<Vec<OpenAfterEvent>>,
    /// For each element, the places of the calls that can remove it, and of those that can add it.
    update_calls: Vec<[Vec<u32>; 2]>,
    next_outlook_cache: FxHashMap<u32, u32>,
    narrowing_cache: FxHashMap<(u32, bool), u32>,
    /// How many states of elements were computed. It counts against the step budget.
    pub(super) looked: u64,
    /// Whether an element exceeded the limit of states, so that a failed search proves nothing.
    pub(super) too_many: bool,
}

impl Outlooks {
    /// Indexes a set's history by element: when its updates are called, and which operations are
    /// open after each event. `None` if an element has too many open or unknown operations.
    pub(super) fn new(ops: &[SetOp], elements: &Elements<'_>, timeline: &Timeline) -> Option<Self> {
        let mut index = Self::without_events(elements.count());
        let mut slot_by_op = vec![NONE; ops.len()];
        for (place, &event) in (0..).zip(&timeline.events) {
            let (Event::Call(op) | Event::Return(op)) = event;
            let Some(element) = elements.element_of(op) else {
                continue;
            };

            let effect = elements::effect(&ops[op as usize]);
            if let Event::Call(_) = event {
                index.record_call_if_update(element, effect, place);
            }
            index.record_open_operations(element, event, effect, timeline, &mut slot_by_op)?;
        }
        Some(index)
    }

    /// Creates the tables for elements on which nothing has been called yet.
    fn without_events(element_count: usize) -> Self {
        Outlooks {
            known: Interner::new(),
            open_by_event: vec![vec![OpenAfterEvent::default()]; element_count],
            update_calls: vec![Default::default(); element_count],
            next_outlook_cache: FxHashMap::default(),
            narrowing_cache: FxHashMap::default(),
            looked: 0,
            too_many: false,
        }
    }

    /// Records the `place` of a call on the timeline, if the call can add or remove `element`.
    fn record_call_if_update(&mut self, element: u32, effect: SetEffect, place: u32) {
        if let SetEffect::Changed(is_add)
        | SetEffect::Made(is_add)
        | SetEffect::MayHaveMade(is_add) = effect
        {
            let [remove_calls, add_calls] = &mut self.update_calls[element as usize];
            if is_add {
                add_calls.push(place);
            } else {
                remove_calls.push(place);
            }
        }
    }

    /// Records which operations on `element` are open after `event`. `None` if there are too many.
    fn record_open_operations(
        &mut self,
        element: u32,
        event: Event,
        effect: SetEffect,
        timeline: &Timeline,
        slot_by_op: &mut [u32],
    ) -> Option<()> {
        let snapshots = &mut self.open_by_event[element as usize];
        let mut open = snapshots[snapshots.len() - 1].clone();
        open.returned = None;
        match (event, effect) {
            (_, SetEffect::Nothing | SetEffect::Nonsense) => {}
            (Event::Call(_), SetEffect::MayHaveMade(is_add)) => {
                open.count_unknown_update(is_add)?;
            }
            (Event::Call(op), _) => {
                let end = timeline.returns[op as usize];
                slot_by_op[op as usize] = open.open_in_free_slot(effect, end)?;
            }
            (Event::Return(op), _) => open.close(slot_by_op[op as usize]),
        }
        snapshots.push(open);
        Some(())
    }

    /// The outlook of an element before all of its events.
    pub(super) fn first(&mut self, element: u32, there: bool) -> u32 {
        let path = ElementPath {
            there,
            done: 0,
            unknown: [0; 2],
        };
        self.intern(element, 0, vec![path])
    }

    /// The possible states after the element's next event; `None` if there are none.
    pub(super) fn after(&mut self, outlook: u32) -> Option<u32> {
        if let Some(&after) = self.next_outlook_cache.get(&outlook) {
            return Some(after).filter(|&after| after != NONE);
        }
        let Outlook {
            element,
            events,
            paths,
        } = self.known.get(outlook);
        let element = *element;
        let events = events + 1;
        let returned = self.open_by_event[element as usize][events as usize].returned;
        let bit = returned.map_or(0, |slot| 1 << slot);
        let paths = paths
            .iter()
            .filter(|path| path.done & bit == bit)
            .map(|path| ElementPath {
                done: path.done & !bit,
                ..*path
            });
        let paths = paths.collect();
        let after = self.intern(element, events, paths);
        self.next_outlook_cache.insert(outlook, after);
        Some(after).filter(|&after| after != NONE)
    }

    /// Narrows an element's possible states to those in which it is present (`there`) or absent;
    /// `None` if none is left.
    pub(super) fn seen(&mut self, outlook: u32, there: bool) -> Option<u32> {
        if let Some(&seen) = self.narrowing_cache.get(&(outlook, there)) {
            return Some(seen).filter(|&seen| seen != NONE);
        }
        let Outlook {
            element,
            events,
            paths,
        } = self.known.get(outlook);
        let element = *element;
        let events = *events;
        let paths = paths
            .iter()
            .filter(|path| path.there == there)
            .copied()
            .collect();
        let seen = self.intern(element, events, paths);
        self.narrowing_cache.insert((outlook, there), seen);
        Some(seen).filter(|&seen| seen != NONE)
    }

    /// Whether an element can be present (`there`) or absent, now or through an update called by
    /// `by`.
    pub(super) fn can_be(&self, outlook: u32, there: bool, now: u32, by: u32) -> bool {
        let Outlook { element, paths, .. } = self.known.get(outlook);
        paths.iter().any(|path| path.there == there) || {
            let update_calls = &self.update_calls[*element as usize][usize::from(there)];
            let next = update_calls.partition_point(|&call| call <= now);
            update_calls.get(next).is_some_and(|&call| call <= by)
        }
    }

    /// How many unknown operations on an element have happened at least.
    pub(super) fn used(&self, outlook: u32) -> u32 {
        let paths = self.known.get(outlook).paths.iter();
        let used = paths.map(|path| u32::from(path.unknown[0]) + u32::from(path.unknown[1]));
        used.min().unwrap_or(0)
    }

    /// How many distinct sets of possible states have been computed.
    pub(super) fn met(&self) -> usize {
        self.known.len()
    }

    fn intern(&mut self, element: u32, events: u32, paths: Vec<ElementPath>) -> u32 {
        if paths.is_empty() {
            return NONE;
        }
        let moment = &self.open_by_event[element as usize][events as usize];
        let paths: Box<[ElementPath]> = moment.closure(paths).into();
        self.looked += paths.len() as u64;
        self.too_many |= paths.len() >= MOST_PATHS;
        let outlook = Outlook {
            element,
            events,
            paths,
        };
        let (number, _) = self.known.intern(outlook);
        number
    }
}

impl OpenAfterEvent {
    /// Counts the call of an add or remove of unknown outcome. These never return and are
    /// interchangeable, so a count is enough. `None` if it overflows.
    fn count_unknown_update(&mut self, is_add: bool) -> Option<()> {
        let [removes, adds] = &mut self.unknown;
        let count = if is_add { adds } else { removes };
        *count = count.checked_add(1)?;
        Some(())
    }

    /// Opens a required operation in the lowest free slot, and returns that. `None` if all are
    /// taken.
    fn open_in_free_slot(&mut self, effect: SetEffect, end: u32) -> Option<u32> {
        let taken = self
            .open
            .iter()
            .fold(0_u64, |taken, open| taken | 1 << open.slot);
        let slot = taken.trailing_ones();
        if slot == u64::BITS {
            return None;
        }

        let index = self.open.partition_point(|other| other.end < end);
        self.open.insert(index, OpenOnElement { slot, effect, end });
        Some(slot)
    }

    fn close(&mut self, slot: u32) {
        self.open.retain(|other| other.slot != slot);
        self.returned = Some(slot);
    }

    /// All states that the open operations can lead to from `open`, sorted, up to the limit.
    fn closure(&self, mut open: Vec<ElementPath>) -> Vec<ElementPath> {
        let mut all: FxHashMap<(bool, u64), Vec<[u16; 2]>> = FxHashMap::default();
        while all.len() < MOST_PATHS
            && let Some(path) = open.pop()
        {
            let path = self.apply_reads(path);
            let known = all.entry((path.there, path.done)).or_default();
            if known
                .iter()
                .any(|&unknown| are_fewer(unknown, path.unknown))
            {
                continue;
            }
            known.retain(|&unknown| !are_fewer(path.unknown, unknown));
            known.push(path.unknown);
            self.extend_path(path, &mut open);
        }
        let paths = all.into_iter().flat_map(|((there, done), known)| {
            known.into_iter().map(move |unknown| ElementPath {
                there,
                done,
                unknown,
            })
        });
        let mut paths: Vec<ElementPath> = paths.collect();
        paths.sort_unstable();
        paths
    }

    /// A read of the present state takes effect at once.
    fn apply_reads(&self, mut path: ElementPath) -> ElementPath {
        for OpenOnElement { slot, effect, .. } in &self.open {
            if *effect == SetEffect::Saw(path.there) {
                path.done |= 1 << slot;
            }
        }
        path
    }

    /// Extends a path by each operation that can come next. Of operations with the same effect, it
    /// tries only the first to return.
    fn extend_path(&self, path: ElementPath, open: &mut Vec<ElementPath>) {
        let mut tried: Vec<SetEffect> = Vec::new();
        for &OpenOnElement { slot, effect, .. } in &self.open {
            let there = match effect {
                SetEffect::Changed(there) if there != path.there => there,
                SetEffect::Made(there) => there,
                _ => continue,
            };
            if path.done >> slot & 1 == 0 && !tried.contains(&effect) {
                tried.push(effect);
                let done = path.done | 1 << slot;
                open.push(ElementPath {
                    there,
                    done,
                    ..path
                });
            }
        }
        let there = !path.there;
        let mut unknown = path.unknown;
        unknown[usize::from(there)] += 1;
        if unknown[usize::from(there)] <= self.unknown[usize::from(there)] {
            open.push(ElementPath {
                there,
                unknown,
                ..path
            });
        }
    }
}

/// Whether `used` has no more unknown removes and no more unknown adds than `others`, and so
/// dominates it.
fn are_fewer(used: [u16; 2], others: [u16; 2]) -> bool {
    used[0] <= others[0] && used[1] <= others[1]
}
