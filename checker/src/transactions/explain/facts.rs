//! Lists every dependency of a shrunk history, each with the sentence that shows it.

use testimony_core::compact::transactions::{NONE, Step};
use testimony_core::{Level, Precedence, Rule, Value, Verb};

use super::words::{describe_step, describe_write, key, transaction_name, value};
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
    pub(super) read_index: usize,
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
            .filter(|&transaction| versions.counts_as_committed(transaction, level.rule()));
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
        for (read_index, &(reader, read)) in self.reads.iter().enumerate() {
            self.add_facts_of_read(reader, read, read_index, &mut facts);
        }
        let members = || {
            history.numbers().filter(|&transaction| {
                self.versions
                    .counts_as_committed(transaction, self.level.rule())
            })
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
    /// its sentence. `read_index` is the read's index among all reads.
    fn add_facts_of_read(&self, reader: u32, read: Step, read_index: usize, facts: &mut Vec<Fact>) {
        let history = self.versions.history;
        let answer = history.elements(read);
        let is_list = history.keys()[read.key()].is_list;

        // A write that the read does not show has its place after all that it shows.
        let index_in_answer = |write: Step| {
            answer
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
        let mut add_fact = |from, to, why, text| {
            if why != Why::Missed || self.is_binding(read) {
                facts.push(Fact {
                    from,
                    to,
                    why,
                    step: Some(read),
                    read_index,
                    text,
                });
            }
        };
        let query = if read.verb() == Verb::Select {
            "'s query"
        } else {
            ""
        };
        let reader_name = transaction_name(reader) + query;

        for write in writes.clone() {
            let writer = self.writer(write);
            let write_text = describe_write(history, write);
            let replaced = self
                .versions
                .access(writer, read.key())
                .map_or(NONE, |access| access.read_version);

            // The read comes after a write that it shows. It comes before one that is certainly
            // newer than its answer.
            let is_shown = index_in_answer(write) < answer.len();
            if is_shown {
                let text = if read.is_left_out() {
                    format!(
                        "{}, so it saw that {write_text}",
                        describe_step(history, reader, read)
                    )
                } else {
                    format!("{reader_name} saw that {write_text}")
                };
                add_fact(writer, reader, Why::ReadsFrom, text);
            } else if is_list || answer.is_empty() {
                let text = format!("{reader_name} did not see that {write_text}");
                add_fact(reader, writer, Why::Missed, text);
            } else if replaced == read.version {
                let text = self.describe_overwrite(reader, read, write);
                add_fact(reader, writer, Why::Missed, text);
            }

            // Only a list also shows the order of its writes.
            if !is_list {
                continue;
            }
            for later in writes
                .clone()
                .filter(|later| index_in_answer(write) < index_in_answer(*later))
            {
                let text = format!(
                    "{write_text} before {} appended {}, as {reader_name}'s read of {} shows",
                    transaction_name(self.writer(later)),
                    value(&history.value(later.version)),
                    value(&history.micro(read).value)
                );
                add_fact(writer, self.writer(later), Why::WriteOrder, text);
            }
        }
    }

    fn describe_overwrite(&self, reader: u32, read: Step, write: Step) -> String {
        let history = self.versions.history;
        let writer = transaction_name(self.writer(write));
        let new = value(&history.value(write.version));
        let read_text = describe_step(history, reader, read);
        match history.value(write.version) {
            Value::Null => format!("{read_text}, which {writer} deleted afterwards"),
            _ => format!("{read_text}, which {writer} overwrote with {new}"),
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
        let is_same_session =
            history.client(from) == history.client(to) && history.fate(from).happened();
        let why = match precedence {
            Precedence::Session | Precedence::RealTime if is_same_session => Why::Session,
            Precedence::RealTime | Precedence::PerKey if is_earlier => Why::RealTime,
            Precedence::PerKey if is_same_session => Why::Session,
            _ => return None,
        };
        let mut text = if why == Why::Session {
            format!(
                "One process ran {} and then {}",
                transaction_name(from),
                transaction_name(to)
            )
        } else {
            format!(
                "{} returned before {} was called",
                transaction_name(from),
                transaction_name(to)
            )
        };

        // A level that holds per key orders only the transactions that share one.
        if precedence == Precedence::PerKey {
            let shared_key = history
                .steps(from)
                .iter()
                .map(|step| step.key())
                .find(|&key| self.versions.access(to, key).is_some())?;
            text = format!("{text}, and both use {}", key(history, shared_key));
        }

        Some(Fact {
            from,
            to,
            why,
            step: None,
            read_index: 0,
            text,
        })
    }

    /// The pairs of writes to one key whose order no answer shows, in both orders.
    pub(super) fn open_pairs(&self) -> Vec<[Step; 2]> {
        let is_open = |write: &Step| {
            let access = self.versions.access(self.writer(*write), write.key());
            access.is_some_and(|access| access.written_version == write.version)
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
        let text = format!(
            "{} wrote {key} before {} did",
            transaction_name(from),
            transaction_name(to)
        );
        let mut facts = vec![Fact {
            from,
            to,
            why: Why::WriteOrder,
            step: Some(later),
            read_index: 0,
            text,
        }];
        for (read_index, &(from, read)) in self.reads.iter().enumerate() {
            if read.version == earlier.version && from != to && self.is_binding(read) {
                let text = self.describe_overwrite(from, read, later);
                facts.push(Fact {
                    from,
                    to,
                    why: Why::Missed,
                    step: Some(read),
                    read_index,
                    text,
                });
            }
        }
        facts
    }
}
