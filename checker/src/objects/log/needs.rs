//! Which appends an answer of a log must have seen, for promises about sessions.

use std::rc::Rc;

use testimony_core::Value;

use super::model::{Log, LogInput, LogOutput};
use crate::consistency::need::{ByElement, Ending, Need, Reader, Sum, by_element};
use crate::spec::decode::{Decode, decode_one};
use crate::spec::operations::Recorded;

pub(super) fn reader(
    initial: Option<&Value>,
    all: &[Recorded],
    updates: &Rc<[u32]>,
) -> Result<Box<dyn Reader>, String> {
    Ok(Box::new(LogAppends::new(initial, all, updates)?))
}

/// The appends to one log.
struct LogAppends {
    log: Log,
    updates: Rc<[u32]>,
    appenders: ByElement,
}

impl LogAppends {
    fn new(initial: Option<&Value>, all: &[Recorded], updates: &Rc<[u32]>) -> Result<Self, String> {
        let log = Log::starting_as(initial)?;
        let appenders = by_element(all, updates)?;
        Ok(LogAppends {
            log,
            appenders,
            updates: updates.clone(),
        })
    }

    /// The condition that the appends visible to `op` must meet for its answer to be right; `None`
    /// if the answer reveals nothing.
    fn need(&self, op: &Recorded) -> Result<Option<Need>, String> {
        let appended = |offset: u64| i128::from(offset) - self.log.initial().len() as i128;
        Ok(Some(match decode_one::<Log>(op)? {
            (_, Some(LogOutput::Offset(offset))) => Need::sum(appended(offset)),
            (_, Some(LogOutput::Elements(seen))) => {
                self.whole(&seen).unwrap_or_else(Need::impossible)
            }
            (LogInput::ReadAt(offset), Some(LogOutput::Element(element))) => {
                let total = appended(offset);
                let or_less = element == Value::Null;
                match (self.appenders.get(&element).map(Vec::as_slice), or_less) {
                    _ if total < 0 => Need::Replay,
                    (None, true) => Need::Sum(Sum {
                        total,
                        or_less,
                        until: None,
                    }),
                    (None, false) => Need::impossible(),
                    (Some(&[only]), false) => Need::Sum(Sum {
                        total,
                        or_less,
                        until: Some(only),
                    }),
                    _ => Need::Replay,
                }
            }
            _ => return Ok(None),
        }))
    }

    /// The appends that a read of the whole log must have seen; `None` if no appends explain it.
    fn whole(&self, seen: &[Value]) -> Option<Need> {
        let mut tail = Vec::new();
        for element in seen.strip_prefix(self.log.initial())? {
            match self.appenders.get(element)?[..] {
                [only] => tail.push(only),
                _ => return Some(Need::Replay),
            }
        }
        let among = self.updates.clone();
        Some(Need::ending(Ending {
            among,
            bases: Vec::new(),
            from_start: true,
            tail,
        }))
    }
}

impl Reader for LogAppends {
    fn needs(&self, op: &Recorded) -> Result<Vec<Rc<Need>>, String> {
        Ok(Vec::from_iter(self.need(op)?.map(Rc::new)))
    }

    fn amount(&self, _update: &Recorded) -> Result<i128, String> {
        Ok(1)
    }
}
