//! Explains a register's violation by a cycle in the precedence graph of its values.
//!
//! If only one operation made a value, the value was there once, without a gap, from that operation
//! to the next update; so all operations that made or saw it stand together in any order. If one of
//! them ended before an operation that made or saw another such value began, the whole of the first
//! stands before the whole of the second. A cycle of that relation is a contradiction (Gibbons and
//! Korach 1997, section 4, call the stretch from first to last of such a group a zone).

mod circle;
mod effects;
mod growth;
mod recurrence;

use std::borrow::Cow;

use petgraph::algo::dijkstra;
use petgraph::graph::{DiGraph, NodeIndex};
use petgraph::visit::EdgeRef;
use rustc_hash::FxHashMap;
use testimony_core::{Answer, Call, Function, Operation, Value};

use crate::explain::scene::Scene;
use crate::explain::words::{Words, short};
use crate::sorting::Sorting;
use crate::spec::explanation::{CycleEdge, Explanation, Why};
use crate::spec::operations::{answer, precedes};
use circle::explain_cycle;
use effects::{made, made_unknown, pair, seen};

/// An operation in one group ended before an operation in another began.
#[derive(Clone, Copy)]
struct Before {
    ended: usize,
    began: usize,
}

/// All operations that made or saw one value that was made once.
struct Group {
    value: Value,
    /// The operation that wrote the value; `None` for the initial value.
    writer: Option<usize>,
    /// The operations that saw the value.
    readers: Vec<usize>,
}

/// Explains an illegal history of one cell. A value that was written once forms a group of its
/// writer and its readers, which must stand together in every order. The explanation shows why they
/// cannot. `None` if no known pattern fits.
pub(super) fn explain(scene: &Scene<'_>) -> Option<Explanation> {
    let Scene {
        operations,
        initial,
        words,
    } = *scene;
    if operations.iter().any(|op| op.input.f == Function::Append) {
        return growth::explain(operations, words);
    }

    let restored = with_recorded_sums(operations, words)?;
    let operations = &*restored;

    // If the counterexample shows the operation that replaces its dropped prefix (the anchor), that
    // operation's value serves as the initial one.
    let starts_at_anchor = words.anchor().is_some_and(|anchor| words.shows(anchor));
    let start = if starts_at_anchor {
        None
    } else {
        Some(initial)
    };
    let groups = match groups(start, operations) {
        Ok(groups) => groups,
        Err(reader) => return never_written(reader, initial, operations, words),
    };

    // Try the contradictions within one value first, and then those between several.
    for group in &groups {
        if let Some(explanation) = seen_too_early(group, operations, words) {
            return Some(explanation);
        }
        if let Some(explanation) = swapped_twice(group, operations, words) {
            return Some(explanation);
        }
    }
    if let Some(cycle) = shortest_cycle(&groups, operations) {
        return Some(explain_cycle(&cycle, &groups, operations, words));
    }

    // Values that were made several times have no group.
    recurrence::explain(initial, operations, words)
}

/// The operations with the recorded sums of their adds restored, which shrinking may have dropped.
/// `None` if some add returned no sum, since the writers of values are then unknown.
fn with_recorded_sums<'a>(
    operations: &'a [Operation<Call, Answer>],
    words: &Words<'_>,
) -> Option<Cow<'a, [Operation<Call, Answer>]>> {
    let key = operations.first().map(|op| &op.input.key);
    let original = words.original().iter();
    let mut recorded = original.filter(|op| Some(&op.input.key) == key);
    if recorded.any(made_unknown) {
        return None;
    }
    if !operations.iter().any(made_unknown) {
        return Some(Cow::Borrowed(operations));
    }
    let mut restored = operations.to_vec();
    for (number, operation) in restored.iter_mut().enumerate() {
        let recorded = words.recorded(number);
        if made_unknown(operation) {
            operation.outcome = recorded.outcome.clone();
        }
        // The positions of a counterexample do not compare with the recorded ones.
        operation.called = recorded.called;
        operation.returned = answer(operation).and(recorded.returned);
    }
    Some(Cow::Owned(restored))
}

/// Groups each value that was written exactly once with its writer and its readers. The error is
/// the number of an operation that saw a value which nothing wrote.
fn groups(
    initial: Option<&Value>,
    operations: &[Operation<Call, Answer>],
) -> Result<Vec<Group>, usize> {
    // The initial value counts as made once, by no operation.
    let mut writers: FxHashMap<Value, Vec<Option<usize>>> = FxHashMap::default();
    if let Some(initial) = initial {
        writers.insert(initial.clone(), vec![None]);
    }
    for (number, operation) in operations.iter().enumerate() {
        if let Some(value) = made(operation) {
            writers.entry(value).or_default().push(Some(number));
        }
    }

    let mut readers: FxHashMap<Value, Vec<usize>> = FxHashMap::default();
    for (number, operation) in operations.iter().enumerate() {
        if let Some(value) = seen(operation) {
            if !writers.contains_key(&value) {
                return Err(number);
            }
            readers.entry(value).or_default().push(number);
        }
    }

    let mut groups = Vec::new();
    for (value, writers) in writers {
        if let [writer] = writers[..] {
            let readers = readers.remove(&value).unwrap_or_default();
            groups.push(Group {
                value,
                writer,
                readers,
            });
        }
    }

    // The explanation must not depend on the order of a hash map.
    groups.order_by_key(|group| group.value.clone());
    Ok(groups)
}

/// Explains a read of a value that no operation of the counterexample writes. Either nothing had
/// written it by then, or it was written earlier and overwritten.
fn never_written(
    reader: usize,
    initial: &Value,
    operations: &[Operation<Call, Answer>],
    words: &Words<'_>,
) -> Option<Explanation> {
    let value = seen(&operations[reader])?;
    let recorded = words.recorded(reader);
    let makes = |op: &Operation<Call, Answer>| {
        let is_in_time = Some(op.called) <= recorded.returned;
        is_in_time && op.input.key == recorded.input.key && made(op).as_ref() == Some(&value)
    };
    let was_there = value == *initial || words.original().iter().any(makes);
    if was_there && let Some(explanation) = overwritten(reader, &value, operations, words) {
        return Some(explanation);
    }
    let when = words.by_then();
    Some(Explanation {
        headline: format!(
            "{} at {}, but no operation can have written {} {when}",
            words.deed(reader),
            words.began(reader),
            short(&value)
        ),
        sentences: vec![format!("{}.", words.sentence(reader))],
        marked: vec![operations[reader].call.index],
        ..Explanation::default()
    })
}

/// The value had given way to another before an operation saw it, and nothing made it again.
fn overwritten(
    reader: usize,
    value: &Value,
    operations: &[Operation<Call, Answer>],
    words: &Words<'_>,
) -> Option<Explanation> {
    let others = (0..operations.len()).filter(|&op| precedes(operations, op, reader));
    let last = others.max_by_key(|&op| operations[op].returned)?;
    let current = made(&operations[last]).or_else(|| seen(&operations[last]))?;
    let how = words.written_or_seen(last);
    let value = short(value);
    Some(Explanation {
        headline: format!(
            "{} at {}, but {} had already {how} {} (returned at {}), and no operation had written {value} \
             again",
            words.deed(reader),
            words.began(reader),
            words.process(last),
            words.value(last, &current),
            words.ended(last)
        ),
        sentences: vec![
            format!("{}.", words.sentence(last)),
            format!("{}.", words.sentence(reader)),
        ],
        marked: vec![operations[last].call.index, operations[reader].call.index],
        ..Explanation::default()
    })
}

/// Explains a read of the group's value that ended before the value's only write began, if there is
/// one.
fn seen_too_early(
    group: &Group,
    operations: &[Operation<Call, Answer>],
    words: &Words<'_>,
) -> Option<Explanation> {
    let writer = group.writer?;
    let reader = *group
        .readers
        .iter()
        .find(|&&reader| precedes(operations, reader, writer))?;

    // Real time puts the reader first, but the value puts its only writer first.
    Some(Explanation {
        headline: format!(
            "{} (returned at {}) before {} began at {}; no other operation wrote that value",
            words.deed(reader),
            words.ended(reader),
            words.doing(writer),
            words.began(writer)
        ),
        sentences: vec![
            format!("{}.", words.sentence(reader)),
            format!("{}.", words.sentence(writer)),
        ],
        marked: vec![operations[reader].call.index, operations[writer].call.index],
        cycle: Some(vec![
            edge(operations, reader, writer, Why::RealTime),
            edge(operations, writer, reader, Why::ReadsFrom),
        ]),
        ..Explanation::default()
    })
}

/// Explains two successful compare-and-sets from a value that was present only once.
fn swapped_twice(
    group: &Group,
    operations: &[Operation<Call, Answer>],
    words: &Words<'_>,
) -> Option<Explanation> {
    // A swap of the value for itself leaves it there for the next one.
    let mut winners = group.readers.iter().filter(|&&op| {
        let call = &operations[op].input;
        let answer = answer(&operations[op]);
        let swapped = answer.is_some_and(|answer| answer.swapped == Some(true));
        swapped && pair(call).is_some_and(|(old, new)| old != new)
    });
    let &first = winners.next()?;
    let &second = winners.next()?;

    let value = short(&group.value);
    Some(Explanation {
        headline: format!(
            "{} and {}, but the value was {value} only once, so only one swap can have matched",
            words.deed(first),
            words.deed(second)
        ),
        sentences: vec![
            format!("{}.", words.sentence(first)),
            format!("{}.", words.sentence(second)),
            format!("No operation wrote {value} between them."),
        ],
        marked: vec![operations[first].call.index, operations[second].call.index],
        cycle: Some(vec![
            edge(operations, first, second, Why::WriteOrder),
            edge(operations, second, first, Why::WriteOrder),
        ]),
        ..Explanation::default()
    })
}

fn edge(operations: &[Operation<Call, Answer>], from: usize, to: usize, why: Why) -> CycleEdge {
    CycleEdge {
        from: operations[from].call.index,
        to: operations[to].call.index,
        why,
    }
}

/// Why one value must have been in the register before another.
#[derive(Clone, Copy)]
enum Precedence {
    /// The earlier value is the initial one, which precedes all others.
    Initial,
    /// An operation on the earlier value returned before an operation on the later value was
    /// called.
    Time(Before),
    /// This compare-and-set replaced the first value by the second.
    Swap(usize),
}

/// One step of a cycle of groups.
struct CycleStep {
    from: usize,
    to: usize,
    why: Precedence,
}

impl Precedence {
    fn before(self) -> Option<Before> {
        match self {
            Precedence::Time(before) => Some(before),
            Precedence::Initial | Precedence::Swap(_) => None,
        }
    }
}

/// The shortest cycle in the graph of which value must come before which.
fn shortest_cycle(
    groups: &[Group],
    operations: &[Operation<Call, Answer>],
) -> Option<Vec<CycleStep>> {
    let mut graph: DiGraph<(), Precedence> = DiGraph::new();
    let nodes: Vec<NodeIndex> = groups.iter().map(|_| graph.add_node(())).collect();
    for (from, first) in groups.iter().enumerate() {
        for (to, second) in groups.iter().enumerate().filter(|(to, _)| *to != from) {
            if let Some(why) = stands_before(first, second, operations) {
                graph.add_edge(nodes[from], nodes[to], why);
            }
        }
    }
    let (_, from, to) = graph
        .edge_references()
        .filter_map(|edge| {
            let back = dijkstra(&graph, edge.target(), Some(edge.source()), |_| 1_u32);
            back.get(&edge.source())
                .map(|length| (*length, edge.source(), edge.target()))
        })
        .min()?;
    Some(steps(&graph, from, to))
}

/// Why the value of `first` must precede that of `second`, if it must. Real time is the preferred
/// reason. Of several pairs of operations it takes the clearest: the latest return, and then the
/// earliest call.
fn stands_before(
    first: &Group,
    second: &Group,
    operations: &[Operation<Call, Answer>],
) -> Option<Precedence> {
    let pairs =
        members(first).flat_map(|ended| members(second).map(move |began| Before { ended, began }));
    let real = pairs
        .filter(|pair| precedes(operations, pair.ended, pair.began))
        .max_by_key(|pair| {
            (
                operations[pair.ended].returned,
                std::cmp::Reverse(pair.began),
            )
        });
    // An unknown update whose value was never read need not have happened.
    let happened = second
        .writer
        .filter(|&writer| answer(&operations[writer]).is_some() || !second.readers.is_empty());
    let swap = happened.filter(|&writer| {
        let call = &operations[writer].input;
        call.f == Function::Cas && pair(call).is_some_and(|(old, _)| old == first.value)
    });
    let initial = (first.writer.is_none() && happened.is_some()).then_some(Precedence::Initial);
    real.map(Precedence::Time)
        .or(swap.map(Precedence::Swap))
        .or(initial)
}

fn members(group: &Group) -> impl Iterator<Item = usize> {
    group
        .writer
        .into_iter()
        .chain(group.readers.iter().copied())
}

/// The cycle made of the edge from `from` to `to`, and the shortest path back.
fn steps(graph: &DiGraph<(), Precedence>, from: NodeIndex, to: NodeIndex) -> Vec<CycleStep> {
    let mut steps = Vec::new();
    let mut at = from;
    let mut next = to;
    while let Some(edge) = graph.find_edge(at, next) {
        steps.push(CycleStep {
            from: at.index(),
            to: next.index(),
            why: graph[edge],
        });
        if next == from {
            break;
        }

        // Go on to the neighbour with the shortest way back to the start.
        let nearest = graph
            .neighbors(next)
            .filter_map(|node| {
                let distances = dijkstra(graph, node, Some(from), |_| 1_u32);
                Some((*distances.get(&from)?, node))
            })
            .min();
        let Some((_, onward)) = nearest else {
            break;
        };
        at = next;
        next = onward;
    }
    steps
}

#[cfg(test)]
mod tests {
    use testimony_core::Model;
    use testimony_history::{ReadOptions, read};

    use super::*;
    use crate::objects::tests::lines::{history, known, wording};

    /// The explanation of a history whose lines are `process type f key-less-fields`.
    fn explained(model: Model, events: &[(u64, &str, &str)]) -> Option<Explanation> {
        let mut text = String::from("{\"testimony\":1}\n");
        for (time, (process, kind, rest)) in (1..).zip(events) {
            let time = time * 100_000_000;
            text +=
                &format!("{{\"time\":{time},\"process\":{process},\"type\":\"{kind}\",{rest}}}\n");
        }
        let recording = read(text.as_bytes(), &ReadOptions::default()).unwrap();
        let (history, _) = recording.history(model).unwrap();
        known(
            model,
            &Value::Null,
            &history,
            &Words::new(wording(model), &history),
        )
    }

    const WRITE_1: &str = r#""f":"write","value":1"#;
    const WRITE_2: &str = r#""f":"write","value":2"#;
    const READ: &str = r#""f":"read""#;
    const READ_1: &str = r#""f":"read","value":1"#;
    const READ_2: &str = r#""f":"read","value":2"#;
    const READ_NULL: &str = r#""f":"read","value":null"#;

    #[test]
    fn a_stale_read_is_a_cycle_of_two_values() {
        let explanation = explained(
            Model::Register,
            &[
                (0, "invoke", WRITE_1),
                (0, "ok", WRITE_1),
                (0, "invoke", WRITE_2),
                (1, "invoke", READ),
                (1, "ok", READ_2),
                (2, "invoke", READ),
                (2, "ok", READ_1),
            ],
        );
        let explanation = explanation.unwrap();
        insta::assert_snapshot!(explanation.headline, @"p2 read 1 at 0.600 s, but p1 had already seen 2 (returned at 0.500 s)");
        let sentences = [
            "p0 wrote 1 (returned at 0.200 s) before p0's write of 2 began at 0.300 s, so the value was 1 before it was 2.",
            "By then each of these values had appeared only once, so none can have come back.",
        ];
        assert_eq!(explanation.sentences, sentences);
        let edges: Vec<_> = explanation
            .cycle
            .unwrap()
            .iter()
            .map(|edge| (edge.from, edge.to, edge.why))
            .collect();
        assert_eq!(edges, [(3, 5, Why::RealTime), (5, 3, Why::WriteOrder)]);
    }

    /// The counterexample has one write of 1 and one read of it.
    #[test]
    fn a_value_that_came_back_is_not_said_to_have_been_there_once() {
        let history = history(
            Model::Register,
            "0 invoke write 2
             0 ok write 2
             1 invoke write 1
             2 invoke write 1
             3 invoke read null
             3 ok read 1
             0 invoke write 3
             0 ok write 3
             3 invoke read null
             3 ok read 1
             3 invoke read null
             3 ok read 2",
        );
        let judgement =
            crate::check_recorded(Model::Register, None, &history, &crate::Budget::for_tests());
        let crate::Verdict::Illegal(found) = judgement.verdict else {
            panic!("2 came back");
        };
        let last = found.explanation.sentences.last().unwrap();
        insta::assert_snapshot!(last, @"By then 2 had appeared only once, so it cannot have come back.");
    }

    #[test]
    fn the_initial_value_does_not_come_back() {
        let explanation = explained(
            Model::Register,
            &[
                (0, "invoke", WRITE_1),
                (0, "ok", WRITE_1),
                (1, "invoke", READ),
                (1, "ok", READ_NULL),
            ],
        );
        insta::assert_snapshot!(explanation.unwrap().headline, @"p1 read null at 0.300 s, but p0 had already written 1 (returned at 0.200 s)");
    }

    #[test]
    fn a_value_is_not_seen_before_it_is_made() {
        let explanation = explained(
            Model::Register,
            &[
                (1, "invoke", READ),
                (1, "ok", READ_1),
                (0, "invoke", WRITE_1),
                (0, "ok", WRITE_1),
            ],
        );
        insta::assert_snapshot!(explanation.unwrap().headline, @"p1 read 1 (returned at 0.200 s) before p0's write of 1 began at 0.300 s; no other operation wrote that value");
    }

    #[test]
    fn a_value_that_was_never_written_is_named() {
        let explanation = explained(Model::Register, &[(1, "invoke", READ), (1, "ok", READ_1)]);
        insta::assert_snapshot!(explanation.unwrap().headline, @"p1 read 1 at 0.100 s, but no operation can have written 1 by then");
    }

    #[test]
    fn nothing_is_said_of_a_history_that_is_fine() {
        let fine = [
            (0, "invoke", WRITE_1),
            (2, "invoke", WRITE_2),
            (0, "ok", WRITE_1),
            (1, "invoke", READ),
            (1, "ok", READ_2),
            (3, "invoke", READ),
            (3, "ok", READ_2),
        ];
        assert_eq!(explained(Model::Register, &fine), None);
        let overlapping = [
            (0, "invoke", WRITE_1),
            (1, "invoke", READ),
            (2, "invoke", READ),
            (2, "ok", READ_1),
            (1, "ok", READ_NULL),
            (0, "ok", WRITE_1),
        ];
        assert_eq!(explained(Model::Register, &overlapping), None);
    }

    #[test]
    fn an_unread_unknown_write_orders_nothing() {
        let unseen = [
            (0, "invoke", WRITE_1),
            (0, "info", WRITE_1),
            (1, "invoke", READ),
            (1, "ok", READ_NULL),
        ];
        assert_eq!(explained(Model::Register, &unseen), None);
    }

    #[test]
    fn what_a_swap_replaced_does_not_come_back() {
        let swap = r#""f":"cas","value":[1,2]"#;
        let explanation = explained(
            Model::CasRegister,
            &[
                (0, "invoke", WRITE_1),
                (3, "invoke", swap),
                (1, "invoke", READ),
                (1, "ok", READ_2),
                (2, "invoke", READ),
                (2, "ok", READ_1),
            ],
        );
        insta::assert_snapshot!(explanation.unwrap().headline, @"p2 read 1 at 0.500 s, but p1 had already seen 2 (returned at 0.400 s)");
    }

    #[test]
    fn a_value_is_swapped_away_only_once() {
        let swap = |to| format!(r#""f":"cas","value":[null,{to}]"#);
        let swapped = |to| format!(r#""f":"cas","value":[null,{to}],"swapped":true"#);
        let calls = [1, 2].map(swap);
        let answers = [1, 2].map(swapped);
        let events = [
            (0, "invoke", &*calls[0]),
            (1, "invoke", &*calls[1]),
            (0, "ok", &*answers[0]),
            (1, "ok", &*answers[1]),
        ];
        let explanation = explained(Model::CasRegister, &events).unwrap();
        insta::assert_snapshot!(explanation.headline, @"p0 swapped the register from null to 1 and p1 swapped the register from null to 2, but the value was null only once, so only one swap can have matched");
    }

    #[test]
    fn a_text_grows_from_what_was_written_first() {
        let write = r#""f":"write","key":"k","value":"a;""#;
        let append = r#""f":"append","key":"k","value":"b;""#;
        let events = [
            (0, "invoke", write),
            (0, "ok", write),
            (0, "invoke", append),
            (0, "ok", append),
            (1, "invoke", r#""f":"read","key":"k""#),
            (1, "ok", r#""f":"read","key":"k","value":"a;""#),
        ];
        let explanation = explained(Model::Kv, &events).unwrap();
        insta::assert_snapshot!(explanation.headline, @r#"p1 read k="a;" at 0.500 s, but p0's append of "b;" to k (returned at 0.400 s) is not in it"#);
    }

    #[test]
    fn an_append_that_ended_is_in_every_later_read() {
        let append = r#""f":"append","key":"k","value":"a;""#;
        let read = r#""f":"read","key":"k""#;
        let empty = r#""f":"read","key":"k","value":null"#;
        let events = [
            (0, "invoke", append),
            (0, "ok", append),
            (1, "invoke", read),
            (1, "ok", empty),
        ];
        let explanation = explained(Model::Kv, &events).unwrap();
        insta::assert_snapshot!(explanation.headline, @r#"p1 read k=null at 0.300 s, but p0's append of "a;" to k (returned at 0.200 s) is not in it"#);
    }
}
