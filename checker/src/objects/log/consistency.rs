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
    /// Prepares one log's operations for the search for stale reads. `indices` selects them from
    /// `history`, in call order, and `spans` has the start and end time of every operation.
    pub(super) fn from_log(
        log: &Log,
        history: &Decoded<Log>,
        indices: &[u32],
        spans: &[Span],
    ) -> Self {
        let mut prepared = Growing {
            operations: Vec::with_capacity(indices.len()),
            entries: Vec::new(),
            initial_log_length: Some(log.initial().len() as u64),
            toggled: None,
        };

        // Index all appends first, since a read can show one that was called after it.
        let mut appends = LogIndex::new(log.initial());
        for &index in indices {
            let operation = &history.operations()[index as usize];
            let span = spans[index as usize];
            prepared.operations.push(Act::new(index, span));
            if let LogInput::Append(element) = &operation.input.input {
                prepared.append(element, &mut appends);
            }
        }

        prepared.record_log_observations(history, &mut appends);
        prepared.apply_observations();
        prepared
    }

    /// Stores with each operation that returned what its answer reveals about the log.
    fn record_log_observations(&mut self, history: &Decoded<Log>, appends: &mut LogIndex<'_>) {
        // The ids of reads start at 1, so that 0 can mark the entries that were never read.
        appends.last_read_by = vec![0; self.entries.len()];
        for (read_id, act) in (1..).zip(&mut self.operations) {
            if let Some(end) = act.end {
                let operation = &history.operations()[act.source as usize];
                act.observation = appends.observation(operation, end, read_id);
            }
        }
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

    /// Works out what an operation that returned at the time `end` reveals about the log's
    /// contents. `read_id` must be unique; it serves to detect duplicates within one read.
    fn observation(&mut self, operation: &KeyedLogOp, end: Moment, read_id: u32) -> Observation {
        let Outcome::Completed(output) = &operation.outcome else {
            return Observation::Nothing;
        };

        let max_length = self.max_length_at(end);
        match (&operation.input.input, output) {
            (LogInput::Read, LogOutput::Elements(elements)) => {
                if elements.len() as u64 > max_length {
                    return Observation::Wrong;
                }
                self.whole_read(elements, read_id)
            }
            (LogInput::Append(_), LogOutput::Offset(offset)) => appended_at(*offset, max_length),
            (LogInput::ReadAt(offset), LogOutput::Element(element)) => {
                self.read_at(*offset, element, max_length)
            }
            _ => Observation::Nothing,
        }
    }

    /// The greatest possible length at `time`: the initial elements, and all appends called so far.
    fn max_length_at(&self, time: Moment) -> u64 {
        let called_appends = self.calls.partition_point(|&call| call <= time);
        (self.initial.len() + called_appends) as u64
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

/// What an append that returned `offset` reveals: the length of the log before it.
fn appended_at(offset: u64, max_length: u64) -> Observation {
    // `max_length` counts this append too, so the offset must be below it.
    if offset >= max_length {
        return Observation::Wrong;
    }
    Observation::Shown(Shown {
        max_length: offset,
        ..Shown::default()
    })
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
