//! Measures the staleness of answers about elements that are both added and removed.
//!
//! An answer is stale if an update had made it untrue before it was asked for, and no update can
//! have made it true again since. That another operation found it untrue is not enough: that one
//! may have been the stale one.

use rustc_hash::FxHashMap;
use testimony_core::{Outcome, Value};

use super::{KeyedSetOp, has_result};
use crate::consistency::staleness::Stale;
use crate::consistency::time::{Moment, NEVER, Span};
use crate::objects::set::model::{SetInput, SetOutput};

/// The limit on reads times elements, which is a few seconds of work.
const MOST_LOOKUPS: usize = 100_000_000;

/// The adds and removes of one element.
#[derive(Default)]
struct ElementToggles {
    from_start: bool,
    /// The removes (index 0) and adds (index 1) that may have taken effect, in the order of calls.
    changes: [Vec<PossibleToggle>; 2],
    /// The removes and adds that reported no change, an answer that may itself be wrong.
    doubtful: [Vec<PossibleToggle>; 2],
    /// The removes and adds that certainly took effect.
    made: [Vec<CertainToggle>; 2],
}

/// An add or remove that may have taken effect.
struct PossibleToggle {
    called: Moment,
    /// The latest end of this update and of those before it in its list.
    latest_end: Moment,
}

/// An add or remove that completed.
struct CertainToggle {
    called: Moment,
    /// The earliest end of this update and of those after it in its list.
    first_end: Moment,
    /// The number of the update that returned at `first_end`.
    by: u32,
}

/// An operation that completed, or may have happened: its number and its span.
pub(super) struct ToggleEffect<'a> {
    pub(super) source: u32,
    pub(super) operation: &'a KeyedSetOp,
    pub(super) span: Span,
}

/// The stale answers about elements that come and go, in the order of their calls; `None` if there
/// are too many to look at. O(answers · elements · log n).
pub(super) fn stale(
    elements: &[(&Value, bool)],
    effects: &[ToggleEffect<'_>],
) -> Option<Vec<Stale>> {
    let reads = effects
        .iter()
        .filter(|effect| effect.operation.input.input == SetInput::Read);
    if elements.len().saturating_mul(reads.count()) > MOST_LOOKUPS {
        return None;
    }
    let mut toggles = Toggles::new(elements);
    effects.iter().for_each(|effect| toggles.record(effect));
    toggles.settle();
    Some(
        effects
            .iter()
            .filter_map(|effect| toggles.stale(effect))
            .collect(),
    )
}

struct Toggles<'a> {
    numbers: FxHashMap<&'a Value, usize>,
    elements: Vec<&'a Value>,
    all: Vec<ElementToggles>,
}

impl<'a> Toggles<'a> {
    fn new(elements: &[(&'a Value, bool)]) -> Self {
        let toggle = |&(_, from_start): &(&Value, bool)| ElementToggles {
            from_start,
            ..ElementToggles::default()
        };
        Toggles {
            numbers: elements
                .iter()
                .map(|&(element, _)| element)
                .zip(0..)
                .collect(),
            elements: elements.iter().map(|&(element, _)| element).collect(),
            all: elements.iter().map(toggle).collect(),
        }
    }

    /// Records an add or a remove. Operations must arrive in the order of their calls.
    fn record(&mut self, effect: &ToggleEffect<'_>) {
        let operation = effect.operation;
        let (start, end) = effect.span;
        let (element, there) = match &operation.input.input {
            SetInput::Add(element) => (element, 1),
            SetInput::Remove(element) => (element, 0),
            SetInput::Contains(_) | SetInput::Read => return,
        };
        let Some(&number) = self.numbers.get(element) else {
            return;
        };
        let toggle = &mut self.all[number];
        let doubtful = has_result(operation, false);
        let changes = if doubtful {
            &mut toggle.doubtful[there]
        } else {
            toggle.made[there].extend(end.map(|end| CertainToggle {
                called: start,
                first_end: end,
                by: effect.source,
            }));
            &mut toggle.changes[there]
        };
        let latest = changes.last().map_or(Moment::MIN, |last| last.latest_end);
        changes.push(PossibleToggle {
            called: start,
            latest_end: end.unwrap_or(NEVER).max(latest),
        });
    }

    /// The elements that a completed operation observed, each with whether it was present.
    fn found(&self, operation: &KeyedSetOp) -> Box<dyn Iterator<Item = (usize, bool)> + '_> {
        let Outcome::Completed(output) = &operation.outcome else {
            return Box::new(std::iter::empty());
        };
        match (&operation.input.input, output) {
            (SetInput::Read, SetOutput::Elements(read)) => {
                let read = read.clone();
                let there = move |element: &&Value| read.binary_search(element).is_ok();
                Box::new(self.elements.iter().map(there).enumerate())
            }
            (input, SetOutput::Was(was)) => {
                let there = *was != matches!(input, SetInput::Add(_));
                let number = input
                    .element()
                    .and_then(|element| self.numbers.get(element));
                Box::new(number.map(|&number| (number, there)).into_iter())
            }
            _ => Box::new(std::iter::empty()),
        }
    }

    /// Gives each completed update the earliest end among itself and those called later.
    fn settle(&mut self) {
        for made in self.all.iter_mut().flat_map(|toggle| &mut toggle.made) {
            let mut first = (NEVER, 0);
            for update in made.iter_mut().rev() {
                first = first.min((update.first_end, update.by));
                (update.first_end, update.by) = first;
            }
        }
    }

    fn stale(&self, effect: &ToggleEffect<'_>) -> Option<Stale> {
        let operation = effect.operation;
        let (start, end) = effect.span;
        let end = end?;
        // Updates that reported no change may have taken effect anyway. Ignore them if this
        // operation is one, so that it cannot excuse its own answer.
        let doubts = !has_result(operation, false);
        let contradiction = |(element, there): (usize, bool)| {
            let toggle = &self.all[element];
            toggle.contradicting_update(there, start, toggle.last_made_true(there, end, doubts)?)
        };
        let mut stale: Option<Stale> = None;
        for &CertainToggle { first_end, by, .. } in self.found(operation).filter_map(contradiction)
        {
            let lag = start.abs_diff(first_end);
            let versions = stale.map_or(0, |stale| stale.versions) + 1;
            let worst = stale.filter(|stale| stale.lag >= lag);
            let (lag, by) = worst.map_or((lag, by), |stale| (stale.lag, stale.by));
            stale = Some(Stale {
                read: effect.source,
                by,
                lag,
                versions,
            });
        }
        stale
    }
}

impl ElementToggles {
    /// The latest end of the updates called by `by` that may have made the element present
    /// (`there`) or absent. `None` if it never was: such an answer is wrong, but not stale.
    fn last_made_true(&self, there: bool, by: Moment, doubts: bool) -> Option<Moment> {
        let latest = |changes: &[PossibleToggle]| {
            let called = changes.partition_point(|change| change.called <= by);
            called.checked_sub(1).map(|last| changes[last].latest_end)
        };
        let certain = latest(&self.changes[usize::from(there)]);
        let doubtful = if doubts {
            latest(&self.doubtful[usize::from(there)])
        } else {
            None
        };
        let from_start = (self.from_start == there).then_some(Moment::MIN);
        certain.max(doubtful).max(from_start)
    }

    /// The earliest end of an opposite update that was called after `latest`, if that end is before
    /// `asked`. From then on, the answer `there` was certainly untrue.
    fn contradicting_update(
        &self,
        there: bool,
        asked: Moment,
        latest: Moment,
    ) -> Option<&CertainToggle> {
        let made = &self.made[usize::from(!there)];
        let later = made.partition_point(|update| update.called <= latest);
        made.get(later).filter(|update| update.first_end < asked)
    }
}
