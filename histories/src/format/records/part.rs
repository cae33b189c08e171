//! What people call the parts of an operation.

use std::sync::Arc;

use rustc_hash::FxHashMap;

use super::clock::Unit;
use crate::conventions::Conventions;

/// A part of a record: of an event, or of a whole operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Part {
    /// The client that called.
    Process,
    /// Whether it is a call or what became of it; of a whole operation, what was called.
    Type,
    F,
    Key,
    Value,
    /// What a compare-and-set expects, and what it writes.
    Old,
    New,
    /// What was answered.
    Output,
    Swapped,
    Actual,
    Start,
    End,
    /// How long it took.
    Duration,
    /// When an event happened, or an operation began.
    Time,
    /// Whether it succeeded.
    Status,
    Error,
    Node,
    Index,
}

/// How many parts there are.
pub(super) const PARTS: usize = Part::Index as usize + 1;

/// The names of each part without their separators, those that say most first.
const NAMES: [(Part, &[&str]); PARTS] = [
    (
        Part::Process,
        &[
            "process",
            "client",
            "clientid",
            "processid",
            "thread",
            "threadid",
            "worker",
            "workerid",
            "session",
            "sessionid",
            "goroutine",
            "proc",
            "pid",
            "tid",
            "clientname",
        ],
    ),
    (Part::Type, &["type", "event", "eventtype", "phase", "kind"]),
    (
        Part::F,
        &[
            "f",
            "op",
            "operation",
            "function",
            "func",
            "method",
            "command",
            "cmd",
            "action",
            "optype",
            "operationtype",
            "opname",
        ],
    ),
    (
        Part::Key,
        &["key", "k", "register", "object", "resource", "keyname"],
    ),
    (
        Part::Value,
        &[
            "value",
            "input",
            "arg",
            "args",
            "argument",
            "arguments",
            "val",
            "v",
            "param",
            "params",
            "request",
            "req",
            "written",
            "valuewritten",
            "writevalue",
            "amount",
            "by",
            "delta",
            "step",
        ],
    ),
    (
        Part::Old,
        &[
            "old",
            "expected",
            "expect",
            "oldvalue",
            "expectedvalue",
            "from",
        ],
    ),
    (Part::New, &["new", "newvalue", "desired", "update", "to"]),
    (
        Part::Output,
        &[
            "output",
            "result",
            "response",
            "answer",
            "out",
            "res",
            "resp",
            "reply",
            "returnvalue",
            "returnedvalue",
            "retval",
            "ret",
            "readvalue",
            "valueread",
            "observed",
            "got",
            "outputvalue",
            "returned",
            "seen",
            "responsevalue",
        ],
    ),
    (
        Part::Swapped,
        &["swapped", "matched", "applied", "acquired", "granted"],
    ),
    (Part::Actual, &["actual"]),
    (
        Part::Start,
        &[
            "start",
            "call",
            "invoke",
            "begin",
            "starttime",
            "calltime",
            "invoketime",
            "begintime",
            "started",
            "startedat",
            "calledat",
            "invokedat",
            "startat",
            "invocation",
            "invocationtime",
            "starttimestamp",
            "startts",
            "callts",
            "tstart",
        ],
    ),
    (
        Part::End,
        &[
            "end",
            "return",
            "finish",
            "complete",
            "endtime",
            "returntime",
            "finishtime",
            "completetime",
            "completiontime",
            "ended",
            "endedat",
            "returnedat",
            "finishedat",
            "completedat",
            "endat",
            "stop",
            "stoptime",
            "endtimestamp",
            "endts",
            "returnts",
            "tend",
        ],
    ),
    (
        Part::Duration,
        &["duration", "latency", "elapsed", "took", "rtt"],
    ),
    (
        Part::Time,
        &["time", "timestamp", "ts", "at", "when", "datetime", "t"],
    ),
    (
        Part::Status,
        &[
            "ok",
            "success",
            "status",
            "outcome",
            "succeeded",
            "successful",
        ],
    ),
    (
        Part::Error,
        &["error", "err", "exception", "errormessage", "errormsg"],
    ),
    (
        Part::Node,
        &[
            "node", "server", "host", "replica", "endpoint", "address", "addr",
        ],
    ),
    (Part::Index, &["index"]),
];

/// What a name in a file stands for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Named {
    pub(super) part: Part,
    /// Of two names for one part the lower counts; 0 is what a person said.
    pub(super) rank: usize,
    /// The unit that the name tells, as `start_ms` does.
    pub(super) unit: Option<Unit>,
}

impl Named {
    /// Whether a list under that name holds all that a call was given, its key first.
    pub(super) fn lists_arguments(self) -> bool {
        const NAMES_OF_LISTS: [&str; 4] = ["args", "arguments", "params", "parameters"];
        let values = NAMES.iter().find(|(part, _)| *part == Part::Value);
        let name = values.and_then(|(_, names)| names.get(self.rank.checked_sub(1)?));
        self.part == Part::Value && name.is_some_and(|name| NAMES_OF_LISTS.contains(name))
    }

    /// What people mean by a name.
    pub(super) fn of(name: &str) -> Option<Self> {
        let words = words(name);
        let (unit, words) = match words.split_last() {
            Some((last, rest)) if !rest.is_empty() => match Unit::named(last) {
                Some(unit) => (Some(unit), rest),
                None => (None, &words[..]),
            },
            _ => (None, &words[..]),
        };
        let joined = words.concat();
        NAMES.iter().find_map(|(part, names)| {
            let rank = names.iter().position(|name| *name == joined)?;
            let (part, rank) = (*part, rank + 1);
            Some(Named { part, rank, unit })
        })
    }
}

/// The words of a name in small letters: `startTimeMs`, `start_time_ms` and `Start time (ms)` have
/// the same.
fn words(name: &str) -> Vec<String> {
    let mut words = vec![String::new()];
    let mut before = ' ';
    for letter in name.chars() {
        let begins = letter.is_uppercase() && before.is_lowercase();
        if begins || !letter.is_alphanumeric() {
            words.push(String::new());
        }
        if letter.is_alphanumeric()
            && let Some(word) = words.last_mut()
        {
            word.extend(letter.to_lowercase());
        }
        before = letter;
    }
    words.retain(|word| !word.is_empty());
    words
}

/// The names of a file, each looked up once.
pub(super) struct Names {
    known: FxHashMap<Arc<str>, Option<Named>>,
    /// What a person said, and whether the file has it.
    told: Vec<(Arc<str>, bool)>,
}

/// Beyond so many different names none are kept any more: they are keys of the user's data.
const KEPT_MAX: usize = 1 << 10;

impl Names {
    /// The names as a person told them; `Err` is one that stands for no part.
    pub(super) fn new(conventions: &Conventions) -> Result<Self, Arc<str>> {
        let mut names = Names {
            known: FxHashMap::default(),
            told: Vec::new(),
        };
        for (part, name) in &conventions.columns {
            let named = Named::of(part).ok_or_else(|| Arc::clone(part))?;
            let named = Named { rank: 0, ..named };
            names.known.insert(Arc::clone(name), Some(named));
            names.told.push((Arc::clone(name), false));
        }
        Ok(names)
    }

    /// What a name stands for.
    pub(super) fn of(&mut self, name: &str) -> Option<Named> {
        let named = match self.known.get(name) {
            Some(named) => *named,
            None => {
                let named = Named::of(name);
                if self.known.len() < KEPT_MAX {
                    self.known.insert(Arc::from(name), named);
                }
                named
            }
        };
        if named.is_some_and(|named| named.rank == 0) {
            let told = self.told.iter_mut().filter(|(told, _)| **told == *name);
            told.for_each(|(_, met)| *met = true);
        }
        named
    }

    /// A name that a person told, and that the file does not have.
    pub(super) fn missing(&self) -> Option<&Arc<str>> {
        let missing = self.told.iter().find(|(_, met)| !met);
        missing.map(|(name, _)| name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_means_the_same_however_it_is_spelt() {
        for name in [
            "start_time_ms",
            "startTimeMs",
            "Start time (ms)",
            "START-TIME MS",
        ] {
            let named = Named::of(name).unwrap();
            assert_eq!(named.part, Part::Start, "{name}");
            assert_eq!(named.unit, Some(Unit::Milliseconds), "{name}");
        }
        assert_eq!(Named::of("ClientId").unwrap().part, Part::Process);
        assert_eq!(Named::of("clientID").unwrap().part, Part::Process);
        assert_eq!(Named::of("remarks"), None);
        assert_eq!(Named::of("ms"), None);
        assert_eq!(Named::of(""), None);
    }

    #[test]
    fn no_name_stands_for_two_parts() {
        let mut all: Vec<&str> = NAMES
            .iter()
            .flat_map(|(_, names)| names.iter().copied())
            .collect();
        let count = all.len();
        all.sort_unstable();
        all.dedup();
        assert_eq!(all.len(), count);
        for (index, (part, _)) in NAMES.iter().enumerate() {
            assert_eq!(*part as usize, index);
        }
    }
}
