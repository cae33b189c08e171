//! Accounts for each record of a foreign file, and lists the parts that were not understood.

pub(crate) mod ambiguous_name;
pub(crate) mod ledger;
pub(crate) mod order;
mod paths;
mod series;
mod slips;
pub(crate) mod unread;
pub(crate) mod words;

use std::sync::Arc;

use testimony_core::{Place, Warning};

use crate::reading::definition::{Entry, Reading};
use crate::reading::fields::Part;

/// The fields that mark a final read, as Jepsen's `:final? true` does. The checks of convergence
/// read them, so they leave no doubt.
pub const FINAL_MARKS: [&str; 2] = ["final", "final?"];

/// How a foreign file was read.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Account {
    /// The reading that was applied: what the user said, and what was inferred beyond doubt.
    pub reading: Reading,
    /// How many records the file has: operations, or events.
    pub records: u64,
    /// The records that did not complete, unless their format states why: one
    /// [`Warning::Records`] for each reason.
    pub groups: Vec<Warning>,
    /// The fields that hold values and were not read.
    pub unread: Vec<Arc<str>>,
    /// The fields that are read on some operations, but whose values on updates are not.
    pub partly_read: Vec<Arc<str>>,
    /// The other ways to read the file that are plausible.
    pub doubts: Vec<Doubt>,
    /// One operation of each function.
    pub examples: Vec<Example>,
    /// The entries of the user's reading that cannot be applied to the file.
    pub idle: Vec<Entry>,
    /// The lines on which another run may begin, as where the times of its clients begin anew.
    pub restarts: Vec<u32>,
    /// An unread field that may say on which of several machines a client took its times.
    pub client_hosts: Option<Arc<str>>,
    /// The nanoseconds that were taken off every time.
    pub zero: u64,
    /// Whether the file leaves open what its objects started as.
    pub lacks_initial: bool,
}

impl Account {
    /// Adds the account to its file's warnings. One warning for each reason replaces the one that
    /// counts all incomplete records. Unread fields and unused entries get warnings too.
    pub fn complete(&self, warnings: &mut Vec<Warning>) {
        let lacks_clients = self
            .doubts
            .iter()
            .any(|doubt| doubt.concern == Concern::Sessions);
        warnings.retain(|warning| match warning {
            Warning::NoSuccess { .. } => false,
            Warning::LinesSkipped { line, .. } => !self.has_group_from(*line),
            Warning::FreshProcess { .. } => !lacks_clients,
            _ => true,
        });
        if lacks_clients {
            warnings.push(Warning::NoClients);
        }

        let unread = self
            .unread_warning()
            .filter(|warning| !warnings.contains(warning));
        warnings.extend(self.groups.iter().cloned().chain(unread));
        warnings.extend(
            self.idle
                .iter()
                .map(|entry| Warning::IdleEntry(entry.to_string().into())),
        );
    }

    fn has_group_from(&self, first: u32) -> bool {
        self.groups
            .iter()
            .any(|group| matches!(group, Warning::Records { line, .. } if *line == first))
    }

    /// The warning that names the first unread fields, if there are any.
    pub(crate) fn unread_warning(&self) -> Option<Warning> {
        let partly = self
            .partly_read
            .iter()
            .map(|name| format!("{name} of updates").into());
        let names: Vec<_> = self.unread.iter().cloned().chain(partly).take(8).collect();
        (!names.is_empty()).then_some(Warning::NamesUnread { names })
    }
}

/// One operation of a file as it was understood.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Example {
    /// Where the operation's records begin: one, or a call and its completion.
    pub places: Vec<Place>,
    /// How the records were interpreted, in words.
    pub understood: String,
}

/// The reading that the field names of a refused file suggest.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DraftReading {
    /// The fields whose role, such as key or value, was recognised.
    pub reading: Reading,
    /// The parts that every history needs, and that no field has.
    pub lacking: Vec<Part>,
    /// The fields whose role was not recognised.
    pub unread: Vec<Arc<str>>,
    /// Whether the file is EDN without calls, so that the draft fits only its records as JSON.
    pub needs_json: bool,
}

/// An ambiguity: a field or a word of a file that has another plausible meaning.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Doubt {
    /// The verdicts that the other meaning may change.
    pub concern: Concern,
    /// The first line on which the ambiguity appears.
    pub line: u32,
    /// The open question, as a sentence without its full stop.
    pub question: String,
    /// The entry of a reading that selects the other meaning.
    pub otherwise: Entry,
    /// The entry of a reading that confirms the meaning that was used.
    pub as_read: Option<Entry>,
    /// The more specific doubts that this doubt combines. They are tried only if it changes the
    /// verdict.
    pub narrower: Vec<Doubt>,
    /// Further reading entries that would resolve the ambiguity, but are too unlikely to be tried.
    /// For [`Concern::Sessions`], they name the fields that may hold the client. Beside an entry
    /// for previous values, they are additions to it.
    pub further: Vec<Entry>,
}

/// The verdicts that a [`Doubt`] may change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Concern {
    /// The other reading may turn a pass into a violation.
    Pass,
    /// No pass can be trusted, whatever the other reading shows, because answers or orders were
    /// lost.
    Untested,
    /// No verdict can be trusted, because the file may record no answers.
    Unanswered,
    /// The other reading may make a violation disappear.
    Violation,
    /// The other reading may change any verdict on a promise with a duration, such as bounded
    /// staleness.
    Durations,
    /// The other reading may change any verdict that depends on each client's order of calls.
    Sessions,
}

impl Doubt {
    pub(crate) fn new(concern: Concern, line: u32, question: String, otherwise: Entry) -> Self {
        Doubt {
            concern,
            line,
            question,
            otherwise,
            as_read: None,
            narrower: Vec::new(),
            further: Vec::new(),
        }
    }

    /// Sets the entry with which the user can confirm the meaning that was used.
    pub(crate) fn confirmed_by(self, entry: Entry) -> Self {
        let as_read = Some(entry);
        Doubt { as_read, ..self }
    }
}
