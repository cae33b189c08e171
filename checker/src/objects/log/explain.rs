//! Contradictions of logs.
//!
//! Operations are taken as they were recorded, and what others appended is counted in the whole
//! history: a counterexample leaves out elements, and offsets count without them.

mod appends;

use testimony_core::{Function, Operation, Value};

use crate::explain::scene::{Scene, count, pairs, times};
use crate::explain::words::Words;
use crate::explain::words::values::{short, with_gaps};
use crate::spec::explanation::{Explanation, NAMED};
use crate::spec::operations::{answer, returned_value};
use crate::spec::values::items;
use appends::Appends;

pub(super) fn explain(scene: &Scene<'_>) -> Option<Explanation> {
    let recorded = |op: usize| Operation {
        after: scene.operations[op].after,
        ..scene.words.recorded(op).clone()
    };
    let recorded: Vec<_> = (0..scene.operations.len()).map(recorded).collect();
    let scene = &Scene {
        operations: &recorded,
        ..*scene
    };
    let log = LogScene::new(scene);
    log.never_appended()
        .or_else(|| log.same_offset())
        .or_else(|| log.missing())
        .or_else(|| log.disagree())
        .or_else(|| log.shrunk())
        .or_else(|| log.out_of_order())
        .or_else(|| log.out_of_place())
        .or_else(|| log.at_wrong_offset())
}

struct LogScene<'a> {
    scene: &'a Scene<'a>,
    appends: Vec<usize>,
    /// The completed reads and appends.
    completed: Vec<usize>,
    /// The element at each offset, and the operation that reports it.
    facts: Vec<OffsetFact<'a>>,
    /// The appends of all processes, including those that are not shown.
    all_appends: Appends<'a>,
}

struct OffsetFact<'a> {
    op: usize,
    offset: u64,
    element: &'a Value,
}

impl<'a> LogScene<'a> {
    fn new(scene: &'a Scene<'a>) -> Self {
        let reads = scene.completed_calls(&Function::Read);
        let appends = scene.completed_calls(&Function::Append);
        let completed: Vec<usize> = reads.into_iter().chain(appends).collect();
        let appends = scene.possible_calls(&Function::Append);
        let facts: Vec<OffsetFact<'_>> =
            completed.iter().flat_map(|&op| facts(scene, op)).collect();
        let asked = appends.iter().map(|&op| scene.argument(op));
        let elements = asked.chain(facts.iter().map(|fact| fact.element));
        let all_appends = Appends::new(scene.words.original(), elements);
        LogScene {
            scene,
            appends,
            completed,
            facts,
            all_appends,
        }
    }

    fn appends_of(&self, element: &Value) -> Vec<usize> {
        let same = |op: &usize| self.scene.argument(*op) == element;
        self.appends.iter().copied().filter(same).collect()
    }

    /// Explains an element that was seen more often than it can have been appended, if there is
    /// one.
    fn never_appended(&self) -> Option<Explanation> {
        self.facts
            .iter()
            .find_map(|fact| self.explain_surplus_copies(fact.op, fact.element))
    }

    /// Explains that the operation `observer` saw too many copies of `element`, if it did.
    fn explain_surplus_copies(&self, observer: usize, element: &Value) -> Option<Explanation> {
        let history = self.scene;
        let seen_copies = elements_read(history, observer).map_or(1, |all| count(all, element));
        let max_copies = self.max_copies_visible_to(observer, element);
        if seen_copies <= max_copies {
            return None;
        }

        let appends = self.appends_of(element);
        let objection = if max_copies > 0 {
            format!(
                "where {element} occurs {}, but the log can have had it at most {}",
                times(seen_copies),
                times(max_copies)
            )
        } else if let Some(&first_append) = appends.first() {
            let start_time = history.words.began(first_append);
            format!("but no process can have appended {element} before {start_time}")
        } else {
            format!("but no process can have appended {element} by then")
        };
        let headline = format!("{}, {objection}", history.describe_with_time(observer));

        let mut evidence = appends;
        evidence.push(observer);
        Some(history.explanation(headline, &evidence))
    }

    /// Counts the initial copies of `element`, and its appends that began before `observer` ended.
    fn max_copies_visible_to(&self, observer: usize, element: &Value) -> usize {
        let started_appends = self
            .all_appends
            .count_called_by_end(Some(element), &self.scene.operations[observer]);
        started_appends + self.scene.initial_copies(element)
    }

    fn same_offset(&self) -> Option<Explanation> {
        let scene = self.scene;
        let clash = |&(a, b): &(usize, usize)| {
            let offset = returned_offset(scene, a);
            offset.is_some() && offset == returned_offset(scene, b)
        };
        let (a, b) = pairs(&self.appends).find(clash)?;
        let headline = format!(
            "{} and {} both appended at offset {} of the log",
            scene.words.process(a),
            scene.words.process(b),
            returned_offset(scene, a)?
        );
        Some(scene.explanation(headline, &[a, b]))
    }

    /// Explains two operations that report different elements at one offset.
    fn disagree(&self) -> Option<Explanation> {
        let scene = self.scene;
        self.facts.iter().find_map(|a| {
            let differs = |b: &&OffsetFact<'_>| b.offset == a.offset && b.element != a.element;
            let b = self.facts.iter().find(differs)?;
            let headline = format!(
                "{}, but {}: offset {} cannot hold both {} and {}",
                scene.words.deed(a.op),
                scene.words.deed(b.op),
                a.offset,
                a.element,
                b.element
            );
            Some(scene.explanation(headline, &[a.op, b.op]))
        })
    }

    /// Explains a read that lacks an element whose append had returned before, if there is one.
    fn missing(&self) -> Option<Explanation> {
        for &read in &self.completed {
            let Some(elements) = elements_read(self.scene, read) else {
                continue;
            };
            for &append in &self.appends {
                if self.scene.precedes(append, read)
                    && let Some(objection) = self.describe_missing_element(append, read, elements)
                {
                    let headline = self.scene.describe_with_time(read) + objection.as_str();
                    return Some(self.scene.explanation(headline, &[append, read]));
                }
            }
        }
        None
    }

    /// Finishes the sentence about a `read` whose `elements` lack that of an earlier `append`.
    /// Returns `None` if the read has enough copies of it.
    fn describe_missing_element(
        &self,
        append: usize,
        read: usize,
        elements: &[Value],
    ) -> Option<String> {
        let element = self.scene.argument(append);
        let seen_copies = count(elements, element);
        let min_copies = self.min_copies_after_append(read, element);
        if seen_copies >= min_copies {
            return None;
        }

        Some(if seen_copies == 0 {
            let process = self.scene.words.process(append);
            let end_time = self.scene.words.ended(append);
            format!(" without {element}, which {process} had appended (returned at {end_time})")
        } else {
            format!(
                ", where {element} occurs {}, but the log already had it {}",
                times(seen_copies),
                times(min_copies)
            )
        })
    }

    /// How many copies of `element` a `read` must see, given that an append of it came first.
    fn min_copies_after_append(&self, read: usize, element: &Value) -> usize {
        let earlier_appends = self
            .all_appends
            .count_returned_before(Some(element), &self.scene.operations[read]);
        // Count that append even if only its client's order, not its time, puts it before the read.
        earlier_appends.max(1) + self.scene.initial_copies(element)
    }

    /// An operation that found the log shorter than an earlier one.
    fn shrunk(&self) -> Option<Explanation> {
        let scene = self.scene;
        pairs(&self.completed).find_map(|(first, then)| {
            let least = least_length_after(scene, first)?;
            let most = most_length_before(scene, then)?;
            if !scene.precedes(first, then) || least <= most {
                return None;
            }
            let read = elements_read(scene, then)
                .map(|read| format!(", {},", element_count(read.len() as u64)));
            let headline = format!(
                "{}{} but the log already had {} when {} (returned at {})",
                scene.describe_with_time(then),
                read.as_deref().unwrap_or(","),
                element_count(least),
                scene.words.deed(first),
                scene.words.ended(first)
            );
            let mut found = scene.explanation(headline, &[first, then]);
            found.cycle = scene.cycle(first, then);
            Some(found)
        })
    }

    /// An append at an offset that the log had not reached, or had passed.
    fn out_of_place(&self) -> Option<Explanation> {
        let scene = self.scene;
        self.appends.iter().find_map(|&append| {
            let offset = usize::try_from(returned_offset(scene, append)?).ok()?;
            let operation = &scene.operations[append];
            let start = scene.initial_elements().len();
            // The appends that have begun include this one.
            let most = start + self.all_appends.count_called_by_end(None, operation) - 1;
            let least = start + self.all_appends.count_returned_before(None, operation);
            let deed = scene.describe_with_time(append);
            let headline = if offset > most {
                let most = element_count(most as u64);
                format!("{deed}, but the log cannot have had more than {most} before it")
            } else if offset < least {
                format!(
                    "{deed}, but the log already had {} then",
                    element_count(least as u64)
                )
            } else {
                return None;
            };
            Some(scene.explanation(headline, &[append]))
        })
    }

    /// Explains an element that was read at another offset than its append returned.
    fn at_wrong_offset(&self) -> Option<Explanation> {
        let scene = self.scene;
        self.facts.iter().find_map(|fact| {
            let element = fact.element;
            let (append, offset) = self.all_appends.placed(element)?;
            if offset == fact.offset || scene.initial_copies(element) > 0 {
                return None;
            }
            let headline = format!(
                "{}, but p{} appended {element} at offset {offset}",
                scene.describe_with_time(fact.op),
                append.process
            );
            Some(scene.explanation(headline, &[fact.op]))
        })
    }

    /// Explains a read that contradicts the order of two appends, if there is one. For example, `a`
    /// was appended before `b`, but the read returned `[b, a]` or `[b]`.
    fn out_of_order(&self) -> Option<Explanation> {
        for (first, second) in pairs(&self.appends) {
            // Consider only unique elements, because a repeated one does not identify its append.
            if self.scene.precedes(first, second)
                && self.appends_unique_element(first)
                && self.appends_unique_element(second)
                && let Some(read) = self.find_reversed_read(first, second)
            {
                return Some(self.explain_reversed_read(read, first, second));
            }
        }
        None
    }

    /// Whether `append` is the only way in which its element can have entered the log.
    fn appends_unique_element(&self, append: usize) -> bool {
        let element = self.scene.argument(append);
        self.all_appends.is_appended_at_most_once(element)
            && self.scene.initial_copies(element) == 0
    }

    /// Finds a read that has the element of the `second` append without that of `first` before it.
    fn find_reversed_read(&self, first: usize, second: usize) -> Option<usize> {
        let early = self.scene.argument(first);
        let late = self.scene.argument(second);
        self.completed
            .iter()
            .copied()
            .find(|&op| match elements_read(self.scene, op) {
                Some(elements) => is_reversed(elements, early, late),
                None => false,
            })
    }

    /// Explains that `read` contradicts the order of the appends `first` and `second`.
    fn explain_reversed_read(&self, read: usize, first: usize, second: usize) -> Explanation {
        let history = self.scene;
        let early = history.argument(first);
        let late = history.argument(second);
        let headline = format!(
            "{}, where {early} does not come before {late}, \
             but {} had appended {early} (returned at {}), \
             before {} began to append {late} at {}",
            history.describe_with_time(read),
            history.words.process(first),
            history.words.ended(first),
            history.words.process(second),
            history.words.began(second)
        );
        let mut explanation = history.explanation(headline, &[first, second, read]);
        explanation.cycle = history.cycle(first, second);
        explanation
    }
}

/// Whether `list` has `late` without `early` before it.
fn is_reversed(list: &[Value], early: &Value, late: &Value) -> bool {
    let place = |of| list.iter().position(|element| element == of);
    place(late).is_some_and(|late| place(early).is_none_or(|early| early > late))
}

fn element_count(elements: u64) -> String {
    match elements {
        1 => "1 element".to_owned(),
        many => format!("{many} elements"),
    }
}

/// The elements that a read of the whole log showed.
fn elements_read<'a>(scene: &'a Scene<'_>, op: usize) -> Option<&'a [Value]> {
    let whole = scene.operations[op].input.f == Function::Read && asked_offset(scene, op).is_none();
    match scene.answer(op)?.value.as_ref()? {
        Value::List(elements) if whole => Some(elements),
        _ => None,
    }
}

/// The offset that a read asked for.
fn asked_offset(scene: &Scene<'_>, op: usize) -> Option<u64> {
    let read = scene.operations[op].input.f == Function::Read;
    if !read {
        return None;
    }
    scene.argument(op).to_u64()
}

/// The offset that an append returned.
fn returned_offset(scene: &Scene<'_>, op: usize) -> Option<u64> {
    let append = scene.operations[op].input.f == Function::Append;
    if !append {
        return None;
    }
    scene.result(op)?.to_u64()
}

/// The offsets and elements that an operation reports.
fn facts<'a>(scene: &'a Scene<'_>, op: usize) -> Vec<OffsetFact<'a>> {
    if let Some(elements) = elements_read(scene, op) {
        let facts = (0..).zip(elements);
        return facts
            .map(|(offset, element)| OffsetFact {
                op,
                offset,
                element,
            })
            .collect();
    }
    let fact = match (asked_offset(scene, op), returned_offset(scene, op)) {
        (Some(offset), _) => scene.result(op).map(|element| (offset, element)),
        (None, Some(offset)) => Some((offset, scene.argument(op))),
        (None, None) => None,
    };
    let fact = fact.map(|(offset, element)| OffsetFact {
        op,
        offset,
        element,
    });
    fact.into_iter().collect()
}

/// How long the log was at least, once an operation had taken effect.
fn least_length_after(scene: &Scene<'_>, op: usize) -> Option<u64> {
    let last = facts(scene, op).into_iter().map(|fact| fact.offset).max();
    last.map(|last| last + 1)
}

/// How long the log was at most, just before an operation took effect.
fn most_length_before(scene: &Scene<'_>, op: usize) -> Option<u64> {
    if let Some(elements) = elements_read(scene, op) {
        return u64::try_from(elements.len()).ok();
    }
    match asked_offset(scene, op) {
        Some(_) if scene.result(op).is_some() => None,
        Some(offset) => scene.answer(op).map(|_| offset),
        None => returned_offset(scene, op),
    }
}

/// Describes a read of one offset, or abbreviates a long read to the elements that matter.
pub(super) fn predicate(words: &Words<'_>, op: usize) -> Option<String> {
    let read = words.recorded(op);
    if read.input.f != Function::Read {
        return None;
    }
    let answer = answer(read)?;
    if let Some(element) = &answer.result {
        let offset = read.input.value.as_ref().unwrap_or(&Value::Null);
        return Some(format!(
            "read {} at offset {offset} of {}",
            short(element),
            words.it(op)
        ));
    }
    let whole = items(answer.value.as_ref()?);
    let kept = items(returned_value(words.relaxed(op))?);
    if whole.len() <= NAMED.max(kept.len()) {
        return None;
    }
    Some(format!("read {}", with_gaps(whole, kept)?))
}

#[cfg(test)]
mod tests {
    use testimony_core::Model::Log;

    use crate::objects::tests::lines::{explained, headline};

    const TWO: &str = "1 invoke append 5\n1 ok append 5\n2 invoke append 6\n2 ok append 6\n";

    #[test]
    fn an_element_is_lost() {
        let lost = format!("{TWO}3 invoke read\n3 ok read [6]");
        assert_eq!(
            headline(Log, &lost),
            "p3 read [6] at 0.400 s without 5, which p1 had appended (returned at 0.100 s)"
        );
        assert_eq!(
            headline(Log, "1 invoke read\n1 ok read [6]"),
            "p1 read [6] at 0.000 s, but no process can have appended 6 by then"
        );
        assert_eq!(explained(Log, "[6]", "1 invoke read\n1 ok read [6]"), None);
    }

    #[test]
    fn offsets_are_taken_once() {
        let same = "1 invoke append 5\n2 invoke append 6\n1 ok append 5 \"result\":0\n2 ok append 6 \"result\":0";
        assert_eq!(
            headline(Log, same),
            "p1 and p2 both appended at offset 0 of the log"
        );
        let smaller = "1 invoke append 5\n1 ok append 5 \"result\":1\n2 invoke append 6\n2 ok append 6 \"result\":0";
        let found = explained(Log, "null", smaller).unwrap();
        assert_eq!(
            found.headline,
            "p2 appended 6 to the log at offset 0 at 0.200 s, but the log already had 2 elements when \
            p1 appended 5 to the log at offset 1 (returned at 0.100 s)"
        );
        assert!(found.cycle.is_some());
    }

    #[test]
    fn reads_agree() {
        let fork = "1 invoke append 5\n2 invoke append 6\n3 invoke read\n3 ok read [5,6]\n4 invoke read\n4 ok read [6]";
        assert_eq!(
            headline(Log, fork),
            "p3 read [5,6], but p4 read [6]: offset 0 cannot hold both 5 and 6"
        );
        let shrunk = "1 invoke append 5\n3 invoke read\n3 ok read [5]\n4 invoke read 0\n4 ok read 0 \"result\":null";
        assert_eq!(
            headline(Log, shrunk),
            "p4 read null at offset 0 of the log at 0.300 s, but the log already had 1 element when \
            p3 read [5] (returned at 0.200 s)"
        );
        let is_reversed = format!("3 invoke read\n{TWO}3 ok read [6,5]");
        assert_eq!(
            headline(Log, &is_reversed),
            "p3 read [6,5] at 0.000 s, where 5 does not come before 6, but p1 had appended 5 (returned at 0.200 s), \
            before p2 began to append 6 at 0.300 s"
        );
    }

    #[test]
    fn an_element_stays_where_it_was_appended() {
        let told = "1 invoke append 5\n1 ok append 5 \"result\":0\n2 invoke append 6\n2 ok append 6 \"result\":1\n";
        let moved = format!("{told}3 invoke read 2\n3 ok read 2 \"result\":6");
        assert_eq!(
            headline(Log, &moved),
            "p3 read 6 at offset 2 of the log at 0.400 s, but p2 appended 6 at offset 1"
        );
        let twice = format!("4 invoke append 6\n{moved}");
        assert_eq!(headline(Log, &twice), "none");
    }

    #[test]
    fn a_log_that_works() {
        let legal = format!(
            "3 invoke read\n{TWO}3 ok read [5]\n4 invoke append 7\n3 invoke read\n3 ok read [5,6,7]\n\
            3 invoke read 3\n3 ok read 3 \"result\":null\n4 ok append 7 \"result\":2"
        );
        assert_eq!(headline(Log, &legal), "none");
    }
}
