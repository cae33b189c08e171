//! Why a history of a queue, a lock, a counter, a set or a log contradicts itself: known patterns.
//!
//! A pattern names few operations, and no order explains these whatever the others did. Where no
//! pattern fits, nothing is said here.

use testimony_history::{
    Answer, Call, Function, Model as Kind, Operation, Outcome, RecordedHistory, Value,
};

use super::words::Words;
use super::{CycleEdge, Explanation, Why};
use crate::spec::operations::precedes;

/// The most operations that are looked through for a pattern: some compare every two of them with
/// every third.
const MOST: usize = 200;

/// Explains an illegal history of one object, if a known pattern fits. `initial` is what the object
/// starts as; null is empty, and 0 of a counter.
pub(crate) fn explain(
    kind: Kind,
    initial: &Value,
    history: &RecordedHistory,
    words: &Words<'_>,
) -> Option<Explanation> {
    if history.operations().len() > MOST {
        return None;
    }
    let scene = Scene {
        operations: history.operations(),
        initial,
        words,
    };
    match kind {
        Kind::Queue => crate::objects::queue::explain::explain(&scene),
        Kind::Mutex => crate::objects::mutex::explain::explain(&scene),
        Kind::Counter => crate::objects::counter::explain::explain(&scene),
        Kind::Set => crate::objects::set::explain::explain(&scene),
        Kind::Log => crate::objects::log::explain::explain(&scene),
        Kind::Register | Kind::CasRegister | Kind::Kv => None,
    }
}

/// What is known, and how to speak of it. Operations are numbers.
pub(crate) struct Scene<'a> {
    pub(crate) operations: &'a [Operation<Call, Answer>],
    pub(crate) initial: &'a Value,
    pub(crate) words: &'a Words<'a>,
}

impl Scene<'_> {
    /// The operations of a function that happened or may have.
    pub(crate) fn possible(&self, f: &Function) -> Vec<usize> {
        (0..self.operations.len())
            .filter(|&op| self.operations[op].outcome != Outcome::Failed)
            .filter(|&op| self.operations[op].input.f == *f)
            .collect()
    }

    /// The operations of a function that happened.
    pub(crate) fn certain(&self, f: &Function) -> Vec<usize> {
        let mut certain = self.possible(f);
        certain.retain(|&op| self.answer(op).is_some());
        certain
    }

    /// The answer, if the operation certainly happened.
    pub(crate) fn answer(&self, op: usize) -> Option<&Answer> {
        match &self.operations[op].outcome {
            Outcome::Completed(answer) => Some(answer),
            Outcome::Failed | Outcome::Unknown => None,
        }
    }

    /// What the operation was told; null is nothing.
    pub(crate) fn result(&self, op: usize) -> Option<&Value> {
        let result = self.answer(op)?.result.as_ref();
        result.filter(|result| **result != Value::Null)
    }

    /// The argument, null if there is none.
    pub(crate) fn argument(&self, op: usize) -> &Value {
        self.operations[op]
            .input
            .value
            .as_ref()
            .unwrap_or(&Value::Null)
    }

    /// Whether one operation ended before another began.
    pub(crate) fn precedes(&self, first: usize, then: usize) -> bool {
        precedes(self.operations, first, then)
    }

    /// What the object starts with.
    pub(crate) fn start(&self) -> &[Value] {
        match self.initial {
            Value::List(elements) => elements,
            _ => &[],
        }
    }

    /// How often a value is there at the start.
    pub(crate) fn starts_with(&self, value: &Value) -> usize {
        count(self.start(), value)
    }

    /// The process, as people call it.
    pub(crate) fn who(&self, op: usize) -> String {
        format!("p{}", self.operations[op].process)
    }

    /// What an operation did, and when it began.
    pub(crate) fn deed_at(&self, op: usize) -> String {
        format!("{} at {}", self.words.deed(op), self.words.began(op))
    }

    /// The contradiction that these operations are.
    pub(crate) fn tell(&self, headline: String, involved: &[usize]) -> Explanation {
        let mut involved = involved.to_vec();
        involved.sort_unstable();
        involved.dedup();
        let sentence = |&op: &usize| format!("{}.", self.words.sentence(op));
        Explanation {
            headline,
            sentences: involved.iter().map(sentence).collect(),
            marked: involved.iter().map(|&op| self.index(op)).collect(),
            ..Explanation::default()
        }
    }

    /// One operation ended before another began, but must take effect after it.
    pub(crate) fn cycle(&self, first: usize, then: usize) -> Option<Vec<CycleEdge>> {
        let edge = |from, to, why| CycleEdge {
            from: self.index(from),
            to: self.index(to),
            why,
        };
        Some(vec![
            edge(first, then, Why::RealTime),
            edge(then, first, Why::WriteOrder),
        ])
    }

    fn index(&self, op: usize) -> u64 {
        self.operations[op].call.index
    }
}

/// How often a value is among values.
pub(crate) fn count(values: &[Value], value: &Value) -> usize {
    values.iter().filter(|other| *other == value).count()
}

/// So often, in words.
pub(crate) fn times(count: usize) -> String {
    match count {
        1 => "once".to_owned(),
        2 => "twice".to_owned(),
        more => format!("{more} times"),
    }
}

/// Two different things out of many, each pair in both orders.
pub(crate) fn pairs(of: &[usize]) -> impl Iterator<Item = (usize, usize)> {
    of.iter()
        .flat_map(move |&a| of.iter().map(move |&b| (a, b)))
        .filter(|(a, b)| a != b)
}

#[cfg(test)]
pub(crate) mod testing {
    //! Histories in a few words.

    use testimony_history::{History, Model as Kind, ReadOptions, RecordedHistory, Value, read};

    use crate::explain::Explanation;
    use crate::explain::words::Words;

    /// Explains a history whose events are the lines `process type f value [more fields]`, one
    /// tenth of a second apart.
    pub(crate) fn explained(kind: Kind, initial: &str, lines: &str) -> Option<Explanation> {
        let history = history(kind, lines);
        let initial = Value::parse(initial).unwrap();
        super::explain(kind, &initial, &history, &Words::new(kind, &history))
    }

    /// Explains a counterexample that shows only the operations with these calls, by line.
    pub(crate) fn explained_of(kind: Kind, lines: &str, calls: &[u64]) -> Option<Explanation> {
        let all = history(kind, lines);
        let shown = all.operations().iter();
        let shown = shown.filter(|op| calls.contains(&op.call.index)).cloned();
        let shown = History::from_operations(shown.collect());
        let words = Words::of_original(kind, &shown, &all);
        super::explain(kind, &Value::Null, &shown, &words)
    }

    pub(crate) fn history(kind: Kind, lines: &str) -> RecordedHistory {
        history_at(kind, 100_000_000, lines)
    }

    /// The history of such lines, so many nanoseconds apart.
    pub(crate) fn history_at(kind: Kind, apart: usize, lines: &str) -> RecordedHistory {
        let mut text = "{\"testimony\":1}\n".to_owned();
        let lines = lines.lines().map(str::trim).filter(|line| !line.is_empty());
        for (number, line) in lines.enumerate() {
            let mut parts = line.splitn(5, ' ');
            let mut part = || parts.next().unwrap_or("null");
            let (process, what, f, value, more) = (part(), part(), part(), part(), part());
            let more = if more == "null" {
                String::new()
            } else {
                format!(",{more}")
            };
            let time = number * apart;
            text += &format!(
                "{{\"process\":{process},\"type\":\"{what}\",\"f\":\"{f}\",\"value\":{value},\"time\":{time}{more}}}\n"
            );
        }
        let recording = read(text.as_bytes(), &ReadOptions::default()).unwrap();
        recording.history(kind).unwrap().0
    }

    /// The headline alone.
    pub(crate) fn headline(kind: Kind, lines: &str) -> String {
        explained(kind, "null", lines).map_or_else(|| "none".to_owned(), |found| found.headline)
    }
}
