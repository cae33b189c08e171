//! An element that left a queue more often than it came in, or two that left in another order than
//! they came.

use std::iter;

use rustc_hash::FxHashMap;
use testimony_history::{Function, Position, Value};

use super::turns::moved;
use crate::sorting::Sorting;
use crate::spec::operations::Recorded;
use crate::spec::values::canonical;

/// The call and the return of an operation; the last position if it never returned.
type Span = (Position, Position);

/// When an element came and left, in the order of the calls.
struct Stay<'a> {
    element: &'a Value,
    came: Vec<Span>,
    left: Vec<Span>,
}

/// An element that came once and left once.
#[derive(Clone, Copy)]
struct Passage<'a> {
    element: &'a Value,
    came: Span,
    left: Span,
}

/// The first element that was dequeued more often than somebody can have enqueued it by then; or
/// else the first two that clash. O(n log n).
pub(super) fn suspects(operations: &[Recorded]) -> Vec<Value> {
    let stays = stays(operations);
    let suspects = taken_too_often(&stays).map(|element| vec![element]);
    suspects.unwrap_or_else(|| out_of_order(&stays))
}

fn stays(operations: &[Recorded]) -> Vec<Stay<'_>> {
    let mut numbers: FxHashMap<Value, usize> = FxHashMap::default();
    let mut stays: Vec<Stay<'_>> = Vec::new();
    for operation in operations {
        let Some(element) = moved(operation) else {
            continue;
        };
        let number = *numbers.entry(canonical(element)).or_insert_with(|| {
            stays.push(Stay {
                element,
                came: Vec::new(),
                left: Vec::new(),
            });
            stays.len() - 1
        });
        let spans = match operation.input.f {
            Function::Enqueue => &mut stays[number].came,
            _ => &mut stays[number].left,
        };
        let end = operation.returned.unwrap_or(Position::MAX);
        spans.push((operation.called, end));
    }
    stays
}

fn taken_too_often(stays: &[Stay<'_>]) -> Option<Value> {
    let first = stays.iter().filter_map(|stay| {
        let mut ends: Vec<Position> = stay.left.iter().map(|(_, end)| *end).collect();
        ends.sort_unstable();
        let came = stay.came.iter().map(|(call, _)| *call);
        let came = came.chain(iter::repeat(Position::MAX));
        let missing = ends.into_iter().zip(came).find(|(end, call)| call > end);
        Some((missing?.0, canonical(stay.element)))
    });
    first.min().map(|(_, element)| element)
}

/// The first two elements that somebody enqueued one after the other, and somebody dequeued one
/// after the other, but not in that order. Of elements that were enqueued once.
fn out_of_order(stays: &[Stay<'_>]) -> Vec<Value> {
    let mut calls: Vec<Passage<'_>> = stays.iter().filter_map(Stay::passage).collect();
    let mut returns = calls.clone();
    calls.order_by(|passage| passage.came.0);
    returns.order_by(|passage| passage.came.1);
    let mut returns = returns.into_iter().peekable();
    // Of those that had come by then, the one that left last.
    let mut latest: Option<Passage<'_>> = None;
    let overtaken = calls.into_iter().filter_map(|passage| {
        while let Some(earlier) = returns.next_if(|earlier| earlier.came.1 < passage.came.0) {
            let both = latest.into_iter().chain([earlier]);
            latest = both.max_by_key(|passage| passage.left.0);
        }
        let latest = latest.filter(|latest| latest.left.0 > passage.left.1)?;
        Some([latest, passage])
    });
    let first = overtaken.min_by_key(|[latest, _]| latest.left.1);
    first.map_or_else(Vec::new, |pair| {
        pair.map(|it| canonical(it.element)).to_vec()
    })
}

impl<'a> Stay<'a> {
    fn passage(&self) -> Option<Passage<'a>> {
        let ([came], [left]) = (&self.came[..], &self.left[..]) else {
            return None;
        };
        Some(Passage {
            element: self.element,
            came: *came,
            left: *left,
        })
    }
}

#[cfg(test)]
mod tests {
    use testimony_history::{Model, ReadOptions, read};

    use super::*;

    fn named(lines: &str) -> Vec<Value> {
        let text = format!("{{\"testimony\":1}}\n{lines}");
        let recording = read(text.as_bytes(), &ReadOptions::default()).unwrap();
        let (history, _) = recording.history(Model::Queue).unwrap();
        suspects(history.operations())
    }

    #[test]
    fn the_one_that_was_overtaken_and_the_one_that_overtook_it_are_named() {
        let two = r#"{"process":1,"type":"invoke","f":"enqueue","value":5}
            {"process":1,"type":"ok","f":"enqueue","value":5}
            {"process":1,"type":"invoke","f":"enqueue","value":6}
            {"process":1,"type":"ok","f":"enqueue","value":6}
            {"process":2,"type":"invoke","f":"dequeue"}
            {"process":2,"type":"ok","f":"dequeue","value":6}
            {"process":3,"type":"invoke","f":"dequeue"}
            {"process":3,"type":"ok","f":"dequeue","value":5}"#;
        assert_eq!(named(two), [Value::Int(5), Value::Int(6)]);
        let dequeued = |value: i32| format!(r#""f":"dequeue","value":{value}"#);
        let in_order = two
            .replace(&dequeued(5), &dequeued(7))
            .replace(&dequeued(6), &dequeued(5))
            .replace(&dequeued(7), &dequeued(6));
        assert_eq!(named(&in_order), []);
    }

    #[test]
    fn what_came_once_and_left_twice_is_named() {
        let twice = r#"{"process":1,"type":"invoke","f":"enqueue","value":5}
            {"process":1,"type":"ok","f":"enqueue","value":5}
            {"process":2,"type":"invoke","f":"dequeue"}
            {"process":2,"type":"ok","f":"dequeue","value":5}
            {"process":2,"type":"invoke","f":"dequeue"}
            {"process":2,"type":"ok","f":"dequeue","value":5}"#;
        assert_eq!(named(twice), [Value::Int(5)]);
    }
}
