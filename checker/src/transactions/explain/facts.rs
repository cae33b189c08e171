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
        for read in self.numbered_reads() {
            self.add_facts_of_read(read, &mut facts);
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

    /// Adds to `facts` the dependencies that one read shows, each with its sentence.
    fn add_facts_of_read(&self, read: NumberedRead, facts: &mut Vec<Fact>) {
        let history = self.versions.history;
        let key = read.step.key();
        let answer = history.elements(read.step);
        let writes = self.writes.iter().filter(|write| write.key() == key);

        for &write in writes.clone() {
            let position = position_in_answer(write, &answer);
            if position < answer.len() {
                facts.push(self.seen_write_fact(read, write));
            } else if self.is_binding(read.step) {
                facts.extend(self.missed_write_fact(read, write, &answer));
            }

            // Only a list also shows the order of its writes.
            if history.keys()[key].is_list {
                for &other in writes.clone() {
                    if position < position_in_answer(other, &answer) {
                        facts.push(self.append_order_fact(read, write, other));
                    }
                }
            }
        }
    }

    /// The fact that `read` came after `write`, which it shows.
    fn seen_write_fact(&self, read: NumberedRead, write: Step) -> Fact {
        let history = self.versions.history;
        let write_text = describe_write(history, write);
        let text = if read.step.is_left_out() {
            let read_text = describe_step(history, read.reader, read.step);
            format!("{read_text}, so it saw that {write_text}")
        } else {
            format!("{} saw that {write_text}", read.reader_name())
        };
        read.fact(self.writer(write), read.reader, Why::ReadsFrom, text)
    }

    /// The fact that `read` came before `write`, which its `answer` lacks. `None` unless the write
    /// is certainly newer than the answer.
    fn missed_write_fact(&self, read: NumberedRead, write: Step, answer: &[u32]) -> Option<Fact> {
        let history = self.versions.history;
        let key = read.step.key();
        let writer = self.writer(write);
        let writer_access = self.versions.access(writer, key);
        let replaced = writer_access.map_or(NONE, |access| access.read_version);

        let text = if history.keys()[key].is_list || answer.is_empty() {
            let write_text = describe_write(history, write);
            format!("{} did not see that {write_text}", read.reader_name())
        } else if replaced == read.step.version {
            self.describe_overwrite(read.reader, read.step, write)
        } else {
            return None;
        };
        Some(read.fact(read.reader, writer, Why::Missed, text))
    }

    /// The fact that one append came before another, as `read` shows.
    fn append_order_fact(&self, read: NumberedRead, earlier: Step, later: Step) -> Fact {
        let history = self.versions.history;
        let later_writer = self.writer(later);
        let text = format!(
            "{} before {} appended {}, as {}'s read of {} shows",
            describe_write(history, earlier),
            transaction_name(later_writer),
            value(&history.value(later.version)),
            read.reader_name(),
            value(&history.micro(read.step).value)
        );
        read.fact(self.writer(earlier), later_writer, Why::WriteOrder, text)
    }

    /// Every read that matters, with its index.
    fn numbered_reads(&self) -> impl Iterator<Item = NumberedRead> {
        let reads = self.reads.iter().enumerate();
        reads.map(|(index, &(reader, step))| NumberedRead {
            index,
            reader,
            step,
        })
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
        let why = self.reason_for_precedence(from, to)?;
        let earlier = transaction_name(from);
        let later = transaction_name(to);
        let mut text = match why {
            Why::Session => format!("One process ran {earlier} and then {later}"),
            _ => format!("{earlier} returned before {later} was called"),
        };

        // A level that holds per key orders only the transactions that share one.
        if self.level.precedence() == Precedence::PerKey {
            let shared_key = key(self.versions.history, self.shared_key(from, to)?);
            text = format!("{text}, and both use {shared_key}");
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

    /// Which of session order and real time puts `from` before `to` at this level, if either does.
    fn reason_for_precedence(&self, from: u32, to: u32) -> Option<Why> {
        let history = self.versions.history;
        let spans = history.spans();
        let is_earlier = spans[from as usize].returned < spans[to as usize].called;
        let is_same_session =
            history.client(from) == history.client(to) && history.fate(from).happened();
        match self.level.precedence() {
            Precedence::Session | Precedence::RealTime if is_same_session => Some(Why::Session),
            Precedence::RealTime | Precedence::PerKey if is_earlier => Some(Why::RealTime),
            Precedence::PerKey if is_same_session => Some(Why::Session),
            _ => None,
        }
    }

    /// The first key of the transaction `one` that `other` uses too.
    fn shared_key(&self, one: u32, other: u32) -> Option<usize> {
        let steps = self.versions.history.steps(one);
        let mut keys = steps.iter().map(|step| step.key());
        keys.find(|&key| self.versions.access(other, key).is_some())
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
        let mut facts = vec![self.write_order_fact(earlier, later)];

        // A transaction that read the earlier value must have run before it was overwritten.
        let overwriter = self.writer(later);
        for read in self.numbered_reads() {
            let saw_earlier = read.step.version == earlier.version;
            if saw_earlier && read.reader != overwriter && self.is_binding(read.step) {
                let text = self.describe_overwrite(read.reader, read.step, later);
                facts.push(read.fact(read.reader, overwriter, Why::Missed, text));
            }
        }
        facts
    }

    /// The fact that one write of a key came before another.
    fn write_order_fact(&self, earlier: Step, later: Step) -> Fact {
        let from = self.writer(earlier);
        let to = self.writer(later);
        let key = key(self.versions.history, later.key());
        let text = format!(
            "{} wrote {key} before {} did",
            transaction_name(from),
            transaction_name(to)
        );
        Fact {
            from,
            to,
            why: Why::WriteOrder,
            step: Some(later),
            read_index: 0,
            text,
        }
    }
}

/// A read, with its transaction and its index among all reads.
#[derive(Clone, Copy)]
struct NumberedRead {
    index: usize,
    reader: u32,
    step: Step,
}

impl NumberedRead {
    /// How a sentence names the reader: "T1", or "T1's query".
    fn reader_name(self) -> String {
        let name = transaction_name(self.reader);
        match self.step.verb() {
            Verb::Select => format!("{name}'s query"),
            _ => name,
        }
    }

    /// The fact that `from` came before `to`, with this read as its evidence.
    fn fact(self, from: u32, to: u32, why: Why, text: String) -> Fact {
        Fact {
            from,
            to,
            why,
            step: Some(self.step),
            read_index: self.index,
            text,
        }
    }
}

/// The index of `write` among the versions that a read shows. An absent write follows them all.
fn position_in_answer(write: Step, answer: &[u32]) -> usize {
    let position = answer.iter().position(|&version| version == write.version);
    position.unwrap_or(answer.len())
}
