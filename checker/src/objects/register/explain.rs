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

/// Explains to the user why a correct register cannot have produced `history`. Returns `None` if no
/// known pattern fits.
pub(super) fn explain(history: &Scene<'_>) -> Option<Explanation> {
    let words = history.words;
    if history
        .operations
        .iter()
        .any(|op| op.input.f == Function::Append)
    {
        return growth::explain(history.operations, words);
    }

    // Match each read with the write of its value, wherever that is unambiguous.
    let operations = with_recorded_sums(history.operations, words)?;
    let groups = match group_by_value(implicit_initial_value(history), &operations) {
        Ok(groups) => groups,
        Err(reader) => return never_written(reader, history.initial, &operations, words),
    };

    // Values that were written several times have no group, so they need a check of their own.
    explain_by_unique_values(&groups, &operations, words)
        .or_else(|| recurrence::explain(history.initial, &operations, words))
}

/// The register's initial value. `None` if the start of the history was cut off, and an operation
/// that stands in for it supplies the value.
fn implicit_initial_value<'a>(history: &Scene<'a>) -> Option<&'a Value> {
    match history.words.anchor() {
        Some(stand_in) if history.words.shows(stand_in) => None,
        _ => Some(history.initial),
    }
}

/// Explains a contradiction among the values that were written only once, if there is one.
fn explain_by_unique_values(
    groups: &[Group],
    operations: &[Operation<Call, Answer>],
    words: &Words<'_>,
) -> Option<Explanation> {
    // Try each value alone first, because that gives the simpler explanation.
    for group in groups {
        if let Some(explanation) = seen_too_early(group, operations, words) {
            return Some(explanation);
        }
        if let Some(explanation) = swapped_twice(group, operations, words) {
            return Some(explanation);
        }
    }
    let cycle = shortest_cycle(groups, operations)?;
    Some(explain_cycle(&cycle, groups, operations, words))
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
/// the index of an operation that read a value which nothing wrote.
fn group_by_value(
    initial: Option<&Value>,
    operations: &[Operation<Call, Answer>],
) -> Result<Vec<Group>, usize> {
    let writers_by_value = index_writers(initial, operations);
    let mut readers_by_value = index_readers(operations, &writers_by_value)?;

    let mut groups = Vec::new();
    for (value, writers) in writers_by_value {
        if let [writer] = writers[..] {
            let readers = readers_by_value.remove(&value).unwrap_or_default();
            groups.push(Group {
                value,
                writer,
                readers,
            });
        }
    }

    // Sort, because the explanation must not depend on the order of a hash map.
    groups.order_by_key(|group| group.value.clone());
    Ok(groups)
}

/// The indices of the operations that write each value. `None` is the writer of the initial value.
type WritersByValue = FxHashMap<Value, Vec<Option<usize>>>;

/// Finds the writers of each value. The initial value counts as written once, by no operation.
fn index_writers(
    initial: Option<&Value>,
    operations: &[Operation<Call, Answer>],
) -> WritersByValue {
    let mut writers = WritersByValue::default();
    if let Some(initial) = initial {
        writers.insert(initial.clone(), vec![None]);
    }
    for (index, operation) in operations.iter().enumerate() {
        if let Some(value) = made(operation) {
            writers.entry(value).or_default().push(Some(index));
        }
    }
    writers
}

/// Finds the readers of each value. The error is the first reader of a value without a writer.
fn index_readers(
    operations: &[Operation<Call, Answer>],
    writers: &WritersByValue,
) -> Result<FxHashMap<Value, Vec<usize>>, usize> {
    let mut readers: FxHashMap<Value, Vec<usize>> = FxHashMap::default();
    for (index, operation) in operations.iter().enumerate() {
        if let Some(value) = seen(operation) {
            if !writers.contains_key(&value) {
                return Err(index);
            }
            readers.entry(value).or_default().push(index);
        }
    }
    Ok(readers)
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

/// Reports a read from the future: one that returned a value before the only write of that value
/// had begun. Returns `None` if there is no such read.
fn seen_too_early(
    group: &Group,
    operations: &[Operation<Call, Answer>],
    words: &Words<'_>,
) -> Option<Explanation> {
    let writer = group.writer?;
    let mut readers = group.readers.iter().copied();
    let reader = readers.find(|&reader| precedes(operations, reader, writer))?;

    let mut explanation = list_two_operations(reader, writer, operations, words);
    explanation.headline = describe_read_before_write(reader, writer, words);

    // The clock puts the read first, but a value must be written before it is read.
    explanation.cycle = Some(vec![
        edge(operations, reader, writer, Why::RealTime),
        edge(operations, writer, reader, Why::ReadsFrom),
    ]);
    Some(explanation)
}

/// Says that a read returned before the only write of its value began.
fn describe_read_before_write(reader: usize, writer: usize, words: &Words<'_>) -> String {
    format!(
        "{} (returned at {}) before {} began at {}; no other operation wrote that value",
        words.deed(reader),
        words.ended(reader),
        words.doing(writer),
        words.began(writer)
    )
}

/// Starts an explanation that describes and highlights two operations. It has no headline yet.
fn list_two_operations(
    first: usize,
    second: usize,
    operations: &[Operation<Call, Answer>],
    words: &Words<'_>,
) -> Explanation {
    Explanation {
        sentences: vec![
            format!("{}.", words.sentence(first)),
            format!("{}.", words.sentence(second)),
        ],
        marked: vec![operations[first].call.index, operations[second].call.index],
        ..Explanation::default()
    }
}

/// Reports two compare-and-sets that both claim to have replaced a value that was written only
/// once. Returns `None` if there are no such two.
fn swapped_twice(
    group: &Group,
    operations: &[Operation<Call, Answer>],
    words: &Words<'_>,
) -> Option<Explanation> {
    let readers = group.readers.iter().copied();
    let mut swaps = readers.filter(|&op| swapped_to_another_value(&operations[op]));
    let first = swaps.next()?;
    let second = swaps.next()?;

    let value = short(&group.value);
    let mut explanation = list_two_operations(first, second, operations, words);
    explanation.headline = describe_double_swap(first, second, &value, words);
    let no_rewrite = format!("No operation wrote {value} between them.");
    explanation.sentences.push(no_rewrite);

    // Each swap found the value still there, so each must have come before the other.
    explanation.cycle = Some(vec![
        edge(operations, first, second, Why::WriteOrder),
        edge(operations, second, first, Why::WriteOrder),
    ]);
    Some(explanation)
}

/// Whether a compare-and-set succeeded and changed the value. A swap of a value for itself leaves
/// it there for the next one.
fn swapped_to_another_value(operation: &Operation<Call, Answer>) -> bool {
    let succeeded = answer(operation).is_some_and(|answer| answer.swapped == Some(true));
    succeeded && pair(&operation.input).is_some_and(|(old, new)| old != new)
}

/// Says that two compare-and-sets cannot both have found `value`.
fn describe_double_swap(first: usize, second: usize, value: &str, words: &Words<'_>) -> String {
    format!(
        "{} and {}, but the value was {value} only once, so only one swap can have matched",
        words.deed(first),
        words.deed(second)
    )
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
    Some(trace_cycle(&graph, from, to))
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

/// Lists the edges of the shortest cycle that begins with the edge from `start` to `second`.
fn trace_cycle(
    graph: &DiGraph<(), Precedence>,
    start: NodeIndex,
    second: NodeIndex,
) -> Vec<CycleStep> {
    let mut cycle = Vec::new();
    let mut current = start;
    let mut next = second;
    while let Some(edge) = graph.find_edge(current, next) {
        cycle.push(CycleStep {
            from: current.index(),
            to: next.index(),
            why: graph[edge],
        });
        current = next;
        if current == start {
            break;
        }
        match neighbour_closest_to(graph, current, start) {
            Some(neighbour) => next = neighbour,
            None => break,
        }
    }
    cycle
}

/// The neighbour of `node` with the shortest path to `goal`, if any has a path.
fn neighbour_closest_to(
    graph: &DiGraph<(), Precedence>,
    node: NodeIndex,
    goal: NodeIndex,
) -> Option<NodeIndex> {
    let by_distance = graph.neighbors(node).filter_map(|neighbour| {
        let distances = dijkstra(graph, neighbour, Some(goal), |_| 1_u32);
        Some((*distances.get(&goal)?, neighbour))
    });
    let (_, closest) = by_distance.min()?;
    Some(closest)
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
