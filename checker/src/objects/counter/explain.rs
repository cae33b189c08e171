//! Contradictions of counters.

use testimony_history::{Function, Value};

use super::divisor;
use super::leap::LeapBounds;
use super::model::number;
use crate::explain::scene::Scene;
use crate::explain::words::Words;
use crate::spec::explanation::Explanation;

pub(super) fn explain(scene: &Scene<'_>) -> Option<Explanation> {
    let counter = CounterScene::new(scene)?;
    counter
        .told
        .iter()
        .find_map(|&told| counter.between_steps(told))
        .or_else(|| {
            let mut told = counter.told.iter();
            told.find_map(|&told| counter.out_of_bounds(None, told))
        })
        .or_else(|| {
            let pairs = counter
                .told
                .iter()
                .flat_map(|&a| counter.told.iter().map(move |&b| (a, b)));
            pairs
                .filter(|(a, b)| scene.precedes(a.op, b.op))
                .find_map(|(a, b)| counter.out_of_bounds(Some(a), b))
        })
}

/// The value after an operation.
#[derive(Clone, Copy)]
struct ValueAfter {
    op: usize,
    value: i128,
}

struct CounterScene<'a> {
    scene: &'a Scene<'a>,
    initial: i128,
    /// Each possible addition and its amount.
    adds: Vec<(usize, i128)>,
    told: Vec<ValueAfter>,
}

impl<'a> CounterScene<'a> {
    fn new(scene: &'a Scene<'a>) -> Option<Self> {
        let initial = match scene.initial {
            Value::Null => 0,
            other => number(other).ok()?,
        };
        let adds: Option<Vec<(usize, i128)>> = scene
            .possible(&Function::Add)
            .into_iter()
            .map(|op| Some((op, number(scene.argument(op)).ok()?)))
            .collect();
        let reads = scene.certain(&Function::Read).into_iter();
        let read = |op| Some((op, scene.answer(op)?.value.as_ref()?));
        let added = scene.certain(&Function::Add).into_iter();
        let results = added.filter_map(|op| Some((op, scene.result(op)?)));
        let told = reads.filter_map(read).chain(results);
        let told = told.filter_map(|(op, value)| {
            let value = number(value).ok()?;
            Some(ValueAfter { op, value })
        });
        Some(CounterScene {
            scene,
            initial,
            adds: adds?,
            told: told.collect(),
        })
    }

    /// A number that is no whole number of steps away from the start.
    fn between_steps(&self, told: ValueAfter) -> Option<Explanation> {
        let divisor = divisor::of_additions(self.scene.words.original());
        if !divisor::separates(divisor, self.initial, told.value) {
            return None;
        }
        let headline = format!(
            "{}, but the counter began at {}, and all additions are multiples of {divisor}",
            self.scene.deed_at(told.op),
            self.initial
        );
        Some(self.scene.tell(headline, &[told.op]))
    }

    /// The bounds of the value after an operation, from the start or from an earlier value, and the
    /// additions that count.
    fn bounds(&self, since: Option<ValueAfter>, then: usize) -> (LeapBounds, Vec<usize>) {
        let scene = self.scene;
        let mut bounds = LeapBounds::at(since.map_or(self.initial, |told| told.value));
        let mut adds = Vec::new();
        for &(add, amount) in &self.adds {
            let over = since.is_some_and(|told| told.op == add || scene.precedes(add, told.op));
            if over || scene.precedes(then, add) {
                continue;
            }
            let begun = since.is_none_or(|told| scene.precedes(told.op, add));
            let certain = add == then || (begun && scene.precedes(add, then));
            bounds.add(amount, certain);
            adds.push(add);
        }
        (bounds, adds)
    }

    /// The least and the most that an operation can have been told, by all that was recorded.
    /// Additions that would take the value past what was told are left out of a counterexample, so
    /// its own bounds can be too narrow.
    fn recorded_bounds(&self, since: Option<ValueAfter>, then: usize) -> Option<LeapBounds> {
        let words = self.scene.words;
        let then = words.recorded(then);
        let (from, start) = match since {
            Some(told) => (Some(words.recorded(told.op)), told.value),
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

    /// The counter's value according to the anchor.
    fn anchored(&self) -> i128 {
        let anchor = self.scene.words.anchor().map(|anchor| &anchor.call);
        let mut adds = self.adds.iter();
        let anchored = adds.find(|(op, _)| Some(&self.scene.operations[*op].call) == anchor);
        anchored.map_or(0, |(_, amount)| *amount)
    }

    fn out_of_bounds(&self, since: Option<ValueAfter>, told: ValueAfter) -> Option<Explanation> {
        let (bounds, adds) = self.bounds(since, told.op);
        if bounds.contains(told.value) {
            return None;
        }
        let deed = self.scene.deed_at(told.op);
        let LeapBounds { least, most } = self.recorded_bounds(since, told.op)?;
        let because = match (least, most) {
            (least, most) if least == most => format!("it must be {least}"),
            (least, _) if told.value < least => format!("it must be {least} or more"),
            (_, most) if told.value > most => format!("it must be {most} or less"),
            (least, most) => format!("it can only be some other number from {least} to {most}"),
        };
        let headline = match since {
            None => format!("{deed}, but given the additions so far {because}"),
            Some(earlier) => format!(
                "{deed}, but {} had already seen {} (returned at {}), and given the additions since {because}",
                self.scene.words.process(earlier.op),
                earlier.value,
                self.scene.words.ended(earlier.op)
            ),
        };
        let involved = adds.into_iter().chain([told.op]);
        let involved: Vec<usize> = involved.chain(since.map(|earlier| earlier.op)).collect();
        Some(self.scene.tell(headline, &involved))
    }
}

/// Describes the sum of the adds that were merged into one operation.
pub(super) fn merged(words: &Words<'_>, op: usize) -> Option<String> {
    let call = &words.relaxed(op).input;
    let is_merged = *call != words.recorded(op).input && !words.is_anchor(op);
    let sum = call.value.as_ref().filter(|_| is_merged)?;
    let (counter, last) = (words.it(op), words.process(op));
    Some(format!(
        "additions to {counter}, the last by {last}, came to {sum}"
    ))
}

#[cfg(test)]
mod tests {
    use testimony_history::Model::Counter;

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
