//! The parts of an operation, and the names that people give their fields.

use testimony_core::words::words;

/// A part of a record: of an event, or of a whole operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Part {
    /// The client that called.
    Process,
    /// Whether an event is a call or its completion.
    Type,
    /// The name of the operation.
    F,
    /// The key.
    Key,
    /// The argument.
    Value,
    /// The value that a compare-and-set expects.
    Old,
    /// The value that a compare-and-set writes.
    New,
    /// The answer.
    Output,
    /// Whether a comparison matched, or a lock was granted.
    Swapped,
    /// The value that a comparison found.
    Actual,
    /// When the operation was called.
    Start,
    /// When the operation returned.
    End,
    /// How long the operation took.
    Duration,
    /// When an event happened, or an operation began.
    Time,
    /// The outcome.
    Status,
    /// The error.
    Error,
    /// The node that was asked.
    Node,
    /// The transaction that the operation is a step of.
    Transaction,
    /// The number of the record.
    Index,
}

/// How many parts there are.
pub(crate) const PARTS: usize = Part::Index as usize + 1;

impl Part {
    /// The name that a reading uses.
    pub fn name(self) -> &'static str {
        match self {
            Part::Process => "client",
            Part::F => "operation",
            Part::Value => "argument",
            Part::Output => "answer",
            Part::Status => "outcome",
            other => {
                let (_, names) = NAMES[other as usize];
                names[0]
            }
        }
    }
}

/// The unit of a numeric time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unit {
    /// `ns`.
    Nanoseconds,
    /// `us`.
    Microseconds,
    /// `ms`.
    Milliseconds,
    /// `s`.
    Seconds,
}

impl Unit {
    pub(crate) const ALL: [Unit; 4] = [
        Unit::Nanoseconds,
        Unit::Microseconds,
        Unit::Milliseconds,
        Unit::Seconds,
    ];

    /// The unit that a word such as `ms` or `seconds` names.
    pub fn from_name(word: &str) -> Option<Self> {
        Some(match word {
            "ns" | "nanos" | "nanoseconds" | "nsec" => Unit::Nanoseconds,
            "us" | "µs" | "μs" | "micros" | "microseconds" | "usec" => Unit::Microseconds,
            "ms" | "millis" | "milliseconds" | "msec" => Unit::Milliseconds,
            "s" | "sec" | "secs" | "seconds" => Unit::Seconds,
            _ => return None,
        })
    }

    /// The unit's symbol, such as `ms`.
    pub fn symbol(self) -> &'static str {
        ["ns", "us", "ms", "s"][self as usize]
    }

    pub(crate) fn name(self) -> &'static str {
        ["nanoseconds", "microseconds", "milliseconds", "seconds"][self as usize]
    }

    pub(crate) fn nanoseconds(self) -> i128 {
        [1, 1_000, 1_000_000, 1_000_000_000][self as usize]
    }

    /// The unit in which a number is a recent Unix timestamp, if there is such a unit.
    pub(crate) fn of_date(number: i128) -> Option<Self> {
        // The range is only 2015 to 2040, so that an uptime is seldom taken for a date.
        let days = 1_420_070_400..2_208_988_800;
        let seconds = |unit: &Unit| number.saturating_mul(unit.nanoseconds()) / 1_000_000_000;
        Unit::ALL
            .into_iter()
            .find(|unit| days.contains(&seconds(unit)))
    }

    /// The unit at the end of a field's name, as in `start_ms`.
    pub(crate) fn of_field(name: &str) -> Option<Self> {
        match &words(name)[..] {
            [_, .., last] => Unit::from_name(last),
            _ => None,
        }
    }
}

/// The usual field names of each part, without separators, in order of preference.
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
    (
        Part::Transaction,
        &[
            "transaction",
            "transactionid",
            "txn",
            "txnid",
            "tx",
            "txid",
            "xid",
            "trx",
            "trxid",
        ],
    ),
    (Part::Index, &["index"]),
];

/// The meaning of a field name in a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Named {
    pub(crate) part: Part,
    /// The priority among fields with the same role: the lowest rank wins. Fields that the user
    /// named rank below [`Named::USUAL`].
    pub(crate) rank: usize,
    /// The unit that the name tells, as `start_ms` does.
    pub(crate) unit: Option<Unit>,
}

impl Named {
    /// The rank of the most usual name of a part.
    pub(crate) const USUAL: usize = 1 << 16;

    /// The conventional meaning of a name.
    pub(crate) fn of(name: &str) -> Option<Self> {
        let unit = Unit::of_field(name);
        let words = words(name);
        let joined = words[..words.len() - usize::from(unit.is_some())].concat();
        NAMES.iter().find_map(|(part, names)| {
            let rank = Named::USUAL + names.iter().position(|name| *name == joined)?;
            let part = *part;
            Some(Named { part, rank, unit })
        })
    }
}

/// Whether a name is one for the options of a call.
pub(crate) fn names_options(name: &str) -> bool {
    let words = words(name);
    let is_of_answer = words.first().is_some_and(|word| word.starts_with("res"));
    !is_of_answer
        && words.last().is_some_and(|word| {
            matches!(&**word, "opts" | "options" | "flags" | "headers" | "kwargs")
        })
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
