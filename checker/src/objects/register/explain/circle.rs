//! Explains a cycle in the order of a cell's values, in sentences and as edges between operations.

use testimony_core::{Answer, Call, Operation, Outcome};

use super::effects::made;
use super::{Before, CycleStep, Group, Precedence, edge};
use crate::explain::words::{Words, short};
use crate::spec::explanation::{Accusation, CycleEdge, Explanation, Why};

/// Explains why a register's values fit no order: for example, it must have held 1 before 2, but
/// also 2 before 1.
pub(super) fn explain_cycle(
    cycle: &[CycleStep],
    groups: &[Group],
    operations: &[Operation<Call, Answer>],
    words: &Words<'_>,
) -> Explanation {
    let headline_step = choose_headline_step(cycle, operations);
    let mut sentences = describe_steps(cycle, headline_step, groups, words);

    // The user may suspect that a value was simply written again, so rule that out.
    sentences.extend(describe_why_no_value_came_back(cycle, groups, words));

    Explanation {
        headline: headline(&cycle[headline_step], groups, words),
        sentences,
        marked: operations_in_cycle(cycle, groups, operations),
        cycle: edges(cycle, headline_step, operations),
        accusations: accusations(cycle, groups, operations, words),
    }
}

/// Writes a sentence for each step. A cycle of two omits the step that the headline tells.
fn describe_steps(
    cycle: &[CycleStep],
    headline_step: usize,
    groups: &[Group],
    words: &Words<'_>,
) -> Vec<String> {
    let mut sentences = Vec::new();
    for (index, step) in cycle.iter().enumerate() {
        let repeats_headline =
            cycle.len() <= 2 && index == headline_step && step.why.before().is_some();
        if !repeats_headline {
            sentences.push(step_sentence(step, groups, words));
        }
    }
    sentences
}

/// Says why a second write of one of its values cannot account for the cycle.
fn describe_why_no_value_came_back(
    cycle: &[CycleStep],
    groups: &[Group],
    words: &Words<'_>,
) -> Option<String> {
    // The step from the initial value says already that this value did not come back.
    if cycle
        .iter()
        .any(|step| matches!(step.why, Precedence::Initial))
    {
        return None;
    }
    written_once_sentence(cycle, groups, words)
        .or_else(|| writes_over_sentence(cycle, groups, words))
}

/// The call indices of the operations that order the values of a cycle, and of those that wrote
/// them.
fn operations_in_cycle(
    cycle: &[CycleStep],
    groups: &[Group],
    operations: &[Operation<Call, Answer>],
) -> Vec<u64> {
    let mut marked = Vec::new();
    for step in cycle {
        if let Some(Before { ended, began }) = step.why.before() {
            marked.push(operations[ended].call.index);
            marked.push(operations[began].call.index);
        }
        for group in [step.from, step.to] {
            if let Some(writer) = groups[group].writer {
                marked.push(operations[writer].call.index);
            }
        }
    }
    marked.sort_unstable();
    marked.dedup();
    marked
}

/// One headline for each real-time step of the cycle, which blames the step's later operation.
fn accusations(
    cycle: &[CycleStep],
    groups: &[Group],
    operations: &[Operation<Call, Answer>],
    words: &Words<'_>,
) -> Vec<Accusation> {
    let accuse = |step: &CycleStep| {
        let Before { ended, began } = step.why.before()?;
        Some(Accusation {
            operation: operations[began].call.index,
            than: operations[ended].call.index,
            headline: headline(step, groups, words),
        })
    };
    cycle.iter().filter_map(accuse).collect()
}

/// The step for the headline: preferably one that ends at a read, and of those the latest.
fn choose_headline_step(cycle: &[CycleStep], operations: &[Operation<Call, Answer>]) -> usize {
    let rank = |step: &CycleStep| {
        let began = step.why.before().map(|pair| pair.began);
        let only_sees = began.is_some_and(|op| made(&operations[op]).is_none());
        (only_sees, began.map(|op| operations[op].called))
    };
    (0..cycle.len())
        .max_by_key(|&step| rank(&cycle[step]))
        .unwrap_or(0)
}

fn headline(step: &CycleStep, groups: &[Group], words: &Words<'_>) -> String {
    let Some(Before { ended, began }) = step.why.before() else {
        return "the order of the values has a cycle".to_owned();
    };
    let value = words.value(ended, &groups[step.from].value);
    // A swap may be in the group as a reader of this value, having written another.
    let already = if groups[step.from].writer == Some(ended) {
        words.written_or_seen(ended)
    } else {
        "seen"
    };
    format!(
        "{} at {}, but {} had already {already} {value} (returned at {})",
        words.deed(began),
        words.began(began),
        words.process(ended),
        words.ended(ended)
    )
}

fn step_sentence(step: &CycleStep, groups: &[Group], words: &Words<'_>) -> String {
    let first = &groups[step.from].value;
    let then = &groups[step.to].value;
    match step.why {
        Precedence::Initial if words.anchor().is_some() => {
            format!(
                "The value was {first} then, before it was {then}, and no operation had written \
                 {first} again."
            )
        }
        Precedence::Initial => {
            format!(
                "The value was {first} at the start, and no operation had written {first} again."
            )
        }
        Precedence::Swap(op) => {
            let like_it = match words.recorded(op).outcome {
                Outcome::Unknown => ", or one like it,",
                Outcome::Completed(_) | Outcome::Failed => "",
            };
            let swap = words.doing(op);
            format!("{swap}{like_it} replaced {first} by {then}.")
        }
        Precedence::Time(Before { ended, began }) => format!(
            "{} (returned at {}) before {} began at {}, so the value was {first} before it was {then}.",
            words.deed(ended),
            words.ended(ended),
            words.doing(began),
            words.began(began)
        ),
    }
}

/// A sentence saying that the cycle's values were written only once, and so cannot have come back.
/// It omits values that were written more often or never read.
fn written_once_sentence(
    cycle: &[CycleStep],
    groups: &[Group],
    words: &Words<'_>,
) -> Option<String> {
    let groups = cycle.iter().map(|step| &groups[step.from]);
    let once = groups.filter(|group| !group.readers.is_empty() && was_made_once(group, words));
    let once: Vec<String> = once.map(|group| short(&group.value)).collect();
    let when = match words.anchor() {
        Some(_) => "From there on",
        None => "By then",
    };
    Some(match &once[..] {
        [] => return None,
        [value] => {
            format!("{when} {value} had appeared only once, so it cannot have come back.")
        }
        all => {
            let which = if all.len() == cycle.len() {
                "these values".to_owned()
            } else {
                all.join(", ")
            };
            format!("{when} each of {which} had appeared only once, so none can have come back.")
        }
    })
}

/// For a cycle of two values, a sentence saying that all writes of one ended before any of the
/// other.
fn writes_over_sentence(
    cycle: &[CycleStep],
    groups: &[Group],
    words: &Words<'_>,
) -> Option<String> {
    let [step, back] = cycle else { return None };
    let is_over = |(before, after): &(&Group, &Group)| {
        let begins = writers(after, words).map(|op| op.called).min();
        writers(before, words).all(|op| op.returned.is_some() && op.returned < begins)
    };
    let first = &groups[step.from];
    let second = &groups[back.from];
    let (before, after) = [(first, second), (second, first)]
        .into_iter()
        .find(is_over)?;
    let before = short(&before.value);
    let after = short(&after.value);
    Some(format!(
        "Every write of {before} had returned before any write of {after} began, so it cannot have \
         come back."
    ))
}

/// Whether a value was made once in all that was recorded, up to the last operation that is shown.
fn was_made_once(group: &Group, words: &Words<'_>) -> bool {
    let by = words.ends_by();
    let writers = writers(group, words).filter(|op| Some(op.called) <= by);
    writers.count() + usize::from(group.writer.is_none()) <= 1
}

/// The recorded operations since the anchor that can have written the group's value.
fn writers<'a>(
    group: &'a Group,
    words: &'a Words<'_>,
) -> impl Iterator<Item = &'a Operation<Call, Answer>> {
    let makes = |op: &&Operation<_, _>| made(op).as_ref() == Some(&group.value);
    words.since_anchor().filter(makes)
}

/// The cycle by operations: from the accusing pair, which real time orders, back to its start by
/// the order of the values.
fn edges(
    cycle: &[CycleStep],
    accusing: usize,
    operations: &[Operation<Call, Answer>],
) -> Option<Vec<CycleEdge>> {
    let first = cycle[accusing].why.before()?;
    let onward = cycle[accusing + 1..].iter().chain(&cycle[..accusing]);
    let onward: Vec<&CycleStep> = onward.collect();
    let mut edges = vec![edge(operations, first.ended, first.began, Why::RealTime)];
    let mut at = first.began;
    let between = onward.split_last().map_or(&[][..], |(_, between)| between);
    for pair in between.iter().filter_map(|step| step.why.before()) {
        edges.push(edge(operations, at, pair.began, Why::WriteOrder));
        at = pair.began;
    }
    edges.push(edge(operations, at, first.ended, Why::WriteOrder));
    Some(edges)
}
