//! Contradictions of sets.

use testimony_core::{Function, Outcome, Value};

use crate::explain::scene::{Scene, count, pairs};
use crate::explain::words::Words;
use crate::explain::words::values::short;
use crate::sorting::sorted_once;
use crate::spec::explanation::Explanation;
use crate::spec::operations::{Recorded, result};
use crate::spec::values::canonical;

pub(super) fn explain(scene: &Scene<'_>) -> Option<Explanation> {
    let reads = scene.completed_calls(&Function::Read);
    let twice = reads.iter().find_map(|&op| listed_twice(scene, op));
    twice.or_else(|| {
        let elements = elements(scene);
        let elements = elements
            .iter()
            .map(|element| ElementFacts::new(scene, element));
        let elements: Vec<ElementFacts<'_>> = elements.collect();
        let alone = elements.iter().find_map(ElementFacts::explain);
        alone
            .or_else(|| neither_first(scene, &reads, &elements))
            .or_else(|| {
                reads
                    .iter()
                    .find_map(|&read| no_time(scene, read, &elements))
            })
    })
}

/// Explains two concurrent reads of which neither can be first: each order needs an update that
/// cannot have happened.
fn neither_first(
    scene: &Scene<'_>,
    reads: &[usize],
    elements: &[ElementFacts<'_>],
) -> Option<Explanation> {
    let lacks = |first, then| {
        elements
            .iter()
            .find_map(|facts| facts.lacks_change(first, then))
    };
    pairs(reads).find_map(|(read, other)| {
        let first = lacks(read, other)?;
        let second = lacks(other, read)?;
        let headline = format!(
            "{} and {}, but neither can have been first: no process can have {first} after the \
             read of {}, or {second} after the read of {}",
            scene.describe_with_time(read),
            scene.describe_with_time(other),
            scene.words.process(read),
            scene.words.process(other),
        );
        Some(scene.explanation(headline, &[read, other]))
    })
}

/// Explains a read that must precede an operation because of one element, but follow a later one
/// because of another.
fn no_time(scene: &Scene<'_>, read: usize, elements: &[ElementFacts<'_>]) -> Option<Explanation> {
    let (early, before) = elements
        .iter()
        .filter_map(|facts| Some((facts, facts.must_precede(read)?)))
        .min_by_key(|(_, before)| scene.words.recorded(*before).returned)?;
    let ended = scene.words.recorded(before).returned;
    let (other, since, change) = elements.iter().find_map(|facts| {
        let (since, change) = facts.must_follow(read)?;
        (ended < Some(change.called)).then_some((facts, since, change))
    })?;
    let had = since.map_or_else(String::new, |since| {
        format!(" after {},", scene.words.deed(since))
    });
    let headline = format!(
        "{}, so before {} (returned at {}), but {}, and{had} no process can have {} it before {}",
        early.about(read, early.found(read)?),
        scene.words.deed(before),
        scene.words.ended(before),
        other.seen(other.found(read)?),
        update_verb(other.found(read)?),
        scene.words.time(&change.call),
    );
    let involved: Vec<usize> = [before, read].into_iter().chain(since).collect();
    Some(scene.explanation(headline, &involved))
}

/// The verb for the update that leaves an element present or missing.
fn update_verb(there: bool) -> &'static str {
    if there { "added" } else { "removed" }
}

/// A list that has an element twice is no set.
fn listed_twice(scene: &Scene<'_>, op: usize) -> Option<Explanation> {
    let shown = shown(scene, op)?;
    let element = shown.iter().find(|element| count(shown, element) > 1)?;
    let deed = scene.describe_with_time(op);
    Some(scene.explanation(format!("{deed}, which has {element} twice"), &[op]))
}

/// The elements that a read showed.
fn shown<'a>(scene: &'a Scene<'_>, op: usize) -> Option<&'a [Value]> {
    match scene.answer(op)?.value.as_ref()? {
        Value::List(elements) => Some(elements),
        _ => None,
    }
}

/// All elements that the operations or the initial set mention.
fn elements(scene: &Scene<'_>) -> Vec<Value> {
    let named = [Function::Add, Function::Remove, Function::Contains]
        .iter()
        .flat_map(|f| scene.possible_calls(f))
        .map(|op| scene.argument(op).clone());
    let listed = scene
        .completed_calls(&Function::Read)
        .into_iter()
        .flat_map(|op| shown(scene, op).unwrap_or_default().to_vec());
    let start = scene.initial_elements().iter().cloned();
    sorted_once(named.chain(listed).chain(start))
}

/// The updates and observations of one element.
struct ElementFacts<'a> {
    scene: &'a Scene<'a>,
    element: &'a Value,
    /// The recorded removes and adds that may have changed the element, including those not shown.
    changes: [Vec<&'a Recorded>; 2],
    /// The operations that observed the element, each with whether it was present.
    found: Vec<(usize, bool)>,
    /// The operations after which the element was certainly present (`true`) or absent.
    left: Vec<(usize, bool)>,
}

impl<'a> ElementFacts<'a> {
    /// Collects, for each operation, whether `element` was in the set before it and after it.
    fn new(history: &'a Scene<'a>, element: &'a Value) -> Self {
        let reads = presence_in_reads(history, element);
        let removes = possible_changes(history, &Function::Remove, element);
        let adds = possible_changes(history, &Function::Add, element);
        let mut facts = ElementFacts {
            scene: history,
            element,
            changes: [removes, adds],
            found: reads.clone(),
            left: Vec::new(),
        };
        facts.record_updates(&Function::Add);
        facts.record_updates(&Function::Remove);

        // Reads leave the element as they found it.
        facts.left.extend(reads);
        facts
    }

    /// Records whether the element was present before and after each add, or each remove.
    fn record_updates(&mut self, update: &Function) {
        let present_after = *update == Function::Add;
        for op in calls_on(self.scene, update, self.element) {
            if let Some(&Value::Bool(changed)) = self.scene.result(op) {
                let present_before = if changed {
                    !present_after
                } else {
                    present_after
                };
                self.found.push((op, present_before));
            }
            if self.scene.answer(op).is_some() {
                self.left.push((op, present_after));
            }
        }
    }

    fn explain(&self) -> Option<Explanation> {
        self.found.iter().find_map(|&(op, there)| {
            self.since_start(op, there)
                .or_else(|| self.since(op, there))
        })
    }

    /// Whether an update between `since` and `op` can have made the element present (`there`) or
    /// absent.
    fn changed(&self, since: Option<usize>, op: usize, there: bool) -> bool {
        self.first_change(since, op, there).is_some()
    }

    /// The first update that can have made the element present (`there`) or absent between `since`
    /// and `op`.
    fn first_change(&self, since: Option<usize>, op: usize, there: bool) -> Option<&'a Recorded> {
        let words = self.scene.words;
        let since = since.map(|op| words.recorded(op));
        let until = words.recorded(op);
        let is_between = |change: &&&Recorded| {
            let others =
                change.call != until.call && since.is_none_or(|since| since.call != change.call);
            others
                && !words.ends_before(until, change)
                && !since.is_some_and(|since| words.ends_before(change, since))
        };
        // The updates are in call order, so the first match is the earliest.
        let changes = self.changes[usize::from(there)].iter();
        changes.copied().find(|change| is_between(&change))
    }

    /// Whether an operation found the element present.
    fn found(&self, op: usize) -> Option<bool> {
        let &(_, there) = self.found.iter().find(|(other, _)| *other == op)?;
        Some(there)
    }

    /// An operation that the read must precede: it left the element in the opposite state, which
    /// nothing can have reversed by the read's return.
    fn must_precede(&self, read: usize) -> Option<usize> {
        let there = self.found(read)?;
        let others = self
            .left
            .iter()
            .filter(|(op, was)| *op != read && *was != there);
        let others = others
            .map(|(op, _)| *op)
            .filter(|&op| !self.changed(Some(op), read, there));
        others.min_by_key(|&op| self.scene.operations[op].returned)
    }

    /// The last earlier operation that left the element in the opposite state (`None` for the
    /// initial state), and the first update after it that explains the read.
    fn must_follow(&self, read: usize) -> Option<(Option<usize>, &'a Recorded)> {
        let there = self.found(read)?;
        let had_ended =
            |&&(op, was): &&(usize, bool)| was != there && self.scene.precedes(op, read);
        let since = self.left.iter().filter(had_ended);
        let since = since.max_by_key(|(op, _)| self.scene.operations[*op].called);
        let since = since.map(|(op, _)| *op);
        let otherwise = (self.scene.initial_copies(self.element) > 0) != there;
        let change = self.first_change(since, read, there)?;
        (since.is_some() || otherwise).then_some((since, change))
    }

    /// Explains an answer that contradicts the initial state, which no update can have changed.
    fn since_start(&self, op: usize, there: bool) -> Option<Explanation> {
        let at_start = self.scene.initial_copies(self.element) > 0;
        if at_start == there || self.changed(None, op, there) {
            return None;
        }
        let because = if there {
            "no process can have added it by then"
        } else {
            "the set started with it and no process can have removed it by then"
        };
        let headline = format!("{}, but {because}", self.about(op, there));
        Some(self.scene.explanation(headline, &[op]))
    }

    /// Explains an answer that contradicts an earlier operation, with no possible update between
    /// them.
    fn since(&self, op: usize, there: bool) -> Option<Explanation> {
        let scene = self.scene;
        let witness = |&&(other, was): &&(usize, bool)| {
            was != there && scene.precedes(other, op) && !self.changed(Some(other), op, there)
        };
        let &(earlier, _) = self
            .left
            .iter()
            .filter(witness)
            .max_by_key(|(other, _)| scene.operations[*other].returned)?;
        let headline = format!(
            "{}, but {} (returned at {}), and no process can have {} it since",
            self.about(op, there),
            scene.words.deed(earlier),
            scene.words.ended(earlier),
            update_verb(there)
        );
        Some(scene.explanation(headline, &[earlier, op]))
    }

    /// Describes the change that the element needs between two reads, if no operation can have made
    /// it.
    fn lacks_change(&self, first: usize, then: usize) -> Option<String> {
        let was = self.found(first)?;
        let there = self.found(then)?;
        let lacks = was != there && !self.changed(Some(first), then, there);
        lacks.then(|| format!("{} {}", update_verb(there), self.element))
    }

    /// Describes the operation and its observation of the element.
    fn about(&self, op: usize, there: bool) -> String {
        let deed = self.scene.describe_with_time(op);
        let listed = self.scene.operations[op].input.f == Function::Read;
        if listed {
            format!("{deed} {}", self.seen(there))
        } else {
            deed
        }
    }

    /// Says whether a read included the element.
    fn seen(&self, there: bool) -> String {
        let with = if there { "with" } else { "without" };
        format!("{with} {} in it", self.element)
    }
}

/// Lists the answered reads and `contains` calls, each with whether it found `element`.
fn presence_in_reads(history: &Scene<'_>, element: &Value) -> Vec<(usize, bool)> {
    let mut reads = Vec::new();
    for op in history.completed_calls(&Function::Read) {
        if let Some(elements) = shown(history, op) {
            reads.push((op, elements.contains(element)));
        }
    }
    for op in calls_on(history, &Function::Contains, element) {
        if let Some(&Value::Bool(is_present)) = history.result(op) {
            reads.push((op, is_present));
        }
    }
    reads
}

/// The calls of `function` on `element` that did not fail.
fn calls_on(history: &Scene<'_>, function: &Function, element: &Value) -> Vec<usize> {
    let mut calls = history.possible_calls(function);
    calls.retain(|&op| history.argument(op) == element);
    calls
}

/// The calls of `update` in the full recording that may have changed `element`.
fn possible_changes<'a>(
    history: &'a Scene<'a>,
    update: &Function,
    element: &Value,
) -> Vec<&'a Recorded> {
    let recorded = history.words.original().iter();
    recorded
        .filter(|op| may_change(op, update, element))
        .collect()
}

/// Whether an operation is a call of `f` on the element that neither failed nor returned `false`.
fn may_change(operation: &Recorded, f: &Function, element: &Value) -> bool {
    let reported = match &operation.outcome {
        Outcome::Completed(answer) => answer.result.as_ref(),
        Outcome::Unknown => None,
        Outcome::Failed => return false,
    };
    let about = operation.input.value.as_ref().map(canonical);
    operation.input.f == *f
        && about.as_ref() == Some(element)
        && reported != Some(&Value::Bool(false))
}

/// Describes an operation on one element of a set.
pub(super) fn predicate(words: &Words<'_>, op: usize) -> Option<String> {
    let operation = words.recorded(op);
    let f = &operation.input.f;
    let set = words.it(op);
    let element = short(operation.input.value.as_ref().unwrap_or(&Value::Null));
    let reported = match result(operation) {
        Some(Value::Bool(reported)) => Some(*reported),
        _ => None,
    };
    Some(match (f, reported) {
        (Function::Contains, Some(true)) => format!("found {element} in {set}"),
        (Function::Contains, Some(false)) => format!("did not find {element} in {set}"),
        (Function::Contains, None) => format!("asked for {element} in {set}"),
        (Function::Remove, Some(true)) => format!("removed {element} from {set} (it was present)"),
        (Function::Remove, Some(false)) => {
            format!("removed {element} from {set} (it was absent)")
        }
        (Function::Remove, None) => format!("removed {element} from {set}"),
        (Function::Add, Some(true)) => format!("added {element} to {set} (it was absent)"),
        (Function::Add, Some(false)) => format!("added {element} to {set} (it was present)"),
        (Function::Add, None) => format!("added {element} to {set}"),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use testimony_core::Model::Set;

    use crate::objects::tests::lines::{explained, explained_of, headline};

    #[test]
    fn an_element_is_lost() {
        let lost = "1 invoke add 5\n1 ok add 5\n2 invoke read\n2 ok read [4]\n3 invoke add 4";
        assert_eq!(
            headline(Set, lost),
            "p2 read [4] at 0.200 s with 4 in it, but no process can have added it by then"
        );
        assert_eq!(
            explained(Set, "[4]", lost).unwrap().headline,
            "p2 read [4] at 0.200 s without 5 in it, but p1 added 5 to the set (returned at 0.100 s), \
            and no process can have removed it since"
        );
        let asked =
            "1 invoke add 5\n1 ok add 5\n2 invoke contains 5\n2 ok contains 5 \"result\":false";
        assert_eq!(
            headline(Set, asked),
            "p2 did not find 5 in the set at 0.200 s, but p1 added 5 to the set (returned at 0.100 s), \
            and no process can have removed it since"
        );
    }

    #[test]
    fn an_element_comes_back() {
        let back = "1 invoke add 5\n1 ok add 5\n1 invoke remove 5\n1 ok remove 5\n2 invoke contains 5\n2 ok contains 5 \"result\":true";
        assert_eq!(
            headline(Set, back),
            "p2 found 5 in the set at 0.400 s, but p1 removed 5 from the set (returned at 0.300 s), \
            and no process can have added it since"
        );
        assert_eq!(
            headline(Set, "1 invoke read\n1 ok read [3,3]\n2 invoke add 3"),
            "p1 read [3,3] at 0.000 s, which has 3 twice"
        );
    }

    #[test]
    fn two_reads_of_which_neither_was_first() {
        let both = "1 invoke add 5\n2 invoke add 6\n3 invoke read\n4 invoke read\n3 ok read [5]\n4 ok read [6]";
        assert_eq!(
            headline(Set, both),
            "p3 read [5] at 0.200 s and p4 read [6] at 0.300 s, but neither can have been first: \
            no process can have removed 5 after the read of p3, or removed 6 after the read of p4"
        );
        let removed = both.replace("1 invoke", "5 invoke remove 5\n1 invoke");
        assert_eq!(headline(Set, &removed), "none");
    }

    #[test]
    fn a_read_for_which_there_is_no_time() {
        // The read lacks 5, so it preceded that add's return. It has 6, which was added only later.
        let late =
            "1 invoke add 5\n3 invoke read\n1 ok add 5\n2 invoke add 6\n3 ok read [6]\n2 ok add 6";
        assert_eq!(
            headline(Set, late),
            "p3 read [6] at 0.100 s without 5 in it, so before p1 added 5 to the set (returned at \
            0.200 s), but with 6 in it, and no process can have added it before 0.300 s"
        );
        let removed =
            format!("2 invoke add 6\n2 ok add 6\n1 invoke remove 6\n1 ok remove 6\n{late}");
        assert_eq!(
            headline(Set, &removed),
            "p3 read [6] at 0.500 s without 5 in it, so before p1 added 5 to the set (returned at \
            0.600 s), but with 6 in it, and after p1 removed 6 from the set, no process can have \
            added it before 0.700 s"
        );
        let in_time = late.replace("1 ok add 5\n2 invoke add 6", "2 invoke add 6\n1 ok add 5");
        assert_eq!(headline(Set, &in_time), "none");
    }

    #[test]
    fn what_is_said_is_true_of_what_is_not_shown() {
        let all = "1 invoke add 5\n1 ok add 5\n1 invoke remove 5\n1 ok remove 5\n2 invoke contains 5\n2 ok contains 5 \"result\":true";
        let shown = explained_of(Set, all, &[2, 4]).unwrap();
        assert_eq!(
            shown.headline,
            "p2 found 5 in the set at 0.400 s, but p1 removed 5 from the set (returned at 0.300 s), \
            and no process can have added it since"
        );
        assert_eq!(explained_of(Set, all, &[4]), None);
    }

    #[test]
    fn a_set_that_works() {
        let legal = "1 invoke add 5\n2 invoke contains 5\n2 ok contains 5 \"result\":true\n1 ok add 5 \"result\":true\n\
            1 invoke remove 5\n2 invoke read\n2 ok read [5]\n1 info remove 5\n3 invoke add 5\n3 ok add 5 \"result\":true\n\
            2 invoke read\n2 ok read [5]";
        assert_eq!(headline(Set, legal), "none");
    }
}
