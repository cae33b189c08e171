//! The events inside a cluster, in virtual time: the lines of `story.jsonl`.

mod recorded;

use serde::{Deserialize, Serialize};
use testimony_core::{Call, Ending};

use crate::units::nanos::Nanos;

pub use recorded::of_recording;

/// One thing that happened.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Moment {
    /// The time of the event.
    pub time: Nanos,
    /// The event.
    #[serde(flatten)]
    pub what: Happening,
}

/// An event of a story. Nodes and processes go by their names: `n1`, `p3`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "what", rename_all = "kebab-case")]
pub enum Happening {
    /// A message arrived or was lost at `time`.
    Message {
        /// The sender.
        from: String,
        /// The receiver.
        to: String,
        /// The kind of message: `append`, `request`.
        kind: String,
        /// When the message was sent.
        sent: Nanos,
        /// Whether the message arrived; else it was lost at `time`.
        arrived: bool,
    },
    /// A node started, with what its disk kept.
    Started {
        /// The node's name.
        node: String,
    },
    /// A node crashed.
    Crashed {
        /// The node's name.
        node: String,
        /// How many records that the node was saving were lost in the crash.
        #[serde(default)]
        lost: usize,
    },
    /// A node was paused.
    Paused {
        /// The node's name.
        node: String,
    },
    /// A paused node was resumed.
    Resumed {
        /// The node's name.
        node: String,
    },
    /// A node leads.
    Leads {
        /// The node's name.
        node: String,
        /// The term in which the node leads.
        term: u64,
    },
    /// A node leads no more.
    StepsDown {
        /// The node's name.
        node: String,
    },
    /// A node became a candidate.
    Campaigns {
        /// The node's name.
        node: String,
        /// The term of the election.
        term: u64,
    },
    /// Anything else that a node tells: a sentence without its subject.
    Says {
        /// The node's name.
        node: String,
        /// What the node did, as a sentence without its subject.
        says: String,
    },
    /// An injection took effect.
    Injected {
        /// The injection's number in the plan.
        injection: u64,
        /// The injected action, in words.
        action: String,
    },
    /// An injection was undone.
    Healed {
        /// The injection's number in the plan.
        injection: u64,
        /// The action that was undone.
        action: String,
    },
    /// A process called.
    Called {
        /// The process's name.
        process: String,
        /// The node that the process asked first.
        node: String,
        /// The call in words: `write x 1`.
        call: String,
    },
    /// A process learnt what became of its call.
    Ended {
        /// The process's name.
        process: String,
        /// The call in words.
        call: String,
        /// How the call ended, in words: `ok 3`, `fail: not-leader`, `info: timeout`.
        ending: String,
    },
    /// The run ended, and these nodes had not served again after the last heal.
    Unserved {
        /// The nodes' names.
        nodes: Vec<String>,
    },
    /// An invariant across the nodes was violated.
    Broken {
        /// The invariant that must hold.
        invariant: String,
        /// The observation that breaks it.
        seen: String,
    },
    /// A message arrived, and one of its nodes has restarted or changed its term since it was sent.
    Late {
        /// The sender.
        from: String,
        /// The receiver.
        to: String,
        /// When the message was sent.
        sent: Nanos,
        /// The node that has restarted or changed its term: the sender or the receiver.
        node: String,
        /// The term that the node has entered since the message was sent; absent if it has
        /// restarted.
        term: Option<u64>,
        /// The kind of message.
        kind: String,
        /// The beginning of the message.
        contents: String,
    },
}

impl Moment {
    /// Reads a line of `story.jsonl`, of which a run has hundreds of thousands: not generic, so
    /// that it is compiled here, for speed.
    ///
    /// # Errors
    /// If the line is no moment.
    pub fn from_line(line: &[u8]) -> serde_json::Result<Self> {
        serde_json::from_slice(line)
    }

    /// The lines of `story.jsonl`.
    pub fn to_lines(story: &[Moment]) -> Vec<u8> {
        let mut lines = Vec::new();
        for moment in story {
            serde_json::to_writer(&mut lines, moment).expect("a moment is words and numbers");
            lines.push(b'\n');
        }
        lines
    }
}

/// A call in a few words.
pub fn call_in_words(call: &Call) -> String {
    let parts = [
        Some(call.f.to_string()),
        call.key.as_ref().map(ToString::to_string),
    ];
    let value = call.value.as_ref().map(ToString::to_string);
    let parts = parts.into_iter().chain([value]).flatten();
    parts.collect::<Vec<_>>().join(" ")
}

/// The outcome of a call, in a few words.
pub fn ending_in_words(ending: &Ending) -> String {
    match ending {
        Ending::Ok(answer) => {
            let swapped = answer.swapped.map(|swapped| {
                if swapped {
                    "swapped".to_owned()
                } else {
                    "no match".to_owned()
                }
            });
            let value = answer.value.as_ref().or(answer.result.as_ref());
            let said = swapped.or(value.map(ToString::to_string));
            said.map_or_else(|| "ok".to_owned(), |said| format!("ok {said}"))
        }
        Ending::Fail(why) => format!("fail: {why}"),
        Ending::Info(why) => format!("info: {why}"),
    }
}
