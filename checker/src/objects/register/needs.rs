//! Which updates an answer of a register must have seen, for promises about sessions.

use std::cell::RefCell;
use std::rc::Rc;

use rustc_hash::FxHashMap;
use testimony_core::Value;

use crate::consistency::need::{Ending, Need, Reader};
use crate::objects::register::model::{Cell, CellInput as In, CellOutput as Out};
use crate::objects::register::spelling::{Speller, Spelling, text};
use crate::sorting::sorted_once;
use crate::spec::decode::{Decode, decode_one};
use crate::spec::operations::Recorded;

pub(super) fn reader(
    initial: Option<&Value>,
    all: &[Recorded],
    updates: &Rc<[u32]>,
) -> Result<Box<dyn Reader>, String> {
    Ok(Box::new(Values::new(initial, all, updates)?))
}

/// A call and its answer.
type CellExchange = (In, Option<Out>);

/// The updates of one key.
#[derive(Default)]
struct Values {
    initial: Value,
    updates: Rc<[u32]>,
    writers: FxHashMap<Value, Vec<u32>>,
    speller: RefCell<Speller>,
    /// The needs with several possible writers, by call and answer. A list for each operation would
    /// take quadratic memory where values repeat.
    shared: RefCell<FxHashMap<CellExchange, Rc<Need>>>,
    /// Whether answers cannot be traced to updates: the key has adds, empty appends, or both
    /// appends and values that are not texts.
    is_untraceable: bool,
}

impl Values {
    fn new(initial: Option<&Value>, all: &[Recorded], updates: &Rc<[u32]>) -> Result<Self, String> {
        let initial = Cell::starting_as(initial)?.initial().clone();
        let mut key = Values {
            initial,
            updates: updates.clone(),
            ..Values::default()
        };
        let speller = key.speller.get_mut();
        for &op in updates.iter() {
            let (input, _) = decode_one::<Cell>(&all[op as usize])?;
            match input {
                In::Write(new) | In::Cas(_, new) => key.writers.entry(new).or_default().push(op),
                In::Remove => key.writers.entry(Value::Null).or_default().push(op),
                In::Append(text) if !text.is_empty() => speller.may_append(text.as_bytes(), op),
                _ => key.is_untraceable = true,
            }
        }
        if speller.has_appends() {
            for value in key.writers.keys().chain([&key.initial]) {
                match text(value) {
                    Some(text) => speller.may_begin(text),
                    None => key.is_untraceable = true,
                }
            }
        }
        Ok(key)
    }

    /// Works out which updates an operation must have seen for its answer to be right. `None` if
    /// the answer reveals nothing.
    ///
    /// A read of 5 needs a write of 5 as the last update that it saw, or no update if 5 is the
    /// initial value. Where an answer cannot be traced to updates in this way, as on a key with
    /// adds, the need is to replay them on the model.
    fn need(&self, exchange: CellExchange) -> Option<Need> {
        // An answer says that the register held some value, or that it did not.
        let (value, held_value) = match exchange {
            (In::Append(_) | In::Add(_), Some(_)) if self.is_untraceable => {
                return Some(Need::Replay);
            }
            (In::Cas(old, _), Some(Out::NotSwapped(Some(found)))) if old == found => {
                return Some(Need::impossible());
            }
            (_, Some(Out::Value(found) | Out::NotSwapped(Some(found)))) => (found, true),
            (In::Cas(old, _), seen) => (old, seen != Some(Out::NotSwapped(None))),
            (_, Some(Out::Was(present))) => (Value::Null, !present),
            _ => return None,
        };
        if self.is_untraceable {
            return Some(Need::Replay);
        }

        // With appends, a text may be the work of several updates.
        let has_appends = self.speller.borrow().has_appends();
        if has_appends && let Value::Str(read_text) = &value {
            if !held_value {
                return Some(Need::Replay);
            }
            if !read_text.is_empty() {
                return Some(self.need_for_text(read_text));
            }
        }

        // Otherwise the last visible update decides the value alone.
        let writers = self.writers.get(&value).map_or(&[][..], Vec::as_slice);
        let possible_last_updates = if held_value {
            writers.to_vec()
        } else {
            self.updates
                .iter()
                .copied()
                .filter(|op| writers.binary_search(op).is_err())
                .collect()
        };
        let fits_initial_value = (self.initial == value) == held_value;
        Some(Need::Ending(Ending {
            among: self.updates.clone(),
            bases: possible_last_updates,
            from_start: fits_initial_value,
            // No appends follow the last update.
            tail: Vec::new(),
        }))
    }

    /// The write and the appends that a read of the text `whole` must have seen.
    fn need_for_text(&self, whole: &str) -> Need {
        let (length, tail) = match self.speller.borrow_mut().spell(whole.as_bytes()) {
            Spelling::Impossible => return Need::impossible(),
            Spelling::Only(length, tail) => (length, tail),
            Spelling::Several => return Need::Replay,
        };
        let mut beginnings = vec![Value::str(&whole[..length])];
        beginnings.extend((length == 0).then_some(Value::Null));
        let bases = beginnings
            .iter()
            .filter_map(|beginning| self.writers.get(beginning));
        Need::ending(Ending {
            among: self.updates.clone(),
            bases: sorted_once(bases.flatten().copied()),
            from_start: beginnings.contains(&self.initial),
            tail,
        })
    }
}

impl Reader for Values {
    fn needs(&self, op: &Recorded) -> Result<Vec<Rc<Need>>, String> {
        let mut exchange = decode_one::<Cell>(op)?;
        if let (In::Cas(_, new), _) = &mut exchange {
            // The need does not depend on the new value.
            *new = Value::Null;
        }
        if let Some(need) = self.shared.borrow().get(&exchange) {
            return Ok(vec![Rc::clone(need)]);
        }

        let Some(need) = self.need(exchange.clone()).map(Rc::new) else {
            return Ok(Vec::new());
        };
        if need
            .as_ending()
            .is_some_and(|ending| ending.bases.len() > 1)
        {
            self.shared.borrow_mut().insert(exchange, Rc::clone(&need));
        }
        Ok(vec![need])
    }
}
