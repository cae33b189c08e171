//! Finds the answer that lagged behind, from the progress that the system reported with its
//! answers.
//!
//! Values and times say that some answer is wrong, and often not which. A system that reports its
//! progress ([`Reach`]) settles it: a later answer with less progress is behind. That chooses among
//! true sentences and adds one. It finds no violation, and excuses none.

use std::collections::{BTreeMap, HashMap};

use testimony_checker::{Counterexample, Explanation, Why};
use testimony_core::{Answer, Call, Event, Function, Operation, Reach};

/// An answer, and the progress that the system reported with it.
struct AnswerWithReach<'a> {
    operation: &'a Operation<Call, Answer>,
    /// The recorded function, which a counterexample may have weakened: a cas to a write.
    f: &'a Function,
    node: &'a str,
    /// Whether the node may have forwarded the call to another replica.
    relayed: bool,
    reach: Reach,
}

/// Two answers that contradict each other. `then` was called after `first` had returned.
struct Pair<'a> {
    first: &'a AnswerWithReach<'a>,
    then: &'a AnswerWithReach<'a>,
}

/// A sentence about two answers that contradict each other.
struct Diagnosis {
    /// The call index of the answer that was behind. If the histories diverged, neither was.
    accused: Option<u64>,
    sentence: String,
}

/// Lets an explanation blame the answer that was behind, if the recording shows it. `events` are at
/// least those of the counterexample.
pub fn sharpen(found: &mut Counterexample, events: &[Event]) {
    let Some(Diagnosis { accused, sentence }) = diagnose(found, events) else {
        return;
    };
    let explanation = &mut found.explanation;
    let mut accusations = explanation.accusations.iter();
    if let Some(accusation) = accusations.find(|accusation| Some(accusation.operation) == accused) {
        explanation.headline.clone_from(&accusation.headline);
    }
    explanation.sentences.push(sentence);
}

/// Describes the answer that was furthest behind, or else two answers from diverged histories.
fn diagnose(found: &Counterexample, events: &[Event]) -> Option<Diagnosis> {
    let answers = answers(found, events);
    let pairs = pairs(&found.explanation, &answers);
    let behind = pairs.iter().filter(|pair| pair.lag().is_some());
    if let Some(pair) = behind.max_by_key(|pair| pair.lag()) {
        return Some(Diagnosis {
            accused: Some(pair.then.operation.call.index),
            sentence: pair.in_words("was behind"),
        });
    }
    let diverged = pairs.iter().find(|pair| pair.has_diverged())?;
    Some(Diagnosis {
        accused: None,
        sentence: diverged.in_words("had another history"),
    })
}

/// The answers of a counterexample whose reach is known, by the index of the call.
fn answers<'a>(
    found: &'a Counterexample,
    events: &'a [Event],
) -> BTreeMap<u64, AnswerWithReach<'a>> {
    let events: HashMap<u64, &Event> = events.iter().map(|event| (event.index, event)).collect();
    let operations = found.operations.operations().iter();
    let answers = operations.filter_map(|operation| {
        let event = events.get(&operation.end?.index)?;
        let answer = AnswerWithReach {
            operation,
            f: &event.f,
            node: event.node.as_deref()?,
            relayed: Reach::is_relayed(event),
            reach: Reach::of(event)?,
        };
        Some((operation.call.index, answer))
    });
    answers.collect()
}

/// The pairs of answers that an explanation names. Other pairs prove little: a node that missed an
/// update may still be right about an object that the update did not change.
fn pairs<'a>(
    explanation: &Explanation,
    answers: &'a BTreeMap<u64, AnswerWithReach<'a>>,
) -> Vec<Pair<'a>> {
    let accusations = explanation.accusations.iter();
    let accusations = accusations.map(|accusation| (accusation.than, accusation.operation));
    let edges = explanation.cycle.iter().flatten();
    let edges = edges.filter(|edge| edge.why == Why::RealTime);
    let edges = edges.map(|edge| (edge.from, edge.to));
    let marked = match explanation.marked[..] {
        [one] => answers.keys().map(|&other| (other, one)).collect(),
        [one, other] => vec![(one, other), (other, one)],
        _ => Vec::new(),
    };
    let pair = |(first, then)| {
        let first = answers.get(&first)?;
        let then = answers.get(&then)?;
        let ended = first.operation.returned?;
        (ended < then.operation.called).then_some(Pair { first, then })
    };
    let all = accusations.chain(edges).chain(marked);
    all.filter_map(pair).collect()
}

impl Pair<'_> {
    /// How far the second answer was behind the first; `None` if it was not.
    fn lag(&self) -> Option<u64> {
        self.then.reach.behind(&self.first.reach)
    }

    /// Whether the two are from different histories of the system, which do not compare.
    fn has_diverged(&self) -> bool {
        self.first.reach.within != self.then.reach.within
    }

    fn in_words(&self, what: &str) -> String {
        let Pair { first, then } = self;
        format!(
            "{} {what}: it answered {} at {}, when {} had answered {} at {}.",
            then.replica(),
            then.call_name(),
            then.reach,
            first.replica(),
            first.call_name(),
            first.reach,
        )
    }
}

impl AnswerWithReach<'_> {
    /// The node that answered.
    fn replica(&self) -> String {
        if self.relayed {
            format!("a replica asked through {}", self.node)
        } else {
            self.node.to_owned()
        }
    }

    /// The call as a noun: `p3's read`.
    fn call_name(&self) -> String {
        format!("p{}'s {}", self.operation.process, self.f)
    }
}
