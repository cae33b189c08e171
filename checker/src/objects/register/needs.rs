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

    /// Works out which updates an operation must have seen for its answer to be right. For example,
    /// a read of 5 must have seen a write of 5 last. Returns `None` if the answer reveals nothing.
    fn need(&self, exchange: CellExchange) -> Option<Need> {
        let need = match exchange {
            (In::Append(_) | In::Add(_), Some(_)) if self.is_untraceable => Need::Replay,

            // A compare-and-set cannot fail if it finds the value that it expects.
            (In::Cas(old, _), Some(Out::NotSwapped(Some(found)))) if old == found => {
                Need::impossible()
            }
            (_, Some(Out::Value(found) | Out::NotSwapped(Some(found)))) => {
                self.need_to_hold(&found)
            }
            (In::Cas(old, _), Some(Out::NotSwapped(None))) => self.need_to_differ_from(&old),
            (In::Cas(old, _), _) => self.need_to_hold(&old),

            // These answers say whether a value was present, and null stands for an absent one.
            (_, Some(Out::Was(true))) => self.need_to_differ_from(&Value::Null),
            (_, Some(Out::Was(false))) => self.need_to_hold(&Value::Null),
            _ => return None,
        };
        Some(need)
    }

    /// The updates that an operation must have seen to find `value` in the register.
    fn need_to_hold(&self, value: &Value) -> Need {
        if self.is_untraceable {
            return Need::Replay;
        }

        // With appends, a text may be the work of several updates.
        if self.has_appends()
            && let Value::Str(read_text) = value
            && !read_text.is_empty()
        {
            return self.need_for_text(read_text);
        }

        // Otherwise the last visible update decides the value alone.
        Need::Ending(Ending {
            among: self.updates.clone(),
            bases: self.writers_of(value).to_vec(),
            from_start: self.initial == *value,
            tail: Vec::new(),
        })
    }

    /// The updates that an operation must have seen to find anything but `value` in the register.
    fn need_to_differ_from(&self, value: &Value) -> Need {
        // Where several updates may have built the value, only a replay on the model can tell.
        let may_come_from_appends = self.has_appends() && matches!(value, Value::Str(_));
        if self.is_untraceable || may_come_from_appends {
            return Need::Replay;
        }

        let writers = self.writers_of(value);
        let updates = self.updates.iter().copied();
        let other_updates = updates.filter(|op| writers.binary_search(op).is_err());
        Need::Ending(Ending {
            among: self.updates.clone(),
            bases: other_updates.collect(),
            from_start: self.initial != *value,
            tail: Vec::new(),
        })
    }

    /// Whether any update appends a non-empty text.
    fn has_appends(&self) -> bool {
        self.speller.borrow().has_appends()
    }

    /// The updates that write `value`, sorted.
    fn writers_of(&self, value: &Value) -> &[u32] {
        self.writers.get(value).map_or(&[][..], Vec::as_slice)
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
