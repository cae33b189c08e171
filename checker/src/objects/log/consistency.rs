//! Turns the operations of a log into the entries and observations by which staleness is measured.

use rustc_hash::FxHashMap;
use testimony_core::{Operation, Outcome, Value};

use super::model::{Log, LogInput, LogOutput};
use crate::consistency::examination::Counted;
use crate::consistency::findings::Findings;
use crate::consistency::growing::{Act, Growing, Observation, Shown};
use crate::consistency::time::{Moment, Span};
use crate::spec::decode::{Decode, Decoded};
use crate::spec::keyed::KeyedInput;
use crate::spec::partition::narrow;

type KeyedLogOp = Operation<KeyedInput<LogInput>, LogOutput>;

/// The operations that can have appended an element.
#[derive(Clone, Copy)]
enum Appender {
    One(u32),
    /// The element has several appends, or is in the initial log.
    Several,
}

/// Lookup tables over the appends to one log.
struct LogIndex<'a> {
    initial: &'a [Value],
    appenders: FxHashMap<&'a Value, Appender>,
    /// When appends were called, in order.
    calls: Vec<Moment>,
    /// For each entry, the last read that contained it. This detects duplicates within a read.
    last_read_by: Vec<u32>,
}

impl Growing {
    /// Collects the appends and observations of one log. `numbers` are its operations in call
    /// order.
    pub(super) fn from_log(
        log: &Log,
        history: &Decoded<Log>,
        numbers: &[u32],
        spans: &[Span],
    ) -> Self {
        let mut growing = Growing {
            operations: Vec::with_capacity(numbers.len()),
            entries: Vec::new(),
            initial_log_length: Some(log.initial().len() as u64),
            toggled: None,
        };

        // Index all appends first, since a read can show one that was called after it.
        let mut elements = LogIndex::new(log.initial());
        for &source in numbers {
            let operation = &history.operations()[source as usize];
            let act = Act::new(source, spans[source as usize]);
            growing.operations.push(act);
            if let LogInput::Append(element) = &operation.input.input {
                growing.append(element, &mut elements);
            }
        }

        elements.last_read_by = vec![0; growing.entries.len()];
        for number in 0..growing.operations.len() {
            let act = &growing.operations[number];
            let operation = &history.operations()[act.source as usize];
            if let Some(end) = act.end {
                let read_id = narrow(number + 1);
                let observation = elements.observation(
                    operation,
                    end,
                    read_id,
                    growing.initial_log_length.unwrap_or(0),
                );
                growing.operations[number].observation = observation;
            }
        }

        growing.apply_observations();
        growing
    }

    /// Records that the last operation appends `element`. An element with several appends is not
    /// tracked.
    fn append<'a>(&mut self, element: &'a Value, elements: &mut LogIndex<'a>) {
        let number = narrow(self.operations.len() - 1);
        let act = &mut self.operations[number as usize];
        act.puts = true;
        elements.calls.push(act.start);
        match elements.appenders.get_mut(element) {
            None => {
                let entry = self.new_entry(number);
                elements.appenders.insert(element, Appender::One(entry));
            }
            Some(appender @ Appender::One(_)) => {
                if let Appender::One(entry) = std::mem::replace(appender, Appender::Several) {
                    self.forget(entry);
                }
            }
            Some(Appender::Several) => {}
        }
    }
}

impl<'a> LogIndex<'a> {
    fn new(initial: &'a [Value]) -> Self {
        LogIndex {
            initial,
            appenders: initial
                .iter()
                .map(|element| (element, Appender::Several))
                .collect(),
            calls: Vec::new(),
            last_read_by: Vec::new(),
        }
    }

    /// Classifies what an operation's answer shows of the log. `end` is the time of its return, and
    /// `initial_length` is the log's initial length.
    fn observation(
        &mut self,
        operation: &KeyedLogOp,
        end: Moment,
        read_id: u32,
        initial_length: u64,
    ) -> Observation {
        let Outcome::Completed(output) = &operation.outcome else {
            return Observation::Nothing;
        };

        // The log cannot be longer than its initial elements and the appends called so far.
        let max_length = initial_length + self.calls.partition_point(|&call| call <= end) as u64;
        match (&operation.input.input, output) {
            (LogInput::Read, LogOutput::Elements(all)) if all.len() as u64 <= max_length => {
                self.whole_read(all, read_id)
            }
            (LogInput::Read, LogOutput::Elements(_)) => Observation::Wrong,
            // `max_length` counts this append too, so the offset must be below it.
            (LogInput::Append(_), LogOutput::Offset(offset)) if *offset < max_length => {
                Observation::Shown(Shown {
                    max_length: *offset,
                    ..Shown::default()
                })
            }
            (LogInput::Append(_), LogOutput::Offset(_)) => Observation::Wrong,
            (LogInput::ReadAt(offset), LogOutput::Element(element)) => {
                self.read_at(*offset, element, max_length)
            }
            _ => Observation::Nothing,
        }
    }

    fn read_at(&self, offset: u64, element: &Value, called: u64) -> Observation {
        let start = usize::try_from(offset)
            .ok()
            .and_then(|at| self.initial.get(at));
        let mut shown = Shown::nothing();
        match (start, element) {
            (Some(start), _) if start == element => return Observation::Shown(shown),
            (Some(_), _) => return Observation::Wrong,
            // If null was appended, this answer does not show whether the offset is in use.
            (None, Value::Null) if self.appenders.contains_key(element) => {
                return Observation::Hidden;
            }
            (None, Value::Null) => shown.max_length = offset,
            (None, _) => match self.appenders.get(element) {
                None => return Observation::Wrong,
                Some(_) if offset >= called => return Observation::Wrong,
                Some(Appender::One(entry)) => shown.one = Some((*entry, true)),
                Some(Appender::Several) => {}
            },
        }
        Observation::Shown(shown)
    }

    fn whole_read(&mut self, elements: &[Value], read_id: u32) -> Observation {
        let Some(grown) = elements.strip_prefix(self.initial) else {
            return Observation::Wrong;
        };
        let mut all = Vec::with_capacity(grown.len());
        for element in grown {
            match self.appenders.get(element) {
                None => return Observation::Wrong,
                Some(Appender::Several) => {}
                Some(Appender::One(entry)) => {
                    let last_read_by = &mut self.last_read_by[*entry as usize];
                    if std::mem::replace(last_read_by, read_id) == read_id {
                        return Observation::Wrong;
                    }
                    all.push(*entry);
                }
            }
        }
        Observation::Shown(Shown {
            all: Some(all.into()),
            one: None,
            max_length: elements.len() as u64,
        })
    }
}

/// Finds the stale answers of every key, and adds them to `found`.
pub(super) fn examine(
    initial: Option<&Value>,
    found: &mut Findings<'_>,
) -> Result<Counted, String> {
    let log = Log::starting_as(initial)?;
    found.each_key::<Log>(|found, key, all, numbers| {
        let grown = Growing::from_log(&log, all, numbers, found.spans);
        found.add_growing(key, &grown);
    })?;
    Ok(Counted::Elements)
}
