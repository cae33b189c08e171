//! Contradictions of counters.

use testimony_core::{Function, Value};

use super::divisor;
use super::leap::LeapBounds;
use super::model::number;
use crate::explain::scene::Scene;
use crate::explain::words::Words;
use crate::spec::explanation::Explanation;

pub(super) fn explain(scene: &Scene<'_>) -> Option<Explanation> {
    let counter = CounterScene::new(scene)?;
    counter
        .observed
        .iter()
        .find_map(|&observed| counter.not_a_multiple(observed))
        .or_else(|| {
            let mut observed = counter.observed.iter();
            observed.find_map(|&observed| counter.out_of_bounds(None, observed))
        })
        .or_else(|| {
            let pairs = counter
                .observed
                .iter()
                .flat_map(|&earlier| counter.observed.iter().map(move |&later| (earlier, later)));
            pairs
                .filter(|(earlier, later)| scene.precedes(earlier.op, later.op))
                .find_map(|(earlier, later)| counter.out_of_bounds(Some(earlier), later))
        })
}

/// The value after an operation.
#[derive(Clone, Copy)]
struct ValueAfter {
    op: usize,
    value: i128,
}

struct CounterScene<'earlier> {
    scene: &'earlier Scene<'earlier>,
    initial: i128,
    /// Each possible addition and its amount.
    adds: Vec<(usize, i128)>,
    observed: Vec<ValueAfter>,
}

impl<'earlier> CounterScene<'earlier> {
    fn new(scene: &'earlier Scene<'earlier>) -> Option<Self> {
        let initial = match scene.initial {
            Value::Null => 0,
            other => number(other).ok()?,
        };
        let adds: Option<Vec<(usize, i128)>> = scene
            .possible_calls(&Function::Add)
            .into_iter()
            .map(|op| Some((op, number(scene.argument(op)).ok()?)))
            .collect();
        let reads = scene.completed_calls(&Function::Read).into_iter();
        let read = |op| Some((op, scene.answer(op)?.value.as_ref()?));
        let added = scene.completed_calls(&Function::Add).into_iter();
        let results = added.filter_map(|op| Some((op, scene.result(op)?)));
        let observed = reads.filter_map(read).chain(results);
        let observed = observed.filter_map(|(op, value)| {
            let value = number(value).ok()?;
            Some(ValueAfter { op, value })
        });
        Some(CounterScene {
            scene,
            initial,
            adds: adds?,
            observed: observed.collect(),
        })
    }

    /// Explains a value that differs from the initial one by no multiple of the amounts' GCD.
    fn not_a_multiple(&self, observed: ValueAfter) -> Option<Explanation> {
        let divisor = divisor::gcd_of_additions(self.scene.words.original());
        if !divisor::separates(divisor, self.initial, observed.value) {
            return None;
        }
        let headline = format!(
            "{}, but the counter began at {}, and all additions are multiples of {divisor}",
            self.scene.describe_with_time(observed.op),
            self.initial
        );
        Some(self.scene.explanation(headline, &[observed.op]))
    }

    /// The bounds of the value after an operation, from the start or from an earlier value, and the
    /// additions that count.
    fn bounds(&self, since: Option<ValueAfter>, then: usize) -> (LeapBounds, Vec<usize>) {
        let scene = self.scene;
        let mut bounds = LeapBounds::at(since.map_or(self.initial, |observed| observed.value));
        let mut adds = Vec::new();
        for &(add, amount) in &self.adds {
            let over = since
                .is_some_and(|observed| observed.op == add || scene.precedes(add, observed.op));
            if over || scene.precedes(then, add) {
                continue;
            }
            let begun = since.is_none_or(|observed| scene.precedes(observed.op, add));
            let certain = add == then || (begun && scene.precedes(add, then));
            bounds.add(amount, certain);
            adds.push(add);
        }
        (bounds, adds)
    }

    /// The bounds of the value after `then`, computed from the whole recording. A counterexample
    /// drops additions that would overshoot the observed value, so its own bounds can be too
    /// narrow.
    fn recorded_bounds(&self, since: Option<ValueAfter>, then: usize) -> Option<LeapBounds> {
        let words = self.scene.words;
        let then = words.recorded(then);
        let (from, start) = match since {
            Some(observed) => (Some(words.recorded(observed.op)), observed.value),
            None => (words.anchor(), self.initial + self.anchored()),
        };
        let mut bounds = LeapBounds::at(start);
        for add in words
            .since_anchor()
            .filter(|add| add.input.f == Function::Add)
        {
            let is_over =
                from.is_some_and(|from| add.call == from.call || words.ends_before(add, from));
            if is_over || words.ends_before(then, add) {
                continue;
            }
            let amount = number(add.input.value.as_ref()?).ok()?;
            let begun = from.is_none_or(|from| words.ends_before(from, add));
            let certain = add.call == then.call || (begun && words.ends_before(add, then));
            bounds.add(amount, certain);
        }
        Some(bounds)
    }

    /// The amount of the add that replaces the history's dropped prefix (the anchor); 0 if there is
    /// none.
    fn anchored(&self) -> i128 {
        let anchor = self.scene.words.anchor().map(|anchor| &anchor.call);
        let mut adds = self.adds.iter();
        let anchored = adds.find(|(op, _)| Some(&self.scene.operations[*op].call) == anchor);
        anchored.map_or(0, |(_, amount)| *amount)
    }

    /// Explains to the user that a counter's `observed` value is too high or too low, for example:
    /// "p3 read 3 at 0.400 s, but given the additions so far it must be 5". `None` if it is not.
    ///
    /// Additions count from the earlier observation `since`, or else from the initial value.
    fn out_of_bounds(
        &self,
        since: Option<ValueAfter>,
        observed: ValueAfter,
    ) -> Option<Explanation> {
        let (bounds, adds) = self.bounds(since, observed.op);
        if bounds.contains(observed.value) {
            return None;
        }

        // Quote the bounds of the whole recording, because shrinking may have narrowed them.
        let recorded_bounds = self.recorded_bounds(since, observed.op)?;
        let expectation = describe_expected_value(recorded_bounds, observed.value);
        let observation = self.scene.describe_with_time(observed.op);
        let premise = self.describe_starting_point(since);
        let headline = format!("{observation}, but {premise} {expectation}");

        let mut evidence = adds;
        evidence.push(observed.op);
        evidence.extend(since.map(|earlier| earlier.op));
        Some(self.scene.explanation(headline, &evidence))
    }

    /// Says from where the additions are counted: an earlier observation, or the start.
    fn describe_starting_point(&self, since: Option<ValueAfter>) -> String {
        match since {
            None => "given the additions so far".to_owned(),
            Some(earlier) => format!(
                "{} had already seen {} (returned at {}), and given the additions since",
                self.scene.words.process(earlier.op),
                earlier.value,
                self.scene.words.ended(earlier.op)
            ),
        }
    }
}

/// Says what the counter should have been instead of `observed`: "it must be 2 or more".
fn describe_expected_value(bounds: LeapBounds, observed: i128) -> String {
    let LeapBounds { least, most } = bounds;
    if least == most {
        format!("it must be {least}")
    } else if observed < least {
        format!("it must be {least} or more")
    } else if observed > most {
        format!("it must be {most} or less")
    } else {
        format!("it can only be some other number from {least} to {most}")
    }
}

/// Describes the sum of the adds that were merged into one operation.
pub(super) fn merged(words: &Words<'_>, op: usize) -> Option<String> {
    let call = &words.relaxed(op).input;
    let is_merged = *call != words.recorded(op).input && !words.is_anchor(op);
    if !is_merged {
        return None;
    }
    let sum = call.value.as_ref()?;
    let counter = words.it(op);
    let last = words.process(op);
    Some(format!(
        "additions to {counter}, the last by {last}, came to {sum}"
    ))
}

#[cfg(test)]
mod tests {
    use testimony_core::Model::Counter;

    use crate::objects::tests::lines::{explained, headline};

    #[test]
    fn a_lost_addition() {
        let lost =
            "1 invoke add 2\n1 ok add 2\n2 invoke add 3\n2 ok add 3\n3 invoke read\n3 ok read 3";
        assert_eq!(
            headline(Counter, lost),
            "p3 read 3 at 0.400 s, but given the additions so far it must be 5"
        );
        assert_eq!(explained(Counter, "-2", lost), None);
        let unknown = "1 invoke add 2\n1 ok add 2\n2 invoke add 3\n3 invoke read\n3 ok read 1";
        assert_eq!(
            headline(Counter, unknown),
            "p3 read 1 at 0.300 s, but given the additions so far it must be 2 or more"
        );
    }

    #[test]
    fn an_addition_too_many() {
        let more =
            "1 invoke add 2\n2 invoke add -1\n3 invoke read\n3 ok read 3\n1 ok add 2\n2 ok add -1";
        assert_eq!(
            headline(Counter, more),
            "p3 read 3 at 0.200 s, but given the additions so far it must be 2 or less"
        );
        let result = "1 invoke increment\n1 ok increment null \"result\":2";
        assert_eq!(
            headline(Counter, result),
            "p1 added 1 to the counter, which made it 2 at 0.000 s, but given the additions so far it must be 1"
        );
    }

    #[test]
    fn a_number_between_the_steps() {
        let between = "1 invoke add 10\n2 invoke add -20\n3 invoke read\n3 ok read 5";
        assert_eq!(
            headline(Counter, between),
            "p3 read 5 at 0.200 s, but the counter began at 0, and all additions are multiples of 10"
        );
        let result = "1 invoke add 2\n2 invoke add 2\n2 ok add 2 \"result\":3";
        assert_eq!(
            headline(Counter, result),
            "p2 added 2 to the counter, which made it 3 at 0.100 s, but the counter began at 0, \
            and all additions are multiples of 2"
        );
    }

    #[test]
    fn a_counter_that_goes_back() {
        let back =
            "1 invoke add 2\n3 invoke read\n3 ok read 2\n3 invoke read\n3 ok read 0\n1 ok add 2";
        assert_eq!(
            headline(Counter, back),
            "p3 read 0 at 0.300 s, but p3 had already seen 2 (returned at 0.200 s), \
            and given the additions since it must be 2 or more"
        );
    }

    #[test]
    fn a_counter_that_works() {
        let legal = "1 invoke add 2\n2 invoke add -1\n3 invoke read\n3 ok read 1\n1 ok add 2 \"result\":1\n2 ok add -1\n\
            3 invoke read\n3 ok read 1";
        assert_eq!(headline(Counter, legal), "none");
    }
}
