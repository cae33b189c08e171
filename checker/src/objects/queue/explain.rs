//! The sentence of each anomaly of a queue.

use rustc_hash::FxHashSet;
use testimony_core::{Answer, Call, Function, Operation, Value};

use super::anomaly::{Arrival, Cause, QueueAnomaly};
use super::decide::anomaly;
use super::model::transferred_value;
use super::shrink::turns::enqueued_in_turn;
use crate::explain::scene::{Scene, times};
use crate::explain::words::values::short;
use crate::spec::explanation::Explanation;
use crate::spec::operations::{Recorded, links_as_positions};
use crate::spec::values::canonical;

/// Introduces a counterexample that shows only some [turns](super::shrink::turns).
const OTHER_TURNS: &str =
    "What was enqueued before these values was dequeued before them, and what came later, later.";

/// Explains to the user why a correct FIFO queue cannot have produced `history`, for example:
/// "p2 dequeued 2 from the queue at 0.400 s, but 1 was ahead of it".
///
/// Returns `None` if no single dequeue can be blamed.
pub(super) fn explain(history: &Scene<'_>) -> Option<Explanation> {
    let operations = links_as_positions(history.operations);
    let blamed = find_impossible_dequeue(history, &operations)?;
    let headline = write_headline(history, &operations, &blamed)?;
    let evidence = collect_evidence(history, &blamed);
    let mut explanation = history.explanation(headline, &evidence);

    // If a value jumped the queue, show the two operations that must each precede the other.
    if blamed.anomaly.cause == Cause::Overtook {
        let overtaken_value = &blamed.involved_values[0];
        let late =
            operations_on(history, overtaken_value).find(|&op| history.precedes(blamed.op, op));
        explanation.cycle = late.and_then(|late| history.cycle(blamed.op, late));
    }

    add_note_on_omitted_operations(&mut explanation, &blamed);
    Some(explanation)
}

/// A dequeue whose answer is impossible, with the facts that explain why.
struct BlamedDequeue {
    /// The dequeue's index in the counterexample.
    op: usize,
    anomaly: QueueAnomaly,
    involved_values: Vec<Value>,
    /// The dequeues of unknown outcome that may have taken a value before this one.
    unknown_dequeues: Vec<usize>,
    /// Whether the counterexample lacks some operations on its values.
    is_excerpt: bool,
}

/// Finds a dequeue whose answer no order of `operations` explains.
fn find_impossible_dequeue(scene: &Scene<'_>, operations: &[Recorded]) -> Option<BlamedDequeue> {
    let anomaly = anomaly(scene.initial_elements(), operations)?;
    let dequeue = scene.index_of(&operations[anomaly.dequeue as usize])?;
    let mut unknown_dequeues = scene.possible_calls(&Function::Dequeue);
    unknown_dequeues.retain(|&op| scene.answer(op).is_none() && !scene.precedes(dequeue, op));
    Some(BlamedDequeue {
        op: dequeue,
        involved_values: anomaly.elements(scene.initial_elements(), operations),
        anomaly,
        unknown_dequeues,
        is_excerpt: is_excerpt(scene),
    })
}

/// Says what the blamed dequeue returned, and why that is impossible.
fn write_headline(
    scene: &Scene<'_>,
    operations: &[Recorded],
    blamed: &BlamedDequeue,
) -> Option<String> {
    let why_impossible = if blamed.is_excerpt {
        describe_cause_in_excerpt(scene, blamed)?
    } else if blamed.anomaly.cause == Cause::Surplus {
        describe_surplus(scene, blamed.op)?
    } else {
        let cause = describe_values_ahead(scene, operations, blamed)?;
        let proof = describe_later_dequeue(scene, blamed.op, &blamed.involved_values);
        format!("{cause}{}", proof.unwrap_or_default())
    };
    let what_happened = scene.describe_with_time(blamed.op);
    Some(format!("{what_happened}, {why_impossible}"))
}

/// Lists the operations that show the blamed dequeue to be impossible.
fn collect_evidence(scene: &Scene<'_>, blamed: &BlamedDequeue) -> Vec<usize> {
    let mut evidence = Vec::new();
    for value in &blamed.involved_values {
        evidence.extend(operations_on(scene, value));
    }
    evidence.push(blamed.op);

    // If several values were ahead, the user may suspect that dequeues of unknown outcome took
    // them. List those too, to show that there were not enough.
    if blamed.anomaly.values.len() > 1 {
        evidence.extend_from_slice(&blamed.unknown_dequeues);
    }
    evidence
}

/// Says why the omitted operations do not matter, if an excerpt argues by the order of values.
fn add_note_on_omitted_operations(explanation: &mut Explanation, blamed: &BlamedDequeue) {
    let is_about_order = blamed.anomaly.cause != Cause::NotEmpty;
    if blamed.is_excerpt && is_about_order && explanation.sentences.len() > 1 {
        explanation.sentences.insert(0, OTHER_TURNS.to_owned());
    }
}

/// Says why the blamed dequeue is impossible, but not how the values entered the queue, because an
/// excerpt lacks some operations on them.
fn describe_cause_in_excerpt(scene: &Scene<'_>, blamed: &BlamedDequeue) -> Option<String> {
    Some(match blamed.anomaly.cause {
        Cause::Surplus => {
            let value = transferred_value(&scene.operations[blamed.op])?;
            why_not_its_turn(scene, value, blamed.op)
        }
        Cause::NotEmpty => "but in every order of the others a value was inside".to_owned(),
        _ => "but in every order of the others it was the turn of another value".to_owned(),
    })
}

/// Says which values should have left the queue before the blamed dequeue, for example: "but 3 was
/// ahead of it".
fn describe_values_ahead(
    scene: &Scene<'_>,
    operations: &[Recorded],
    blamed: &BlamedDequeue,
) -> Option<String> {
    let ahead = &blamed.anomaly.values;
    let values = list_values(scene, operations, ahead);
    Some(match blamed.anomaly.cause {
        Cause::Overtook if ahead.len() == 1 => {
            let arrival = describe_arrival(scene, operations, ahead[0])?;
            format!("but {values} was ahead of it: {arrival}, {NOT_DEQUEUED_CLAUSE}")
        }
        Cause::NotEmpty if ahead.len() == 1 => {
            let arrival = describe_arrival(scene, operations, ahead[0])?;
            format!("but {values} was inside: {arrival}, {NOT_DEQUEUED_CLAUSE}")
        }
        Cause::NotEmpty => describe_never_empty(scene, blamed, &values),
        _ => format!(
            "but {values} had to leave the queue by then, \
             and other dequeues can have taken at most {} of them",
            ahead.len() - 1
        ),
    })
}

/// Lists the values of `arrivals`, as in "1, 2".
fn list_values(scene: &Scene<'_>, operations: &[Recorded], arrivals: &[Arrival]) -> String {
    arrivals
        .iter()
        .filter_map(|arrival| arrival.value(scene.initial_elements(), operations))
        .map(short)
        .collect::<Vec<_>>()
        .join(", ")
}

/// Says that the queue held at least one of `values` throughout the blamed dequeue.
fn describe_never_empty(scene: &Scene<'_>, blamed: &BlamedDequeue, values: &str) -> String {
    let end_time = scene.words.ended(blamed.op);
    let mut clause = format!("but at every moment until {end_time} one of {values} was inside");
    if !blamed.unknown_dequeues.is_empty() {
        clause.push_str(": too few dequeues can have taken them");
    }
    clause
}

/// A clause that says how a value came into the queue.
fn describe_arrival(
    scene: &Scene<'_>,
    operations: &[Recorded],
    arrival: Arrival,
) -> Option<String> {
    let Arrival::Enqueue(op) = arrival else {
        return Some("it was there from the start".to_owned());
    };
    let op = scene.index_of(&operations[op as usize])?;
    let process = scene.words.process(op);
    Some(match scene.answer(op) {
        Some(_) => format!("{process} had enqueued it {}", scene.words.returned(op)),
        None => format!("{process} had enqueued it"),
    })
}

/// A clause that names the later dequeue of a value, to show that no omitted dequeue of unknown
/// outcome took it.
fn describe_later_dequeue(scene: &Scene<'_>, dequeue: usize, values: &[Value]) -> Option<String> {
    let words = scene.words;
    let end = scene.words.recorded(dequeue).returned;
    let hidden = || {
        words
            .since_anchor()
            .filter(|op| op.input.f == Function::Dequeue && !words.shows(op))
    };
    hidden().find(|op| op.returned.is_none() && Some(op.called) <= end)?;
    let takes = |op: &Recorded| {
        transferred_value(op).is_some_and(|value| {
            values.contains(value) && Some(value) != transferred_value(&scene.operations[dequeue])
        })
    };
    let later = hidden().find(|op| op.returned >= end && takes(op))?;
    Some(format!(", given that {}", words.of_one(later).deed_at(0)))
}

const NOT_DEQUEUED_CLAUSE: &str = "and no dequeue can have taken it by then";

/// The operations that enqueued or dequeued a value.
fn operations_on(scene: &Scene<'_>, value: &Value) -> impl Iterator<Item = usize> {
    let value = Some(canonical(value));
    (0..scene.operations.len())
        .filter(move |&op| transferred_value(&scene.operations[op]).map(canonical) == value)
}

/// Says why the queue had no copy of the value that `dequeue` returned: it was not enqueued in
/// time, or other dequeues took all copies.
fn describe_surplus(scene: &Scene<'_>, dequeue: usize) -> Option<String> {
    let value = transferred_value(&scene.operations[dequeue])?;

    // Ignore what began after the dequeue had returned, since it cannot supply or take its copy.
    let (enqueues, other_dequeues): (Vec<usize>, Vec<usize>) = operations_on(scene, value)
        .filter(|&op| op != dequeue && !scene.precedes(dequeue, op))
        .partition(|&op| is_enqueue(scene, op));
    let copies = enqueues.len() + scene.initial_copies(value);

    if copies == 0 {
        return Some(describe_missing_enqueue(scene, dequeue, value));
    }
    Some(match other_dequeues[..] {
        [other] if copies == 1 => format!(
            "but {} dequeued it too {}, and it had been in the queue only once",
            scene.words.process(other),
            scene.words.returned(other)
        ),
        _ => format!(
            "but other dequeues took it {}, and it had been in the queue at most {}",
            times(other_dequeues.len()),
            times(copies)
        ),
    })
}

/// Says that `value` was enqueued only after `dequeue` had returned it, or not at all.
fn describe_missing_enqueue(scene: &Scene<'_>, dequeue: usize, value: &Value) -> String {
    let late_enqueue = operations_on(scene, value)
        .find(|&op| is_enqueue(scene, op) && scene.precedes(dequeue, op));
    let when = match late_enqueue {
        Some(enqueue) => {
            let began = scene.words.began(enqueue);
            let ended = scene.words.ended(dequeue);
            format!("before {began}, and the dequeue returned at {ended}")
        }
        None => scene.words.by_then().to_owned(),
    };
    format!("but no process can have enqueued {} {when}", short(value))
}

fn is_enqueue(scene: &Scene<'_>, op: usize) -> bool {
    scene.operations[op].input.f == Function::Enqueue
}

/// Whether a copy of `value` can have been anywhere in the queue for the dequeue `op`.
fn was_left(scene: &Scene<'_>, value: &Value, op: usize) -> bool {
    let end = scene.words.recorded(op).returned;
    let all = scene.words.original().iter();
    let same = all.filter(|other| transferred_value(other) == Some(value));
    let (puts, takes): (Vec<_>, Vec<_>) =
        same.partition(|other| other.input.f == Function::Enqueue);
    let possible = puts.iter().filter(|put| Some(put.called) <= end).count();
    let certain = takes.iter().filter(|take| take.returned <= end).count();
    possible >= certain
}

/// Why a dequeue cannot have taken a value that was enqueued several times.
fn why_not_its_turn(scene: &Scene<'_>, value: &Value, op: usize) -> String {
    let dequeue = scene.operations[op].call.index;
    let turn = enqueued_in_turn(scene.words.original(), dequeue);
    match turn[..] {
        [] => "but by then as many values had been dequeued as enqueued".to_owned(),
        [other] if other != value => format!("when it was the turn of {other}"),
        _ if !was_left(scene, value, op) => {
            format!("but other dequeues had taken each {value} that was enqueued by then")
        }
        _ if turn.iter().any(|other| *other != value) => {
            "when it was the turn of another value".to_owned()
        }
        _ => format!("but no {value} was left when its turn came"),
    }
}

/// Whether the counterexample lacks operations on its values.
fn is_excerpt(scene: &Scene<'_>) -> bool {
    let shown = scene.operations.iter();
    let values: FxHashSet<&Value> = shown.filter_map(transferred_value).collect();
    let end = scene.words.ends_by();
    let mut others = scene
        .words
        .since_anchor()
        .filter(|op| Some(op.called) <= end);
    let same = |op: &Operation<Call, Answer>| {
        transferred_value(op).is_some_and(|value| values.contains(value))
    };
    scene.initial_elements().is_empty() && others.any(|op| same(op) && !scene.words.shows(op))
}

#[cfg(test)]
mod tests {
    use testimony_core::Model::Queue;
    use testimony_core::Value;

    use crate::entry::check_recorded;
    use crate::objects::tests::lines::{explained, headline, history};
    use crate::spec::budget::Budget;
    use crate::spec::verdict::Verdict;

    const ONE_TWO: &str =
        "1 invoke enqueue 1\n1 ok enqueue 1\n1 invoke enqueue 2\n1 ok enqueue 2\n";

    #[test]
    fn a_value_is_dequeued_once() {
        let twice = "1 invoke enqueue 5\n1 ok enqueue 5\n1 invoke dequeue\n1 ok dequeue 5\n3 invoke dequeue\n3 ok dequeue 5";
        assert_eq!(
            headline(Queue, twice),
            "p3 dequeued 5 from the queue at 0.400 s, but p1 dequeued it too (returned at 0.300 \
            s), and it had been in the queue only once"
        );
        let both = "1 invoke enqueue 5\n1 info enqueue 5\n1 invoke dequeue\n3 invoke dequeue\n1 ok dequeue 5\n3 ok dequeue 5";
        assert_eq!(
            headline(Queue, both),
            "p3 dequeued 5 from the queue at 0.300 s, but p11 dequeued it too (returned at 0.400 \
            s), and it had been in the queue only once"
        );
    }

    #[test]
    fn a_value_is_enqueued_before() {
        let never = "1 invoke dequeue\n1 ok dequeue 5";
        assert_eq!(
            headline(Queue, never),
            "p1 dequeued 5 from the queue at 0.000 s, but no process can have enqueued 5 by then"
        );
        assert_eq!(explained(Queue, "[5]", never), None);
        let early = "1 invoke dequeue\n1 ok dequeue 5\n2 invoke enqueue 5\n2 ok enqueue 5";
        assert_eq!(
            headline(Queue, early),
            "p1 dequeued 5 from the queue at 0.000 s, but no process can have enqueued 5 before \
            0.200 s, and the dequeue returned at 0.100 s"
        );
    }

    #[test]
    fn first_in_first_out() {
        let turned =
            format!("{ONE_TWO}2 invoke dequeue\n2 ok dequeue 2\n3 invoke dequeue\n3 ok dequeue 1");
        let found = explained(Queue, "null", &turned).unwrap();
        assert_eq!(
            found.headline,
            "p2 dequeued 2 from the queue at 0.400 s, but 1 was ahead of it: p1 had enqueued it \
            (returned at 0.100 s), and no dequeue can have taken it by then"
        );
        assert_eq!(found.cycle.unwrap().len(), 2);
        let stays = format!("{ONE_TWO}2 invoke dequeue\n2 ok dequeue 2");
        assert_eq!(
            headline(Queue, &stays),
            "p2 dequeued 2 from the queue at 0.400 s, but 1 was ahead of it: p1 had enqueued it \
            (returned at 0.100 s), and no dequeue can have taken it by then"
        );
        let unknown = format!("{ONE_TWO}3 invoke dequeue\n2 invoke dequeue\n2 ok dequeue 2");
        assert_eq!(headline(Queue, &unknown), "none");
    }

    #[test]
    fn empty_is_empty() {
        let full = format!("{ONE_TWO}2 invoke dequeue\n2 ok dequeue null");
        assert_eq!(
            headline(Queue, &full),
            "p2 found the queue empty at 0.400 s, but 1 was inside: p1 had enqueued it (returned \
            at 0.100 s), and no dequeue can have taken it by then"
        );
        let always = "1 invoke enqueue 1\n1 ok enqueue 1\n2 invoke dequeue\n1 invoke enqueue 2\n1 ok enqueue 2\n\
            3 invoke dequeue\n3 ok dequeue 1\n2 ok dequeue null";
        assert_eq!(
            headline(Queue, always),
            "p2 found the queue empty at 0.200 s, but at every moment until 0.700 s one of 1, 2 \
            was inside"
        );
    }

    #[test]
    fn an_unknown_dequeue_excuses_one_lost_value() {
        let lost = format!("{ONE_TWO}1 invoke enqueue 3\n1 ok enqueue 3\n4 invoke dequeue\n");
        assert_eq!(
            headline(Queue, &format!("{lost}2 invoke dequeue\n2 ok dequeue 3")),
            "p2 dequeued 3 from the queue at 0.700 s, but 1, 2 had to leave the queue by then, \
            and other dequeues can have taken at most 1 of them"
        );
        let two = format!("{lost}5 invoke dequeue\n2 invoke dequeue\n2 ok dequeue 3");
        assert_eq!(headline(Queue, &two), "none");
    }

    /// The headline after shrinking, of a queue that starts with values.
    fn checked(initial: &str, lines: &str) -> String {
        let initial = Value::parse(initial).unwrap();
        match check_recorded(
            Queue,
            Some(&initial),
            &history(Queue, lines),
            &Budget::for_tests(),
        )
        .verdict
        {
            Verdict::Illegal(found) => found.explanation.headline,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn an_initial_value_that_leaves_twice_is_blamed() {
        let lines = [3, 2, 3].map(|value| format!("1 invoke dequeue\n1 ok dequeue {value}\n"));
        let message = checked("[3,2]", &lines.concat());
        assert!(message.contains("dequeued it too"), "{message}");
    }

    #[test]
    fn a_later_dequeue_that_rules_out_an_unknown_one_is_named() {
        let lines = "2 invoke dequeue\n1 invoke dequeue\n1 ok dequeue null\n\
            1 invoke dequeue\n1 ok dequeue 1";
        let message = checked("[1]", lines);
        assert!(message.contains("given that p1 dequeued 1"), "{message}");
    }

    #[test]
    fn a_queue_that_works() {
        let legal = format!(
            "1 invoke dequeue\n1 ok dequeue null\n{ONE_TWO}2 invoke dequeue\n3 invoke dequeue\n3 ok dequeue 2\n2 ok dequeue 1"
        );
        assert_eq!(headline(Queue, &legal), "none");
    }
}
