//! What a system may promise of its objects instead of linearizability.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use crate::models::table::Model;

/// The guarantee that a history of objects is judged by; `docs/reference/promises.md` defines
/// each.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Promise {
    /// One order explains every answer and respects real time.
    Linearizable,
    /// One order over all keys explains every answer and keeps each process's order.
    Sequential,
    /// An operation sees every update that causally precedes it, over all keys.
    Causal,
    /// An operation sees its process's earlier updates.
    ReadYourWrites,
    /// An operation sees the updates that its process has seen.
    MonotonicReads,
    /// An update is seen only after its process's earlier updates.
    MonotonicWrites,
    /// An update is seen only after the updates that its process had seen.
    WritesFollowReads,
    /// Updates are linearizable, and reads lag by at most this long.
    Stale(Duration),
    /// A queue may repeat and reorder elements, but neither loses nor invents one.
    AtLeastOnce,
    /// A lock may expire this long after its acquire was invoked.
    Lease(Duration),
    /// [`AtLeastOnce`](Promise::AtLeastOnce) for a broker that keeps an element until its consumer
    /// acknowledges it: a dequeue of unknown outcome takes nothing.
    AtLeastOnceAcked,
}

const KINDS: [Promise; 11] = [
    Promise::Linearizable,
    Promise::Sequential,
    Promise::Causal,
    Promise::ReadYourWrites,
    Promise::MonotonicReads,
    Promise::MonotonicWrites,
    Promise::WritesFollowReads,
    Promise::Stale(Duration::from_secs(5)),
    Promise::AtLeastOnceAcked,
    Promise::AtLeastOnce,
    Promise::Lease(Duration::from_secs(10)),
];

impl Promise {
    /// One promise of each kind that fits a model, stronger ones first. Durations are examples.
    pub fn all_for(model: Model) -> Vec<Promise> {
        let fits = |promise: &Promise| match (promise, model) {
            (_, Model::Txn) => false,
            (Promise::Linearizable, _) => true,
            _ if promise.is_of_delivery() => matches!(model, Model::Queue | Model::PriorityQueue),
            (Promise::Lease(_), _) => model == Model::Mutex,
            (_, Model::Register | Model::CasRegister | Model::Kv) => true,
            _ => matches!(model, Model::Counter | Model::Set | Model::Log),
        };
        KINDS.into_iter().filter(fits).collect()
    }

    /// The promise, if it has a meaning for the model.
    ///
    /// # Errors
    /// Lists the promises that have one.
    pub fn fitting(self, model: Model) -> Result<Self, String> {
        let all = Promise::all_for(model);
        let advice = match model {
            _ if all.iter().any(|it| it.word() == self.word()) => return Ok(self),
            Model::Txn => "transactions have a level instead (--level)".to_owned(),
            _ => choices(&all),
        };
        Err(format!(
            "the promise `{self}` does not fit the model {model}: {advice}"
        ))
    }

    /// The promise, unless it is linearizability.
    pub fn if_weaker(self) -> Option<Self> {
        (self != Promise::Linearizable).then_some(self)
    }

    /// Whether it demands that a queue delivers every element, in any order.
    pub fn is_of_delivery(self) -> bool {
        matches!(self, Promise::AtLeastOnce | Promise::AtLeastOnceAcked)
    }

    fn word(self) -> &'static str {
        match self {
            Promise::Linearizable => "linearizable",
            Promise::Sequential => "sequential",
            Promise::Causal => "causal",
            Promise::ReadYourWrites => "read-your-writes",
            Promise::MonotonicReads => "monotonic-reads",
            Promise::MonotonicWrites => "monotonic-writes",
            Promise::WritesFollowReads => "writes-follow-reads",
            Promise::Stale(_) => "stale",
            Promise::AtLeastOnce => "at-least-once",
            Promise::AtLeastOnceAcked => "at-least-once-acked",
            Promise::Lease(_) => "lease",
        }
    }
}

fn choices(promises: &[Promise]) -> String {
    let names: Vec<String> = promises.iter().map(|it| format!("\"{it}\"")).collect();
    format!("use one of {}", names.join(", "))
}

impl fmt::Display for Promise {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.word())?;
        match self {
            Promise::Stale(span) | Promise::Lease(span) => {
                write!(f, " {}", humantime::format_duration(*span))
            }
            _ => Ok(()),
        }
    }
}

impl FromStr for Promise {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let trimmed = text.trim();
        let (word, rest) = trimmed.split_once([' ', '=']).unwrap_or((trimmed, ""));
        let span = || {
            let span = humantime::parse_duration(rest.trim()).ok();
            span.filter(|span| !span.is_zero()).ok_or_else(|| {
                format!("the promise {text:?} needs a duration above zero, as in \"{word} 5s\"")
            })
        };
        match word.to_ascii_lowercase().as_str() {
            "stale" => span().map(Promise::Stale),
            "lease" => span().map(Promise::Lease),
            _ => {
                let name = trimmed.to_ascii_lowercase().replace([' ', '_'], "-");
                let known = KINDS.into_iter().find(|it| it.word() == name);
                known.ok_or_else(|| format!("unknown promise {text:?}: {}", choices(&KINDS)))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_promise_reads_as_it_is_written() {
        let odd = Promise::Stale(Duration::from_nanos(61_001_002_003));
        for promise in KINDS.into_iter().chain([odd]) {
            assert_eq!(promise.to_string().parse(), Ok(promise));
        }
        assert_eq!(" Read your_writes".parse(), Ok(Promise::ReadYourWrites));
        for wrong in ["", "stale", "stale 5", "stale -1s", "lease 0s", "causal 5s"] {
            assert!(wrong.parse::<Promise>().is_err(), "{wrong}");
        }
    }
}
