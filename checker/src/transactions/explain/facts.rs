//! Lists every dependency of a shrunk history, each with the sentence that shows it.

use testimony_core::compact::transactions::{NONE, Step};
use testimony_core::{Level, Precedence, Rule, Value, Verb};

use super::words::{did, key, t, value, wrote};
use crate::spec::explanation::Why;
use crate::transactions::decide::spines::reads;
use crate::transactions::decide::versions::Versions;

/// That one transaction came before another.
#[derive(Clone)]
pub(super) struct Fact {
    pub(super) from: u32,
    pub(super) to: u32,
    pub(super) why: Why,
    /// The read or write that shows the dependency.
    pub(super) step: Option<Step>,
    /// The index, among all reads, of the read that shows the dependency; 0 if none does.
    pub(super) at: usize,
    pub(super) text: String,
}

/// The reads and writes of a shrunk history that matter at an isolation level.
pub(super) struct Facts<'a> {
    versions: &'a Versions<'a>,
    level: Level,
    writes: Vec<Step>,
    reads: Vec<(u32, Step)>,
}

impl<'a> Facts<'a> {
    pub(super) fn of(versions: &'a Versions<'a>, level: Level) -> Self {
        let history = versions.history;
        let members = history
            .numbers()
            .filter(|&transaction| versions.takes_part(transaction, level.rule()));
        let writes = members
            .flat_map(|transaction| history.steps(transaction))
            .filter(|step| !step.reads());
        let counts = |reader, read: Step| {
            read.is_left_out() || versions.access(reader, read.key()).is_some()
        };
        let reads = reads(history).filter(|&(reader, read)| counts(reader, read));
        Facts {
            versions,
            level,
            writes: writes.copied().collect(),
            reads: reads.collect(),
        }
    }

    fn writer(&self, write: Step) -> u32 {
        self.versions.history.writer(write.version)
    }

    /// The facts that hold in every order of the versions.
    pub(super) fn certain(&self) -> Vec<Fact> {
        let history = self.versions.history;
        let mut facts = Vec::new();
        for (at, &(reader, read)) in self.reads.iter().enumerate() {
            self.shown_by(reader, read, at, &mut facts);
        }
        let members = || {
            history
                .numbers()
                .filter(|&transaction| self.versions.takes_part(transaction, self.level.rule()))
        };
        for to in members() {
            facts.extend(
                members()
                    .take_while(|&from| from < to)
                    .filter_map(|from| self.precedes(from, to)),
            );
        }
        facts.retain(|fact| fact.from != fact.to);
        facts
    }

    /// Adds to `facts` the dependencies that one read of the transaction `reader` shows, each with
    /// its sentence. `at` is the read's index among all reads.
    fn shown_by(&self, reader: u32, read: Step, at: usize, facts: &mut Vec<Fact>) {
        let history = self.versions.history;
        let shown = history.elements(read);
        let is_list = history.keys()[read.key()].is_list;

        // A write that the read does not show has its place after all that it shows.
        let place_in_answer = |write: Step| {
            shown
                .iter()
                .take_while(|version| **version != write.version)
                .count()
        };
        let writes = self
            .writes
            .iter()
            .copied()
            .filter(|write| write.key() == read.key());

        // Where the level allows phantoms, a row that a query missed orders nothing.
        let mut note = |from, to, why, text| {
            if why != Why::Missed || self.is_binding(read) {
                facts.push(Fact {
                    from,
                    to,
                    why,
                    step: Some(read),
                    at,
                    text,
                });
            }
        };
        let query = if read.verb() == Verb::Select {
            "'s query"
        } else {
            ""
        };
        let reader_name = t(reader) + query;

        for write in writes.clone() {
            let writer = self.writer(write);
            let write_text = wrote(history, write);
            let replaced = self
                .versions
                .access(writer, read.key())
                .map_or(NONE, |access| access.found);

            // The read comes after a write that it shows. It comes before one that is certainly
            // newer than its answer.
            let is_shown = place_in_answer(write) < shown.len();
            if is_shown {
                let text = if read.is_left_out() {
                    format!(
                        "{}, so it saw that {write_text}",
                        did(history, reader, read)
                    )
                } else {
                    format!("{reader_name} saw that {write_text}")
                };
                note(writer, reader, Why::ReadsFrom, text);
            } else if is_list || shown.is_empty() {
                let text = format!("{reader_name} did not see that {write_text}");
                note(reader, writer, Why::Missed, text);
            } else if replaced == read.version {
                let text = self.overwritten(reader, read, write);
                note(reader, writer, Why::Missed, text);
            }

            // Only a list also shows the order of its writes.
            if !is_list {
                continue;
            }
            for later in writes
                .clone()
                .filter(|later| place_in_answer(write) < place_in_answer(*later))
            {
                let text = format!(
                    "{write_text} before {} appended {}, as {reader_name}'s read of {} shows",
                    t(self.writer(later)),
                    value(&history.value(later.version)),
                    value(&history.micro(read).value)
                );
                note(writer, self.writer(later), Why::WriteOrder, text);
            }
        }
    }

    fn overwritten(&self, reader: u32, read: Step, write: Step) -> String {
        let history = self.versions.history;
        let writer = t(self.writer(write));
        let new = value(&history.value(write.version));
        let found = did(history, reader, read);
        match history.value(write.version) {
            Value::Null => format!("{found}, which {writer} deleted afterwards"),
            _ => format!("{found}, which {writer} overwrote with {new}"),
        }
    }

    /// Whether a read comes before the writes that it missed. Repeatable read allows phantoms.
    fn is_binding(&self, read: Step) -> bool {
        !(read.is_left_out() && self.level.rule() == Rule::RepeatableRead)
    }

    /// The fact that the level orders two transactions by their session or by real time, or `None`
    /// if it does not. `from` must have been called before `to`.
    fn precedes(&self, from: u32, to: u32) -> Option<Fact> {
        let history = self.versions.history;
        let precedence = self.level.precedence();
        let spans = history.spans();
        let is_earlier = spans[from as usize].returned < spans[to as usize].called;
        let is_session =
            history.client(from) == history.client(to) && history.fate(from).happened();
        let why = match precedence {
            Precedence::Session | Precedence::RealTime if is_session => Why::Session,
            Precedence::RealTime | Precedence::PerKey if is_earlier => Why::RealTime,
            Precedence::PerKey if is_session => Why::Session,
            _ => return None,
        };
        let mut text = if why == Why::Session {
            format!("One process ran {} and then {}", t(from), t(to))
        } else {
            format!("{} returned before {} was called", t(from), t(to))
        };

        // A level that holds per key orders only the transactions that share one.
        if precedence == Precedence::PerKey {
            let shared = history
                .steps(from)
                .iter()
                .map(|step| step.key())
                .find(|&key| self.versions.access(to, key).is_some())?;
            text = format!("{text}, and both use {}", key(history, shared));
        }

        Some(Fact {
            from,
            to,
            why,
            step: None,
            at: 0,
            text,
        })
    }

    /// The pairs of writes to one key whose order no answer shows, in both orders.
    pub(super) fn open_pairs(&self) -> Vec<[Step; 2]> {
        let is_open = |write: &Step| {
            let access = self.versions.access(self.writer(*write), write.key());
            access.is_some_and(|access| access.made == write.version)
                && self.versions.history.previous(write.version) == NONE
        };
        let open = || self.writes.iter().copied().filter(is_open);
        let pairs = open().flat_map(|a| open().map(move |b| [a, b]));
        pairs
            .filter(|[a, b]| a.key() == b.key() && a.version != b.version)
            .collect()
    }

    /// The facts that follow if one write came before another; the first says just that.
    pub(super) fn assuming(&self, [earlier, later]: [Step; 2]) -> Vec<Fact> {
        let from = self.writer(earlier);
        let to = self.writer(later);
        let key = key(self.versions.history, later.key());
        let text = format!("{} wrote {key} before {} did", t(from), t(to));
        let mut facts = vec![Fact {
            from,
            to,
            why: Why::WriteOrder,
            step: Some(later),
            at: 0,
            text,
        }];
        for (at, &(from, read)) in self.reads.iter().enumerate() {
            if read.version == earlier.version && from != to && self.is_binding(read) {
                let text = self.overwritten(from, read, later);
                facts.push(Fact {
                    from,
                    to,
                    why: Why::Missed,
                    step: Some(read),
                    at,
                    text,
                });
            }
        }
        facts
    }
}
