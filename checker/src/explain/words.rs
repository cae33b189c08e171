//! Operations and times in words.

mod times;
pub(crate) mod values;

use rustc_hash::{FxHashMap, FxHashSet};
use testimony_core::{
    Answer, Call, Function, Naming, Operation, Origin, Outcome, Position, RecordedHistory, Value,
};

use super::wording::Wording;
use crate::spec::explanation::NAMED;
use crate::spec::operations::{Recorded, answer, returned_value};
use times::{decimals, seconds};
pub(crate) use values::{plain, short};

/// How to speak of the operations of one small history: as they were recorded, also where a
/// counterexample has relaxed them.
pub(crate) struct Words<'a> {
    wording: Wording,
    operations: Vec<&'a Operation<Call, Answer>>,
    /// The operations as the counterexample has them.
    relaxed: &'a [Operation<Call, Answer>],
    /// The whole history from which the counterexample was shrunk.
    original: &'a [Operation<Call, Answer>],
    /// The index of the operation that replaces the dropped prefix of the history.
    anchor: Option<u64>,
    /// Decimals of a second; `None` where times cannot be trusted and events are named instead.
    decimals: Option<usize>,
    /// How events are named where their times cannot be used.
    naming: Naming,
}

impl<'a> Words<'a> {
    /// Words for the operations of a history as they are in it.
    #[cfg(test)]
    pub(crate) fn new(wording: Wording, history: &'a RecordedHistory) -> Self {
        Words::of_original(wording, history, history)
    }

    /// Prepares to describe the counterexample `shrunk`. Shrinking may have altered its operations,
    /// so each is described as it was recorded in `original`.
    pub(crate) fn of_original(
        wording: Wording,
        shrunk: &'a RecordedHistory,
        original: &'a RecordedHistory,
    ) -> Self {
        let operations = find_originals(shrunk.operations(), original.operations());

        // Choose one format for the times and names of all events, so that they can be compared.
        let decimals = decimals(&operations);
        let events = operations
            .iter()
            .flat_map(|op| op.end.into_iter().chain([op.call]));
        let naming = Naming::of(events);

        Words {
            wording,
            operations,
            relaxed: shrunk.operations(),
            original: original.operations(),
            anchor: None,
            decimals,
            naming,
        }
    }

    /// Sets the anchor: the index of the operation that stands for all before it.
    pub(crate) fn anchored_at(self, anchor: Option<u64>) -> Self {
        Words { anchor, ..self }
    }

    /// Words in the same style for a single operation of the original history.
    pub(crate) fn of_one(&self, operation: &'a Operation<Call, Answer>) -> Self {
        Words {
            operations: vec![operation],
            relaxed: std::slice::from_ref(operation),
            anchor: None,
            ..*self
        }
    }

    /// The operation as it was recorded.
    pub(crate) fn recorded(&self, op: usize) -> &'a Operation<Call, Answer> {
        self.operations[op]
    }

    /// The operation as the counterexample has it.
    pub(crate) fn relaxed(&self, op: usize) -> &'a Recorded {
        &self.relaxed[op]
    }

    /// Whether an operation is the one that stands for all before it.
    pub(crate) fn is_anchor(&self, op: usize) -> bool {
        self.anchor == Some(self.relaxed[op].call.index)
    }

    /// The whole history as it was recorded.
    pub(crate) fn original(&self) -> &'a [Operation<Call, Answer>] {
        self.original
    }

    /// The operation that stands for all before it, as it was recorded.
    pub(crate) fn anchor(&self) -> Option<&'a Operation<Call, Answer>> {
        let anchor = self.anchor?;
        self.original.iter().find(|op| op.call.index == anchor)
    }

    /// Whether one recorded operation ended before another was called. What one process did at one
    /// time keeps its order, by the links between its operations.
    pub(crate) fn ends_before(
        &self,
        first: &Operation<Call, Answer>,
        then: &Operation<Call, Answer>,
    ) -> bool {
        let link = then
            .after
            .map(|link| self.original[link as usize].call.index);
        let is_linked = first.process == then.process && Some(first.call.index) <= link;
        let ended = first.returned;
        ended.is_some_and(|ended| ended < then.called || is_linked)
    }

    /// The recorded operations that did not fail, except those that returned before the
    /// counterexample's starting operation (the anchor) was called.
    pub(crate) fn since_anchor(&self) -> impl Iterator<Item = &'a Operation<Call, Answer>> {
        let anchor = self.anchor();
        let counts = move |op: &&Operation<Call, Answer>| {
            let is_over = anchor.is_some_and(|anchor| self.ends_before(op, anchor));
            op.outcome != Outcome::Failed && !is_over
        };
        self.original.iter().filter(counts)
    }

    /// When the last operation that is shown had ended.
    pub(crate) fn ends_by(&self) -> Option<Position> {
        self.operations.iter().filter_map(|op| op.returned).max()
    }

    /// Whether an operation of the whole history is shown.
    pub(crate) fn shows(&self, operation: &Operation<Call, Answer>) -> bool {
        let mut shown = self.operations.iter();
        shown.any(|op| op.call.index == operation.call.index)
    }

    /// The recorded operations that the counterexample omits between its start and its last return.
    pub(crate) fn left_out(&self) -> impl Iterator<Item = &'a Operation<Call, Answer>> {
        let start = self.anchor.unwrap_or_default();
        let shown: FxHashSet<u64> = self.operations.iter().map(|op| op.call.index).collect();
        let end = self.ends_by();
        let original = self.original.iter();
        original.filter(move |op| {
            let ended = op.returned.is_some_and(|returned| Some(returned) < end);
            ended && op.call.index >= start && !shown.contains(&op.call.index)
        })
    }

    /// Whether the object had elements that are left out.
    pub(crate) fn omits_elements(&self) -> bool {
        let puts = |op: &Operation<Call, Answer>| (self.wording.inserts)(&op.input.f);
        self.left_out().any(puts) || self.elides_answers()
    }

    /// Whether answers are shown without some of their elements.
    fn elides_answers(&self) -> bool {
        let lists = |op: usize| {
            let value = |operation: &'a Operation<Call, Answer>| match &operation.outcome {
                Outcome::Completed(answer) => answer.value.as_ref(),
                Outcome::Failed | Outcome::Unknown => None,
            };
            Some((value(self.operations[op])?, value(&self.relaxed[op])?))
        };
        let mut lists = (0..self.operations.len()).filter_map(lists);
        lists.any(|(whole, kept)| matches!(whole, Value::List(_)) && whole != kept)
    }

    /// The object: "register", or the key of a map.
    pub(crate) fn object(&self) -> String {
        let key = self.operations.first().and_then(|op| op.input.key.as_ref());
        let noun = self.wording.noun;
        key.map_or_else(|| noun.to_owned(), |key| format!("{noun} {}", plain(key)))
    }

    /// The process, its operation and its times: "p3 read x=1 (1.900 s to 1.950 s)".
    pub(crate) fn sentence(&self, op: usize) -> String {
        let operation = self.operations[op];
        let from = self.time(&operation.call);
        match (&operation.outcome, operation.returned, &operation.end) {
            (Outcome::Completed(_), Some(_), Some(end)) => {
                let last = if (self.wording.merged)(self, op).is_some() {
                    "the last "
                } else {
                    ""
                };
                format!("{} ({last}{from} to {})", self.deed(op), self.time(end))
            }
            _ => format!("{} (from {from}, outcome unknown)", self.deed(op)),
        }
    }

    /// The process and its operation: "p3 read x=1".
    pub(crate) fn deed(&self, op: usize) -> String {
        let process = self.operations[op].process;
        (self.wording.merged)(self, op).unwrap_or_else(|| {
            let did = (self.wording.predicate)(self, op).unwrap_or_else(|| self.predicate(op));
            format!("p{process} {did}")
        })
    }

    /// The sentence for an operation as a step of a legal order. A compare-and-set that the
    /// counterexample takes as a write is told as such, since its comparison need not fit there.
    pub(crate) fn step(&self, op: usize) -> String {
        let recorded = self.operations[op];
        let relaxed = &self.relaxed[op];
        let is_write = recorded.input.f == Function::Cas && relaxed.input.f == Function::Write;
        match relaxed.input.value.as_ref() {
            Some(value) if is_write => {
                let doing = self.doing(op);
                let value = self.value(op, value);
                format!("{doing}, taken as a write of {value}")
            }
            _ => self.sentence(op),
        }
    }

    /// An operation as it was recorded, and as the counterexample has it.
    pub(crate) fn versions(&self, op: usize) -> [&Operation<Call, Answer>; 2] {
        [self.operations[op], &self.relaxed[op]]
    }

    /// The process: "p3".
    pub(crate) fn process(&self, op: usize) -> String {
        format!("p{}", self.operations[op].process)
    }

    /// "written" or "seen": what an operation did to the value that was there after it.
    pub(crate) fn written_or_seen(&self, op: usize) -> &'static str {
        let operation = &self.operations[op];
        let told = match &operation.outcome {
            Outcome::Completed(answer) => Some(answer),
            Outcome::Failed | Outcome::Unknown => None,
        };
        let updates = match operation.input.f {
            Function::Read | Function::Contains => false,
            Function::Cas => told.is_none_or(|answer| answer.swapped == Some(true)),
            Function::Remove => told.is_none_or(|answer| answer.result != Some(Value::Bool(false))),
            _ => true,
        };
        if updates { "written" } else { "seen" }
    }

    /// Describes an operation as a noun: "p3's write of x=1".
    pub(crate) fn doing(&self, op: usize) -> String {
        let operation = self.operations[op];
        let argument = operation.input.value.as_ref().unwrap_or(&Value::Null);
        let object = self.it(op);

        let noun = match &operation.input.f {
            Function::Read if let Some(value) = returned_value(operation) => {
                format!("read of {}", self.value(op, value))
            }
            Function::Write => format!("write of {}", self.value(op, argument)),
            Function::Cas => swap_as_noun(&object, argument),
            Function::Append => format!("append of {} to {object}", short(argument)),
            Function::Add => format!("addition of {} to {object}", short(argument)),
            function => format!("{function} of {object}"),
        };
        format!("{}'s {noun}", self.process(op))
    }

    /// When an operation was called.
    pub(crate) fn began(&self, op: usize) -> String {
        self.time(&self.operations[op].call)
    }

    /// An operation with the time of its call: "p3 read x=1 at 1.900 s".
    pub(crate) fn deed_at(&self, op: usize) -> String {
        format!("{} at {}", self.deed(op), self.began(op))
    }

    /// The time of an operation's return: "(returned at 1.950 s)".
    pub(crate) fn returned(&self, op: usize) -> String {
        format!("(returned at {})", self.ended(op))
    }

    /// "by then", or "since" where the sentence begins after an anchor.
    pub(crate) fn by_then(&self) -> &'static str {
        self.anchor().map_or("by then", |_| "since")
    }

    /// When an operation returned.
    pub(crate) fn ended(&self, op: usize) -> String {
        self.operations[op]
            .end
            .as_ref()
            .map_or_else(|| "never".to_owned(), |end| self.time(end))
    }

    /// Formats an event's time in seconds, or names the event if times cannot be trusted.
    pub(crate) fn time(&self, origin: &Origin) -> String {
        match (self.decimals, origin.time) {
            (Some(decimals), Some(time)) => seconds(time, decimals),
            _ => self.naming.name(origin),
        }
    }

    /// A time in seconds, also if the order of events is told by lines.
    pub(crate) fn moment(&self, origin: &Origin) -> String {
        let Some(time) = origin.time else {
            return self.time(origin);
        };
        let exact = if time % 1_000_000 == 0 { 3 } else { 9 };
        seconds(time, self.decimals.unwrap_or(exact))
    }

    /// A value in words: "x=1" if the operation has a key, and else "1".
    pub(crate) fn value(&self, op: usize, value: &Value) -> String {
        match &self.operations[op].input.key {
            Some(key) => format!("{}={}", plain(key), short(value)),
            None => short(value),
        }
    }

    /// Describes what an operation did, as the predicate of a sentence: "read x=1".
    fn predicate(&self, op: usize) -> String {
        let operation = self.operations[op];
        let argument = operation.input.value.as_ref().unwrap_or(&Value::Null);
        let answer = answer(operation);
        let result = answer.and_then(|answer| answer.result.as_ref());
        let object = self.it(op);

        match &operation.input.f {
            Function::Read => self.read(op, answer),
            Function::Write => format!("wrote {}", self.value(op, argument)),
            Function::Cas => self.cas(op, argument, answer),
            Function::Contains => describe_contains(&object, result),
            Function::Remove => describe_remove(&object, result),
            Function::Append => describe_append(&object, &short(argument), result),
            Function::Add => with_result(format!("added {} to {object}", short(argument)), result),
            Function::Increment => with_result(format!("added 1 to {object}"), result),
            Function::Decrement => with_result(format!("added -1 to {object}"), result),
            Function::Enqueue => format!("enqueued {} to {object}", short(argument)),
            Function::Dequeue => describe_dequeue(&object, returned_value(operation)),
            Function::Acquire if answer.is_none() => format!("tried to acquire {object}"),
            Function::Acquire => describe_acquire(&object, result),
            Function::Release if answer.is_none() => format!("tried to release {object}"),
            Function::Release => format!("released {object}"),
            Function::Renew if answer.is_none() => format!("tried to renew {object}"),
            _ => self.other_predicate(op, answer),
        }
    }

    /// The predicate for an operation on a lease, a stream, a source of ids or an echo service.
    fn other_predicate(&self, op: usize, answer: Option<&Answer>) -> String {
        let call = &self.operations[op].input;
        let object = self.it(op);
        let argument = call.value.as_ref().map_or_else(String::new, short);
        let told = answer.and_then(|answer| answer.result.as_ref().or(answer.value.as_ref()));
        match (&call.f, told.map(short)) {
            (Function::Renew, _) if told == Some(&Value::Bool(false)) => {
                format!("was refused a renewal of {object}")
            }
            (Function::Renew, _) => format!("renewed {object}"),
            (Function::Generate, Some(id)) => format!("was given the id {id}"),
            (Function::Echo, Some(echo)) => format!("said {argument} and was answered {echo}"),
            (Function::Send, Some(offset)) => {
                format!("sent {argument} to {object} at offset {offset}")
            }
            (Function::Send, None) => format!("sent {argument} to {object}"),
            (Function::Poll, Some(messages)) if call.value.is_some() => {
                format!("polled {messages} from offset {argument} on")
            }
            (Function::Poll, Some(messages)) => format!("polled {messages}"),
            (Function::CommitOffset, _) => format!("committed offset {argument} of {object}"),
            (Function::CommittedOffset, Some(offset)) => {
                format!("found {object} committed up to offset {offset}")
            }
            (word, _) => word.to_string(),
        }
    }

    /// The object of an operation: "the queue", "x".
    pub(crate) fn it(&self, op: usize) -> String {
        match &self.operations[op].input.key {
            Some(key) if self.wording.named_by_key => plain(key),
            _ => format!("the {}", self.object()),
        }
    }

    fn read(&self, op: usize, answer: Option<&Answer>) -> String {
        match answer {
            None => format!("read {}", self.it(op)),
            Some(Answer { value, .. }) => {
                let value = value.as_ref().unwrap_or(&Value::Null);
                format!(
                    "read {}",
                    self.elided(op, value)
                        .unwrap_or_else(|| self.value(op, value))
                )
            }
        }
    }

    /// Formats the list that a read returned, with dots for the elements that the counterexample
    /// omits. `None` if the list is short or nothing is omitted.
    fn elided(&self, op: usize, whole: &Value) -> Option<String> {
        let (Value::List(whole), Some(kept)) = (whole, self.kept(op)) else {
            return None;
        };
        if whole.len() <= NAMED {
            return None;
        }
        // `kept` may include initial elements of a set that this read did not return.
        let there: FxHashSet<&Value> = whole.iter().collect();
        let kept = kept.iter().filter(|element| there.contains(element));
        let kept: Vec<Value> = kept.cloned().collect();
        if kept.len() == whole.len() {
            return None;
        }
        if kept.is_empty() {
            return Some(format!("a list of {} elements", whole.len()));
        }
        let is_end = whole.ends_with(&kept);
        let mut shown: Vec<String> = kept.iter().map(ToString::to_string).collect();
        shown.insert(if is_end { 0 } else { shown.len() }, "...".to_owned());
        Some(format!("[{}]", shown.join(", ")))
    }

    /// The elements of a read's answer that the counterexample keeps. A read that became the anchor
    /// appears there as an add or a remove of the one element that matters.
    fn kept(&self, op: usize) -> Option<&'a [Value]> {
        let relaxed = &self.relaxed[op];
        match relaxed.input.f {
            Function::Add => return relaxed.input.value.as_ref().map(std::slice::from_ref),
            Function::Remove => return Some(&[]),
            _ => {}
        }
        match &relaxed.outcome {
            Outcome::Completed(Answer {
                value: Some(Value::List(kept)),
                ..
            }) => Some(kept),
            _ => None,
        }
    }

    fn cas(&self, op: usize, argument: &Value, answer: Option<&Answer>) -> String {
        let pair = match argument {
            Value::List(pair) if pair.len() == 2 => {
                format!("{} to {}", short(&pair[0]), short(&pair[1]))
            }
            other => short(other),
        };
        let object = self.it(op);
        match answer {
            Some(Answer {
                swapped: Some(true),
                ..
            }) => format!("swapped {object} from {pair}"),
            Some(Answer {
                actual: Some(actual),
                ..
            }) => {
                let actual = short(actual);
                format!("tried to swap {object} from {pair} and found {actual}")
            }
            Some(_) => format!("tried to swap {object} from {pair} and found another value"),
            None => format!("tried to swap {object} from {pair}"),
        }
    }
}

/// Describes a test for membership: "found x present".
fn describe_contains(object: &str, result: Option<&Value>) -> String {
    match result {
        Some(Value::Bool(true)) => format!("found {object} present"),
        Some(_) => format!("found {object} absent"),
        None => format!("asked whether {object} is present"),
    }
}

/// Describes a removal: "removed x, which was present".
fn describe_remove(object: &str, result: Option<&Value>) -> String {
    match result {
        Some(Value::Bool(true)) => format!("removed {object}, which was present"),
        Some(Value::Bool(false)) => format!("removed {object}, which was absent"),
        _ => format!("removed {object}"),
    }
}

/// Describes an append: "appended 7 to the log at offset 2".
fn describe_append(object: &str, element: &str, result: Option<&Value>) -> String {
    match result {
        None | Some(Value::Null) => format!("appended {element} to {object}"),
        Some(offset) => format!("appended {element} to {object} at offset {offset}"),
    }
}

/// Describes a dequeue: "dequeued 7 from the queue".
fn describe_dequeue(object: &str, returned: Option<&Value>) -> String {
    match returned {
        Some(Value::Null) => format!("found {object} empty"),
        Some(value) => format!("dequeued {} from {object}", short(value)),
        None => format!("dequeued from {object}"),
    }
}

/// Describes an answered request for a lock: "acquired the lock with token 3".
fn describe_acquire(object: &str, result: Option<&Value>) -> String {
    match result {
        Some(Value::Bool(false)) => format!("found {object} locked"),
        Some(token @ Value::Int(_)) => format!("acquired {object} with token {token}"),
        _ => format!("acquired {object}"),
    }
}

/// Describes a compare-and-set as a noun: "swap of x from 1 to 2".
fn swap_as_noun(object: &str, argument: &Value) -> String {
    if let Value::List(values) = argument
        && let [old, new] = &values[..]
    {
        format!("swap of {object} from {} to {}", short(old), short(new))
    } else {
        format!("swap of {object}")
    }
}

/// Looks up each `shrunk` operation in `original`, by the index of its call. One that is not found
/// stands for itself.
fn find_originals<'a>(shrunk: &'a [Recorded], original: &'a [Recorded]) -> Vec<&'a Recorded> {
    let wanted: FxHashSet<u64> = shrunk.iter().map(|op| op.call.index).collect();
    let by_call: FxHashMap<u64, &Recorded> = original
        .iter()
        .filter(|op| wanted.contains(&op.call.index))
        .map(|op| (op.call.index, op))
        .collect();
    shrunk
        .iter()
        .map(|op| by_call.get(&op.call.index).copied().unwrap_or(op))
        .collect()
}

fn with_result(deed: String, told: Option<&Value>) -> String {
    match told {
        Some(result) if *result != Value::Null => format!("{deed}, which made it {result}"),
        _ => deed,
    }
}
