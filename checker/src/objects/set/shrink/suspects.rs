//! An element that an operation found in a set, and an operation that asked later did not, though
//! no operation can have removed it in between; or the other way round. Or two asked for all at the
//! same time, and neither can have been first.

use rustc_hash::FxHashMap;
use testimony_history::{Call, Function, Outcome, Position, Value};

use crate::spec::operations::Recorded;
use crate::spec::partition::narrow;
use crate::spec::values::canonical;

/// The most answers to "is it there?" that are looked at: about a second of them.
const MOST: usize = 500_000_000;

/// The elements of the first read that contradicts what is known of them, if there is one.
/// O(reads · elements · processes).
pub(super) fn suspects(initial: &Value, operations: &[Recorded]) -> Vec<Value> {
    let sights = Subjects::of(initial, operations);
    let mut sweep = SuspectSweep::over(operations, &sights);
    sweep.go();
    let found = sweep.found.into_iter().min_by_key(|found| found.by);
    let elements = found.map_or_else(Vec::new, |found| found.elements);
    let name = |element: u32| sights.elements[element as usize].clone();
    elements.into_iter().map(name).collect()
}

/// The elements that an operation concerns, by number.
enum Subject {
    /// One element.
    One(One),
    /// All of them, and found these.
    All(Vec<u32>),
    /// Nothing that is looked at here.
    Nothing,
}

/// The presence that an operation on one element found, and the presence that it left.
#[derive(Clone, Copy)]
struct One {
    element: u32,
    found: Option<bool>,
    makes: Option<bool>,
}

/// The subject of each operation.
struct Subjects {
    elements: Vec<Value>,
    /// How many of the elements, the first ones, are there from the start.
    from_start: usize,
    of: Vec<Subject>,
}

impl Subjects {
    fn of(initial: &Value, operations: &[Recorded]) -> Self {
        let mut numbers = ElementNumbers::default();
        let from_start = numbers.of_all(initial).len();
        let of = operations.iter().map(|it| numbers.sight(it)).collect();
        Subjects {
            elements: numbers.elements,
            from_start,
            of,
        }
    }
}

/// Elements by number, in the order in which they appear.
#[derive(Default)]
struct ElementNumbers {
    elements: Vec<Value>,
    of: FxHashMap<Value, u32>,
}

impl ElementNumbers {
    fn sight(&mut self, operation: &Recorded) -> Subject {
        let Call { f, value, .. } = &operation.input;
        let answer = match &operation.outcome {
            Outcome::Completed(answer) => Some(answer),
            Outcome::Failed | Outcome::Unknown => None,
        };
        let makes = match f {
            Function::Add => Some(true),
            Function::Remove => Some(false),
            Function::Contains => None,
            _ => {
                let read = answer.filter(|_| *f == Function::Read);
                let read = read.and_then(|answer| answer.value.as_ref());
                return read.map_or(Subject::Nothing, |read| Subject::All(self.of_all(read)));
            }
        };
        let told = answer.and_then(|answer| match answer.result {
            Some(Value::Bool(told)) => Some(told),
            _ => None,
        });
        let (found, makes) = match (makes, told) {
            (Some(makes), Some(true)) => (Some(!makes), Some(makes)),
            // It changed nothing.
            (Some(makes), Some(false)) => (Some(makes), None),
            (makes, told) => (told.filter(|_| makes.is_none()), makes),
        };
        value.as_ref().map_or(Subject::Nothing, |element| {
            Subject::One(One {
                element: self.of_one(element),
                found,
                makes,
            })
        })
    }

    fn of_one(&mut self, element: &Value) -> u32 {
        let next = narrow(self.elements.len());
        let number = *self.of.entry(canonical(element)).or_insert(next);
        if number == next {
            self.elements.push(canonical(element));
        }
        number
    }

    fn of_all(&mut self, list: &Value) -> Vec<u32> {
        let Value::List(elements) = list else {
            return Vec::new();
        };
        elements.iter().map(|it| self.of_one(it)).collect()
    }
}

/// Which operations can have made each element be missing, and be there: their calls, and the
/// latest return of each and those before.
struct ElementWriters(Vec<[Vec<(Position, Position)>; 2]>);

impl ElementWriters {
    fn of(operations: &[Recorded], sights: &Subjects) -> Self {
        let mut makers = vec![[Vec::new(), Vec::new()]; sights.elements.len()];
        for (operation, sight) in operations.iter().zip(&sights.of) {
            if let Subject::One(One {
                element,
                makes: Some(there),
                ..
            }) = *sight
            {
                let makers: &mut Vec<(_, _)> = &mut makers[element as usize][usize::from(there)];
                let latest = makers.last().map_or(0, |(_, latest)| *latest);
                let returned = operation.returned.unwrap_or(Position::MAX);
                makers.push((operation.called, latest.max(returned)));
            }
        }
        ElementWriters(makers)
    }

    /// Whether an operation can have made it so between two operations, of which the first was
    /// called `since`, and the second returned at `until`.
    fn between(&self, element: u32, there: bool, since: Position, until: Position) -> bool {
        let makers = &self.0[element as usize][usize::from(there)];
        let called = makers.partition_point(|(called, _)| *called <= until);
        called > 0 && makers[called - 1].1 >= since
    }
}

/// Elements that contradict each other by the time that a read returned.
struct ConflictingElements {
    by: Position,
    elements: Vec<u32>,
}

/// A read that has not returned, and all that it found: an element for each bit.
struct OpenRead {
    read: usize,
    found: Vec<u64>,
}

/// Goes through calls and returns in their order.
struct SuspectSweep<'a> {
    operations: &'a [Recorded],
    sights: &'a Subjects,
    makers: ElementWriters,
    /// Of each element: the latest call of what has ended and found or made it missing, and there.
    since: Vec<[Option<Position>; 2]>,
    open: Vec<OpenRead>,
    looks: usize,
    found: Vec<ConflictingElements>,
}

impl<'a> SuspectSweep<'a> {
    /// For operations in the order of their calls.
    fn over(operations: &'a [Recorded], sights: &'a Subjects) -> Self {
        let start = |element| {
            let there = element < sights.from_start;
            [Some(0).filter(|_| !there), Some(0).filter(|_| there)]
        };
        SuspectSweep {
            operations,
            sights,
            makers: ElementWriters::of(operations, sights),
            since: (0..sights.elements.len()).map(start).collect(),
            open: Vec::new(),
            looks: 0,
            found: Vec::new(),
        }
    }

    fn go(&mut self) {
        for (_, has_ended, operation) in events(self.operations) {
            match &self.sights.of[operation] {
                Subject::One(one) if has_ended => {
                    if let Some(there) = one.makes.or(one.found) {
                        self.is_so(operation, one.element, there);
                    }
                }
                Subject::One(one) => self.doubt_one(operation, *one),
                Subject::All(_) if has_ended => self.learn(operation),
                Subject::All(found) => self.doubt(operation, found),
                Subject::Nothing => {}
            }
            if self.looks > MOST {
                return;
            }
        }
    }

    fn is_so(&mut self, operation: usize, element: u32, there: bool) {
        let called = self.operations[operation].called;
        let since = &mut self.since[element as usize][usize::from(there)];
        *since = Some(called).max(*since);
    }

    fn learn(&mut self, read: usize) {
        let place = self.open.iter().position(|open| open.read == read);
        let OpenRead { found, .. } = self.open.swap_remove(place.expect("it was called"));
        for element in 0..narrow(self.since.len()) {
            self.is_so(read, element, has(&found, element));
        }
    }

    fn doubt(&mut self, read: usize, found: &[u32]) {
        self.looks += self.since.len();
        let mut bits = vec![0; self.since.len().div_ceil(64)];
        for &element in found {
            bits[element as usize / 64] |= 1 << (element % 64);
        }
        let called = OpenRead { read, found: bits };
        let alone = self.contradicts_what_is_known(&called);
        self.found.extend(alone);
        let pairs = self.open.iter();
        let pairs = pairs.filter_map(|other| self.neither_first(other, &called));
        self.found.extend(pairs.collect::<Vec<_>>());
        self.open.push(called);
    }

    fn contradicts_what_is_known(&self, open: &OpenRead) -> Option<ConflictingElements> {
        let by = self.returned(open.read);
        let mut all = 0..narrow(self.since.len());
        let wrong = all.find(|&element| self.is_wrong(element, has(&open.found, element), by));
        wrong.map(|element| ConflictingElements {
            by,
            elements: vec![element],
        })
    }

    fn doubt_one(&mut self, operation: usize, one: One) {
        let by = self.returned(operation);
        let is_wrong = |there| self.is_wrong(one.element, there, by);
        if one.found.is_some_and(is_wrong) {
            self.found.push(ConflictingElements {
                by,
                elements: vec![one.element],
            });
        }
    }

    /// Whether no operation can have made an element be as it was found by an operation that asks
    /// now, and returned at `by`.
    fn is_wrong(&self, element: u32, there: bool, by: Position) -> bool {
        let since = self.since[element as usize];
        let (so, otherwise) = (since[usize::from(there)], since[usize::from(!there)]);
        // Where it was found so since, an operation has made it so.
        let since = otherwise.filter(|_| otherwise > so);
        since.is_some_and(|since| !self.makers.between(element, there, since, by))
    }

    /// Two reads of which neither can have come first, by an element for either order.
    fn neither_first(&self, one: &OpenRead, other: &OpenRead) -> Option<ConflictingElements> {
        let first = self.cannot_follow(one, other)?;
        let second = self.cannot_follow(other, one)?;
        let mut elements = vec![first, second];
        elements.dedup();
        Some(ConflictingElements {
            by: self.returned(one.read).max(self.returned(other.read)),
            elements,
        })
    }

    /// An element that no operation can have changed as it must have been if one read came before
    /// another.
    fn cannot_follow(&self, first: &OpenRead, then: &OpenRead) -> Option<u32> {
        let (since, until) = (self.operations[first.read].called, self.returned(then.read));
        let mut differences = differences(&first.found, &then.found);
        differences.find(|&element| {
            let there = has(&then.found, element);
            !self.makers.between(element, there, since, until)
        })
    }

    fn returned(&self, operation: usize) -> Position {
        self.operations[operation].returned.unwrap_or(Position::MAX)
    }
}

fn has(found: &[u64], element: u32) -> bool {
    found[element as usize / 64] >> (element % 64) & 1 == 1
}

/// The elements that only one of two reads found.
fn differences(one: &[u64], other: &[u64]) -> impl Iterator<Item = u32> {
    let words = (0..).step_by(64).zip(one.iter().zip(other));
    words.flat_map(|(start, (one, other))| {
        let mut left = one ^ other;
        std::iter::from_fn(move || {
            let next = (left != 0).then(|| start + left.trailing_zeros())?;
            left &= left - 1;
            Some(next)
        })
    })
}

/// Calls and returns by position: whether it is a return, and of which operation.
fn events(operations: &[Recorded]) -> Vec<(Position, bool, usize)> {
    let of = |(number, operation): (usize, &Recorded)| {
        let returned = operation.returned.map(|returned| (returned, true, number));
        [Some((operation.called, false, number)), returned]
    };
    let mut events: Vec<_> = operations
        .iter()
        .enumerate()
        .flat_map(of)
        .flatten()
        .collect();
    events.sort_unstable();
    events
}

#[cfg(test)]
mod tests {
    //! A suspected element is contradictory regardless of the other elements.

    use rand::{Rng, RngExt, SeedableRng};
    use rand_chacha::ChaCha8Rng;
    use testimony_history::{Answer, Model, Operation, ReadOptions, read};

    use super::*;

    const ELEMENTS: i64 = 5;

    /// A set that answered right: each operation took effect at a moment of its own, between its
    /// call and its return, or has an unknown outcome.
    fn explained(rng: &mut impl Rng) -> Vec<Recorded> {
        let mut set = vec![true; 1];
        set.resize(usize::try_from(ELEMENTS).unwrap(), false);
        let mut operations: Vec<Recorded> = Vec::new();
        for number in 0..40 {
            let moment = 100 * (number + 1);
            let element = rng.random_range(0..ELEMENTS);
            let f = match rng.random_range(0..4) {
                0 => Function::Add,
                1 => Function::Remove,
                _ => Function::Read,
            };
            let unknown = f != Function::Read && rng.random_bool(0.1);
            let (value, answer) = if f == Function::Read {
                let there = (0..ELEMENTS).zip(&set).filter(|(_, there)| **there);
                let there = Value::list(there.map(|(element, _)| Value::Int(element)));
                (None, Some(there))
            } else {
                set[usize::try_from(element).unwrap()] = f == Function::Add;
                (Some(Value::Int(element)), None)
            };
            let answer = Answer {
                value: answer,
                ..Answer::default()
            };
            operations.push(Operation {
                process: u64::from(number),
                input: Call {
                    f,
                    key: None,
                    value,
                },
                outcome: if unknown {
                    Outcome::Unknown
                } else {
                    Outcome::Completed(answer)
                },
                called: moment - rng.random_range(0..99),
                returned: (!unknown).then(|| moment + rng.random_range(1..250)),
                after: None,
                call: Default::default(),
                end: None,
            });
        }
        operations.sort_by_key(|operation| operation.called);
        operations
    }

    fn start() -> Value {
        Value::list([Value::Int(0)])
    }

    #[test]
    fn nothing_is_suspected_where_all_is_right() {
        for seed in 0..2000 {
            let operations = explained(&mut ChaCha8Rng::seed_from_u64(seed));
            assert_eq!(suspects(&start(), &operations), [], "seed {seed}");
        }
    }

    #[test]
    fn an_element_that_nobody_touched_is_found_out() {
        let mut seen = 0;
        for seed in 0..200 {
            let mut operations = explained(&mut ChaCha8Rng::seed_from_u64(seed));
            let reads = operations
                .iter_mut()
                .filter(|op| op.input.f == Function::Read);
            let Some(read) = reads.last() else { continue };
            let Outcome::Completed(answer) = &mut read.outcome else {
                unreachable!("every read is completed");
            };
            let Some(Value::List(found)) = &answer.value else {
                unreachable!("every read found a list");
            };
            let nowhere = Value::str("nowhere");
            let found = found.iter().cloned().chain([nowhere.clone()]);
            answer.value = Some(Value::list(found));
            assert_eq!(suspects(&start(), &operations), [nowhere], "seed {seed}");
            seen += 1;
        }
        assert!(seen > 100);
    }

    #[test]
    fn two_reads_of_which_neither_was_first_name_an_element_each() {
        let text = r#"{"testimony":1}
            {"process":1,"type":"invoke","f":"add","value":5}
            {"process":2,"type":"invoke","f":"add","value":6}
            {"process":3,"type":"invoke","f":"read"}
            {"process":4,"type":"invoke","f":"read"}
            {"process":3,"type":"ok","f":"read","value":[0,5]}
            {"process":4,"type":"ok","f":"read","value":[0,6]}"#;
        let named = |text: &str| {
            let recording = read(text.as_bytes(), &ReadOptions::default()).unwrap();
            let (history, _) = recording.history(Model::Set).unwrap();
            suspects(&start(), history.operations())
        };
        assert_eq!(named(text), [Value::Int(5), Value::Int(6)]);
        let removed = r#"{"process":5,"type":"invoke","f":"remove","value":6}
            {"process":3,"type":"invoke""#;
        let removed = text.replace(r#"{"process":3,"type":"invoke""#, removed);
        assert_eq!(named(&removed), []);
    }
}
