//! Finds the elements that probably make a set's history illegal. Either an element was seen and
//! later missed with no possible remove in between, or the reverse. Or two concurrent whole reads
//! differ in such a way that neither can have been first.

use rustc_hash::FxHashMap;
use testimony_core::{Function, Position, Value};

use crate::spec::operations::{Recorded, answer};
use crate::spec::partition::narrow;
use crate::spec::values::canonical;

/// The limit on whole reads times elements, which is about a second of work.
const MOST_LOOKUPS: usize = 500_000_000;

/// The elements of the first read that contradicts what is known of them, if there is one.
/// O(reads · elements · processes).
pub(super) fn suspects(initial: &Value, operations: &[Recorded]) -> Vec<Value> {
    let subjects = Subjects::new(initial, operations);
    let mut sweep = SuspectSweep::over(operations, &subjects);
    sweep.run();
    let found = sweep.found.into_iter().min_by_key(|found| found.by);
    let elements = found.map_or_else(Vec::new, |found| found.elements);
    let name = |element: u32| subjects.elements[element as usize].clone();
    elements.into_iter().map(name).collect()
}

/// The elements that an operation concerns, by number.
enum Subject {
    /// One element.
    One(ElementAccess),
    /// A whole read, with the elements that it found.
    All(Vec<u32>),
    /// An operation that reveals nothing about any element.
    Nothing,
}

/// The presence that an operation on one element found, and the presence that it left.
#[derive(Clone, Copy)]
struct ElementAccess {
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
    fn new(initial: &Value, operations: &[Recorded]) -> Self {
        let mut numbers = ElementNumbers::default();
        let from_start = numbers.intern_all(initial).len();
        let of = operations
            .iter()
            .map(|operation| numbers.subject(operation))
            .collect();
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
    /// Works out which elements of a set an operation concerns, and what it reveals about them.
    fn subject(&mut self, operation: &Recorded) -> Subject {
        match operation.input.f {
            Function::Read => match answer(operation).and_then(|answer| answer.value.as_ref()) {
                Some(elements) => Subject::All(self.intern_all(elements)),
                None => Subject::Nothing,
            },
            Function::Add | Function::Remove | Function::Contains => match &operation.input.value {
                Some(element) => Subject::One(element_access(operation, self.intern(element))),
                None => Subject::Nothing,
            },
            _ => Subject::Nothing,
        }
    }

    fn intern(&mut self, element: &Value) -> u32 {
        let next = narrow(self.elements.len());
        let number = *self.of.entry(canonical(element)).or_insert(next);
        if number == next {
            self.elements.push(canonical(element));
        }
        number
    }

    fn intern_all(&mut self, list: &Value) -> Vec<u32> {
        let Value::List(elements) = list else {
            return Vec::new();
        };
        elements
            .iter()
            .map(|element| self.intern(element))
            .collect()
    }
}

/// Works out whether an add, a remove or a `contains` found `element` present, and how it left it.
fn element_access(operation: &Recorded, element: u32) -> ElementAccess {
    let result = boolean_result(operation);
    if operation.input.f == Function::Contains {
        return ElementAccess {
            element,
            found: result,
            makes: None,
        };
    }

    // An update returns whether it changed the set. If not, the element was already as intended.
    let is_add = operation.input.f == Function::Add;
    let found = result.map(|changed| if changed { !is_add } else { is_add });
    let may_have_changed = result.unwrap_or(true);
    ElementAccess {
        element,
        found,
        makes: may_have_changed.then_some(is_add),
    }
}

/// The result of an operation that completed with `true` or `false`.
fn boolean_result(operation: &Recorded) -> Option<bool> {
    match answer(operation)?.result {
        Some(Value::Bool(result)) => Some(result),
        _ => None,
    }
}

/// For each element, the removes and the adds that may have changed it, in the order of their
/// calls.
struct ElementWriters(Vec<[Vec<ElementWrite>; 2]>);

#[derive(Clone)]
struct ElementWrite {
    called: Position,
    /// The latest return of this update and of those before it in its list.
    latest_return: Position,
}

impl ElementWriters {
    fn new(operations: &[Recorded], subjects: &Subjects) -> Self {
        let mut writers = vec![[Vec::new(), Vec::new()]; subjects.elements.len()];
        for (operation, subject) in operations.iter().zip(&subjects.of) {
            if let Subject::One(ElementAccess {
                element,
                makes: Some(there),
                ..
            }) = *subject
            {
                let writers: &mut Vec<ElementWrite> =
                    &mut writers[element as usize][usize::from(there)];
                let latest = writers.last().map_or(0, |write| write.latest_return);
                let returned = operation.returned.unwrap_or(Position::MAX);
                writers.push(ElementWrite {
                    called: operation.called,
                    latest_return: latest.max(returned),
                });
            }
        }
        ElementWriters(writers)
    }

    /// Whether an update can have made the element present (`there`) or absent between two
    /// positions.
    fn between(&self, element: u32, there: bool, since: Position, until: Position) -> bool {
        let writers = &self.0[element as usize][usize::from(there)];
        let called = writers.partition_point(|write| write.called <= until);
        called > 0 && writers[called - 1].latest_return >= since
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
    subjects: &'a Subjects,
    writers: ElementWriters,
    /// For each element, the latest call of a returned operation that left it absent, and present.
    since: Vec<[Option<Position>; 2]>,
    open: Vec<OpenRead>,
    looks: usize,
    found: Vec<ConflictingElements>,
}

impl<'a> SuspectSweep<'a> {
    /// Prepares the sweep over operations that are in the order of their calls.
    fn over(operations: &'a [Recorded], subjects: &'a Subjects) -> Self {
        let start = |element| {
            let there = element < subjects.from_start;
            if there {
                [None, Some(0)]
            } else {
                [Some(0), None]
            }
        };
        SuspectSweep {
            operations,
            subjects,
            writers: ElementWriters::new(operations, subjects),
            since: (0..subjects.elements.len()).map(start).collect(),
            open: Vec::new(),
            looks: 0,
            found: Vec::new(),
        }
    }

    fn run(&mut self) {
        for SuspectEvent {
            has_ended,
            operation,
            ..
        } in events(self.operations)
        {
            match &self.subjects.of[operation] {
                Subject::One(access) if has_ended => {
                    if let Some(there) = access.makes.or(access.found) {
                        self.record_presence(operation, access.element, there);
                    }
                }
                Subject::One(access) => self.check_access(operation, *access),
                Subject::All(_) if has_ended => self.finish_read(operation),
                Subject::All(found) => self.check_read(operation, found),
                Subject::Nothing => {}
            }
            if self.looks > MOST_LOOKUPS {
                return;
            }
        }
    }

    fn record_presence(&mut self, operation: usize, element: u32, there: bool) {
        let called = self.operations[operation].called;
        let since = &mut self.since[element as usize][usize::from(there)];
        *since = Some(called).max(*since);
    }

    fn finish_read(&mut self, read: usize) {
        let place = self.open.iter().position(|open| open.read == read);
        let OpenRead { found, .. } = self.open.swap_remove(place.expect("it was called"));
        for element in 0..narrow(self.since.len()) {
            self.record_presence(read, element, has(&found, element));
        }
    }

    fn check_read(&mut self, read: usize, found: &[u32]) {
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

    fn check_access(&mut self, operation: usize, access: ElementAccess) {
        let by = self.returned(operation);
        let is_wrong = |there| self.is_wrong(access.element, there, by);
        if access.found.is_some_and(is_wrong) {
            self.found.push(ConflictingElements {
                by,
                elements: vec![access.element],
            });
        }
    }

    /// Whether an operation that is called now and returns at `by` cannot have found the element
    /// present (`there`) or absent.
    fn is_wrong(&self, element: u32, there: bool, by: Position) -> bool {
        let since = self.since[element as usize];
        let agreeing = since[usize::from(there)];
        let opposite = since[usize::from(!there)];
        // Only the most recent evidence about the element can contradict the answer.
        opposite > agreeing
            && opposite.is_some_and(|since| !self.writers.between(element, there, since, by))
    }

    /// Two reads of which neither can have come first, by an element for either order.
    fn neither_first(&self, open: &OpenRead, other: &OpenRead) -> Option<ConflictingElements> {
        let first = self.cannot_follow(open, other)?;
        let second = self.cannot_follow(other, open)?;
        let mut elements = vec![first, second];
        elements.dedup();
        Some(ConflictingElements {
            by: self.returned(open.read).max(self.returned(other.read)),
            elements,
        })
    }

    /// An element that shows that the read `then` cannot follow `first`: they differ on it, and no
    /// update can lie between them.
    fn cannot_follow(&self, first: &OpenRead, then: &OpenRead) -> Option<u32> {
        let since = self.operations[first.read].called;
        let until = self.returned(then.read);
        let mut differences = differences(&first.found, &then.found);
        differences.find(|&element| {
            let there = has(&then.found, element);
            !self.writers.between(element, there, since, until)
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
fn differences(first: &[u64], second: &[u64]) -> impl Iterator<Item = u32> {
    let words = (0..).step_by(64).zip(first.iter().zip(second));
    words.flat_map(|(start, (first, second))| {
        let mut left = first ^ second;
        std::iter::from_fn(move || {
            let next = (left != 0).then(|| start + left.trailing_zeros())?;
            left &= left - 1;
            Some(next)
        })
    })
}

/// A call or a return. At one position, calls sort first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct SuspectEvent {
    position: Position,
    has_ended: bool,
    operation: usize,
}

/// All calls and returns, in order.
fn events(operations: &[Recorded]) -> Vec<SuspectEvent> {
    let mut events = Vec::new();
    for (number, operation) in operations.iter().enumerate() {
        let event = |position, has_ended| SuspectEvent {
            position,
            has_ended,
            operation: number,
        };
        events.push(event(operation.called, false));
        events.extend(operation.returned.map(|returned| event(returned, true)));
    }
    events.sort_unstable();
    events
}

#[cfg(test)]
mod tests {
    //! A suspected element is contradictory regardless of the other elements.

    use rand::{Rng, RngExt, SeedableRng};
    use rand_chacha::ChaCha8Rng;
    use testimony_core::{Answer, Call, Model, Operation, Outcome};
    use testimony_history::{ReadOptions, read};

    use super::*;

    const ELEMENTS: i64 = 5;

    /// A set that answered right: each operation took effect at a moment of its own, between its
    /// call and its return, or has an unknown outcome.
    fn legal_history(rng: &mut impl Rng) -> Vec<Recorded> {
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
            let operations = legal_history(&mut ChaCha8Rng::seed_from_u64(seed));
            assert_eq!(suspects(&start(), &operations), [], "seed {seed}");
        }
    }

    #[test]
    fn an_element_that_was_never_added_is_suspected() {
        let mut seen = 0;
        for seed in 0..200 {
            let mut operations = legal_history(&mut ChaCha8Rng::seed_from_u64(seed));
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
