//! How long ago what an answer says of elements that come and go had been true.
//!
//! An answer is stale if an update had made it untrue before it was asked for, and no update can
//! have made it true again since. That another operation found it untrue is not enough: that one
//! may have been the stale one.

use rustc_hash::FxHashMap;
use testimony_history::{Outcome, Value};

use super::{KeyedSetOp, says};
use crate::consistency::staleness::Stale;
use crate::consistency::time::{Moment, NEVER};
use crate::objects::set::model::{SetInput, SetOutput};

/// The most looks at an element of an answer: a few seconds of them.
const MOST: usize = 100_000_000;

/// The adds and removes of one element.
#[derive(Default)]
struct ElementToggles {
    from_start: bool,
    /// The updates that may have taken it out, and put it in: the call, and the latest end of these
    /// so far.
    changes: [Vec<(Moment, Moment)>; 2],
    /// The same of updates that were told that it was so already, which may have been wrong.
    doubtful: [Vec<(Moment, Moment)>; 2],
    /// The updates that certainly took it out, and put it in: the call, the first end of these and
    /// later ones, and the update with that end.
    made: [Vec<(Moment, Moment, u32)>; 2],
}

/// An operation that completed, or may have happened: its number and its span.
pub(super) type ToggleEffect<'a> = (u32, &'a KeyedSetOp, (Moment, Option<Moment>));

/// The stale answers about elements that come and go, in the order of their calls; `None` if there
/// are too many to look at. O(answers · elements · log n).
pub(super) fn stale(elements: &[(&Value, bool)], deeds: &[ToggleEffect<'_>]) -> Option<Vec<Stale>> {
    let reads = deeds
        .iter()
        .filter(|deed| deed.1.input.input == SetInput::Read);
    if elements.len().saturating_mul(reads.count()) > MOST {
        return None;
    }
    let mut toggles = Toggles::of(elements);
    deeds.iter().for_each(|deed| toggles.see(deed));
    toggles.settle();
    Some(
        deeds
            .iter()
            .filter_map(|deed| toggles.stale(deed))
            .collect(),
    )
}

struct Toggles<'a> {
    numbers: FxHashMap<&'a Value, usize>,
    elements: Vec<&'a Value>,
    all: Vec<ElementToggles>,
}

impl<'a> Toggles<'a> {
    fn of(elements: &[(&'a Value, bool)]) -> Self {
        let toggle = |&(_, from_start): &(&Value, bool)| ElementToggles {
            from_start,
            ..ElementToggles::default()
        };
        Toggles {
            numbers: elements.iter().map(|it| it.0).zip(0..).collect(),
            elements: elements.iter().map(|it| it.0).collect(),
            all: elements.iter().map(toggle).collect(),
        }
    }

    /// Takes note of an operation, in the order of calls.
    fn see(&mut self, &(source, operation, (start, end)): &ToggleEffect<'_>) {
        let (element, there) = match &operation.input.input {
            SetInput::Add(element) => (element, 1),
            SetInput::Remove(element) => (element, 0),
            SetInput::Contains(_) | SetInput::Read => return,
        };
        let Some(&number) = self.numbers.get(element) else {
            return;
        };
        let (toggle, doubtful) = (&mut self.all[number], says(operation, false));
        let changes = if doubtful {
            &mut toggle.doubtful[there]
        } else {
            toggle.made[there].extend(end.map(|end| (start, end, source)));
            &mut toggle.changes[there]
        };
        let latest = changes.last().map_or(Moment::MIN, |last| last.1);
        changes.push((start, end.unwrap_or(NEVER).max(latest)));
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
                let number = input.element().and_then(|it| self.numbers.get(it));
                Box::new(number.map(|&number| (number, there)).into_iter())
            }
            _ => Box::new(std::iter::empty()),
        }
    }

    /// Each entry holds the first end of all that were called later.
    fn settle(&mut self) {
        for made in self.all.iter_mut().flat_map(|toggle| &mut toggle.made) {
            let mut first = (NEVER, 0);
            for deed in made.iter_mut().rev() {
                first = first.min((deed.1, deed.2));
                (deed.1, deed.2) = first;
            }
        }
    }

    fn stale(&self, &(read, operation, (start, end)): &ToggleEffect<'_>) -> Option<Stale> {
        let end = end?;
        // An operation is never the reason to doubt its own answer.
        let doubts = !says(operation, false);
        let since = |(element, there): (usize, bool)| {
            let toggle = &self.all[element];
            toggle.untrue(there, start, toggle.changed(there, end, doubts)?)
        };
        let mut stale: Option<Stale> = None;
        for (since, by) in self.found(operation).filter_map(since) {
            let lag = start.abs_diff(since);
            let versions = stale.map_or(0, |stale| stale.versions) + 1;
            let worst = stale.filter(|stale| stale.lag >= lag);
            let worst = worst.map_or((lag, by), |stale| (stale.lag, stale.by));
            stale = Some(Stale {
                read,
                by: worst.1,
                lag: worst.0,
                versions,
            });
        }
        stale
    }
}

impl ElementToggles {
    /// When the last update ended that may have made it so by the end of an answer. `None` if it
    /// had never been so: that is wrong, but not stale.
    fn changed(&self, there: bool, by: Moment, doubts: bool) -> Option<Moment> {
        let latest = |changes: &[(Moment, Moment)]| {
            let called = changes.partition_point(|change| change.0 <= by);
            called.checked_sub(1).map(|last| changes[last].1)
        };
        let certain = latest(&self.changes[usize::from(there)]);
        let doubtful = latest(&self.doubtful[usize::from(there)]).filter(|_| doubts);
        let from_start = (self.from_start == there).then_some(Moment::MIN);
        certain.max(doubtful).max(from_start)
    }

    /// Since when it had surely not been so when an answer was asked for, if no update can have
    /// made it so after `latest`, and the operation that shows that.
    fn untrue(&self, there: bool, asked: Moment, latest: Moment) -> Option<(Moment, u32)> {
        let made = &self.made[usize::from(!there)];
        let later = made.partition_point(|deed| deed.0 <= latest);
        let &(_, since, by) = made.get(later)?;
        (since < asked).then_some((since, by))
    }
}
